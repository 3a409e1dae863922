// Computes the key ranges that this node is a home of, that is, for which it is one of the N
// replicas. This is for XOR placement, in which those are the nodes nearest to the key. No node
// knows the whole placement, so each computes its ranges from the nodes that it knows, in three
// steps:
//
//   HomeRanges    which neighbours count at the moment (one that has been down for a while is
//                 skipped)
//   XorRanges     the ranges of keys of which this node is one of the N nearest, and the other
//                 homes of each
//   gapsBetween   the rest of the key space: copies there are leftovers, to be garbage-collected
//                 (leftovers.ts)
import { type Cancel, type Deadline, Deadlines, earliest, type Millis } from '@halley/basics'
import {
  firstWord,
  inRegion,
  type Key,
  type Neighbour,
  type NodeId,
  positionOf,
  type Range,
  type Ranges,
  REGION_BITS,
  REPLICAS,
  type Region,
  regionBits,
  regionOf,
  regionStart,
  SURVEYED_NODES
} from '@halley/model'
import type { ReplicationOptions } from '../options.ts'

type HomeRangesOptions = Pick<ReplicationOptions, 'standInAfterMs'>

/**
 * A fifth of `standInAfterMs`. A node that is likely to leave for good (`mayVanish`) is skipped
 * after this shorter time, and is pinged at this interval (failure-detector.ts).
 */
export function quickly({ standInAfterMs }: HomeRangesOptions): Millis {
  return Math.ceil(standInAfterMs / 5)
}

/**
 * Neighbours that return are counted again in one batch after this time, because after a partition
 * many return at once.
 */
const BATCH_MS = 250

/**
 * Skips neighbours that have been down for a while.
 *
 *   up ──► down ──standInAfterMs──► skipped ──► up again ──BATCH_MS──► counted in
 *
 * The overlay is slow to forget a node that is gone, so that a node which merely restarts stays a
 * home. Meanwhile readers turn to the next node in the list, which lacks whatever was written
 * before. So a neighbour that is down for `standInAfterMs` is skipped here, long before the overlay
 * forgets it. The next node then counts itself a home, compares with the others, and gets the
 * copies. When the first one is back, it is a home again, and those copies are leftovers.
 */
export class HomeRanges {
  readonly #self: NodeId
  readonly #options: HomeRangesOptions
  readonly #changed: (ranges: XorRanges, now: Millis, all: XorRanges) => void
  readonly #presenceChanged: (up: readonly Neighbour[], settledAt: Millis) => void
  #neighbours: readonly Neighbour[] = []
  /** Nodes that are down, but not skipped yet. */
  readonly #down = new Map<NodeId, Cancel>()
  readonly #skipped = new Set<NodeId>()
  readonly #deadlines = new Deadlines<NodeId>()
  #returnAt: Millis | undefined

  /**
   * @param changed gets the new ranges, and those that there would be if no node were skipped
   * @param presenceChanged gets the neighbours that are up, and the time at which the ranges will
   *   follow
   */
  constructor(
    self: NodeId,
    options: HomeRangesOptions,
    changed: (ranges: XorRanges, now: Millis, all: XorRanges) => void,
    presenceChanged: (up: readonly Neighbour[], settledAt: Millis) => void = () => {}
  ) {
    this.#self = self
    this.#options = options
    this.#changed = changed
    this.#presenceChanged = presenceChanged
  }

  /** The nodes known near this one, itself among them. */
  setNeighbours(neighbours: readonly Neighbour[], now: Millis): void {
    this.#neighbours = neighbours
    this.#reportPresence(now)
    this.#compute(now)
  }

  /** All neighbours, the nearest to the key first. */
  around(key: Key): NodeId[] {
    const nearest = nearestTo(positionOf(key).high, this.#neighbours, ({ position }) =>
      firstWord(position)
    )
    return nearest.map(({ id }) => id)
  }

  down(node: NodeId, now: Millis, mayVanish = false): void {
    if (this.#down.has(node) || this.#skipped.has(node)) return
    const at = now + (mayVanish ? quickly(this.#options) : this.#options.standInAfterMs)
    this.#down.set(node, this.#deadlines.set(at, 'a neighbour has been down for long', node))
    if (this.#isNeighbour(node)) this.#reportPresence(at)
  }

  up(node: NodeId, now: Millis): void {
    this.#down.get(node)?.()
    const [wasDown, wasSkipped] = [this.#down.delete(node), this.#skipped.delete(node)]
    if (!(wasDown || wasSkipped) || !this.#isNeighbour(node)) return
    if (wasSkipped) this.#returnAt ??= now + BATCH_MS
    this.#reportPresence(now)
  }

  deadline(): Deadline | undefined {
    const at = this.#returnAt
    const returning = at === undefined ? undefined : { at, reason: 'neighbours are back' }
    return earliest(this.#deadlines.next(), returning)
  }

  tick(now: Millis): void {
    let hasChanged = this.#returnAt !== undefined && now >= this.#returnAt
    for (const node of this.#deadlines.due(now)) {
      this.#down.delete(node)
      this.#skipped.add(node)
      hasChanged ||= this.#isNeighbour(node)
    }
    if (hasChanged) this.#compute(now)
  }

  #reportPresence(settledAt: Millis): void {
    const up = this.#neighbours.filter(({ id }) => !this.#down.has(id) && !this.#skipped.has(id))
    this.#presenceChanged(up, settledAt)
  }

  #isNeighbour(node: NodeId): boolean {
    return this.#neighbours.some(({ id }) => id === node)
  }

  /** Computes the ranges without the skipped nodes and with them, and reports both. */
  #compute(now: Millis): void {
    this.#returnAt = undefined
    const neighbours = this.#neighbours
    if (neighbours.length === 0) return
    const counted = neighbours.filter(({ id }) => !this.#skipped.has(id))
    const all = new XorRanges(this.#self, neighbours)
    const ranges = counted.length === neighbours.length ? all : new XorRanges(this.#self, counted)
    this.#changed(ranges, now, all)
  }
}

/**
 * The maximum number of ranges for one N. At this limit, the exchanges with one other home take 64
 * RPCs.
 */
const MAX_RANGES = 4_096

interface PositionedNode {
  readonly id: NodeId
  /** The first 32 bits of the node's position. */
  readonly word: number
}

/** A part of the key space that is still to be halved. */
interface Part {
  readonly prefix: number
  readonly bits: number
  /** Nodes that are surely among the N nearest. */
  readonly nearer: readonly NodeId[]
  /** Nodes whose rank depends on the next bits of the key. */
  readonly open: readonly PositionedNode[]
}

/**
 * The ranges of this node, for each N.
 *
 * By XOR distance, keys with a common prefix rank two nodes alike if the nodes differ within that
 * prefix. So the key space is halved, bit by bit, until the *set* of the N nearest nodes is the
 * same for all keys of a part. A node is "open" while it is undecided whether it is in that set. In
 * each half, the open nodes whose next bit matches the keys' are nearer than the other open ones.
 * Their count decides:
 *
 *   as many as are still needed   the range is found
 *   more                          only they stay open
 *   fewer                         they are all among the N nearest, and the others stay open
 *
 * A part is dropped as soon as this node cannot be among its N nearest, so the work is proportional
 * to the ranges found.
 *
 * If all N homes of a range run on one machine, the range is divided further by the nearest node
 * elsewhere, its outsider.
 *
 * Among random nodes a few dozen ranges are usual. Two nodes that share many bits cut the space
 * around them into many ranges, because which of them is the N-th alternates with the next bit of
 * the key. An attacker who chooses node ids could make a million. So there is a limit. Keys beyond
 * it are not compared here: reads repair them, and nothing of them is dropped.
 */
export class XorRanges implements Ranges {
  readonly #self: NodeId
  readonly #nodes: readonly PositionedNode[]
  readonly #machines: ReadonlyMap<NodeId, string>
  readonly #ranges = new Map<number, readonly Range[]>()
  readonly #withOutsider = new Map<number, readonly Range[]>()

  /** @param neighbours the nodes known near this one, itself among them */
  constructor(self: NodeId, neighbours: readonly Neighbour[]) {
    this.#self = self
    this.#nodes = neighbours.map(({ id, position }) => ({ id, word: firstWord(position) }))
    this.#machines = new Map(neighbours.map(({ id, machine = id }) => [id, machine]))
  }

  of(n: number): readonly Range[] {
    return this.#ranges.getOrInsertComputed(n, () =>
      this.find(n, (homes) => homes.includes(this.#self))
    )
  }

  everywhere(n: number): readonly Range[] {
    return this.#isLarge ? this.of(n) : this.find(n, () => true)
  }

  /**
   * Whether the network is too large to compute the ranges of all its nodes. A node knows only a
   * part of a large network, so it also estimates the size from how close its neighbours are.
   * Within `radius` of it, a network of twice SURVEYED_NODES nodes has REPLICAS on average. The
   * factor of two allows for chance.
   */
  get #isLarge(): boolean {
    const own = this.#nodes.find(({ id }) => id === this.#self)
    const radius = (KEY_SPACE_END * REPLICAS) / (2 * SURVEYED_NODES)
    const near =
      own === undefined ? [] : this.#nodes.filter(({ word }) => (word ^ own.word) >>> 0 < radius)
    return this.#nodes.length > SURVEYED_NODES || near.length > REPLICAS
  }

  outsiderOf(n: number, key: Key): NodeId | undefined {
    const ranges = this.#withOutsider.getOrInsertComputed(n, () =>
      this.of(n).filter(({ outsider }) => outsider !== undefined)
    )
    return ranges.find(({ prefix, bits }) => inRegion(regionOf(prefix, bits), positionOf(key)))
      ?.outsider
  }

  /**
   * Finds the ranges for `n` homes, in order.
   * @param isWanted whether ranges with these homes are wanted. Also called with the candidates of
   *   an undecided part, to prune it.
   */
  find(n: number, isWanted: (homes: readonly NodeId[]) => boolean): readonly Range[] {
    const found: Range[] = []
    const crowds = this.#crowds(n)
    // A part that may lie wholly on one machine is not pruned, because its outsider may be a wanted
    // node.
    const mayBeOn = (crowd: ReadonlySet<NodeId>, { nearer, open }: Part): boolean =>
      nearer.every((id) => crowd.has(id)) &&
      nearer.length + open.filter(({ id }) => crowd.has(id)).length >= n
    const hasWanted = ({ nearer, open }: Part): boolean =>
      isWanted(nearer) || isWanted(open.map(({ id }) => id))
    const isFull = (): boolean => found.length >= MAX_RANGES
    const mayHaveWanted = (part: Part): boolean =>
      !isFull() && (hasWanted(part) || crowds.some((crowd) => mayBeOn(crowd, part)))
    this.#split(
      { prefix: 0, bits: 0, nearer: [], open: this.#nodes },
      n,
      mayHaveWanted,
      (range) => {
        const crowd = crowds.find((crowd) => range.homes.every((id) => crowd.has(id)))
        if (crowd === undefined) return void (isWanted(range.homes) && found.push(range))
        // All homes share a machine. The prefix narrows the other nodes down to the candidates for
        // the outsider, which is then found as one more home.
        const { prefix, bits, homes } = range
        let open: readonly PositionedNode[] = this.#nodes.filter(({ id }) => !crowd.has(id))
        for (let at = 0; at < bits; at++) {
          const [near, far] = splitByBit(open, at, (prefix >>> (bits - 1 - at)) & 1)
          open = near.length > 0 ? near : far
        }
        const isNeeded = (part: Part): boolean => !isFull() && hasWanted(part)
        this.#split({ prefix, bits, nearer: homes, open }, n + 1, isNeeded, (part) => {
          const outsider = part.homes.find((id) => !crowd.has(id)) as NodeId
          if (isWanted(part.homes)) found.push({ ...part, outsider })
        })
      }
    )
    return found
  }

  /**
   * The nodes of each machine (a crowd) that has enough of them to be all `n` homes of a key. Empty
   * if there is only one machine.
   */
  #crowds(n: number): ReadonlySet<NodeId>[] {
    const machines = Map.groupBy(this.#machines.keys(), (id) => this.#machines.get(id))
    if (n < 2 || machines.size < 2) return []
    return [...machines.values()].filter(({ length }) => length >= n).map((nodes) => new Set(nodes))
  }

  #split(
    part: Part,
    n: number,
    isNeeded: (part: Part) => boolean,
    found: (range: Range) => void
  ): void {
    const { prefix, bits, nearer, open } = part
    const need = n - nearer.length
    if (!isNeeded(part)) return
    if (open.length <= need || need === 0 || bits === REGION_BITS) {
      const homes = [...nearer, ...this.#nearestOf(open, prefix, bits).slice(0, need)]
      return found({ prefix, bits, homes: homes.sort() })
    }
    for (const bit of [0, 1]) {
      const [near, far] = splitByBit(open, bits, bit)
      const half = { prefix: 2 * prefix + bit, bits: bits + 1 }
      if (near.length >= need) this.#split({ ...half, nearer, open: near }, n, isNeeded, found)
      else {
        const certain = [...nearer, ...near.map(({ id }) => id)]
        this.#split({ ...half, nearer: certain, open: far }, n, isNeeded, found)
      }
    }
  }

  // Some nodes lie so close together that even the longest prefix does not tell which is nearer.
  // Then the order at the part's first key stands for all its keys. If that is wrong for a key, it
  // is compared with one node that is not a home, and nothing is lost.
  #nearestOf(open: readonly PositionedNode[], prefix: number, bits: number): NodeId[] {
    const start = prefix * 2 ** (32 - bits)
    return nearestTo(start, open, ({ word }) => word).map(({ id }) => id)
  }
}

/** The nodes whose next bit after the first `bits` is `bit`, and the others. */
function splitByBit(
  nodes: readonly PositionedNode[],
  bits: number,
  bit: number
): [PositionedNode[], PositionedNode[]] {
  const near: PositionedNode[] = []
  const far: PositionedNode[] = []
  for (const node of nodes) (((node.word >>> (31 - bits)) & 1) === bit ? near : far).push(node)
  return [near, far]
}

/** The nodes by their distance from a position, as far as the first 32 bits tell. */
export function nearestTo<T>(word: number, nodes: readonly T[], wordOf: (node: T) => number): T[] {
  return nodes.toSorted((a, b) => ((wordOf(a) ^ word) >>> 0) - ((wordOf(b) ^ word) >>> 0))
}

const KEY_SPACE_END = 2 ** 32

/** The regions outside the ranges, as few as possible. The ranges are disjoint and in order. */
export function gapsBetween(ranges: readonly Range[]): Region[] {
  const gaps: Region[] = []
  let at = 0
  for (const { prefix, bits } of ranges) {
    // A range may be smaller than the smallest region. Then the whole region counts as this node's
    // own.
    const own = regionOf(prefix, bits)
    cover(at, regionStart(own), gaps)
    at = Math.max(at, regionStart(own) + 2 ** (32 - regionBits(own)))
  }
  cover(at, KEY_SPACE_END, gaps)
  return gaps
}

/** Adds the largest regions that fit between the positions `from` and `to`. */
function cover(from: number, to: number, regions: Region[]): void {
  for (let at = from; at < to;) {
    let bits = 0
    let size = KEY_SPACE_END
    // A region must end by `to`, and begin at a multiple of its size.
    for (; bits < REGION_BITS && (at + size > to || !Number.isInteger(at / size)); size /= 2) bits++
    regions.push(regionOf(at / size, bits))
    at += size
  }
}
