// What a busy gateway logs after its answer, and what it still logs before.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { TokenBucket } from '@halley/basics'
import { until } from '../../../../../test/support/wait.ts'
import { ABANDONED_MS, PAGE_BYTES, WRITE_RATE } from '../../src/ledger/limits.ts'
import { RecentKeys } from '../../src/policy/recent-keys.ts'
import { atPort, hash, range } from '../swarm/stub-node.ts'
import { MemoryNetwork } from './memory-network.ts'

/** A gateway that has used up its burst of writes. The network's clock stands still. */
async function busyGateway(t: TestContext) {
  const network = new MemoryNetwork(t)
  const [here, there] = [network.gateway('a'), network.gateway('b')]
  const recentKeys = new RecentKeys(here.ledger)
  for (const port of range(WRITE_RATE.size)) await here.table.announce(hash(0), atPort(port), {})
  assert.equal((await there.table.scrapeAll([hash(0)]))[0]?.leechers, WRITE_RATE.size)
  await here.table.announce(hash(1), atPort(1), {})
  // The peers of swarm 1 that the other gateway finds, which are those that were logged.
  const loggedPeers = async () => {
    const [counts] = await there.table.scrapeAll([hash(1)])
    return counts!.seeds + counts!.leechers
  }
  return { ...here, network, there, recentKeys, loggedPeers }
}

test('announcements, scrapes and unknown keys cause no write, and the next one has all peers', async (t) => {
  const { network, table, recentKeys, loggedPeers } = await busyGateway(t)
  await table.announce(hash(1), atPort(2), { event: 'completed' })
  await recentKeys.catchUp()
  assert.deepEqual(await table.scrapeAll([hash(1)]), [{ seeds: 1, leechers: 1, completed: 1 }])
  assert.equal(await loggedPeers(), 0)
  network.now += WRITE_RATE.everyMs
  await until(async () => (await loggedPeers()) === 2, 'the next tick')
})

test('a stop logs the rest', async (t) => {
  const { ledger, loggedPeers } = await busyGateway(t)
  await ledger.stop()
  assert.equal(await loggedPeers(), 1)
})

test('the bytes of a user are durable before the answer, also within a lazy round', async (t) => {
  const { ledger, table, traffic, there, loggedPeers } = await busyGateway(t)
  const client = {
    key: 'KEY',
    infoHash: hash(1),
    peerId: hash(9),
    channel: '4',
    lifetimeMs: 60_000
  }
  await traffic.report({ ...client, event: 'started', bytes: [0, 0] })
  await ledger.commitSoft(() => void traffic.report({ ...client, bytes: [5, 7] }))
  await table.announce(hash(1), atPort(2), {})
  assert.equal(await loggedPeers(), 1)
  assert.deepEqual(there.traffic.of('KEY'), [5, 7])
})

test('a browser waits like other peers while no other gateway has a log', async (t) => {
  const { table, loggedPeers } = await busyGateway(t)
  await table.announce(hash(1), { browser: hash(9) }, {})
  assert.equal(await loggedPeers(), 0)
})

test('among gateways, a browser is logged at once, and so is its departure', async (t) => {
  const { table, there, loggedPeers } = await busyGateway(t)
  await there.table.announce(hash(2), atPort(1), {})
  await table.announce(hash(1), { browser: hash(9) }, {})
  assert.equal(await loggedPeers(), 2)
  await table.update(hash(1), hash(9), { event: 'stopped' })
  assert.equal(await loggedPeers(), 1)
})

test('a full page does not wait in memory', async (t) => {
  const { table, loggedPeers } = await busyGateway(t)
  const ports = range(PAGE_BYTES / 64)
  await Promise.all(ports.map((port) => table.announce(hash(1), atPort(port), {})))
  assert.equal(await loggedPeers(), ports.length)
})

test('a compaction is written before the log that it has copied is deleted', async (t) => {
  const { network, table } = await busyGateway(t)
  const gone = network.gateway('gone')
  await gone.table.announce(hash(2), atPort(1), { lifetimeMs: 2 * ABANDONED_MS })
  gone.crash()
  network.now += ABANDONED_MS + 1
  t.mock.method(TokenBucket.prototype, 'take', () => false)
  await table.catchUp()
  const [counts] = await network.gateway('new').table.scrapeAll([hash(2)])
  assert.equal(counts?.leechers, 1)
})

test('after a failed write, no round succeeds without one', async (t) => {
  const { network, table, ledger } = await busyGateway(t)
  network.fails = (_gateway, isWrite) => isWrite
  await assert.rejects(ledger.commit())
  await assert.rejects(table.announce(hash(1), atPort(2), {}))
})
