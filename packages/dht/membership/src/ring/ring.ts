// The ring tells which nodes are responsible for a key (Dynamo, sections 4.2, 4.3 and 6.2). The
// positions of keys fall into Q equal partitions, and each partition has a preference list of
// distinct nodes.
//
//   key         ──SHA-256─────────────► position 6a3f…
//   position    ──first log2(Q) bits──► partition 0x6a3
//   partition   ──lowest bids─────────► [C, A, F, …]
//
// Each member makes a bid for each partition (tokens.ts). So the list depends only on which members
// have joined. Two nodes that know the same members have the same ring, and there is no table to
// reconcile.
//
// Zones. The list begins with the best node of each zone, then comes the second best of each, and
// so on. So the N homes of an object (the first N nodes of the list, which store it) lie in N
// different zones, or in all zones if there are fewer.
import {
  type Key,
  type Member,
  type NodeId,
  type Range,
  type Ranges,
  REPLICAS,
  SURVEYED_NODES,
  sha256
} from '@halley/model'
import { Tokens } from './tokens.ts'

export type RingMember = Pick<Member, 'id' | 'weight' | 'zone'>

/** A member's share of the ring. */
export interface Share {
  /** Partitions of which it is the first node. */
  first: number
  /** Partitions of which it is one of the first N. */
  homes: number
}

interface Bidder {
  readonly id: NodeId
  readonly zone: number
  readonly tokens: Tokens
}

export class Ring implements Ranges {
  readonly #self: NodeId
  /** Q, the number of partitions. */
  readonly partitions: number
  /**
   * A ring knows all its nodes, so a list with fewer than N does not mean that some are unknown.
   */
  readonly complete = true
  readonly #bits: number
  #bidders: readonly Bidder[] = []
  #zones: readonly (string | undefined)[] = []
  /** The members that the ring was made of, as text. */
  #fingerprint = '[]'
  /** Caches, which last until the members change: by partition, and by the number of copies. */
  #lists: (readonly NodeId[])[] = []
  #ranges: (readonly Range[])[] = []
  #shares: ReadonlyMap<NodeId, Share>[] = []

  /** @param partitions Q: a power of two, the same at all nodes */
  constructor(self: NodeId, partitions: number) {
    this.#self = self
    this.partitions = partitions
    this.#bits = Math.log2(partitions)
  }

  /** Builds the ring from these members. Returns whether it has changed. */
  make(members: readonly RingMember[]): boolean {
    const sorted = [...members].sort((a, b) => (a.id < b.id ? -1 : 1))
    const fingerprint = JSON.stringify(
      sorted.map(({ id, weight, zone }) => [id, weight, zone ?? null])
    )
    if (fingerprint === this.#fingerprint) return false
    this.#fingerprint = fingerprint
    const zones = [...new Set(sorted.map(({ zone }) => zone))]
    this.#zones = zones
    this.#bidders = sorted.map(({ id, weight, zone }) => ({
      id,
      zone: zones.indexOf(zone),
      tokens: new Tokens(id, weight, this.#bits)
    }))
    this.#lists = []
    this.#ranges = []
    this.#shares = []
    return true
  }

  /**
   * The key's preference list: up to REPLICAS distinct nodes, its homes first. Empty if no node has
   * joined.
   */
  list(key: Key): readonly NodeId[] {
    const word = Number.parseInt(sha256(key).slice(0, 8), 16)
    return this.listOf(this.#bits === 0 ? 0 : word >>> (32 - this.#bits))
  }

  /** The preference list of a partition, from 0 to Q - 1. */
  listOf(partition: number): readonly NodeId[] {
    this.#lists[partition] ??= this.#rank(partition)
    return this.#lists[partition]
  }

  /**
   * The ranges of keys of which this node is among the first `n`. Neighbouring partitions with the
   * same homes are joined into one range.
   */
  of(n: number): readonly Range[] {
    this.#ranges[n] ??= this.#find(n, (homes) => homes.includes(this.#self))
    return this.#ranges[n]
  }

  /**
   * The ranges of all keys, whichever nodes are their homes. In a large ring, only this node's own.
   */
  everywhere(n: number): readonly Range[] {
    return this.#bidders.length > SURVEYED_NODES ? this.of(n) : this.#find(n, () => true)
  }

  #find(n: number, isWanted: (homes: readonly NodeId[]) => boolean): readonly Range[] {
    const found: Range[] = []
    const add = (prefix: number, bits: number, homes: readonly NodeId[] = []): void => {
      if (homes.length > 0) found.push({ prefix, bits, homes })
    }
    // Joins the partitions below a prefix into ranges. If they all have the same homes, it returns
    // these (an empty list if they are not wanted). Otherwise it adds the prefix's ranges to
    // `found`, and returns undefined.
    const join = (prefix: number, bits: number): readonly NodeId[] | undefined => {
      if (bits === this.#bits) {
        const homes = this.listOf(prefix).slice(0, n)
        return isWanted(homes) ? homes.sort() : []
      }
      const [left, right] = [join(2 * prefix, bits + 1), join(2 * prefix + 1, bits + 1)]
      if (left !== undefined && right !== undefined && sameNodes(left, right)) return left
      add(2 * prefix, bits + 1, left)
      add(2 * prefix + 1, bits + 1, right)
      return undefined
    }
    add(0, 0, join(0, 0))
    return found.sort((a, b) => a.prefix * 2 ** (32 - a.bits) - b.prefix * 2 ** (32 - b.bits))
  }

  /** The share of each member if objects have `n` copies. */
  shares(n: number): ReadonlyMap<NodeId, Share> {
    this.#shares[n] ??= this.#count(n)
    return this.#shares[n]
  }

  #count(n: number): Map<NodeId, Share> {
    const shares = new Map<NodeId, Share>(
      this.#bidders.map(({ id }) => [id, { first: 0, homes: 0 }])
    )
    for (let partition = 0; partition < this.partitions; partition++) {
      for (const [at, id] of this.listOf(partition).slice(0, n).entries()) {
        const share = shares.get(id) as Share
        share.homes++
        if (at === 0) share.first++
      }
    }
    return shares
  }

  /**
   * Computes a partition's preference list: the best bidder of each zone, then the second best, and
   * so on.
   */
  #rank(partition: number): NodeId[] {
    const best = this.#zones.map((): Bid[] => [])
    for (const { id, zone, tokens } of this.#bidders)
      insert(best[zone] as Bid[], { id, bid: tokens.bid(partition) })
    const list: NodeId[] = []
    for (let rank = 0; list.length < REPLICAS; rank++) {
      const round: Bid[] = []
      for (const bids of best) if (rank < bids.length) insert(round, bids[rank] as Bid)
      if (round.length === 0) break
      for (const { id } of round) list.push(id)
    }
    return list.slice(0, REPLICAS)
  }
}

interface Bid {
  readonly id: NodeId
  readonly bid: number
}

/** Adds a bid. The REPLICAS lowest are kept, in order. */
function insert(bids: Bid[], bid: Bid): void {
  let at = bids.length
  for (; at > 0 && byBid(bid, bids[at - 1] as Bid) < 0; at--) bids[at] = bids[at - 1] as Bid
  bids[at] = bid
  if (bids.length > REPLICAS) bids.pop()
}

function byBid(a: Bid, b: Bid): number {
  return a.bid !== b.bid ? a.bid - b.bid : a.id < b.id ? -1 : 1
}

function sameNodes(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((node, at) => node === b[at])
}
