// What Halley changes in Noise, checked with the real library against a peer without the changes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { byteStream, multiaddrConnectionPair } from '@libp2p/utils'
import { encrypter } from '../src/libp2p/encrypter.ts'
import type { Components } from '../src/libp2p/types.ts'

/** The two ends of an encrypted connection, and the connections below them. */
async function pair() {
  const [ownRaw, otherRaw] = multiaddrConnectionPair()
  const components = async (): Promise<Components> => {
    const privateKey = await generateKeyPair('Ed25519')
    const logger = { forComponent: () => ownRaw.log }
    return { privateKey, peerId: peerIdFromPrivateKey(privateKey), logger } as unknown as Components
  }
  const options = { skipStreamMuxerNegotiation: true }
  const [own, other] = await Promise.all([
    encrypter(await components()).secureOutbound(ownRaw, options),
    noise()(await components()).secureInbound(otherRaw, options)
  ])
  return { own: own.connection, other: other.connection, ownRaw, otherRaw }
}

it('Noise asks our function for the length of each message, and gets no error at the end of a chunk', async (t) => {
  const { own, other } = await pair()
  const lengths = t.mock.method(Reflect.get(own, 'decoder'), 'lengthDecoder')
  const bytes = byteStream(own)
  other.send(Uint8Array.of(1, 2, 3))
  await bytes.read({ bytes: 3 })
  assert.deepEqual(
    lengths.mock.calls.slice(-2).map(({ result }: { result: unknown }) => result),
    [3 + 16, 0xffff]
  )
})

it('messages are read however their bytes are cut', async (t) => {
  const { own, other, ownRaw, otherRaw } = await pair()
  const sealed = t.mock.method(otherRaw, 'send', (_: Parameters<typeof otherRaw.send>[0]) => true)
  const bytes = byteStream(own)
  for (const byte of [7, 8]) other.send(Uint8Array.of(byte))
  for (const {
    arguments: [message]
  } of sealed.mock.calls)
    for (const byte of message.subarray())
      ownRaw.dispatchEvent(Object.assign(new Event('message'), { data: Uint8Array.of(byte) }))
  assert.deepEqual([...(await bytes.read({ bytes: 2 })).subarray()], [7, 8])
})
