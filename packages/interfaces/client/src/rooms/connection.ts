// One connection of a room. It is one long request at one node, on the WebSocket that also carries
// the client's calls. The request joins the room, the parts of its response are the room's updates,
// and the last part says why the connection has ended. The node's side is in
// packages/interfaces/gateway/src/adapters/socket-rooms.ts. connector.ts opens the connections of a
// "handle", the object that `client.room()` returns.

import { recoveryOf } from '@halley/aso/recovery'
import type { Peer, RoomLink, RoomUpdate } from '@halley/aso/room'
import { steadyMs } from '@halley/clock'
import type { Caller, CallerInit } from '../caller.ts'
import { type Reply, withQuery } from '../connection.ts'
import { checked, decoded, errorOf, HalleyError, invalidAnswer } from '../errors.ts'
import type { Node } from '../hedging.ts'
import { requestOf } from '../instances.ts'
import { identityOf, type Jwts } from '../jwt.ts'
import type { Channel } from '../link.ts'
import { fromJson, presenceToJson } from '../values.ts'
import type { RoomCalls } from './calls.ts'

/**
 * A presence is sent at most this often, in milliseconds. Pointers report several moves for each
 * frame.
 */
const PRESENCE_MS = 15

/** How often a connection looks for a new JWT. */
const TICK_MS = 1_000

/**
 * The node's pings can wait behind updates on a slow link, so a client that has sent nothing for
 * this long says that it is alive.
 */
const QUIET_MS = 3_000

export type Left = RoomUpdate & { readonly type: 'left' }

export type RoomsInit = Omit<CallerInit, 'connection'> & { readonly closed: AbortSignal }

/** One node, as the rooms of a client use it. */
export interface Gateway {
  readonly node: Node
  /** Sends each join only once. The handle retries it, at the next node. */
  readonly caller: Caller
}

/** What all connections of one handle share. */
export interface Room {
  readonly init: RoomsInit
  readonly jwts: Jwts | undefined
  readonly name: string
  readonly id: string
  /** The call of `onJoin`. */
  readonly request: ReturnType<typeof requestOf>
  /** A secret that lets each join replace the connection before it. */
  readonly session: string
  /** Resolves when the client's earlier handle on this room has left. No join is sent before. */
  readonly earlierLeave: Promise<void> | undefined
  calls: RoomCalls
}

interface JoinOptions {
  readonly presence: unknown
  /**
   * Set after `onJoin` has refused the client. The request then does not join. It is a long poll,
   * which ends when `onJoin`, or an instance that it has read, changes, so that another join may
   * succeed.
   */
  readonly waits: true | undefined
  /** The join has been sent with this JWT. */
  onSent(jwt: string | undefined): void
  onUpdate(update: RoomUpdate): void
}

export class RoomConnection implements RoomLink {
  readonly #gateway: Gateway
  readonly #room: Room
  readonly #calls: RoomCalls
  readonly #options: JoinOptions
  /** Aborts the request. Its reason is a HalleyError. */
  readonly #controller = new AbortController()
  #channel: Channel | undefined
  #state: 'joining' | 'joined' | 'leaving' = 'joining'
  /** The latest presence, and the one that the node has, as JSON. */
  #presence: unknown
  #sentPresence: unknown
  #presenceTimer: ReturnType<typeof setTimeout> | undefined
  #sentMs = steadyMs()
  /** The JWT that the node has. */
  #jwt: string | undefined

  constructor(gateway: Gateway, room: Room, options: JoinOptions) {
    this.#gateway = gateway
    this.#room = room
    this.#calls = room.calls
    this.#options = options
    this.#presence = this.#sentPresence = presenceToJson(options.presence)
    void this.#run().then(options.onUpdate)
  }

  setPresence(presence: unknown): void {
    this.#presence = presenceToJson(presence)
    if (this.#presenceTimer === undefined) this.#sendPresence()
  }

  call(method: string, args: readonly unknown[]): Promise<unknown> {
    return this.#calls.call(method, args)
  }

  emit(method: string, args: readonly unknown[]): void {
    const { body, query } = requestOf(this.#room.name, this.#room.id, method, args)
    const absent = query.undefined?.split(',').map(Number)
    if (!this.#channel?.isCongested())
      this.#send({ emit: { method, args: body, undefined: absent } })
  }

  leave(): void {
    if (this.#state === 'joining') return this.#abort('NOT_JOINED', 'this client has left the room')
    this.#state = 'leaving'
    this.#send({ leave: true })
  }

  /** Sends the join, and resolves when the connection has ended. */
  async #run(): Promise<Left> {
    const { init, jwts, name, id, request, session, earlierLeave } = this.#room
    const path = withQuery(
      `/v1/rooms/${encodeURIComponent(name)}/${encodeURIComponent(id)}`,
      request.query
    )
    const { waits } = this.#options
    const body = { args: request.body, presence: this.#presence, session, waits }
    const http = { method: 'POST', path, body } as const
    if (earlierLeave !== undefined) await earlierLeave
    const deadline = setTimeout(() => this.#onJoinTimeout(), Math.min(init.timeoutMs, 2 ** 30))
    const ticking = setInterval(() => this.#tick(), TICK_MS)
    const unfollow = jwts?.follow(() => this.#followUser())
    try {
      const reply = await this.#gateway.caller.ask(http, request.signed, {
        isRepeatable: true,
        timeoutMs: Infinity,
        signal: this.#controller.signal,
        onPart: (part) => this.#onPart(part),
        onSent: (channel) => {
          this.#channel = channel
          this.#jwt = channel.headers?.['halley-jwt']
          this.#options.onSent(this.#jwt)
        }
      })
      const last = updatesOf(checked(reply)).at(-1)
      if (last?.type !== 'left') throw invalidAnswer('it does not say why the connection has ended')
      return last
    } catch (error) {
      return this.#leftAfter(error)
    } finally {
      clearTimeout(deadline)
      clearInterval(ticking)
      clearTimeout(this.#presenceTimer)
      unfollow?.()
      if (this.#state !== 'joining') this.#calls.use(undefined)
    }
  }

  #onJoinTimeout(): void {
    if (this.#state === 'joining' && !this.#options.waits)
      this.#abort('TIMEOUT', 'the node did not answer the join')
  }

  /** The last update of a connection whose request has failed. */
  #leftAfter(thrown: unknown): Left {
    const { signal } = this.#controller
    const cause: unknown = signal.aborted ? signal.reason : thrown
    const why = cause instanceof Error ? cause.message : String(cause)
    // Only the application's function `jwt` throws anything else.
    const error =
      cause instanceof HalleyError
        ? cause
        : new HalleyError('JWT_UNAVAILABLE', `the function \`jwt\` has failed: ${why}`)
    const { code, details } = error
    if (this.#room.init.closed.aborted) return { type: 'left', reason: 'left' }
    // Another node may answer properly, and the application's function `jwt` may work again.
    const isRetryable = recoveryOf(error) === 'now' || code === 'JWT_UNAVAILABLE'
    // If the gateway has given a `reason`, that decides, because a method can throw any code.
    const isLost = details.reason === undefined ? isRetryable : details.reason === 'lost'
    return { type: 'left', reason: isLost ? 'lost' : 'refused', error }
  }

  #onPart(part: Reply): void {
    try {
      for (const update of updatesOf(part)) {
        if (this.#controller.signal.aborted) return
        if (update.type === 'joined') this.#onJoined(update.id)
        if (update.type !== 'left') this.#options.onUpdate(update)
      }
    } catch (error) {
      this.#controller.abort(
        error instanceof HalleyError ? error : invalidAnswer((error as Error).message)
      )
    }
  }

  #onJoined(id: string): void {
    if (this.#state === 'joining') this.#state = 'joined'
    this.#calls.use({ node: this.#gateway.node, id })
    this.#sendPresence()
    this.#followUser()
  }

  /** Sends the presence if it has changed, and looks again after PRESENCE_MS. */
  #sendPresence(): void {
    this.#presenceTimer = undefined
    if (this.#state === 'joining' || this.#presence === this.#sentPresence) return
    if (!this.#channel?.isCongested()) {
      this.#sentPresence = this.#presence
      this.#send({ presence: this.#presence })
    }
    this.#presenceTimer = setTimeout(() => this.#sendPresence(), PRESENCE_MS)
  }

  #tick(): void {
    this.#followUser()
    const isQuiet = steadyMs() - this.#sentMs >= QUIET_MS
    // An empty message is a heartbeat.
    if (this.#state !== 'joining' && isQuiet) this.#send()
  }

  /**
   * Sends a renewed JWT over the connection. For another user, or other claims, the connection ends
   * instead, because `onJoin` has to accept them.
   */
  #followUser(): void {
    if (this.#controller.signal.aborted) return
    const { jwt, identity } = this.#room.jwts?.latest ?? {}
    if (this.#state !== 'joined' || identity === undefined || jwt === this.#jwt) return
    if (identity !== identityOf(this.#jwt)) {
      // The calls of one user must not be retried as another.
      this.#calls.close()
      return this.#abort('NOT_JOINED', 'the user has changed')
    }
    this.#jwt = jwt
    this.#send({ jwt })
  }

  #send(body?: object): void {
    this.#sentMs = steadyMs()
    this.#channel?.send(body)
  }

  #abort(code: string, message: string): void {
    this.#controller.abort(new HalleyError(code, message))
  }
}

/** @throws HalleyError ANSWER_INVALID */
function updatesOf({ body }: Reply): RoomUpdate[] {
  return decoded(() => (body.updates as Reply['body'][]).map(decodeUpdate))
}

function decodeUpdate(json: Reply['body']): RoomUpdate {
  const hasError = json.type === 'left' && json.error !== undefined
  const value = hasError ? { ...json, error: errorOf({ body: json }) } : fromJson(json)
  const update = value as RoomUpdate
  if (isWellFormed(update)) return update
  throw invalidAnswer(`an update of the type ${update.type} is malformed`)
}

/** An update of a type from a later release passes, and the handle ignores it. */
function isWellFormed(update: RoomUpdate): boolean {
  const isText = (value: unknown) => typeof value === 'string'
  const arePeers = (peers: readonly Peer[]) =>
    Array.isArray(peers) && peers.every(({ id }) => isText(id))
  switch (update.type) {
    case 'joined':
      return isText(update.id) && arePeers(update.peers)
    case 'peers':
      return arePeers(update.changed) && Array.isArray(update.gone) && update.gone.every(isText)
    case 'event':
      return isText(update.name)
    case 'left':
      return update.error === undefined || [update.error.code, update.error.message].every(isText)
    default:
      return true
  }
}
