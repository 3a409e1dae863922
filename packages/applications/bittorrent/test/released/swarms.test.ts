// Swarms that an earlier release has stored in objects. swarm.aso.js in this folder is their code.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { temporaryFolder } from '../../../../../test/support/folder.ts'
import { eventually } from '../../../../../test/support/wait.ts'
import { SwarmKeeper } from '../../src/swarm/keeper.ts'
import { gatewayAt } from '../gateway.ts'
import { loneNode } from '../proxied.ts'
import { HASH, keeperOf, names, peer, REQUESTER } from '../swarm/keepers.ts'

const code = await readFile(new URL('swarm.aso.js', import.meta.url), 'utf8')

test('an object with that code takes today’s announcements, and counts a download once', async () => {
  await using network = await createTestNetwork()
  const [node, other] = network.nodes
  await new SwarmKeeper(node!, { code, now: () => network.time }).announce(HASH, peer(1), {
    event: 'started'
  })
  const keeper = keeperOf(other!, network)
  for (let times = 0; times < 3; times++)
    await keeper.announce(HASH, peer(1), { event: 'completed' })
  await keeper.announce(HASH, peer(2), { event: 'completed' })
  await keeper.announce(HASH, peer(3), { event: 'started' })
  await keeper.announce(HASH, peer(3), { event: 'stopped' })
  await network.advance('2s')
  assert.deepEqual(await keeper.scrape(HASH), { seeds: 2, leechers: 0, completed: 2 })
  assert.deepEqual(
    names(await keeper.peers(HASH, REQUESTER, { max: 9, family: 4 })),
    names([peer(1), peer(2)])
  )
})

test('at its first start, a tracker copies the peers of those objects into its table', async (t) => {
  const node = await loneNode(t)
  await new SwarmKeeper(node, { code }).announce(
    HASH,
    { ip: '192.0.2.1', port: 7001 },
    { seed: true }
  )
  await using gateway = await gatewayAt(node, { folder: temporaryFolder(t) })
  await eventually(async () =>
    assert.deepEqual(await gateway.ways[2].ask(Buffer.from(HASH)), [7001])
  )
})
