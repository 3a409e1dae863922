// Our changes to TCP, Noise and yamux replace private members of these libraries. Here a node with them talks to one without.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { noise } from '@chainsafe/libp2p-noise'
import type { Stream, StreamMessageEvent } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { channelCrypto, SMALL_BYTES } from '../src/libp2p/ciphers.ts'
import { withLessOverhead } from '../src/libp2p/encrypter.ts'
import { withCheapFrames, withCheapMessages } from '../src/libp2p/muxer.ts'

type Kind = 'patched' | 'original'

const PROTOCOL = '/bytes/1'

/** The two ends of a stream. */
async function streamBetween(t: TestContext, kinds: readonly [Kind, Kind]): Promise<[Stream, Stream]> {
  const [dialer, listener] = await Promise.all([nodeOf(t, kinds[0]), nodeOf(t, kinds[1])])
  const accepted = Promise.withResolvers<Stream>()
  await listener.handle(PROTOCOL, (stream) => accepted.resolve(stream))
  const ends = [await dialer.dialProtocol(listener.getMultiaddrs(), PROTOCOL), await accepted.promise]
  return ends.map((end, at) => (kinds[at] === 'patched' ? withCheapMessages(end) : end)) as [Stream, Stream]
}

async function nodeOf(t: TestContext, kind: Kind) {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [kind === 'patched' ? withLessOverhead(noise({ crypto: channelCrypto })) : noise()],
    streamMuxers: [kind === 'patched' ? withCheapFrames(yamux()) : yamux()]
  })
  t.after(() => node.stop())
  return node
}

/** Around the limits of a whole frame, of a Noise message and of the window. */
const SIZES = [
  1,
  12,
  SMALL_BYTES - 13,
  SMALL_BYTES - 12,
  SMALL_BYTES,
  SMALL_BYTES + 1,
  65_507,
  65_536,
  300_000
]

/** Sends messages of all sizes, alone and in bursts, and closes its side. Returns their digest. */
async function sendAll(stream: Stream): Promise<string> {
  const hash = createHash('sha256')
  for (let count = 0; count < 20 * SIZES.length; count++) {
    const message = Uint8Array.from(
      { length: SIZES[count % SIZES.length]! },
      (_, at) => at * count + at / 251
    )
    hash.update(message)
    if (!stream.send(message)) await stream.onDrain()
    if (count % 4 === 0) await setImmediate()
  }
  await stream.close()
  return hash.digest('hex')
}

async function receiveAll(stream: Stream): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of stream) hash.update(chunk.subarray())
  return hash.digest('hex')
}

for (const kinds of [
  ['patched', 'original'],
  ['original', 'patched'],
  ['patched', 'patched']
] as const)
  describe(`a stream from the ${kinds[0]} libraries to the ${kinds[1]} ones`, { timeout: 60_000 }, () => {
    it('carries the same bytes in both directions at once', async (t) => {
      const [one, other] = await streamBetween(t, kinds)
      const received = Promise.all([receiveAll(other), receiveAll(one)])
      assert.deepEqual(await Promise.all([sendAll(one), sendAll(other)]), await received)
    })

    it('keeps flowing when each message is too small for a window update of its own', async (t) => {
      const [one, other] = await streamBetween(t, kinds)
      // Together they are twice the window.
      for (let count = 0; count < 512; count++) {
        const arrived = once(other, 'message')
        one.send(new Uint8Array(1_024))
        await arrived
      }
      assert.equal(one.writeBufferLength, 0)
    })

    it('holds the sender back while the receiver is paused, and loses nothing', async (t) => {
      const [one, other] = await streamBetween(t, kinds)
      other.pause()
      const [received, sent] = [receiveAll(other), sendAll(one)]
      while (!one.writableNeedsDrain) await setTimeout(5)
      other.resume()
      assert.equal(await received, await sent)
    })

    it('keeps what arrives before anybody listens', async (t) => {
      const [one, other] = await streamBetween(t, kinds)
      one.send(Uint8Array.of(1, 2))
      while (other.readBufferLength === 0) await setTimeout(5)
      const received = receiveAll(other)
      one.send(Uint8Array.of(3))
      await one.close()
      assert.equal(
        await received,
        createHash('sha256')
          .update(Uint8Array.of(1, 2, 3))
          .digest('hex')
      )
      assert.throws(() => one.send(Uint8Array.of(4)), { name: 'StreamStateError' })
    })

    it('gives each message to exactly the listeners that it has then', async (t) => {
      const [one, other] = await streamBetween(t, kinds)
      const heard: string[] = []
      const listener = (name: string) => (event: StreamMessageEvent) =>
        heard.push(name + event.data.subarray()[0])
      const pass = async (byte: number) => {
        const before = heard.length
        one.send(Uint8Array.of(byte))
        while (heard.length === before) await setTimeout(5)
      }
      const [a, b] = [listener('a'), listener('b')]
      other.addEventListener('message', a)
      await pass(1)
      other.addEventListener('message', b)
      await pass(2)
      other.removeEventListener('message', a)
      await pass(3)
      other.removeEventListener('message', b)
      other.addEventListener('message', listener('once'), { once: true })
      await pass(4)
      other.addEventListener('message', a)
      await pass(5)
      assert.deepEqual(heard, ['a1', 'a2', 'b2', 'b3', 'once4', 'a5'])
    })

    it('passes a reset on', async (t) => {
      const [one, other] = await streamBetween(t, kinds)
      const closed = once(other, 'close')
      one.abort(new Error('enough'))
      await closed
      assert.equal(other.status, 'reset')
    })
  })
