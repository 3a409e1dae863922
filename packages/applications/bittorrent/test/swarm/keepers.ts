// What the tests of the tracker object share: a swarm, its peers, and a keeper at each node of a
// simulated network.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import type { Endpoint } from '@halley/mainline'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { SwarmKeeper } from '../../src/swarm/keeper.ts'

export const code = await readFile(new URL('../../src/swarm/swarm.aso.js', import.meta.url), 'utf8')
export const HASH = Buffer.alloc(20, 7)
export const KEY = `bittorrent/4/${HASH.toString('hex')}`
export const REQUESTER = { ip: '10.255.255.255', port: 1 }

export const peer = (at: number) => ({
  ip: `10.${at >> 16}.${(at >> 8) & 255}.${at & 255}`,
  port: 6881
})
export const keeperOf = (node: TestNode, network: { readonly time: number }) =>
  new SwarmKeeper(node, { code, now: () => network.time })
export const gateways = (network: TestNetwork) =>
  network.nodes.map((node) => keeperOf(node, network))
export const names = (peers: readonly Endpoint[]) =>
  peers.map(({ ip, port }) => `${ip}:${port}`).sort()

/** Fills a swarm until it has split into the object `below`, and checks that no peer is missing. */
export async function checkCrowdedSwarm(
  family: 4 | 6,
  count: number,
  below: string
): Promise<void> {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const [here, there] = gateways(network)
  const address = (at: number) =>
    family === 4 ? peer(at) : { ip: `2001:db8::${(at + 1).toString(16)}`, port: 6881 }
  for (let from = 0; from < count; from += 2_000)
    await Promise.all(
      Array.from({ length: 2_000 }, (_, at) =>
        here!.announce(HASH, address(from + at), { seed: at % 10 === 0 })
      )
    )
  assert.deepEqual(await there!.scrape(HASH), {
    seeds: count / 10,
    leechers: (count / 10) * 9,
    completed: 0
  })
  const third = gateways(network)[2]!
  assert.ok((await third.allPeers(HASH, family, 6_000)).length >= 6_000)
  const offered = await third.peers(HASH, REQUESTER, { max: 200, family, seedsFirst: true })
  assert.equal(new Set(names(offered)).size, 200)
  assert.ok(network.replicas(`bittorrent/${family}/${HASH.toString('hex')}${below}`).length > 0)
  // A peer that leaves is gone from all objects.
  await Promise.all(
    Array.from({ length: 100 }, (_, at) => there!.announce(HASH, address(at), { event: 'stopped' }))
  )
  assert.deepEqual(await keeperOf(network.nodes[0]!, network).scrape(HASH), {
    seeds: count / 10 - 10,
    leechers: (count / 10) * 9 - 90,
    completed: 0
  })
}
