// Implements `client.room(…)`. The room's handle (`roomHandle`, which the library uses too) keeps
// the peers and decides when to join again. This file gives the handle its connections. Each is one
// long request at one node (packages/interfaces/gateway/src/adapters/socket-rooms.ts), on the
// WebSocket that also carries the client's calls.
//
//   Rooms    all rooms of a client
//   Joins    the successive joins of one handle: at which node, and after which pause
//   Joined   one connection

import {
  type Peer,
  type RoomError,
  type RoomHandle,
  type RoomLink,
  type RoomOptions,
  type RoomTransport,
  type RoomUpdate,
  roomHandle
} from '@halley/aso/room'
import { steadyMs } from '@halley/clock'
import { recoveryOf } from '@halley/model/recovery'
import { Caller, type CallerInit } from './caller.ts'
import { jitteredBackoffMs, type Reply, sleep, type Transport, withQuery } from './connection.ts'
import { checked, decoded, errorOf, HalleyError, invalidAnswer, retryAfterMs } from './errors.ts'
import type { Hedging, Node } from './hedging.ts'
import { requestOf } from './instances.ts'
import { hasSignedOut, identityOf, Jwts, type Login } from './jwt.ts'
import type { Channel } from './link.ts'
import { checkOptions } from './options.ts'
import { pauseAfter } from './recovery.ts'
import { RoomCalls } from './room-calls.ts'
import { randomId } from './user.ts'
import { fromJson, presenceToJson } from './values.ts'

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

/** Pauses between joins stop growing after this many rounds, at about 1.6 s. */
const BACKOFF_ROUNDS = 5

/** The most that a client waits beyond what a node has asked for. */
const JITTER_MS = 2_000

/** For how many instances a client remembers its last departure. */
const DEPARTURES = 100

type Left = RoomUpdate & { readonly type: 'left' }

type Init = Omit<CallerInit, 'connection'> & { readonly closed: AbortSignal }

/** One node, as the rooms of a client use it. */
interface Gateway {
  readonly node: Node
  /** Sends joins. The handle retries them, at the next node. */
  readonly joins: Caller
}

/** A handle on which `leave` was called. */
interface Departure {
  readonly session: string
  readonly ended: Promise<void>
}

export class Rooms {
  readonly #nodes: Hedging
  readonly #init: Init
  readonly #gateways: readonly Gateway[]
  /** The latest departure from each instance, by its key. */
  readonly #departures = new Map<string, Departure>()

  constructor(nodes: Hedging, init: Init) {
    this.#nodes = nodes
    this.#init = init
    this.#gateways = nodes.connections.map((node) => {
      const connection: Transport = {
        ask: (http, terms) => node.ask(http, { ...terms, isSentOnce: true }),
        get isClosed() {
          return node.isClosed
        },
        close: () => node.close()
      }
      return { node, joins: new Caller({ ...init, connection }) }
    })
  }

  /**
   * Joins a room. The join must not compete with the client's own earlier connection, such as for a
   * seat or a name, so it waits until that has left. It also reuses that connection's session, so
   * that the room ends the old connection first if the leave was lost.
   */
  join<T>(name: string, id: string, options: RoomOptions<T>): RoomHandle<T> {
    checkOptions('room', options)
    const request = requestOf(name, id, '#onJoin', options.args ?? [])
    const { key } = request.signed
    const earlier = this.#departures.get(key)
    const target: Target = {
      init: this.#init,
      jwts: Jwts.of(this.#init.jwt),
      name,
      id,
      request,
      session: earlier?.session ?? randomId(),
      after: earlier?.ended,
      calls: new RoomCalls(this.#init, name, id)
    }
    const leaving = (ended: Promise<void>): void => {
      this.#departures.delete(key)
      this.#departures.set(key, { session: target.session, ended: ended.then(() => target.after) })
      const [oldest = key] = this.#departures.keys()
      if (this.#departures.size > DEPARTURES) this.#departures.delete(oldest)
    }
    const joins = new Joins(this.#gateways, this.#nodes.preferred, target, leaving)
    const room = roomHandle<T>(joins, options)
    this.#departures.delete(key)
    room.onStatus((status) => status === 'left' && target.calls.close())
    return room
  }
}

/** What all connections of one handle share. */
interface Target {
  readonly init: Init
  readonly jwts: Jwts | undefined
  readonly name: string
  readonly id: string
  readonly request: ReturnType<typeof requestOf>
  /** A secret that lets each join replace the connection before it. */
  readonly session: string
  /** No join is sent before this resolves. */
  readonly after: Promise<void> | undefined
  calls: RoomCalls
}

/** The joins of one handle: where each is sent, and when. */
class Joins implements RoomTransport {
  readonly HalleyError = HalleyError
  readonly check = presenceToJson
  readonly leaving: (ended: Promise<void>) => void
  readonly #gateways: readonly Gateway[]
  readonly #target: Target
  readonly #startMs = steadyMs()
  #at: number
  /** For each node that has asked for a pause: when that ends. */
  readonly #busyUntil = new Map<number, number>()
  /** The credentials of the last join that was sent, and of the last that has succeeded. */
  #sent: Login | undefined
  #admitted: Login | undefined

  constructor(gateways: readonly Gateway[], at: number, target: Target, leaving: Joins['leaving']) {
    this.#gateways = gateways
    this.#at = at
    this.#target = target
    this.leaving = leaving
  }

  join(
    presence: unknown,
    hear: (update: RoomUpdate) => void,
    dropCalls: () => void,
    waits?: true
  ): RoomLink {
    const target = this.#target
    if (target.calls.isClosed) target.calls = new RoomCalls(target.init, target.name, target.id)
    return new Joined(this.#gateways[this.#at] as Gateway, target, presence, {
      waits,
      sent: (jwt) => {
        if (hasSignedOut(this.#sent?.jwt, jwt)) dropCalls()
        this.#sent = { jwt, identity: identityOf(jwt) }
      },
      hear: (update) => {
        if (update.type === 'joined') this.#admitted = this.#sent
        hear(update)
      }
    })
  }

  /**
   * Whether the handle should keep trying after this refusal, because the user may sign in or the
   * JWT may be renewed.
   */
  awaitsLogin(error: RoomError): boolean {
    const { init, jwts } = this.#target
    if (!jwts?.isRenewable) return false
    const isOfJwt = recoveryOf(error) === 'login'
    // A first join waits only as long as a request would, so that a program with a wrong JWT fails.
    if (this.#admitted === undefined)
      return isOfJwt && error.code === 'JWT_EXPIRED' && steadyMs() - this.#startMs < init.timeoutMs
    const isSignedOut = this.#admitted.jwt !== undefined && this.#sent?.jwt === undefined
    return isOfJwt || isSignedOut
  }

  async backOff(failures: number, { reason, error }: Left, signal: AbortSignal): Promise<boolean> {
    const { init, jwts } = this.#target
    const { length } = this.#gateways
    const ending = AbortSignal.any([signal, init.closed])
    if (ending.aborted) return false
    // The class would answer the same at any node.
    const isOfClass = error instanceof HalleyError && error.details.method !== undefined
    const askedMs = error instanceof HalleyError ? retryAfterMs(error) : 0
    // Jitter keeps the clients that a node has turned away from returning together.
    this.#busyUntil.set(
      this.#at,
      steadyMs() + askedMs + Math.random() * Math.min(askedMs, JITTER_MS)
    )
    if (reason !== 'expired' && !isOfClass) this.#at = this.#nextNode()
    // After a refusal, or a repeated failure that the next node will not cure (as it may if the
    // recovery is `now`), the pause depends on the error. It ends early if the user differs from
    // `login`, or an expired JWT is renewed. If the function `jwt` has failed, any result of it
    // ends the pause.
    if (
      error !== undefined &&
      (reason === 'refused' || (failures > 0 && recoveryOf(error) !== 'now'))
    ) {
      const login = error.code === 'JWT_UNAVAILABLE' ? { identity: undefined } : this.#sent
      await pauseAfter({ error, failures, jwts, login }, ending)
    } else {
      // All nodes are tried without delay, and then again with backoff.
      const rounds = Math.floor(failures / length)
      const pauseMs =
        failures > 0 && failures % length === 0
          ? jitteredBackoffMs(Math.min(rounds, BACKOFF_ROUNDS))
          : 0
      await sleep(Math.max(pauseMs, this.#busyMs(this.#at)), ending)
    }
    return !init.closed.aborted
  }

  /**
   * The node that is available soonest. One node may ask for a pause of half a minute, which must
   * not keep the client from the others.
   */
  #nextNode(): number {
    const { length } = this.#gateways
    const inTurn = this.#gateways.map((_, step) => (this.#at + 1 + step) % length)
    return inTurn.reduce((best, at) => (this.#busyMs(at) < this.#busyMs(best) ? at : best))
  }

  #busyMs(at: number): number {
    return Math.max(0, (this.#busyUntil.get(at) ?? 0) - steadyMs())
  }
}

interface Listener {
  /**
   * The request does not join. It only waits until the `onJoin` that has refused, or something that
   * it has read, changes.
   */
  readonly waits: true | undefined
  /** The join has been sent with this JWT. */
  sent(jwt: string | undefined): void
  hear(update: RoomUpdate): void
}

/** One connection of a room. */
class Joined implements RoomLink {
  readonly #gateway: Gateway
  readonly #target: Target
  readonly #calls: RoomCalls
  readonly #listener: Listener
  /** Ends the request. Its reason is a HalleyError. */
  readonly #ending = new AbortController()
  #channel: Channel | undefined
  #hasJoined = false
  #isLeaving = false
  /** The latest presence, and the one that the node has, as JSON. */
  #presence: unknown
  #sentPresence: unknown
  #presenceTimer: ReturnType<typeof setTimeout> | undefined
  #sentMs = steadyMs()
  /** The JWT that the node has. */
  #jwt: string | undefined

  constructor(gateway: Gateway, target: Target, presence: unknown, listener: Listener) {
    this.#gateway = gateway
    this.#target = target
    this.#calls = target.calls
    this.#listener = listener
    this.#presence = this.#sentPresence = presenceToJson(presence)
    void this.#run().then(listener.hear)
  }

  setPresence(presence: unknown): void {
    this.#presence = presenceToJson(presence)
    if (this.#presenceTimer === undefined) this.#sendPresence()
  }

  call(method: string, args: readonly unknown[]): Promise<unknown> {
    return this.#calls.call(method, args)
  }

  emit(method: string, args: readonly unknown[]): void {
    const { body, query } = requestOf(this.#target.name, this.#target.id, method, args)
    const absent = query.undefined?.split(',').map(Number)
    if (!this.#channel?.isCongested())
      this.#send({ emit: { method, args: body, undefined: absent } })
  }

  leave(): void {
    this.#isLeaving = true
    if (this.#hasJoined) this.#send({ leave: true })
    else this.#end('NOT_JOINED', 'this client has left the room')
  }

  async #run(): Promise<Left> {
    const { init, jwts, name, id, request, session, after } = this.#target
    const path = withQuery(
      `/v1/rooms/${encodeURIComponent(name)}/${encodeURIComponent(id)}`,
      request.query
    )
    const { waits } = this.#listener
    const body = { args: request.body, presence: this.#presence, session, waits }
    const http = { method: 'POST', path, body } as const
    if (after !== undefined) await after
    const late = () =>
      !this.#hasJoined && !waits && this.#end('TIMEOUT', 'the node did not answer the join')
    const deadline = setTimeout(late, Math.min(init.timeoutMs, 2 ** 30))
    const ticking = setInterval(() => this.#tick(), TICK_MS)
    const unfollow = jwts?.follow(() => this.#followUser())
    try {
      const reply = await this.#gateway.joins.ask(http, request.signed, {
        isRepeatable: true,
        timeoutMs: Infinity,
        signal: this.#ending.signal,
        onPart: (part) => this.#take(part),
        onSent: (channel) => {
          this.#channel = channel
          this.#jwt = channel.headers?.['halley-jwt']
          this.#listener.sent(this.#jwt)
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
      if (this.#hasJoined) this.#calls.use(undefined)
    }
  }

  #leftAfter(thrown: unknown): Left {
    const { signal } = this.#ending
    const cause: unknown = signal.aborted ? signal.reason : thrown
    const why = cause instanceof Error ? cause.message : String(cause)
    // Only the application's function `jwt` throws anything else.
    const error =
      cause instanceof HalleyError
        ? cause
        : new HalleyError('JWT_UNAVAILABLE', `the function \`jwt\` has failed: ${why}`)
    const { code, details } = error
    if (this.#target.init.closed.aborted) return { type: 'left', reason: 'left' }
    // Another node may answer properly, and the application's function `jwt` may work again.
    const isRetryable = recoveryOf(error) === 'now' || code === 'JWT_UNAVAILABLE'
    const isLost = details.reason === undefined ? isRetryable : details.reason === 'lost'
    return { type: 'left', reason: isLost ? 'lost' : 'refused', error }
  }

  #take(part: Reply): void {
    try {
      for (const update of updatesOf(part)) {
        if (this.#ending.signal.aborted) return
        if (update.type === 'joined') this.#joined(update.id)
        if (update.type !== 'left') this.#listener.hear(update)
      }
    } catch (error) {
      this.#ending.abort(
        error instanceof HalleyError ? error : invalidAnswer((error as Error).message)
      )
    }
  }

  #joined(id: string): void {
    this.#hasJoined = true
    this.#calls.use({ node: this.#gateway.node, id })
    this.#sendPresence()
    this.#followUser()
  }

  #sendPresence(): void {
    this.#presenceTimer = undefined
    if (!this.#hasJoined || this.#presence === this.#sentPresence) return
    if (!this.#channel?.isCongested()) {
      this.#sentPresence = this.#presence
      this.#send({ presence: this.#presence })
    }
    this.#presenceTimer = setTimeout(() => this.#sendPresence(), PRESENCE_MS)
  }

  #tick(): void {
    this.#followUser()
    if (this.#hasJoined && steadyMs() - this.#sentMs >= QUIET_MS) this.#send()
  }

  /**
   * Sends a renewed JWT over the connection. For another user, or other claims, the connection ends
   * instead, because `onJoin` has to accept them.
   */
  #followUser(): void {
    if (this.#ending.signal.aborted) return
    const { jwt, identity } = this.#target.jwts?.latest ?? {}
    if (!this.#hasJoined || this.#isLeaving || identity === undefined || jwt === this.#jwt) return
    if (identity !== identityOf(this.#jwt)) {
      // The calls of one user must not be retried as another.
      this.#calls.close()
      return this.#end('NOT_JOINED', 'the user has changed')
    }
    this.#jwt = jwt
    this.#send({ jwt })
  }

  #send(body?: object): void {
    this.#sentMs = steadyMs()
    this.#channel?.send(body)
  }

  #end(code: string, message: string): void {
    this.#ending.abort(new HalleyError(code, message))
  }
}

/** @throws HalleyError ANSWER_INVALID */
function updatesOf({ body }: Reply): RoomUpdate[] {
  return decoded(() =>
    (body.updates as Reply['body'][]).map((json) => {
      const update = (
        json.type === 'left' && json.error !== undefined
          ? { ...json, error: errorOf({ body: json }) }
          : fromJson(json)
      ) as RoomUpdate
      if (!isWellFormed(update))
        throw invalidAnswer(`an update of the type ${update.type} is malformed`)
      return update
    })
  )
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
