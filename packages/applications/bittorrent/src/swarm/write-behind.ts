// Spares a busy gateway most puts to the objects of the DHT's swarms. A put for each announcement would limit a network to some hundreds a second.
//
// Beyond CALM_RATE, announcements go into a table of the ledger, where they are durable and all gateways offer them. Their swarms
// wait in a queue, and each then gets its announcements with one put. If the queue is full, announcements are put at once again.
import { getOrInsert, TokenBucket } from '@halley/model'
import { type Endpoint, type Family, familyOf, showEndpoint } from '../addresses.ts'
import { candidatesOf } from '../choice/chooser.ts'
import { isOutage } from '../errors.ts'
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
import type { Shortcuts } from './shortcuts.ts'

export interface WriteBehindParts extends Pick<Shortcuts, 'mayDefer'> {
  readonly keeper: SwarmKeeper
  readonly table: SwarmTable
  /** Milliseconds of the monotonic clock. */
  now(): number
  /** Called for each announcement that its object did not take. */
  onFailure(error: unknown): void
}

interface Waiting {
  readonly infoHash: Uint8Array
  /** By address and port, the latest last. */
  readonly peers: Map<string, { readonly peer: Endpoint; readonly what: Announcement }>
}

export class WriteBehind implements Swarms {
  readonly #parts: WriteBehindParts
  readonly #budget = new TokenBucket(CALM_RATE)
  readonly #queue = new Map<string, Waiting>()
  /** Number of peers in the queue. */
  #count = 0
  #timer: NodeJS.Timeout | undefined

  constructor(parts: WriteBehindParts) {
    this.#parts = parts
  }

  /** A deferred announcement resolves at once, and is durable within a second. @throws BittorrentError as the keeper does */
  async announce(infoHash: Uint8Array, peer: Endpoint, what: Announcement): Promise<void> {
    const { keeper, table } = this.#parts
    const swarm = swarmName(infoHash, familyOf(peer.ip))
    if (!this.#defers(swarm)) return keeper.announce(infoHash, peer, what)
    table.announceBehind(infoHash, peer, what)
    const { peers } = getOrInsert(
      this.#queue,
      swarm,
      (): Waiting => ({ infoHash: Uint8Array.from(infoHash), peers: new Map() })
    )
    const name = showEndpoint(peer)
    const before = peers.get(name)
    if (!peers.delete(name)) this.#count++
    peers.set(name, { peer, what: { ...before?.what, ...what } })
    this.#schedule()
  }

  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): FoundPeers {
    const stored = this.#parts.keeper.peers(infoHash, requester, want)
    const merge = (others: readonly SwarmPeer[]) => {
      // Deferred peers get up to a quarter of a full answer.
      const max = others.length < want.max ? want.max : Math.ceil(want.max / 4)
      const deferred = this.#parts.table.peers(infoHash, requester, { ...want, max })
      return deferred.length === 0 ? others : union(candidatesOf(requester, deferred), others, want.max)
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
    const all = await Promise.all([table, keeper].map((store) => store.allPeers(infoHash, family, max)))
    return [...new Map(all.flat().map((peer) => [showEndpoint(peer), peer])).values()]
  }

  sample(max: number): Uint8Array[] {
    const all = [...this.#parts.keeper.sample(max), ...this.#parts.table.sample(max)]
    return [...new Map(all.map((infoHash) => [swarmName(infoHash, 4), infoHash])).values()].slice(0, max)
  }

  /** Drops the waiting announcements of refused torrents, or they would return when the refusal is lifted. */
  dropRefused(admits: (infoHash: Uint8Array) => boolean): void {
    for (const [name, { infoHash }] of this.#queue) if (!admits(infoHash)) this.#take(name)
  }

  /** The waiting peers stay in the ledger until they expire. */
  stop(): void {
    clearTimeout(this.#timer)
  }

  #defers(swarm: string): boolean {
    const { table, now, mayDefer } = this.#parts
    const { size } = this.#queue
    if (size === 0 && this.#budget.take(now())) return false
    const hasRoom = this.#count < DEFERRED.peers && (size < DEFERRED.swarms || this.#queue.has(swarm))
    return hasRoom && !table.isFull && mayDefer()
  }

  #schedule(): void {
    if (this.#queue.size > 0) this.#timer ??= setTimeout(() => this.#putNext(), CALM_RATE.everyMs).unref()
  }

  #putNext(): void {
    const { keeper, table, onFailure } = this.#parts
    const [name] = this.#queue.keys()
    this.#timer = undefined
    if (name === undefined) return
    const { infoHash, peers } = this.#take(name)
    keeper.together(() => {
      // After a failure, the peer stays in the ledger until it expires.
      for (const { peer, what } of peers.values())
        keeper
          .announce(infoHash, peer, what)
          .then(() => table.expireBehind(infoHash, peer, DEFERRED.overlapMs))
          .catch(onFailure)
    })
    this.#schedule()
  }

  #take(name: string): Waiting {
    const waiting = this.#queue.get(name) as Waiting
    this.#queue.delete(name)
    this.#count -= waiting.peers.size
    return waiting
  }
}

/** A deferred peer replaces its stored record only if it has become a seed, because many clients do not say that they still are one. */
function union(deferred: readonly SwarmPeer[], stored: readonly SwarmPeer[], max: number): SwarmPeer[] {
  const all = [...stored]
  const added = deferred.filter((peer) => {
    const at = stored.findIndex(({ ip, port }) => port === peer.port && ip === peer.ip)
    if (at >= 0 && peer.seed) all[at] = peer
    return at < 0
  })
  return [...all.slice(0, Math.max(max / 2, max - added.length)), ...added].slice(0, max)
}
