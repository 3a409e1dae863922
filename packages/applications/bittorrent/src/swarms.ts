// The interfaces between the protocols (the Mainline DHT and the trackers) and the stores of
// swarms: swarm/keeper.ts has them in objects of Halley, and table/swarm-table.ts in the memory of
// every gateway. A swarm is the set of peers of one torrent, and is identified by the torrent's
// info-hash of 20 bytes.

import type { TrackerClient } from '@halley/aso'
import type { Endpoint, Family } from '@halley/mainline'
import type { BittorrentError } from './errors.ts'

export const HASH_BYTES = 20
export const EVENTS = ['started', 'stopped', 'completed'] as const

/** The key of a swarm in a map: its family as one character, and then its info-hash. */
export function swarmName(infoHash: Uint8Array, family: Family): string {
  return (
    family + Buffer.from(infoHash.buffer, infoHash.byteOffset, infoHash.length).toString('latin1')
  )
}

export interface SwarmPeer extends Endpoint {
  /** Whether the peer has the complete download. */
  readonly seed: boolean
  /** Round-trip time from this gateway, if it is known. */
  readonly rttMs?: number
}

export interface Announcement {
  /**
   * Absent for a periodic announcement, and for all announcements by the DHT, which has no events
   * (BEP 5).
   */
  readonly event?: (typeof EVENTS)[number] | undefined
  /** Whether the peer has the complete download. Absent if it did not say. */
  readonly seed?: boolean | undefined
  /**
   * With an event: the name that the client uses at each of its addresses, which is its peer id.
   */
  readonly client?: string | undefined
  /** Round-trip time from this gateway to the peer, if it was measured. */
  readonly rttMs?: number | undefined
  /** The announcement came through the DHT, so the torrent is not private (BEP 27). */
  readonly isPublic?: boolean
  /** The UDP port from which an announcement by the DHT came, as did the lookup before it. */
  readonly sourcePort?: number
  /** 20 bytes that the client chose for itself. */
  readonly peerId?: Uint8Array | undefined
  /** The name of a DHT client's program (inspect/clients.ts), if its query has one. */
  readonly program?: string | undefined
  /** The user's key, if it is valid. */
  readonly key?: string | undefined
  /**
   * When the peer expires, unless it announces itself again. Objects decide that themselves.
   * Default: 45 minutes.
   */
  readonly lifetimeMs?: number
}

/** An announcement with a valid key, as it is credited to the user. */
export interface Report extends Pick<Announcement, 'event' | 'seed'> {
  readonly key: string
  readonly infoHash: Uint8Array
  readonly peerId: Uint8Array
  /** Uploaded and downloaded. A total that is undefined stays as it was. */
  readonly bytes: readonly [number | undefined, number | undefined]
  /** The client's address and port. Reports of the same channel arrive in order. */
  readonly channel: string
  /**
   * Whether the request has libtorrent's form. The flag counts only if the peer id is libtorrent's
   * too (table/traffic.ts).
   */
  readonly isLibtorrent?: boolean | undefined
  /** When the peer expires, unless it reports again. */
  readonly lifetimeMs: number
}

export interface PeerQuery {
  /** Largest number of peers. */
  readonly max: number
  readonly family: Family
  /**
   * Whether seeds come first, as downloading peers need them. Absent if it is unknown what the
   * client needs: then both are mixed.
   */
  readonly seedsFirst?: boolean
  /**
   * The peers are a sample for a tracker object, in which every peer of the swarm has to occur now
   * and then. Default: false.
   */
  readonly isSample?: boolean
  /** Default: `dht`. */
  readonly protocol?: TrackerClient['protocol'] | undefined
  /** Round-trip time from this gateway to the client, if it was measured. */
  readonly rttMs?: number | undefined
  /** The client's peer id, if it has one. */
  readonly peerId?: Uint8Array | undefined
}

export interface SwarmCounts {
  readonly seeds: number
  readonly leechers: number
  /** Reported completed downloads. */
  readonly completed: number
}

/** The peers come without a promise if they are cached. */
export type FoundPeers = readonly SwarmPeer[] | Promise<readonly SwarmPeer[]>

/** What the Mainline node needs. */
export interface Swarms {
  /**
   * Whether a tracker object has chosen the result of `peers`, so that nobody may be added to it.
   */
  readonly isChosen?: boolean | undefined
  /** Whether that choice depends on the client. */
  readonly isPerClient?: boolean | undefined
  /**
   * Set if the store uses round-trip times. With `cheap`, it gets only the times that cost nothing
   * to measure. With `probe`, the tracker may open a connection to the client to measure one
   * (tracker/round-trips.ts).
   */
  readonly timing?: 'cheap' | 'probe' | undefined
  /**
   * Resolves when the announcement is durable, or when a busy gateway has put off storing it
   * (swarm/write-behind.ts, and `commitLazily` in ledger/ledger.ts).
   */
  announce(infoHash: Uint8Array, peer: Endpoint, what: Announcement): Promise<void>
  /**
   * Peers for the client at `requester`: most of them near the client, and some at random. An
   * unknown swarm has no peers.
   */
  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): FoundPeers
  /**
   * All peers of the swarm, to count them.
   * @param max about how many are needed; the result may have more
   */
  allPeers(infoHash: Uint8Array, family: Family, max: number): Promise<readonly SwarmPeer[]>
  /**
   * At most `max` info-hashes of swarms that have peers, and were announced through the DHT
   * (BEP 51).
   */
  sample(max: number): readonly Uint8Array[]
}

/** A tracker's answer to an announcement. */
export interface Offer {
  /** In compact form. */
  readonly peers: Buffer
  /** Those of the other IP version, for an answer by HTTP (dual-stack.ts). */
  readonly otherPeers?: Buffer | undefined
  readonly counts: SwarmCounts
  /** Seconds until the next announcement, if that is not what the policy says. */
  readonly interval?: number | undefined
}

export interface Admission {
  readonly offer: Offer
  /** Why the announcement is not durable, if it is not. */
  readonly outage: BittorrentError | undefined
}

/** What the trackers need. */
export interface TrackerSwarms extends Pick<Swarms, 'announce' | 'timing'> {
  offer(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): Offer | Promise<Offer>
  /**
   * How many of the peers that a client wants should be of the other IP version. Absent if a
   * tracker object chooses them.
   */
  placesForOther?(
    infoHash: Uint8Array,
    requester: Endpoint,
    want: PeerQuery
  ): number | Promise<number>
  /**
   * Takes the place of `announce` and `offer` if a tracker object decides who joins.
   * @param announcementOf is called when the peer is stored, with the interval that the object has
   *   chosen
   */
  admit?(
    infoHash: Uint8Array,
    peer: Endpoint,
    want: PeerQuery,
    announcementOf: (interval?: number) => Announcement
  ): Promise<Admission>
  /** Resolves when `offer` is as fresh as after an announcement. */
  catchUp(): Promise<void>
  /** @param ip the address of the client that asks */
  scrapeAll(hashes: readonly Uint8Array[], ip: string): Promise<SwarmCounts[]>
  /** The id that a peer has announced, if it is known. */
  peerIdOf(infoHash: Uint8Array, peer: Endpoint): Uint8Array | undefined
}
