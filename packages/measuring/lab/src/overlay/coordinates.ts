// Round-trip time estimates for the overlay simulation, with which nodes can prefer nearby
// contacts. Each node learns Vivaldi network coordinates from the replies that it gets, using the
// same code as Halley's nodes.

import type { Prng } from '@halley/basics'
import { Coordinates } from '@halley/membership'
import { distance } from '@halley/model'
import type { Host } from './host.ts'
import type { Latency } from './latency.ts'

/** The number of other nodes against which a node's error is measured. */
const COMPARED = 64

export class Estimates {
  readonly #prng: Prng
  /** Each node's Vivaldi state, by node number. */
  readonly #vivaldi: Coordinates[] = []

  constructor(prng: Prng) {
    this.#prng = prng
  }

  /** Adds the next node. */
  add(): void {
    this.#vivaldi.push(new Coordinates(this.#prng))
  }

  /** A node has measured a round trip. */
  learn(node: number, to: number, ms: number): void {
    this.#vivaldi[node]?.sample((this.#vivaldi[to] as Coordinates).own, ms)
  }

  /**
   * The milliseconds that a round trip is expected to take. Infinity if one of the nodes has
   * measured nothing yet.
   */
  roundTrip(from: number, to: number): number {
    const [one, other] = [this.#vivaldi[from] as Coordinates, this.#vivaldi[to] as Coordinates]
    return one.samples > 0 && other.samples > 0
      ? distance(one.own, other.own)
      : Number.POSITIVE_INFINITY
  }

  /**
   * The median relative error of a node's estimates, over a sample of other nodes. Undefined if it
   * has no estimates.
   */
  errorOf(node: number, others: readonly Host[], truth: Latency): number | undefined {
    const step = Math.max(1, others.length / COMPARED)
    const errors: number[] = []
    for (let at = 0; at < others.length; at += step) {
      const other = others[Math.floor(at)]?.node as number
      const [expected, ms] = [this.roundTrip(node, other), truth.roundTrip(node, other)]
      if (other !== node && Number.isFinite(expected) && ms > 0)
        errors.push(Math.abs(expected - ms) / ms)
    }
    return errors.sort((a, b) => a - b)[errors.length >> 1]
  }
}
