// Tests Halley's encrypter against libp2p's plain Noise at the other end of the connection.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { it, type TestContext } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { byteStream, multiaddrConnectionPair } from '@libp2p/utils'
import { encrypter } from '../src/libp2p/encrypter.ts'
import type { Components } from '../src/libp2p/types.ts'

/**
 * The two ends of a transport, with Halley's encrypter for the first and plain Noise for the
 * second.
 */
async function ends() {
  const [ownRaw, otherRaw] = multiaddrConnectionPair({ delay: 0 })
  const components = async (): Promise<Components> => {
    const privateKey = await generateKeyPair('Ed25519')
    const logger = { forComponent: () => ownRaw.log }
    return { privateKey, peerId: peerIdFromPrivateKey(privateKey), logger } as unknown as Components
  }
  return {
    ownRaw,
    otherRaw,
    ours: encrypter(await components()),
    plain: noise()(await components())
  }
}

const OPTIONS = { skipStreamMuxerNegotiation: true }

/** The two ends of an encrypted connection, and the writes of the first to its transport. */
async function pair(t: TestContext) {
  const { ownRaw, otherRaw, ours, plain } = await ends()
  const writes = t.mock.method(ownRaw, 'send')
  const [own, other] = await Promise.all([
    ours.secureOutbound(ownRaw, OPTIONS),
    plain.secureInbound(otherRaw, OPTIONS)
  ])
  return { own: own.connection, other: other.connection, otherRaw, writes }
}

it('messages of every size pass in both directions, also beyond the first byte of the nonce', async (t) => {
  const { own, other } = await pair(t)
  // The nonce counts the messages, so more than 256 reach its second byte. One message holds at
  // most 65,519 bytes.
  const sizes = [...Array.from({ length: 300 }, (_, at) => 1 + 5 * at), 65_519, 65_520, 200_000]
  const sent = sizes.map((size) => randomBytes(size))
  const all = Buffer.concat(sent)
  for (const [from, to] of [
    [own, other],
    [other, own]
  ] as const) {
    const received = byteStream(to).read({ bytes: all.length })
    for (const bytes of sent) from.send(Buffer.from(bytes))
    assert.ok(all.equals((await received).subarray()))
  }
})

it('a message that arrives together with the end of the handshake is read', async (t) => {
  const { ownRaw, otherRaw, ours, plain } = await ends()
  const accepted = ours.secureInbound(ownRaw, OPTIONS)
  const writes = t.mock.method(otherRaw, 'send')
  // The handshake's last message and the first data are held back, and then sent as one chunk.
  for (const call of [1, 2]) writes.mock.mockImplementationOnce(() => true, call)
  const { connection } = await plain.secureOutbound(otherRaw, OPTIONS)
  connection.send(Buffer.from('early'))
  otherRaw.send(
    Buffer.concat(writes.mock.calls.slice(1).map(({ arguments: [bytes] }) => bytes.subarray()))
  )
  const received = await byteStream((await accepted).connection).read({ bytes: 5 })
  assert.equal(Buffer.from(received.subarray()).toString(), 'early')
})

it('a handshake fails if the peer is not the expected one, or hangs up', async () => {
  const { ownRaw, otherRaw, ours, plain } = await ends()
  const remotePeer = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
  const accepted = plain.secureInbound(otherRaw, OPTIONS)
  await assert.rejects(ours.secureOutbound(ownRaw, { ...OPTIONS, remotePeer }), {
    name: 'UnexpectedPeerError'
  })
  ownRaw.abort(new Error('refused'))
  await assert.rejects(accepted)

  const left = await ends()
  const waiting = left.ours.secureInbound(left.ownRaw, OPTIONS)
  left.otherRaw.abort(new Error('gone'))
  await assert.rejects(waiting, { name: 'StreamResetError' })
})

it('a message that is repeated or empty ends the connection', async (t) => {
  for (const isEmpty of [false, true]) {
    const { own, other, otherRaw } = await pair(t)
    const writes = t.mock.method(otherRaw, 'send')
    const received: number[] = []
    own.addEventListener('message', ({ data }) => received.push(data.byteLength))
    other.send(Buffer.from('once'))
    otherRaw.send(isEmpty ? Buffer.alloc(2) : writes.mock.calls[0]!.arguments[0])
    await once(own, 'close')
    assert.deepEqual([received, own.status], [[4], 'aborted'])
  }
})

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
