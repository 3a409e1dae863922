// This gateway's cache of one swarm, the set of peers of one torrent. It holds what the swarm's
// objects last returned, and what was announced here since. The gateway answers clients from it.
// There is one for IPv4 and one for IPv6.
//
// Splitting. A swarm begins as one object. An object that is full keeps its peers, and names a
// number of branches: objects that take the peers that come later. A hash of the peer's address and
// the level decides which branch takes the peer. Branches can split again:
//
//   bittorrent/4/<info-hash>  ─►  …/0 … …/15  ─►  …/7/0 … …/7/15
//          level 0                  level 1             level 2
import { type Endpoint, type Family, scopeAt, scopeOf } from '@halley/mainline'
import type { PeerQuery, SwarmCounts, SwarmPeer } from '../swarms.ts'
import { MAX_LEVELS, OFFERED_PEERS, VIEW_PEERS } from './limits.ts'
import { type KnownPeer, NOTHING, type View } from './record.ts'
import { Outbox } from './writes.ts'

/** One of the objects that hold a swarm. */
export class SwarmObject {
  readonly key: string
  readonly swarm: Swarm
  readonly level: number
  /** The announcements that wait for a put to this object (writes.ts). */
  readonly outbox = new Outbox()
  view: View = NOTHING
  /** When the view, which is the object's last answer, was read. */
  viewedAt = Number.NEGATIVE_INFINITY
  /** The checksum of the node's own copy when the view was read (shortcuts.ts). */
  checksum: number | null | undefined = null
  /** When the last read began. */
  askedAt = Number.NEGATIVE_INFINITY
  /** Set if the last read has failed. */
  failed: { readonly at: number; readonly error: unknown } | undefined
  reading: Promise<void> | undefined
  branches: SwarmObject[] = []

  constructor(key: string, swarm: Swarm, level: number) {
    this.key = key
    this.swarm = swarm
    this.level = level
  }
}

export class Swarm {
  /** Family and info-hash. */
  readonly name: string
  readonly infoHash: Uint8Array
  readonly family: Family
  readonly root: SwarmObject
  usedAt = 0
  /**
   * Whether a peer was announced through the DHT. Only such swarms occur in samples (BEP 51), which
   * indexers collect, because any other may be of a private torrent.
   */
  isPublic = false
  /** The part of `cached` that cache.ts has added to its total of cached peers. */
  counted = 0
  /**
   * Whether the swarm is cached only because a tracker has looked for peers for a client of the
   * other IP version.
   */
  isIncidental = false
  refreshing: Promise<void> | undefined
  /**
   * Whether a peer has joined here that the operator's tracker object has not yet been seen to
   * offer. The next client then waits for a refresh.
   */
  hasNewcomer = false
  /** The refresh in progress that began because of `hasNewcomer`. */
  catchingUp: Promise<void> | undefined
  /** The sum of the counts in the views of all objects. */
  counts: SwarmCounts = NOTHING.counts
  #seeds: readonly KnownPeer[] = []
  #leechers: readonly KnownPeer[] = []
  /** Peers that joined or left through this gateway since the objects were read, by name. */
  readonly #recent = new Map<
    string,
    { readonly peer: KnownPeer; readonly gone: boolean; readonly at: number }
  >()

  constructor(name: string, infoHash: Uint8Array, family: Family, prefix: string) {
    this.name = name
    this.infoHash = Uint8Array.from(infoHash)
    this.family = family
    this.root = new SwarmObject(rootKey(prefix, infoHash, family), this, 0)
  }

  /** Number of peers in memory. */
  get cached(): number {
    return this.#seeds.length + this.#leechers.length + this.#recent.size
  }

  /**
   * Number of peers in the objects when they were read, corrected by those that have joined or left
   * here since.
   */
  get size(): number {
    let size = this.counts.seeds + this.counts.leechers
    if (this.#recent.size === 0) return size
    const viewed = new Set([...this.#seeds, ...this.#leechers].map(({ name }) => name))
    // A peer adds 1 if it has joined and the view lacks it, and -1 if it has left and the view has
    // it.
    for (const [name, { gone }] of this.#recent) size += Number(!gone) - Number(viewed.has(name))
    return size
  }

  /** Number of levels below the root, as far as this gateway knows. */
  get levels(): number {
    let levels = 0
    for (const { level, branches } of this.objects())
      if (branches.length > 0 && level >= levels) levels = level + 1
    return levels
  }

  /**
   * The objects that may hold the peer, from the root down. The last one takes its announcements
   * now.
   */
  objectsOf({ name }: Pick<KnownPeer, 'name'>): SwarmObject[] {
    const path = [this.root]
    for (let object = this.root; object.branches.length > 0;) {
      object = object.branches[hashOf(name, object.level) % object.branches.length] as SwarmObject
      path.push(object)
    }
    return path
  }

  /** All objects of the swarm, or those from `object` down. */
  *objects(object = this.root): Generator<SwarmObject> {
    yield object
    for (const branch of object.branches) yield* this.objects(branch)
  }

  /** Stores the answer of an object. @param askedAt when the read began */
  update(object: SwarmObject, view: View, askedAt: number): void {
    object.view = view
    const count = object.level < MAX_LEVELS ? view.branches : 0
    if (object.branches.length !== count)
      object.branches = Array.from(
        { length: count },
        (_, at) => new SwarmObject(`${object.key}/${at}`, this, object.level + 1)
      )
    // The views now show what was announced before this read began.
    for (const [name, { at }] of this.#recent) if (at < askedAt) this.#recent.delete(name)
    const views = [...this.objects()].map((each) => each.view)
    this.#seeds = interleave(views.map(({ seeds }) => seeds))
    this.#leechers = interleave(views.map(({ leechers }) => leechers))
    this.counts = sumCounts(views.map(({ counts }) => counts))
  }

  /**
   * Records that a peer joined or left, so that answers show it before the objects are read again.
   */
  announced(peer: KnownPeer, gone: boolean, at: number): void {
    if (this.#recent.size < OFFERED_PEERS || this.#recent.has(peer.name))
      this.#recent.set(peer.name, { peer, gone, at })
  }

  /**
   * Records that a peer has joined a swarm with the operator's code, which alone decides whether
   * the peer is offered. A small swarm is read again before its next client is answered. The
   * clients of a large swarm can do without the peer until the next refresh.
   */
  proposed(peer: KnownPeer): void {
    this.#recent.delete(peer.name)
    const cached = peer.seed ? this.#seeds : this.#leechers
    this.hasNewcomer ||= this.cached < VIEW_PEERS && !cached.some(({ name }) => name === peer.name)
  }

  /**
   * Chooses peers for a client. Three quarters are the nearest ones. The others were announced here
   * recently, or are random.
   */
  pick(requester: Endpoint, { max, seedsFirst, isSample }: PeerQuery): SwarmPeer[] {
    const picked: SwarmPeer[] = []
    const scope = scopeOf(requester.ip)
    // A client is offered neither itself nor a peer that it cannot reach, such as a private address
    // for a public client (`SCOPES` in @halley/mainline).
    const isUseful = ({ ip, port, compact }: KnownPeer) =>
      (port !== requester.port || ip !== requester.ip) && scopeAt(compact, 0, this.family) >= scope
    // A recent announcement overrides what the objects said of that peer.
    const take = (peer: KnownPeer, upTo: number) => {
      if (picked.length < upTo && isUseful(peer) && !this.#recent.has(peer.name)) picked.push(peer)
    }
    // Takes peers from a list, apart from the first `from`. The list's last quarter is taken first,
    // from a random place on, because the object drew that quarter from all its peers. The rest of
    // the list are near peers.
    const takeRandom = (peers: readonly KnownPeer[], from: number) => {
      const left = peers.length - from
      const drawn = Math.min(left, Math.ceil(peers.length / 4))
      const start = Math.floor(Math.random() * drawn)
      for (let at = 0; at < drawn && picked.length < max; at++)
        take(peers[peers.length - drawn + ((start + at) % drawn)]!, max)
      for (let at = from; at < peers.length - drawn && picked.length < max; at++)
        take(peers[at]!, max)
    }
    const [seeds, leechers] = isSample
      ? [rotated(this.#seeds), rotated(this.#leechers)]
      : [this.#seeds, this.#leechers]
    const [first, second] = seedsFirst === false ? [leechers, seeds] : [seeds, leechers]
    const near = Math.ceil(max * NEAR_SHARE)
    // A client that does not say what it needs gets both seeds and leechers.
    const isMixed = seedsFirst === undefined
    // The near peers are at the start of each list. `inFirst` and `inSecond` count how far each was
    // read, so that `takeRandom` continues from there.
    let inFirst = 0
    for (; inFirst < first.length && picked.length < near; inFirst++) {
      take(first[inFirst]!, near)
      if (isMixed && inFirst < second.length) take(second[inFirst]!, near)
    }
    let inSecond = isMixed ? Math.min(inFirst, second.length) : 0
    for (; inSecond < second.length && picked.length < near; inSecond++)
      take(second[inSecond]!, near)
    for (const { peer, gone } of this.#recent.values()) {
      if (picked.length >= max) break
      if (!gone && isUseful(peer)) picked.push(peer)
    }
    takeRandom(first, inFirst)
    takeRandom(second, inSecond)
    return picked
  }
}

const NEAR_SHARE = 0.75

/** The peers from a random one on. */
function rotated(peers: readonly KnownPeer[]): KnownPeer[] {
  const at = Math.floor(Math.random() * peers.length)
  return peers.slice(at).concat(peers.slice(0, at))
}

export function rootKey(prefix: string, infoHash: Uint8Array, family: Family): string {
  return `${prefix}${family}/${Buffer.from(infoHash).toString('hex')}`
}

export function sumCounts(all: readonly SwarmCounts[]): SwarmCounts {
  const sum = { seeds: 0, leechers: 0, completed: 0 }
  for (const { seeds, leechers, completed } of all) {
    sum.seeds += seeds
    sum.leechers += leechers
    sum.completed += completed
  }
  return sum
}

/**
 * Merges lists that are ordered by distance: the first of each list, then the second of each, and
 * so on, which is nearly in order, too.
 */
export function interleave(lists: readonly (readonly KnownPeer[])[]): readonly KnownPeer[] {
  if (lists.length === 1) return lists[0] as readonly KnownPeer[]
  const all = new Map<string, KnownPeer>()
  const longest = Math.max(...lists.map(({ length }) => length))
  for (let at = 0; at < longest; at++)
    for (const list of lists) {
      const peer = list[at]
      if (peer !== undefined) all.set(peer.name, peer)
      if (all.size >= OFFERED_PEERS) return [...all.values()]
    }
  return [...all.values()]
}

/** A hash of the name (FNV-1a, 32 bits), which differs for each level. */
function hashOf(name: string, level: number): number {
  let hash = 0x811c9dc5 ^ level
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d)
  return (hash ^ (hash >>> 13)) >>> 0
}
