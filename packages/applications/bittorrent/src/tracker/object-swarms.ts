// The trackers' store of swarms (the peers of each torrent) for a tracker object that keeps its
// peers. It serves them from Halley objects that run the operator's code, in place of the table in
// memory (../table/swarm-table.ts).

import { LruMap } from '@halley/basics'
import { compactList, type Endpoint, otherFamily } from '@halley/mainline'
import { inTime } from '../busy.ts'
import { placesForOther, type Supply } from '../dual-stack.ts'
import { BittorrentError } from '../errors.ts'
import { MAX_WAIT_MS } from '../load/backlog.ts'
import type { SwarmKeeper } from '../swarm/keeper.ts'
import type {
  Announcement,
  Offer,
  PeerQuery,
  SwarmCounts,
  Swarms,
  TrackerSwarms
} from '../swarms.ts'
import { MAX_PEER_IDS } from './limits.ts'

/** How long a client waits for an object: for its turn, and then for the request itself. */
const WAIT_MS = MAX_WAIT_MS + 1_500

/**
 * A store of swarms with cached counts, since the answer to each announcement has the counts of the
 * swarm.
 */
export type CountedSwarms = Swarms & Pick<SwarmKeeper, 'counts' | 'scrape'>

export class ObjectSwarms implements TrackerSwarms {
  readonly #swarms: CountedSwarms
  readonly #combines: boolean
  /**
   * Objects have no peer ids. These are the ids of the peers that announced themselves here, by
   * swarm and address.
   */
  readonly #peerIds = new LruMap<string, Uint8Array>(MAX_PEER_IDS)

  /** @param combines whether an answer may have the peers of both IP versions */
  constructor(swarms: CountedSwarms, combines = true) {
    this.#swarms = swarms
    this.#combines = combines
  }

  get timing(): Swarms['timing'] {
    return this.#swarms.timing
  }

  announce(infoHash: Uint8Array, peer: Endpoint, what: Announcement): Promise<void> {
    if (what.peerId !== undefined)
      this.#peerIds.set(nameOf(infoHash, peer), Uint8Array.from(what.peerId))
    return inTime(this.#swarms.announce(infoHash, peer, what), WAIT_MS)
  }

  async offer(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): Promise<Offer> {
    const peers = await inTime(this.#swarms.peers(infoHash, requester, want), WAIT_MS)
    const cached = this.#swarms.counts(infoHash, want.family)
    // The cached counts may lack peers that have just joined, and are offered.
    const seeds = peers.filter(({ seed }) => seed).length
    const counts = {
      ...cached,
      seeds: Math.max(cached.seeds, seeds),
      leechers: Math.max(cached.leechers, peers.length - seeds)
    }
    return { peers: compactList(peers, want.family), counts }
  }

  /**
   * Reads both IP versions' objects to see what each can supply, and then applies ../dual-stack.ts.
   */
  async placesForOther(
    infoHash: Uint8Array,
    requester: Endpoint,
    want: PeerQuery
  ): Promise<number> {
    if (want.max === 0 || !this.#combines) return 0
    const supplyOf = async (query: PeerQuery): Promise<Supply> => {
      const peers = await inTime(this.#swarms.peers(infoHash, requester, query), WAIT_MS)
      return { peers: peers.length, hasSeed: peers.some(({ seed }) => seed) }
    }
    const [own, other] = await Promise.all([
      supplyOf(want),
      // The client is still served if the other version's object fails, which its keeper reports.
      supplyOf({ ...want, family: otherFamily(want.family) }).catch((error: unknown) => {
        if (error instanceof BittorrentError) return { peers: 0, hasSeed: false }
        throw error
      })
    ])
    const isSeed = want.seedsFirst === false
    return placesForOther(want.max, want.family, { ...own, hasSeed: own.hasSeed || isSeed }, other)
  }

  /** Does nothing, because `offer` reads an object itself if the cache is stale. */
  async catchUp(): Promise<void> {}

  scrapeAll(hashes: readonly Uint8Array[], ip: string): Promise<SwarmCounts[]> {
    return inTime(Promise.all(hashes.map((infoHash) => this.#swarms.scrape(infoHash, ip))), WAIT_MS)
  }

  peerIdOf(infoHash: Uint8Array, peer: Endpoint): Uint8Array | undefined {
    return this.#peerIds.peek(nameOf(infoHash, peer))
  }
}

function nameOf(infoHash: Uint8Array, { ip, port }: Endpoint): string {
  return `${Buffer.from(infoHash).toString('latin1')}${ip} ${port}`
}
