// Carries requests over a WebSocket, for clients that send many, and for web pages. A message names a request just as HTTP has it, and the
// handlers of the HTTP routes answer it. So each request has one definition, and its rights, limits and errors are the same both ways.
//
//   → {"token": "486ea46224d1bb4f"}                                    first, if the gateway has tokens
//   → {"id": 1, "method": "GET", "path": "/v1/objects/colour"}
//   ← {"id": 1, "status": 200, "headers": {"etag": …, "halley-context": …}, "body": {"value": "blue", …}}
//   → {"id": 2, "method": "PUT", "path": "/v1/objects/colour", "headers": {"if-match": …}, "body": {"value": "red"}}
//   → {"id": 3, "method": "GET", "path": "/v1/objects/colour/watch"}
//   ← {"id": 3, "status": 200, "headers": {"last-event-id": …}, "body": {"found": true, "value": "red", …}, "more": true}
//   → {"cancel": 3}                                                    the client waits no longer
//
// An answer without an id ends the connection, and its error says why. A page cannot read why a connection was refused by HTTP, so that is
// told in the same way.
//
// Where tokens are required, a connection lasts only while it has a valid one. It has a few seconds and kilobytes to send the first.
import { type IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import { isPlainObject, ModelError } from '@halley/model'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { type Change, HalleyError } from 'halley'
import { type ServerOptions, type WebSocket, WebSocketServer } from 'ws'
import {
  checkPublic,
  checkRight,
  invalidToken,
  type Right,
  refusalOf,
  type Tokens
} from '../admission/tokens.ts'
import type { Connection, Connections } from '../connections/connections.ts'
import { opensSocket, SOCKET_PATH } from '../connections/upgrades.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import { GatewayError } from '../errors/errors.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { Metrics } from '../monitoring/metrics.ts'
import { parseStrictJson, readQuery } from '../parsing/read-request.ts'
import { requestIdOf } from '../parsing/request-ids.ts'
import type { Route, RouteDescription, RouteTable } from '../routes/description.ts'
import { idOf, stateBody, type Watch } from '../routes/watching.ts'
import type { Body } from './bodies.ts'
import { endRead } from './given-up.ts'
import { PIECES_PROTOCOL, PROGRESS, PROGRESS_MS, piecesOf } from './socket-frames.ts'

const SOCKET: RouteDescription = {
  does: 'Opens a WebSocket that carries requests for objects, many at a time: see [client.md](client.md#without-the-client). The token is sent in its first message.',
  right: 'none',
  statuses: { 101: 'the WebSocket is open', 400: 'the request does not ask for a WebSocket, as here' },
  example: 'http://127.0.0.1:7070/v1/socket'
}

// The types of `ws` lack `closeTimeout`.
const OPTIONS: ServerOptions & { readonly closeTimeout: number } = {
  noServer: true,
  clientTracking: false,
  maxPayload: GATEWAY_LIMITS.bodyBytes + GATEWAY_LIMITS.headerBytes,
  closeTimeout: GATEWAY_LIMITS.socketCloseMs
}

/** What WebSockets need of their gateway. */
interface Gateway {
  readonly app: FastifyInstance
  readonly routes: RouteTable
  readonly connections: Connections
  readonly metrics: Metrics
  /** Absent: clients need no token. */
  readonly tokens: (() => Tokens) | undefined
  readonly watch: Watch
  /** Another address serves operators. */
  readonly isPublic: boolean
  /** The answer to a request that threw. It is counted and reported. */
  readonly failed: (error: unknown) => ErrorAnswer
}

/** The WebSockets of a server. */
export class Sockets {
  readonly #gateway: Gateway
  readonly #sessions = new Set<Session>()
  readonly #checking: NodeJS.Timeout
  readonly #heads = new WeakMap<IncomingMessage, Buffer>()
  readonly #server = new WebSocketServer(OPTIONS)

  constructor(gateway: Gateway) {
    const { app, connections } = gateway
    this.#gateway = gateway
    app.server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      const connection = connections.of(socket)
      try {
        this.#heads.set(request, head)
        // The request goes through the same hooks as any other, which refuse foreign pages and too many clients.
        const response = new ServerResponse(request)
        // This throws if an earlier request of the connection is still being answered.
        response.assignSocket(socket)
        // Node.js no longer reads from the socket, so after an answer by HTTP it is of no use.
        response.once('finish', () => socket.destroySoon())
        app.routing(request, response)
      } catch (error) {
        connections.fail(connection, error)
      }
    })
    this.#checking = setInterval(() => {
      for (const session of this.#sessions) session.check(steadyMs())
    }, GATEWAY_LIMITS.socketCheckMs).unref()
  }

  serve(): void {
    const { app } = this.#gateway
    app.get(SOCKET_PATH, { config: { about: SOCKET } }, async (request, reply) => {
      readQuery(request)
      if (!opensSocket(request))
        throw new ModelError(
          'REQUEST_INVALID',
          'this path is for WebSockets; objects are at /v1/objects/{key}'
        )
      this.#open(request, reply, (socket) => {
        const session = new Session(socket, request, this.#gateway)
        this.#sessions.add(session)
        socket.once('close', () => this.#sessions.delete(session))
      })
    })
  }

  /** Closes each connection when its requests have their answers. */
  finish(): void {
    clearInterval(this.#checking)
    for (const session of this.#sessions) session.finish()
  }

  /** Tells a client why it gets no WebSocket. Pages are not shown an answer by HTTP, so it is opened, and closed with the error. */
  refuse(request: FastifyRequest, reply: FastifyReply, error: ErrorAnswer): void {
    this.#open(request, reply, (socket) => endWith(socket, request.socket, error))
  }

  #open({ raw }: FastifyRequest, reply: FastifyReply, use: (socket: WebSocket) => void): void {
    reply.hijack()
    reply.raw.detachSocket(raw.socket)
    const { connections } = this.#gateway
    const connection = connections.of(raw.socket)
    this.#server.handleUpgrade(raw, raw.socket, this.#heads.get(raw) ?? Buffer.alloc(0), (socket) => {
      // After an error, such as a message that is too large, `ws` tells the client and closes the connection.
      socket.on('error', (error) => connections.report(connection, error))
      use(socket)
    })
  }
}

/** The connection of one client. */
class Session {
  readonly #socket: WebSocket
  readonly #opened: FastifyRequest
  readonly #gateway: Gateway
  readonly #connection: Connection
  readonly #inFlight = new Map<number, SocketReply>()
  #token: string | undefined
  /** Bytes of the message that is arriving. Before the token: of all messages. */
  #arrivingBytes = 0
  /** Whether a message was completed by the bytes that came last. */
  #hasMessage = false
  /** Why the connection ends as soon as its writes have their answers. */
  #revoked: GatewayError | undefined
  /** Whether something came since the last check. */
  #isHeard = true
  #isFinishing = false
  /** When the client was last shown that its bytes arrive. */
  #progressMs = 0
  /** Answers that leave at the end of this round of the event loop, and their characters. */
  #unsent: string[] = []
  #unsentLength = 0
  /** Called when these have left. */
  #onSent: (() => void)[] = []
  /** The address of the client. Behind a proxy, it takes a while to find out. */
  readonly #ip: string

  constructor(socket: WebSocket, opened: FastifyRequest, gateway: Gateway) {
    const { connections } = gateway
    const connection = connections.of(opened.socket)
    this.#socket = socket
    this.#opened = opened
    this.#gateway = gateway
    this.#connection = connection
    this.#ip = opened.ip
    socket.on('message', (data) => {
      this.#isHeard = true
      this.#hasMessage = true
      // Nobody would get the answer to what comes after the end.
      if (this.#isOpen) this.#take(String(data))
    })
    socket.on('pong', () => {
      this.#isHeard = true
    })
    socket.on('close', () => {
      for (const reply of this.#inFlight.values()) reply.giveUp()
    })
    // `ws` has its listener already, so a token in these bytes has been seen.
    opened.socket.on('data', ({ length }: Buffer) => this.#arrived(length))
    connection.lastMs = steadyMs()
    // Only a token in a message counts, not one in the headers of this or an earlier request.
    if (gateway.tokens !== undefined) connections.distrust(connection)
    connection.dismiss = () => this.#endWith(invalidToken(this.#token))
    connection.recheck = () => this.#recheck()
    this.#showProgress()
  }

  get #isOpen(): boolean {
    return this.#socket.readyState === this.#socket.OPEN && !this.#connection.isClosed
  }

  /** Closes the connection if it is idle. Otherwise the client has to show that it still reads. */
  check(nowMs: number): void {
    if (this.#inFlight.size === 0) {
      if (nowMs - this.#connection.lastMs > GATEWAY_LIMITS.keepAliveMs) this.#close(1000, 'idle')
    } else if (this.#isHeard) {
      this.#isHeard = false
      this.#socket.ping()
    } else this.#socket.terminate()
  }

  /** Closes the connection when its requests have their answers. */
  finish(): void {
    this.#isFinishing = true
    this.#endIfDue()
  }

  #endIfDue(): void {
    if (this.#inFlight.size > 0) return
    if (this.#revoked !== undefined) this.#endWith(this.#revoked)
    else if (this.#isFinishing) this.#close(1001, 'STOPPING')
  }

  #close(code: number, reason: string): void {
    this.#flush()
    this.#socket.close(code, reason)
  }

  #endWith(error: unknown): void {
    if (!this.#isOpen) return
    this.#flush()
    endWith(this.#socket, this.#opened.socket, this.#gateway.failed(error))
  }

  /** Accounts for what `ws` keeps until a message is complete. */
  #arrived(bytes: number): void {
    const { connections } = this.#gateway
    const isTrusted = connections.isTrusted(this.#connection)
    const change = this.#hasMessage && isTrusted ? -this.#arrivingBytes : bytes
    if (isTrusted && !this.#hasMessage) {
      // A long message on a slow line: the connection is neither idle nor dead.
      this.#isHeard = true
      this.#connection.lastMs = steadyMs()
      this.#showProgress()
    }
    this.#hasMessage = false
    this.#arrivingBytes += change
    connections.hold(this.#connection, change)
    if (!isTrusted && this.#arrivingBytes > GATEWAY_LIMITS.strangerBytes)
      this.#endWith(invalidToken(this.#token))
  }

  #showProgress(): void {
    // Bytes that still wait for the client will show it just as well.
    if (this.#socket.protocol !== PIECES_PROTOCOL || !this.#isOpen || this.#socket.bufferedAmount > 0) return
    if (steadyMs() - this.#progressMs < PROGRESS_MS) return
    this.#progressMs = steadyMs()
    this.#socket.send(PROGRESS)
  }

  /** Ends the reads that the token no longer allows. A write that has begun cannot be taken back, so its client learns the outcome. */
  #recheck(): void {
    const token = this.#token
    if (token === undefined || !this.#gateway.connections.isTrusted(this.#connection)) return
    this.#revoked = this.#rightOf(token) === undefined ? invalidToken(token) : undefined
    for (const [id, reply] of this.#inFlight) {
      const refusal = reply.isGivenUp ? undefined : refusalOf(reply.readsBy, token, this.#rightOf)
      if (refusal === undefined) continue
      const { status, body } = this.#gateway.failed(refusal)
      this.#send({ id, status, body })
      reply.giveUp()
      // A get may wait for minutes.
      this.#forget(id, reply)
    }
    this.#endIfDue()
  }

  #take(text: string): void {
    try {
      const message = readMessage(text)
      const { token, cancel, id } = message
      if (id !== undefined && this.#inFlight.has(id))
        throw new ModelError(
          'REQUEST_INVALID',
          `the request ${id} is still under way; give each one its own id`
        )
      if (token !== undefined) this.#takeToken(token)
      if (cancel !== undefined) this.#inFlight.get(cancel)?.giveUp()
      if (id !== undefined)
        this.#answer(id, message, text).catch((error) =>
          this.#gateway.connections.fail(this.#connection, error)
        )
    } catch (error) {
      if (!(error instanceof GatewayError && error.code === 'CONNECTIONS_FULL'))
        this.#gateway.connections.report(this.#connection, error)
      this.#endWith(error)
    }
  }

  /** @throws GatewayError CONNECTIONS_FULL */
  #takeToken(token: string): void {
    const { tokens, connections } = this.#gateway
    if (tokens === undefined) return
    this.#token = token
    if (this.#rightOf(token) !== undefined) {
      connections.seat(this.#connection)
      connections.trust(this.#connection)
    }
    this.#recheck()
  }

  async #answer(id: number, message: Message, text: string): Promise<void> {
    const startMs = steadyMs()
    const { metrics, routes, failed, connections } = this.#gateway
    const connection = this.#connection
    const { method = 'GET', path = '' } = message
    const parts = withoutQuery(path).split('/')
    const route = routes.find(method, parts)
    const reply = new SocketReply(method === 'GET' ? route?.about?.right : undefined)
    this.#inFlight.set(id, reply)
    connection.requests = this.#inFlight.size
    connections.hold(connection, text.length)
    try {
      await this.#handle(route, parts, id, message, text, reply)
    } catch (error) {
      const { status, headers, body } = failed(error)
      reply.code(status).headers(headers).send(body)
    }
    connections.hold(connection, -text.length)
    this.#forget(id, reply)
    if (!reply.isGivenUp) {
      // A watch lasts as long as its client likes.
      if (!route?.about?.isEndless)
        metrics.answered(
          route?.pattern ?? 'unknown',
          route?.method ?? 'unknown',
          reply.status,
          (connection.lastMs - startMs) / 1_000
        )
      this.#send({ id, status: reply.status, headers: reply.sentHeaders, body: reply.body })
    }
    this.#endIfDue()
  }

  #forget(id: number, reply: SocketReply): void {
    if (this.#inFlight.get(id) === reply) this.#inFlight.delete(id)
    this.#connection.requests = this.#inFlight.size
    this.#connection.lastMs = steadyMs()
  }

  /** Does for a message what the hooks of the server do for a request by HTTP, and calls the handler of the route. */
  async #handle(
    route: Route | undefined,
    parts: readonly string[],
    id: number,
    { method = 'GET', path = '', headers = {}, body }: Message,
    text: string,
    reply: SocketReply
  ): Promise<void> {
    const { app, routes, connections, tokens, isPublic } = this.#gateway
    // With `retryAfterMs`, clients know that the request was not begun.
    if (this.#isFinishing)
      throw new HalleyError('STOPPING', 'this node is shutting down', { retryAfterMs: 0 })
    const allowed = GATEWAY_LIMITS.socketRequests
    if (this.#inFlight.size > allowed)
      throw new HalleyError('BUSY', `${allowed} requests are under way on this connection`, { allowed })
    connections.checkMemory(this.#connection)
    if (route === undefined) throw routes.missing(method, withoutQuery(path))
    const { about, handler, pattern } = route
    const isCarried = pattern.startsWith('/v1/objects/') || about?.right === 'read' || about?.right === 'none'
    if (about === undefined || !isCarried)
      throw new GatewayError(
        'ROUTE_UNKNOWN',
        'a WebSocket carries requests for objects only; send this one by HTTP'
      )
    if (isPublic) checkPublic(about.right)
    if (tokens !== undefined) checkRight(about.right, this.#token, this.#rightOf)
    if (method !== 'GET') {
      await endRead()
      if (!this.#isOpen) reply.giveUp()
      if (reply.isGivenUp) return
    }
    // Numbers that would be rounded, and repeated names, are errors as they are by HTTP.
    if (body !== undefined) parseStrictJson(text, 'the message')
    const known = readHeaders(about, headers)
    const request = {
      id: requestIdOf(known, `${this.#opened.id}-${id}`),
      method,
      url: path,
      params: paramsOf(route, parts),
      headers: this.#token === undefined ? known : { ...known, authorization: `Bearer ${this.#token}` },
      body: body === undefined ? undefined : ({ type: 'json', text: '', json: body } satisfies Body),
      ip: this.#ip,
      routeOptions: { config: { about } }
    } as unknown as FastifyRequest
    const answering = reply as unknown as FastifyReply
    if (about.isEndless) return this.#watch(id, this.#gateway.watch(request, answering), request, reply)
    const answer = await handler.call(app, request, answering)
    if (answer !== reply) reply.send(answer)
  }

  /** Sends each state of an object as an answer, with `more`. The next state is asked for only when the client has room for it. */
  async #watch(
    id: number,
    changes: AsyncIterable<Change>,
    { headers: { 'last-event-id': known } }: FastifyRequest,
    reply: SocketReply
  ): Promise<void> {
    let last = known
    for await (const change of changes) {
      if (reply.isGivenUp || !this.#isOpen) return
      if (change.error !== undefined) {
        const { status, body } = this.#gateway.failed(change.error)
        this.#send({ id, status, body, more: true })
        await this.#sent()
        continue
      }
      const tag = idOf(change)
      // After an interruption, the client may have the present state already.
      const answer =
        tag === last
          ? { status: 304 }
          : { status: 200, headers: { 'last-event-id': tag }, body: stateBody(change) }
      this.#send({ id, ...answer, more: true })
      await this.#sent()
      last = undefined
    }
  }

  /** A token is looked up once, until the file of tokens changes: that takes as long as reading several messages. */
  readonly #rightOf: Tokens = (token) => {
    const tokens = this.#gateway.tokens?.()
    if (this.#known?.tokens !== tokens || this.#known?.token !== token)
      this.#known = { tokens, token, right: tokens?.(token) }
    return this.#known?.right
  }
  #known: { tokens: Tokens | undefined; token: string; right: ReturnType<Tokens> } | undefined

  /** Answers that are ready in the same round of the event loop leave in one piece. */
  #send(answer: object): void {
    if (!this.#isOpen) return
    const { connections } = this.#gateway
    const text = JSON.stringify(answer)
    if (this.#unsent.push(text) === 1) setImmediate(() => this.#flush())
    this.#unsentLength += text.length
    connections.hold(this.#connection, text.length)
    if (this.#unsentLength + this.#socket.bufferedAmount > GATEWAY_LIMITS.socketBufferBytes)
      connections.drop(this.#connection, 'it sends requests, but does not read the answers')
  }

  /** Resolves when the client has room for more. */
  #sent(): Promise<void> {
    return this.#unsent.length === 0
      ? Promise.resolve()
      : new Promise((resolve) => this.#onSent.push(resolve))
  }

  #flush(): void {
    const [texts, length, sent] = [this.#unsent, this.#unsentLength, this.#onSent]
    if (texts.length === 0) return
    this.#unsent = []
    this.#unsentLength = 0
    this.#onSent = []
    const done = () => {
      this.#gateway.connections.hold(this.#connection, -length)
      for (const resolve of sent) resolve()
    }
    const messages = this.#socket.protocol === PIECES_PROTOCOL ? texts.flatMap(piecesOf) : texts
    if (this.#isOpen) this.#opened.socket.write(framesOf(messages), done)
    else done()
  }
}

/**
 * Messages as frames of a WebSocket (RFC 6455, section 5.2). `ws` would write each in two pieces, which takes as long as all else that it
 * does for an answer.
 */
function framesOf(texts: readonly string[]): Buffer {
  const lengths = texts.map((text) => Buffer.byteLength(text))
  const frames = Buffer.allocUnsafe(lengths.reduce((sum, length) => sum + HEAD_BYTES + length, 0))
  let at = 0
  for (const [index, text] of texts.entries()) {
    const length = lengths[index] as number
    at = frames.writeUInt8(WHOLE_TEXT, at)
    if (length < 126) at = frames.writeUInt8(length, at)
    else if (length < 65_536) at = frames.writeUInt16BE(length, frames.writeUInt8(126, at))
    else at = frames.writeBigUInt64BE(BigInt(length), frames.writeUInt8(127, at))
    at += frames.write(text, at)
  }
  return frames.subarray(0, at)
}

/** The longest head of a frame. */
const HEAD_BYTES = 10
/** The first byte of a frame that is a whole text. */
const WHOLE_TEXT = 0x81

/** Collects the answer to a message. Handlers use it as they use fastify's reply. */
class SocketReply {
  status = 200
  sentHeaders: Record<string, string> | undefined
  body: unknown
  isGivenUp = false
  /** The right that the request needs for as long as it lasts. */
  readonly readsBy: Right | 'none'
  #onClose: (() => void) | undefined

  constructor(readsBy: Right | 'none' = 'none') {
    this.readsBy = readsBy
  }

  code(status: number): this {
    this.status = status
    return this
  }

  header(name: string, value: string): this {
    this.sentHeaders ??= {}
    this.sentHeaders[name.toLowerCase()] = value
    return this
  }

  headers(headers: Readonly<Record<string, string>>): this {
    for (const [name, value] of Object.entries(headers)) this.header(name, value)
    return this
  }

  send(body: unknown): this {
    this.body = body
    return this
  }

  /** Only routes that answer files call this. */
  type(): never {
    throw new GatewayError('ROUTE_UNKNOWN', 'a WebSocket carries no files; ask for this one by HTTP')
  }

  /** For `whileWaiting`, which asks whether the client waits for the answer. */
  readonly raw = {
    writableFinished: false,
    once: (_: 'close', listener: () => void) => {
      this.#onClose = listener
    }
  }

  giveUp(): void {
    this.isGivenUp = true
    this.#onClose?.()
  }
}

interface Message {
  readonly token?: string
  readonly cancel?: number
  readonly id?: number
  readonly method?: string
  readonly path?: string
  readonly headers?: Readonly<Record<string, unknown>>
  readonly body?: unknown
}

const IS_VALID: Readonly<Record<keyof Message, (thing: unknown) => boolean>> = {
  token: (thing) => typeof thing === 'string',
  cancel: Number.isSafeInteger,
  id: Number.isSafeInteger,
  method: (thing) => typeof thing === 'string',
  path: (thing) => typeof thing === 'string',
  headers: isPlainObject,
  body: () => true
}

/** @throws GatewayError JSON_INVALID, ModelError REQUEST_INVALID */
function readMessage(text: string): Message {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error) {
    throw new GatewayError('JSON_INVALID', `the message is not JSON: ${(error as Error).message}`)
  }
  if (!isPlainObject(json)) throw new ModelError('REQUEST_INVALID', 'a message has to be a JSON object')
  for (const name of Object.keys(json)) {
    const isValid = Object.hasOwn(IS_VALID, name) ? IS_VALID[name as keyof Message] : undefined
    if (isValid?.(json[name]) !== true)
      throw new ModelError(
        'REQUEST_INVALID',
        `the message has a wrong property ${JSON.stringify(name.slice(0, 100))}`
      )
  }
  return json
}

/** The headers that each route knows, in lower case. Every request of the client has some. */
const HEADER_NAMES = new WeakMap<RouteDescription, ReadonlySet<string>>()

/** Those that the route knows. An unknown one could be a condition with a typing error. */
function readHeaders(
  about: RouteDescription,
  given: Readonly<Record<string, unknown>>
): Record<string, string> {
  let names = HEADER_NAMES.get(about)
  if (names === undefined) {
    names = new Set([...Object.keys(about.headers ?? {}), 'X-Request-Id'].map((name) => name.toLowerCase()))
    HEADER_NAMES.set(about, names)
  }
  const headers: Record<string, string> = {}
  for (const name in given) {
    const [lower, value] = [name.toLowerCase(), given[name]]
    if (!names.has(lower) || typeof value !== 'string') {
      const message = `unknown header ${JSON.stringify(name.slice(0, 100))}; allowed: ${[...names].join(', ')}`
      throw new ModelError('REQUEST_INVALID', message)
    }
    headers[lower] = value
  }
  return headers
}

function paramsOf({ parts }: Route, path: readonly string[]): Record<string, string> {
  const params: Record<string, string> = {}
  try {
    for (let at = 0; at < parts.length; at++) {
      const name = parts[at] as string
      if (name.startsWith(':')) params[name.slice(1)] = decodeURIComponent(path[at] as string)
    }
    return params
  } catch {
    throw new GatewayError('URL_INVALID', 'the path has a malformed percent-encoding')
  }
}

function withoutQuery(path: string): string {
  return path.split('?', 1)[0] as string
}

/** Sends the error, and closes the connection. What the client still sends is discarded before `ws` can collect it. */
function endWith(socket: WebSocket, below: Socket, { status, body }: ErrorAnswer): void {
  socket.send(JSON.stringify({ status, body }))
  socket.close(1008, body.error.code)
  below.removeAllListeners('data').on('data', () => {})
  below.end()
}
