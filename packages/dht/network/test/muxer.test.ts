// Which window updates the multiplexer holds back.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { type Stream, StreamStateError } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { until } from '../../../../test/support/wait.ts'
import { muxer, withFewerUpdates } from '../src/libp2p/muxer.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'

/** A frame without data, as the specification of yamux gives it. */
function update(stream: number, room: number, flags = 0): Buffer {
  const frame = Buffer.from([0, 1, 0, flags, 0, 0, 0, 0, 0, 0, 0, 0])
  frame.writeUint32BE(stream, 4)
  frame.writeUint32BE(room, 8)
  return frame
}

function holding() {
  const sent: Buffer[] = []
  return { sent, hold: withFewerUpdates((frame) => sent.push(Buffer.from(frame.subarray())) > 0) }
}

describe('window updates', () => {
  it('are added up for each stream, and sent when they are large enough', () => {
    const { sent, hold } = holding()
    for (const stream of [7, 7, 7, 9, 9, 9]) hold(update(stream, 10_000))
    assert.equal(sent.length, 0)
    hold(update(7, 2_768))
    hold(update(9, 5_000_000))
    hold(update(7, 32_767))
    assert.deepEqual(sent, [update(7, 32_768), update(9, 5_030_000)])
  })

  it('are sent, the oldest first, if too many streams have some', () => {
    const { sent, hold } = holding()
    for (let stream = 1; stream <= 16; stream++) hold(update(stream, stream))
    assert.equal(sent.length, 0)
    hold(update(0xfffffffe, 17))
    hold(update(18, 18))
    assert.deepEqual(sent, [update(1, 1), update(2, 2)])
  })

  it('are sent at once if they begin or end a stream', () => {
    const { sent, hold } = holding()
    const flagged = [1, 2, 4, 8].map((flag) => update(7, 0, flag))
    for (const frame of flagged) hold(frame)
    assert.deepEqual(sent, flagged)
  })

  it('are dropped when the connection has closed, and other errors are not', () => {
    const failing = (error: Error) =>
      withFewerUpdates(() => {
        throw error
      })
    assert.doesNotThrow(() => failing(new StreamStateError('closed'))(update(7, 40_000)))
    assert.throws(() => failing(new TypeError('a bug'))(update(7, 40_000)), /a bug/)
  })

  it('of the real library are held back, and a sender without the change keeps flowing', async (t) => {
    const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
    const writes = t.mock.method(inbound, 'send')
    const init = { enableKeepAlive: false }
    const accepted = once(muxer(init)().createStreamMuxer(inbound), 'stream')
    const sender = await yamux(init)().createStreamMuxer(outbound).createStream()
    const receiver: Stream = (await accepted)[0].detail
    // Together they are twice the window.
    for (let count = 0; count < 128; count++) {
      const arrived = once(receiver, 'message')
      sender.send(new Uint8Array(4_096))
      await arrived
    }
    // One frame accepts the stream, and then there is one for every eighth message.
    const frames = () => writes.mock.calls.reduce((sum, call) => sum + call.arguments[0].byteLength / 12, 0)
    await until(() => frames() >= 1 + 15, 'the last update')
    assert.equal(frames(), 1 + 15)
  })
})

it('one write opens a stream and carries its first data, and the last frames precede the end of the connection', async (t) => {
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
  const writes = t.mock.method(outbound, 'send')
  const init = { enableKeepAlive: false }
  const accepted = once(yamux(init)().createStreamMuxer(inbound), 'stream')
  const near = muxer(init)().createStreamMuxer(outbound)
  const sender = await near.createStream()
  for (const byte of [1, 2]) sender.send(Uint8Array.of(byte))
  await accepted
  assert.equal(writes.mock.callCount(), 1)
  sender.send(Uint8Array.of(3))
  assert.equal(writes.mock.callCount(), 2, 'the data of an open stream does not wait')
  sender.protocol = HALLEY_PROTOCOL
  await sender.close()
  assert.equal(writes.mock.callCount(), 2, "the end of one of Halley's own streams waits")
  const last = await near.createStream()
  last.send(Uint8Array.of(4))
  await near.close()
  assert.equal(writes.mock.callCount(), 3)
})
