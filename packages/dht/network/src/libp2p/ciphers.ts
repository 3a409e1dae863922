// The cryptographic primitives for Noise, the protocol that encrypts libp2p's connections. They are implemented with Node's crypto module,
// which is faster than the library's own JavaScript for all but short messages.
//
// Key cache. Node turns the bytes of a key into a key object before it encrypts, and that takes longer than the encryption. A
// connection uses the same keys for as long as it lasts, so each key object is made once.
import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  generateKeyPairSync,
  type KeyObject
} from 'node:crypto'
import { ChaCha20Poly1305, newInstance } from '@chainsafe/as-chacha20poly1305'
import { pureJsCrypto } from '@chainsafe/libp2p-noise'
import { Uint8ArrayList } from 'uint8arraylist'

/**
 * Shorter messages are encrypted in WebAssembly, as Noise does by default, because Node sets up a cipher for each message. That saves about
 * a tenth of the CPU time of a lone client's call on three nodes.
 */
const SHORT_BYTES = 1_200
const short = new ChaCha20Poly1305(newInstance())

/** Bytes, in one piece or several. */
type Bytes = { readonly byteLength: number; subarray(): Uint8Array }

/** Noise has an older version of Uint8ArrayList, whose type differs. The versions recognize each other's lists. */
type Sealed = ReturnType<typeof pureJsCrypto.chaCha20Poly1305Encrypt>

const AEAD = 'chacha20-poly1305'
const TAG_BYTES = 16
const SIZES = { authTagLength: TAG_BYTES }
/** The bytes in front of the 32 bytes of an X25519 key in DER: for a private key (PKCS #8), and for a public key (SPKI). */
const PRIVATE = Buffer.from('302e020100300506032b656e04220420', 'hex')
const PUBLIC = Buffer.from('302a300506032b656e032100', 'hex')

/** The option `crypto` of Noise. Hashes are left to Noise's own code, because only the handshake needs them. */
export const channelCrypto: typeof pureJsCrypto = {
  ...pureJsCrypto,

  generateX25519KeyPair() {
    const { publicKey, privateKey } = generateKeyPairSync('x25519', {
      publicKeyEncoding: { type: 'spki', format: 'der' },
      privateKeyEncoding: { type: 'pkcs8', format: 'der' }
    })
    return {
      publicKey: publicKey.subarray(PUBLIC.length),
      privateKey: privateKey.subarray(PRIVATE.length)
    }
  },

  generateX25519SharedKey(privateKey: Bytes, publicKey: Bytes) {
    const [own, other] = [
      Buffer.concat([PRIVATE, privateKey.subarray()]),
      Buffer.concat([PUBLIC, publicKey.subarray()])
    ]
    return diffieHellman({
      privateKey: createPrivateKey({ key: own, type: 'pkcs8', format: 'der' }),
      publicKey: createPublicKey({ key: other, type: 'spki', format: 'der' })
    })
  },

  chaCha20Poly1305Encrypt(plain: Bytes, nonce: Uint8Array, ad: Uint8Array, key: Uint8Array) {
    if (plain.byteLength < SHORT_BYTES) return short.seal(key, nonce, plain.subarray(), ad)
    const cipher = createCipheriv(AEAD, keyObject(key), nonce, SIZES)
    if (ad.length > 0) cipher.setAAD(ad, { plaintextLength: plain.byteLength })
    const text = cipher.update(plain.subarray())
    cipher.final()
    return new Uint8ArrayList(withoutBuffer(text), withoutBuffer(cipher.getAuthTag())) as unknown as Sealed
  },

  /** @throws if the bytes were changed, or encrypted with another key */
  chaCha20Poly1305Decrypt(sealed: Bytes, nonce: Uint8Array, ad: Uint8Array, key: Uint8Array) {
    const bytes = sealed.subarray()
    const end = bytes.length - TAG_BYTES
    if (end < SHORT_BYTES) {
      const plain = end < 0 ? null : short.open(key, nonce, bytes, ad)
      if (plain === null) throw new Error('the message cannot be decrypted')
      return plain
    }
    const decipher = createDecipheriv(AEAD, keyObject(key), nonce, SIZES)
    if (ad.length > 0) decipher.setAAD(ad, { plaintextLength: end })
    decipher.setAuthTag(bytes.subarray(end))
    const text = decipher.update(bytes.subarray(0, end))
    decipher.final()
    return withoutBuffer(text)
  }
}

/** The same bytes as a Uint8Array. libp2p calls `slice` and expects a copy, and a Buffer's `slice` does not copy. */
function withoutBuffer({ buffer, byteOffset, byteLength }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength)
}

/** Key objects by the array that holds the bytes of the key. */
const keys = new WeakMap<Uint8Array, KeyObject>()

function keyObject(bytes: Uint8Array): KeyObject {
  const known = keys.get(bytes)
  if (known !== undefined) return known
  const key = createSecretKey(bytes)
  keys.set(bytes, key)
  return key
}
