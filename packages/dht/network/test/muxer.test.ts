// Tests Halley's wrapper of the multiplexer yamux: which window updates it sends, and which frames
// it joins into one write.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { until } from '../../../../test/support/wait.ts'
import { muxer } from '../src/libp2p/muxer.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'

/**
 * A stream from plain yamux to Halley's. `grants` has the room in each window update without flags
 * that the receiver has sent.
 */
async function transfer(t: TestContext) {
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
  const writes = t.mock.method(inbound, 'send')
  const init = { enableKeepAlive: false }
  const accepted = once(muxer(init)().createStreamMuxer(inbound), 'stream')
  const sender = await yamux(init)().createStreamMuxer(outbound).createStream()
  const receiver: Stream = (await accepted)[0].detail
  const send = async (messages: number) => {
    for (let count = 0; count < messages; count++) {
      const arrived = once(receiver, 'message')
      sender.send(new Uint8Array(4_096))
      await arrived
    }
  }
  const grants = () => {
    // The receiver sends only headers, of 12 bytes. They begin with the version, the type (1 is a
    // window update) and the flags, and end with the granted bytes.
    const frames = Buffer.concat(writes.mock.calls.map((call) => call.arguments[0].subarray()))
    return Array.from({ length: frames.length / 12 }, (_, at) => frames.subarray(12 * at))
      .filter((frame) => frame.readUint32BE() === 0x00_01_0000)
      .map((frame) => frame.readUint32BE(8))
  }
  return { send, grants }
}

it('on a slow line, the sender of bulk data hears from the receiver after each 32 KiB, long before its window needs room', async (t) => {
  const { send, grants } = await transfer(t)
  for (let round = 0; round < 3; round++) await send(8).then(() => pause(110))
  await until(() => grants().length >= 3, 'the last sign of life')
  assert.deepEqual(grants(), [0, 0, 0])
})

it('small messages cost a window update only for each half of the window', async (t) => {
  const { send, grants } = await transfer(t)
  // These 480 KiB use up half of the window of 256 KiB three times.
  await send(120)
  const room = () => grants().filter((bytes) => bytes > 0)
  await until(() => room().length >= 3, 'the last update')
  assert.deepEqual(room(), Array(3).fill(128 * 1024))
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
