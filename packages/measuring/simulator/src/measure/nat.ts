// Simulates how many requests succeed while many nodes are behind NAT, and the nodes that relay for
// them restart one at a time. Clients ask random nodes, so most requests need a relayed or a
// hole-punched link.
//
// It also counts the round trips of gets while nothing fails: without NAT, and through relays that
// no direct link replaces.

import type { Millis } from '@halley/basics'
import {
  type ClientRequest,
  type ClientResponse,
  encodeValue,
  type Key,
  type NodeId,
  type VersionVector
} from '@halley/model'
import { largeWorld, type Results } from './large-world.ts'

export const NAT_DEFAULTS = {
  nodes: 20,
  /** The share of the nodes that is behind NAT. */
  behind: 0.6,
  /** Probability that a relay connects two nodes when it is asked. */
  connects: 0.9,
  /** Probability that a direct link replaces a relayed one. */
  punches: 0.7,
  requests: 20_000,
  /** How often a node that relays is killed. It restarts ten seconds later. */
  restartSeconds: 60,
  seed: 'nat'
}

const REQUEST_EVERY_MS: Millis = 50
const DOWN_MS: Millis = 10_000
const KEYS = 20
/**
 * The one-way latency of a message: much longer than a node's own work, and short enough for every
 * timeout.
 */
const ONE_WAY_MS: Millis = 20

export function measureNat(options: typeof NAT_DEFAULTS): Results {
  const { nodes, behind, connects, punches, requests, restartSeconds, seed } = options
  const large = largeWorld({ seed, reach: 'all', links: { relays: { connects, punches } } })
  const { world, prng, live } = large
  const open = Math.max(1, Math.round(nodes * (1 - behind)))
  large.populate(nodes, 1_000, open)
  const relays = live.slice(0, open)
  world.agenda.pass(30_000)

  const failures: Record<string, number> = {}
  const tookMs: Millis[] = []
  /** What clients know of each key, so that puts replace older values. */
  const contexts = new Map<Key, VersionVector>()
  const counts = { succeeded: 0, broken: 0 }
  const ask = (op: 'get' | 'put'): void => {
    const key = `key ${prng.below(KEYS)}`
    const node = prng.pick(live.filter((id) => world.host(id).isUp))
    const askedAt = world.agenda.now
    const answered = (response: ClientResponse): void => {
      if (!response.ok) {
        failures[response.failure.code] = (failures[response.failure.code] ?? 0) + 1
        return
      }
      counts.succeeded++
      contexts.set(key, response.context)
      if (op === 'get') tookMs.push(world.agenda.now - askedAt)
    }
    const context = contexts.get(key) ?? {}
    const request = op === 'get' ? { op, key } : { op, key, value: encodeValue(askedAt), context }
    world.ask(node, 'client', request, { answered, broken: () => counts.broken++ })
  }
  for (let at = 0; at < requests; at++) {
    if (at % Math.round((restartSeconds * 1_000) / REQUEST_EVERY_MS) === 0) {
      const relay = prng.pick(relays)
      world.crash(relay)
      world.agenda.after(DOWN_MS, () => world.start(relay))
    }
    ask(at % 4 === 0 ? 'put' : 'get')
    world.agenda.pass(REQUEST_EVERY_MS)
  }
  world.agenda.pass(60_000)
  tookMs.sort((a, b) => a - b)
  const getMs = (share: number): Millis =>
    Math.round(tookMs[Math.floor(share * tookMs.length)] ?? 0)
  return {
    ...options,
    succeeded: counts.succeeded / (requests - counts.broken),
    ...failures,
    whoseNodeWasKilled: counts.broken,
    getMsHalf: getMs(0.5),
    getMsNinetyNine: getMs(0.99),
    roundTripsWithoutNat: roundTrips(options, 0),
    roundTripsThroughRelays: roundTrips(options, behind)
  }
}

/** A histogram: for each number of round trips, starting at 0, how many gets took that many. */
function roundTrips({ nodes, seed }: typeof NAT_DEFAULTS, behind: number): readonly number[] {
  const links = { relays: { connects: 1, punches: 0 }, between: () => ONE_WAY_MS }
  const { world, live, populate } = largeWorld({ seed, reach: 'all', links })
  const open = Math.max(1, Math.round(nodes * (1 - behind)))
  populate(nodes, 1_000, open)
  const counts: number[] = []
  const ask = (node: NodeId, request: ClientRequest, answered: (tookMs: Millis) => void): void => {
    const askedAt = world.agenda.now
    world.ask(node, 'client', request, { answered: () => answered(world.agenda.now - askedAt) })
    world.agenda.pass(1_000)
  }
  for (let at = 0; at < KEYS; at++) {
    const key = `key ${at}`
    ask(live[0]!, { op: 'put', key, value: encodeValue(at), context: {} }, () => {})
    for (const node of live) {
      // The first get finds out which nodes hold the object.
      ask(node, { op: 'get', key }, () => {})
      ask(node, { op: 'get', key }, (tookMs) => {
        const trips = Math.round(tookMs / (2 * ONE_WAY_MS))
        while (counts.length <= trips) counts.push(0)
        counts[trips]!++
      })
    }
  }
  return counts
}
