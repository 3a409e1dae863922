// How an encrypted connection writes and reads its messages.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { Uint8ArrayList } from 'uint8arraylist'
import { withLessOverhead } from '../src/libp2p/encrypter.ts'

interface Decoder {
  readonly buffer: Uint8ArrayList
  decode(chunk: Uint8Array | Uint8ArrayList): Iterable<Uint8Array | Uint8ArrayList>
}

/** A connection that keeps what is sent through it. */
class Kept {
  readonly sent: (Uint8Array | Uint8ArrayList)[] = []
  decoder: Decoder | undefined

  send(message: Uint8Array | Uint8ArrayList): boolean {
    this.sent.push(message)
    return true
  }

  encrypt = (plain: Uint8Array) => plain
}

/** Both ends of an encrypter that does not encrypt. */
async function pair() {
  const [raw, inner] = [new Kept(), new Kept()]
  const secured = { connection: inner as unknown as MessageStream, remotePeer: undefined as never }
  const plain: ConnectionEncrypter = {
    protocol: '/plain',
    secureInbound: async () => secured,
    secureOutbound: async () => secured
  }
  const encrypter = withLessOverhead(() => plain)({})
  const { connection } = await encrypter.secureOutbound(raw as unknown as MessageStream)
  return { raw: raw as unknown as MessageStream, rawKept: raw, inner, connection, encrypter }
}

describe('an encrypted connection', () => {
  it('writes a message of several pieces at once', async () => {
    const { raw, rawKept } = await pair()
    raw.send(new Uint8ArrayList(Uint8Array.of(1), Uint8Array.of(2, 3), Uint8Array.of(4)))
    assert.deepEqual(rawKept.sent, [Uint8Array.of(1, 2, 3, 4)])
  })

  it('of Noise uses our decoder', async () => {
    const cut: number[] = []
    const nodes = await Promise.all([listening(cut), listening(cut)])
    const connection = await nodes[0].dial(nodes[1].getMultiaddrs())
    await nodes[0].services.ping.ping(connection.remotePeer)
    assert.ok(cut.length > 0)
    await Promise.all(nodes.map((node) => node.stop()))
  })

  it('reads messages from chunks of any size, and the bytes that came before the encryption began', async () => {
    const { inner, encrypter } = await pair()
    inner.decoder = { buffer: new Uint8ArrayList(Uint8Array.of(0)), decode: () => assert.fail() }
    await encrypter.secureOutbound(new Kept() as unknown as MessageStream)
    const decode = (...bytes: number[]) => [...inner.decoder!.decode(Uint8Array.from(bytes))]
    assert.deepEqual(decode(), [])
    assert.deepEqual(decode(2, 7), [])
    assert.deepEqual(decode(8, 0, 1, 9, 1).map(numbers), [[7, 8], [9]])
    assert.deepEqual(decode(0), [])
    const long = Uint8Array.from({ length: 256 }, (_, index) => index)
    const pieces = new Uint8ArrayList(long.subarray(0, 100), long.subarray(100), Uint8Array.of(0))
    assert.deepEqual([...inner.decoder.decode(pieces)].map(numbers), [[...long]])
  })
})

const numbers = (bytes: Uint8Array | Uint8ArrayList) => [...bytes.subarray()]

/** A node whose connections tell how many messages they cut out of each chunk. */
function listening(cut: number[]) {
  const encrypter = withLessOverhead(noise())
  return createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    streamMuxers: [yamux()],
    services: { ping: ping(), identify: identify() },
    connectionEncrypters: [
      (components) => {
        const made = encrypter(components)
        const secure = made.secureInbound.bind(made)
        made.secureInbound = async (raw, options) => {
          const secured = await secure(raw, options)
          const { decoder } = secured.connection as unknown as { decoder: Decoder }
          const { decode } = decoder
          decoder.decode = (chunk) => {
            const messages = [...decode(chunk)]
            cut.push(messages.length)
            return messages
          }
          return secured
        }
        return made
      }
    ]
  })
}
