// Encrypts one question and its answer, as the two messages of the handshake
// Noise_NKpsk0_25519_ChaChaPoly_SHA256 (https://noiseprotocol.org/noise.html). libp2p's Noise has
// only the pattern XX, which takes a further message.
//
//     ── psk, e, es ──►     only the asked node can read the question, and only if both have the
//                           pre-shared key
//     ◄───── e, ee ──       only that node can have written the answer
//
// The asker stays anonymous. A node's static key is the Ed25519 key of its id, converted to X25519,
// so a peer id is all that an asker needs. Short names such as `ck`, `h` and `e` are those of
// Noise's specification.
import {
  createHmac,
  createPrivateKey,
  generateKeyPairSync,
  hash,
  type KeyObject
} from 'node:crypto'
import { invert, mod } from '@noble/curves/abstract/modular.js'
import { bytesToNumberLE, numberToBytesLE } from '@noble/curves/utils.js'
import { channelCrypto, jwkOf, sharedSecret } from '../libp2p/ciphers.ts'

export const KEY_BYTES = 32
/** A message is this much longer than its payload: by an ephemeral key and a tag. */
export const NOISE_BYTES = KEY_BYTES + 16

const PROTOCOL = hash('sha256', 'Noise_NKpsk0_25519_ChaChaPoly_SHA256', 'buffer')
/** Each key encrypts one message. */
const NONCE = new Uint8Array(12)
const PRIME = 2n ** 255n - 19n

/** What both ends must have in common. */
export interface Terms {
  readonly prologue: Uint8Array
  readonly psk: Uint8Array
  /** The public X25519 key of the asked node. */
  readonly staticKey: Uint8Array
}

/** Converts a public Ed25519 key (RFC 7748, section 4.1). @throws Error for the neutral point */
export function staticKeyOf(publicKey: Uint8Array): Uint8Array {
  const y = BigInt.asUintN(255, bytesToNumberLE(publicKey))
  return numberToBytesLE(mod((1n + y) * invert(1n - y, PRIME), PRIME), KEY_BYTES)
}

/** Converts a private Ed25519 key, which is its seed and then its public key. */
export function staticSecretOf(privateKey: Uint8Array): KeyObject {
  const scalar = hash('sha512', privateKey.subarray(0, KEY_BYTES), 'buffer').subarray(0, KEY_BYTES)
  const key = {
    ...jwkOf(staticKeyOf(privateKey.subarray(KEY_BYTES))),
    d: scalar.toString('base64url')
  }
  return createPrivateKey({ key, format: 'jwk' })
}

/**
 * Encrypts a question. Returns its `message`, and the function that decrypts its answer.
 * `readAnswer` throws for anything but the answer, and may then be called again.
 * @throws Error if the static key is invalid
 */
export function writeQuestion(terms: Terms, payload: Uint8Array) {
  const { message, state, ephemeral } = write(begin(terms), terms.staticKey, payload)
  return { message, readAnswer: (answer: Uint8Array) => read(state, ephemeral, answer).payload }
}

/**
 * Decrypts a question. Returns its `payload`, and the function that encrypts the answer.
 * @throws Error if the question was changed, or written with other `Terms`
 */
export function readQuestion(terms: Terms, staticSecret: KeyObject, question: Uint8Array) {
  const { payload, state, remoteKey } = read(begin(terms), staticSecret, question)
  return { payload, writeAnswer: (answer: Uint8Array) => write(state, remoteKey, answer).message }
}

/** Noise's symmetric state: the chaining key, and the hash of the handshake so far. */
interface State {
  readonly ck: Uint8Array
  readonly h: Uint8Array
}

/**
 * Cache of the step `psk`, by key. It is the first step, so its result is the same in all
 * handshakes.
 */
const mixedKeys = new WeakMap<Uint8Array, ReturnType<typeof channelCrypto.getHKDF>>()

function begin({ prologue, psk, staticKey }: Terms): State {
  const [ck, mixed] = mixedKeys.getOrInsertComputed(psk, () => channelCrypto.getHKDF(PROTOCOL, psk))
  return { ck, h: [prologue, staticKey, mixed].reduce(mixHash, PROTOCOL) }
}

function write(before: State, remoteKey: Uint8Array, payload: Uint8Array) {
  const { publicKey, ephemeral } = generateKeys()
  const { ck, h, key } = mixKeys(before, publicKey, sharedSecret(ephemeral, remoteKey))
  const sealed = channelCrypto.chaCha20Poly1305Encrypt(payload, NONCE, h, key).subarray()
  return {
    message: Buffer.concat([publicKey, sealed]),
    state: { ck, h: mixHash(h, sealed) },
    ephemeral
  }
}

function read(before: State, secret: KeyObject, message: Uint8Array) {
  const [remoteKey, sealed] = [message.subarray(0, KEY_BYTES), message.subarray(KEY_BYTES)]
  const { ck, h, key } = mixKeys(before, remoteKey, sharedSecret(secret, remoteKey))
  const payload = channelCrypto.chaCha20Poly1305Decrypt(sealed, NONCE, h, key).subarray()
  return { payload, state: { ck, h: mixHash(h, sealed) }, remoteKey }
}

/** The token `e`, and the Diffie-Hellman result that follows it in both messages. */
function mixKeys(before: State, ephemeralKey: Uint8Array, shared: Uint8Array) {
  const { ck, secret } = chain(chain(before.ck, ephemeralKey).ck, shared)
  return { ck, key: hmac(secret, Uint8Array.of(...ck, 2)), h: mixHash(before.h, ephemeralKey) }
}

/**
 * Noise's HKDF as far as its first output, the next chaining key. `getHKDF` would derive three
 * outputs in each call, and a message needs only half of them.
 */
function chain(ck: Uint8Array, material: Uint8Array) {
  const secret = hmac(ck, material)
  return { ck: hmac(secret, Uint8Array.of(1)), secret }
}

function hmac(key: Uint8Array, data: Uint8Array): Uint8Array {
  return createHmac('sha256', key).update(data).digest()
}

/**
 * The private key stays a key object, because importing it again would take as long as generating
 * it. Node's types lack this form.
 */
function generateKeys() {
  const generate = generateKeyPairSync as (type: 'x25519', options: object) => unknown
  const pair = generate('x25519', { publicKeyEncoding: { format: 'jwk' } }) as {
    publicKey: { x: string }
    privateKey: KeyObject
  }
  return { publicKey: Buffer.from(pair.publicKey.x, 'base64url'), ephemeral: pair.privateKey }
}

function mixHash(h: Uint8Array, data: Uint8Array): Uint8Array {
  return hash('sha256', Buffer.concat([h, data]), 'buffer')
}
