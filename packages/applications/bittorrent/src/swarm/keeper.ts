// The store of swarms for the Mainline DHT, and for a tracker object that keeps its peers (../swarms.ts). A swarm is the set of peers of one torrent, and a peer joins it
// by an announcement. The peers are stored in Halley objects (swarm.aso.js), so every gateway can answer for every swarm. This module is a
// cache in front of those objects:
//
//   announcements   are collected into batches, each written with one put (writes.ts)
//   requests        are answered from the cache (swarm.ts), which is about a second old at most; reads.ts refreshes it
//
// A peer's announcement is stored in one of two ways. `announce` resolves when its put is durable. `defer` returns at once, and leaves the put for
// later, so that a busy gateway can still answer in time.

import { steadyMs, wallMs } from '@halley/clock'
import { LruMap, TokenBucket } from '@halley/model'
import type { HalleyNode } from 'halley'
import { withoutSpares } from '../address-limit.ts'
import { type Endpoint, type Family, familyOf, holderOf, isLocal } from '../addresses.ts'
import { whileBusy, within } from '../busy.ts'
import { clientOf } from '../choice/chooser.ts'
import type { TrackerCode } from '../choice/tracker-object.ts'
import { BittorrentCounts } from '../counts.ts'
import { type BittorrentError, hasCode, isOutage, swarmError } from '../errors.ts'
import type { Load } from '../load/backlog.ts'
import {
  type Announcement,
  type FoundPeers,
  type PeerQuery,
  type SwarmCounts,
  type SwarmPeer,
  type Swarms,
  swarmName
} from '../swarms.ts'
import {
  CACHED_PEERS,
  CALM_RATE,
  COUNTS_MS,
  MAX_SWARMS,
  SILENT_MS,
  VIEW_MS,
  VIEW_PEERS,
  VIEW_STALE_MS,
  VIEW_WAIT_MS
} from './limits.ts'
import { ObjectReads } from './reads.ts'
import { type KnownPeer, knownPeer, mark, NOTHING, recordOf, type View } from './record.ts'
import { Reports } from './reports.ts'
import type { Shortcuts } from './shortcuts.ts'
import { interleave, rootKey, Swarm, type SwarmObject, sumCounts } from './swarm.ts'
import { type Batch, type Write, Writes } from './writes.ts'

export interface KeeperOptions {
  /** Code of the object that holds a swarm, for swarms that are announced for the first time. */
  readonly code: string
  /** What the code declares, if it is the operator's. Only the peers that it returns are offered then. */
  readonly declared?: Pick<TrackerCode, 'perClient' | 'probe'>
  /** Caches all peers of each object, as candidates for a chooser. Default: only those that it offers. */
  readonly cachesAll?: boolean
  /** How many peers of one public address a swarm keeps (../address-limit.ts). Default: no limit. */
  readonly peersPerAddress?: number
  /** Lets a busy gateway skip the gets of unknown and unchanged swarms. Default: it makes them all. */
  readonly checksumOf?: Shortcuts['checksumOf']
  /** Called with each get and put that fails. */
  readonly onError?: (error: BittorrentError) => void
  /** Beginning of the objects' keys. Default: `bittorrent/`. */
  readonly prefix?: string
  /** Milliseconds since 1970, for the records of peers. Default: the wall clock. */
  readonly now?: () => number
  /** Milliseconds for waits and ages. Default: `now` if it is given, otherwise the monotonic clock. */
  readonly steady?: () => number
  /** Default: gets and puts wait for as long as it takes. */
  readonly load?: Load
  /** Counters to increase. Default: none. */
  readonly counts?: BittorrentCounts
}

export type KeeperNode = Pick<HalleyNode, 'put' | 'get' | 'coordinates'>

const GONE: Write = { record: undefined }

export class SwarmKeeper implements Swarms {
  readonly timing: Swarms['timing']
  readonly isChosen: boolean
  readonly isPerClient: boolean
  readonly #peersPerAddress: number | undefined
  /** The peers that were announced here, latest first, by swarm and address. */
  readonly #atAddress = new LruMap<string, Endpoint[]>(CACHED_PEERS)
  readonly #failure: (key: string, error: unknown) => BittorrentError
  readonly #node: KeeperNode
  readonly #code: string
  readonly #prefix: string
  readonly #wall: () => number
  readonly #now: () => number
  readonly #completions = new Reports()
  readonly #counts: BittorrentCounts
  readonly #writes: Writes<SwarmObject>
  readonly #reads: ObjectReads
  readonly #checksumOf: KeeperOptions['checksumOf']
  /** While this has tokens, the gateway counts as lightly loaded, and skips no get. */
  readonly #getAllowance = new TokenBucket(CALM_RATE)
  /** The cached swarms by family and info-hash, the most recently used last. */
  readonly #swarms = new Map<string, Swarm>()
  /** The number of peers in all cached swarms. */
  #cached = 0

  constructor(node: KeeperNode, options: KeeperOptions) {
    const { code, prefix = 'bittorrent/', now, steady = now ?? steadyMs, counts } = options
    this.isChosen = options.declared !== undefined
    this.#peersPerAddress = options.peersPerAddress
    this.isPerClient = options.declared?.perClient === true
    if (this.isPerClient) this.timing = options.declared?.probe ? 'probe' : 'cheap'
    this.#failure = (key, cause) => {
      const error = swarmError(key, cause)
      options.onError?.(error)
      return error
    }
    this.#prefix = prefix
    this.#checksumOf = options.checksumOf
    this.#node = node
    this.#code = code
    this.#wall = now ?? wallMs
    this.#now = steady
    this.#counts = counts ?? new BittorrentCounts()
    this.#writes = new Writes((object, batch) => this.#put(object, batch), steady, options.load)
    this.#reads = new ObjectReads({
      node,
      load: options.load,
      now: steady,
      update: this.#update.bind(this),
      failure: this.#failure,
      checksumOf: options.checksumOf,
      cachesAll: options.cachesAll === true
    })
  }

  /** @throws BittorrentError SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE */
  async announce(infoHash: Uint8Array, address: Endpoint, what: Announcement): Promise<void> {
    const swarm = this.#swarm(infoHash, familyOf(address.ip))
    if (what.event === 'stopped') return this.#remove(swarm, knownPeer(address, false))
    const { object, name, write, ended } = this.#joining(swarm, address, what)
    try {
      const added = this.#writes.add(object, name, write)
      const spare = this.#displacedBy(swarm, address)
      await Promise.all([added, spare && this.#remove(swarm, spare, write.retryUntil)])
    } catch (error) {
      ended(error)
      throw error
    }
    ended()
  }

  /** Adds a peer with a later put (writes.ts). Ask `canDefer` first. @param onPut is told the outcome of each attempt */
  defer(infoHash: Uint8Array, address: Endpoint, what: Announcement, onPut: (error?: unknown) => void): void {
    const swarm = this.#swarm(infoHash, familyOf(address.ip))
    const { object, name, write, ended } = this.#joining(swarm, address, what)
    const report = (error?: unknown) => {
      ended(error)
      onPut(error)
    }
    void this.#writes.add(object, name, { ...write, onPut: report })
    const spare = this.#displacedBy(swarm, address)
    if (spare === undefined) return
    const gone = {
      ...GONE,
      retryUntil: write.retryUntil,
      onPut: () => swarm.announced(spare, true, this.#now())
    }
    for (const to of swarm.objectsOf(spare)) void this.#writes.add(to, spare.name, gone)
  }

  /** The write that adds a peer, and the function that updates the cache after its put. */
  #joining(swarm: Swarm, address: Endpoint, what: Announcement) {
    const { event, seed = event === 'completed', client, rttMs } = what
    const peer = knownPeer(address, seed)
    const record = recordOf(peer, this.#wall(), this.#node.coordinates(), rttMs)
    if (what.seed === undefined && event !== 'completed') mark(record, 'seedUnknown')
    const names = event === 'completed' ? namesOf(swarm, peer.name, client) : []
    const hasCompleted = names.length > 0 && this.#completions.isFirst(names, this.#now())
    const retryUntil = what.isPublic ? this.#now() + SILENT_MS : undefined
    const object = swarm.objectsOf(peer).at(-1) as SwarmObject
    const ended = (error?: unknown) => {
      if (error !== undefined && hasCompleted) this.#completions.forget(names)
      // During an outage, the queue keeps retrying the announcements of the DHT (writes.ts), so their peers can be offered already.
      const isRepeated = what.isPublic && isOutage(error) && error.code === 'SWARM_UNREACHABLE'
      if (error === undefined || isRepeated) this.#offer(swarm, peer)
    }
    return { object, name: peer.name, write: { record, hasCompleted, retryUntil }, ended }
  }

  /** Whether any announcement is deferred. */
  get hasDeferred(): boolean {
    return this.#writes.hasDeferred
  }

  /** Whether the queue has room to defer this announcement. */
  canDefer(infoHash: Uint8Array, peer: Endpoint): boolean {
    const cached = this.#swarms.get(swarmName(infoHash, familyOf(peer.ip)))
    return this.#writes.canDefer(cached?.objectsOf(knownPeer(peer, false)).at(-1))
  }

  /** Drops the deferred announcements of refused torrents, or they would return when the refusal is lifted. */
  dropRefused(admits: (infoHash: Uint8Array) => boolean): void {
    this.#writes.dropDeferred(({ swarm }) => !admits(swarm.infoHash))
  }

  /** Tells the cache about a peer that has joined, so that other clients can get it. */
  #offer(swarm: Swarm, peer: KnownPeer): void {
    // While its put was waiting, later peers of the same address may have displaced this one.
    if (this.#atAddress.peek(swarm.name + holderOf(peer.ip))?.some(isAt(peer)) === false) return
    if (this.isChosen) swarm.proposed(peer)
    else swarm.announced(peer, false, this.#now())
  }

  /** Removes the peer from every object that may have it, including those that stored it before the swarm was split. */
  async #remove(swarm: Swarm, peer: KnownPeer, retryUntil?: number): Promise<void> {
    const puts = swarm.objectsOf(peer).map((to) => this.#writes.add(to, peer.name, { ...GONE, retryUntil }))
    await Promise.all(puts).finally(() => swarm.announced(peer, true, this.#now()))
  }

  /** Counts the peer against the limit of its address. @returns the oldest peer of that address, if it no longer fits */
  #displacedBy(swarm: Swarm, { ip, port }: Endpoint): KnownPeer | undefined {
    if (this.#peersPerAddress === undefined || isLocal(ip)) return undefined
    const address = swarm.name + holderOf(ip)
    const isSame = isAt({ ip, port })
    const peers = [{ ip, port }, ...(this.#atAddress.get(address) ?? []).filter((other) => !isSame(other))]
    const placed = withoutSpares(peers, this.#peersPerAddress)
    this.#atAddress.set(address, placed)
    const spare = peers[placed.length]
    return spare && knownPeer(spare, false)
  }

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): FoundPeers {
    const cached = this.#swarms.get(swarmName(infoHash, want.family))
    if (this.#skipsGet(cached, infoHash, want.family)) {
      if (cached === undefined) return []
      cached.root.viewedAt = this.#now()
    }
    const swarm = this.#swarm(infoHash, want.family)
    if (this.isPerClient) return this.#askFor(swarm, requester, want)
    const age = this.#now() - swarm.root.viewedAt
    if (age > VIEW_STALE_MS || swarm.hasNewcomer || swarm.catchingUp !== undefined)
      return this.#freshen(swarm, requester.ip).then(() => swarm.pick(requester, want))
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

  /** Removes all peers of a swarm. @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  async end(infoHash: Uint8Array): Promise<void> {
    for (const family of [4, 6] as const) {
      const swarm = this.#swarm(infoHash, family)
      // A maximum age of -1 reads the root, however fresh its view is.
      await this.#reads.refreshAll(swarm, -1, COUNTS_MS)
      for (const object of swarm.objects()) {
        const peers = await this.#reads.allPeers(object)
        await Promise.all(peers.map(({ name }) => this.#writes.add(object, name, GONE)))
      }
      if (this.#swarms.delete(swarm.name)) this.#cached -= swarm.counted
    }
  }

  /** The cached counts. They are not refreshed. */
  counts(infoHash: Uint8Array, family: Family): SwarmCounts {
    return this.#swarm(infoHash, family).counts
  }

  sample(max: number): readonly Uint8Array[] {
    const hashes = new Map<string, Uint8Array>()
    const now = this.#now()
    for (const [name, { infoHash, cached, hasNewcomer, usedAt, isPublic }] of this.#swarms) {
      if (hashes.size >= max) break
      if (isPublic && (cached > 0 || hasNewcomer) && now - usedAt < SILENT_MS)
        hashes.set(name.slice(1), infoHash)
    }
    return [...hashes.values()]
  }

  /** Number of swarms and peers in the cache. */
  get remembered(): { readonly swarms: number; readonly peers: number } {
    return { swarms: this.#swarms.size, peers: this.#cached }
  }

  /** Resolves when every announcement is durable or has failed. Deferred ones are dropped. */
  async settle(): Promise<void> {
    await this.#writes.settle()
  }

  /** Whether a get is due, but the node's own copy shows that it would bring no news. That copy may lag, so a lightly loaded gateway still asks. */
  #skipsGet(swarm: Swarm | undefined, infoHash: Uint8Array, family: Family): boolean {
    if (this.#checksumOf === undefined) return false
    const now = this.#now()
    if (swarm !== undefined) {
      const isDue = now - swarm.root.viewedAt > VIEW_MS && swarm.refreshing === undefined
      // Each get of a large swarm returns other peers.
      if (!isDue || swarm.cached >= VIEW_PEERS || swarm.root.branches.length > 0) return false
    }
    if (this.#getAllowance.take(now)) return false
    // A checksum is null if the object does not exist, and undefined if only a get can tell (shortcuts.ts).
    const storedChecksum = this.#checksumOf(rootKey(this.#prefix, infoHash, family))
    const cachedChecksum = swarm === undefined ? null : swarm.root.checksum
    return storedChecksum !== undefined && storedChecksum === cachedChecksum
  }

  /** Asks the root on behalf of one client, and one random branch of each level if the swarm has split. */
  async #askFor(swarm: Swarm, requester: Endpoint, want: PeerQuery): Promise<SwarmPeer[]> {
    const payload = { most: want.max, client: { ...clientOf(requester, want) } }
    const lists: KnownPeer[][] = []
    let object: SwarmObject | undefined = swarm.root
    while (object !== undefined) {
      const view = await this.#reads.view(object, payload, requester.ip)
      this.#update(object, view, this.#now())
      lists.push(payload.client.seed ? [...view.leechers, ...view.seeds] : [...view.seeds, ...view.leechers])
      object = object.branches[Math.floor(Math.random() * object.branches.length)]
    }
    return interleave(lists)
      .filter(({ ip, port }) => ip !== requester.ip || port !== requester.port)
      .slice(0, want.max)
  }

  /** Waits until the swarm's objects have been read again. During an outage, the cached peers are served instead, if there are any. */
  async #freshen(swarm: Swarm, ip: string): Promise<void> {
    const refreshed = this.#reads.catchUp(swarm, ip)
    try {
      await (swarm.cached > 0 ? within(VIEW_WAIT_MS, refreshed) : refreshed)
    } catch (error) {
      if (!isOutage(error) || swarm.cached === 0) throw error
    }
  }

  async #put(object: SwarmObject, batch: Batch): Promise<void> {
    const { swarm } = object
    const writes = [...batch.peers.values()]
    try {
      await whileBusy(() => this.#send(object, batch))
      const isOfDht = writes.some(({ retryUntil }) => retryUntil !== undefined)
      swarm.isPublic ||= isOfDht
      batch.done.resolve()
      // A tracker's client needs a get after its put, but a busy node prefers puts. So the next put waits for the gets that are being retried.
      // Otherwise the gateway would store all clients, and answer none.
      if (!isOfDht) await this.#reads.settleRetries()
    } catch (error) {
      const isFull =
        hasCode(error, 'REFUSED') &&
        writes.some(({ record }) => record !== undefined) &&
        (await this.#hasSplit(object))
      if (!isFull) throw this.#failure(object.key, error)
      // The object is full and has split (swarm.ts), so new peers go to its branches. Departures are sent to it again, without the new
      // peers.
      const moved = [...batch.peers].map(async ([name, write]) => {
        const to = write.record === undefined ? object : (swarm.objectsOf({ name }).at(-1) as SwarmObject)
        await this.#writes.add(to, name, { ...write, onPut: undefined })
      })
      Promise.all(moved).then(() => batch.done.resolve(), batch.done.reject)
    }
  }

  async #send(object: SwarmObject, { peers }: Batch): Promise<void> {
    const { key, swarm } = object
    this.#counts.add('swarmPuts')
    const here: Uint8Array[] = []
    const gone: Uint8Array[] = []
    let completed = 0
    for (const [name, { record, hasCompleted }] of peers) {
      if (hasCompleted) completed++
      if (record === undefined) gone.push(Buffer.from(name, 'latin1'))
      else {
        if (hasCompleted) mark(record, 'completed')
        here.push(record)
      }
    }
    const news = { peers: joined(here), gone: joined(gone), completed }
    // A client of the DHT looks a swarm up before it announces itself, so a new swarm is usually known to be new.
    const isNew =
      !this.isChosen &&
      object.view === NOTHING &&
      swarm.cached === 0 &&
      this.#now() - object.viewedAt < VIEW_STALE_MS
    try {
      if (!isNew) return void (await this.#node.put(key, { value: { news }, update: true }))
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
    }
    // If another gateway has just created the object, its onUpdate applies the announcements of this put too.
    await this.#node.put(key, { code: this.#code, value: { bytes: swarm.family === 4 ? 4 : 16, news } })
  }

  async #hasSplit(object: SwarmObject): Promise<boolean> {
    // If the object cannot be read, it counts as not split, and its refusal is passed on.
    await this.#reads.read(object).catch(() => {})
    return object.branches.length > 0
  }

  #update(object: SwarmObject, view: View, askedAt: number): void {
    const { swarm } = object
    this.#counts.add('swarmLooks')
    swarm.update(object, view, askedAt)
    if (this.#swarms.get(swarm.name) !== swarm) return
    this.#cached += swarm.cached - swarm.counted
    swarm.counted = swarm.cached
    this.#makeRoom()
  }

  #swarm(infoHash: Uint8Array, family: Family): Swarm {
    const name = swarmName(infoHash, family)
    const now = this.#now()
    const known = this.#swarms.get(name)
    // A busy swarm moves to the end of the map only once a second.
    if (known !== undefined && now - known.usedAt < VIEW_MS) return known
    const swarm = known ?? new Swarm(name, infoHash, family, this.#prefix)
    swarm.usedAt = now
    this.#swarms.delete(name)
    this.#swarms.set(name, swarm)
    this.#makeRoom()
    return swarm
  }

  /** Drops the least recently used swarms from the cache. Announcements in progress are not affected. */
  #makeRoom(): void {
    for (const [name, swarm] of this.#swarms) {
      if (this.#swarms.size <= MAX_SWARMS && this.#cached <= CACHED_PEERS) return
      this.#swarms.delete(name)
      this.#cached -= swarm.counted
    }
  }
}

/** The names that identify a client in a swarm, across IPv4 and IPv6. */
function namesOf({ infoHash }: Swarm, address: string, client: string | undefined): string[] {
  const hash = Buffer.from(infoHash).toString('latin1')
  return [hash + address, ...(client === undefined ? [] : [hash + client])]
}

const isAt = (one: Endpoint) => (other: Endpoint) => one.ip === other.ip && one.port === other.port

function joined(parts: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}
