// A store of swarms in memory. The trackers have one, and the DHT has another for its deferred
// announcements (../swarm/write-behind.ts). A swarm is the set of peers of one torrent. A peer is a
// seed if it has the whole download, and a leecher otherwise. This class records announcements, and
// picks the peers for each answer.
//
// Every gateway has all swarms in memory, in tables that the ledger replicates
// (../ledger/ledger.ts); peers.ts draws their layout. A swarm or a peer is named by its row in a
// table, and 0 means none. To write a record, the code fills in the table's `draft`, and hands the
// table to `Ledger.write`.
import { hash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import {
  COMPACT_BYTES,
  type Endpoint,
  type Family,
  familyOf,
  otherFamily,
  readCompact,
  scopeAt,
  scopeOf,
  writeCompact
} from '@halley/mainline'
import { placesForOther } from '../dual-stack.ts'
import { BittorrentError, tolerateOutage } from '../errors.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { copy } from '../ledger/rows.ts'
import { Table } from '../ledger/table.ts'
import { keyBytes, keyText } from '../policy/keys.ts'
import { SILENT_MS } from '../swarm/limits.ts'
import {
  type Announcement,
  HASH_BYTES,
  type Offer,
  type PeerQuery,
  type SwarmCounts,
  type SwarmPeer,
  type Swarms,
  type TrackerSwarms
} from '../swarms.ts'
import { PeerTimes } from './peer-times.ts'
import {
  COMPLETED_SECONDS,
  COMPLETION,
  Completions,
  FLAGS,
  KINDS,
  LIST_KINDS,
  PEER,
  PEER_KEY,
  PEER_KEYS,
  Peers,
  SPARE,
  SwarmIndex
} from './peers.ts'
import { NOTHING, Sessions, type Totals } from './sessions.ts'

/** A peer at an address, or a browser, which only has its peer id. */
type Member = Endpoint | { readonly browser: Uint8Array }

/** A browser has no address, and a peer of the DHT no id. */
export interface ListedPeer extends Partial<Endpoint> {
  /** Identifies the peer in its swarm, and sorts by address. */
  readonly name: string
  readonly seed: boolean
  readonly peerId?: Buffer | undefined
  readonly announcedAt?: number
}

/**
 * For each store, the types that mark its records in the logs, and the most peers that it holds for
 * the whole network. That number includes peers that have left and not yet expired. A peer takes
 * 116 bytes. Most peers of the DHT are alone in their swarm, which takes 124 more.
 */
const STORES = {
  trackers: {
    types: { peers: 1, completions: 2, downloads: 5, keys: 8, times: 15 },
    maxPeers: 8_000_000
  },
  dht: {
    types: { peers: 11, completions: 12, downloads: 13, keys: 14, times: 16 },
    maxPeers: 500_000
  }
} as const
/**
 * Counts of completed downloads, one for each swarm and gateway: up to 140 bytes each. They outlive
 * the peers, so a flood could pile them up.
 */
const MAX_COMPLETION_COUNTS = 4_000_000
/**
 * For how long completed downloads are remembered, and how many, at 80 bytes each. A client repeats
 * its report of a completed download at each of its addresses, within one interval between
 * announcements.
 */
const DOWNLOADS = { seconds: 2 * 3_600, most: 1_000_000 }
/** Gateways count as equally near up to this round-trip time, in milliseconds. */
const NEAR_MS = 5
/**
 * If some gateway is further away, this many candidates are drawn for each peer of an answer, and
 * the nearest are kept.
 */
const CHOICE = 4
/** Rows that a pass over a table visits before it lets other requests run. */
const PASS_ROWS = 20_000

export class SwarmTable implements Swarms, TrackerSwarms {
  readonly index: SwarmIndex
  readonly #ledger: Ledger
  readonly #maxPeers: number
  readonly #peers: Peers
  readonly #peerKeys: Table
  readonly #times: PeerTimes
  readonly #completions: Completions
  /**
   * The clients that have lately completed a download, each with a session (sessions.ts). Its
   * `to[0]` is 1 after a completion, and 0 after a new start, which `start` counts. `raise` adds
   * the increase to the swarm's count, only once even if two gateways see it. `write` adds nothing.
   */
  readonly #downloads: Sessions

  constructor(ledger: Ledger, store: keyof typeof STORES = 'trackers') {
    const { types, maxPeers } = STORES[store]
    this.#maxPeers = maxPeers
    const credit = (infoHash: string, [change]: Totals) =>
      this.#count(Buffer.from(infoHash, 'latin1'), change)
    this.#ledger = ledger
    this.#downloads = ledger.add(
      new Sessions(ledger, { type: types.downloads, seconds: DOWNLOADS.seconds, credit })
    )
    this.index = new SwarmIndex(this.#downloads)
    this.#peers = ledger.add(new Peers(this.index, types.peers))
    this.#peerKeys = ledger.add(new Table({ ...PEER_KEYS, type: types.keys }))
    this.#times = ledger.add(new PeerTimes(ledger, types.times))
    this.#completions = ledger.add(new Completions(this.index, types.completions))
  }

  get isFull(): boolean {
    return this.#peers.size >= this.#maxPeers
  }

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE */
  announce(infoHash: Uint8Array, member: Member, what: Announcement): Promise<void> {
    if (this.isFull && this.#find(infoHash, member) === 0)
      throw new BittorrentError('SWARM_BUSY', 'the tracker is full', { allowed: this.#maxPeers })
    const change = () => {
      this.#apply(infoHash, member, what)
      if ('browser' in member) this.#publishBrowser()
    }
    // A completed download adds to a count, so an outage must not acknowledge it.
    return what.event === 'completed'
      ? this.#ledger.commitLazily(change)
      : this.#ledger.commitSoft(change)
  }

  /**
   * Makes the round write its log at once after a browser has changed. Other gateways refuse a
   * second connection with the same peer id (../tracker/web-tracker.ts), so they must know of it.
   */
  #publishBrowser(): void {
    if (!this.#ledger.isAlone) void this.#ledger.commit()
  }

  /** Adds or removes a peer at once, and logs it later. */
  announceBehind(infoHash: Uint8Array, peer: Endpoint, what: Announcement): void {
    this.#ledger.commitBehind(() => this.#apply(infoHash, peer, what))
  }

  has(infoHash: Uint8Array, peer: Endpoint): boolean {
    return this.#isPresent(this.#find(infoHash, peer))
  }

  /** Sets how much longer a peer stays, and logs that later. */
  expireBehind(infoHash: Uint8Array, peer: Endpoint, lifetimeMs: number): void {
    if (this.has(infoHash, peer)) this.announceBehind(infoHash, peer, { lifetimeMs })
  }

  /**
   * Renews or removes a browser without a request of its own, unless it has reconnected to another
   * gateway.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  update(infoHash: Uint8Array, browser: Uint8Array, what: Announcement): Promise<void> {
    return this.#ledger.commitSoft(() => {
      const row = this.#find(infoHash, { browser })
      if (!this.#isPresent(row) || this.#gatewayOf(row) !== this.#ledger.gateway) return
      if (what.event === 'stopped') this.#leave(row)
      else this.#join(infoHash, row, what)
      this.#publishBrowser()
    })
  }

  offer(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): Offer {
    const swarm = this.index.find(infoHash)
    const rows = this.#pickReachable(infoHash, swarm, requester, want)
    const width = COMPACT_BYTES[want.family]
    const peers = Buffer.allocUnsafe(rows.length * width)
    const { bytes } = this.#peers
    for (let at = 0; at < rows.length; at++)
      copy(bytes, rows[at]! + PEER.address, peers, at * width, width)
    return { peers, counts: this.index.countsOf(swarm) }
  }

  placesForOther(infoHash: Uint8Array, requester: Endpoint, { max, family }: PeerQuery): number {
    const swarm = this.index.find(infoHash)
    const other = this.index.supplyOf(swarm, otherFamily(family))
    if (other.peers === 0) return 0
    const { peers, hasSeed } = this.index.supplyOf(swarm, family)
    const own = { peers: peers - Number(this.has(infoHash, requester)), hasSeed }
    return placesForOther(max, family, own, other)
  }

  /** The peer ids of other browsers, and the counts of the swarm. */
  browsers(infoHash: Uint8Array, browser: Uint8Array, want: Omit<PeerQuery, 'family'>) {
    const swarm = this.index.find(infoHash)
    const self = this.#find(infoHash, { browser })
    const ids = this.#pick(swarm, KINDS.browser, self, want).map((row) => this.#idOf(row))
    return { ids, counts: this.index.countsOf(swarm) }
  }

  /** When a browser was last announced, if it is in the swarm through another gateway. */
  announcedElsewhere(infoHash: Uint8Array, browser: Uint8Array): number | undefined {
    const row = this.#find(infoHash, { browser })
    const isElsewhere = this.#isPresent(row) && this.#gatewayOf(row) !== this.#ledger.gateway
    return isElsewhere ? this.#peers.bytes.readUIntBE(row + PEER.at, 6) : undefined
  }

  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): SwarmPeer[] {
    const { bytes } = this.#peers
    return this.#pickReachable(infoHash, this.index.find(infoHash), requester, want).map((row) => {
      const { ip, port } = readCompact(bytes, row + PEER.address, want.family)
      const seed = (bytes[row + PEER.flags]! & FLAGS.SEED) !== 0
      const rttMs = this.#times.of(bytes, row)
      return rttMs === undefined ? { ip, port, seed } : { ip, port, seed, rttMs }
    })
  }

  async allPeers(infoHash: Uint8Array, family: Family, max: number): Promise<SwarmPeer[]> {
    return this.peers(infoHash, { ip: family === 4 ? '0.0.0.0' : '::', port: 0 }, { max, family })
  }

  peerIdOf(infoHash: Uint8Array, peer: Endpoint): Uint8Array | undefined {
    const row = this.#find(infoHash, peer)
    return this.#peers.bytes[row + PEER.flags]! & FLAGS.HAS_ID ? this.#idOf(row) : undefined
  }

  catchUp(): Promise<void> {
    return this.#ledger.commitSoft()
  }

  async scrapeAll(hashes: readonly Uint8Array[]): Promise<SwarmCounts[]> {
    await this.catchUp().catch(tolerateOutage)
    return hashes.map((infoHash) => this.index.countsOf(this.index.find(infoHash)))
  }

  sample(max: number): Uint8Array[] {
    const { index } = this
    const hashes: Uint8Array[] = []
    for (let swarm = index.after(0); swarm !== 0 && hashes.length < max; swarm = index.after(swarm))
      if (index.isPublic(swarm)) hashes.push(index.hashOf(swarm))
    return hashes
  }

  /** The first `count` peers whose names follow `after`. */
  listPeers(infoHash: Uint8Array, after: string, count: number): ListedPeer[] {
    const { bytes } = this.#peers
    const named = this.#rowsOf(infoHash)
      .map((row) => ({ row, name: bytes.toString('hex', row + PEER.kind, row + PEER.at) }))
      .filter(({ name }) => name > after)
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    return named.slice(0, count).map(({ row, name }) => {
      const kind = bytes[row + PEER.kind]
      const flags = bytes[row + PEER.flags]!
      return {
        name,
        ...(kind !== KINDS.browser &&
          readCompact(bytes, row + PEER.address, kind === KINDS[4] ? 4 : 6)),
        seed: (flags & FLAGS.SEED) !== 0,
        peerId: flags & FLAGS.HAS_ID ? this.#idOf(row) : undefined,
        announcedAt: bytes.readUIntBE(row + PEER.at, 6)
      }
    })
  }

  /**
   * Removes the peers of swarms that the policy refuses. If a torrent is merely absent from the
   * allow list, other gateways may have a newer list, so each gateway removes only the peers that
   * announced themselves to it.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  async endRefused(
    policy: Record<'admits' | 'denies', (infoHash: Uint8Array) => boolean>
  ): Promise<void> {
    const { index } = this
    await this.#ledger.commit()
    for (let swarm = index.after(0); swarm !== 0; await setImmediate()) {
      const refused: Uint8Array[] = []
      for (let count = 0; swarm !== 0 && count < PASS_ROWS; count++, swarm = index.after(swarm))
        if (
          index.peersOf(swarm) > 0 &&
          !policy.admits(index.bytes.subarray(swarm, swarm + HASH_BYTES))
        )
          refused.push(index.hashOf(swarm))
      if (refused.length > 0)
        await this.#ledger.commit(() => {
          for (const infoHash of refused) this.#end(infoHash, policy.denies(infoHash))
        })
    }
  }

  /**
   * Removes the peers that last announced themselves with a key that has ended.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  async endKeys(hasEnded: (key: string) => boolean): Promise<void> {
    const keys = this.#peerKeys
    let row = 0
    do
      await this.#ledger.commit(() => {
        for (let count = 0; count < PASS_ROWS; count++) {
          row = keys.after(row)
          if (row === 0) return
          if (hasEnded(keyText(keys.bytes.subarray(row + PEER_KEY.key, row + PEER_KEY.expiry))))
            this.#leave(this.#peers.find(keys.bytes, row))
        }
      })
    while (row !== 0)
  }

  #apply(infoHash: Uint8Array, member: Member, what: Announcement): void {
    const row = this.#find(infoHash, member)
    if (what.event === 'stopped') this.#leave(row)
    else this.#join(infoHash, row, what)
  }

  /**
   * Removes the peers of a swarm: all if `isEverywhere`, or else those that announced themselves to
   * this gateway.
   */
  #end(infoHash: Uint8Array, isEverywhere: boolean): void {
    for (const row of this.#rowsOf(infoHash))
      if (isEverywhere || this.#gatewayOf(row) === this.#ledger.gateway) this.#leave(row)
  }

  #rowsOf(infoHash: Uint8Array): number[] {
    const swarm = this.index.find(infoHash)
    const rows: number[] = []
    for (let kind = 0; kind < LIST_KINDS; kind++)
      for (const isSeed of [true, false])
        this.#peers.take(this.index.listOf(swarm, kind, isSeed), Number.POSITIVE_INFINITY, 0, rows)
    return rows
  }

  /**
   * The row of a peer, or 0, which has only zeros. Leaves the peer's key in the draft: the
   * info-hash, the kind, and the address padded with zeros, or for a browser a hash of its peer id.
   */
  #find(infoHash: Uint8Array, member: Member): number {
    const { draft } = this.#peers
    copy(infoHash, 0, draft, 0, HASH_BYTES)
    draft[PEER.kind] = kindOf(member)
    if ('browser' in member)
      copy(hash('sha256', member.browser, 'buffer'), 0, draft, PEER.address, COMPACT_BYTES[6])
    else for (let at = writeCompact(member, draft, PEER.address); at < PEER.at; at++) draft[at] = 0
    return this.#peers.find(draft)
  }

  /**
   * Adds or renews the peer whose key is in the draft.
   * @param row as `#find` has just returned it
   */
  #join(infoHash: Uint8Array, row: number, what: Announcement): void {
    const { event, peerId, isPublic, lifetimeMs = SILENT_MS } = what
    const { draft, bytes } = this.#peers
    const before = bytes[row + PEER.flags]!
    const isSeed = what.seed ?? (event === 'completed' || (before & FLAGS.SEED) !== 0)
    // A client that starts to download again can complete again.
    const kept =
      FLAGS.PUBLIC | FLAGS.HAS_ID | (event === 'started' && !isSeed ? 0 : FLAGS.COMPLETED)
    draft[PEER.flags] =
      (before & kept) |
      (isSeed ? FLAGS.SEED : 0) |
      (event === 'completed' ? FLAGS.COMPLETED : 0) |
      (isPublic ? FLAGS.PUBLIC : 0) |
      (peerId === undefined ? 0 : FLAGS.HAS_ID)
    // An announcement without a peer id keeps the stored one.
    copy(peerId ?? bytes, peerId === undefined ? row + PEER.id : 0, draft, PEER.id, HASH_BYTES)
    draft.writeUInt32BE(this.#ledger.seconds + Math.ceil(lifetimeMs / 1_000), PEER.expiry)
    this.#write(row)
    if (what.rttMs !== undefined) this.#times.record(draft, what.rttMs)
    if (what.key !== undefined) this.#recordKey(what.key)
    // The flag COMPLETED has changed: the peer has completed its download, or has begun it again.
    if ((before ^ draft[PEER.flags]!) & FLAGS.COMPLETED) this.#recordDownload(infoHash, what)
  }

  /** Records that the peer in the draft has announced itself with this key (passkey). */
  #recordKey(key: string): void {
    const [{ draft }, peer] = [this.#peerKeys, this.#peers.draft]
    copy(peer, 0, draft, 0, PEER_KEY.key)
    draft.set(keyBytes(key), PEER_KEY.key)
    copy(peer, PEER.expiry, draft, PEER_KEY.expiry, 4)
    this.#ledger.write(this.#peerKeys)
  }

  /**
   * Records that the peer in the draft has completed a download, or has begun it again. A client's
   * completion is counted once.
   */
  #recordDownload(infoHash: Uint8Array, { event, client }: Announcement): void {
    const swarm = Buffer.from(infoHash).toString('latin1')
    const name = Sessions.nameOf(
      swarm,
      client ?? this.#peers.draft.toString('latin1', PEER.kind, PEER.at)
    )
    const last = this.#downloads.read(name)
    const session = { start: last?.start ?? 0, from: NOTHING, at: 0 }
    const hasCompleted = last?.to[0] === 1
    if (hasCompleted) {
      if (event !== 'completed')
        this.#downloads.write(name, { ...session, start: last.start + 1, to: NOTHING })
    } else if (event === 'completed') {
      // A full table still counts the download, but cannot recognize a repeated report of it.
      if (this.#downloads.size >= DOWNLOADS.most) this.#count(infoHash, 1)
      else this.#downloads.raise(name, swarm, { ...session, to: [1, 0] })
    }
  }

  /** Replaces a peer's record with a tombstone. */
  #leave(row: number): void {
    const { draft, bytes } = this.#peers
    if (!this.#isPresent(row)) return
    copy(bytes, row, draft, 0, draft.length)
    draft[PEER.flags] = FLAGS.GONE | (draft[PEER.flags]! & FLAGS.COMPLETED)
    this.#write(row)
  }

  /**
   * Writes the peer in the draft. Its time is later than that of `row`, so that it wins even if
   * another gateway's clock is ahead.
   */
  #write(row: number): void {
    const { draft, bytes } = this.#peers
    draft.writeUIntBE(
      Math.max(this.#ledger.now, bytes.readUIntBE(row + PEER.at, 6) + 1),
      PEER.at,
      6
    )
    draft.writeUInt32BE(this.#ledger.gateway, PEER.gateway)
    this.#ledger.write(this.#peers)
  }

  /** Changes this gateway's count of the swarm's completed downloads. */
  #count(infoHash: Uint8Array, change: number): void {
    const table = this.#completions
    const { draft, bytes } = table
    draft.set(infoHash)
    draft.writeUInt32BE(this.#ledger.gateway, COMPLETION.gateway)
    const row = table.find(draft)
    if (row === 0 && table.size >= MAX_COMPLETION_COUNTS) return
    draft.writeUInt32BE(bytes.readUInt32BE(row + COMPLETION.changes) + 1, COMPLETION.changes)
    draft.writeUInt32BE(
      Math.max(0, bytes.readUInt32BE(row + COMPLETION.count) + change),
      COMPLETION.count
    )
    draft.writeUInt32BE(this.#ledger.seconds + COMPLETED_SECONDS, COMPLETION.expiry)
    this.#ledger.write(table)
  }

  /**
   * Picks peers, and drops those that the client cannot reach, such as private ones for a public
   * client. They are not replaced, because a search for others could visit a whole list.
   */
  #pickReachable(
    infoHash: Uint8Array,
    swarm: number,
    requester: Endpoint,
    want: PeerQuery
  ): number[] {
    const rows = this.#pick(swarm, KINDS[want.family], this.#find(infoHash, requester), want)
    const scope = scopeOf(requester.ip)
    const { bytes } = this.#peers
    return rows.filter((row) => scopeAt(bytes, row + PEER.address, want.family) >= scope)
  }

  /** The rows of the peers to offer. @param self the row of the client */
  #pick(swarm: number, kind: number, self: number, want: Omit<PeerQuery, 'family'>): number[] {
    const rows: number[] = []
    if (swarm === 0) return rows
    this.#fill(rows, swarm, kind, self, want)
    if (kind === KINDS.browser) return rows
    const listed = rows.length
    this.#fill(rows, swarm, kind + SPARE, self, want)
    // A caller may use only the first spares, so they take turns even if all of them fit.
    if (rows.length > listed && rows.length < want.max)
      for (const isSeed of [true, false])
        this.#peers.rotate(this.index.listOf(swarm, kind + SPARE, isSeed))
    return rows
  }

  /**
   * Adds peers from two lists, seeds and leechers, of which `first` is the one that the client
   * needs more.
   */
  #fill(
    rows: number[],
    swarm: number,
    kind: number,
    self: number,
    { max, seedsFirst }: Omit<PeerQuery, 'family'>
  ): void {
    const room = max - rows.length
    if (room === 0) return
    // `seedsFirst` is true for a leecher, false for a seed, and undefined if that is unknown.
    // `words[list + 1]` is the length of a list.
    const first = this.index.listOf(swarm, kind, seedsFirst !== false)
    const second = this.index.listOf(swarm, kind, seedsFirst === false)
    // `share` is the part of the room that is left to the second list. A leecher gets a quarter of
    // leechers, or the leechers of a well-seeded swarm would never meet. A seed needs no seeds.
    const share = seedsFirst === undefined ? 1 / 2 : seedsFirst ? 1 / 4 : 0
    const others =
      this.index.words[second + 1]! - (this.#isInList(self, seedsFirst === false) ? 1 : 0)
    this.#take(first, room - Math.min(Math.max(0, others), Math.floor(room * share)), self, rows)
    this.#take(second, max - rows.length, self, rows)
  }

  #isInList(row: number, isSeed: boolean): boolean {
    const flags = this.#peers.bytes[row + PEER.flags]!
    return row !== 0 && (flags & (FLAGS.SEED | FLAGS.GONE)) === (isSeed ? FLAGS.SEED : 0)
  }

  /**
   * Appends up to `count` peers of a list to `rows`. It prefers the peers of near gateways, but a
   * quarter are random, so that the swarm does not fall apart into regions.
   */
  #take(list: number, count: number, self: number, rows: number[]): void {
    const { distances, farthestMs } = this.#ledger
    if (farthestMs <= NEAR_MS || this.index.words[list + 1]! <= count) {
      this.#peers.take(list, count, self, rows)
      return
    }
    const choice: number[] = []
    this.#peers.take(list, CHOICE * count, self, choice)
    const any = Array.from({ length: Math.min(choice.length, count >> 2) }, () =>
      choice.splice(Math.floor(Math.random() * choice.length), 1)
    ).flat()
    // The random part breaks ties, or a short list would always lose the same peers.
    const ranked = choice.map((row) => ({
      row,
      ms: (distances.get(this.#gatewayOf(row)) ?? 0) + NEAR_MS * Math.random()
    }))
    for (const { row } of ranked.sort((a, b) => a.ms - b.ms).slice(0, count - any.length))
      rows.push(row)
    rows.push(...any)
  }

  #isPresent(row: number): boolean {
    return row !== 0 && !(this.#peers.bytes[row + PEER.flags]! & FLAGS.GONE)
  }

  #gatewayOf(row: number): number {
    return this.#peers.bytes.readUInt32BE(row + PEER.gateway)
  }

  #idOf(row: number): Buffer {
    return Buffer.from(this.#peers.bytes.subarray(row + PEER.id, row + PEER.id + HASH_BYTES))
  }
}

/** The `name` that a peer at this address has in a table. */
export function nameOfAddress(peer: Endpoint): string {
  const key = Buffer.alloc(PEER.at)
  key[PEER.kind] = kindOf(peer)
  writeCompact(peer, key, PEER.address)
  return key.toString('hex', PEER.kind)
}

function kindOf(member: Member): number {
  return 'browser' in member ? KINDS.browser : KINDS[familyOf(member.ip)]
}
