// Builds the Bloom filters with which clients estimate the number of peers of a torrent, without
// fetching them (BEP 33). They are cached, because building them is expensive and anybody may ask
// for them.
import { createHash } from 'node:crypto'
import { LruMap } from '@halley/basics'
import { type Family, ipBytes } from '@halley/mainline'
import { type SwarmPeer, type Swarms, swarmName } from '../swarms.ts'
import { FILTER_MS, FILTER_PEERS, FILTERED_SWARMS } from './limits.ts'
import type { Reply } from './reply.ts'

type Filters = Reply['filters']

/** Returns a function that gets the filters of a swarm, or undefined if it has no peers. */
export function cachedFilters(swarms: Swarms) {
  const cache = new LruMap<string, { until: number; filters: Promise<Filters> }>(FILTERED_SWARMS)
  return (infoHash: Uint8Array, family: Family, now: number): Promise<Filters> => {
    const name = swarmName(infoHash, family)
    const cached = cache.get(name)
    if (cached !== undefined && now < cached.until) return cached.filters
    const filters = swarms.allPeers(infoHash, family, FILTER_PEERS).then(filtersOf)
    cache.set(name, { filters, until: now + FILTER_MS })
    filters.catch(() => cache.delete(name))
    return filters
  }
}

/** An IP address counts once, even if several clients share it (BEP 33). */
function filtersOf(all: readonly SwarmPeer[]): Filters {
  if (all.length === 0) return undefined
  const seeds = new Set(all.filter(({ seed }) => seed).map(({ ip }) => ip))
  const peers = new Set(all.map(({ ip }) => ip)).difference(seeds)
  return { seeds: filterOf(seeds), peers: filterOf(peers) }
}

const FILTER_BYTES = 256

/**
 * A Bloom filter, in which each address sets two bits. A client can combine the filters of many
 * nodes with a bitwise OR.
 */
export function filterOf(addresses: Iterable<string>): Buffer {
  const filter = Buffer.alloc(FILTER_BYTES)
  for (const ip of addresses) {
    const digest = createHash('sha1').update(ipBytes(ip)).digest()
    for (const at of [0, 2]) {
      const bit = digest.readUInt16LE(at) % (8 * FILTER_BYTES)
      filter[bit >> 3]! |= 1 << (bit & 7)
    }
  }
  return filter
}
