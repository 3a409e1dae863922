// A node's network coordinate. The distance between two coordinates predicts the round trip between
// their nodes. It is learned by Vivaldi (Dabek, Cox, Kaashoek and Morris, SIGCOMM 2004).
//
// Imagine a spring between each pair of nodes, as long as their round trip. Each sample moves this
// node a little along one spring. It moves further if its own coordinate is uncertain, and if the
// peer's is certain (sections 3.3 and 3.5). A coordinate is a vector and a height. The height is
// the delay of the node's own access link, which every message has to pass (section 5.4).
//
// The paper assumes honest nodes and clean samples. Without them, some more rules are needed:
//
//   - No sample pulls much harder than the median of the last ones. So no peer can throw the node
//     far, whatever coordinate it claims, and however long it delays its answer.
//   - A peer's reported error counts as at least PEER_ERROR.
//   - Two nodes with the same coordinate move apart in a random direction.
//   - The step is large while the node is uncertain, and small later (section 3.4 shows why).
//
// Later versions of Vivaldi also pull coordinates towards the origin. On measured round trips that
// changed nothing, so it is left out.

import type { Prng } from '@halley/basics'
import {
  COORDINATE_DIMENSIONS,
  COORDINATE_MS,
  type Coordinate,
  roundCoordinate
} from '@halley/model'

/**
 * The share of the spring's pull by which a sample moves the node, before it is weighted: while the
 * node is uncertain, and when it is certain.
 */
const MAX_STEP = 0.5
const MIN_STEP = 0.25

/**
 * The weight of the latest sample in the smoothed error, before it is weighted (the paper's c_e).
 */
const ERROR_SHARE = 0.25

/** The lower bound on a peer's reported error. */
const PEER_ERROR = 0.05

/** A sample pulls at most MAX_PULL times as hard as the median of the last PULLS samples. */
const MAX_PULL = 4
const PULLS = 32

/**
 * The lowest height, in milliseconds. A height of zero could never grow, because it grows in
 * proportion.
 */
const MIN_HEIGHT = 0.1

/** The shortest round trip, in milliseconds: half of the smallest step of the cores' clock. */
const MIN_SAMPLE = 0.5

export class Coordinates {
  readonly #prng: Prng
  readonly #vector: number[] = Array.from({ length: COORDINATE_DIMENSIONS }, () => 0)
  #height = MIN_HEIGHT
  #error = 1
  #samples = 0
  /** Cache of `own`. Every request carries that, and only a sample changes it. */
  #rounded: Coordinate | undefined
  /** How hard the last samples pulled, in milliseconds. */
  readonly #pulls: number[] = []

  constructor(prng: Prng) {
    this.#prng = prng
  }

  /** The coordinate as it is sent to other nodes. */
  get own(): Coordinate {
    this.#rounded ??= roundCoordinate({
      vector: this.#vector,
      height: this.#height,
      error: this.#error
    })
    return this.#rounded
  }

  /**
   * Samples taken so far. Before the first one, the coordinate is the origin, where all nodes
   * begin.
   */
  get samples(): number {
    return this.#samples
  }

  /**
   * Takes a round trip to a peer whose coordinate is `peer`. Impossible round trips are ignored.
   */
  sample(peer: Coordinate, rttMs: number): void {
    if (!(rttMs >= 0 && rttMs <= COORDINATE_MS)) return
    this.#samples++
    this.#rounded = undefined
    const rtt = Math.max(rttMs, MIN_SAMPLE)
    // `away` points from the peer to this node, and `expected` is the predicted round trip.
    // `weight` is near 1 if this node is much less certain than the peer, and near 0 in the
    // opposite case.
    const away = this.#vector.map((own, at) => own - (peer.vector[at] as number))
    const flat = Math.sqrt(away.reduce((sum, part) => sum + part * part, 0))
    const expected = flat + this.#height + peer.height
    const weight = this.#error / (this.#error + Math.max(peer.error, PEER_ERROR))
    const step = Math.min(Math.max(2 * this.#error, MIN_STEP), MAX_STEP)
    this.#updateError(Math.abs(expected - rtt) / rtt, weight)
    this.#move(away, flat, expected, step * weight * this.#limited(rtt - expected))
  }

  #updateError(error: number, weight: number): void {
    const share = ERROR_SHARE * weight
    this.#error = Math.min(error, 1) * share + this.#error * (1 - share)
  }

  /**
   * @param flat the distance to the peer without the heights
   * @param by positive moves away from the peer
   */
  #move(away: readonly number[], flat: number, expected: number, by: number): void {
    if (flat === 0) return this.#moveApart(by)
    for (let at = 0; at < COORDINATE_DIMENSIONS; at++)
      this.#vector[at] = clamp(
        (this.#vector[at] as number) + (by * (away[at] as number)) / expected
      )
    // The heights of both ends add up, because every message goes down at one end and up at the
    // other.
    const height = this.#height + (by * (expected - flat)) / expected
    this.#height = Math.min(Math.max(height, MIN_HEIGHT), COORDINATE_MS)
  }

  /** Moves away from a peer with the same coordinate, in a random direction. */
  #moveApart(by: number): void {
    const drawn = this.#vector.map(() => this.#prng.next() - 0.5)
    const length = Math.sqrt(drawn.reduce((sum, part) => sum + part * part, 0))
    if (length === 0) return
    for (let at = 0; at < COORDINATE_DIMENSIONS; at++)
      this.#vector[at] = clamp((this.#vector[at] as number) + (by * (drawn[at] as number)) / length)
  }

  /** Records a pull, and returns it limited by MAX_PULL. */
  #limited(pull: number): number {
    this.#pulls.push(Math.abs(pull))
    if (this.#pulls.length > PULLS) this.#pulls.shift()
    const sorted = [...this.#pulls].sort((a, b) => a - b)
    const max = MAX_PULL * (sorted[(sorted.length - 1) >> 1] as number)
    return Math.min(Math.max(pull, -max), max)
  }
}

function clamp(part: number): number {
  return Math.min(Math.max(part, -COORDINATE_MS), COORDINATE_MS)
}
