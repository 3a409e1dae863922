// The adapter for simple requests: gets, small puts and calls of methods. It bypasses fastify, which takes more than half of the gateway's
// CPU time for such a request.
//
// The first request for a route on a connection goes through fastify. A later one takes the fast path if its path is simple and it has the
// same headers, so that they need not be checked again. It runs the same route, and sends the same answer.
import type { IncomingHttpHeaders, IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { Source } from '@halley/model'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { admit } from '../admission/admit.ts'
import { clientAddress } from '../admission/proxies.ts'
import { Credential } from '../admission/tokens.ts'
import type { Answer, Route } from '../call.ts'
import { isGone, pendingDisconnects } from '../event-loop.ts'
import { stringify } from '../json-text.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { REQUEST_ID_HEADER } from '../parsing/request-ids.ts'
import { needOf } from '../routes/description.ts'
import { bodyOf } from './bodies.ts'
import { defaultRetryAfter, disconnectSignal, type Endpoint } from './endpoint.ts'

/** A route that has a fast path. */
interface FastRoute {
  readonly route: Route
  /** Matches its simple paths, and captures their parameters. */
  readonly pattern: RegExp
  readonly templates: WeakMap<Socket, Template>
}

/** The last simple request for a route that fastify served on a connection. */
interface Template {
  readonly route: Route
  /** Names and values, alternating, as they arrived. */
  readonly rawHeaders: readonly string[]
  readonly headers: IncomingHttpHeaders
  readonly credential: Credential
  readonly address: string | undefined
  readonly source: Source
}

/** A parameter that needs no decoding. */
const SIMPLE_PARAM = '([\\w.~-]{1,500})'

/** These change how the body arrives, or the form of the answer. */
const SPECIAL_HEADERS = [REQUEST_ID_HEADER, 'if-none-match', 'transfer-encoding', 'expect']

/** Their values may differ from the template's, because they do not decide whether a request is admitted. */
const VARYING_HEADER = /^(?:content-length|idempotency-key|halley-(?:after|elapsed|context|proof)|if-match)$/i

/** The headers that every answer has before its route runs. The fast path does not write others, such as those of CORS. */
const USUAL_HEADERS = `cache-control ${REQUEST_ID_HEADER}`

/** @returns a listener for all requests, which passes those that are not simple to fastify */
export function serveFastPath(app: FastifyInstance, endpoint: Endpoint): RequestListener {
  const { connections, routes } = endpoint
  const fastRoutes = routes.all.filter(({ isFast }) => isFast).map(toFastRoute)
  const fastRouteOf = ({ method, url = '' }: IncomingMessage) =>
    fastRoutes.find(({ route, pattern }) => route.method === method && pattern.test(url))
  app.addHook('preHandler', (request, reply, done) => {
    const fast = fastRouteOf(request.raw)
    if (fast !== undefined && Object.keys(reply.getHeaders()).join(' ') === USUAL_HEADERS) {
      const template = toTemplate(fast.route, request, connections.of(request.socket).source)
      if (template !== undefined) fast.templates.set(request.socket, template)
    }
    done()
  })
  return (request, response) => {
    const fast = fastRouteOf(request)
    const template = fast?.templates.get(request.socket)
    if (fast === undefined || template === undefined || !fits(template, request))
      return app.routing(request, response)
    const params = (fast.pattern.exec(request.url as string) as string[]).slice(1)
    const connection = connections.of(request.socket)
    const serveOrPass = async (): Promise<void> => {
      if (request.method !== 'GET') {
        await pendingDisconnects()
        if (isGone(request.socket)) return void request.socket.destroy()
        // Fastify waits for the rest of the body, and applies the limits meanwhile.
        if (!request.complete) return app.routing(request, response)
      }
      if (!connections.isTrusted(connection) || !isAdmitted(endpoint, template, params))
        return app.routing(request, response)
      connections.move(connection, template.source)
      return serve(endpoint, template, params, response)
    }
    serveOrPass().catch((error) => connections.fail(connection, error))
  }
}

function toFastRoute(route: Route): FastRoute {
  const pattern = new RegExp(`^${route.path.replace(/:\w+/g, () => SIMPLE_PARAM)}$`)
  return { route, pattern, templates: new WeakMap() }
}

function toTemplate(route: Route, request: FastifyRequest, source: Source): Template | undefined {
  const { headers, raw, body } = request
  if (SPECIAL_HEADERS.some((name) => headers[name] !== undefined)) return undefined
  // Only a body shows that fastify accepts its type.
  if (body === undefined && headers['content-length'] !== undefined) return undefined
  const [credential, address] = [Credential.from(headers), clientAddress(request.ip)]
  return { route, rawHeaders: raw.rawHeaders, headers, credential, address, source }
}

function fits({ rawHeaders: known }: Template, { rawHeaders, headers }: IncomingMessage): boolean {
  return (
    known.length === rawHeaders.length &&
    known.every(
      (text, at) => text === rawHeaders[at] || (at % 2 === 1 && VARYING_HEADER.test(known[at - 1]!))
    ) &&
    Number(headers['content-length'] ?? 0) < GATEWAY_LIMITS.unchargedBytes
  )
}

function isAdmitted(endpoint: Endpoint, { route, credential }: Template, params: readonly string[]): boolean {
  try {
    admit(endpoint, needOf(route.about, '', params), credential)
    return true
  } catch {
    // The request now goes to fastify, where it is refused again and gets its error.
    return false
  }
}

async function serve(
  { connections, metrics, tokens, isStopping, nextId, failed }: Endpoint,
  { route, headers, address, credential }: Template,
  params: readonly string[],
  response: ServerResponse
): Promise<void> {
  const startMs = steadyMs()
  const id = nextId()
  response.on('finish', () => {
    metrics.answered(route.path, route.method, response.statusCode, (steadyMs() - startMs) / 1_000)
  })
  const send = ({ status, headers: own, body }: Answer) => {
    const text = stringify(body)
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
    const [{ method, about }, { req: request }] = [route, response]
    const signal = () => disconnectSignal(response)
    send(
      await route.answer({
        id,
        method,
        about,
        params,
        query: '',
        headers: request.headers,
        body: method === 'GET' ? undefined : bodyOf(headers, request.read()),
        address,
        connection: request.socket,
        isVisitor: () => credential.isVisitor(tokens?.()),
        requireRight: (right) => credential.require(right, tokens?.()),
        signal
      })
    )
  } catch (error) {
    send(failed(error))
  }
}
