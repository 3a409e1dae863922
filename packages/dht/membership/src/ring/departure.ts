// The state machine of a node that permanently leaves the ring, the cluster's explicit membership list (membership.ts). Each step waits for
// the one before.
//
//   storing ──► telling ──► moving ──► gone
//
//   storing   The node records on its disk that it is leaving.
//   telling   Another member learns of it, and the node records that, too.
//   moving    The node hands its copies over to the nodes that are now responsible for them.
//   gone      It holds nothing any more.
//
// An operator starts this, here or at another node. It also starts when a node finds on its disk that it was leaving, or has left and still
// holds copies, because it crashed while leaving.
import type { Deadline, Failure, Millis } from '@halley/model'

export type DeparturePhase = 'storing' | 'telling' | 'moving' | 'gone'

export type DepartureEffect =
  /** Spread the departure: another member has to learn of it. */
  | { readonly type: 'tell' }
  /** Count the copies that are left. Repeated until `vacated` reports none. */
  | { readonly type: 'vacate' }
  /** Answers the operator's request with this id. */
  | { readonly type: 'membership.departed'; readonly id: number; readonly failure?: Failure }
  | { readonly type: 'membership.gone' }

/** Milliseconds between two counts of the remaining copies. The time doubles while nothing moves, up to the second value. */
const RECHECK_MS = 500
const MAX_RECHECK_MS = 16_000

export class Departure {
  phase: DeparturePhase | undefined
  /** Copies that are still to be moved. Undefined before the node has counted them. */
  left: number | undefined
  readonly #emit: (effect: DepartureEffect) => void
  /** Requests of operators that are answered when the node is gone. */
  readonly #requests: number[] = []
  #recheckAt: Millis | undefined
  #recheckMs = RECHECK_MS

  constructor(emit: (effect: DepartureEffect) => void) {
    this.#emit = emit
  }

  /** Begins, unless it has begun already. */
  begin(phase: 'storing' | 'telling'): void {
    if (this.phase !== undefined) return
    this.phase = phase
    if (phase === 'telling') this.#emit({ type: 'tell' })
  }

  /** An operator wants to know when this node is gone. */
  request(id: number): void {
    if (this.phase === 'gone') this.#emit({ type: 'membership.departed', id })
    else this.#requests.push(id)
  }

  /** The disk has recorded that this node is leaving. */
  stored(): void {
    if (this.phase !== 'storing') return
    this.phase = 'telling'
    this.#emit({ type: 'tell' })
  }

  /** A member knows that this node has left, and the disk has recorded that. */
  announced(now: Millis): void {
    if (this.phase !== 'telling') return
    this.phase = 'moving'
    this.#recheckAt = now
    this.tick(now)
  }

  /** This many copies, and hints of copies, are still here. */
  vacated(left: number): void {
    const isStuck = left === this.left
    this.#recheckMs = isStuck ? Math.min(2 * this.#recheckMs, MAX_RECHECK_MS) : RECHECK_MS
    this.left = left
    if (this.phase !== 'moving' || left > 0) return
    this.phase = 'gone'
    this.#recheckAt = undefined
    for (const id of this.#requests.splice(0)) this.#emit({ type: 'membership.departed', id })
    this.#emit({ type: 'membership.gone' })
  }

  deadline(): Deadline | undefined {
    return this.#recheckAt === undefined
      ? undefined
      : { at: this.#recheckAt, reason: 'see what is left here' }
  }

  tick(now: Millis): void {
    if (this.#recheckAt === undefined || now < this.#recheckAt) return
    this.#recheckAt = now + this.#recheckMs
    this.#emit({ type: 'vacate' })
  }
}
