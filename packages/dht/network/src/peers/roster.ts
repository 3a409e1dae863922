// The roster lists the Halley nodes that this node knows. The nodes nearest to a key, which store its object, are chosen from it.
//
// A node that restarts must stay in the roster, otherwise its objects would move to other nodes and back. A node that is gone for good must
// be forgotten. These are the rules:
//
//   1. A node enters when it is connected, has answered a test read (probe.ts), and has reported where it can be dialled. A visitor
//      (cluster/roles.ts) does not enter, and a node that becomes one is forgotten at once.
//   2. A lost connection alone changes nothing: libp2p also closes connections because there are too many.
//   3. A node is forgotten when its dials have failed for `forgetAfterMs`, counted from the first failure. A dial that succeeds resets
//      this.
//   4. If the roster is full, a new node replaces the one that has been disconnected for longest. If its address has used up its share
//      (shares.ts), it replaces only a node of that address.
//
// The current time is an argument of each method, so that tests need no clock.
import { nearestTo, nodePosition, sharedPrefixBits } from '../overlay/nearest.ts'
import type { NodeId } from '../port.ts'
import { type Holder, NO_SOURCE, Shares } from '../shares.ts'
import { machineOf } from './machine.ts'

export interface KnownPeer {
  readonly id: NodeId
  /** Where the node is in the key space; see overlay/nearest.ts. */
  readonly position: Uint8Array
  /** The address that the node was first connected from, and the function that frees its slot. */
  readonly source: Holder
  readonly release: () => void
  addresses: readonly string[]
  machine: string
  connected: boolean
  /** When the node was connected last, in milliseconds. */
  lastSeenMs: number
  /** When the first dial since then failed, in milliseconds. */
  failingSinceMs: number | undefined
}

/** This many nodes take about 4 MB, and finding the nearest among them takes less than 100 µs. */
const MAX_KNOWN_PEERS = 4096

export class Roster {
  readonly self: NodeId
  /** False while this node is a visitor. */
  hasSelf = true
  readonly #selfPosition: Uint8Array
  readonly #forgetAfterMs: number
  readonly #shares: Shares
  readonly #peers = new Map<NodeId, KnownPeer>()

  constructor(self: NodeId, forgetAfterMs: number, capacity: number = MAX_KNOWN_PEERS) {
    this.self = self
    this.#selfPosition = nodePosition(self)
    this.#forgetAfterMs = forgetAfterMs
    this.#shares = new Shares(capacity)
  }

  get size(): number {
    return this.#peers.size
  }

  has(id: NodeId): boolean {
    return this.#peers.has(id)
  }

  get(id: NodeId): KnownPeer | undefined {
    return this.#peers.get(id)
  }

  all(): IterableIterator<KnownPeer> {
    return this.#peers.values()
  }

  /** The node is connected, speaks Halley and can be dialled at `addresses`. Returns whether it is new. */
  reached(id: NodeId, addresses: readonly string[], nowMs: number, source: Holder = NO_SOURCE): boolean {
    const known = this.#peers.get(id)
    if (known !== undefined) {
      known.addresses = addresses
      known.machine = machineOf(addresses)
      known.connected = true
      known.lastSeenMs = nowMs
      known.failingSinceMs = undefined
      return false
    }
    if (!this.#shares.hasRoomFor([source]) && !this.#makeRoom(source)) return false
    const peer = {
      id,
      position: nodePosition(id),
      source,
      release: this.#shares.take([source]),
      addresses,
      machine: machineOf(addresses),
      connected: true,
      lastSeenMs: nowMs,
      failingSinceMs: undefined
    }
    this.#peers.set(id, peer)
    return true
  }

  /** The last connection to the node is gone. */
  lost(id: NodeId, nowMs: number): void {
    const known = this.#peers.get(id)
    if (known === undefined) return
    known.connected = false
    known.lastSeenMs = nowMs
  }

  /** A dial to the node failed. Returns whether the node is now forgotten. */
  dialFailed(id: NodeId, nowMs: number): boolean {
    const known = this.#peers.get(id)
    if (known === undefined || known.connected) return false
    known.failingSinceMs ??= nowMs
    if (nowMs - known.failingSinceMs < this.#forgetAfterMs) return false
    return this.#forget(known)
  }

  remove(id: NodeId): void {
    const known = this.#peers.get(id)
    if (known !== undefined) this.#forget(known)
  }

  /** All nodes that can be homes, this one among them. */
  *homes(): Generator<{ readonly id: NodeId; readonly position: Uint8Array }> {
    if (this.hasSelf) yield { id: this.self, position: this.#selfPosition }
    yield* this.#peers.values()
  }

  /** The `count` homes nearest to a position. */
  nearest(position: Uint8Array, count: number): NodeId[] {
    return nearestTo(position, this.homes(), (peer) => peer.position, count).map((peer) => peer.id)
  }

  /** How many homes share at least the first `bits` bits with a position. */
  countWithin(position: Uint8Array, bits: number): number {
    let count = this.hasSelf && sharedPrefixBits(position, this.#selfPosition) >= bits ? 1 : 0
    for (const peer of this.#peers.values()) if (sharedPrefixBits(position, peer.position) >= bits) count++
    return count
  }

  #makeRoom(source: Holder): boolean {
    const all = [...this.#peers.values()]
    const own = all.filter((peer) => peer.source === source)
    let oldest: KnownPeer | undefined
    for (const peer of own.length > 0 ? own : all) {
      if (!peer.connected && (oldest === undefined || peer.lastSeenMs < oldest.lastSeenMs)) oldest = peer
    }
    return oldest !== undefined && this.#forget(oldest)
  }

  #forget({ id, release }: KnownPeer): boolean {
    release()
    return this.#peers.delete(id)
  }
}
