// The logic that the HTTP, UDP and WebSocket trackers share; they only parse requests and format
// answers. A client announces itself to join a swarm (the peers of a torrent) and get other peers,
// and scrapes to get a swarm's counts. This file checks the limits and the policy, passes both to
// the store of swarms, and decides what to answer.
//
// The ledger (../ledger/ledger.ts) replicates the trackers' tables. Changes that `Ledger.commit`
// gathers within a few milliseconds share one write, a round.

import { LruMap } from '@halley/basics'
import {
  COMPACT_BYTES,
  type Endpoint,
  familyOf,
  holderOf,
  isLocal,
  isUnicast,
  otherFamily
} from '@halley/mainline'
import { Shares } from '@halley/membership'
import { BittorrentCounts } from '../counts.ts'
import { BittorrentError, isOutage, isRefusal, refused, tolerateOutage } from '../errors.ts'
import { programOf } from '../inspect/clients.ts'
import { OVERLOADED } from '../load/backlog.ts'
import { OPEN, type Rules } from '../policy/rules.ts'
import { RateLimit, type RateOptions } from '../rates.ts'
import type {
  Admission,
  Announcement,
  Offer,
  PeerQuery,
  Report,
  SwarmCounts,
  TrackerSwarms
} from '../swarms.ts'
import { SwarmTable } from '../table/swarm-table.ts'
import type { Traffic } from '../table/traffic.ts'
import {
  INTERVAL_VARIATION,
  MAX_IN_FLIGHT,
  MAX_KEYED_ADDRESSES,
  MAX_PEERS,
  MAX_REPORTED_BYTES,
  MIN_LIFETIME_MS,
  MIN_SECONDS,
  PEERS_DEFAULT,
  REQUEST_RATES,
  RETRY_SECONDS
} from './limits.ts'
import { ClientTimes } from './round-trips.ts'

export interface AnnounceRequest
  extends Pick<Announcement, 'peerId' | 'event' | 'rttMs'>,
    Pick<PeerQuery, 'protocol'> {
  /** The age of a new connection id, which is at least one round trip. */
  readonly idAgeMs?: number | undefined
  readonly infoHash: Uint8Array
  /** The user's key, from the tracker's URL. */
  readonly passkey?: string | undefined
  /** Whether the client has nothing left to download; absent if it does not say. */
  readonly isSeed?: boolean | undefined
  /** Bytes since the client started the torrent. */
  readonly uploaded?: number | undefined
  readonly downloaded?: number | undefined
  readonly isLibtorrent?: Report['isLibtorrent']
  /** Number of peers that the client wants; if absent or negative, PEERS_DEFAULT. */
  readonly max?: number | undefined
  /** Chooses the peers of the other IP version that the client can use. */
  readonly usableOf?: (peers: Buffer) => Buffer
}

export interface CoreOptions {
  /** The store, or a function that returns the one in use. */
  readonly swarms: TrackerSwarms | (() => TrackerSwarms)
  /** Whether a peer at this private address is accepted (private-peers.ts). */
  readonly acceptsLocal: (ip: string) => boolean
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number
  readonly counts?: BittorrentCounts | undefined
  /** Accepted requests per second, if other than in limits.ts. */
  readonly rates?: RateOptions | undefined
  /** Default: everybody is served. */
  readonly rules?: Rules | undefined
  /** Default: no bytes are counted. */
  readonly traffic?: Pick<Traffic, 'report'> | undefined
}

const NO_PEERS: SwarmCounts = { seeds: 0, leechers: 0, completed: 0 }

export class TrackerCore {
  readonly counts: BittorrentCounts
  readonly rules: Rules
  readonly #times: ClientTimes
  readonly #options: CoreOptions
  readonly #requestRate: RateLimit
  readonly #inFlight = new Shares(MAX_IN_FLIGHT)
  /**
   * The last valid key of each address. A scrape by UDP uses it, because its packet has no room for
   * a key (BEP 41).
   */
  readonly #keys = new LruMap<string, string>(MAX_KEYED_ADDRESSES)

  constructor(options: CoreOptions) {
    this.#options = options
    this.#times = new ClientTimes(options.now)
    this.counts = options.counts ?? new BittorrentCounts()
    this.rules = options.rules ?? OPEN
    this.#requestRate = new RateLimit(REQUEST_RATES, options.rates)
  }

  get swarms(): TrackerSwarms {
    const { swarms } = this.#options
    return typeof swarms === 'function' ? swarms() : swarms
  }

  /**
   * Stores an announcement, and resolves with the client's peers when the ledger's round has ended.
   * In an outage it answers as `offerInOutage` does. A client with port 0 accepts no connections.
   * It gets peers, but is not offered to others.
   * @throws BittorrentError TRACKER_REFUSED, SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE
   */
  async announce(peer: Endpoint, asked: AnnounceRequest): Promise<Offer> {
    const leave = this.admit(peer.ip)
    try {
      await this.rules.loading(asked.passkey)
      if (this.swarms.timing !== undefined) asked = await this.#timed(peer, asked)
      const { offer, outage } = await (this.swarms.admit
        ? this.#askFirst(peer, asked)
        : this.#storeFirst(peer, asked))
      if (outage !== undefined) return this.#despiteOutage(offer, asked, outage)
      this.counts.announced(
        asked.protocol ?? 'http',
        peer.ip,
        asked.peerId && programOf(asked.peerId)
      )
      return offer
    } finally {
      leave()
    }
  }

  /** Whether `announceInRound` can be used: the peers come straight from the table. */
  get servesInRounds(): boolean {
    return this.rules.loading() === undefined && this.swarms instanceof SwarmTable
  }

  /**
   * Like `announce`, for a request that has passed `admit`, and synchronous: the caller runs it
   * within a commit of the ledger, and sends the answer once that commit has resolved.
   * @throws BittorrentError TRACKER_REFUSED, SWARM_BUSY
   */
  announceInRound(peer: Endpoint, asked: AnnounceRequest): Offer {
    // A tracker object was deployed while the request waited.
    if (!this.servesInRounds) throw TOO_MANY
    void this.#storePeer(peer, asked)
    return this.#offer(peer, asked) as Offer
  }

  /**
   * Answers an announcement that could not be made durable, with the peers that this gateway has.
   * The client is asked back soon.
   * @throws `outage` if there are no peers, or if the client has completed its download: it would
   *   not report that again
   */
  async offerInOutage(peer: Endpoint, asked: AnnounceRequest, outage: unknown): Promise<Offer> {
    return this.#despiteOutage(await this.#offer(peer, asked), asked, outage)
  }

  #despiteOutage(offer: Offer, asked: AnnounceRequest, outage: unknown): Offer {
    const hasPeers = offer.peers.length > 0 || (offer.otherPeers?.length ?? 0) > 0
    if (!hasPeers || asked.event === 'completed') throw outage
    this.counts.add('trackerFailures')
    return {
      ...offer,
      interval: this.vary(Math.min(offer.interval ?? this.rules.settings.interval, MIN_SECONDS))
    }
  }

  /** Admits an announcement from this address, as `enter` does. */
  admit(ip: string): () => void {
    if (!isUnicast(ip) || (isLocal(ip) && !this.#options.acceptsLocal(ip)))
      throw refused('address is private')
    return this.enter(ip)
  }

  /** Adds the round-trip time to the client to its request. */
  async #timed(peer: Endpoint, asked: AnnounceRequest): Promise<AnnounceRequest> {
    // A client that the policy refuses must not cause a probe.
    this.check(asked.passkey, asked.infoHash)
    const mayProbe = this.swarms.timing === 'probe' && asked.event !== 'stopped'
    return { ...asked, rttMs: await this.#times.of(peer, asked.idAgeMs, mayProbe) }
  }

  /** The usual order: stores the peer, and then finds peers for it. */
  async #storeFirst(peer: Endpoint, asked: AnnounceRequest): Promise<Admission> {
    const outage = await this.#storePeer(peer, asked).then(() => undefined, tolerateOutage)
    // An overloaded gateway gives up here, because looking for peers would add to the load.
    if (outage === OVERLOADED) throw outage
    return { offer: await this.#offer(peer, asked), outage }
  }

  /**
   * The order with a tracker object that may refuse the client: asks the object, which then has the
   * peer stored.
   */
  async #askFirst(peer: Endpoint, asked: AnnounceRequest): Promise<Admission> {
    // The user's bytes are credited whatever the object's verdict is. The ledger's round for them
    // also brings the other gateways' peers.
    const reported = this.store(peer, asked, this.#lifetimeMs(), () => this.swarms.catchUp())
    const earlierOutage = await reported.then(() => undefined, tolerateOutage)
    const { swarms } = this
    // The tracker object was removed meanwhile.
    if (swarms.admit === undefined) throw TOO_MANY
    const { offer, outage } = await swarms.admit(
      asked.infoHash,
      peer,
      queryOf(peer, asked),
      (interval) => this.#announcementOf(asked, this.#lifetimeMs(interval))
    )
    return { offer, outage: outage ?? earlierOutage }
  }

  #storePeer(peer: Endpoint, asked: AnnounceRequest): Promise<unknown> {
    return this.store(peer, asked, this.#lifetimeMs(), (what) =>
      peer.port > 0 ? this.swarms.announce(asked.infoHash, peer, what) : this.swarms.catchUp()
    )
  }

  /**
   * How long a peer stays without another announcement: one and a half intervals.
   * @param chosen a tracker object's interval, which counts if it is the longer one
   */
  #lifetimeMs(chosen = 0): number {
    return Math.max(1_500 * Math.max(chosen, this.rules.settings.interval), MIN_LIFETIME_MS)
  }

  #offer(peer: Endpoint, asked: AnnounceRequest): Offer | Promise<Offer> {
    const { swarms } = this
    const { infoHash, protocol } = asked
    const want = queryOf(peer, asked)
    const places = protocol === 'http' ? (swarms.placesForOther?.(infoHash, peer, want) ?? 0) : 0
    const offer = (ofOther: number): Offer | Promise<Offer> =>
      ofOther === 0 ? swarms.offer(infoHash, peer, want) : this.#offerBoth(peer, asked, ofOther)
    return typeof places === 'number' ? offer(places) : places.then(offer)
  }

  /**
   * Offers peers of both IP versions, at most `ofOther` of the other version. The client's own
   * version gets all remaining places.
   */
  async #offerBoth(peer: Endpoint, asked: AnnounceRequest, ofOther: number): Promise<Offer> {
    const { swarms } = this
    const want = queryOf(peer, asked)
    const family = otherFamily(want.family)
    const { peers } = await swarms.offer(asked.infoHash, peer, { ...want, max: ofOther, family })
    const otherPeers = asked.usableOf?.(peers) ?? peers
    const max = want.max - otherPeers.length / COMPACT_BYTES[family]
    return { ...(await swarms.offer(asked.infoHash, peer, { ...want, max })), otherPeers }
  }

  /**
   * Seconds until the client's next announcement. The interval of a tracker object is passed on as
   * it is.
   */
  intervalOf(offer: Offer): number {
    return offer.interval ?? this.vary(this.rules.settings.interval)
  }

  /**
   * Varies an interval at random, if the policy says so. Clients that have started together then
   * drift apart.
   */
  vary(seconds: number): number {
    if (!this.rules.settings.varyInterval) return seconds
    return Math.round(seconds * (1 + INTERVAL_VARIATION * (2 * Math.random() - 1)))
  }

  /** @throws BittorrentError TRACKER_REFUSED */
  #announcementOf(asked: AnnounceRequest, lifetimeMs: number): Announcement {
    const { infoHash, peerId, passkey, event, isSeed: seed, rttMs } = asked
    const isKeyed = this.check(passkey, infoHash)
    const client =
      event !== undefined && peerId ? Buffer.from(peerId).toString('latin1') : undefined
    return { event, seed, client, rttMs, peerId, lifetimeMs, ...(isKeyed && { key: passkey }) }
  }

  /**
   * Checks an announcement against the policy, which has to be loaded, and stores it together with
   * the bytes that it reports.
   * @throws BittorrentError TRACKER_REFUSED, and what `write` throws
   */
  store(
    { ip, port }: Endpoint,
    asked: AnnounceRequest,
    lifetimeMs: number,
    write: (what: Announcement) => Promise<unknown>
  ): Promise<unknown> {
    const { infoHash, isLibtorrent } = asked
    const what = this.#announcementOf(asked, lifetimeMs)
    const { key, peerId, event, seed } = what
    const written = write(what)
    if (key === undefined || peerId === undefined) return written
    this.#keys.set(holderOf(ip), key)
    const bytes = [plausible(asked.uploaded), plausible(asked.downloaded)] as const
    const channel = `${holderOf(ip)} ${port}`
    const report = { key, infoHash, peerId, bytes, event, seed, lifetimeMs, isLibtorrent, channel }
    const reported = this.#options.traffic?.report(report)
    // Within `Ledger.commit`, both calls return the same promise: that of the ledger's round, whose
    // failure the caller handles.
    if (reported === undefined || reported === written) return written
    const both = Promise.all([written, reported])
    // `announceInRound` does not wait for this promise, so a rejection must not be left unhandled.
    // If the two promises differ there, its commit has already failed.
    both.catch(() => {})
    return both
  }

  /**
   * The counts of these swarms. A torrent that the policy refuses is counted as empty. If the
   * policy refuses all of them, the request is refused.
   * @throws BittorrentError TRACKER_REFUSED, SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE
   */
  async scrape(
    ip: string,
    hashes: readonly Uint8Array[],
    passkey?: string,
    swarms?: Pick<TrackerSwarms, 'scrapeAll'>
  ): Promise<SwarmCounts[]> {
    const leave = this.enter(ip, hashes.length)
    try {
      await this.rules.loading(passkey)
      const admitted = hashes.filter((infoHash) => this.rules.admits(infoHash))
      this.check(passkey, admitted[0] ?? hashes[0])
      const all = await (swarms ?? this.swarms).scrapeAll(admitted, ip)
      this.counts.add('trackerScrapes', hashes.length)
      return hashes.map((infoHash) => all[admitted.indexOf(infoHash)] ?? NO_PEERS)
    } finally {
      leave()
    }
  }

  /** The key with which this address last announced itself. */
  keyOf(ip: string): string | undefined {
    return this.#keys.peek(holderOf(ip))
  }

  /**
   * Applies the policy. The key is checked first, so that a stranger does not learn which torrents
   * a private tracker has.
   * @returns whether the key is valid
   * @throws BittorrentError TRACKER_REFUSED
   */
  check(passkey: string | undefined, infoHash?: Uint8Array): boolean {
    const { rules } = this
    const state = passkey === undefined ? 'missing' : rules.stateOf(passkey)
    if (state !== 'valid' && rules.settings.private) {
      this.counts.add('trackerKeysRefused')
      throw refused(`passkey is ${state}`)
    }
    if (infoHash !== undefined && !rules.admits(infoHash)) {
      this.counts.add('trackerTorrentsRefused')
      throw refused(UNREGISTERED)
    }
    return state === 'valid'
  }

  /**
   * Admits a request, which counts as `cost` requests for the rate limits.
   * @returns the function to call when it has ended
   * @throws BittorrentError TRACKER_REFUSED, SWARM_BUSY
   */
  enter(ip: string, cost = 1): () => void {
    const now = this.#options.now()
    let reached = this.#requestRate.take(ip, now)
    while (reached === undefined && --cost > 0) reached = this.#requestRate.take(ip, now)
    const leave = reached === undefined ? this.#inFlight.tryTake([holderOf(ip)]) : undefined
    if (leave !== undefined) return leave
    if (reached === undefined) this.counts.full('requests to the trackers')
    else this.counts.limited('requests to the trackers', reached, ip, '--announce-rate')
    throw reached === 'address' ? TOO_OFTEN : TOO_MANY
  }

  /** Counts the error. @returns the reason for the client, without details of the network */
  reasonOf(error: unknown): string {
    if (isRefusal(error)) {
      this.counts.add('trackerRefused')
      return error.message
    }
    const code = error instanceof BittorrentError ? error.code : undefined
    this.counts.add(code === 'SWARM_BUSY' ? 'trackerBusy' : 'trackerFailures')
    if (code === undefined) this.counts.fault(error)
    if (code === 'SWARM_BUSY' && error !== TOO_MANY) this.counts.busy(error as BittorrentError)
    return REASONS[code as keyof typeof REASONS] ?? 'internal error'
  }

  /** Seconds after which a client that got this error should return. */
  retrySecondsOf(error: unknown): number {
    const { interval } = this.rules.settings
    if (isTransient(error)) return this.vary(Math.min(interval, MIN_SECONDS))
    if (!isRefusal(error)) return this.vary(Math.min(interval, RETRY_SECONDS.fault))
    return (
      (error.details.interval as number | undefined) ??
      this.vary(Math.min(interval, RETRY_SECONDS.policy))
    )
  }
}

function queryOf({ ip }: Endpoint, asked: AnnounceRequest): PeerQuery {
  const { event, isSeed, protocol, rttMs, peerId, max = -1 } = asked
  const wanted = event === 'stopped' ? 0 : max < 0 ? PEERS_DEFAULT : Math.min(max, MAX_PEERS)
  return { max: wanted, family: familyOf(ip), seedsFirst: !isSeed, protocol, rttMs, peerId }
}

/** The counts of a scrape by info-hash, as the HTTP and WebSocket trackers send them (BEP 48). */
export function filesOf(hashes: readonly Uint8Array[], all: readonly SwarmCounts[]) {
  const files = all.map(({ seeds, leechers, completed }, at) => [
    Buffer.from(hashes[at]!).toString('latin1'),
    { complete: seeds, incomplete: leechers, downloaded: completed }
  ])
  return Object.fromEntries(files) as Record<string, Record<string, number>>
}

/** Whether a client that got this error should soon try again. */
export function isTransient(error: unknown): boolean {
  return error === TOO_OFTEN || isOutage(error)
}

/** Undefined for a counter that is missing, has overflowed or is negative. */
function plausible(bytes = Number.NaN): number | undefined {
  // `Math.abs` turns -0 into 0.
  return bytes >= 0 && bytes <= MAX_REPORTED_BYTES ? Math.abs(Math.floor(bytes)) : undefined
}

/** The words by which clients and their scripts recognize a torrent that was removed. */
export const UNREGISTERED = 'unregistered torrent'

// These are made once, because a flood gets many of them, and a stack trace costs more than an
// answer.
const TOO_OFTEN = refused('too many requests from your address')
const TOO_MANY = new BittorrentError('SWARM_BUSY', 'too many requests; try again later')

const REASONS = {
  SWARM_BUSY: 'busy, try again later',
  SWARM_REFUSED: 'refused',
  SWARM_UNREACHABLE: 'not available, try again later'
}
