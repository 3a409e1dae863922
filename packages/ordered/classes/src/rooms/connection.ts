// One connection at its gateway: what its listener hears, and its calls. subscription.ts tells it
// what the room's leader says.
//
//   joining ──► joined ──► leaving ──► ended
//      └───────────┴──────────────────────┘
//
// An emit is a call without a response or a retry. A presence is the value that the other
// connections of the room see of this one. When rooms.ts joins the room, it sets `key`, the
// instance's, and `hasGrace`: whether the room keeps the seat of a lost connection for a while.

import { VOLATILE_CLAIMS } from '@halley/aso/recovery'
import type { RoomError, RoomUpdate } from '@halley/aso/room'
import { type Rate, TokenBucket } from '@halley/basics'
import { ROOM_LIMITS } from '@halley/class-model'
import { checked, encodeCall, HalleyError } from '@halley/local-client'
import {
  decoderOf,
  type EncodedValue,
  encodeValue,
  type Key,
  type ResultDecoder,
  type Value
} from '@halley/model'
import type { CallOptions, CallResult } from '../classes/api.ts'
import type { JoinOptions, RoomConnection, RoomListener } from './api.ts'
import type { RoomParts } from './parts.ts'

/**
 * The rate limit of emits: twice what a game sends at 60 frames a second. An emit counts once for
 * each EMIT_BYTES.
 */
const EMITS: Rate = { size: 240, gain: 120, everyMs: 1_000 }
const EMIT_BYTES = 2_048

/** Further emits of a connection wait here, and not in the mailbox of the instance. */
const EMITS_IN_FLIGHT = 32

type Ending = RoomUpdate & { type: 'left' }

/** `refused`: `onJoin` no longer admits the client. Hooks and clients see `expired`. */
export type OwnReason = 'left' | 'lost' | 'expired' | 'refused'

/** What a connection needs of its subscription. */
export interface Upstream {
  /** The connection has a new presence value, or is leaving. */
  announce(connection: Connection): void
  peersOf(connection: Connection): RoomUpdate & { type: 'peers' }
}

export interface ConnectionInit {
  readonly parts: RoomParts
  readonly id: string
  readonly name: string
  readonly instance: string
  readonly options: JoinOptions
  readonly listener: RoomListener
}

/** @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE */
export function encodePresence(presence: Value | undefined): EncodedValue {
  return checked(() => encodeValue(presence ?? null, 'the presence', ROOM_LIMITS.presenceBytes))
}

/** @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE */
export function sizeOfCall(method: string, args: readonly (Value | undefined)[]): number {
  const values = args.map((arg) => arg ?? null)
  return encodeCall(method, values).length
}

export class Connection implements RoomConnection {
  readonly id: string
  /** Decodes the values of events. */
  readonly decode: ResultDecoder
  key: Key = ''
  hasGrace = false
  upstream: Upstream | undefined
  state: 'joining' | 'joined' | 'leaving' | 'ended' = 'joining'
  presence: EncodedValue
  /** When its next presence value may be announced to the leader. */
  announceAt = 0
  /** Set once this gateway has begun the leave. */
  reason: OwnReason | undefined
  /** When its join was answered. */
  admittedAt: number | undefined
  /** Run when it ends. */
  readonly cleanups: (() => void)[] = []
  /** Is called when it begins to leave, and when it ends. */
  onLeaving: (() => void) | undefined
  readonly #init: ConnectionInit
  #jwt: { readonly text: string; readonly following: AbortController } | undefined
  /** The user of the first JWT, if that is valid. */
  readonly #user: Promise<string | undefined> | undefined
  #error: RoomError | undefined
  #emits: TokenBucket | undefined
  #emitsInFlight = 0
  readonly #queued: [method: string, args: readonly (Value | undefined)[]][] = []
  /**
   * While its client does not read, updates are dropped. `resume` sends all peers again, and
   * `missed` if anything else was dropped (`#hasMissed`).
   */
  #isPaused = false
  #hasMissed = false

  constructor(init: ConnectionInit) {
    this.#init = init
    this.id = init.id
    this.decode = decoderOf(init.options)
    this.presence = encodePresence(init.options.presence)
    const { jwt } = init.options
    if (jwt === undefined) return
    this.#user = init.parts.signIn?.verify(jwt).then(
      ({ login }) => login.user,
      () => undefined
    )
    this.#follow(jwt)
  }

  setPresence(presence: Value): void {
    this.presence = encodePresence(presence)
    if (this.state === 'joined') this.upstream?.announce(this)
  }

  async call(
    method: string,
    args: readonly (Value | undefined)[] = [],
    options: CallOptions = {}
  ): Promise<CallResult> {
    const { parts, name, instance, options: joined } = this.#init
    if (this.state === 'joining')
      throw new HalleyError('NOT_JOINED', 'this connection has not joined yet')
    const { address, isVisitor, actAs } = joined
    // The call is made as the user who has joined, unless `options` names a user.
    const user = this.#jwt === undefined ? actAs && { actAs } : { jwt: this.#jwt.text }
    const hasUser =
      Boolean(options.user) || (options.jwt ?? options.proof ?? options.actAs) !== undefined
    const all = {
      ...(address && { address }),
      ...(isVisitor && { isVisitor }),
      ...(!hasUser && user),
      ...options
    }
    // A call after the connection has ended still goes to the instance, because it may be the retry
    // of a call that has run.
    return parts.call(name, instance, method, args, all, {
      connection: { id: this.id, event: 'call' }
    })
  }

  emit(method: string, args: readonly (Value | undefined)[] = []): boolean {
    const { steady, count } = this.#init.parts
    if (this.state !== 'joined') return false
    const bytes = sizeOfCall(method, args)
    this.#emits ??= new TokenBucket(EMITS, steady())
    if (
      this.#queued.length >= EMITS.size ||
      !this.#emits.take(steady(), Math.ceil(bytes / EMIT_BYTES))
    ) {
      count('roomEmitsDropped')
      return false
    }
    if (this.#emitsInFlight < EMITS_IN_FLIGHT) this.#send(method, args)
    else this.#queued.push([method, structuredClone(args)])
    return true
  }

  #send(method: string, args: readonly (Value | undefined)[]): void {
    const { parts, name, instance, options } = this.#init
    const ended = (): void => {
      const next = this.#queued.shift()
      this.#emitsInFlight--
      if (next !== undefined) this.#send(...next)
      else if (this.#emitsInFlight === 0 && this.state === 'leaving') this.upstream?.announce(this)
    }
    const caller = options.address === undefined ? {} : { address: options.address }
    this.#emitsInFlight++
    const send = () =>
      parts.call(name, instance, method, args, caller, {
        connection: { id: this.id, event: 'emit' }
      })
    // Failures are ignored: the instance's log has those of the method, and nobody waits for an
    // emit.
    ;(options.meter?.(method, send) ?? send()).then(ended, ended)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    const hasMissed = this.#hasMissed
    this.#isPaused = this.#hasMissed = false
    if (this.upstream !== undefined) this.hear(this.upstream.peersOf(this))
    if (hasMissed) this.hear(MISSED)
  }

  async renew(jwt: string): Promise<void> {
    const verified = await this.#init.parts.signIn?.verify(jwt)
    if (verified === undefined || verified.login.user !== (await this.#user))
      throw new HalleyError(
        'JWT_INVALID',
        'this JWT names another user than the one who has joined'
      )
    // `onJoin` has admitted the former claims, so other ones need another join.
    if (lastingClaimsOf(jwt) !== lastingClaimsOf(this.#jwt?.text)) this.leave('expired')
    else if (this.state !== 'ended') this.#follow(jwt)
  }

  leave(reason: OwnReason = 'left'): void {
    if (this.state === 'leaving' || this.state === 'ended') return
    const hasJoined = this.state === 'joined'
    this.state = 'leaving'
    this.reason = reason
    this.onLeaving?.()
    // If the join or some emits are still in flight, the leave is announced after them.
    if (hasJoined && this.#emitsInFlight === 0) this.upstream?.announce(this)
  }

  joined(peers: (RoomUpdate & { type: 'joined' })['peers']): void {
    this.state = 'joined'
    this.#init.listener({ type: 'joined', id: this.id, peers })
  }

  hear(update: RoomUpdate): void {
    if (this.state !== 'joined') return
    if (this.#isPaused) this.#hasMissed ||= update.type !== 'peers'
    else {
      if (update === MISSED) this.#init.parts.count('roomGaps')
      this.#init.listener(update)
    }
  }

  /**
   * If this gateway has begun the leave itself, the listener hears that reason and error instead of
   * the given ones.
   */
  end(reason: Ending['reason'], error?: RoomError): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.onLeaving?.()
    this.#queued.length = 0
    this.#jwt?.following.abort()
    for (const cleanup of this.cleanups.splice(0)) cleanup()
    const isOwn = this.reason !== undefined
    const own = this.reason === 'refused' ? 'expired' : this.reason
    this.#init.listener({ type: 'left', reason: own ?? reason, error: isOwn ? this.#error : error })
  }

  #follow(text: string): void {
    const following = new AbortController()
    this.#jwt?.following.abort()
    this.#jwt = { text, following }
    this.#init.parts.signIn?.follow(text, following.signal).catch((error: RoomError) => {
      // If the JWT is invalid from the start, the join fails by itself, so nothing is done here.
      if (following.signal.aborted || (this.state === 'joining' && error.code !== 'JWT_EXPIRED'))
        return
      this.#error = error
      this.leave('expired')
    })
  }
}

/** The claims of a JWT as text, without those that change with each renewal. */
function lastingClaimsOf(jwt = ''): string {
  const [, claims = ''] = jwt.split('.')
  return Buffer.from(claims, 'base64url').toString().replace(VOLATILE_CLAIMS, '')
}

export const MISSED: RoomUpdate = { type: 'missed' }
