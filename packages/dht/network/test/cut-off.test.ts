// Tests how streams end when their connection does, over each kind of route (routes.ts). A reader
// must be able to tell a complete stream from one that was cut off.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { afterEach, describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { AbstractStream, streamPair } from '@libp2p/utils'
import { until } from '../../../../test/support/wait.ts'
import { hangUp } from '../src/faults.ts'
import { cutOff } from '../src/libp2p/cut-off.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { RELAY_PROTOCOL } from '../src/protocol.ts'
import { BandwidthLimit } from '../src/reach/relay.ts'
import { ROUTES } from './routes.ts'
import { stopAll } from './world.ts'

const PROTOCOL = '/bytes/1.0.0'
/** More than a new stream's flow-control window of 256 KiB. */
const BEYOND_WINDOW = new Uint8Array(300_000)

async function read(stream: Stream): Promise<{ bytes: number; hasFailed: boolean }> {
  let bytes = 0
  try {
    for await (const chunk of stream) bytes += chunk.byteLength
    return { bytes, hasFailed: false }
  } catch {
    return { bytes, hasFailed: true }
  }
}

/** Two connected nodes, and ways to open a stream from the near one to the far one. */
async function connectOver(route: string) {
  const [near, far] = await ROUTES[route]![0]()
  await until(
    () =>
      near.events.connected.has(far.network.self) && far.events.connected.has(near.network.self),
    'the meeting'
  )
  const connection = near.host.getConnections(far.host.peerId)[0] as Connection
  // Yamux widens its windows once it knows the round trip, and the first heartbeat comes at a
  // random time. BEYOND_WINDOW would then fit.
  for (const { timeline } of far.host.getConnections())
    Object.assign(byTimeline.get(timeline)!.muxer, { getRTT: () => -1 })
  const accepted: Stream[] = []
  await far.host.handle(PROTOCOL, (stream) => void accepted.push(stream))
  /** A stream that has delivered three bytes, which nobody has read yet. */
  const open = async () => {
    const writer = await connection.newStream(PROTOCOL)
    const reader = await until(() => accepted.pop(), 'the stream')
    writer.send(Uint8Array.of(1, 2, 3))
    await until(() => reader.readBufferLength === 3, 'its bytes')
    return { writer, reader }
  }
  /** A stream whose writer has closed it, but waits for room. */
  const stall = async () => {
    const { writer, reader } = await open()
    reader.pause()
    writer.send(BEYOND_WINDOW)
    const hasFailed = assert.rejects(writer.close())
    await until(() => reader.readBufferLength > 250_000, 'a full window')
    return { writer, reader, hasFailed }
  }
  return { near, far, connection, open, stall }
}

for (const route of Object.keys(ROUTES))
  describe(`over ${route}`, { timeout: 120_000 }, () => {
    afterEach(stopAll)

    it('the end of the transport fails an open stream after its bytes, and not a complete one', async () => {
      const { connection, open } = await connectOver(route)
      const complete = await open()
      await complete.writer.close()
      const cut = await open()
      // The system does this for a process that was killed.
      await Promise.all([
        once(cut.reader, 'close'),
        byTimeline.get(connection.timeline)!.below.close()
      ])
      assert.deepEqual(await read(cut.reader), { bytes: 3, hasFailed: true })
      assert.deepEqual(await read(complete.reader), { bytes: 3, hasFailed: false })
    })

    it('a stream is complete if its writer exits right after closing it', async () => {
      const { connection, open } = await connectOver(route)
      const { writer, reader } = await open()
      await writer.close()
      await byTimeline.get(connection.timeline)!.below.close()
      assert.deepEqual(await read(reader), { bytes: 3, hasFailed: false })
    })

    it('a stop fails only the streams that have not delivered every byte', async () => {
      const { near, open, stall } = await connectOver(route)
      const stalled = await stall()
      const idle = await open()
      await Promise.all([once(stalled.reader, 'close'), near.network.stop(), stalled.hasFailed])
      assert.deepEqual([stalled.reader.status, stalled.writer.status], ['reset', 'reset'])
      assert.deepEqual(await read(idle.reader), { bytes: 3, hasFailed: false })
      assert.deepEqual(await read(idle.writer), { bytes: 0, hasFailed: false })
    })

    it("a stop of the reader's node fails a writer that has more to send", async () => {
      const { far, open, stall } = await connectOver(route)
      const stalled = await stall()
      const feed = await open()
      await Promise.all([once(feed.writer, 'close'), far.network.stop(), stalled.hasFailed])
      assert.equal(stalled.writer.status, 'reset')
      assert.throws(() => feed.writer.send(Uint8Array.of(4)), { name: 'StreamStateError' })
      assert.deepEqual(await read(feed.reader), { bytes: 3, hasFailed: false })
    })
  })

it('a writer that waits to close its stream learns that the connection is dead', {
  timeout: 60_000
}, async (t) => {
  t.after(stopAll)
  const { connection, stall } = await connectOver('TCP')
  const { writer, hasFailed } = await stall()
  hangUp(connection, 'silent')
  assert.equal(writer.status, 'reset')
  await hasFailed
})

it("a peer's stop does not reset a relay's stream", { timeout: 60_000 }, async (t) => {
  t.after(stopAll)
  const { far, stall } = await connectOver('TCP')
  const { writer, hasFailed } = await stall()
  writer.protocol = RELAY_PROTOCOL
  await Promise.all([far.network.stop(), hasFailed])
  assert.equal(writer.status, 'closed')
})

it('a stop keeps its connection to a relay until that has read the last frames', {
  timeout: 60_000
}, async (t) => {
  t.after(stopAll)
  const { near, connection, open } = await connectOver('a relay')
  await open()
  const carrier = near.host.getConnections().find(({ direct }) => direct) as Connection
  const statusesAtPong: string[][] = []
  const muxer = byTimeline.get(carrier.timeline)!.muxer as {
    ping(options: object): Promise<unknown>
  }
  t.mock.method(muxer, 'ping', async () => {
    const relayedStatus = connection.status
    await setImmediate()
    statusesAtPong.push([relayedStatus, byTimeline.get(carrier.timeline)!.muxer.status])
  })
  await near.network.stop()
  assert.deepEqual(statusesAtPong.at(-1), ['closed', 'open'])
})

it('a relay passes on the bytes that it holds back when their sender stops', {
  timeout: 60_000
}, async (t) => {
  t.after(stopAll)
  const { near, open } = await connectOver('a relay')
  const { writer, reader } = await open()
  const throttle = t.mock.method(BandwidthLimit.prototype, 'spend', () => 500)
  writer.send(new Uint8Array(100_000))
  await writer.close()
  await near.network.stop()
  throttle.mock.restore()
  assert.deepEqual(await read(reader), { bytes: 100_003, hasFailed: false })
})

it("the streams of a program's own multiplexer fail too, although their class is another copy", async (t) => {
  const [closing] = await streamPair()
  const [writer, reader] = await streamPair()
  Object.defineProperty(AbstractStream, Symbol.hasInstance, {
    value: () => false,
    configurable: true
  })
  t.after(() => Reflect.deleteProperty(AbstractStream, Symbol.hasInstance))

  closing.writeStatus = 'closing'
  hangUp({ streams: [closing], abort() {} } as unknown as Connection, 'the peer is gone')
  cutOff(writer)
  assert.deepEqual([closing.status, writer.status], ['reset', 'reset'])
  assert.deepEqual(await read(reader), { bytes: 0, hasFailed: true })
})
