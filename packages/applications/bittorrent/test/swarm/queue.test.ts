// The queue of the announcements that wait for their objects, under a clock that the test sets.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { BittorrentError } from '../../src/errors.ts'
import { OVERLOADED } from '../../src/load/backlog.ts'
import type { KeeperOptions } from '../../src/swarm/keeper.ts'
import { BATCH_PEERS, CALM_RATE, DEFERRED, OUTAGE_MS, SILENT_MS } from '../../src/swarm/limits.ts'
import { WriteBehind, type WriteBehindParts } from '../../src/swarm/write-behind.ts'
import type { Announcement } from '../../src/swarms.ts'
import {
  atPort,
  CLIENT,
  fail,
  hash,
  idle,
  portsOf,
  range,
  stubbedKeeper,
  view,
  WANT
} from './stub-node.ts'

const DHT = { isPublic: true }
const TURN_MS = CALM_RATE.everyMs

/**
 * A keeper in front of a stub node. A client waits for the put of `announce`, and nobody for that
 * of `defer`. `after` lets time pass.
 */
function queue(t: TestContext, options: Partial<KeeperOptions> = {}) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const stub = stubbedKeeper(options)
  const announce = (swarm: number, port: number, what: Announcement = DHT) =>
    stub.keeper.announce(hash(swarm), atPort(port), what).catch((error) => error.code)
  return Object.assign(stub, {
    announce,
    defer: (swarm: number, port: number, what: Announcement = DHT) =>
      stub.keeper.defer(hash(swarm), atPort(port), what, () => {}),
    /** @returns the puts of that time, as `swarm:ports` */
    async after(ms: number) {
      await idle()
      stub.now += ms
      t.mock.timers.tick(ms)
      await idle()
      return stub.puts.splice(0).map(({ swarm, ports }) => `${swarm}:${ports}`)
    }
  })
}

test('deferred swarms take turns, each with one put, unless a client waits for one', async (t) => {
  const { keeper, defer, announce, after } = queue(t)
  for (const swarm of [1, 2, 3]) for (const port of [1, 2]) defer(swarm, port)
  assert.deepEqual([await after(TURN_MS - 1), await after(1)], [[], ['1:1,2']])
  await announce(3, 3)
  assert.deepEqual([await after(0), keeper.hasDeferred], [['3:1,2,3'], true])
  assert.deepEqual([await after(TURN_MS), keeper.hasDeferred], [['2:1,2'], false])
  defer(4, 1)
  await announce(4, 2)
  assert.deepEqual([await after(0), await after(TURN_MS)], [['4:1,2'], []])
  defer(5, 1)
  assert.deepEqual(await after(TURN_MS), ['5:1'])
})

test('an announcement is put again if the node stayed busy, but not if the object is over its budget', async (t) => {
  const gateway = queue(t)
  for (const [swarm, cause] of ['BUDGET_EXCEEDED', 'BUSY'].entries()) {
    gateway.onPut = () => Promise.reject(new BittorrentError('SWARM_BUSY', 'planted', { cause }))
    await gateway.announce(swarm, 1)
  }
  gateway.onPut = () => {}
  assert.deepEqual(await gateway.after(OUTAGE_MS), ['0:1', '1:1', '1:1'])
})

test('only a peer’s latest deferred announcement is kept, and is told of its put', async (t) => {
  const { keeper, after } = queue(t)
  const told: unknown[] = []
  for (const at of [1, 2]) keeper.defer(hash(1), atPort(1), DHT, (error) => told.push([at, error]))
  assert.deepEqual([await after(TURN_MS), told], [['1:1'], [[2, undefined]]])
  assert.deepEqual(portsOf(await keeper.peers(hash(1), CLIENT, WANT)), [1])
})

test('a peer’s later announcement keeps what the waiting one has said', async (t) => {
  const { keeper, defer, announce, puts } = queue(t)
  const said = [
    [{ seed: true }, {}],
    [{ seed: true }, { seed: false }],
    [{ seed: false }, {}],
    [{}, {}]
  ]
  for (const [at, all] of said.entries()) for (const what of all) defer(1, at + 1, what)
  defer(1, 5, { event: 'completed' })
  await announce(1, 5, { seed: true })
  // 1 marks a seed, 4 a completed download, and 8 a peer that did not say what it is.
  assert.deepEqual(
    [puts[0]!.kinds.map((kind) => kind & 13), puts[0]!.completed],
    [[1, 0, 0, 8, 5], 1]
  )
  assert.deepEqual(keeper.sample(9), [], 'none of them came by the DHT')
})

test('in an outage only the DHT’s announcements are repeated, one put a second, until their peers expire', async (t) => {
  const stub = queue(t)
  const { keeper, announce, defer, after } = stub
  stub.onPut = () => fail('WRITE_QUORUM_UNMET')
  defer(1, 1, {})
  assert.deepEqual(
    [await announce(1, 2), await announce(2, 1)],
    ['SWARM_UNREACHABLE', 'SWARM_UNREACHABLE']
  )
  assert.deepEqual(
    portsOf(await keeper.peers(hash(1), CLIENT, WANT)),
    [2],
    'it is offered meanwhile'
  )
  assert.deepEqual(await after(0), ['1:1,2', '2:1'])
  await after(TURN_MS)
  assert.deepEqual(
    [await after(OUTAGE_MS - 1), await after(1), await after(OUTAGE_MS)],
    [[], ['2:1'], ['1:2']]
  )
  assert.deepEqual(
    [await after(SILENT_MS), await after(OUTAGE_MS), await after(OUTAGE_MS)],
    [['2:1'], ['1:2'], []]
  )

  for (const swarm of [3, 4, 5]) await announce(swarm, 1)
  await after(0)
  stub.onPut = () => {}
  assert.deepEqual(
    [await after(OUTAGE_MS), await after(OUTAGE_MS), await after(TURN_MS)],
    [['3:1'], ['4:1'], ['5:1']]
  )
  for (const code of ['REFUSED', 'BUDGET_EXCEEDED']) {
    stub.onPut = () => fail(code)
    await announce(code.length, 1)
    assert.deepEqual(
      [keeper.hasDeferred, await keeper.peers(hash(code.length), CLIENT, WANT)],
      [false, []]
    )
  }
})

test('a failed put neither repeats a peer that has left since, nor begins the next deferred batch at once', async (t) => {
  const stub = queue(t)
  const put = Promise.withResolvers<void>()
  stub.onPut = () => put.promise.then(() => fail('TIMEOUT'))
  void stub.announce(1, 1)
  void stub.announce(1, 1, { event: 'stopped' })
  put.resolve()
  assert.deepEqual([await stub.after(TURN_MS), stub.keeper.hasDeferred], [['1:1', '1:'], false])
  for (const port of range(3 * BATCH_PEERS)) stub.defer(2, port)
  assert.deepEqual(
    [(await stub.after(OUTAGE_MS)).length, (await stub.after(OUTAGE_MS)).length],
    [1, 1]
  )
})

test('a stop drops what is deferred, waits for the puts in flight, and repeats nothing', async (t) => {
  const stub = queue(t)
  const put = Promise.withResolvers<void>()
  stub.onPut = () => put.promise.then(() => fail('TIMEOUT'))
  stub.defer(1, 1)
  void stub.announce(2, 1)
  const settled = stub.keeper.settle().then(() => 'settled')
  assert.equal(await Promise.race([settled, idle()]), undefined)
  put.resolve()
  assert.equal(await Promise.race([settled, idle()]), 'settled')
  assert.deepEqual(await stub.after(OUTAGE_MS), ['2:1'])
})

test('the deferred peers are limited, and so are the repeated ones', async (t) => {
  const stub = queue(t)
  const { keeper, defer } = stub
  for (const port of range(DEFERRED.peers - 1)) defer(1, port)
  assert.equal(keeper.canDefer(hash(2), CLIENT), true)
  defer(1, DEFERRED.peers)
  assert.equal(keeper.canDefer(hash(2), CLIENT), false)
  stub.onPut = () => fail('TIMEOUT')
  await stub.announce(2, 1)
  keeper.dropRefused((infoHash) => hash(2).equals(infoHash))
  assert.deepEqual([keeper.hasDeferred, keeper.canDefer(hash(2), CLIENT)], [false, true])
  for (const swarm of range(DEFERRED.swarms)) defer(swarm, 1)
  assert.deepEqual(
    [keeper.canDefer(hash(0), CLIENT), keeper.canDefer(hash(1), CLIENT)],
    [false, true]
  )
})

test('a public address keeps its latest peers, and a private one all', async (t) => {
  const { keeper, puts, after } = queue(t, { peersPerAddress: 2 })
  for (const port of [1, 2, 1, 3]) keeper.defer(hash(1), atPort(port, '203.0.113.1'), DHT, () => {})
  for (const port of [4, 5]) keeper.defer(hash(1), atPort(port), DHT, () => {})
  keeper.defer(hash(2), atPort(6, '203.0.113.1'), DHT, () => {})
  await keeper.announce(hash(1), atPort(6), DHT)
  assert.deepEqual([puts[0]!.ports, puts[0]!.gone], [[1, 3, 4, 5, 6], [2]])
  await after(0)
  assert.deepEqual(portsOf(await keeper.peers(hash(1), CLIENT, WANT)).sort(), [1, 3, 4, 5, 6])
  keeper.defer(hash(1), atPort(7, '203.0.113.1'), DHT, () => {})
  await after(TURN_MS)
  await after(TURN_MS)
  assert.deepEqual(portsOf(await keeper.peers(hash(1), CLIENT, WANT)).sort(), [3, 4, 5, 6, 7])
})

/** A busy gateway whose ledger has these peers. */
function writeBehind(t: TestContext, deferred: number[], seed = false) {
  const stub = queue(t)
  const peers = deferred.map((port) => ({ ...atPort(port), seed }))
  const table = {
    isFull: false,
    has: (_hash: unknown, { port }: typeof CLIENT) => deferred.includes(port),
    peers: (_hash: unknown, _client: unknown, { max }: typeof WANT) => peers.slice(0, max),
    allPeers: () => peers,
    sample: () => [hash(1), hash(2)],
    announceBehind: t.mock.fn(),
    expireBehind: t.mock.fn()
  }
  const onFailure = t.mock.fn()
  const parts = { keeper: stub.keeper, table, now: () => stub.now, onFailure }
  const swarms = new WriteBehind(parts as unknown as WriteBehindParts)
  // The time that passes here makes the keeper read the object again.
  const offered = async (max: number) => {
    stub.now += 10_000
    return swarms.peers(hash(1), CLIENT, { ...WANT, max })
  }
  return Object.assign(stub, { swarms, table, offered, onFailure })
}

test('deferred peers get a quarter of a full answer, and half of one that was not full', async (t) => {
  const gateway = writeBehind(t, range(20, 101))
  for (const [stored, fromLedger] of [
    [20, 2],
    [8, 2],
    [7, 4],
    [3, 5],
    [0, 8]
  ] as const) {
    gateway.onGet = () => view(range(stored))
    const ports = portsOf(await gateway.offered(8))
    assert.deepEqual(
      [ports.length, ports.filter((port) => port > 100).length],
      [8, fromLedger],
      `${stored}`
    )
  }
})

for (const seed of [true, false])
  test(`a peer that is stored and deferred as a ${seed ? 'seed' : 'leecher'} is listed once, and no seed is lost`, async (t) => {
    const gateway = writeBehind(t, [1, 2, 3], seed)
    gateway.onGet = () => view([2], [1])
    const peers = (await gateway.offered(8)).toSorted((a, b) => a.port - b.port)
    assert.deepEqual(
      peers.map((peer) => [peer.port, peer.seed]),
      [
        [1, true],
        [2, seed],
        [3, seed]
      ]
    )
    gateway.onGet = () => view([2, 4])
    assert.deepEqual(portsOf(await gateway.swarms.allPeers(hash(1), 4, 9)).sort(), [1, 2, 3, 4])
    for (const swarm of [2, 3]) await gateway.announce(swarm, 1)
    assert.deepEqual(
      [9, 2].map((max) => gateway.swarms.sample(max).length),
      [3, 2]
    )
  })

test('deferred peers are offered if their object cannot be reached, but not if it refuses', async (t) => {
  const gateway = writeBehind(t, [1])
  gateway.onGet = () => fail('TIMEOUT')
  assert.deepEqual(portsOf(await gateway.offered(8)), [1])
  await assert.rejects(gateway.offered(0), { code: 'SWARM_UNREACHABLE' })
  gateway.onGet = () => fail('HANDLER_THREW')
  await assert.rejects(gateway.offered(8), { code: 'SWARM_REFUSED' })
})

test('a gateway stays busy while puts are deferred, and reports one that fails', async (t) => {
  const gateway = writeBehind(t, [])
  const { swarms, keeper, table, after, onFailure } = gateway
  t.mock.method(keeper, 'announce', () => Promise.reject(OVERLOADED), { times: 1 })
  await swarms.announce(hash(1), atPort(1), DHT)
  await swarms.announce(hash(1), atPort(2), DHT)
  table.isFull = true
  await swarms.announce(hash(2), atPort(1), DHT)
  assert.deepEqual(await after(0), ['2:1'])
  gateway.onPut = () => fail('REFUSED')
  assert.deepEqual(await after(TURN_MS), ['1:1,2'])
  assert.deepEqual(
    [table.announceBehind, table.expireBehind, onFailure].map(({ mock }) => mock.callCount()),
    [2, 0, 2]
  )
})

test('beyond its budget of puts, a gateway with a full table only renews peers', async (t) => {
  const { swarms, table, puts } = writeBehind(t, [1])
  table.isFull = true
  for (const swarm of range(CALM_RATE.size)) await swarms.announce(hash(swarm), atPort(2), DHT)
  await assert.rejects(swarms.announce(hash(0), atPort(2), DHT), { code: 'SWARM_BUSY' })
  await swarms.announce(hash(0), atPort(1), DHT)
  assert.deepEqual([puts.length, table.announceBehind.mock.callCount()], [CALM_RATE.size, 1])
})

test('a put that got no turn is deferred', async (t) => {
  const { swarms, keeper, after } = writeBehind(t, [])
  t.mock.method(keeper, 'announce', () => Promise.reject(OVERLOADED))
  await swarms.announce(hash(1), atPort(1), DHT)
  assert.deepEqual(await after(TURN_MS), ['1:1'])
})
