// Small frames bypass yamux between real nodes, and keep their order, their backpressure and their
// protection.
import assert from 'node:assert/strict'
import { after, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { AbstractStream, multiaddrConnectionPair } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { until } from '../../../../test/support/wait.ts'
import { BYPASS_BYTES, Bypasses, READS_BEFORE_INVITATION } from '../src/libp2p/bypass.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'
import { type End, ROUTES } from './routes.ts'
import { stopAll, type Tuning } from './world.ts'

after(stopAll)

/** One end of a connection, with the layers below its streams. Its frames are numbered. */
function sideOf(t: TestContext, own: End, other: End) {
  const connection = own.host.getConnections(other.host.peerId)[0]!
  const { bypasses, below, muxer } = byTimeline.get(connection.timeline)!
  const { channel } = bypasses!
  const sideMessages = t.mock.method(channel, 'sendSideMessage').mock
  let sent = 0
  return {
    events: own.events,
    connection,
    channel,
    below,
    muxer,
    sideMessages,
    /** Returns whether the frame was taken. */
    send(bytes = 4): boolean {
      const frame = Buffer.alloc(bytes)
      frame.writeUint32BE(sent)
      const isTaken = own.network.send(other.network.self, frame)
      if (isTaken) sent++
      return isTaken
    },
    /** Waits for all frames, and checks their order. */
    async delivered(): Promise<void> {
      const { events } = other
      await events.until(`${sent} frames`, () => events.frames.length >= sent)
      const numbers = events.frames.map(({ frame }) => Buffer.from(frame).readUint32BE())
      assert.deepEqual(numbers, [...Array(sent).keys()])
    }
  }
}

async function connect(t: TestContext, route = 'TCP', options: Tuning = {}) {
  const [near, far] = await ROUTES[route]![0](options)
  t.after(() => Promise.all([near.network.stop(), far.network.stop()]))
  await near.events.until(
    'the two to meet',
    () => near.events.connected.has(far.network.self) && far.events.connected.has(near.network.self)
  )
  return [sideOf(t, near, far), sideOf(t, far, near)] as const
}

/**
 * Sends frames one by one in both directions. A reader invites its peer to use the bypass after
 * READS_BEFORE_INVITATION reads, so by default both invitations have arrived when this ends.
 */
async function converse(
  sides: Awaited<ReturnType<typeof connect>>,
  rounds = READS_BEFORE_INVITATION + 2
) {
  for (let round = 0; round < rounds; round++)
    for (const side of sides) {
      side.send()
      await side.delivered()
    }
  return sides
}

for (const route of Object.keys(ROUTES)) {
  const isRelayed = /relay/i.test(route)
  it(`${route}: frames of all sizes keep their order, and ${isRelayed ? 'none' : 'the small ones'} bypass yamux`, async (t) => {
    const [writer] = await converse(await connect(t, route))
    writer.sideMessages.resetCalls()
    // Around the limits of a cipher's chunk, of the two ciphers, and of the bypass.
    const sizes = [4, 503, 504, 505, 1_191, 1_192, 8_000, BYPASS_BYTES + 1, 60_000]
    for (let at = 0; at < 10 * sizes.length; at++) {
      writer.send(sizes[at % sizes.length])
      await nextTurn()
    }
    await writer.delivered()
    assert.equal(writer.sideMessages.callCount() === 0, isRelayed)
  })
}

it('a short conversation costs no invitation', async (t) => {
  const sides = await converse(await connect(t), 3)
  for (const { sideMessages } of sides) assert.equal(sideMessages.callCount(), 0)
})

it('many small frames of one turn go through the stream', async (t) => {
  const [writer] = await converse(await connect(t))
  writer.sideMessages.resetCalls()
  for (let count = 0; count < 100; count++) writer.send(1_000)
  await writer.delivered()
  assert.equal(writer.sideMessages.callCount(), 0)
})

it('a frame does not overtake one that waits to be joined with a ping', async (t) => {
  const [writer] = await converse(await connect(t))
  // The link writes before the ping's turn ends.
  writer.send()
  const pong = writer.muxer.ping?.({})
  writer.sideMessages.resetCalls()
  await Promise.all([pong, writer.delivered()])
  assert.equal(writer.sideMessages.callCount(), 0)
})

/** libp2p's stream, over a multiplexer that takes nothing while its window is used up. */
class WindowedStream extends AbstractStream {
  hasWindow = false

  constructor() {
    super({ id: '1', log: multiaddrConnectionPair()[0].log })
  }

  sendData = ({ byteLength }: Uint8ArrayList) => ({
    sentBytes: this.hasWindow ? byteLength : 0,
    canSendMore: this.hasWindow
  })
  sendCloseWrite = () => assert.fail()
  sendCloseRead = () => assert.fail()
  sendReset(): void {}
  sendPause(): void {}
  sendResume(): void {}
}

it("a frame does not overtake bytes that wait in the stream's write buffer", async () => {
  const stream = new WindowedStream()
  const channel = { onSideMessage: undefined, isClear: true, sendSideMessage() {} }
  const bypass = new Bypasses(channel, () => false).open(stream)
  const invitation = new Uint8Array(0)
  bypass.receive(invitation)
  stream.send(Uint8Array.of(1))
  assert.equal(bypass.trySend(Uint8Array.of(2)), false)

  // The stream stops asking its writer to wait before it has sent those bytes.
  stream.hasWindow = true
  stream.onMuxerDrain()
  assert.deepEqual([stream.writableNeedsDrain, bypass.trySend(Uint8Array.of(2))], [false, false])
  await nextTurn()
  assert.equal(bypass.trySend(Uint8Array.of(2)), true)
})

it('a frame does not overtake one of the stream that arrives in the same chunk', async (t) => {
  const [writer] = await converse(await connect(t))
  const writes = t.mock.method(writer.below, 'send', () => true).mock
  writer.sideMessages.resetCalls()
  for (const bytes of [BYPASS_BYTES + 1, 4]) {
    writer.send(bytes)
    await nextTurn()
  }
  assert.equal(writer.sideMessages.callCount(), 1)
  const chunk = Buffer.concat(writes.calls.map(({ arguments: [bytes] }) => bytes!.subarray()))
  writes.restore()
  writer.below.send(chunk)
  await writer.delivered()
})

it('a frame is delivered after the listeners of the transport have counted its bytes', async (t) => {
  const [writer, reader] = await converse(await connect(t))
  const seen: string[] = []
  reader.below.addEventListener(
    'message',
    ({ data }) => data.byteLength > 1_000 && seen.push('bytes')
  )
  reader.events.answer = () => seen.push('frame')
  writer.send(1_000)
  await writer.delivered()
  assert.deepEqual(seen, ['bytes', 'frame'])
})

it('a frame that its receiver cannot handle is a fault of the peer, as in the stream', async (t) => {
  const [writer, reader] = await converse(await connect(t))
  reader.events.answer = () => assert.fail('unreadable')
  writer.send()
  await reader.events.until('the fault', () => reader.events.faults.length > 0)
  assert.equal(reader.events.faults[0]!.code, 'PROTOCOL_VIOLATED')
})

it('a peer that does not read makes the queue refuse frames, and then gets all others in order', async (t) => {
  const [writer, reader] = await converse(await connect(t, 'TCP', { maxQueuedBytes: 100_000 }))
  reader.below.pause()
  let bytes = 0
  for (; writer.send(8_000); await nextTurn()) {
    bytes += 8_000
    assert.ok(
      bytes < 2 ** 26 && writer.below.writeBufferLength < 2 ** 18,
      'the frames pile up below the link'
    )
  }
  reader.below.resume()
  await writer.delivered()
})

it('bytes that come without an invitation close the connection', async (t) => {
  const [writer, reader] = await converse(await connect(t), 1)
  const head = Buffer.alloc(4)
  head.writeUint32BE(
    Number(writer.connection.streams.find(({ protocol }) => protocol === HALLEY_PROTOCOL)!.id)
  )
  writer.channel.sendSideMessage(head, Uint8Array.of(0, 0, 0, 4, 0, 0, 0, 1))
  await until(() => reader.connection.status !== 'open', 'the connection to close')
  await writer.delivered()
})

it('an ordinary message that is marked as a side message on its way closes the connection', async (t) => {
  const [writer, reader] = await converse(await connect(t))
  writer.below.send(Buffer.alloc(2))
  writer.send(BYPASS_BYTES + 1)
  await until(() => reader.connection.status !== 'open', 'the connection to close')
})
