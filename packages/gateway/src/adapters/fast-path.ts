// The adapter for simple gets. It bypasses fastify, which takes more than half of the gateway's CPU time for such a request.
//
// The first get on a connection goes through fastify. A later one takes the fast path if its path is simple and its headers are
// identical, so that they need not be parsed or checked again. It runs the same route, and its answer is the same byte for byte.
import type { IncomingHttpHeaders, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { Source } from '@halley/model'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { admit } from '../admission/admit.ts'
import { clientAddress } from '../admission/proxies.ts'
import { Credential } from '../admission/tokens.ts'
import type { Answer, Route } from '../call.ts'
import { REQUEST_ID_HEADER } from '../parsing/request-ids.ts'
import { defaultRetryAfter, disconnectSignal, type Endpoint } from './endpoint.ts'

/** The last simple get that fastify served on a connection. */
interface Template {
  readonly route: Route
  /** The path up to the key. */
  readonly prefix: string
  /** Names and values, alternating, as they arrived. */
  readonly rawHeaders: readonly string[]
  readonly headers: IncomingHttpHeaders
  readonly credential: Credential
  readonly address: string | undefined
  readonly source: Source
}

/** A key that needs no decoding, with no query after it. */
const SIMPLE_KEY = /^[\w.~-]{1,500}$/

/** These announce a body, or change the form of the answer. */
const SPECIAL_HEADERS = [REQUEST_ID_HEADER, 'if-none-match', 'content-length', 'transfer-encoding', 'expect']

/** The headers that every answer has before its route runs. The fast path does not write others, such as those of CORS. */
const USUAL_HEADERS = `cache-control ${REQUEST_ID_HEADER}`

/** @returns a listener for all requests, which passes those that are not simple gets to fastify */
export function serveFastPath(app: FastifyInstance, endpoint: Endpoint): RequestListener {
  const { connections, routes } = endpoint
  const fastRoutes = new Map<string | undefined, Route>(
    routes.all.filter(({ isFast }) => isFast).map((route) => [route.path, route])
  )
  const templates = new WeakMap<Socket, Template>()
  app.addHook('preHandler', (request, reply, done) => {
    const route = request.method === 'GET' ? fastRoutes.get(request.routeOptions.url) : undefined
    if (route !== undefined && Object.keys(reply.getHeaders()).join(' ') === USUAL_HEADERS) {
      const template = toTemplate(route, request, connections.of(request.socket).source)
      if (template !== undefined) templates.set(request.socket, template)
    }
    done()
  })
  return (request, response) => {
    const template = templates.get(request.socket)
    const key = template && request.method === 'GET' ? simpleKey(template.prefix, request.url) : undefined
    const connection = connections.of(request.socket)
    const isFast =
      template !== undefined &&
      key !== undefined &&
      isSame(template.rawHeaders, request.rawHeaders) &&
      connections.isTrusted(connection) &&
      isAdmitted(endpoint, template)
    if (!isFast) return app.routing(request, response)
    connections.move(connection, template.source)
    serve(endpoint, template, key, response).catch((error) => connections.fail(connection, error))
  }
}

function toTemplate(route: Route, request: FastifyRequest, source: Source): Template | undefined {
  const { url, headers, raw } = request
  const prefix = route.path.slice(0, route.path.indexOf(':'))
  if (simpleKey(prefix, url) === undefined) return undefined
  if (SPECIAL_HEADERS.some((name) => headers[name] !== undefined)) return undefined
  const [credential, address] = [Credential.from(headers), clientAddress(request.ip)]
  return { route, prefix, rawHeaders: raw.rawHeaders, headers, credential, address, source }
}

function simpleKey(prefix: string, url = ''): string | undefined {
  const key = url.slice(prefix.length)
  return url.startsWith(prefix) && SIMPLE_KEY.test(key) ? key : undefined
}

function isSame(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && some.every((text, at) => text === others[at])
}

function isAdmitted(endpoint: Endpoint, { route, credential }: Template): boolean {
  try {
    admit(endpoint, route.about, credential)
    return true
  } catch {
    // The request now goes to fastify, where it is refused again and gets its error.
    return false
  }
}

async function serve(
  { connections, metrics, tokens, isStopping, nextId, failed }: Endpoint,
  { route, headers, address, credential }: Template,
  key: string,
  response: ServerResponse
): Promise<void> {
  const startMs = steadyMs()
  const id = nextId()
  response.once('finish', () => {
    metrics.answered(route.path, 'GET', response.statusCode, (steadyMs() - startMs) / 1_000)
  })
  const send = ({ status, headers: own, body }: Answer) => {
    const text = JSON.stringify(body)
    const head = ['cache-control', 'no-store', REQUEST_ID_HEADER, id]
    for (const name in own) head.push(name, own[name] as string)
    head.push('content-type', 'application/json; charset=utf-8')
    if (isStopping()) head.push('connection', 'close')
    const seconds = defaultRetryAfter(status)
    if (seconds !== undefined && own?.['retry-after'] === undefined) head.push('retry-after', seconds)
    head.push('content-length', String(Buffer.byteLength(text)))
    response.writeHead(status, head).end(connections.holdFor(response, text))
  }
  try {
    const { about } = route
    const signal = () => disconnectSignal(response)
    send(
      await route.answer({
        id,
        method: 'GET',
        about,
        params: [key],
        query: '',
        headers,
        body: undefined,
        address,
        isVisitor: () => credential.isVisitor(tokens?.()),
        signal
      })
    )
  } catch (error) {
    send(failed(error))
  }
}
