// The shortcuts of a busy gateway: deferred puts, and skipped gets. Its budgets never refill here,
// because the test's clock stands still.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createNode } from 'halley'
import { until } from '../../../../../test/support/wait.ts'
import { chosenSwarms } from '../../src/choice/chooser.ts'
import { MAX_WAIT_MS } from '../../src/load/backlog.ts'
import { type KeeperNode, SwarmKeeper } from '../../src/swarm/keeper.ts'
import { CALM_RATE, DEFERRED, VIEW_STALE_MS } from '../../src/swarm/limits.ts'
import { checksumsOf } from '../../src/swarm/shortcuts.ts'
import { WriteBehind } from '../../src/swarm/write-behind.ts'
import { MemoryNetwork } from '../table/memory-network.ts'
import { code, HASH, KEY, names, peer, REQUESTER } from './keepers.ts'
import { idle, range, stubbedKeeper } from './stub-node.ts'

const WANT = { max: 50, family: 4 } as const
const hash = (at: number) => Buffer.from(at.toString(16).padStart(40, '0'), 'hex')

/** A gateway that has used up its puts. Its objects take all announcements, and offer nobody. */
async function busyGateway(t: TestContext, network: MemoryNetwork, id: string) {
  const puts: [key: string, peers: number][] = []
  const node = {
    put: async (key: string, { value }: { value: { news: { peers: Uint8Array } } }) =>
      puts.push([key, value.news.peers.length / 16]),
    get: async () => ({ found: false }),
    coordinates: () => undefined
  }
  const gateway = network.gateway(id)
  const keeper = new SwarmKeeper(node as unknown as KeeperNode, { code })
  const swarms = new WriteBehind({
    ...gateway,
    keeper,
    now: () => 0,
    onFailure: assert.ifError
  })
  t.after(() => keeper.settle())
  for (let at = 0; at < CALM_RATE.size; at++) await swarms.announce(hash(1e6 + at), peer(0), {})
  assert.equal(puts.splice(0).length, CALM_RATE.size)
  const offered = async () => names(await swarms.peers(HASH, REQUESTER, WANT))
  return { ...gateway, keeper, swarms, puts, offered }
}

test('deferred announcements are offered at once, share a put, and then leave the ledger', async (t) => {
  const network = new MemoryNetwork(t)
  const { keeper, swarms, puts, offered, table, ledger } = await busyGateway(t, network, 'a')
  const peers = [1, 2, 3].map(peer)
  await swarms.announce(hash(1), peer(1), {})
  for (const one of peers) await swarms.announce(HASH, one, {})
  keeper.dropRefused((infoHash) => HASH.equals(infoHash))
  assert.deepEqual([await offered(), puts], [names(peers), []])
  await until(() => puts.length > 0, 'the put')
  assert.deepEqual([await offered(), puts], [names(peers), [[KEY, 3]]])
  network.now += DEFERRED.overlapMs
  ledger.expire()
  assert.deepEqual(table.peers(HASH, REQUESTER, WANT), [])
})

test('an announcement that never reaches its object is offered elsewhere, also if it came during an outage', async (t) => {
  const network = new MemoryNetwork(t)
  const [here, there] = [await busyGateway(t, network, 'a'), await busyGateway(t, network, 'b')]
  const countThere = async () =>
    there.ledger
      .commit()
      .then(there.offered)
      .then(({ length }) => length)
  t.mock.method(here.keeper, 'defer', () => {})
  network.fails = () => true
  await here.swarms.announce(HASH, peer(1), {})
  await assert.rejects(here.ledger.commit())
  network.fails = () => false
  await here.swarms.announce(HASH, peer(2), {})
  await until(async () => (await countThere()) === 2, 'the log to be written')
  for (let port = 1; port <= 100; port++)
    await here.swarms.announce(HASH, { ip: '203.0.113.1', port }, {})
  await here.ledger.stop()
  // The two peers from above, and four of the hundred that share an address.
  assert.deepEqual([await countThere(), here.puts], [2 + 4, []])
})

test('only a busy gateway acknowledges an announcement whose put is slow', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const stub = stubbedKeeper()
  stub.onPut = () => new Promise(() => {})
  const { keeper } = stub
  const { table } = new MemoryNetwork(t).gateway('a')
  const swarms = new WriteBehind({
    keeper,
    table,
    now: () => 0,
    onFailure: assert.ifError
  })
  const acknowledged: number[] = []
  // As if an earlier put had timed out, and waited for its retry.
  t.mock.getter(keeper, 'hasDeferred', () => true)
  for (const at of [1, 2]) {
    void swarms.announce(hash(at), peer(1), {}).then(() => acknowledged.push(at))
    if (at === 2) for (const _ of range(CALM_RATE.size)) void swarms.announce(HASH, peer(1), {})
    t.mock.timers.tick(MAX_WAIT_MS)
    await idle()
  }
  assert.deepEqual([acknowledged, table.has(hash(2), peer(1))], [[2], true])
})

test('a chooser sees a deferred peer whose address has four stored ones', async (t) => {
  const { keeper, swarms } = await busyGateway(t, new MemoryNetwork(t), 'a')
  const at = (port: number) => ({ ip: '203.0.113.1', port, seed: false })
  t.mock.method(keeper, 'peers', (...[, , { family }]: Parameters<SwarmKeeper['peers']>) =>
    family === 4 ? [1, 2, 3, 4].map(at) : []
  )
  await swarms.announce(HASH, at(5), {})
  const chosen = chosenSwarms(swarms, { choose: (_hash, _client, candidates) => candidates })
  assert.deepEqual(names(await chosen.peers(HASH, REQUESTER, WANT)), names([5, 1, 2, 3].map(at)))
})

test('an announcement stays in the ledger if the queue is full', async (t) => {
  const full = await busyGateway(t, new MemoryNetwork(t), 'a')
  for (let at = 0; at < DEFERRED.swarms; at++) await full.swarms.announce(hash(at), peer(1), {})
  await full.swarms.announce(HASH, peer(1), {})
  assert.deepEqual(
    [full.puts, full.keeper.remembered.swarms],
    [[], CALM_RATE.size + DEFERRED.swarms]
  )
  assert.deepEqual(await full.offered(), names([peer(1)]))
})

test('unknown and unchanged swarms cost no get, but what a program has put is found', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const { mock } = t.mock.method(node, 'get')
  let [now, unknown] = [0, 0]
  const keeper = new SwarmKeeper(node, { code, steady: () => now, checksumOf: checksumsOf(node) })
  const program = new SwarmKeeper(node, { code })
  // Lets the cache go stale and uses up the budget of gets. Then it returns how many peers a client
  // is offered, and how many gets that has cost.
  const peersAndGets = async () => {
    now += VIEW_STALE_MS + 1
    for (let at = 0; at < CALM_RATE.size; at++) await keeper.peers(hash(unknown++), REQUESTER, WANT)
    mock.resetCalls()
    return [(await keeper.peers(HASH, REQUESTER, WANT)).length, mock.callCount()]
  }
  assert.deepEqual(await peersAndGets(), [0, 0])
  for (const count of [1, 2]) {
    await program.announce(HASH, peer(count), {})
    assert.deepEqual(await peersAndGets(), [count, 1])
    assert.deepEqual(await peersAndGets(), [count, 0])
  }
  t.mock.method(node, 'peers', () => [{ id: 'another home' }])
  assert.equal(checksumsOf(node)('unknown'), undefined)
})
