// Tests that the console's browser versions of Node.js functions behave like the originals.
import assert from 'node:assert/strict'
import { Buffer as NodeBuffer } from 'node:buffer'
import * as node from 'node:crypto'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { keyPosition, nodePosition } from '../src/page/positions.ts'
import * as crypto from '../src/worker/node/crypto.ts'
import * as globals from '../src/worker/node/globals.ts'
import * as others from '../src/worker/node/others.ts'
import * as zlib from '../src/worker/node/zlib.ts'

const TEXTS = ['', 'a', 'Grüße, 彗星 ☄', 'x'.repeat(10_000)]

test('hashes and checksums are those of Node.js', () => {
  for (const text of TEXTS) {
    for (const encoding of ['hex', 'binary', 'base64url'] as const)
      assert.equal(crypto.hash('sha256', text, encoding), node.hash('sha256', text, encoding))
    const [ours, theirs] = [crypto, node].map((one) =>
      one.createHash('shake256', { outputLength: 200 }).update(text).digest('hex')
    )
    assert.equal(ours, theirs)
    assert.equal(zlib.crc32(text), crc32(text))
    assert.equal(zlib.crc32(text, 7), crc32(text, 7))
  }
})

test('signatures are verified as by Node.js', () => {
  const { publicKey, privateKey } = node.generateKeyPairSync('ed25519')
  const signature = node.sign(null, NodeBuffer.from('said'), privateKey)
  const key = crypto.createPublicKey({ key: publicKey.export({ format: 'jwk' }) as { x: string } })
  assert.equal(crypto.verify(null, 'said', key, signature), true)
  assert.equal(crypto.verify(null, 'unsaid', key, signature), false)
})

test('buffers know base64url, and copy into plain bytes', () => {
  const { Buffer } = globals
  for (const text of TEXTS) {
    const encoded = NodeBuffer.from(text).toString('base64url')
    assert.equal(Buffer.from(text).toString('base64url'), encoded)
    assert.equal(Buffer.from(encoded, 'base64url').toString(), text)
  }
  const target = new Uint8Array(4)
  assert.equal(Buffer.from([1, 2, 3, 4, 5]).copy(target, 1, 1), 3)
  assert.deepEqual(target, Uint8Array.of(0, 2, 3, 4))
})

test('what needs more stack than a browser has is refused', async () => {
  await others.setImmediate()
  const [reply] = await new Promise<object[]>((resolve) =>
    new others.Pool().run({}, '', (...answer) => resolve(answer))
  )
  assert.match(JSON.stringify(reply), /STACK_EXCEEDED.*halley try/)
})

test('the page finds the positions of nodes that the nodes find', () => {
  // As `nodePosition` of packages/dht/network has them.
  const known = {
    '12D3KooWFU1BkucEiE2xLHFx46uhGgkCrpZiY5SSxfw9iK78u7sa': 0x91e27a,
    nodeA: 0xe91104
  }
  for (const [id, position] of Object.entries(known))
    assert.equal(Math.floor(nodePosition(id) * 2 ** 24), position)
  // The SHA-256 of 'abc' begins with 0xba.
  assert.equal(Math.floor(keyPosition('abc') * 256), 0xba)
})
