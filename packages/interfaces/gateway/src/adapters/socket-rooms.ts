// The rooms that a client has joined over one WebSocket. A join is a request that stays in flight
// until the client has left:
//
//   → {"id": 1, "method": "POST", "path": "/v1/rooms/board/plans", "body": {"presence": {"x": 0}}}
//   ← {"id": 1, "status": 200, "more": true,
//      "body": {"updates": [{"type": "joined", "id": …, "peers": […]}]}}
//   → {"to": 1, "body": {"presence": {"x": 5}}}
//   ← {"id": 1, "status": 200, "more": true,
//      "body": {"updates": [{"type": "peers", …}, {"type": "event", …}]}}
//   → {"to": 1, "body": {"leave": true}}
//   ← {"id": 1, "status": 200, "body": {"updates": [{"type": "left", "reason": "left"}]}}
//
// In this file, a "connection" is one client's stay in one room, and a `Member` manages it. One
// WebSocket can carry many.
//
// Most of a room's cost is writing to its sockets. So an update is encoded once for all its
// listeners, and the updates of a few milliseconds go to a socket in one write.
import { steadyMs } from '@halley/clock'
import {
  boxedFromJson,
  isPlainObject,
  type ModelError,
  toJson,
  toPlainJson,
  type Value
} from '@halley/model'
import { HalleyError, type RoomConnection, type RoomUpdate } from 'halley'
import { addressLimits, type SocketLimits } from '../access/room-limits.ts'
import { bodyTooLarge } from '../access/sizes.ts'
import type { Answer, Body, JoinedRooms, Joining } from '../call.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import { BODY_LIMITS, GATEWAY_LIMITS } from '../limits.ts'
import { invalid, parseStrictJson } from '../parsing/read-request.ts'
import { checkCallable } from '../routes/methods.ts'
import type { Outbox } from './socket-frames.ts'

/**
 * What all WebSockets of one listening address share: the rate limits of client addresses, and the
 * timer that flushes updates.
 */
export class Rooms {
  readonly addresses = addressLimits()
  readonly #due = new Set<Member>()
  #flushedMs = Number.NEGATIVE_INFINITY

  /**
   * Schedules the write of a connection's updates. After a quiet time they leave at once, and
   * otherwise with the next flush.
   */
  flushSoon(member: Member): void {
    if (this.#due.add(member).size > 1) return
    const waitMs = this.#flushedMs + GATEWAY_LIMITS.roomFlushMs - steadyMs()
    if (waitMs > 0) setTimeout(this.#flush, waitMs)
    else setImmediate(this.#flush)
  }

  readonly #flush = (): void => {
    this.#flushedMs = steadyMs()
    for (const member of this.#due) member.flush()
    this.#due.clear()
  }
}

/** What the rooms of a socket need of its session. */
export interface RoomSocket {
  readonly rooms: Rooms
  readonly outbox: Outbox
  readonly limits: SocketLimits
  readonly takesTypes: boolean
  readonly failed: (error: unknown) => ErrorAnswer
  readonly pauseReading: () => () => void
}

export class SocketRooms implements JoinedRooms {
  readonly #socket: RoomSocket
  /** By the id of the request that has joined. */
  readonly #members = new Map<number, Member>()
  /** Whether the socket is not being read, because it has exceeded a rate limit. */
  #isPaused = false

  constructor(socket: RoomSocket) {
    this.#socket = socket
  }

  get isEmpty(): boolean {
    return this.#members.size === 0
  }

  async join(request: number, joining: Joining): Promise<Answer> {
    const { limits } = this.#socket
    const release = (): void => {
      limits.release(request)
      this.#members.delete(request)
    }
    try {
      limits.admit(request)
    } catch (error) {
      // A refused join counts as a message, so that a flood of them is slowed too.
      this.#slow(undefined, 0)
      throw error
    }
    try {
      const member = new Member(request, joining, this.#socket)
      this.#members.set(request, member)
      await member.joined.promise
      return { status: 200, rest: member.ended.promise.finally(release) }
    } catch (error) {
      release()
      throw error
    }
  }

  find(key: string, id: string): Pick<RoomConnection, 'call'> {
    for (const member of this.#members.values())
      if (member.connection.id === id && member.key === key) return member
    throw new HalleyError('NOT_JOINED', 'this WebSocket has no such connection to the instance', {
      by: 'gateway'
    })
  }

  /**
   * Passes a message to the connection that `request` has opened. The client may have sent it just
   * before that connection ended, so an unknown request is no error.
   */
  receive(request: number, body: Body | undefined): void {
    this.#slow(request, body?.text.length ?? 0)
    if (body !== undefined) this.#members.get(request)?.receive(body)
  }

  /** Ends the connection that `request` has opened, because the token no longer allows it. */
  expire(request: number): void {
    this.#members.get(request)?.leave('expired')
  }

  stop(): void {
    for (const member of this.#members.values()) member.leave('lost')
  }

  /**
   * Charges a message to the rate limits, and stops reading the socket for a while if they are
   * exceeded.
   */
  #slow(request: number | undefined, characters: number): void {
    const pauseMs = this.#socket.limits.charge(request, characters)
    if (pauseMs === 0 || this.#isPaused) return
    this.#isPaused = true
    const resume = this.#socket.pauseReading()
    setImmediate(() => {
      // The other messages of the last read have been charged since, so the pause is computed
      // again.
      const leftMs = this.#socket.limits.charge(request, 0)
      setTimeout(() => {
        this.#isPaused = false
        resume()
      }, leftMs)
    })
  }
}

type Left = RoomUpdate & { readonly type: 'left' }

/** One client's connection to one room. */
class Member {
  readonly key: string
  readonly connection: RoomConnection
  readonly joined = Promise.withResolvers<void>()
  /** Resolves with the last answer to the join request. */
  readonly ended = Promise.withResolvers<Answer>()
  readonly #request: number
  readonly #socket: RoomSocket
  readonly #shown: Joining['shown']
  /** The JSON of the updates since the last flush. */
  #unsent = ''
  #hasJoined = false
  #isLeaving = false
  /** Whether the room's updates are held back until the client has read the earlier ones. */
  #isPaused = false
  #isRenewing = false
  #hasEnded = false

  constructor(request: number, { key, open, shown, signal }: Joining, socket: RoomSocket) {
    this.key = key
    this.#request = request
    this.#socket = socket
    this.#shown = shown
    this.connection = open((update) => this.#hear(update))
    if (signal.aborted) this.leave('left')
    else
      signal.addEventListener('abort', () => this.leave(this.connection.hasGrace ? 'lost' : 'left'))
  }

  /**
   * Calls a method, and flushes the room's events first, so that those of the call arrive before
   * its answer if the node has them by then.
   */
  readonly call: RoomConnection['call'] = (...args) =>
    this.connection.call(...args).finally(() => this.flush())

  /**
   * Leaves the room. The client waits only `roomLeaveMs` for that, because without a majority the
   * node cannot commit the departure.
   */
  leave(reason: 'left' | 'lost' | 'expired'): void {
    if (this.#isLeaving || this.#hasEnded) return
    this.#isLeaving = true
    this.connection.leave(reason)
    const timer = setTimeout(() => this.#end({ type: 'left', reason }), GATEWAY_LIMITS.roomLeaveMs)
    void this.ended.promise.then(() => clearTimeout(timer))
  }

  /**
   * Handles a message of the client. Messages get no answer that could refuse them, so an invalid
   * one ends the connection.
   */
  receive({ text, values }: Body): void {
    if (this.#isLeaving || this.#hasEnded) return
    try {
      const { bytes, values: allowed } = BODY_LIMITS.call
      if (text.length > bytes || values > allowed) throw bodyTooLarge(bytes)
      const json = parseStrictJson(text, 'the message')
      const [[name, value] = [], ...others] = isPlainObject(json) ? Object.entries(json) : []
      if (others.length > 0) throw wrongMessage()
      if (name === 'presence') this.connection.setPresence(boxedFromJson(value))
      else if (name === 'emit') this.#emit(value)
      else if (name === 'jwt' && typeof value === 'string') this.#renew(value)
      else if (name === 'leave') this.leave('left')
      else throw wrongMessage()
    } catch (error) {
      this.leave('left')
      this.#end({ type: 'left', reason: 'refused', error: error as HalleyError })
    }
  }

  /** Writes the unsent updates as one answer, and holds back later ones if the client is slow. */
  flush(): void {
    const { outbox } = this.#socket
    if (this.#unsent === '') return
    outbox.sendText(
      `{"id":${this.#request},"status":200,"more":true,"body":{"updates":[${this.#unsent}]}}`
    )
    this.#unsent = ''
    if (this.#isPaused || outbox.unreadBytes <= GATEWAY_LIMITS.roomUnreadBytes) return
    this.#isPaused = true
    this.connection.pause()
    void outbox.written().then(() => {
      this.#isPaused = false
      if (!this.#isLeaving && !this.#hasEnded) this.connection.resume()
    })
  }

  #emit(json: unknown): void {
    const { method, args = [], undefined: absent = [] } = isPlainObject(json) ? json : {}
    if (typeof method !== 'string' || !Array.isArray(args) || !Array.isArray(absent))
      throw wrongMessage()
    checkCallable(method)
    // JSON has no `undefined`, so such arguments come as null, and `absent` lists their positions.
    const values = boxedFromJson(args) as (Value | undefined)[]
    for (const index of absent)
      if (Number.isInteger(index) && values[index] === null) values[index] = undefined
    this.connection.emit(method, values)
  }

  /**
   * Replaces the connection's JWT. If the node refuses the new one, the old one stays, and the
   * client is told when it expires. Renewals are rate-limited, because each verifies a signature.
   */
  #renew(jwt: string): void {
    if (this.#isRenewing) return
    this.#isRenewing = true
    this.connection
      .renew(jwt)
      .catch(this.#socket.failed)
      .then(() => {
        setTimeout(() => {
          this.#isRenewing = false
        }, GATEWAY_LIMITS.roomRenewalMs).unref()
      })
  }

  /** Queues an update from the room for the next flush. */
  #hear(update: RoomUpdate): void {
    if (update.type === 'left') return this.#end(update)
    if (this.#hasEnded) return
    if (this.#unsent === '') this.#socket.rooms.flushSoon(this)
    else this.#unsent += ','
    this.#unsent += textOf(update, this.#socket.takesTypes)
    if (this.#unsent.length > GATEWAY_LIMITS.roomUnreadBytes) this.flush()
    if (update.type !== 'joined') return
    this.#hasJoined = true
    this.joined.resolve()
  }

  #end({ reason, error }: Left): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.flush()
    const shown = error && this.#shown(error)
    if (!this.#hasJoined) this.joined.reject(refusalOf(shown, reason))
    const told = this.#hasJoined && shown !== undefined ? this.#socket.failed(shown).body : {}
    this.ended.resolve({ status: 200, body: { updates: [{ type: 'left', reason, ...told }] } })
  }
}

/**
 * The error of a failed join. It has the `reason` in its details: a method can throw any code, so
 * only the reason tells the client whether to join again.
 */
function refusalOf(error: Error | undefined, reason: Left['reason']): Error {
  if (error === undefined)
    return new HalleyError('NOT_JOINED', 'the join was abandoned', { reason })
  if (!(error instanceof HalleyError)) return error
  return new HalleyError(error.code, error.message, { ...error.details, reason })
}

function wrongMessage(): ModelError {
  return invalid('a message to a room has one of: presence, emit, jwt, leave')
}

/**
 * Cache of each update's JSON, for clients that take dates, maps and sets in their typed forms
 * (routes/json-forms.ts) and for the others.
 */
const TEXTS = { typed: new WeakMap<RoomUpdate, string>(), plain: new WeakMap<RoomUpdate, string>() }

function textOf(update: RoomUpdate, takesTypes: boolean): string {
  const texts = takesTypes ? TEXTS.typed : TEXTS.plain
  let text = texts.get(update)
  if (text === undefined) {
    text = JSON.stringify(jsonOf(update, takesTypes ? toJson : toPlainJson))
    texts.set(update, text)
  }
  return text
}

/**
 * The update, ready for JSON.stringify. The room's other connections (peers) are converted one at a
 * time, while they are written. Decoding all of them at once could exhaust the heap.
 */
function jsonOf(update: RoomUpdate, convert: (value: Value) => unknown): unknown {
  const deferred = (peer: unknown) => ({ toJSON: () => convert(peer as Value) })
  if (update.type === 'joined') return { ...update, peers: update.peers.map(deferred) }
  if (update.type === 'peers') return { ...update, changed: update.changed.map(deferred) }
  return convert(update as Value)
}
