// Creates users, and signs and verifies with their Ed25519 keys. Browsers offer Web Crypto only to
// pages from HTTPS or localhost, and had no Ed25519 before 2025. Without it, as on a phone that
// opens a development server, a JavaScript library is the fallback. That is slower, and cannot
// promise constant time.
//
// A user's secret is the text `X.D`: the public key and the private key in base64url, which a JSON
// Web Key (JWK) calls `x` and `d`.
import { isWeakSignature } from '@halley/model/entries'
import * as ed25519 from '@noble/ed25519'
import { sha256, sha512 } from '@noble/hashes/sha2.js'
import { HalleyError } from './errors.ts'
import { type Signer, signers, type User } from './user.ts'
import { fromBase64Url, toBase64Url } from './values.ts'

type Bytes = Uint8Array<ArrayBuffer>

// The library brings no hash of its own.
ed25519.hashes.sha512 = sha512

/**
 * Creates a user, or restores one from its secret.
 * @param secret the secret of an existing user, or the text of a key file from `halley keygen`
 * @throws HalleyError SECRET_INVALID
 */
export async function createUser(secret?: string): Promise<User> {
  if (secret === undefined) return createUser(await newSecret())
  try {
    const [x = '', d = ''] = pairInPem(secret) ?? secret.split('.')
    const signer = await withFallback(
      (subtle) => nativeSigner(subtle, x, d),
      () => portableSigner(x, d)
    )
    const user = { id: x, secret }
    signers.set(user, signer)
    return user
  } catch {
    throw new HalleyError('SECRET_INVALID', 'this is not the secret of a user')
  }
}

/** In PKCS #8, every Ed25519 key begins with the same 16 bytes (RFC 8410). */
const PEM = /-----BEGIN PRIVATE KEY-----\s*(MC4CAQAwBQYDK2VwBCIEI[\w+/]{43})\s/

/** The public and the private key of a key file. Undefined if the text is no such file. */
function pairInPem(text: string): string[] | undefined {
  const [, base64] = PEM.exec(text) ?? []
  if (base64 === undefined) return undefined
  const key = fromBase64Url(base64.replaceAll('+', '-').replaceAll('/', '_')).subarray(16)
  return [ed25519.getPublicKey(key), key].map(toBase64Url)
}

/** @throws Error if the key or the signature is malformed */
export async function verify(publicKey: Bytes, signature: Bytes, data: Bytes): Promise<boolean> {
  // The rules of RFC 8032.
  const portable = () => ed25519.verify(signature, data, publicKey, { zip215: false })
  // Runtimes disagree about whether a weak signature is valid, and a stored owned key may have one.
  // The library gives the same verdict everywhere.
  if (isWeakSignature(toBase64Url(signature))) return portable()
  return withFallback(async (subtle) => {
    const key = await subtle.importKey('raw', publicKey, 'Ed25519', false, ['verify'])
    return subtle.verify('Ed25519', key, signature, data)
  }, portable)
}

/** Generates a key pair, and returns it as a user's secret. */
function newSecret(): Promise<string> {
  return withFallback(
    async (subtle) => {
      const made = await subtle.generateKey('Ed25519', true, ['sign', 'verify'])
      const { x, d } = await subtle.exportKey('jwk', 'privateKey' in made ? made.privateKey : made)
      return `${x}.${d}`
    },
    () => {
      const { publicKey, secretKey } = ed25519.keygen()
      return `${toBase64Url(publicKey)}.${toBase64Url(secretKey)}`
    }
  )
}

/** Runs `native` with Web Crypto, or `portable` if the runtime lacks that or its Ed25519. */
async function withFallback<T>(
  native: (subtle: typeof crypto.subtle) => Promise<T>,
  portable: () => T
): Promise<T> {
  if (crypto.subtle === undefined) return portable()
  try {
    return await native(crypto.subtle)
  } catch (error) {
    if ((error as Error).name !== 'NotSupportedError') throw error
    return portable()
  }
}

async function nativeSigner(subtle: typeof crypto.subtle, x: string, d: string): Promise<Signer> {
  const key = await subtle.importKey(
    'jwk',
    { kty: 'OKP', crv: 'Ed25519', x, d },
    'Ed25519',
    false,
    ['sign']
  )
  return {
    hash: async (data) => new Uint8Array(await subtle.digest('SHA-256', data)),
    sign: async (data) => new Uint8Array(await subtle.sign('Ed25519', key, data))
  }
}

function portableSigner(x: string, d: string): Signer {
  const key = fromBase64Url(d)
  if (toBase64Url(ed25519.getPublicKey(key)) !== x) throw new Error('the two keys are no pair')
  return { hash: async (data) => sha256(data), sign: async (data) => ed25519.sign(data, key) }
}
