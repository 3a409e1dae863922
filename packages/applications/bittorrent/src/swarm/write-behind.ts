// A write-behind cache for the DHT's announcements, in front of the objects that store its swarms
// (keeper.ts). A put for each announcement would limit a network to some hundred announcements a
// second.
//
// Up to CALM_RATE, an announcement is put at once. Beyond that, it goes into a table of the ledger
// (../ledger/ledger.ts), from which all gateways offer the peer. Its put is deferred (writes.ts),
// so that one put carries all announcements of a swarm. If the queue of deferred puts is full, the
// peer just stays in the table until it expires. If the table is full too, new peers beyond
// CALM_RATE are refused.

import { TokenBucket } from '@halley/basics'
import { type Endpoint, type Family, showEndpoint } from '@halley/mainline'
import { withoutSpares } from '../address-limit.ts'
import { within } from '../busy.ts'
import { BittorrentError, isOutage } from '../errors.ts'
import { OVERLOADED, OVERLOADED_WAIT_MS } from '../load/backlog.ts'
import {
  type Announcement,
  type FoundPeers,
  type PeerQuery,
  type SwarmPeer,
  type Swarms,
  swarmName
} from '../swarms.ts'
import type { SwarmTable } from '../table/swarm-table.ts'
import type { SwarmKeeper } from './keeper.ts'
import { CALM_RATE, DEFERRED } from './limits.ts'

export interface WriteBehindParts {
  readonly keeper: SwarmKeeper
  readonly table: SwarmTable
  /** Milliseconds of the monotonic clock. */
  now(): number
  /** Called for each announcement that its object did not take. */
  onFailure(error: unknown): void
}

const FULL = new BittorrentError('SWARM_BUSY', 'the table of the DHT’s peers is full')

export class WriteBehind implements Swarms {
  readonly #parts: WriteBehindParts
  readonly #budget = new TokenBucket(CALM_RATE)
  /**
   * Whether announcements are being deferred, because of load or an outage. The keeper's
   * `hasDeferred` cannot tell that by itself, because its queue also holds the retries of puts that
   * were merely slow.
   */
  #isDeferring = false

  constructor(parts: WriteBehindParts) {
    this.#parts = parts
  }

  /**
   * A deferred announcement resolves at once, and is durable within seconds.
   * @throws BittorrentError as the keeper does
   */
  async announce(infoHash: Uint8Array, peer: Endpoint, what: Announcement): Promise<void> {
    const { keeper, table, now } = this.#parts
    this.#isDeferring &&= keeper.hasDeferred
    // While deferring, all announcements are deferred, unless the table has no room for them.
    const prefersPut = !this.#isDeferring || table.isFull
    const putsAtOnce = prefersPut && this.#budget.take(now())
    if (!putsAtOnce) return this.#defer(infoHash, peer, what)
    const put = keeper.announce(infoHash, peer, what)
    try {
      // A slow put is given up for a deferred one only if the gateway is deferring anyway. Other
      // gateways learn of a deferred peer seconds later, whereas the answer after a put means that
      // all of them find the peer.
      await within(OVERLOADED_WAIT_MS, Promise.allSettled([put])).catch(() => {
        if (this.#isDeferring) throw OVERLOADED
      })
      await put
    } catch (error) {
      if (isOutage(error) && error.details.cause !== 'TIMEOUT') this.#isDeferring = true
      if (error !== OVERLOADED) throw error
      this.#defer(infoHash, peer, what)
    }
  }

  #defer(infoHash: Uint8Array, peer: Endpoint, what: Announcement): void {
    const { keeper, table, onFailure } = this.#parts
    if (table.isFull && !table.has(infoHash, peer)) throw FULL
    this.#isDeferring = true
    table.announceBehind(infoHash, peer, what)
    if (!keeper.canDefer(infoHash, peer)) return
    // The info-hash is copied, so that the packet's buffer does not stay in memory. After a
    // successful put, the peer soon expires from the table. After a failure or a stop, it stays
    // there for its whole lifetime.
    const hash = Uint8Array.from(infoHash)
    const onPut = (error?: unknown) =>
      error === undefined ? table.expireBehind(hash, peer, DEFERRED.overlapMs) : onFailure(error)
    keeper.defer(hash, peer, what, onPut)
  }

  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): FoundPeers {
    const stored = this.#parts.keeper.peers(infoHash, requester, want)
    const merge = (others: readonly SwarmPeer[]) => {
      // Deferred peers get up to a quarter of a full answer.
      const max = others.length < want.max ? want.max : Math.ceil(want.max / 4)
      const deferred = this.#parts.table.peers(infoHash, requester, { ...want, max })
      return deferred.length === 0 ? others : union(withoutSpares(deferred), others, want.max)
    }
    if (!(stored instanceof Promise)) return merge(stored)
    return stored.then(merge, (error: unknown) => {
      const deferred = isOutage(error) ? merge([]) : []
      if (deferred.length === 0) throw error
      return deferred
    })
  }

  async allPeers(infoHash: Uint8Array, family: Family, max: number): Promise<SwarmPeer[]> {
    const { keeper, table } = this.#parts
    const all = await Promise.all(
      [table, keeper].map((store) => store.allPeers(infoHash, family, max))
    )
    return [...new Map(all.flat().map((peer) => [showEndpoint(peer), peer])).values()]
  }

  sample(max: number): Uint8Array[] {
    const all = [...this.#parts.keeper.sample(max), ...this.#parts.table.sample(max)]
    return [...new Map(all.map((infoHash) => [swarmName(infoHash, 4), infoHash])).values()].slice(
      0,
      max
    )
  }
}

/**
 * Combines deferred and stored peers, with the deferred ones first. The stored peers keep at least
 * half of the `max` places. A deferred peer replaces its stored record only if it is a seed,
 * because many clients do not repeat that they are seeds.
 */
function union(
  deferred: readonly SwarmPeer[],
  stored: readonly SwarmPeer[],
  max: number
): SwarmPeer[] {
  const all = [...stored]
  const added = deferred.filter((peer) => {
    const at = stored.findIndex(({ ip, port }) => port === peer.port && ip === peer.ip)
    if (at >= 0 && peer.seed) all[at] = peer
    return at < 0
  })
  const kept = all.slice(0, Math.max(max / 2, max - added.length))
  return [...added.slice(0, max - kept.length), ...kept]
}
