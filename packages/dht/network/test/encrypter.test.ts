// The limit on the unsent bytes of an encrypted connection, whose peer has plain Noise.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { byteStream, multiaddrConnectionPair } from '@libp2p/utils'
import { encrypter } from '../src/libp2p/encrypter.ts'
import type { Components } from '../src/libp2p/types.ts'

/** The two ends of an encrypted connection, and the writes of the first to its transport. */
async function pair(t: TestContext) {
  const [ownRaw, otherRaw] = multiaddrConnectionPair()
  const components = async (): Promise<Components> => {
    const privateKey = await generateKeyPair('Ed25519')
    const logger = { forComponent: () => ownRaw.log }
    return { privateKey, peerId: peerIdFromPrivateKey(privateKey), logger } as unknown as Components
  }
  const writes = t.mock.method(ownRaw, 'send')
  const options = { skipStreamMuxerNegotiation: true }
  const [own, other] = await Promise.all([
    encrypter(await components()).secureOutbound(ownRaw, options),
    noise()(await components()).secureInbound(otherRaw, options)
  ])
  return { own: own.connection, other: other.connection, writes }
}

it('a write of several messages reaches the transport in one piece, so that a drain means that all of it has left', async (t) => {
  const { own, other, writes } = await pair(t)
  const received = byteStream(other).read({ bytes: 200_000 })
  own.send(new Uint8Array(200_000))
  assert.ok(writes.mock.calls.at(-1)?.arguments[0] instanceof Uint8Array)
  assert.equal((await received).byteLength, 200_000)
})

it('a connection is closed when more than 32 MiB wait for a peer that does not read', async (t) => {
  const { own, writes } = await pair(t)
  writes.mock.mockImplementation(() => false)
  const mebibyte = new Uint8Array(2 ** 20)
  // The transport takes the first.
  for (let count = 0; count <= 32; count++) own.send(mebibyte)
  assert.equal(own.status, 'open')
  own.send(mebibyte)
  assert.equal(own.status, 'aborted')
})
