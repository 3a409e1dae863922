// Tests the pings that show whether a connection is alive, mostly between two real hosts.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { type TestContext, test } from 'node:test'
import type { Stream } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { eventually } from '../../../../test/support/wait.ts'
import { onBytesOf, ping, sendHeartbeats } from '../src/libp2p/heartbeats.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { tuned } from '../src/options.ts'
import { stopTime } from './time.ts'
import { startHost } from './world.ts'

/** A connection whose far end counts the pings, and answers them while `peer.answers`. */
async function connect(t: TestContext, dialTimeoutMs: number) {
  const near = await startHost(t, { tuning: { ...tuned({}), heartbeatMs: 20, dialTimeoutMs } })
  const far = await startHost(t, { tuning: { ...tuned({}), heartbeatMs: 2 ** 30 } })
  const connection = await near.dial(far.getMultiaddrs())
  const peer = { pings: 0, answers: true }
  await eventually(async () => assert.equal(far.getConnections().length, 1))
  const { muxer } = far.getConnections()[0] as unknown as {
    muxer: { handlePing(header: unknown): void }
  }
  const answer = muxer.handlePing.bind(muxer)
  muxer.handlePing = (header) => {
    peer.pings++
    if (peer.answers) answer(header)
  }
  return { connection, peer }
}

test('pings measure the round trip, and keep the connection when the wall clock is set back', async (t) => {
  const { connection, peer } = await connect(t, 60_000)
  await eventually(async () => assert.ok(peer.pings >= 2))
  const [now, before] = [Date.now, peer.pings]
  t.mock.method(Date, 'now', () => now() - 7_200_000)
  await eventually(async () => assert.ok(peer.pings >= before + 5))
  assert.equal(connection.status, 'open')
  assert.ok((connection.rtt as number) >= 0)
})

test('a peer that does not answer a ping is disconnected', async (t) => {
  const { connection, peer } = await connect(t, 3_000)
  peer.answers = false
  const [{ error }] = await once(connection, 'close', { signal: AbortSignal.timeout(60_000) })
  assert.match(error.message, /^no answer to a ping/)
})

test('a ping waits for as long as other bytes arrive', async (t) => {
  const [near, far] = [await startHost(t), await startHost(t)]
  const connection = await near.dial(far.getMultiaddrs())
  const accepted = Promise.withResolvers<Stream>()
  await far.handle('/slow/1.0.0', accepted.resolve)
  await connection.newStream('/slow/1.0.0')
  const stream = await accepted.promise
  Object.assign(Reflect.get(far.getConnections()[0] as object, 'muxer'), { handlePing() {} })
  t.mock.timers.enable({ apis: ['setInterval'] })
  let arrivals = 0
  const pinged = ping(connection, 1_000, () => arrivals++)
  for (let count = 1; count <= 3; count++) {
    t.mock.timers.tick(900)
    stream.send(Uint8Array.of(1))
    await Promise.race([pinged, once(connection.streams.at(-1) as Stream, 'message')])
  }
  assert.ok(arrivals >= 3)
  t.mock.timers.tick(1_000)
  t.mock.timers.reset()
  await assert.rejects(pinged, /silent/)
})

test('the sender of a file keeps hearing from its peer, although it has used little of its window', async (t) => {
  const tuning = { ...tuned({}), heartbeatMs: 2 ** 30 }
  const [near, far] = [await startHost(t, { tuning }), await startHost(t, { tuning })]
  await far.handle('/bulk/1.0.0', (stream) => void stream.send(Uint8Array.of(1)))
  const connection = await near.dial(far.getMultiaddrs())
  const stream = await connection.newStream('/bulk/1.0.0')
  await once(stream, 'message')
  await ping(connection, 60_000)
  let arrivals = 0
  onBytesOf(connection, () => arrivals++)
  stream.send(new Uint8Array(40_000))
  await eventually(async () => assert.ok(arrivals > 0))
})

test('yamux learns the round trip from the first large transfer, long before the first heartbeat', async (t) => {
  const tuning = { ...tuned({}), heartbeatMs: 2 ** 30 }
  const [near, far] = [await startHost(t, { tuning }), await startHost(t, { tuning })]
  await far.handle('/bulk/1.0.0', (stream) => void stream.send(new Uint8Array(100_000)))
  const connection = await near.dial(far.getMultiaddrs())
  const { muxer } = connection as unknown as { muxer: { getRTT(): number } }
  await connection.newStream('/bulk/1.0.0')
  await eventually(async () => assert.ok(muxer.getRTT() >= 0))
})

test('with more than twenty connections, only a silent one is pinged often, and its ends take turns', async (t) => {
  const pass = stopTime(t)
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.timers.reset()
    syncBuiltinESMExports()
  })
  t.mock.method(Math, 'random', () => 0)
  const host = new EventTarget()
  sendHeartbeats(host as never, { ...tuned({}), heartbeatMs: 1_000 })
  // A fake connection. `times` lists when it was pinged, and `hear` lets a byte arrive.
  const open = () => {
    const [below, times] = [new EventTarget(), [] as number[]]
    const connection = Object.assign(new EventTarget(), { timeline: { open: 0 }, log() {} })
    const hear = () =>
      below.dispatchEvent(Object.assign(new Event('message'), { data: Buffer.alloc(1) }))
    // Pings without a pause would otherwise block the event loop.
    const ping = async () => hear() && assert.ok(times.push(performance.now()) < 100)
    byTimeline.set(connection.timeline, { below, muxer: { ping } } as never)
    host.dispatchEvent(new CustomEvent('connection:open', { detail: connection }))
    t.after(() => connection.dispatchEvent(new Event('close')))
    return { times, hear }
  }
  for (let count = 0; count < 20; count++) open()
  const [silent, heardOnce, busy] = [open(), open(), open()]
  await pass(500)
  heardOnce.hear()
  for (let count = 0; count < 7; count++) {
    busy.hear()
    await pass(500, 100)
  }
  // A connection is pinged two heartbeats after its own last ping, or 1.8 after other bytes (500 +
  // 1,800 ms), and at least every four heartbeats.
  assert.deepEqual([silent.times, heardOnce.times, busy.times], [[2_000, 4_000], [2_300], [4_000]])
  // With twenty connections left, each is pinged at every heartbeat again.
  for (let count = 0; count < 3; count++) host.dispatchEvent(new Event('connection:close'))
  await pass(5_000, 100)
  assert.deepEqual(
    busy.times.slice(-2).map((ms) => ms - busy.times.at(-2)!),
    [0, 1_000]
  )
})

test('a connection whose multiplexer has no pings is checked with a stream', async (t) => {
  const [near, far] = [await startHost(t), await startHost(t)]
  const connection = await near.dial(far.getMultiaddrs())
  assert.ok(byTimeline.delete(connection.timeline))
  for (let count = 0; count < 10; count++) await ping(connection, 60_000)
  await Promise.all(Array.from({ length: 5 }, () => ping(connection, 60_000)))
  await far.unhandle(PING_PROTOCOL)
  await ping(connection, 60_000)
  await far.stop()
  await assert.rejects(ping(connection, 60_000))
})
