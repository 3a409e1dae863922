// Implements `client.room(…)`. The handle, which the library shares, keeps the peers and joins again. This file gives it connections: each
// is one request at one node (packages/gateway/src/adapters/socket-rooms.ts), on the WebSocket that also carries the client's calls.

import {
  type Peer,
  type RoomHandle,
  type RoomLink,
  type RoomOptions,
  type RoomTransport,
  type RoomUpdate,
  roomHandle
} from '@halley/aso/room'
import { steadyMs } from '@halley/clock'
import { retryOf } from '@halley/model/retries'
import { Caller, type CallerInit } from './caller.ts'
import { backoffMs, type Reply, sleep, type Transport } from './connection.ts'
import { checked, decoded, errorOf, HalleyError, invalidAnswer, retryAfterMs } from './errors.ts'
import type { Hedging, Node } from './hedging.ts'
import { randomId, requestOf, withQuery } from './instances.ts'
import { identityOf, Jwts } from './jwt.ts'
import { checkGuards } from './limits.ts'
import type { Channel } from './link.ts'
import { RoomCalls } from './room-calls.ts'
import { fromJson, presenceToJson } from './values.ts'

/** A presence is sent at most this often, in milliseconds. Pointers report several moves for each frame. */
const PRESENCE_MS = 15

/** How often a connection looks for a new JWT. */
const TICK_MS = 1_000

/** The node's pings can wait behind updates on a slow link, so a client that has sent nothing for this long says that it is alive. */
const QUIET_MS = 3_000

/** Pauses between joins stop growing after this many rounds, at about 1.6 s. */
const BACKOFF_ROUNDS = 5

type Left = RoomUpdate & { readonly type: 'left' }

type Init = Omit<CallerInit, 'connection'> & { readonly closed: AbortSignal }

/** One node, as the rooms of a client use it. */
interface Gateway {
  readonly node: Node
  /** Sends joins. The handle retries them, at the next node. */
  readonly joins: Caller
}

export class Rooms {
  readonly #nodes: Hedging
  readonly #init: Init
  readonly #gateways: readonly Gateway[]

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

  join<T>(name: string, id: string, options: RoomOptions<T>): RoomHandle<T> {
    checkGuards(options, 'call')
    const { closed } = this.#init
    const { length } = this.#gateways
    const target = {
      name,
      id,
      request: requestOf(name, id, '#onJoin', options.args ?? []),
      session: randomId(),
      calls: new RoomCalls(this.#init, name, id)
    }
    /** The nodes of a version without rooms, since the last join. */
    const outdated = new Set<number>()
    let at = this.#nodes.preferred
    const transport: RoomTransport = {
      HalleyError,
      check: presenceToJson,
      join: (presence, hear) =>
        new Joined(this.#gateways[at] as Gateway, this.#init, target, presence, (update) => {
          if (update.type === 'joined') outdated.clear()
          if (update.type !== 'left' || update.error?.code !== 'ROOMS_ABSENT') return hear(update)
          hear(outdated.add(at).size < length ? { ...update, reason: 'lost' } : update)
        }),
      backOff: async (failures, { reason, error }) => {
        if (reason === 'lost') at = (at + 1) % length
        // All nodes are tried without delay, and then again with backoff.
        const rounds = Math.floor(failures / length)
        const pauseMs =
          failures > 0 && failures % length === 0 ? backoffMs(Math.min(rounds, BACKOFF_ROUNDS)) : 0
        const askedMs = error instanceof HalleyError ? retryAfterMs(error) * (1 + Math.random()) : 0
        await sleep(Math.max(pauseMs, askedMs), closed)
        return !closed.aborted
      }
    }
    const room = roomHandle<T>(transport, options.presence)
    room.onStatus((status) => status === 'left' && target.calls.close())
    return room
  }
}

interface Target {
  readonly name: string
  readonly id: string
  readonly request: ReturnType<typeof requestOf>
  /** A secret that lets each join replace the connection before it. */
  readonly session: string
  calls: RoomCalls
}

/** One connection of a room. */
class Joined implements RoomLink {
  readonly #gateway: Gateway
  readonly #init: Init
  readonly #target: Target
  readonly #calls: RoomCalls
  readonly #hear: (update: RoomUpdate) => void
  readonly #jwts: Jwts | undefined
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

  constructor(
    gateway: Gateway,
    init: Init,
    target: Target,
    presence: unknown,
    hear: (update: RoomUpdate) => void
  ) {
    this.#gateway = gateway
    this.#init = init
    this.#target = target
    this.#calls = target.calls
    this.#hear = hear
    this.#jwts = Jwts.of(init.jwt)
    this.#presence = this.#sentPresence = presenceToJson(presence)
    void this.#run().then(hear)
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
    if (!this.#channel?.isCongested()) this.#send({ emit: { method, args: body, undefined: absent } })
  }

  leave(): void {
    this.#isLeaving = true
    if (this.#hasJoined) this.#send({ leave: true })
    else this.#end('NOT_JOINED', 'this client has left the room')
  }

  async #run(): Promise<Left> {
    const { name, id, request, session } = this.#target
    const path = withQuery(`/v1/rooms/${encodeURIComponent(name)}/${encodeURIComponent(id)}`, request.query)
    const body = { args: request.body, presence: this.#presence, session }
    const http = { method: 'POST', path, body } as const
    const late = () => !this.#hasJoined && this.#end('TIMEOUT', 'the node did not answer the join')
    const deadline = setTimeout(late, Math.min(this.#init.timeoutMs, 2 ** 30))
    const ticking = setInterval(() => this.#tick(), TICK_MS)
    const unfollow = this.#jwts?.follow(() => this.#followUser())
    try {
      const reply = await this.#gateway.joins.ask(http, request.signed, {
        isRepeatable: true,
        timeoutMs: Infinity,
        signal: this.#ending.signal,
        onPart: (part) => this.#take(part),
        onSent: (channel) => {
          this.#channel = channel
          this.#jwt = channel.headers?.['halley-jwt']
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
      this.#calls.use(undefined)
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
    if (this.#init.closed.aborted) return { type: 'left', reason: 'left' }
    if (code === 'ROUTE_UNKNOWN' && details.reason === undefined) {
      const message = 'the node runs a version of Halley without rooms; update it'
      return { type: 'left', reason: 'refused', error: new HalleyError('ROOMS_ABSENT', message) }
    }
    // Another node may answer properly, and the application's function `jwt` may work again.
    const mayPass = retryOf(error) === 'now' || code === 'ANSWER_INVALID' || code === 'JWT_UNAVAILABLE'
    const isLost = details.reason === undefined ? mayPass : details.reason === 'lost'
    return { type: 'left', reason: isLost ? 'lost' : 'refused', error }
  }

  #take(part: Reply): void {
    try {
      for (const update of updatesOf(part)) {
        if (this.#ending.signal.aborted) return
        if (update.type === 'joined') this.#joined(update.id)
        if (update.type !== 'left') this.#hear(update)
      }
    } catch (error) {
      this.#ending.abort(error instanceof HalleyError ? error : invalidAnswer((error as Error).message))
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

  /** A renewed JWT continues the connection. Another user, or other claims, need the class's consent, so they join anew. */
  #followUser(): void {
    if (this.#ending.signal.aborted) return
    const { jwt, identity } = this.#jwts?.latest ?? {}
    if (!this.#hasJoined || this.#isLeaving || identity === undefined || jwt === this.#jwt) return
    if (identity !== identityOf(this.#jwt)) {
      // The calls of one user must not be retried as another.
      const { name, id } = this.#target
      this.#calls.close()
      this.#target.calls = new RoomCalls(this.#init, name, id)
      return this.#end('JWT_UNAVAILABLE', 'the user has changed')
    }
    this.#jwt = jwt
    this.#send({ jwt })
  }

  #send(body?: object): void {
    this.#sentMs = steadyMs()
    this.#channel?.send(body)
  }

  #end(code: string, message: string): void {
    if (!this.#ending.signal.aborted) this.#ending.abort(new HalleyError(code, message))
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
      if (!isWellFormed(update)) throw invalidAnswer(`an update of the type ${update.type} is malformed`)
      return update
    })
  )
}

/** A type of a later version passes, and the handle ignores it. */
function isWellFormed(update: RoomUpdate): boolean {
  const isText = (value: unknown) => typeof value === 'string'
  const arePeers = (peers: readonly Peer[]) => Array.isArray(peers) && peers.every(({ id }) => isText(id))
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
