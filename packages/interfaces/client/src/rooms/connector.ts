// Opens the connections of one room handle (the object that `client.room()` returns). When a
// connection has ended, the handle calls `backOff` and then `join` again. The two kinds of ending
// get different pauses:
//
//   the connection was lost   The client fails over to the next node at once. It backs off only
//                             when all nodes have failed.
//   the join was refused      The pause depends on the error (../recovery.ts). The same holds for a
//                             repeated error that another node will not cure.

import { recoveryOf } from '@halley/aso/recovery'
import type { RoomError, RoomLink, RoomTransport, RoomUpdate } from '@halley/aso/room'
import { steadyMs } from '@halley/clock'
import { jitteredBackoffMs, sleep } from '../connection.ts'
import { HalleyError, retryAfterMs } from '../errors.ts'
import { hasSignedOut, identityOf, type Login } from '../jwt.ts'
import { pauseAfter } from '../recovery.ts'
import { presenceToJson } from '../values.ts'
import { RoomCalls } from './calls.ts'
import { type Gateway, type Left, type Room, RoomConnection } from './connection.ts'

/** Pauses between joins stop growing after this many rounds, at about 1.6 s. */
const BACKOFF_ROUNDS = 5

/** The most jitter that is added to a pause which a node has asked for. */
const JITTER_MS = 2_000

export class RoomConnector implements RoomTransport {
  readonly HalleyError = HalleyError
  readonly check = presenceToJson
  readonly leaving: (ended: Promise<void>) => void
  readonly #gateways: readonly Gateway[]
  readonly #room: Room
  readonly #startMs = steadyMs()
  /** The index of the gateway that gets the next join. */
  #current: number
  /** For each gateway that has asked for a pause, by its index: when that ends. */
  readonly #busyUntil = new Map<number, number>()
  /** The credentials of the last join that was sent. */
  #sentLogin: Login | undefined
  /** The credentials of the last join that has succeeded. Undefined until one has. */
  #admittedLogin: Login | undefined

  constructor(
    gateways: readonly Gateway[],
    first: number,
    room: Room,
    leaving: RoomConnector['leaving']
  ) {
    this.#gateways = gateways
    this.#current = first
    this.#room = room
    this.leaving = leaving
  }

  join(
    presence: unknown,
    onUpdate: (update: RoomUpdate) => void,
    dropCalls: () => void,
    waits?: true
  ): RoomLink {
    const room = this.#room
    if (room.calls.isClosed) room.calls = new RoomCalls(room.init, room.name, room.id)
    return new RoomConnection(this.#gateways[this.#current] as Gateway, room, {
      presence,
      waits,
      onSent: (jwt) => {
        if (hasSignedOut(this.#sentLogin?.jwt, jwt)) dropCalls()
        this.#sentLogin = { jwt, identity: identityOf(jwt) }
      },
      onUpdate: (update) => {
        if (update.type === 'joined') this.#admittedLogin = this.#sentLogin
        onUpdate(update)
      }
    })
  }

  /**
   * Whether the handle should keep trying after this refusal, because the user may sign in or the
   * JWT may be renewed.
   */
  awaitsLogin(error: RoomError): boolean {
    const { init, jwts } = this.#room
    if (!jwts?.isRenewable) return false
    const needsLogin = recoveryOf(error) === 'login'
    if (this.#admittedLogin === undefined) {
      // A first join waits only as long as a request would, so that a wrong JWT fails the program.
      const isInTime = steadyMs() - this.#startMs < init.timeoutMs
      return needsLogin && error.code === 'JWT_EXPIRED' && isInTime
    }
    const isSignedOut = this.#admittedLogin.jwt !== undefined && this.#sentLogin?.jwt === undefined
    return needsLogin || isSignedOut
  }

  /** Chooses the node for the next join, and waits. Resolves with false if the client is closed. */
  async backOff(failures: number, left: Left, signal: AbortSignal): Promise<boolean> {
    const { closed } = this.#room.init
    const interrupted = AbortSignal.any([signal, closed])
    if (interrupted.aborted) return false
    this.#noteRetryAfter(left)
    if (mayBeDueToNode(left)) this.#current = this.#nextGateway()
    const refusal = refusalIn(left, failures)
    if (refusal === undefined) await this.#pauseForFailover(failures, interrupted)
    else await this.#pauseAfterRefusal(refusal, failures, interrupted)
    return !closed.aborted
  }

  // ── how long to pause ──

  /** A round tries each node once, without delay. The backoff comes between the rounds. */
  #pauseForFailover(failures: number, signal: AbortSignal): Promise<void> {
    const { length } = this.#gateways
    const isRoundOver = failures > 0 && failures % length === 0
    const rounds = Math.min(failures / length, BACKOFF_ROUNDS)
    const backoffMs = isRoundOver ? jitteredBackoffMs(rounds) : 0
    return sleep(Math.max(backoffMs, this.#busyMs(this.#current)), signal)
  }

  /** Ends early if the user differs from that of the refused join, or an expired JWT is renewed. */
  #pauseAfterRefusal(error: RoomError, failures: number, signal: AbortSignal): Promise<void> {
    // If the application's function `jwt` has failed, any result of it counts as another user.
    const login = error.code === 'JWT_UNAVAILABLE' ? { identity: undefined } : this.#sentLogin
    return pauseAfter({ error, failures, jwts: this.#room.jwts, login }, signal)
  }

  // ── which node ──

  /** Remembers how long the current node has asked the client to stay away. */
  #noteRetryAfter({ error }: Left): void {
    const askedMs = error instanceof HalleyError ? retryAfterMs(error) : 0
    // Jitter keeps the clients that a node has turned away from returning together.
    const jitterMs = Math.random() * Math.min(askedMs, JITTER_MS)
    this.#busyUntil.set(this.#current, steadyMs() + askedMs + jitterMs)
  }

  /**
   * The gateway that is available soonest. One node may ask for a pause of half a minute, which
   * must not keep the client from the others.
   */
  #nextGateway(): number {
    const { length } = this.#gateways
    const inTurn = this.#gateways.map((_, step) => (this.#current + 1 + step) % length)
    return inTurn.reduce((best, at) => (this.#busyMs(at) < this.#busyMs(best) ? at : best))
  }

  #busyMs(gateway: number): number {
    return Math.max(0, (this.#busyUntil.get(gateway) ?? 0) - steadyMs())
  }
}

/**
 * Whether another node may do better. An expired JWT, or an error that the class has thrown, would
 * be the same at any node.
 */
function mayBeDueToNode({ reason, error }: Left): boolean {
  const isThrownByClass = error instanceof HalleyError && error.details.method !== undefined
  return reason !== 'expired' && !isThrownByClass
}

/** The error, if an immediate join at another node would fail with it too. */
function refusalIn({ reason, error }: Left, failures: number): RoomError | undefined {
  if (error === undefined) return undefined
  const isLasting = failures > 0 && recoveryOf(error) !== 'now'
  return reason === 'refused' || isLasting ? error : undefined
}
