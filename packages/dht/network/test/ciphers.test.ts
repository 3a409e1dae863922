// Compares the ciphers of connections with libp2p's implementation in plain JavaScript.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { pureJsCrypto } from '@chainsafe/libp2p-noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { channelCrypto } from '../src/libp2p/ciphers.ts'

const [key, nonce, ad] = [randomBytes(32), randomBytes(12), new Uint8Array(0)]
type Bytes = Parameters<typeof pureJsCrypto.chaCha20Poly1305Encrypt>[0]
const sealed = (crypto: typeof pureJsCrypto, plain: Bytes, by = key): Uint8Array =>
  crypto.chaCha20Poly1305Encrypt(plain, nonce, ad, by).subarray()
const opened = (crypto: typeof pureJsCrypto, bytes: Bytes, by = key): Uint8Array =>
  crypto.chaCha20Poly1305Decrypt(bytes, nonce, ad, by).subarray()
/** The same bytes as a list of three pieces, of which the second is empty. */
const inPieces = (bytes: Uint8Array): Bytes =>
  new Uint8ArrayList(
    bytes.subarray(0, 1),
    bytes.subarray(1, 1),
    bytes.subarray(1)
  ) as unknown as Bytes

describe('the ciphers of a connection', () => {
  it('decrypt what the other implementation encrypted, and the other way round', () => {
    // Noise encrypts at most 65,519 bytes in one message.
    for (const size of [0, 1, 12, 16, 500, 512, 513, 1_024, 1_199, 1_200, 5_000, 65_519]) {
      const plain = randomBytes(size)
      assert.deepEqual(
        Buffer.from(sealed(channelCrypto, plain)),
        Buffer.from(sealed(pureJsCrypto, plain))
      )
      assert.deepEqual(Buffer.from(opened(channelCrypto, sealed(pureJsCrypto, plain))), plain)
    }
  })

  it('treat several pieces like one', () => {
    for (const size of [2, 60, 5_000, 65_519, 70_000]) {
      const plain = randomBytes(size)
      const whole = sealed(channelCrypto, plain)
      assert.deepEqual(sealed(channelCrypto, inPieces(plain)), whole)
      assert.deepEqual(Buffer.from(opened(channelCrypto, inPieces(whole))), plain)
    }
  })

  it('return no Buffers, because slices of these are not copies', () => {
    for (const length of [40, 40_000]) {
      const bytes = channelCrypto.chaCha20Poly1305Encrypt(randomBytes(length), nonce, ad, key)
      const plain = channelCrypto.chaCha20Poly1305Decrypt(bytes, nonce, ad, key)
      for (const piece of [plain, ...(bytes instanceof Uint8Array ? [bytes] : bytes)])
        assert.equal(Object.getPrototypeOf(piece), Uint8Array.prototype)
    }
  })

  it('refuse what was changed, cut short or encrypted with another key', () => {
    for (const size of [40, 1_200]) {
      const bytes = sealed(channelCrypto, randomBytes(size))
      for (let at = 0; at < bytes.length; at++) {
        const changed = Buffer.from(bytes)
        changed[at] = (changed[at] as number) ^ 1
        assert.throws(() => opened(channelCrypto, changed))
        assert.throws(() => opened(channelCrypto, bytes.subarray(0, at)))
      }
      assert.throws(() => opened(channelCrypto, bytes, randomBytes(32)))
    }
  })

  it('agree on the same keys as the other implementation', () => {
    const [a, b] = [channelCrypto.generateX25519KeyPair(), pureJsCrypto.generateX25519KeyPair()]
    const secret = channelCrypto.generateX25519SharedKey(a.privateKey, b.publicKey)
    assert.deepEqual(
      Buffer.from(secret),
      Buffer.from(pureJsCrypto.generateX25519SharedKey(b.privateKey, a.publicKey))
    )
  })

  it('hash and derive keys like the other implementation', () => {
    for (const material of [new Uint8Array(0), randomBytes(32)]) {
      assert.deepEqual(channelCrypto.getHKDF(key, material), pureJsCrypto.getHKDF(key, material))
      assert.deepEqual(channelCrypto.hashSHA256(inPieces(key)), pureJsCrypto.hashSHA256(key))
    }
  })

  it('refuse a public key that gives no shared key', () => {
    const { privateKey } = channelCrypto.generateX25519KeyPair()
    assert.throws(() => channelCrypto.generateX25519SharedKey(privateKey, new Uint8Array(32)))
  })
})
