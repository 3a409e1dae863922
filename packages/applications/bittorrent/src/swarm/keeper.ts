// The store of swarms for the Mainline DHT, and for a tracker object that keeps its peers
// (../swarms.ts). A swarm is the set of peers of one torrent, and a peer joins it by an
// announcement. The peers are stored in Halley objects (swarm.aso.js), so every gateway can answer
// for every swarm. This module is a cache in front of those objects:
//
//   announcement ──► writes.ts collects a batch ──► puts.ts writes it ──────────────► object
//   request      ◄── cache.ts, about a second old ◄── reads.ts refreshes the cache ◄───┘
//
// A peer's announcement is stored in one of two ways. `announce` resolves when its put is durable.
// `defer` returns at once, and leaves the put for later, so that a busy gateway can still answer in
// time.
//
// A swarm begins as one object, its root, and splits into branches when that is full (swarm.ts). A
// view is the cached answer of one object.

import { TokenBucket } from '@halley/basics'
import { steadyMs, wallMs } from '@halley/clock'
import { type Endpoint, type Family, familyOf } from '@halley/mainline'
import type { HalleyNode } from 'halley'
import { within } from '../busy.ts'
import { clientOf } from '../choice/chooser.ts'
import type { TrackerCode } from '../choice/tracker-object.ts'
import { BittorrentCounts } from '../counts.ts'
import { type BittorrentError, isOutage, swarmError } from '../errors.ts'
import type { Load } from '../load/backlog.ts'
import type {
  Announcement,
  FoundPeers,
  PeerQuery,
  SwarmCounts,
  SwarmPeer,
  Swarms
} from '../swarms.ts'
import { SwarmCache } from './cache.ts'
import {
  CALM_RATE,
  COUNTS_MS,
  SILENT_MS,
  VIEW_MS,
  VIEW_PEERS,
  VIEW_STALE_MS,
  VIEW_WAIT_MS
} from './limits.ts'
import { AddressPlaces } from './places.ts'
import { ObjectPuts } from './puts.ts'
import { ObjectReads } from './reads.ts'
import { type KnownPeer, knownPeer, mark, recordOf, type View } from './record.ts'
import { Reports } from './reports.ts'
import type { ChecksumOf } from './shortcuts.ts'
import { interleave, rootKey, Swarm, type SwarmObject, sumCounts } from './swarm.ts'
import { type Write, Writes } from './writes.ts'

export interface KeeperOptions {
  /** Code of the object that holds a swarm, for swarms that are announced for the first time. */
  readonly code: string
  /**
   * What the code declares, if it is the operator's tracker object. Clients are then offered only
   * the peers that this code returns.
   */
  readonly declared?: Pick<TrackerCode, 'perClient' | 'probe'>
  /**
   * Caches all peers of each object, as candidates for a chooser. Default: only those that it
   * offers.
   */
  readonly cachesAll?: boolean
  /**
   * How many peers of one public address a swarm keeps (../address-limit.ts). Default: no limit.
   */
  readonly peersPerAddress?: number
  /**
   * Lets a busy gateway skip the gets of swarms that do not exist or have not changed
   * (shortcuts.ts). Default: no get is skipped.
   */
  readonly checksumOf?: ChecksumOf
  /** Called with each get and put that fails. */
  readonly onError?: (error: BittorrentError) => void
  /** Beginning of the objects' keys. Default: `bittorrent/`. */
  readonly prefix?: string
  /** Milliseconds since 1970, for the records of peers. Default: the wall clock. */
  readonly now?: () => number
  /**
   * Milliseconds for waits and ages. Default: `now` if it is given, otherwise the monotonic clock.
   */
  readonly steady?: () => number
  /** Default: gets and puts wait for as long as it takes. */
  readonly load?: Load
  /** Counters to increase. Default: none. */
  readonly counts?: BittorrentCounts
}

export type KeeperNode = Pick<HalleyNode, 'put' | 'get' | 'coordinates'>

/** A peer that is joining a swarm. */
interface Join {
  /** The object that is to store the peer. */
  readonly object: SwarmObject
  readonly peer: KnownPeer
  readonly write: Write
  /** Updates the cache after a put of the write. */
  afterPut(error?: unknown): void
}

/** The write that removes a peer. */
const GONE: Write = { record: undefined }

export class SwarmKeeper implements Swarms {
  readonly timing: Swarms['timing']
  readonly isChosen: boolean
  readonly isPerClient: boolean
  /** The beginning of the objects' keys. */
  readonly prefix: string
  readonly #node: KeeperNode
  readonly #wall: () => number
  readonly #now: () => number
  readonly #counts: BittorrentCounts
  readonly #cache: SwarmCache
  readonly #places: AddressPlaces
  readonly #completions = new Reports()
  readonly #writes: Writes<SwarmObject>
  readonly #reads: ObjectReads
  readonly #checksumOf: KeeperOptions['checksumOf']
  /** While this has tokens, the gateway counts as lightly loaded, and skips no get. */
  readonly #getAllowance = new TokenBucket(CALM_RATE)

  constructor(node: KeeperNode, options: KeeperOptions) {
    const {
      code,
      declared,
      load,
      checksumOf,
      prefix = 'bittorrent/',
      now,
      steady = now ?? steadyMs
    } = options
    this.isChosen = declared !== undefined
    this.isPerClient = declared?.perClient === true
    if (this.isPerClient) this.timing = declared?.probe ? 'probe' : 'cheap'
    this.#node = node
    this.prefix = prefix
    this.#wall = now ?? wallMs
    this.#now = steady
    this.#counts = options.counts ?? new BittorrentCounts()
    this.#checksumOf = checksumOf
    this.#cache = new SwarmCache(prefix)
    this.#places = new AddressPlaces(options.peersPerAddress)

    const failure = (key: string, cause: unknown): BittorrentError => {
      const error = swarmError(key, cause)
      options.onError?.(error)
      return error
    }
    this.#reads = new ObjectReads({
      node,
      load,
      now: steady,
      update: this.#cacheView.bind(this),
      failure,
      checksumOf,
      cachesAll: options.cachesAll === true
    })
    const puts = new ObjectPuts({
      node,
      code,
      isOperatorsCode: this.isChosen,
      reads: this.#reads,
      counts: this.#counts,
      failure,
      now: steady,
      requeue: (object, name, write) => this.#writes.add(object, name, write)
    })
    this.#writes = new Writes((object, batch) => puts.put(object, batch), steady, load)
  }

  // ── announcements ──

  /** @throws BittorrentError SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE */
  async announce(infoHash: Uint8Array, address: Endpoint, what: Announcement): Promise<void> {
    const swarm = this.#swarm(infoHash, familyOf(address.ip))
    if (what.event === 'stopped') return this.#remove(swarm, knownPeer(address, false))
    const { object, peer, write, afterPut } = this.#prepareJoin(swarm, address, what)
    try {
      const added = this.#writes.add(object, peer.name, write)
      const displaced = this.#places.take(swarm, address)
      await Promise.all([added, displaced && this.#remove(swarm, displaced, write.retryUntil)])
    } catch (error) {
      afterPut(error)
      throw error
    }
    afterPut()
  }

  /**
   * Adds a peer with a later put (writes.ts). Ask `canDefer` first.
   * @param onPut is told the outcome of each attempt
   */
  defer(
    infoHash: Uint8Array,
    address: Endpoint,
    what: Announcement,
    onPut: (error?: unknown) => void
  ): void {
    const swarm = this.#swarm(infoHash, familyOf(address.ip))
    const { object, peer, write, afterPut } = this.#prepareJoin(swarm, address, what)
    const report = (error?: unknown) => {
      afterPut(error)
      onPut(error)
    }
    void this.#writes.add(object, peer.name, { ...write, onPut: report })
    const displaced = this.#places.take(swarm, address)
    if (displaced === undefined) return
    // The peer has taken the place of an older one of its address (places.ts). The removal of that
    // one is deferred too.
    const removal = {
      ...GONE,
      retryUntil: write.retryUntil,
      onPut: () => swarm.announced(displaced, true, this.#now())
    }
    for (const to of swarm.objectsOf(displaced)) void this.#writes.add(to, displaced.name, removal)
  }

  /** Whether any announcement is deferred. */
  get hasDeferred(): boolean {
    return this.#writes.hasDeferred
  }

  /** Whether the queue has room to defer this announcement. */
  canDefer(infoHash: Uint8Array, peer: Endpoint): boolean {
    const cached = this.#cache.peek(infoHash, familyOf(peer.ip))
    return this.#writes.canDefer(cached?.objectsOf(knownPeer(peer, false)).at(-1))
  }

  /**
   * Drops the deferred announcements of refused torrents. Otherwise their peers would reappear when
   * the torrent is admitted again.
   */
  dropRefused(admits: (infoHash: Uint8Array) => boolean): void {
    this.#writes.dropDeferred(({ swarm }) => !admits(swarm.infoHash))
  }

  /**
   * Removes all peers of a swarm.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED
   */
  async end(infoHash: Uint8Array): Promise<void> {
    for (const family of [4, 6] as const) {
      const swarm = this.#swarm(infoHash, family)
      // A maximum age of -1 reads the root, however fresh its view is.
      await this.#reads.refreshAll(swarm, -1, COUNTS_MS)
      for (const object of swarm.objects()) {
        const peers = await this.#reads.allPeers(object)
        await Promise.all(peers.map(({ name }) => this.#writes.add(object, name, GONE)))
      }
      this.#cache.drop(swarm)
    }
  }

  /** Resolves when every announcement is durable or has failed. Deferred ones are dropped. */
  async settle(): Promise<void> {
    await this.#writes.settle()
  }

  #prepareJoin(swarm: Swarm, address: Endpoint, what: Announcement): Join {
    const { event, seed = event === 'completed', client, rttMs } = what
    const peer = knownPeer(address, seed)
    const record = recordOf(peer, this.#wall(), this.#node.coordinates(), rttMs)
    if (what.seed === undefined && event !== 'completed') mark(record, 'seedUnknown')
    // A completed download is counted only once for each client.
    const clientNames = event === 'completed' ? namesOfClient(swarm, peer.name, client) : []
    const hasCompleted =
      event === 'completed' && this.#completions.isFirst(clientNames, this.#now())
    const retryUntil = what.isPublic ? this.#now() + SILENT_MS : undefined
    const object = swarm.objectsOf(peer).at(-1) as SwarmObject
    const afterPut = (error?: unknown) => {
      if (error !== undefined && hasCompleted) this.#completions.forget(clientNames)
      // During an outage, the queue keeps retrying the announcements of the DHT (writes.ts), so
      // their peers can be offered already.
      const isRetried = what.isPublic && isOutage(error) && error.code === 'SWARM_UNREACHABLE'
      if (error === undefined || isRetried) this.#offer(swarm, peer)
    }
    return { object, peer, write: { record, hasCompleted, retryUntil }, afterPut }
  }

  /** Tells the cache about a peer that has joined, so that other clients can get it. */
  #offer(swarm: Swarm, peer: KnownPeer): void {
    // While its put was waiting, later peers of the same address may have displaced this one.
    if (this.#places.isDisplaced(swarm, peer)) return
    // An operator's code chooses which peers are offered, so only its next view can add this one.
    if (this.isChosen) swarm.proposed(peer)
    else swarm.announced(peer, false, this.#now())
  }

  /**
   * Removes the peer from every object that may have it, including those that stored it before the
   * swarm was split.
   */
  async #remove(swarm: Swarm, peer: KnownPeer, retryUntil?: number): Promise<void> {
    const puts = swarm
      .objectsOf(peer)
      .map((to) => this.#writes.add(to, peer.name, { ...GONE, retryUntil }))
    await Promise.all(puts).finally(() => swarm.announced(peer, true, this.#now()))
  }

  // ── requests for peers ──

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): FoundPeers {
    const cached = this.#cache.peek(infoHash, want.family)
    if (this.#skipsGet(cached, infoHash, want.family)) {
      if (cached === undefined) return []
      // The own copy is unchanged, so the view counts as read just now.
      cached.root.viewedAt = this.#now()
    }
    // A lookup for the other IP version does not make a swarm count in the metrics, unless the
    // swarm has been used for its own sake before (`Swarm.isIncidental`).
    const isIncidental =
      this.isChosen && want.family !== familyOf(requester.ip) && cached?.isIncidental !== false
    const swarm = this.#swarm(infoHash, want.family, isIncidental)
    if (this.isPerClient) return this.#askFor(swarm, requester, want)
    // The client waits if the view is stale, or if it may lack a peer that has just joined here.
    const age = this.#now() - swarm.root.viewedAt
    const mustWait = age > VIEW_STALE_MS || swarm.hasNewcomer || swarm.catchingUp !== undefined
    if (mustWait)
      return this.#awaitRefresh(swarm, requester.ip).then(() => swarm.pick(requester, want))
    // This client gets the cached peers, so a failure of the refresh does not concern it.
    if (age > VIEW_MS) this.#reads.refresh(swarm, requester.ip).catch(() => {})
    return swarm.pick(requester, want)
  }

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  async scrape(infoHash: Uint8Array, ip?: string): Promise<SwarmCounts> {
    const swarms = ([4, 6] as const).map((family) => this.#swarm(infoHash, family))
    await Promise.all(swarms.map((swarm) => this.#reads.refreshAll(swarm, VIEW_MS, COUNTS_MS, ip)))
    return sumCounts(swarms.map(({ counts }) => counts))
  }

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  async allPeers(infoHash: Uint8Array, family: Family, max: number): Promise<readonly SwarmPeer[]> {
    const swarm = this.#swarm(infoHash, family)
    await this.#reads.refresh(swarm)
    if (swarm.cached === 0) return []
    const all = new Map<string, SwarmPeer>()
    for (const object of swarm.objects()) {
      if (all.size >= max) break
      for (const peer of await this.#reads.allPeers(object)) all.set(peer.name, peer)
    }
    return [...all.values()]
  }

  /** The cached counts. They are not refreshed. */
  counts(infoHash: Uint8Array, family: Family): SwarmCounts {
    return this.#swarm(infoHash, family).counts
  }

  sample(max: number): readonly Uint8Array[] {
    const hashes = new Map<string, Uint8Array>()
    const now = this.#now()
    for (const { name, infoHash, cached, hasNewcomer, usedAt, isPublic } of this.#cache.values()) {
      if (hashes.size >= max) break
      const hasPeers = cached > 0 || hasNewcomer
      // A name begins with the family. Without it, the two swarms of a torrent count once.
      if (isPublic && hasPeers && now - usedAt < SILENT_MS) hashes.set(name.slice(1), infoHash)
    }
    return [...hashes.values()]
  }

  /** Number of swarms and peers in the cache. */
  get remembered(): { readonly swarms: number; readonly peers: number } {
    return this.#cache.size
  }

  /**
   * Whether to skip a get that is due, because the node's own copy shows that the swarm has not
   * changed or does not exist. That copy may lag, so only a busy gateway skips gets.
   */
  #skipsGet(swarm: Swarm | undefined, infoHash: Uint8Array, family: Family): boolean {
    if (this.#checksumOf === undefined) return false
    const now = this.#now()
    if (swarm !== undefined) {
      const isDue = now - swarm.root.viewedAt > VIEW_MS && swarm.refreshing === undefined
      // The get of a large swarm is never skipped, because each one returns other peers.
      if (!isDue || swarm.cached >= VIEW_PEERS || swarm.root.branches.length > 0) return false
    }
    if (this.#getAllowance.take(now)) return false
    const storedChecksum = this.#checksumOf(rootKey(this.prefix, infoHash, family))
    // A checksum is undefined if only a get can tell, and null if the object does not exist
    // (shortcuts.ts).
    if (storedChecksum === undefined) return false
    if (swarm === undefined) return storedChecksum === null
    return storedChecksum === swarm.root.checksum
  }

  /**
   * Finds peers with a tracker object that chooses for each client. It asks the root object, and
   * one random branch of each level if the swarm has split.
   */
  async #askFor(swarm: Swarm, requester: Endpoint, want: PeerQuery): Promise<SwarmPeer[]> {
    const payload = { most: want.max, client: { ...clientOf(requester, want) } }
    const lists: KnownPeer[][] = []
    let object: SwarmObject | undefined = swarm.root
    while (object !== undefined) {
      const view = await this.#reads.view(object, payload, requester.ip)
      this.#cacheView(object, view, this.#now())
      lists.push(
        payload.client.seed ? [...view.leechers, ...view.seeds] : [...view.seeds, ...view.leechers]
      )
      object = object.branches[Math.floor(Math.random() * object.branches.length)]
    }
    return interleave(lists)
      .filter(({ ip, port }) => ip !== requester.ip || port !== requester.port)
      .slice(0, want.max)
  }

  /**
   * Waits until the swarm's objects have been read again. During an outage, the cached peers are
   * served instead, if there are any.
   */
  async #awaitRefresh(swarm: Swarm, ip: string): Promise<void> {
    const refreshed = this.#reads.catchUp(swarm, ip)
    try {
      await (swarm.cached > 0 ? within(VIEW_WAIT_MS, refreshed) : refreshed)
    } catch (error) {
      if (!isOutage(error) || swarm.cached === 0) throw error
    }
  }

  // ── the operator's views ──

  /** The number of peers in the cached swarms, of which the cache holds only some. */
  get peersOfCached(): number {
    let sum = 0
    for (const { size } of this.#cache.values()) sum += size
    return sum
  }

  /** The info-hashes of the largest cached swarms. */
  busiestCached(count: number): Buffer[] {
    const swarms = Array.from(this.#cache.values(), ({ infoHash, size }) => ({ infoHash, size }))
    const largest = swarms.filter(({ size }) => size > 0).sort((a, b) => b.size - a.size)
    return largest.slice(0, count).map(({ infoHash }) => Buffer.from(infoHash))
  }

  /** The swarm whose first object has this key, if there is one. */
  rootAt(key: string): { readonly infoHash: Buffer; readonly family: Family } | undefined {
    const [, prefix, family, hex = ''] = /^(.*)([46])\/([\da-f]{40})$/.exec(key) ?? []
    if (prefix !== this.prefix) return undefined
    return { infoHash: Buffer.from(hex, 'hex'), family: Number(family) as Family }
  }

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE */
  async readCounts(infoHash: Uint8Array): Promise<Record<Family, SwarmCounts>> {
    const countsOf = async (family: Family) => {
      const views = await this.#reads.uncached(new Swarm('', infoHash, family, this.prefix), 'some')
      return sumCounts(views.map(({ counts }) => counts))
    }
    return { 4: await countsOf(4), 6: await countsOf(6) }
  }

  /**
   * A peer of a split swarm may occur twice.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  async readPeers(infoHash: Uint8Array): Promise<SwarmPeer[]> {
    const viewsOf = (family: Family) =>
      this.#reads.uncached(new Swarm('', infoHash, family, this.prefix), 'all')
    const views = [...(await viewsOf(4)), ...(await viewsOf(6))]
    return views.flatMap(({ seeds, leechers }) => [...seeds, ...leechers])
  }

  // ── the cache ──

  #swarm(infoHash: Uint8Array, family: Family, isIncidental = false): Swarm {
    const swarm = this.#cache.use(infoHash, family, this.#now())
    swarm.isIncidental = isIncidental
    return swarm
  }

  /** Caches the answer of one object. @param askedAt when its get began */
  #cacheView(object: SwarmObject, view: View, askedAt: number): void {
    this.#counts.add('swarmLooks')
    object.swarm.update(object, view, askedAt)
    this.#cache.recount(object.swarm)
  }
}

/** The names that identify a client in a swarm, across IPv4 and IPv6. */
function namesOfClient({ infoHash }: Swarm, address: string, client: string | undefined): string[] {
  const hash = Buffer.from(infoHash).toString('latin1')
  return [hash + address, ...(client === undefined ? [] : [hash + client])]
}
