// How a gateway turns clients away under overload. The tests set the wait in the kernel's queue,
// and keep the admitted requests in flight.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { createSocket, Socket } from 'node:dgram'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { TokenBucket } from '@halley/basics'
import { KernelQueue, meterOf } from '@halley/clock'
import { createNode } from 'halley'
import { until } from '../../../../../test/support/wait.ts'
import { OVERLOADED, UNHURRIED } from '../../src/load/backlog.ts'
import { BatchLimit } from '../../src/load/batch-limit.ts'
import {
  BEHIND_MS,
  BURST_MS,
  HOLD_MS,
  holdersOf,
  Intake,
  MIN_WINDOW,
  WINDOW
} from '../../src/load/intake.ts'
import { CALM_RATE } from '../../src/swarm/limits.ts'
import { TrackerCore } from '../../src/tracker/core.ts'
import { gatewayAt } from '../gateway.ts'
import { CLIENT, hash, idle, range, stubbedKeeper } from '../swarm/stub-node.ts'
import { announcePath, httpGet, UdpClient } from '../tracker/client.ts'

test('a flooded gateway', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  await using gateway = await gatewayAt(node, { meter: meterOf(node) })
  const { dht, tracker, ways } = gateway
  const gate = Promise.withResolvers<void>()
  using _ = { [Symbol.dispose]: gate.resolve }
  let waitMs = 0
  t.mock.getter(KernelQueue.prototype, 'waitMs', () => waitMs)
  t.mock.getter(KernelQueue.prototype, 'mayBeBurst', () => false)
  const flood = () => {
    waitMs = 600_000
  }

  await t.test(
    'resets the connections that wait until it has caught up, and tells the meter',
    async (t) => {
      const { mock } = t.mock.method(TrackerCore.prototype, 'announce', () =>
        gate.promise.then(() => Promise.reject(OVERLOADED))
      )
      for (const at of range(MIN_WINDOW)) void httpGet(tracker, announcePath(hash(at), 1))
      await until(() => mock.callCount() === MIN_WINDOW, 'a full window')
      const isServed = () =>
        fetch(`http://${tracker}`, { method: 'HEAD' }).then(
          () => true,
          () => false
        )
      flood()
      await until(
        async () => (await Promise.all(range(4).map(isServed))).includes(false),
        'a reset'
      )
      assert.equal(meterOf(node)!.waitMs, waitMs)
      assert.match(gateway.notices.join(), /resets the connections/)
      waitMs = 0
      await until(isServed, 'an answer')
    }
  )

  await t.test('shortens the kernel’s queue of packets until it has caught up', async (t) => {
    const { mock } = t.mock.method(Socket.prototype, 'setRecvBufferSize')
    const bytes = () => mock.calls.at(-1)?.arguments[0]
    flood()
    // Room for a thousand packets, which take 416 bytes each in the kernel.
    await until(() => bytes() === 416_000, 'a short queue')
    waitMs = 0
    await until(() => bytes() === 1 << 22, 'the usual queue')
  })

  await t.test('drops the announcements by UDP that its batch has no room for', async (t) => {
    t.mock.method(BatchLimit.prototype, 'sizeOf', () => 0)
    const { mock } = t.mock.method(BatchLimit.prototype, 'ended')
    await using client = new UdpClient(tracker)
    await using socket = createSocket('udp4')
    const packet = Buffer.concat([await client.connect(), Buffer.from([0, 0, 0, 1])], 98)
    socket.send(packet, Number(tracker.split(':')[1]), '127.0.0.1')
    await until(() => mock.callCount() > 0, 'the round')
    assert.equal(mock.calls[0]!.arguments[0], 0)
    assert.match(gateway.notices.join(), /the oldest ones are dropped/)
  })

  await t.test('refuses lookups, then ignores them, and still answers pings', async (t) => {
    t.mock.method(Intake.prototype, 'isFull', () => true)
    flood()
    const lookUp = () => dht.ask('get_peers', { info_hash: randomBytes(20) })
    assert.equal(String((await lookUp()).e), '202,busy')
    t.mock.method(TokenBucket.prototype, 'take', () => false)
    // The client takes the next packet for the answer to its oldest query.
    const first = lookUp()
    void dht.ask('ping')
    assert.ok((await first).r)
  })

  await t.test('refuses an announcement by UDP that no batch would take', async (t) => {
    t.mock.method(Intake.prototype, 'isFull', () => true)
    t.mock.getter(TrackerCore.prototype, 'servesInRounds', () => false)
    await assert.rejects(ways[1].announce(randomBytes(20), 1), /busy/)
  })
})

/** An `Intake` whose kernel queue, load meter and clock are all played by `state`. */
function intakeAt(waitMs: number) {
  const state = {
    waitMs,
    mayBeBurst: true,
    isOverloaded: false,
    hasBacklog: false,
    time: 0,
    refusals: 0,
    now: (): number => state.time,
    refused: (): number => state.refusals++
  }
  return { state, intake: new Intake(state, state) }
}

test('requests are held until the kernel’s queue is empty, but not for long', async () => {
  for (const change of [{ waitMs: 0 }, { time: HOLD_MS }]) {
    const { state, intake } = intakeAt(BEHIND_MS)
    let served = 0
    void intake.run([], () => served++)
    await setImmediate()
    const before = served
    Object.assign(state, change)
    await setImmediate()
    state.waitMs = 0
    assert.deepEqual([before, served], [0, 1])
  }
})

test('the window spares a burst, and the clients beside one that floods', () => {
  const { state, intake } = intakeAt(0)
  const flooder = holdersOf('192.0.2.1', Buffer.alloc(20, 1))
  for (const _ of range(WINDOW - 1)) void intake.run(flooder, () => new Promise(() => {}))
  state.waitMs = BEHIND_MS + HOLD_MS
  assert.equal(intake.refuses(flooder), false)
  state.isOverloaded = true
  state.waitMs = 0
  const other = holdersOf('192.0.2.2', Buffer.alloc(20, 2))
  assert.deepEqual(
    [intake.refuses(flooder), intake.refuses(other), state.refusals],
    [true, false, 0]
  )
  state.hasBacklog = true
  assert.deepEqual([intake.refuses(flooder), state.refusals], [true, 1])
})

test('a request frees its place in the window, whether it succeeds or fails', async () => {
  for (const end of ['resolve', 'reject'] as const) {
    const { state, intake } = intakeAt(0)
    const answer = Promise.withResolvers<void>()
    const requests = range(WINDOW).map(() => intake.run([], () => answer.promise))
    state.isOverloaded = true
    assert.equal(intake.isFull([]), true)
    answer[end]()
    await Promise.allSettled(requests)
    assert.equal(intake.isFull([]), false, `the window is still full after ${end}`)
  }
})

test('a batch is cut to half a second of work, unless it is a part of a burst', () => {
  const limit = new BatchLimit()
  limit.ended(4_000, 0, 1_000)
  assert.equal(limit.sizeOf(10), Infinity)
  limit.ended(8_000, 10, 3_000)
  assert.deepEqual([limit.sizeOf(1_010), limit.sizeOf(4_000)], [2_000, Infinity])
})

test('deferred puts wait for the end of an overload', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const load = { ...UNHURRIED, isOverloaded: true }
  const { keeper, puts } = stubbedKeeper({ load })
  keeper.defer(hash(1), CLIENT, {}, () => {})
  for (const expected of [0, 1]) {
    t.mock.timers.tick(CALM_RATE.everyMs)
    await idle()
    assert.equal(puts.length, expected)
    load.isOverloaded = false
  }
})

test('what may be a burst counts as a flood once it has waited three seconds', () => {
  const { state, intake } = intakeAt(0)
  for (const _ of range(MIN_WINDOW)) void intake.run([], () => new Promise(() => {}))
  state.waitMs = BURST_MS - 1
  assert.equal(intake.isFull([]), false)
  state.waitMs = BURST_MS
  assert.equal(intake.isFull([]), true)
})
