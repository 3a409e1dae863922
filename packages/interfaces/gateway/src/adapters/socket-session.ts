// The adapter for one WebSocket, which suits web pages and clients that send many requests. A
// message describes a request in HTTP's terms and runs the same route, so rights, limits and errors
// are the same as over HTTP.
//
//   → {"token": "486ea46224d1bb4f"}                   first, if the gateway requires tokens
//   → {"id": 1, "method": "GET", "path": "/v1/objects/colour"}
//   ← {"id": 1, "status": 200, "headers": {"etag": …, "halley-context": …},
//      "body": {"value": "blue", …}}
//   → {"id": 2, "method": "PUT", "path": "/v1/objects/colour", "headers": {"if-match": …},
//      "body": {"value": "red"}}
//   → {"id": 3, "method": "GET", "path": "/v1/objects/colour/watch"}
//   ← {"id": 3, "status": 200, "headers": {"last-event-id": …},
//      "body": {"found": true, "value": "red", …}, "more": true}
//   → {"cancel": 3}                                   the client stops waiting
//
// socket-rooms.ts shows the messages of rooms.
//
// An answer without an id carries the error that ends the connection. It does not say whether the
// requests in flight have taken effect.
//
// If tokens are required, a connection lasts only while it has a valid one. It has a few seconds
// and kilobytes to send the first.
//
// `connections` (../connections/connections.ts) enforces the limits that all clients share. A
// connection is "trusted" once it has shown a valid token, a "slot" is one of the
// `--http-connections` places for clients, and `hold` charges memory to it. The `Outbox` here only
// writes this socket's answers.
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { Quota } from '@halley/model'
import { HalleyError } from 'halley'
import type { WebSocket } from 'ws'
import { admit, checkPublic } from '../access/admit.ts'
import { SocketLimits } from '../access/room-limits.ts'
import { bodyLimitOf, bodyTooLarge, largestBodyOf } from '../access/sizes.ts'
import { Credential, type Need } from '../access/tokens.ts'
import { type Answer, type Call, type Route, type State, splitUrl } from '../call.ts'
import { type Connection, sourceAt } from '../connections/connections.ts'
import { withUnknownOutcome } from '../errors/error-answers.ts'
import { GatewayError } from '../errors/errors.ts'
import { pendingDisconnects } from '../event-loop.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { invalid, parseStrictJson } from '../parsing/read-request.ts'
import { chooseRequestId } from '../parsing/request-ids.ts'
import { needOf } from '../routes/description.ts'
import { decodeParams, type Match } from '../routes/table.ts'
import type { Endpoint } from './endpoint.ts'
import { Outbox } from './socket-frames.ts'
import { type Message, readHeaders, readMessage } from './socket-messages.ts'
import { type Rooms, SocketRooms } from './socket-rooms.ts'

const PING_PATH = '/healthz'

/** The header of a client's pong, with its mask (RFC 6455, section 5.2). */
const PONG_HEAD_BYTES = 6

/** A request in flight. */
class Pending {
  readonly id: number
  /**
   * The right that the request needs for as long as it runs. A write that has started cannot be
   * undone, so it needs none.
   */
  readonly needs: Need
  isCancelled = false
  isPing = false
  /** It counts towards the limit on watches, and not towards that on requests. */
  isWatch = false
  /**
   * Whether the request's route has begun, and so may have run a handler. It stays false for a
   * watch or a join.
   */
  mayHaveActed = false
  #aborter: AbortController | undefined

  constructor(id: number, needs: Need) {
    this.id = id
    this.needs = needs
  }

  readonly signal = (): AbortSignal => {
    this.#aborter ??= new AbortController()
    if (this.isCancelled) this.#aborter.abort()
    return this.#aborter.signal
  }

  cancel(): void {
    this.isCancelled = true
    this.#aborter?.abort()
  }
}

/** The HTTP request that opened the WebSocket. */
interface Opening extends Pick<Call, 'id' | 'address'> {
  /**
   * All requests on the WebSocket count as having the header `Halley-Types` (routes/json-forms.ts).
   */
  readonly takesTypes: boolean
}

/** What all WebSockets of one listening address share. */
interface Shared {
  readonly rooms: Rooms
  readonly watches: Quota
}

export class Session {
  readonly #socket: WebSocket
  readonly #opening: Opening
  readonly #endpoint: Endpoint
  readonly #connection: Connection
  readonly #outbox: Outbox
  readonly #inFlight = new Map<number, Pending>()
  readonly #rooms: SocketRooms
  readonly #watchQuota: Quota
  /** How many of the requests in flight are watches. */
  #watches = 0
  #credential: Credential
  /** Bytes received of the current message. Until there is a valid token: of all messages. */
  #arrivingBytes = 0
  /** The largest body that the token may send on any route. */
  #bodyBytes = Number.POSITIVE_INFINITY
  /** Whether the last read completed a message. */
  #hasMessage = false
  /** The bytes of the pongs that the last read completed. */
  #pongBytes = 0
  /**
   * The error, if the token is no longer valid. The connection then ends as soon as its writes are
   * answered.
   */
  #revoked: GatewayError | undefined
  /** Whether anything arrived since the last check. */
  #isAlive = true
  /** Calls of `checkRooms`, one each second, since anything arrived. */
  #silentSeconds = 0
  /** How many pauses currently keep the socket from being read. */
  #pauses = 0

  /** @param transport the TCP or TLS socket under the WebSocket */
  constructor(
    socket: WebSocket,
    transport: Socket,
    opening: Opening,
    endpoint: Endpoint,
    shared: Shared
  ) {
    const { connections } = endpoint
    const { rooms } = shared
    const connection = connections.of(transport)
    this.#socket = socket
    this.#opening = opening
    this.#endpoint = endpoint
    this.#connection = connection
    this.#watchQuota = shared.watches
    this.#credential = new Credential(undefined, endpoint.tokens)
    this.#outbox = new Outbox(socket, transport, connections)
    this.#rooms = new SocketRooms({
      rooms,
      outbox: this.#outbox,
      limits: new SocketLimits(rooms.addresses, sourceAt(opening.address), this.#isVisitor),
      takesTypes: opening.takesTypes,
      failed: endpoint.failed,
      pauseReading: this.#pauseReading
    })
    socket.on('message', (data) => {
      this.#isAlive = true
      this.#hasMessage = true
      // A message that arrives after the close could not be answered.
      if (this.#outbox.isOpen) this.#receive(String(data))
    })
    socket.on('pong', ({ length }) => {
      this.#isAlive = true
      this.#pongBytes += PONG_HEAD_BYTES + length
      // A client that is still reading its answers is not idle.
      connection.lastMs = steadyMs()
    })
    socket.on('close', () => {
      for (const pending of this.#inFlight.values()) pending.cancel()
    })
    // The listener of `ws` runs first, so a token in these bytes has already been seen.
    transport.on('data', ({ length }: Buffer) => this.#countBytes(length))
    connection.lastMs = steadyMs()
    // Only a token in a message counts, not one in the headers of this or an earlier HTTP request.
    if (endpoint.tokens !== undefined) connections.distrust(connection)
    connection.dismiss = () => this.#fail(this.#credential.invalid())
    connection.recheck = () => this.#recheck()
    this.#outbox.showProgress()
  }

  // ── from a message to its answer ──

  #receive(text: string): void {
    const { connections } = this.#endpoint
    try {
      const message = readMessage(text)
      const { token, cancel, to, id } = message
      const earlier = id === undefined ? undefined : this.#inFlight.get(id)
      // An id may be used again only by a ping. A web page that was published earlier may bundle an
      // old client, which gives all its pings one id, and a stalled link delivers two at once.
      if (earlier !== undefined && !(earlier.isPing && message.path === PING_PATH))
        throw invalid(`the request ${id} is still in flight; give each one its own id`)
      if (token !== undefined) this.#useToken(token)
      if (cancel !== undefined) this.#inFlight.get(cancel)?.cancel()
      if (to !== undefined) this.#rooms.receive(to, message.body)
      if (id !== undefined)
        this.#serve(id, message, text).catch((error) => connections.fail(this.#connection, error))
    } catch (error) {
      if (!(error instanceof GatewayError && error.code === 'CONNECTIONS_FULL'))
        connections.report(this.#connection, error)
      this.#fail(error)
    }
  }

  /** Runs one request and sends its answer. `text` is the whole message, for its size. */
  async #serve(id: number, message: Message, text: string): Promise<void> {
    const startMs = steadyMs()
    const { metrics, routes, failed, connections } = this.#endpoint
    const { method = 'GET' } = message
    const { path, query } = splitUrl(message.path ?? '')
    const match = routes.find(method, path)
    // The name of a class never needs percent-encoding.
    const need = needOf(match?.route.about, query, match?.encoded ?? [])
    const isLasting = match?.route.about.isEndless || match?.route.about.isJoin
    const keepsNeed = method === 'GET' || need.isWaiting || isLasting
    const pending = new Pending(id, keepsNeed ? need : { right: 'none' })
    pending.isPing = path === PING_PATH
    this.#inFlight.set(id, pending)
    this.#connection.requests = this.#inFlight.size
    connections.hold(this.#connection, text.length)
    let answer: Answer | undefined
    try {
      if (match?.route.about.isEndless) this.#countWatch(pending)
      this.#checkLimits(match?.route, method, path)
      admit(this.#endpoint, need, this.#credential)
      // A write is dropped if its client has gone. ../event-loop.ts says why.
      if (method !== 'GET') {
        await pendingDisconnects()
        if (!this.#outbox.isOpen) pending.cancel()
      }
      if (match !== undefined && !pending.isCancelled) {
        const call = this.#toCall(pending, match, query, message)
        pending.mayHaveActed = !isLasting
        answer = await match.route.answer(call)
        if (answer.content !== undefined)
          throw new GatewayError(
            'ROUTE_UNKNOWN',
            'a WebSocket carries no files; ask for this one by HTTP'
          )
        if (answer.changes !== undefined) await this.#stream(pending, answer.changes, call)
        else if (answer.rest !== undefined) answer = await answer.rest
      }
    } catch (error) {
      answer = failed(error)
    }
    connections.hold(this.#connection, -text.length)
    this.#forget(pending)
    if (answer !== undefined && !pending.isCancelled) {
      const { status, headers, body } = answer
      // `#forget` has just set `lastMs` to the present time.
      const seconds = (this.#connection.lastMs - startMs) / 1_000
      // A watch or a join lasts as long as its client wants, so its duration means nothing.
      if (!isLasting)
        metrics.answered(
          match?.route.path ?? 'unknown',
          match ? method : 'unknown',
          status,
          seconds
        )
      this.#outbox.send({ id, status, headers, body })
    }
    this.#closeIfDue()
  }

  /** @throws HalleyError BUSY */
  #countWatch(pending: Pending): void {
    const source = sourceAt(this.#opening.address)
    const { allowed } = this.#watchQuota
    if (!this.#watchQuota.admits(source)) {
      const message = `this node has no room for more watches from this address: it serves ${allowed}, and an address may take 80 %; ask another node`
      throw new HalleyError('BUSY', message, { allowed })
    }
    pending.isWatch = true
    this.#watches++
    this.#watchQuota.add(source, 1)
  }

  /** Checks the limits that only a WebSocket has. */
  #checkLimits(route: Route | undefined, method: string, path: string): void {
    const endpoint = this.#endpoint
    // During a shutdown, `admit` refuses everything with STOPPING, which sends the client to
    // another node.
    if (endpoint.isStopping()) return
    const allowed = GATEWAY_LIMITS.socketRequests
    if (this.#inFlight.size - this.#watches > allowed)
      throw new HalleyError('BUSY', `${allowed} requests are in flight on this connection`, {
        allowed
      })
    endpoint.connections.checkMemory(this.#connection)
    if (route === undefined) throw endpoint.routes.missing(method, path)
    const { right, isOnSockets } = route.about
    if (!isOnSockets && right !== 'read' && right !== 'none')
      throw new GatewayError(
        'ROUTE_UNKNOWN',
        'a WebSocket carries requests for objects only; send this one by HTTP'
      )
    // On a WebSocket, ADMIN_ONLY takes precedence over the errors about tokens.
    checkPublic(endpoint, right)
  }

  #toCall(pending: Pending, match: Match, query: string, message: Message): Call {
    const { id, signal } = pending
    const { about } = match.route
    const { method = 'GET', body, envelope } = message
    const { bytes } = bodyLimitOf(match.route)
    if (body !== undefined && Buffer.byteLength(body.text) > bytes) throw bodyTooLarge(bytes)
    // A repeated name could be a second body, or a second condition.
    if (envelope !== undefined) parseStrictJson(envelope, 'the message')
    const headers = readHeaders(about, message.headers ?? {})
    if (this.#opening.takesTypes) headers['halley-types'] ??= 'true'
    const { token } = this.#credential
    if (token !== undefined) headers.authorization = `Bearer ${token}`
    return {
      id: chooseRequestId(headers, `${this.#opening.id}-${id}`),
      method,
      about,
      params: decodeParams(match),
      query,
      headers,
      body,
      address: this.#opening.address,
      connection: this,
      isGone: () => pending.isCancelled || !this.#outbox.isOpen,
      pauseReading: this.#pauseReading,
      socket: { request: id, rooms: this.#rooms },
      isVisitor: this.#isVisitor,
      requireRight: (right) => this.#credential.requireRight(right),
      signal,
      onWaiting: this.#outbox.sendsPieces
        ? () => this.#outbox.send({ id, status: 202, more: true })
        : undefined
    }
  }

  readonly #isVisitor = (): boolean => this.#credential.isVisitor()

  readonly #pauseReading = (): (() => void) => {
    if (this.#pauses++ === 0) this.#socket.pause()
    return () => {
      if (--this.#pauses === 0) this.#socket.resume()
    }
  }

  /**
   * Sends each state of a watched object as an answer with `more`. The next state is only fetched
   * when the client has room for it.
   */
  async #stream(pending: Pending, changes: AsyncIterable<State>, { headers }: Call): Promise<void> {
    // After a reconnect, the client may already have the first state.
    let known = headers['last-event-id']
    for await (const change of changes) {
      if (pending.isCancelled || !this.#outbox.isOpen) return
      let answer: Answer
      if (change.error === undefined) {
        const { tag, body } = change
        answer =
          tag === known ? { status: 304 } : { status: 200, headers: { 'last-event-id': tag }, body }
        known = undefined
      } else {
        const { status, body } = this.#endpoint.failed(change.error)
        answer = { status, body }
      }
      this.#outbox.send({ id: pending.id, ...answer, more: true })
      await this.#outbox.written()
    }
  }

  /** Stops counting the request as in flight. Idempotent. */
  #forget(pending: Pending): void {
    if (pending.isWatch) {
      pending.isWatch = false
      this.#watches--
      this.#watchQuota.add(sourceAt(this.#opening.address), -1)
    }
    if (this.#inFlight.get(pending.id) === pending) this.#inFlight.delete(pending.id)
    this.#connection.requests = this.#inFlight.size
    this.#connection.lastMs = steadyMs()
  }

  // ── the token ──

  /** @throws GatewayError CONNECTIONS_FULL */
  #useToken(token: string): void {
    const { tokens, connections } = this.#endpoint
    if (tokens === undefined) return
    if (token !== this.#credential.token) this.#credential = new Credential(token, tokens)
    if (this.#credential.grant !== undefined) {
      connections.takeSlot(this.#connection)
      connections.trust(this.#connection)
    }
    this.#recheck()
  }

  /** Ends the reads and the waiting calls that the token no longer allows. */
  #recheck(): void {
    const { connections, failed } = this.#endpoint
    const credential = this.#credential
    // If clients need no token, `#useToken` keeps none.
    if (credential.token === undefined || !connections.isTrusted(this.#connection)) return
    this.#bodyBytes = largestBodyOf(credential.grant?.right)
    this.#revoked = credential.grant === undefined ? credential.invalid() : undefined
    for (const pending of this.#inFlight.values()) {
      const refusal = pending.isCancelled ? undefined : credential.refusal(pending.needs)
      if (refusal === undefined) continue
      const { status, body } = pending.mayHaveActed
        ? withUnknownOutcome(failed(refusal))
        : failed(refusal)
      this.#outbox.send({ id: pending.id, status, body })
      this.#rooms.expire(pending.id)
      pending.cancel()
      // A get can wait for minutes, and must not keep the connection open meanwhile.
      this.#forget(pending)
    }
    this.#closeIfDue()
  }

  // ── the connection ──

  /** Charges the connection for the bytes that `ws` buffers until a message is complete. */
  #countBytes(bytes: number): void {
    const { connections } = this.#endpoint
    const isTrusted = connections.isTrusted(this.#connection)
    // A read that completes a message releases the charge. Pongs belong to no message, and a client
    // that only watches sends nothing else.
    const arriving = this.#hasMessage
      ? 0
      : Math.max(0, this.#arrivingBytes + bytes - this.#pongBytes)
    // Without a token the bytes keep adding up, towards the limit for strangers.
    const change = isTrusted ? arriving - this.#arrivingBytes : bytes
    if (isTrusted && !this.#hasMessage) {
      // A long message on a slow link: the connection is neither idle nor dead.
      this.#isAlive = true
      this.#connection.lastMs = steadyMs()
      this.#outbox.showProgress()
    }
    this.#hasMessage = false
    this.#pongBytes = 0
    this.#silentSeconds = 0
    this.#arrivingBytes += change
    connections.hold(this.#connection, change)
    if (!isTrusted && this.#arrivingBytes > GATEWAY_LIMITS.strangerBytes)
      this.#fail(this.#credential.invalid())
    // A message that is too long for the token is refused before it is complete, because merely
    // receiving it takes milliseconds.
    else if (this.#arrivingBytes > this.#bodyBytes + GATEWAY_LIMITS.headerBytes)
      this.#fail(bodyTooLarge(this.#bodyBytes))
  }

  /**
   * Called at intervals by sockets.ts. Closes an idle connection. A busy one is pinged, and cut off
   * if the client has not responded by the next check.
   */
  check(nowMs: number): void {
    if (this.#inFlight.size === 0) {
      if (nowMs - this.#connection.lastMs > GATEWAY_LIMITS.keepAliveMs)
        this.#outbox.close(1000, 'idle')
    } else if (this.#isAlive) {
      this.#isAlive = false
      this.#socket.ping()
    } else this.#socket.terminate()
  }

  /**
   * Called every second. Other clients in a room should soon learn that a client is gone, so a
   * silent one is cut off within seconds. Calls are counted instead of time, because this node may
   * have been paused.
   */
  checkRooms(): void {
    if (this.#rooms.isEmpty) return
    if (++this.#silentSeconds > GATEWAY_LIMITS.roomSilentSeconds) this.#socket.terminate()
    else if (this.#silentSeconds > GATEWAY_LIMITS.roomPingSeconds) this.#socket.ping()
  }

  /** Called when the gateway stops: leaves all rooms, and closes once nothing is in flight. */
  finish(): void {
    this.#rooms.stop()
    this.#closeIfDue()
  }

  /**
   * Closes the connection if nothing is in flight, and either its token was revoked or the gateway
   * is stopping.
   */
  #closeIfDue(): void {
    if (this.#inFlight.size > 0) return
    if (this.#revoked !== undefined) this.#fail(this.#revoked)
    else if (this.#endpoint.isStopping()) this.#outbox.close(1001, 'STOPPING')
  }

  #fail(error: unknown): void {
    if (!this.#outbox.isOpen) return
    const answer = this.#endpoint.failed(error)
    // With requests in flight, the error says that their outcome is unknown. An old client, bundled
    // in a published page, may report this error for each of them.
    this.#outbox.closeWithError(this.#inFlight.size === 0 ? answer : withUnknownOutcome(answer))
  }
}
