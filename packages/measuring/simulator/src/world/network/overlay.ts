// The simulator's model of Kademlia, as Halley uses it. Each node has a routing table of k-buckets. A lookup asks α nodes at a time, waits
// for those that are down, and learns further nodes from the answers. The result and the duration of a lookup are computed when it starts.
// The world then lets that time pass.
//
// As in the real overlay, a lost connection does not remove a node from a table. It is removed once attempts to reach it have failed for
// `forgetAfterMs`. So a replica that restarts keeps its keys, and one that has died is replaced.
import { createHash } from 'node:crypto'
import { BUCKET_SIZE } from '@halley/membership'
import type { Key, Millis, NodeId } from '@halley/model'

export interface OverlayOptions {
  /** The size of a bucket, and the number of nodes that a lookup finds. */
  readonly k: number
  /** Nodes that a lookup asks at a time. */
  readonly alpha: number
  /** How long a lookup waits for a node that does not answer. */
  readonly timeoutMs: number
  /** How long attempts to reach a node have to fail until it is removed from a table. */
  readonly forgetAfterMs: number
  /**
   * How long a node trusts the result of a lookup for that region (packages/dht/membership/src/overlay/regions.ts). In the meantime, and
   * ten times as long while it asks again, it answers at once. Absent: it makes a lookup each time, which finds more faults.
   */
  readonly refreshMs?: number
}

/** A region that was not renewed for this many times `refreshMs` is forgotten. */
const DROP_AFTER = 10
/** The longest prefix of a region. */
const REGION_BITS = 24

export const OVERLAY_DEFAULTS: OverlayOptions = {
  k: BUCKET_SIZE,
  alpha: 3,
  timeoutMs: 500,
  forgetAfterMs: 30_000
}

/** The round trip time, or undefined if the messages do not arrive. */
export type RoundTrip = (from: NodeId, to: NodeId) => Millis | undefined

export interface Lookup {
  /** The nodes nearest to the key, nearest first. The node that started the lookup may be among them. */
  readonly list: readonly NodeId[]
  readonly tookMs: Millis
  /** RPCs sent. */
  readonly hops: number
}

interface Contact {
  readonly id: NodeId
  failingSince: Millis | undefined
}

interface Table {
  /** The buckets, by the number of leading bits that their members share with the node. */
  readonly buckets: Map<number, Contact[]>
  /** The members of all buckets. */
  readonly members: Map<NodeId, Contact>
  /** The ids of all members, cached until the table changes. */
  listed: readonly NodeId[] | undefined
  /** With `refreshMs`: all nodes that it has met, also those that are in no bucket. */
  readonly met: Map<NodeId, Contact>
  /** With `refreshMs`: when each region became fully known. A region is a prefix of positions, written with a leading 1. */
  readonly regions: Map<number, Millis>
}

export class Overlay {
  readonly #options: OverlayOptions
  readonly #tables = new Map<NodeId, Table>()
  readonly #visitors = new Set<NodeId>()
  readonly #positionOf: (name: string) => Position

  /** @param position the position of a node or a key. By default, it is the SHA-256 of the name. */
  constructor(options: OverlayOptions, position?: (name: string) => Uint8Array) {
    this.#options = options
    this.#positionOf = position === undefined ? positionOf : positionsBy(position)
  }

  /** `node` learns of `peer`. A full bucket keeps its members, because nodes that have been up for long are the likeliest to stay up. */
  meet(node: NodeId, peer: NodeId): void {
    if (node === peer || this.#visitors.has(peer)) return
    const table = this.#table(node)
    if (this.#options.refreshMs !== undefined) table.met.set(peer, { id: peer, failingSince: undefined })
    const known = table.members.get(peer)
    if (known !== undefined) {
      known.failingSince = undefined
      return
    }
    const bucket = this.#bucket(table, node, peer)
    if (bucket.length >= this.#options.k) return
    const contact = { id: peer, failingSince: undefined }
    bucket.push(contact)
    table.members.set(peer, contact)
    table.listed = undefined
  }

  /** `node` failed to reach `peer`. */
  fail(node: NodeId, peer: NodeId, now: Millis): void {
    const table = this.#table(node)
    const contact = table.members.get(peer)
    if (contact === undefined) return
    contact.failingSince ??= now
    if (now - contact.failingSince >= this.#options.forgetAfterMs) this.forget(node, peer)
  }

  /** A visitor enters no table, and is on none of its own lists. */
  setVisitor(node: NodeId, isVisitor: boolean): void {
    if (isVisitor) this.#visitors.add(node)
    else this.#visitors.delete(node)
  }

  isVisitor(node: NodeId): boolean {
    return this.#visitors.has(node)
  }

  /** `node` no longer counts `peer` among the homes. */
  forget(node: NodeId, peer: NodeId): void {
    const table = this.#table(node)
    const bucket = this.#bucket(table, node, peer)
    const contact = table.members.get(peer)
    table.met.delete(peer)
    if (contact === undefined) return
    bucket.splice(bucket.indexOf(contact), 1)
    table.members.delete(peer)
    table.listed = undefined
  }

  /** All nodes in the routing table of `node`. The same list is returned as long as the table does not change. */
  contacts(node: NodeId): readonly NodeId[] {
    const table = this.#table(node)
    table.listed ??= [...table.buckets.values()].flatMap((bucket) => bucket.map(({ id }) => id))
    return table.listed
  }

  /** `node` looks up the k nodes nearest to a key. The nodes that it asks learn of it. With `isFull`, it trusts no region. */
  lookup(node: NodeId, key: Key, now: Millis, roundTrip: RoundTrip, isFull = false): Lookup {
    const position = this.#positionOf(key)
    const { refreshMs } = this.#options
    if (refreshMs === undefined || isFull) return this.#walk(node, position, now, roundTrip)
    const { regions } = this.#table(node)
    const known = this.#known(node, position, now, roundTrip)
    const age = now - knownSince(regions, position, this.#within(position, known))
    if (age <= refreshMs) return { list: known, tookMs: 0, hops: 0 }
    const gap = gapBeside(position, (region) => now - (regions.get(region) ?? -Infinity) <= refreshMs)
    const { tookMs, hops } = this.#explore(node, gap ?? position, now, roundTrip)
    if (age <= DROP_AFTER * refreshMs) return { list: known, tookMs: 0, hops }
    return { list: this.#known(node, position, now, roundTrip), tookMs, hops }
  }

  /** `node` looks up itself. In this way, the neighbours of a new node learn of it. */
  join(node: NodeId, now: Millis, roundTrip: RoundTrip): Lookup {
    return this.#explore(node, this.#positionOf(node), now, roundTrip)
  }

  /** A lookup that makes a region known. Silent nodes count: without them it would seem to have found all nodes of a small network. */
  #explore(node: NodeId, target: Position, now: Millis, roundTrip: RoundTrip): Lookup {
    const found = this.#walk(node, target, now, roundTrip)
    learn(this.#table(node).regions, target, this.#within(target, found.heard) + 1, now)
    return found
  }

  /** The k nodes nearest to a position that this node knows. Those that it has been unable to reach for a long time are forgotten. */
  #known(node: NodeId, position: Position, now: Millis, roundTrip: RoundTrip): NodeId[] {
    const { met } = this.#table(node)
    for (;;) {
      const near = this.#nearest(position, [...this.#own(node), ...met.keys()])
      const lost = near.filter((id) => {
        const contact = met.get(id)
        if (contact === undefined) return false
        if (roundTrip(node, id) !== undefined) contact.failingSince = undefined
        else contact.failingSince ??= now
        return now - (contact.failingSince ?? now) >= this.#options.forgetAfterMs
      })
      if (lost.length === 0) return near
      for (const id of lost) met.delete(id)
    }
  }

  /** How many bits the nearer half of the k nodes shares with the position. -1: there are fewer than k, so these are all nodes. */
  #within(position: Position, near: readonly NodeId[]): number {
    const { k } = this.#options
    const last = near.length < k ? undefined : near[Math.ceil(k / 2) - 1]
    return last === undefined ? -1 : sharedBits(position, this.#positionOf(last))
  }

  #own(node: NodeId): NodeId[] {
    return this.#visitors.has(node) ? [] : [node]
  }

  #walk(node: NodeId, target: Position, now: Millis, roundTrip: RoundTrip): Lookup & { heard: NodeId[] } {
    const { alpha, timeoutMs } = this.#options
    const asked = new Set<NodeId>([node])
    const silent = new Set<NodeId>()
    const seen = new Set([node, ...this.contacts(node)])
    let nearest = this.#nearest(target, [...this.#own(node), ...this.contacts(node)])
    let tookMs = 0
    for (;;) {
      const round = nearest.filter((id) => !asked.has(id)).slice(0, alpha)
      if (round.length === 0) break
      let slowest = 0
      const heard: NodeId[] = []
      for (const peer of round) {
        asked.add(peer)
        const took = roundTrip(node, peer) ?? Number.POSITIVE_INFINITY
        slowest = Math.max(slowest, Math.min(took, timeoutMs))
        if (took > timeoutMs) {
          this.fail(node, peer, now)
          silent.add(peer)
          continue
        }
        this.meet(node, peer)
        this.meet(peer, node)
        for (const id of this.#answerOf(target, peer)) {
          if (seen.has(id)) continue
          seen.add(id)
          heard.push(id)
        }
      }
      tookMs += slowest
      if (heard.length > 0) nearest = this.#nearest(target, [...nearest, ...heard])
    }
    // Other nodes may name a node that is down. It belongs to the list only if it is still in this node's own table.
    const { members } = this.#table(node)
    const list = nearest.filter((id) => (!silent.has(id) && !this.#visitors.has(id)) || members.has(id))
    return { list, heard: nearest, tookMs, hops: asked.size - 1 }
  }

  // The answer of a peer: the k nearest nodes that it knows.
  #answerOf(target: Position, peer: NodeId): readonly NodeId[] {
    const contacts = this.contacts(peer)
    return contacts.length <= this.#options.k ? contacts : this.#nearest(target, contacts)
  }

  #nearest(target: Position, nodes: Iterable<NodeId>): NodeId[] {
    return nearestTo(target, nodes, this.#options.k, this.#positionOf)
  }

  #table(node: NodeId): Table {
    let table = this.#tables.get(node)
    if (table === undefined) {
      table = {
        buckets: new Map(),
        members: new Map(),
        listed: undefined,
        met: new Map(),
        regions: new Map()
      }
      this.#tables.set(node, table)
    }
    return table
  }

  #bucket({ buckets }: Table, node: NodeId, peer: NodeId): Contact[] {
    const shared = sharedBits(this.#positionOf(node), this.#positionOf(peer))
    const bucket = buckets.get(shared) ?? []
    buckets.set(shared, bucket)
    return bucket
  }
}

/** When the latest region became known that has the position in it, and whose prefix has at most `bits` bits. */
function knownSince(regions: ReadonlyMap<number, Millis>, { high }: Position, bits: number): Millis {
  let latest = Number.NEGATIVE_INFINITY
  for (let length = 0; length <= Math.min(Math.max(bits, 0), REGION_BITS); length++)
    latest = Math.max(latest, regions.get(regionOf(high, length)) ?? latest)
  return latest
}

/** All nodes that share `bits` bits with the position have become known. Two halves of a region make the whole known. */
function learn(regions: Map<number, Millis>, { high }: Position, bits: number, now: Millis): void {
  let region = regionOf(high, Math.min(bits, REGION_BITS))
  for (let at = now; ; region >>>= 1) {
    at = Math.max(at, regions.get(region) ?? at)
    regions.set(region, at)
    const other = regions.get(region ^ 1)
    if (region === 1 || other === undefined) return
    at = Math.min(at, other)
  }
}

/** If a region around the position is fresh, but has too few nodes: a position in the other half of the next larger one. */
function gapBeside(position: Position, isFresh: (region: number) => boolean): Position | undefined {
  let bits = 1
  while (bits <= REGION_BITS && !isFresh(regionOf(position.high, bits))) bits++
  if (bits > REGION_BITS) return undefined
  let high = position.high ^ (1 << (REGION_BITS - bits))
  // Parts of that half may be known already.
  for (let part = bits + 1; part <= REGION_BITS; part++)
    if (isFresh(regionOf(high, part))) high ^= 1 << (REGION_BITS - part)
  return { ...position, high }
}

function regionOf(high: number, bits: number): number {
  return (1 << bits) | (high >>> (REGION_BITS - bits))
}

/** The `count` nodes nearest to a key, nearest first, among all the nodes given. */
export function nearestToKey(key: Key, nodes: Iterable<NodeId>, count: number): NodeId[] {
  return nearestTo(positionOf(key), nodes, count, positionOf)
}

function nearestTo(
  target: Position,
  nodes: Iterable<NodeId>,
  count: number,
  positionOf: (name: string) => Position
): NodeId[] {
  const found: { readonly id: NodeId; readonly distance: number }[] = []
  for (const id of nodes) {
    const distance = distanceOf(target, positionOf(id))
    const full = found.length === count
    if (full && distance >= (found[count - 1]?.distance ?? 0)) continue
    if (full) found.pop()
    let at = found.length
    while (at > 0 && (found[at - 1]?.distance ?? 0) > distance) at--
    found.splice(at, 0, { id, distance })
  }
  return found.map(({ id }) => id)
}

/** The first 48 bits of a position, in two halves. They are enough to tell a few thousand nodes apart. */
interface Position {
  readonly high: number
  readonly low: number
}

/** The XOR of two positions. A double holds 48 bits exactly. */
function distanceOf(a: Position, b: Position): number {
  return (a.high ^ b.high) * 0x1000000 + (a.low ^ b.low)
}

function sharedBits(a: Position, b: Position): number {
  const high = a.high ^ b.high
  return high === 0 ? 24 + Math.clz32(a.low ^ b.low) - 8 : Math.clz32(high) - 8
}

/** The default position of a node or a key: the SHA-256 of its name. */
const positionOf = positionsBy((name) => createHash('sha256').update(name).digest())

function positionsBy(find: (name: string) => Uint8Array): (name: string) => Position {
  const positions = new Map<string, Position>()
  return (name) => {
    let position = positions.get(name)
    if (position === undefined) {
      const bytes = Buffer.from(find(name))
      position = { high: bytes.readUIntBE(0, 3), low: bytes.readUIntBE(3, 3) }
      positions.set(name, position)
    }
    return position
  }
}
