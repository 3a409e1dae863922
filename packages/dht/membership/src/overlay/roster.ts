// The roster lists the Halley nodes that this node knows. The nodes nearest to a key, which store
// its object, are chosen from it.
//
// A node that restarts must stay in the roster, otherwise its objects would move to other nodes and
// back. A node that is gone for good must be forgotten. These are the rules:
//
//   1. A node enters when it is connected, has answered a test read (network/src/peers/probe.ts),
//      and has reported where it can be dialled; or when it has reported that in answer to a
//      datagram, without a connection (it is then "sighted"). A visiting node (roles.ts) does not
//      enter, and a node that becomes one is forgotten at once.
//   2. A lost connection alone changes nothing: libp2p also closes connections because there are
//      too many.
//   3. A node is forgotten when its dials have failed for `forgetAfterMs`, counted from the first
//      failure. A dial that succeeds resets this. A node that has not been seen for ten times as
//      long is forgotten at the first failure.
//   4. If the roster is full, a new node replaces the one that has been disconnected for longest,
//      from a bucket of more than k nodes if there is one. If its address has used up its share
//      (../peers/shares.ts), it replaces only a node of that address.
//
// The current time is an argument of each method, so that tests need no clock.
import { LruMap } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { type Holder, NO_SOURCE, Shares } from '../peers/shares.ts'
import { BUCKET_SIZE, compareDistance, nearestTo, sharedPrefixBits } from './distance.ts'

export interface RosterInit {
  readonly self: NodeId
  readonly forgetAfterMs: number
  readonly positionOf: (id: NodeId) => Uint8Array
  /** A name that is the same for the nodes of one machine. */
  readonly machineOf?: (addresses: readonly string[]) => string
  readonly capacity?: number
  /** A node was dropped to make room, although it may still be a home. */
  readonly onEvicted?: (peer: KnownPeer) => void
  /** A node's entry is about to change. */
  readonly onChanged?: () => void
}

export interface KnownPeer {
  readonly id: NodeId
  readonly position: Uint8Array
  /** The peer's Kademlia bucket: how many leading bits it shares with this node. */
  readonly bucket: number
  /** The address that the node was first connected from, and the function that frees its slot. */
  readonly source: Holder
  readonly release: () => void
  addresses: readonly string[]
  /**
   * The address at which the peer has answered a datagram of this node, and the agent string (its
   * version) in its last answer. The network's peers/presence.ts sets both.
   */
  udpAddress?: string | undefined
  sightedAs?: string | undefined
  machine: string
  connected: boolean
  /**
   * What the peer said of itself when it entered: `empty` if it had no objects, `late` if it had
   * recently joined nodes that held copies (standing.ts). Undefined if it said neither. The caller
   * of `reached` sets this.
   */
  metAs: 'empty' | 'late' | undefined
  /** Whether the peer has ever answered a lookup of this node. */
  hasAnswered: boolean
  /** When the node was last connected or sighted, in milliseconds. */
  lastSeenMs: number
  /**
   * Whether the peer has "parted": it has no connection, but counts as up. Its last connection was
   * closed as idle, or it was sighted without one, and no dial has failed since. The network's
   * peers/presence.ts sets this.
   */
  hasParted: boolean
  /** Whether it has never been connected. */
  isOnlySighted: boolean
  /**
   * When dials to the peer began to fail, in milliseconds. Undefined if none has failed since it
   * was last reached.
   */
  failingSinceMs: number | undefined
}

/** This many nodes take about 4 MB, and finding the nearest among them takes less than 100 µs. */
const MAX_KNOWN_PEERS = 4096

const MAX_SILENT = 256

/**
 * A node that has been unseen for this multiple of `forgetAfterMs` is not merely restarting if a
 * dial fails.
 */
const LONG_UNSEEN = 10

export class Roster {
  readonly self: NodeId
  /** False while this node is a visiting node. */
  hasSelf = true
  /**
   * Nodes that are missing from the roster because they do not answer, and when they last failed.
   * This serves only objects that measure the network, which may ask such nodes too
   * (`Overlay.withSilent`).
   */
  readonly silent = new LruMap<NodeId, number>(MAX_SILENT)
  readonly #selfPosition: Uint8Array
  readonly #init: RosterInit
  readonly #shares: Shares
  readonly #peers = new Map<NodeId, KnownPeer>()

  constructor(init: RosterInit) {
    this.self = init.self
    this.#selfPosition = init.positionOf(init.self)
    this.#init = init
    this.#shares = new Shares(init.capacity ?? MAX_KNOWN_PEERS)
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

  /**
   * The node is connected, speaks Halley and can be dialled at `addresses`. Returns whether it is
   * new.
   */
  reached(
    id: NodeId,
    addresses: readonly string[],
    nowMs: number,
    source: Holder = NO_SOURCE
  ): boolean {
    const known = this.#peers.get(id)
    const machine = this.#init.machineOf?.(addresses) ?? id
    this.#init.onChanged?.()
    if (known !== undefined) {
      known.addresses = addresses
      known.machine = machine
      known.connected = true
      known.isOnlySighted = false
      known.lastSeenMs = nowMs
      known.failingSinceMs = undefined
      return false
    }
    this.silent.delete(id)
    if (!this.#shares.hasRoomFor([source]) && !this.#makeRoom(source)) return false
    const position = this.#init.positionOf(id)
    const peer = {
      id,
      position,
      bucket: sharedPrefixBits(position, this.#selfPosition),
      source,
      release: this.#shares.take([source]),
      addresses,
      machine,
      connected: true,
      metAs: undefined,
      hasParted: false,
      isOnlySighted: false,
      hasAnswered: false,
      lastSeenMs: nowMs,
      failingSinceMs: undefined
    }
    this.#peers.set(id, peer)
    return true
  }

  /** Like `reached`, for a node that has answered without a connection. */
  sighted(id: NodeId, addresses: readonly string[], nowMs: number, source?: Holder): boolean {
    const before = this.#peers.get(id)
    // Nothing has changed but the time, so `onChanged` is not called.
    if (before?.hasParted && !before.connected && before.addresses.join() === addresses.join()) {
      before.lastSeenMs = nowMs
      return false
    }
    const isOnlySighted = before?.isOnlySighted ?? true
    const isNew = this.reached(id, addresses, nowMs, source)
    const known = this.#peers.get(id)
    if (known !== undefined)
      Object.assign(known, { connected: false, hasParted: true, isOnlySighted })
    return isNew
  }

  /** The last connection to the node is gone. */
  lost(id: NodeId, nowMs: number): void {
    const known = this.#peers.get(id)
    if (known === undefined) return
    this.#init.onChanged?.()
    known.connected = false
    known.lastSeenMs = nowMs
  }

  /** A dial to the node failed. Returns whether the node is now forgotten. */
  dialFailed(id: NodeId, nowMs: number): boolean {
    const known = this.#peers.get(id)
    if (known === undefined || known.connected) return false
    const { forgetAfterMs } = this.#init
    this.#init.onChanged?.()
    known.failingSinceMs ??= nowMs
    const isGone =
      nowMs - known.failingSinceMs >= forgetAfterMs ||
      nowMs - known.lastSeenMs >= LONG_UNSEEN * forgetAfterMs
    if (isGone) this.silent.set(id, nowMs)
    return isGone && this.#forget(known)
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
    for (const peer of this.#peers.values())
      if (sharedPrefixBits(position, peer.position) >= bits) count++
    return count
  }

  /** How many homes are nearer to this node than a position is, itself among them. */
  countNearer(position: Uint8Array): number {
    let count = this.hasSelf ? 1 : 0
    for (const peer of this.#peers.values())
      if (compareDistance(this.#selfPosition, peer.position, position) < 0) count++
    return count
  }

  /** Drops a node by rule 4. Returns false if all nodes that could be dropped are connected. */
  #makeRoom(source: Holder): boolean {
    const all = [...this.#peers.values()]
    const own = all.filter((peer) => peer.source === source)
    const sizes: number[] = []
    for (const { bucket } of all) sizes[bucket] = (sizes[bucket] ?? 0) + 1
    const idle = (own.length > 0 ? own : all).filter((peer) => !peer.connected)
    const spare = idle.filter((peer) => sizes[peer.bucket]! > BUCKET_SIZE)
    let oldest: KnownPeer | undefined
    for (const peer of spare.length > 0 ? spare : idle)
      if (oldest === undefined || peer.lastSeenMs < oldest.lastSeenMs) oldest = peer
    if (oldest === undefined) return false
    this.#forget(oldest)
    this.#init.onEvicted?.(oldest)
    return true
  }

  #forget({ id, release }: KnownPeer): boolean {
    this.#init.onChanged?.()
    release()
    return this.#peers.delete(id)
  }
}
