// The route by which anybody reaches a class that answers HTTP (docs/build/classes.md). Each client
// counts as a visitor.
import { BODY_BYTES } from '@halley/model'
import type { Classes } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import type { RouteDescription } from './description.ts'
import { shown } from './methods.ts'

const INCOMING: RouteDescription = {
  does: `Hands the request to \`onRequest\` of an instance, if its class [answers HTTP](../build/classes.md#answering-http). The path may continue after the id. Any query and any body of up to ${BODY_BYTES} bytes are allowed, and so are GET, HEAD, PUT, PATCH, DELETE and OPTIONS.`,
  right: 'none',
  bodyLimit: { bytes: BODY_BYTES, values: 0 },
  isForClass: true,
  path: { class: 'name of the class', id: 'name of the instance' },
  statuses: { 200: 'or whatever the class has answered. Its changes are durable' },
  errors: ['BODY_TOO_LARGE', 'TOO_MANY_INSTANCES'],
  example: "http://127.0.0.1:7070/v1/http/billing/main -d 'any body'"
}

export function incomingRoute(classes: Classes): Route {
  const path = '/v1/http/:class/:id'
  return { method: 'POST', path, about: INCOMING, answer: (call) => answer(classes, call) }
}

async function answer(classes: Classes, call: Call): Promise<Answer> {
  const { id: requestId, params, method, original, body, address } = call
  const [name = '', id = ''] = params
  if (original === undefined)
    throw new GatewayError('ROUTE_UNKNOWN', 'a WebSocket does not carry this route')
  const url = URL.parse(original.url)
  // The class must not see a path outside its instance's, nor a malformed Host.
  if (url === null || url.username + url.password !== '' || !url.pathname.startsWith(original.path))
    throw new GatewayError('URL_INVALID', 'the Host is malformed, or the path leaves the instance')
  const content = body === undefined ? null : Buffer.from(body.text, 'latin1')
  const request = new Request(url, { method, headers: original.headers, body: content })
  try {
    const options = { requestId, isVisitor: true, ...(address !== undefined && { address }) }
    const response = await classes.fetch(name, id, request, options)
    const headers = Object.fromEntries(response.headers)
    return { status: response.status, headers, content: Buffer.from(await response.arrayBuffer()) }
  } catch (error) {
    throw shown(error, call)
  }
}
