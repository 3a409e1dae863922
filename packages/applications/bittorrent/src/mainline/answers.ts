// Answers the queries of BitTorrent's Mainline DHT: ping, find_node, get_peers and announce_peer
// (BEP 5), sample_infohashes (BEP 51), and get and put, with which clients store small values
// called items (BEP 44).
//
// This module knows nothing of sockets: it takes a query and its sender's address, and returns the
// answer. If the swarm (the peers of one torrent) is cached, the answer is synchronous, which
// allows 20,000 answers per second.

import {
  bytesOf,
  type Endpoint,
  encode,
  holderOf,
  ID_BYTES,
  isBytes,
  isInteger,
  isLocal,
  isSorted,
  isUnicast,
  type Query
} from '@halley/mainline'
import { Shares } from '@halley/membership'
import type { BittorrentCounts } from '../counts.ts'
import { BittorrentError, isRefusal } from '../errors.ts'
import { programOfNode } from '../inspect/clients.ts'
import { type Item, type Items, isSigned, targetOf } from '../items/item.ts'
import type { Load } from '../load/backlog.ts'
import { RateLimit, type RateOptions } from '../rates.ts'
import type { Announcement, SwarmPeer, Swarms } from '../swarms.ts'
import { cachedFilters } from './filters.ts'
import type { Asker } from './follow-ups.ts'
import * as limits from './limits.ts'
import type { Nearest } from './nearest.ts'
import type { Proximity } from './proximity.ts'
import {
  type Answer,
  type Answering,
  peersThatFit,
  type Refused,
  type Reply,
  type Requester
} from './reply.ts'
import type { RoundTrip } from './round-trips.ts'
import type { Tokens } from './tokens.ts'

export interface AnswersOptions {
  readonly swarms: Swarms
  readonly items: Items
  /**
   * A client gets a token with `get_peers` or `get`, and needs it to write. That proves its
   * address.
   */
  readonly tokens: Tokens
  /** Makes the part that most answers share: our node id, and the nodes nearest to the target. */
  readonly nearest: Nearest
  /** Chooses the peers for clients whose round-trip time is known. Default: the store does. */
  readonly proximity?: Proximity | undefined
  /** A gateway that is behind offers any peers, because choosing near ones is costly. */
  readonly load?: Load
  /** Whether a peer at this private address is accepted (private-peers.ts). */
  acceptsLocal(ip: string): boolean
  /** Accepted announcements per second. Default: see limits.ts. */
  readonly rates?: RateOptions | undefined
  /** Warns of limits and full queues. Default: nobody is warned. */
  readonly counts?: BittorrentCounts | undefined
}

const NO_HASH: Refused = { error: 'protocol', text: 'info_hash is not 20 bytes' }
const NO_TARGET: Refused = { error: 'protocol', text: 'target is not 20 bytes' }
export const BUSY: Refused = { error: 'server', text: 'busy' }

export class Answers {
  readonly #options: AnswersOptions
  readonly #announcements: RateLimit
  readonly #announcementsInFlight = new Shares(limits.ANNOUNCEMENTS_IN_FLIGHT)
  readonly #puts = new RateLimit(limits.PUTS)
  readonly #gets = new RateLimit(limits.GETS)
  readonly #itemsInFlight = new Shares(limits.ITEMS_IN_FLIGHT)
  readonly #filtersOf: ReturnType<typeof cachedFilters>
  /** The current sample of info-hashes (BEP 51), and when it expires. */
  #sample = sampleOf([])
  #sampledUntil = Number.NEGATIVE_INFINITY

  constructor(options: AnswersOptions) {
    this.#options = options
    this.#filtersOf = cachedFilters(options.swarms)
    this.#announcements = new RateLimit(limits.ANNOUNCEMENTS, options.rates)
  }

  /** Whether the answer depends on the round-trip time to the client. */
  needsRoundTrip({ method }: Query): boolean {
    const { proximity, swarms } = this.#options
    return (
      (proximity ?? swarms.timing) !== undefined &&
      (method === 'get_peers' || method === 'announce_peer')
    )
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
        return this.#get(query, from, now)
      case 'put':
        return this.#put(query, from, now)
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
    const { swarms, nearest, tokens, proximity, load } = this.#options
    const token = tokens.of(from.ip, now)
    const near = nearest.reply(infoHash, query, from)
    const isScrape = args.get('scrape') === 1
    const leechersOnly = args.get('noseed') === 1
    const nodes = (near.nodes?.length ?? 0) + (near.nodes6?.length ?? 0)
    const want = {
      max: peersThatFit(nodes, from.family, isScrape),
      family: from.family,
      rttMs: roundTrip?.ms,
      ...(leechersOnly ? { seedsFirst: false } : {})
    }
    const peers = swarms.peers(infoHash, from, want)
    const valuesOf = (known: readonly SwarmPeer[]) => {
      if (proximity && roundTrip && !swarms.isChosen && !load?.isBehind)
        return proximity.choose(infoHash, { ...from, roundTrip }, known, want)
      return leechersOnly ? known.filter(({ seed }) => !seed) : known
    }
    // A client whose swarm cannot be read still needs the nodes, to continue its lookup.
    const withoutPeers = (error: unknown): Answer => {
      if (!(error instanceof BittorrentError)) throw error
      this.#warnIfBusy(error)
      return { ...near, token }
    }
    if (isScrape) {
      const filters = this.#filtersOf(infoHash, from.family, now)
      return Promise.all([peers, filters]).then(([known, made]): Answer => {
        return {
          ...near,
          token,
          ...(made === undefined ? {} : { filters: made }),
          values: valuesOf(known)
        }
      }, withoutPeers)
    }
    if (!(peers instanceof Promise)) return { ...near, token, values: valuesOf(peers) }
    return peers.then(
      (known): Answer => ({ ...near, token, values: valuesOf(known) }),
      withoutPeers
    )
  }

  #announcePeer(query: Query, from: Requester, now: number, roundTrip?: RoundTrip): Answering {
    const { args } = query
    const infoHash = bytesOf(args, 'info_hash', ID_BYTES)
    if (infoHash === undefined) return NO_HASH
    const implied = args.get('implied_port')
    const port = isInteger(implied) && implied !== 0 ? from.port : args.get('port')
    if (typeof port !== 'number' || port < 1 || port > 65_535)
      return { error: 'protocol', text: 'port is not 1 to 65535' }
    const refusal = this.#admit(this.#announcements, 'announcements', query, from.ip, now)
    if (refusal !== undefined) return refusal
    const seed = args.get('seed')
    const what = {
      seed: typeof seed === 'number' ? seed === 1 : undefined,
      program: programOfNode(query.version)
    }
    return this.#store(infoHash, { ip: from.ip, port }, what, from, roundTrip)
  }

  /** Stores an announcement that a client has made at other nodes of the DHT (follow-ups.ts). */
  async adopt(infoHash: Uint8Array, { client, seed, program }: Asker): Promise<void> {
    const peer = { ip: client.ip, port: client.port }
    await this.#store(
      infoHash,
      peer,
      { seed: seed || undefined, program },
      client,
      client.roundTrip
    )
  }

  #store(
    infoHash: Uint8Array,
    peer: Endpoint,
    { seed, program }: Pick<Announcement, 'seed' | 'program'>,
    from: Requester,
    roundTrip?: RoundTrip
  ): Answering {
    const { swarms, acceptsLocal, nearest, proximity } = this.#options
    if (!isUnicast(from.ip) || (isLocal(from.ip) && !acceptsLocal(from.ip)))
      return { error: 'protocol', text: 'address is private' }
    const release = this.#enter(this.#announcementsInFlight, 'announcements', from.ip)
    if (release === undefined) return BUSY
    return swarms
      .announce(infoHash, peer, {
        isPublic: true,
        ...(swarms.isChosen && { sourcePort: from.port }),
        rttMs: roundTrip?.ms,
        ...(seed !== undefined && { seed }),
        ...(program !== undefined && { program })
      })
      .then((): Answer => {
        if (roundTrip)
          proximity?.add(infoHash, { ...peer, seed: seed === true }, { ...from, roundTrip })
        return { id: nearest.self(from.family) }
      }, this.#refusalOf)
      .finally(release)
  }

  #sampleHashes(query: Query, from: Requester, now: number): Answer {
    const target = bytesOf(query.args, 'target', ID_BYTES)
    if (target === undefined) return NO_TARGET
    if (now >= this.#sampledUntil) {
      this.#sample = sampleOf(this.#options.swarms.sample(limits.SAMPLED_SWARMS))
      // If all info-hashes fit into one answer, the sample need not stay the same for a minute.
      this.#sampledUntil =
        now +
        (this.#sample.num > limits.SAMPLES ? limits.SAMPLE_SECONDS * 1_000 : limits.MIN_SAMPLE_MS)
    }
    return { ...this.#options.nearest.reply(target, query, from), sample: this.#sample }
  }

  #get(query: Query, from: Requester, now: number): Answering {
    const target = bytesOf(query.args, 'target', ID_BYTES)
    if (target === undefined) return NO_TARGET
    const { items, tokens, nearest } = this.#options
    // The answer without the item, which a client also gets when a limit is reached or the network
    // fails.
    const base = { ...nearest.reply(target, query, from), token: tokens.of(from.ip, now) }
    if (this.#limit(this.#gets, 'gets', from.ip, now) !== undefined) return base
    const release = this.#enter(this.#itemsInFlight, 'items', from.ip)
    if (release === undefined) return base
    const has = query.args.get('seq')
    return items
      .get(target)
      .then(
        (item): Answer => {
          if (item === undefined) return base
          const { seq } = item
          // A client that already has this version gets only its sequence number.
          if (seq !== undefined && isInteger(has) && has >= seq) return { ...base, seq }
          return { ...base, item, ...(seq === undefined ? {} : { seq }) }
        },
        () => base
      )
      .finally(release)
  }

  /**
   * The sizes and the signature are checked here, before the network is used. The item's object
   * checks the sequence number (items/item.aso.js).
   */
  #put(query: Query, from: Requester, now: number): Answering {
    const { args } = query
    const { items, nearest } = this.#options
    const refusal = this.#admit(this.#puts, 'puts', query, from.ip, now)
    if (refusal !== undefined) return refusal
    const item = itemOf(args)
    if ('error' in item) return item
    const cas = args.get('cas')
    if (cas !== undefined && !isInteger(cas))
      return { error: 'protocol', text: 'cas is not an integer' }
    const release = this.#enter(this.#itemsInFlight, 'items', from.ip)
    if (release === undefined) return BUSY
    return items
      .put(targetOf(item), item, item.k === undefined ? undefined : cas)
      .then((kept): Answer => {
        if (kept === 'stored') return { id: nearest.self(from.family) }
        if (kept === 'refused') return unavailable()
        return {
          error: kept,
          text: kept === 'casMismatch' ? 'CAS mismatch' : 'sequence number is old'
        }
      }, unavailable)
      .finally(release)
  }

  /**
   * Checks the rate limit and the token (tokens.ts) of a write. The rate limit comes first, so that
   * it also limits token guessing.
   */
  #admit(
    limit: RateLimit,
    what: string,
    { args }: Query,
    ip: string,
    now: number
  ): Refused | undefined {
    const hasToken = this.#options.tokens.holds(args.get('token'), ip, now)
    const reached = this.#limit(limit, what, ip, now, hasToken)
    if (reached === 'address') return { error: 'generic', text: `too many ${what}` }
    if (reached === 'all') return BUSY
    return hasToken ? undefined : { error: 'protocol', text: 'bad token' }
  }

  /**
   * Applies a rate limit, and warns the operator. Returns whose limit was reached, or undefined.
   */
  #limit(limit: RateLimit, what: string, ip: string, now: number, isServed = true) {
    const reached = limit.take(ip, now, isServed)
    const flag = limit === this.#announcements ? '--announce-rate' : undefined
    if (reached !== undefined) this.#options.counts?.limited(`the DHT’s ${what}`, reached, ip, flag)
    return reached
  }

  /**
   * Takes a place among the requests in flight. Returns the function that frees it, or undefined if
   * there is no place.
   */
  #enter(inFlight: Shares, what: string, ip: string): (() => void) | undefined {
    const release = inFlight.tryTake([holderOf(ip)])
    if (release === undefined) this.#options.counts?.full(`the DHT’s ${what}`)
    return release
  }

  readonly #refusalOf = (error: unknown): Answer => {
    if (isRefusal(error)) return { error: 'protocol', text: error.message }
    this.#warnIfBusy(error)
    return unavailable()
  }

  #warnIfBusy(error: unknown): void {
    if (error instanceof BittorrentError && error.code === 'SWARM_BUSY')
      this.#options.counts?.busy(error)
  }
}

/** The item in the arguments of a put, or the refusal if it is invalid. */
function itemOf(args: Query['args']): Item | Refused {
  const value = args.get('v')
  if (value === undefined) return { error: 'protocol', text: 'v is missing' }
  if (!isSorted(value)) return { error: 'protocol', text: 'v has keys that are not sorted' }
  // A bencoded value has only one form, so these are the bytes that the sender has hashed and
  // signed.
  const v = encode(value)
  if (v.length > limits.ITEM_BYTES)
    return { error: 'valueTooLarge', text: 'v is larger than 1000 bytes' }
  const key = args.get('k')
  if (key === undefined) return { v }
  const k = bytesOf(args, 'k', 32)
  const sig = bytesOf(args, 'sig', 64)
  if (k === undefined || sig === undefined)
    return { error: 'protocol', text: 'k or sig has a wrong length' }
  const seq = args.get('seq')
  if (!isInteger(seq)) return { error: 'protocol', text: 'seq is not an integer' }
  const salt = args.get('salt')
  if (salt !== undefined && !isBytes(salt))
    return { error: 'protocol', text: 'salt is not a string' }
  if (salt !== undefined && salt.length > limits.SALT_BYTES)
    return { error: 'saltTooLarge', text: 'salt is larger than 64 bytes' }
  const item = {
    v,
    k: Buffer.from(k),
    sig: Buffer.from(sig),
    seq,
    ...(salt?.length ? { salt: Buffer.from(salt) } : {})
  }
  return isSigned(item) ? item : { error: 'signatureInvalid', text: 'signature is invalid' }
}

/**
 * The answer if the request to Halley failed: too few replicas were reachable, or a limit was
 * reached.
 */
function unavailable(): Refused {
  return { error: 'server', text: 'unavailable' }
}

/** A random sample. */
function sampleOf(known: readonly Uint8Array[]): NonNullable<Reply['sample']> {
  const left = [...known]
  const drawn = Array.from({ length: Math.min(limits.SAMPLES, left.length) }, (_, at) => {
    const other = at + Math.floor(Math.random() * (left.length - at))
    const hash = left[other] as Uint8Array
    left[other] = left[at] as Uint8Array
    return hash
  })
  return { interval: limits.SAMPLE_SECONDS, num: known.length, hashes: Buffer.concat(drawn) }
}
