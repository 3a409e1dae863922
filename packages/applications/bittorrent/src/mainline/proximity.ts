// Chooses nearby peers for a client of BitTorrent's DHT (`--bittorrent-proximity`). A standard
// client announces itself at all gateways, and asks them all.
//
// Such a client merges the answers, so their order is lost, and a few full ones cover most of a
// swarm. Each answer therefore has to leave the far peers out. A gateway can do that by itself,
// because it knows its round-trip time to the client and to every peer (round-trips.ts):
//
//   1. A client near the gateway gets the peers that are near the gateway too.
//   2. A far client gets a few peers that are as far away as it is. Its neighbours are among these,
//      and so are other places at that distance.
//   3. Every client gets some random peers and a seed, so that the swarm does not fall apart into
//      neighbourhoods.
//
// All gateways draw in the same random order for one client. Otherwise the random peers would add
// up with each gateway and each lookup.
//
// The round-trip times are kept in memory only. The store of swarms still has every peer, and rule
// 3 offers those without a time. A client gets a full answer if few peers have a time, as after a
// restart, or if the swarm is so small that it needs them all.
import { hash } from 'node:crypto'
import { LruMap } from '@halley/basics'
import { familyOf, holderOf, scopeOf, showEndpoint } from '@halley/mainline'
import { withoutSpares } from '../address-limit.ts'
import { SILENT_MS } from '../swarm/limits.ts'
import { type PeerQuery, type SwarmPeer, swarmName } from '../swarms.ts'
import { PROXIMITY } from './limits.ts'
import type { Requester } from './reply.ts'
import type { RoundTrip } from './round-trips.ts'

export interface ProximityOptions {
  /** Milliseconds since 1970. */
  now(): number
  /** Determines the random order. All gateways need the same one, and clients must not know it. */
  secret(): string
}

/** A client that has replied to a ping. */
export interface MeasuredClient extends Requester {
  readonly roundTrip: RoundTrip
}

interface Candidate {
  readonly peer: SwarmPeer
  /** Hash of the peer's address and port. */
  readonly hash: number
  readonly roundTrip?: RoundTrip
}

interface MeasuredPeer extends Candidate {
  /** Address and port of the peer's DHT node. The peer itself may have another port. */
  readonly node: string
  /** The peer's IP address, or its IPv6 /64 (`holderOf`). */
  readonly holder: string
  readonly scope: number
  readonly announcedAt: number
}

export class Proximity {
  readonly #options: ProximityOptions
  /** The peers of each swarm by address and port, oldest announcement first. */
  readonly #swarms = new LruMap<string, Map<string, MeasuredPeer>>(Number.POSITIVE_INFINITY)
  /** Number of peers in all swarms. */
  #count = 0

  constructor(options: ProximityOptions) {
    this.#options = options
  }

  /** Records an announcement that the store has accepted. */
  add(infoHash: Uint8Array, peer: SwarmPeer, client: MeasuredClient): void {
    const { roundTrip } = client
    const swarm = swarmName(infoHash, familyOf(peer.ip))
    const peers = this.#swarms.get(swarm) ?? new Map<string, MeasuredPeer>()
    const [name, node, holder] = [showEndpoint(peer), showEndpoint(client), holderOf(peer.ip)]
    const now = this.#options.now()
    this.#count -= peers.size
    peers.delete(name)
    // The new peer replaces any other peer of the same DHT node. `atAddress` collects the peers at
    // its address, latest first, so that the spares can be dropped (../address-limit.ts).
    const atAddress = [peer]
    for (const [otherName, other] of peers)
      if (other.node === node || isExpired(other, now)) peers.delete(otherName)
      else if (other.holder === holder) atAddress.splice(1, 0, other.peer)
    for (const spare of atAddress.slice(withoutSpares(atAddress, PROXIMITY.peersPerAddress).length))
      peers.delete(showEndpoint(spare))
    const scope = scopeOf(peer.ip)
    peers.set(name, { peer, hash: hashOf(name), roundTrip, node, holder, scope, announcedAt: now })
    if (peers.size > PROXIMITY.peersPerSwarm) peers.delete(peers.keys().next().value as string)
    this.#count += peers.size
    this.#swarms.set(swarm, peers)
    while (this.#count > PROXIMITY.peers) this.#count -= this.#swarms.shift()![1].size
  }

  /**
   * The peers for a client, by the rules above.
   * @param stored what the store offers. It offers nobody if the policy refuses the torrent.
   */
  choose(
    infoHash: Uint8Array,
    client: MeasuredClient,
    stored: readonly SwarmPeer[],
    { max, seedsFirst }: PeerQuery
  ): SwarmPeer[] {
    if (stored.length === 0) return []
    const candidates = this.#candidates(infoHash, client, stored)
    const wanted = seedsFirst === false ? candidates.filter(({ peer }) => !peer.seed) : candidates
    const drawn = this.#shuffle(wanted, client)
    const { ms } = client.roundTrip
    const room = ms <= PROXIMITY.nearMs ? Math.floor(max * NEAR_SHARE) : roomIfFar(drawn.length)
    const near = drawn
      .filter(({ roundTrip }) => roundTrip && mayBeNear(ms, roundTrip.ms))
      .slice(0, room)
    const seed = drawn.filter(({ peer }) => peer.seed).slice(0, 1)
    const offersAll = drawn.length <= PROXIMITY.smallSwarm || isMostlyUnmeasured(drawn)
    const random = offersAll ? drawn : drawn.slice(0, randomCount(near.length))
    return [...new Set([...seed, ...near, ...random])].slice(0, max).map(({ peer }) => peer)
  }

  /**
   * The other measured peers that the client can reach, and the stored ones that were not measured.
   */
  #candidates(infoHash: Uint8Array, client: Requester, stored: readonly SwarmPeer[]): Candidate[] {
    const measured = this.#swarms.get(swarmName(infoHash, familyOf(client.ip)))
    const node = showEndpoint(client)
    const scope = scopeOf(client.ip)
    const now = this.#options.now()
    const candidates: Candidate[] = []
    for (const peer of measured?.values() ?? [])
      if (peer.node !== node && peer.scope >= scope && !isExpired(peer, now)) candidates.push(peer)
    for (const peer of stored) {
      const name = showEndpoint(peer)
      const known = measured?.get(name)
      if (known === undefined || isExpired(known, now))
        candidates.push({ peer, hash: hashOf(name) })
    }
    return candidates
  }

  /**
   * Orders by a hash of the client and the peer (rendezvous hashing), so gateways agree even if
   * they know different peers.
   */
  #shuffle(candidates: readonly Candidate[], client: Requester): Candidate[] {
    const { now, secret } = this.#options
    const period = Math.floor(now() / PROXIMITY.orderMs)
    const key = hash(
      'sha256',
      `${secret()} ${period} ${showEndpoint(client)}`,
      'buffer'
    ).readInt32BE()
    // Each number holds a rank and an index, because sorting numbers is several times faster than
    // sorting objects.
    const { length } = candidates
    const ranks = new Float64Array(length)
    for (let at = 0; at < length; at++) ranks[at] = mix(candidates[at]!.hash ^ key) * length + at
    return Array.from(ranks.sort(), (rank) => candidates[rank % length]!)
  }
}

/** The part of a full answer that near peers may take. */
const NEAR_SHARE = 0.75

function isExpired({ announcedAt }: MeasuredPeer, now: number): boolean {
  return now - announcedAt > SILENT_MS
}

/** Whether two hosts with these round-trip times to the gateway may be near each other. */
function mayBeNear(aMs: number, bMs: number): boolean {
  return Math.max(aMs, bMs) <= PROXIMITY.nearMs || Math.abs(aMs - bMs) <= PROXIMITY.similarMs
}

/**
 * Peers by rule 2: 4 % of the swarm, from 2 to 12. Some of them are far from the client, and must
 * not outnumber its neighbours.
 */
function roomIfFar(peers: number): number {
  return Math.max(2, Math.min(12, Math.floor(peers / 25)))
}

/** Peers by rule 3: a quarter of the answer, and at least two. */
function randomCount(near: number): number {
  return Math.max(2, Math.ceil(near / 3))
}

/**
 * Whether less than a quarter of the peers have a round-trip time. The others count once per
 * address, so that one host cannot tip this with many ports.
 */
function isMostlyUnmeasured(candidates: readonly Candidate[]): boolean {
  const unmeasured = candidates.filter(({ roundTrip }) => roundTrip === undefined)
  const addresses = new Set(unmeasured.map(({ peer }) => peer.ip))
  return addresses.size > 3 * (candidates.length - unmeasured.length)
}

/** FNV-1a, 32 bits. */
function hashOf(text: string): number {
  let sum = 0x811c9dc5
  for (let at = 0; at < text.length; at++) sum = Math.imul(sum ^ text.charCodeAt(at), 0x01000193)
  return sum
}

/** MurmurHash3's finalizer: each bit of the input changes half of the output. */
function mix(bits: number): number {
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b)
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35)
  return (bits ^ (bits >>> 16)) >>> 0
}
