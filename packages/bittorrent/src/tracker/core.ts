// The logic that the HTTP and UDP trackers share; they only parse requests and format answers. A client announces itself to join a swarm
// (the peers of a torrent) and get other peers, and scrapes to get a swarm's counts. This file checks the limits, passes both to the store
// of swarms, and decides what to answer.
import { LruMap } from '@halley/model'
import { Shares } from '@halley/network'
import { type Endpoint, familyOf, holderOf, isLocal, isUnicast } from '../addresses.ts'
import { BittorrentCounts } from '../counts.ts'
import { BittorrentError } from '../errors.ts'
import { RateLimit, type RateOptions } from '../rates.ts'
import type { SwarmCounts, SwarmPeer, Swarms } from '../swarms.ts'
import { MAX_IN_FLIGHT, MAX_PEER_IDS, MAX_PEERS, PEERS_DEFAULT, REQUEST_RATES } from './limits.ts'

/** A store of swarms with cached counts, since the answer to each announcement has the counts of the swarm. */
export interface CountedSwarms extends Swarms {
  counts(infoHash: Uint8Array, family: 4 | 6): SwarmCounts
}

export interface AnnounceRequest {
  readonly infoHash: Uint8Array
  /** 20 bytes that the client chose for itself. */
  readonly peerId?: Uint8Array
  /** Random key of the client. Together with the peer id it identifies the client at another address (BEP 7). */
  readonly key?: string
  readonly event?: 'started' | 'stopped' | 'completed'
  /** Bytes that the client still has to download; absent if it does not say. */
  readonly left?: number | bigint
  /** Number of peers that the client wants; if absent or negative, PEERS_DEFAULT. */
  readonly max?: number
  /** Round-trip time to the client, if it was measured. */
  readonly rttMs?: number
}

export interface AnnounceResponse {
  readonly peers: readonly SwarmPeer[]
  readonly counts: SwarmCounts
}

export class TrackerCore {
  readonly #swarms: CountedSwarms
  readonly #acceptsLocal: (ip: string) => boolean
  readonly #requestRate: RateLimit
  readonly #now: () => number
  /** Ids of the peers that announced themselves here, by swarm and address. Clients that want the format of BEP 3 need them. */
  readonly #peerIds = new LruMap<string, Uint8Array>(MAX_PEER_IDS)
  readonly counts: BittorrentCounts
  readonly #inFlight = new Shares(MAX_IN_FLIGHT)

  /**
   * @param acceptsLocal whether a peer at this private address is accepted (private-peers.ts)
   * @param now milliseconds of the monotonic clock
   * @param rates accepted requests per second, if other than in limits.ts
   */
  constructor(
    swarms: CountedSwarms,
    acceptsLocal: (ip: string) => boolean,
    now: () => number,
    counts = new BittorrentCounts(),
    rates: RateOptions = {}
  ) {
    this.#swarms = swarms
    this.#acceptsLocal = acceptsLocal
    this.#requestRate = new RateLimit({ ...REQUEST_RATES, ...rates }, now())
    this.#now = now
    this.counts = counts
  }

  /**
   * Resolves when the announcement is durable. A client with port 0 accepts no connections. It gets peers, but is not announced to them.
   * @throws BittorrentError TRACKER_REFUSED, SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE
   */
  async announce(peer: Endpoint, asked: AnnounceRequest): Promise<AnnounceResponse> {
    const { infoHash, event, left, max = -1 } = asked
    if (!isUnicast(peer.ip) || (isLocal(peer.ip) && !this.#acceptsLocal(peer.ip)))
      throw refused('address is private')
    const leave = this.#enter(peer.ip)
    try {
      const family = familyOf(peer.ip)
      const seed = left !== undefined && BigInt(left) === 0n
      if (peer.port > 0) await this.#rememberPeerId(peer, asked, seed)
      const wanted = max < 0 ? PEERS_DEFAULT : Math.min(max, MAX_PEERS[family])
      const want = { max: wanted, family, seedsFirst: !seed }
      const peers = event === 'stopped' ? [] : await this.#swarms.peers(infoHash, peer, want)
      return { peers, counts: this.#swarms.counts(infoHash, family) }
    } finally {
      leave()
    }
  }

  /** The id of a peer, if it announced itself here. */
  peerIdOf(infoHash: Uint8Array, peer: Endpoint): Uint8Array | undefined {
    return this.#peerIds.peek(nameOf(infoHash, peer))
  }

  async #rememberPeerId(
    peer: Endpoint,
    { infoHash, peerId, key, left, event, rttMs }: AnnounceRequest,
    seed: boolean
  ): Promise<void> {
    if (peerId !== undefined) this.#peerIds.set(nameOf(infoHash, peer), peerId)
    const client = peerId === undefined || key === undefined ? undefined : latin1(peerId) + key
    await this.#swarms.announce(infoHash, peer, {
      ...(left === undefined ? {} : { seed }),
      ...(event === undefined ? {} : { event }),
      ...(client === undefined ? {} : { client }),
      ...(rttMs === undefined ? {} : { rttMs })
    })
    this.counts.add('trackerAnnouncements')
  }

  /** @throws BittorrentError TRACKER_REFUSED, SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE */
  async scrape(ip: string, hashes: readonly Uint8Array[]): Promise<SwarmCounts[]> {
    const all: SwarmCounts[] = []
    for (const infoHash of hashes) {
      const leave = this.#enter(ip)
      try {
        all.push(await this.#swarms.scrape(infoHash, ip))
        this.counts.add('trackerScrapes')
      } finally {
        leave()
      }
    }
    return all
  }

  /** Counts the error. @returns the reason for the client, without details of the network */
  reasonOf(error: unknown): string {
    const code = error instanceof BittorrentError ? error.code : undefined
    this.counts.add(
      code === 'TRACKER_REFUSED'
        ? 'trackerRefused'
        : code === 'SWARM_BUSY'
          ? 'trackerBusy'
          : 'trackerFailures'
    )
    if (!(error instanceof BittorrentError)) {
      this.counts.fault(error)
      return 'internal error'
    }
    if (error.code === 'TRACKER_REFUSED') return error.message
    return REASONS[error.code as keyof typeof REASONS] ?? 'internal error'
  }

  /** Admits a request. @returns the function to call when it has ended */
  #enter(ip: string): () => void {
    const reached = this.#requestRate.take(ip, this.#now())
    if (reached === 'address') throw refused('too many requests from your address')
    const leave = reached === undefined ? this.#inFlight.tryTake([holderOf(ip)]) : undefined
    if (leave === undefined) throw new BittorrentError('SWARM_BUSY', 'too many requests; try again later')
    return leave
  }
}

function nameOf(infoHash: Uint8Array, { ip, port }: Endpoint): string {
  return `${latin1(infoHash)}${ip} ${port}`
}

function latin1({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1')
}

function refused(why: string): BittorrentError {
  return new BittorrentError('TRACKER_REFUSED', why)
}

const REASONS = {
  SWARM_BUSY: 'busy, try again later',
  SWARM_REFUSED: 'refused',
  SWARM_UNREACHABLE: 'not available, try again later'
}
