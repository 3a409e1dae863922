// The adapter for simple requests: gets, small puts and calls of methods. It bypasses fastify and Node's HTTP server
// (connections/shortcut.ts), which take most of the gateway's CPU time for such a request.
//
// The first request for a route on a connection goes through fastify. A later one takes the fast path if its path is simple and it has the
// same headers (parsing/head-pattern.ts), so that they need not be checked again. It runs the same route, and sends the same answer.
import { steadyMs } from '@halley/clock'
import type { Source } from '@halley/model'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { admit } from '../admission/admit.ts'
import { clientAddress } from '../admission/proxies.ts'
import { Credential } from '../admission/tokens.ts'
import type { Answer, Call, Route } from '../call.ts'
import { type Shortcut, Shortcuts, type Taker } from '../connections/shortcut.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { HeadPattern, requestLineOf } from '../parsing/head-pattern.ts'
import { REQUEST_ID_HEADER } from '../parsing/request-ids.ts'
import { needOf } from '../routes/description.ts'
import { bodyOf } from './bodies.ts'
import type { Endpoint } from './endpoint.ts'
import { encodeAnswer } from './raw-answer.ts'

/** The last simple request for a route that fastify served on a connection. */
interface Template extends Pick<Call, 'isVisitor' | 'requireRight'> {
  readonly route: Route
  readonly pattern: HeadPattern
  readonly credential: Credential
  readonly address: string | undefined
  readonly source: Source
}

/** These change how the body arrives, or the form of the answer. */
const SPECIAL_HEADERS = [REQUEST_ID_HEADER, 'if-none-match', 'transfer-encoding', 'expect']

/** The headers that every answer has before its route runs. The fast path does not write others, such as those of CORS. */
const USUAL_HEADERS = `cache-control ${REQUEST_ID_HEADER}`

export function serveFastPath(app: FastifyInstance, endpoint: Endpoint): void {
  const shortcuts = new Shortcuts(app.server, endpoint.connections)
  const lines = endpoint.routes.all
    .filter(({ isFast }) => isFast)
    .map((route) => ({ route, line: requestLineOf(route.method, route.path) }))
  app.addHook('preHandler', (request, reply, done) => {
    const shortcut = shortcuts.of(request.socket)
    const head = shortcut?.headOf(request.raw) ?? ''
    const { route, line } = lines.find(({ line }) => line.test(head)) ?? {}
    if (shortcut === undefined || route === undefined || !isSimple(request, reply)) return done()
    const { headers, body } = request
    const pattern = new HeadPattern(head, line?.exec(head) as RegExpExecArray, headers, body !== undefined)
    const [credential, { tokens }] = [Credential.from(headers), endpoint]
    const path = shortcut.taker instanceof FastPath ? shortcut.taker : new FastPath(endpoint, shortcut)
    shortcut.taker = path.learn({
      route,
      pattern,
      credential,
      address: clientAddress(request.ip),
      source: shortcut.connection.source,
      ...rightsOf(credential, tokens)
    })
    done()
  })
}

// A separate function, so that the closures do not keep the request in memory.
function rightsOf(
  credential: Credential,
  tokens: Endpoint['tokens']
): Pick<Call, 'isVisitor' | 'requireRight'> {
  return {
    isVisitor: () => credential.isVisitor(tokens?.()),
    requireRight: (right) => credential.require(right, tokens?.())
  }
}

function isSimple({ headers, body }: FastifyRequest, reply: FastifyReply): boolean {
  return (
    reply.raw.shouldKeepAlive &&
    Object.keys(reply.getHeaders()).join(' ') === USUAL_HEADERS &&
    SPECIAL_HEADERS.every((name) => headers[name] === undefined) &&
    // Only a body shows that fastify accepts its type.
    (body !== undefined || (headers['content-length'] ?? '0') === '0')
  )
}

/** Serves one connection, and so one request at a time. */
class FastPath implements Taker {
  readonly #endpoint: Endpoint
  readonly #shortcut: Shortcut
  #templates: readonly Template[] = []
  /** Those of the current request. */
  #template!: Template
  #headLength = 0
  #id = ''

  constructor(endpoint: Endpoint, shortcut: Shortcut) {
    this.#endpoint = endpoint
    this.#shortcut = shortcut
  }

  learn(template: Template): this {
    this.#templates = [template, ...this.#templates.filter(({ route }) => route !== template.route)]
    return this
  }

  get isWrite(): boolean {
    return this.#template.route.method !== 'GET'
  }

  measure(bytes: Buffer): number {
    for (const template of this.#templates) {
      this.#headLength = template.pattern.match(bytes)
      if (this.#headLength === 0) continue
      this.#template = template
      const bodyLength = Number(template.pattern.headers['content-length'] ?? 0)
      return bodyLength < GATEWAY_LIMITS.unchargedBytes ? this.#headLength + bodyLength : 0
    }
    return 0
  }

  take(bytes: Buffer): boolean {
    const { connections, nextId } = this.#endpoint
    const { connection, socket, signal } = this.#shortcut
    const { route, pattern, credential, address, source, isVisitor, requireRight } = this.#template
    const { params, headers } = pattern
    if (!connections.isTrusted(connection)) return false
    let body: Call['body']
    try {
      admit(this.#endpoint, needOf(route.about, '', params), credential)
      if (bytes.length > this.#headLength) body = bodyOf(headers, bytes, this.#headLength)
    } catch {
      // The request now goes to fastify, where it is refused again and gets its error.
      return false
    }
    connections.move(connection, source)
    this.#id = nextId()
    try {
      const answer = route.answer({
        id: this.#id,
        method: route.method,
        about: route.about,
        params,
        query: '',
        headers,
        body,
        address,
        connection: socket,
        isVisitor,
        requireRight,
        signal
      })
      Promise.resolve(answer).then(this.#send, this.#fail)
    } catch (error) {
      this.#fail(error)
    }
    return true
  }

  readonly #send = (answer: Answer): void => {
    try {
      this.#write(answer)
    } catch (error) {
      this.#fail(error)
    }
  }

  readonly #fail = (error: unknown): void => {
    try {
      this.#write(this.#endpoint.failed(error))
    } catch (fault) {
      this.#endpoint.connections.fail(this.#shortcut.connection, fault)
    }
  }

  #write(answer: Answer): void {
    const { metrics, isStopping } = this.#endpoint
    const { path, method } = this.#template.route
    const isLast = isStopping()
    const { buffer, length } = encodeAnswer(answer, this.#id, isLast)
    if (!this.#shortcut.socket.destroyed)
      metrics.answered(path, method, answer.status, (steadyMs() - this.#shortcut.sinceMs) / 1_000)
    this.#shortcut.answer(buffer, length, isLast)
  }
}
