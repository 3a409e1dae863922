// The state machine of a node that permanently leaves the ring, the cluster's explicit membership
// list (membership.ts). Each step waits for the one before.
//
//   storing ──► telling ──► moving ──► gone
//
//   storing   The node records on its disk that it is leaving.
//   telling   Another member learns of it, and the node records that, too.
//   moving    The node hands its copies over to the nodes that are now responsible for them.
//   gone      It holds nothing any more.
//
// An operator starts this, here or at another node. It also starts when a node finds on its disk
// that it was leaving, or has left and still holds copies, because it crashed while leaving.
import type { Deadline, Millis } from '@halley/basics'
import type { Failure } from '@halley/model'
import { backoffMs } from '@halley/model/retries'

export type DeparturePhase = 'storing' | 'telling' | 'moving' | 'gone'

export type DepartureEffect =
  /**
   * This node has left the ring, and everything it holds must go to its homes. Repeated until
   * `vacated` says that nothing is left.
   */
  | { readonly type: 'vacate' }
  /**
   * Answers an operator's `leave`, once: when a removal is durable, or when this node itself has
   * handed everything over.
   */
  | { readonly type: 'membership.departed'; readonly id: number; readonly failure?: Failure }
  /** This node has left the ring and holds nothing any more, so it may stop. */
  | { readonly type: 'membership.gone' }

/**
 * Milliseconds between two counts of the remaining copies. The time doubles while nothing moves, up
 * to the second value.
 */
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
  /** How many checks in a row have found no progress. */
  #stuckChecks = 0

  constructor(emit: (effect: DepartureEffect) => void) {
    this.#emit = emit
  }

  /** Begins, unless it has begun already. In the phase `telling`, gossip spreads the departure. */
  begin(phase: 'storing' | 'telling'): void {
    this.phase ??= phase
  }

  /** An operator wants to know when this node is gone. */
  request(id: number): void {
    if (this.phase === 'gone') this.#emit({ type: 'membership.departed', id })
    else this.#requests.push(id)
  }

  /** The disk has recorded that this node is leaving. */
  stored(): void {
    if (this.phase === 'storing') this.phase = 'telling'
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
    this.#stuckChecks = isStuck ? this.#stuckChecks + 1 : 0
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
    this.#recheckAt = now + backoffMs(this.#stuckChecks, RECHECK_MS, MAX_RECHECK_MS)
    this.#emit({ type: 'vacate' })
  }
}
