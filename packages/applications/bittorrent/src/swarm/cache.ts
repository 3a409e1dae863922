// The cache of the swarms whose peers are stored in objects. keeper.ts answers clients from it, and
// swarm.ts describes one entry. The cache is limited both in swarms and in peers, and drops the
// least recently used swarm first. That does not affect announcements in flight, because they hold
// a reference to their swarm.

import type { Family } from '@halley/mainline'
import { swarmName } from '../swarms.ts'
import { CACHED_PEERS, MAX_SWARMS, VIEW_MS } from './limits.ts'
import { Swarm } from './swarm.ts'

export class SwarmCache {
  readonly #prefix: string
  /** By family and info-hash, the most recently used last. */
  readonly #swarms = new Map<string, Swarm>()
  /** The number of peers in all swarms. */
  #peers = 0

  /** @param prefix the beginning of the objects' keys */
  constructor(prefix: string) {
    this.#prefix = prefix
  }

  /**
   * The numbers of swarms and peers, for metrics. An empty swarm that is only incidental
   * (`Swarm.isIncidental`) is left out, or each torrent would count twice.
   */
  get size(): { readonly swarms: number; readonly peers: number } {
    const swarms = this.#swarms
      .values()
      .filter(({ isIncidental, counted }) => !isIncidental || counted > 0)
    return { swarms: swarms.reduce((sum) => sum + 1, 0), peers: this.#peers }
  }

  /** The swarm, if it is cached. This does not count as a use. */
  peek(infoHash: Uint8Array, family: Family): Swarm | undefined {
    return this.#swarms.get(swarmName(infoHash, family))
  }

  /** The swarm, which is added without peers if it is not cached. */
  use(infoHash: Uint8Array, family: Family, now: number): Swarm {
    const name = swarmName(infoHash, family)
    const known = this.#swarms.get(name)
    // A busy swarm moves to the end of the map only once a second.
    if (known !== undefined && now - known.usedAt < VIEW_MS) return known
    const swarm = known ?? new Swarm(name, infoHash, family, this.#prefix)
    swarm.usedAt = now
    this.#swarms.delete(name)
    this.#swarms.set(name, swarm)
    this.#makeRoom()
    return swarm
  }

  /** Counts the swarm's peers again after they have changed, unless it has been dropped since. */
  recount(swarm: Swarm): void {
    if (this.#swarms.get(swarm.name) !== swarm) return
    this.#peers += swarm.cached - swarm.counted
    swarm.counted = swarm.cached
    this.#makeRoom()
  }

  drop(swarm: Swarm): void {
    if (this.#swarms.delete(swarm.name)) this.#peers -= swarm.counted
  }

  values(): Iterable<Swarm> {
    return this.#swarms.values()
  }

  #makeRoom(): void {
    for (const swarm of this.#swarms.values()) {
      if (this.#swarms.size <= MAX_SWARMS && this.#peers <= CACHED_PEERS) return
      this.drop(swarm)
    }
  }
}
