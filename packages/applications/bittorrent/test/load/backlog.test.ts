// The queues in front of costly work, under a clock that the test sets.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { until } from '../../../../../test/support/wait.ts'
import { inTime } from '../../src/busy.ts'
import {
  Backlog,
  FRESH_MS,
  MAX_WAIT_MS,
  OVERLOADED,
  OVERLOADED_WAIT_MS
} from '../../src/load/backlog.ts'
import { droppedIn } from '../../src/load/dropped-packets.ts'
import { BATCH_PEERS, MAX_CONCURRENT_GETS, MAX_CONCURRENT_PUTS } from '../../src/swarm/limits.ts'
import {
  atPort,
  CLIENT,
  fail,
  hash,
  idle,
  range,
  stubbedKeeper,
  view,
  WANT
} from '../swarm/stub-node.ts'
import { coreOver } from '../tracker/recorded.ts'

/**
 * A queue that runs one job at a time. `add` queues a job, and `endAfter` lets time pass and ends
 * the running one. `served` and `refused` list how long each job has waited, and `waits` is what
 * the queue tells the node's load meter.
 */
function loaded(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval', 'Date'] })
  const queues = new Set<() => number>()
  const load = {
    isBehind: false,
    now: () => Date.now(),
    refused: t.mock.fn(),
    include(waitMs: () => number) {
      queues.add(waitMs)
      return () => queues.delete(waitMs)
    }
  }
  const backlog = new Backlog(1, load)
  const served: number[] = []
  const refused: number[] = []
  const running: (() => void)[] = []
  const add = () => {
    const since = Date.now()
    const start = (ended: () => void) => {
      served.push(Date.now() - since)
      running.push(ended)
    }
    backlog.add({ start, refuse: () => refused.push(Date.now() - since) })
  }
  const endAfter = (ms: number) => {
    t.mock.timers.tick(ms)
    running.shift()?.()
  }
  return {
    load,
    served,
    refused,
    add,
    endAfter,
    waits: () => [...queues].map((waitMs) => waitMs())
  }
}

test('at twice its peak a queue serves its peak promptly, refuses the rest in time, and tells the meter', (t) => {
  const { load, served, refused, add, endAfter, waits } = loaded(t)
  for (const _ of range(100)) {
    add()
    add()
    endAfter(100)
  }
  assert.deepEqual(
    [served.length, Math.max(...served), waits()],
    [101, FRESH_MS, [OVERLOADED_WAIT_MS]]
  )
  for (const _ of range(30)) endAfter(100)
  assert.deepEqual([served.length + refused.length, waits()], [200, []])
  assert.deepEqual(
    [Math.max(...refused), load.refused.mock.callCount()],
    [OVERLOADED_WAIT_MS + 100, refused.length]
  )
})

test('a burst of ten seconds is served in full, also after an overload', (t) => {
  const { served, add, endAfter } = loaded(t)
  for (const step of range(60)) {
    if (step < 30) range(2).forEach(add)
    endAfter(100)
  }
  served.length = 0
  range(100).forEach(add)
  for (const _ of range(100)) endAfter(100)
  assert.equal(served.length, 100)
})

test('jobs behind one that hangs are refused, and count as no lack of CPU', (t) => {
  const { load, refused, add, waits } = loaded(t)
  range(3).forEach(add)
  t.mock.timers.tick(MAX_WAIT_MS)
  assert.deepEqual([refused, waits()], [[], [0]])
  t.mock.timers.tick(20)
  assert.deepEqual([refused.length, load.refused.mock.callCount()], [2, 0])
})

test('gets and puts that have waited too long are refused, and cost no request', async (t) => {
  const stub = stubbedKeeper({ load: loaded(t).load })
  const { keeper } = stub
  stub.onPut = () => new Promise(() => {})
  stub.onGet = () => new Promise(() => {})
  for (const at of range(MAX_CONCURRENT_PUTS)) void keeper.announce(hash(at), atPort(1), {})
  for (const at of range(MAX_CONCURRENT_GETS)) void keeper.allPeers(hash(at), 4, 1)
  for (const port of range(BATCH_PEERS)) void keeper.announce(hash(1), atPort(port), {})
  const errors: unknown[] = []
  const watch = (request: unknown) => Promise.resolve(request).catch((error) => errors.push(error))
  watch(keeper.peers(hash(100), CLIENT, WANT))
  watch(coreOver(keeper).announce(CLIENT, { infoHash: hash(101) }))
  await idle()
  t.mock.timers.tick(MAX_WAIT_MS + 20)
  watch(keeper.announce(hash(1), CLIENT, {}))
  await idle()
  assert.deepEqual(errors, [OVERLOADED, OVERLOADED, OVERLOADED])
  assert.deepEqual([stub.puts.length, stub.gets.length], [MAX_CONCURRENT_PUTS, MAX_CONCURRENT_GETS])
})

test('an announcement by DHT whose put got no turn is put later', async (t) => {
  const stub = stubbedKeeper({ load: loaded(t).load })
  const stall = Promise.withResolvers<void>()
  stub.onPut = () => stall.promise
  for (const at of range(MAX_CONCURRENT_PUTS)) void stub.keeper.announce(hash(at), atPort(1), {})
  const late = stub.keeper.announce(hash(100), CLIENT, { isPublic: true })
  t.mock.timers.tick(MAX_WAIT_MS + 20)
  await assert.rejects(late, OVERLOADED)
  stall.resolve()
  t.mock.timers.reset()
  await until(() => stub.puts.some(({ swarm }) => swarm === 100), 'the put')
})

test('the puts of trackers wait for a get that the node has refused, and those of the DHT do not', async () => {
  for (const [isPublic, puts] of [
    [false, MAX_CONCURRENT_PUTS],
    [true, MAX_CONCURRENT_PUTS + 1]
  ] as const) {
    const stub = stubbedKeeper()
    const retried = Promise.withResolvers<ReturnType<typeof view>>()
    stub.onGet = () => (stub.gets.length === 1 ? fail('BUSY') : retried.promise)
    const lookup = stub.keeper.peers(hash(100), CLIENT, WANT)
    await idle()
    const announced = range(MAX_CONCURRENT_PUTS + 1).map((at) =>
      stub.keeper.announce(hash(at), CLIENT, { isPublic })
    )
    await idle()
    assert.equal(stub.puts.length, puts)
    retried.resolve(view([]))
    await Promise.all([lookup, ...announced])
  }
})

test('a client of a tracker waits for a put that takes nine seconds', async (t) => {
  const stub = stubbedKeeper({ load: loaded(t).load })
  const put = Promise.withResolvers<void>()
  stub.onPut = () => put.promise
  const announced = coreOver(stub.keeper).announce(CLIENT, { infoHash: hash(1) })
  await idle()
  t.mock.timers.tick(9_000)
  put.resolve()
  await assert.doesNotReject(announced)
})

test('a client of the DHT waits less than five seconds for an object', async (t) => {
  loaded(t)
  const outcome = inTime(new Promise(() => {})).catch(({ code }) => code)
  t.mock.timers.tick(4_500)
  assert.equal(await Promise.race([outcome, idle()]), 'SWARM_UNREACHABLE')
})

test('dropped packets are those of the listener’s own sockets', () => {
  // A line of Linux's table of UDP sockets. Addresses are in hex: 0100007F:1AE1 is 127.0.0.1:6881.
  // Each socket's drops are another power of two, so that a sum shows which were counted.
  const line = (local: string, drops: number) =>
    ` 7: ${local} 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 99 2 0000000000000000 ${drops} \n`
  const dual =
    line('0100007F:1AE1', 1) +
    line('0200007F:1AE1', 2) +
    line('0100007F:1AE2', 4) +
    line(`${'0'.repeat(32)}:1AE1`, 8)
  const apart = dual + line('00000000:1AE1', 16)
  const at = (table: string, ip: string) => droppedIn(table, { ip, port: 6881 })
  assert.deepEqual(
    [at(dual, '127.0.0.1'), at(dual, '::'), at(apart, '::'), at(apart, '0.0.0.0'), at('', '::')],
    [1, 11, 8, 19, 0]
  )
})
