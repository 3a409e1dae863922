// The overlay: finds the nodes that are nearest to a key by Kademlia's XOR distance. Those nodes store the key's object.
//
// Usually no message is needed. The answer comes from the roster, the list of known nodes (peers/roster.ts). It is exact if this node
// knows every node in a region of the key space around the key (regions.ts):
//
//     closest('greeting', 3) → position 6a…; region 6 (4 bits), known for 20 s, 9 nodes inside → answer from the roster
//
//   - Unknown region: a lookup through kad-dht finds the nodes near the key. This node then connects to them, because only nodes that can
//     be dialled and speak Halley enter the roster. After that the region is known.
//   - Stale region: the roster answers at once, and the region is renewed in the background. Three nodes near the position are asked whom
//     they know there, which is much cheaper than a lookup. A lookup follows only if one of them names an unknown node.
//
// A node that joins the network looks up its own position. So it becomes known to its neighbours, and these are the nodes that will be
// asked for the keys around it. Its lookup finds no visitor (cluster/roles.ts), so a visitor has to keep looking for new nodes.
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { AbortOptions, Libp2p, PeerId } from '@libp2p/interface'
import type { KadDHT } from '@libp2p/kad-dht'
import { peerIdFromString } from '@libp2p/peer-id'
import type { NetworkTuning } from '../options.ts'
import type { Roster } from '../peers/roster.ts'
import type { NodeId } from '../port.ts'
import { BUCKET_SIZE, peerTimeoutMs } from '../protocol.ts'
import type { AskNearest } from './kad-dht.ts'
import { LookupProgress } from './lookup.ts'
import { compareDistance, keyPosition, nodePosition, sharedPrefixBits } from './nearest.ts'
import { type Freshness, Regions } from './regions.ts'

/** The limit on concurrent lookups. Others wait in a queue. */
const MAX_LOOKUPS = 4
/** The limit on concurrent lookups that renew stale regions, so that they do not delay the lookups that a caller waits for. */
const BACKGROUND_LOOKUPS = 2
/** This many of the nearest nodes must be exact. The rest are the best that are known: a lookup is not sure about them either. */
const EXACT = BUCKET_SIZE / 2
/** One call of `closest` waits for at most this many lookups. */
const LOOKUPS_PER_CALL = 4
/** The limit on lookups that run or wait. Beyond that a caller gets an answer from the roster at once. */
const MAX_WAITING = 1_000

/** This many nodes must agree that there is no unknown node in a stale region. */
const CONFIRMATIONS = 3
/** Unreachable nodes that other nodes still return: how many are remembered, and for how many refresh intervals. */
const MAX_UNREACHABLE = 1_000
const UNREACHABLE_REFRESHES = 2
/** The pauses before further dials of such a node. They are few, because a hostile peer can name any address. */
const REACH_AGAIN_MS = [1_000, 4_000, 16_000]

/** When a node that joined looks itself up again, in milliseconds after joining. */
const JOIN_AGAIN_MS = [1_000, 4_000, 16_000]

/** kad-dht delays queries until its first self-query has run. It does not delay self-queries, so ours are marked as such. */
const WITHOUT_DELAY = { isSelfQuery: true }

export interface Contact {
  /** The connected Halley nodes. */
  connected(): readonly NodeId[]
  /** Whether a connected node is a visitor. */
  isVisitor(id: NodeId): boolean
  /** Resolves when the peer is connected and identified. Rejects if that fails. */
  reach(peer: PeerId, options: AbortOptions): Promise<void>
}

export class Overlay {
  readonly #dht: KadDHT
  readonly #libp2p: Libp2p
  readonly #roster: Roster
  readonly #regions: Regions
  readonly #contact: Contact
  readonly #ask: AskNearest
  readonly #tuning: NetworkTuning
  readonly #nowMs: () => number
  readonly #stopping = new AbortController()
  /** Lookups that run or wait, by key in base64, so that two callers share the same one. */
  readonly #lookups = new Map<string, Promise<boolean>>()
  /** Starts the lookups that wait, in order. */
  readonly #waiting: (() => void)[] = []
  /** How many lookups run. */
  #active = 0
  /** Nodes that a lookup has found but that could not be reached, and when that was. */
  readonly #unreachableAt = new Map<NodeId, number>()
  readonly #joinTimers: NodeJS.Timeout[] = []

  /** @param nowMs the monotonic clock; tests replace it */
  constructor(
    libp2p: Libp2p,
    dht: KadDHT,
    roster: Roster,
    contact: Contact,
    ask: AskNearest,
    tuning: NetworkTuning,
    nowMs: () => number = steadyMs
  ) {
    this.#nowMs = nowMs
    this.#ask = ask
    this.#libp2p = libp2p
    this.#dht = dht
    this.#roster = roster
    this.#contact = contact
    this.#tuning = tuning
    this.#regions = new Regions(tuning.refreshMs)
  }

  async closest(key: string, count: number, isFull = false): Promise<NodeId[]> {
    const position = keyPosition(key)
    const exact = Math.min(count, EXACT)
    const freshness = this.#freshness(position, exact)
    // If only visitors and non-Halley peers are connected, kad-dht would wait for a usable node until its timeout.
    if ((isFull || freshness !== 'fresh') && this.#hasSomebodyToAsk) {
      if (isFull) await this.#lookup(Buffer.from(key, 'utf8'), position, () => true, true)
      else if (freshness === 'none') await this.#lookupUntilKnown(key, position, exact)
      // One lookup renews a region for all its keys, so a few in the background are enough.
      else if (this.#lookups.size < BACKGROUND_LOOKUPS) void this.#lookupNear(key, position, exact)
    }
    return this.#roster.nearest(position, count)
  }

  /** A node entered the roster. Unless a lookup found it, other new nodes may have joined with it, so its regions become stale. */
  onNewNode(id: NodeId): void {
    if (this.#lookups.size === 0) this.#regions.markStale(nodePosition(id), this.#nowMs())
  }

  /**
   * Makes this node and its neighbours known to each other, by a lookup of its own position. Resolves after that. The lookup is repeated a
   * few times later, because nodes that join at the same moment are not in anybody's routing table yet.
   */
  async join(): Promise<void> {
    this.#regions.clear()
    for (const timer of this.#joinTimers.splice(0)) clearTimeout(timer)
    for (const delayMs of JOIN_AGAIN_MS) {
      this.#joinTimers.push(setTimeout(() => void this.lookAround(), delayMs).unref())
    }
    await this.#askVisitors()
    await this.#lookupSelf(true)
  }

  /** Finds the nodes that have joined near this one without telling it. */
  async lookAround(): Promise<void> {
    await this.#askVisitors()
    await this.#lookupSelf(false)
  }

  stop(): void {
    this.#stopping.abort()
    for (const timer of this.#joinTimers) clearTimeout(timer)
    for (const start of this.#waiting.splice(0)) start()
  }

  get #hasSomebodyToAsk(): boolean {
    return this.#contact.connected().some((id) => !this.#contact.isVisitor(id))
  }

  // Visitors are in no routing table. A node that is connected to nobody else asks them directly.
  async #askVisitors(): Promise<void> {
    const connected = this.#contact.connected()
    if (this.#hasSomebodyToAsk) return
    const own = this.#libp2p.peerId.toMultihash().bytes
    await this.#withTimeout(async (signal) => {
      const answers = await Promise.all(
        connected.slice(0, CONFIRMATIONS).map((peer) => this.#ask(peer, own, signal))
      )
      const named = new Set(answers.flatMap((ids) => ids ?? []))
      await Promise.all([...named].map((id) => this.#reach(peerIdFromString(id), signal)))
    })
  }

  // The first must be a full lookup, which announces this node. Later ones only need to ask the neighbours for new nodes.
  async #lookupSelf(isFirst: boolean): Promise<void> {
    if (!this.#hasSomebodyToAsk) return
    await this.#lookup(
      this.#libp2p.peerId.toMultihash().bytes,
      nodePosition(this.#roster.self),
      () => true,
      isFirst
    )
  }

  // Runs lookups near the key until its nearest nodes are known. Usually the lookup of the key itself is enough.
  async #lookupUntilKnown(key: string, position: Uint8Array, exact: number): Promise<void> {
    for (let left = LOOKUPS_PER_CALL; left > 0; left--) {
      const wasFresh = this.#regions.isFresh(position, this.#nowMs())
      const wasMade = await this.#lookupNear(key, position, exact)
      if ((wasMade && !wasFresh) || this.#freshness(position, exact) !== 'none') return
    }
  }

  // Looks up the key. If the region around the key is known but has too few nodes, looks up a position in the unknown part next to it
  // instead.
  #lookupNear(key: string, position: Uint8Array, exact: number): Promise<boolean> {
    const now = this.#nowMs()
    const target = this.#regions.gap(position, now) ?? { bytes: Buffer.from(key, 'utf8'), position }
    const isKeyAgain = target.position === position && this.#regions.isFresh(position, now)
    const isDone = (): boolean => !isKeyAgain && this.#regions.isFresh(target.position, this.#nowMs())
    return this.#lookup(
      target.bytes,
      target.position,
      () => this.#freshness(position, exact) !== 'fresh' && !isDone()
    )
  }

  #freshness(position: Uint8Array, count: number): Freshness {
    return this.#regions.freshness(
      position,
      count,
      (bits) => this.#roster.countWithin(position, bits),
      this.#nowMs()
    )
  }

  /**
   * Queues a lookup, and resolves to whether it was performed. Never rejects.
   * @param isNeeded checked when the lookup leaves the queue, because an earlier one may have made it unnecessary
   * @param isFull forces a full lookup, even if the neighbours report no new nodes
   */
  #lookup(key: Uint8Array, position: Uint8Array, isNeeded: () => boolean, isFull = false): Promise<boolean> {
    const name = Buffer.from(key).toString('base64')
    let lookup = this.#lookups.get(name)
    if (lookup === undefined) {
      if (this.#lookups.size >= MAX_WAITING) return Promise.resolve(false)
      lookup = this.#acquireSlot()
        .then(async () => {
          if (!isNeeded()) return false
          if (isFull || !(await this.#withTimeout((signal) => this.#isUnchanged(key, position, signal))))
            await this.#withTimeout((signal) => this.#fullLookup(key, position, signal))
          return true
        })
        .catch((error: unknown) => {
          this.#libp2p.logger.forComponent('halley:overlay')('lookup failed - %e', error)
          return true
        })
        .finally(() => this.#releaseSlot(name))
      this.#lookups.set(name, lookup)
    }
    return lookup
  }

  // Not `AbortSignal.any`: Node.js never frees such a signal if it has a timeout and is combined once more, as in `#fullLookup`.
  async #withTimeout<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const limit = new AbortController()
    const abort = (): void => limit.abort()
    if (this.#stopping.signal.aborted) abort()
    this.#stopping.signal.addEventListener('abort', abort)
    // Queries may outlast the work, so the timer is not cleared.
    setTimeout(abort, this.#tuning.lookupTimeoutMs).unref()
    try {
      return await work(limit.signal)
    } finally {
      this.#stopping.signal.removeEventListener('abort', abort)
    }
  }

  // Asks the nodes nearest to the position whether they know any node there that this node does not. If not, the region is as well known as
  // after a lookup. A new node announces itself to all nodes of its region, so at least one of those asked has to be in the region.
  async #isUnchanged(key: Uint8Array, position: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const { self } = this.#roster
    const near = this.#roster.nearest(position, BUCKET_SIZE + 1).filter((id) => id !== self)
    near.splice(BUCKET_SIZE)
    const witnesses = near.filter((id) => this.#isConnected(id)).slice(0, CONFIRMATIONS)
    const bits = knownBits(position, near)
    if (witnesses.length < CONFIRMATIONS) return false
    // In a small network a lookup asks every node. It is worth that if they are few, or if it has to dial some.
    const isSmall = bits === 0
    if (isSmall && (near.length <= 2 * CONFIRMATIONS || !near.every((id) => this.#isConnected(id))))
      return false
    if (sharedPrefixBits(position, nodePosition(witnesses[0]!)) < bits) return false
    const answers = await Promise.all(witnesses.map((peer) => this.#ask(peer, key, signal)))
    const isNew = (id: NodeId): boolean =>
      id !== self &&
      !this.#roster.has(id) &&
      !this.#isUnreachable(id) &&
      (isSmall || compareDistance(position, nodePosition(id), nodePosition(near[BUCKET_SIZE / 2 - 1]!)) < 0)
    if (signal.aborted || answers.some((ids) => ids === undefined || ids.some(isNew))) return false
    this.#regions.add(position, bits, this.#nowMs())
    return true
  }

  async #fullLookup(key: Uint8Array, position: Uint8Array, signal: AbortSignal): Promise<void> {
    const peers = new Map<NodeId, PeerId>()
    const progress = new LookupProgress(position, this.#roster.self)
    const idOf = (peer: PeerId): NodeId => {
      const id = peer.toString()
      peers.set(id, peer)
      return id
    }
    for await (const event of this.#dht.getClosestPeers(key, { ...WITHOUT_DELAY, signal })) {
      if (event.name === 'SEND_QUERY') progress.discovered(idOf(event.to))
      if (event.name === 'QUERY_ERROR') progress.failed(idOf(event.from))
      if (event.name !== 'PEER_RESPONSE') continue
      progress.answered(idOf(event.from))
      for (const { id } of event.closer) progress.discovered(idOf(id))
      if (progress.isOver()) break
    }
    const near = progress.nearest()
    const late = AbortSignal.timeout(peerTimeoutMs(this.#tuning.lookupTimeoutMs))
    const inTime = AbortSignal.any([signal, late])
    const reached = await Promise.all(
      near.map(
        (id) => this.#isConnected(id) || (!progress.hasFailed(id) && this.#reach(peers.get(id)!, inTime))
      )
    )
    if (signal.aborted || !reached.includes(true)) return
    for (const [at, id] of near.entries()) if (!reached[at]) this.#noteUnreachable(peers.get(id)!)
    this.#regions.add(position, knownBits(position, near), this.#nowMs())
  }

  #isConnected(id: NodeId): boolean {
    return this.#roster.get(id)?.connected === true
  }

  async #reach(peer: PeerId, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#contact.reach(peer, { signal })
      return true
    } catch {
      // Other nodes may still return a node that has left. The roster has its own rule for forgetting it.
      return false
    }
  }

  #noteUnreachable(peer: PeerId): void {
    const id = peer.toString()
    if (!this.#isUnreachable(id)) void this.#reachLater(peer)
    if (this.#unreachableAt.size >= MAX_UNREACHABLE) this.#unreachableAt.clear()
    this.#unreachableAt.set(id, this.#nowMs())
  }

  // A first dial may fail because a machine is busy, or a relay is not ready. Without the node, this one would take other nodes for the
  // homes of some keys than everybody else does, and miss their writes. Nodes of the roster are redialled anyway (peers/redialer.ts).
  async #reachLater(peer: PeerId): Promise<void> {
    for (const delayMs of REACH_AGAIN_MS) {
      await pause(delayMs, undefined, { ref: false })
      if (this.#stopping.signal.aborted || this.#roster.has(peer.toString())) return
      if (await this.#withTimeout((signal) => this.#reach(peer, signal))) return
    }
  }

  #isUnreachable(id: NodeId): boolean {
    const at = this.#unreachableAt.get(id)
    return at !== undefined && this.#nowMs() - at < UNREACHABLE_REFRESHES * this.#tuning.refreshMs
  }

  #acquireSlot(): Promise<void> {
    if (this.#active < MAX_LOOKUPS) {
      this.#active++
      return Promise.resolve()
    }
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  #releaseSlot(name: string): void {
    this.#lookups.delete(name)
    const next = this.#waiting.shift()
    if (next === undefined) this.#active--
    else next()
  }
}

/**
 * The length of the prefix of the region that is known after a lookup has found the nodes `near`; 0 if that is the whole space. Kademlia's
 * lookups are reliable for the nearest nodes, less so for the last of the k, so only the nearer half counts.
 */
export function knownBits(position: Uint8Array, near: readonly NodeId[]): number {
  if (near.length < BUCKET_SIZE) return 0
  const positions = near.map(nodePosition).sort((a, b) => compareDistance(position, a, b))
  return sharedPrefixBits(position, positions[BUCKET_SIZE / 2 - 1]!) + 1
}
