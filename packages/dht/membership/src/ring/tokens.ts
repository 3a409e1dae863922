// Assigns the ring's partitions (ring.ts) to nodes. This replaces Dynamo's stored tokens. Each node
// makes a bid for each partition, and the lowest bids win. This is weighted rendezvous hashing
// (Thaler and Ravishankar 1998; the weights are by Schindelhauer and Schomaker 2005).
//
//   bid = -ln(u) / weight        u lies between 0 and 1, and is computed from the node's id and the
//                                partition
//
// So each node wins partitions in proportion to its weight. A node that joins takes over exactly
// the partitions for which it bids lower. If a node leaves, its partitions go to the next lowest
// bidders. Nothing else moves.
//
// If all u were independent, the nodes' shares would vary randomly. So each node spreads its u
// evenly. Over all Q partitions, u falls once into each of the Q intervals of width 1/Q. The node's
// own permutation of the partitions decides the order, and a hash decides the position within the
// interval. That halves the differences.
import { type NodeId, sha256 } from '@halley/model'

/** A node's bids for all partitions. */
export class Tokens {
  readonly #bits: number
  readonly #weight: number
  readonly #constants: Int32Array

  /** @param bits log2 of the number of partitions, from 0 to 16 */
  constructor(id: NodeId, weight: number, bits: number) {
    this.#bits = bits
    this.#weight = weight
    this.#constants = constantsOf(id)
  }

  /** The bid for a partition. It is the same on every machine that computes the same logarithms. */
  bid(partition: number): number {
    const u = (this.#permuted(partition) + this.#remainder(partition)) / (1 << this.#bits)
    return -Math.log(u) / this.#weight
  }

  // A permutation, because each step can be undone: multiplying by an odd number, adding, and
  // folding the upper half onto the lower.
  #permuted(partition: number): number {
    const constants = this.#constants
    const mask = (1 << this.#bits) - 1
    const fold = Math.max(1, this.#bits >> 1)
    let permuted = partition
    for (let round = 0; round < ROUNDS; round++) {
      const [factor, summand] = [constants[2 * round] as number, constants[2 * round + 1] as number]
      permuted = (Math.imul(permuted, factor | 1) + summand) & mask
      permuted ^= permuted >>> fold
    }
    return permuted
  }

  /**
   * A number between 0 and 1: 32 bits of a hash of the node and the partition (the finalizer of
   * MurmurHash3, twice).
   */
  #remainder(partition: number): number {
    const inner = finalized(partition ^ (this.#constants[2 * ROUNDS] as number))
    const outer = finalized(inner ^ (this.#constants[2 * ROUNDS + 1] as number))
    return ((outer >>> 0) + 0.5) / 2 ** 32
  }
}

const ROUNDS = 3

/** SHA-256 of the id, as eight numbers of 32 bits. */
function constantsOf(id: NodeId): Int32Array {
  const digest = sha256(id)
  return Int32Array.from(
    { length: 8 },
    (_, at) => Number.parseInt(digest.slice(8 * at, 8 * at + 8), 16) | 0
  )
}

function finalized(word: number): number {
  let mixed = Math.imul(word ^ (word >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
