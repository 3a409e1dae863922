// Answers the queries of BitTorrent's Mainline DHT: ping, find_node, get_peers and announce_peer (BEP 5), and sample_infohashes (BEP 51).
// item-answers.ts handles get and put. This module knows nothing of sockets: it takes a query and its sender's address, and returns the
// answer. If the swarm (the peers of one torrent) is cached, the answer is synchronous, which allows 20,000 answers per second.
import { Shares } from '@halley/network'
import { holderOf, isLocal, isUnicast } from '../addresses.ts'
import { BittorrentError } from '../errors.ts'
import { RateLimit, type RateOptions } from '../rates.ts'
import type { SwarmPeer, Swarms } from '../swarms.ts'
import { Filters } from './filters.ts'
import { ItemAnswers, type ItemAnswersOptions } from './item-answers.ts'
import { bytesOf, isInteger, type Query } from './krpc.ts'
import { ANNOUNCEMENTS, ANNOUNCEMENTS_IN_FLIGHT, MIN_SAMPLE_MS, SAMPLE_SECONDS, SAMPLES } from './limits.ts'
import { ID_BYTES } from './node-id.ts'
import type { Proximity } from './proximity.ts'
import {
  type Answer,
  type Answering,
  BAD_TOKEN,
  BUSY,
  NO_HASH,
  NO_TARGET,
  peersThatFit,
  type Reply,
  type Requester,
  unavailable
} from './reply.ts'
import type { RoundTrip } from './round-trips.ts'

export interface AnswersOptions extends ItemAnswersOptions {
  readonly swarms: Swarms
  /** Chooses the peers for clients whose round-trip time is known. Default: the store does. */
  readonly proximity?: Proximity | undefined
  /** Whether a peer at this private address is accepted (private-peers.ts). */
  acceptsLocal(ip: string): boolean
  /** Accepted announcements per second. Default: see limits.ts. */
  readonly rates?: RateOptions | undefined
}

export class Answers {
  readonly #options: AnswersOptions
  readonly #announcements: RateLimit
  readonly #filters: Filters
  readonly #items: ItemAnswers
  readonly #inFlight = new Shares(ANNOUNCEMENTS_IN_FLIGHT)
  /** The current sample of info-hashes (BEP 51), and when it expires. */
  #sample = sampleOf([])
  #sampledUntil = Number.NEGATIVE_INFINITY

  constructor(options: AnswersOptions) {
    this.#options = options
    this.#filters = new Filters(options.swarms)
    this.#announcements = new RateLimit({ ...ANNOUNCEMENTS, ...options.rates })
    this.#items = new ItemAnswers(options)
  }

  /** Whether the answer depends on the round-trip time to the client. */
  needsRoundTrip({ method }: Query): boolean {
    return this.#options.proximity !== undefined && (method === 'get_peers' || method === 'announce_peer')
  }

  to(query: Query, from: Requester, now: number, roundTrip?: RoundTrip): Answering {
    switch (query.method) {
      case 'ping':
        return { id: this.#options.nearest.self(from.family) }
      case 'find_node':
        return this.#findNode(query, from)
      case 'get_peers':
        return this.#getPeers(query, from, now, roundTrip)
      case 'announce_peer':
        return this.#announcePeer(query, from, now, roundTrip)
      case 'get':
        return this.#items.get(query, from, now)
      case 'put':
        return this.#items.put(query, from, now)
      case 'sample_infohashes':
        return this.#sampleHashes(query, from, now)
      default:
        return { error: 'unknownMethod', text: 'method unknown' }
    }
  }

  #findNode(query: Query, from: Requester): Answer {
    const target = bytesOf(query.args, 'target', ID_BYTES)
    if (target === undefined) return NO_TARGET
    return this.#options.nearest.reply(target, query, from)
  }

  #getPeers(query: Query, from: Requester, now: number, roundTrip?: RoundTrip): Answering {
    const { args } = query
    const infoHash = bytesOf(args, 'info_hash', ID_BYTES)
    if (infoHash === undefined) return NO_HASH
    const { swarms, nearest, tokens, proximity } = this.#options
    const token = tokens.of(from.ip, now)
    const near = nearest.reply(infoHash, query, from)
    const isScrape = args.get('scrape') === 1
    const leechersOnly = args.get('noseed') === 1
    const nodes = (near.nodes?.length ?? 0) + (near.nodes6?.length ?? 0)
    const want = {
      max: peersThatFit(nodes, from.family, isScrape),
      family: from.family,
      ...(leechersOnly ? { seedsFirst: false } : {})
    }
    const peers = swarms.peers(infoHash, from, want)
    const valuesOf = (known: readonly SwarmPeer[]) => {
      if (proximity && roundTrip) return proximity.choose(infoHash, { ...from, roundTrip }, known, want)
      return leechersOnly ? known.filter(({ seed }) => !seed) : known
    }
    if (isScrape) {
      const filters = this.#filters.of(infoHash, from.family, now)
      return Promise.all([peers, filters]).then(([known, made]): Answer => {
        return { ...near, token, ...(made === undefined ? {} : { filters: made }), values: valuesOf(known) }
      }, unavailable)
    }
    if (!(peers instanceof Promise)) return { ...near, token, values: valuesOf(peers) }
    return peers.then((known): Answer => ({ ...near, token, values: valuesOf(known) }), unavailable)
  }

  #announcePeer({ args }: Query, from: Requester, now: number, roundTrip?: RoundTrip): Answering {
    const { swarms, tokens, acceptsLocal, nearest, proximity } = this.#options
    const infoHash = bytesOf(args, 'info_hash', ID_BYTES)
    if (infoHash === undefined) return NO_HASH
    const implied = args.get('implied_port')
    const port = isInteger(implied) && implied !== 0 ? from.port : args.get('port')
    if (typeof port !== 'number' || port < 1 || port > 65_535)
      return { error: 'protocol', text: 'port is not 1 to 65535' }
    const hasToken = tokens.holds(args.get('token'), from.ip, now)
    // The rate limit comes before the token check, so that it also limits token guessing.
    const reached = this.#announcements.take(from.ip, now, hasToken)
    if (reached === 'address') return { error: 'generic', text: 'too many announcements' }
    if (reached === 'all') return BUSY
    if (!hasToken) return BAD_TOKEN
    if (!isUnicast(from.ip) || (isLocal(from.ip) && !acceptsLocal(from.ip)))
      return { error: 'protocol', text: 'address is private' }
    const seed = args.get('seed')
    const release = this.#inFlight.tryTake([holderOf(from.ip)])
    if (release === undefined) return BUSY
    const peer = { ip: from.ip, port }
    return swarms
      .announce(infoHash, peer, { isPublic: true, ...(typeof seed === 'number' ? { seed: seed === 1 } : {}) })
      .then((): Answer => {
        if (roundTrip) proximity?.add(infoHash, { ...peer, seed: seed === 1 }, { ...from, roundTrip })
        return { id: nearest.self(from.family) }
      }, refusalOf)
      .finally(release)
  }

  #sampleHashes(query: Query, from: Requester, now: number): Answer {
    const target = bytesOf(query.args, 'target', ID_BYTES)
    if (target === undefined) return NO_TARGET
    if (now >= this.#sampledUntil) {
      this.#sample = sampleOf(this.#options.swarms.sample(Number.POSITIVE_INFINITY))
      // If all info-hashes fit into one answer, the sample need not stay the same for a minute.
      this.#sampledUntil = now + (this.#sample.num > SAMPLES ? SAMPLE_SECONDS * 1_000 : MIN_SAMPLE_MS)
    }
    return { ...this.#options.nearest.reply(target, query, from), sample: this.#sample }
  }
}

function refusalOf(error: unknown): Answer {
  const isPolicy = error instanceof BittorrentError && error.code === 'TRACKER_REFUSED'
  return isPolicy ? { error: 'protocol', text: error.message } : unavailable()
}

/** A random sample. */
function sampleOf(known: readonly Uint8Array[]): NonNullable<Reply['sample']> {
  const left = [...known]
  const drawn = Array.from({ length: Math.min(SAMPLES, left.length) }, (_, at) => {
    const other = at + Math.floor(Math.random() * (left.length - at))
    const hash = left[other] as Uint8Array
    left[other] = left[at] as Uint8Array
    return hash
  })
  return { interval: SAMPLE_SECONDS, num: known.length, hashes: Buffer.concat(drawn) }
}
