// Signatures of operators. An operator signs the source of an object with an Ed25519 key. Nodes
// that know the public key let such objects address other keys.
//
// A node may know several public keys, so that an operator can introduce a new key before the old
// one is revoked. A signature with a revoked or unknown key does not count.
//
//   signature     <public key>.<signature>, both base64url: 43 and 86 characters
//   what is signed   "halley code 1\n" and the SHA-256 of the source in hex. So it holds for any
//                    state and any key.
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  verify
} from 'node:crypto'
import { LruMap } from '@halley/basics'
import { SIGNATURE_CHARACTERS, sha256 } from '@halley/model'
import { HalleyError, invalidRequest } from './errors.ts'

/** The private key as PEM (PKCS #8), and the public key in the form that nodes are given. */
export interface OperatorKey {
  /** The key that signs code, as PEM (PKCS #8). Keep it secret. */
  readonly privateKey: string
  /** The key that nodes are given with `--operator-key`. */
  readonly publicKey: string
}

/** A new key pair with which an operator signs code, as `halley keygen` makes it. */
export function createOperatorKey(): OperatorKey {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  return {
    privateKey: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    publicKey: textOf(publicKey)
  }
}

/**
 * Signs the source of an object.
 * @param privateKey as `createOperatorKey` made it
 * @throws HalleyError OPERATOR_KEY_INVALID
 */
export function signCode(source: string, privateKey: string): string {
  const key = privateKeyOf(privateKey)
  return `${textOf(createPublicKey(key))}.${sign(null, signed(sha256(source)), key).toString('base64url')}`
}

/**
 * Signs a text for objects that check it with `comet.verify(publicKey, text, signature)`.
 * @param privateKey as `createOperatorKey` made it
 * @returns 86 characters of base64url
 * @throws HalleyError OPERATOR_KEY_INVALID; REQUEST_INVALID for a text that would pass for signed
 *   code
 */
export function signText(text: string, privateKey: string): string {
  if (text.startsWith(CODE))
    throw invalidRequest(`a text that begins with ${JSON.stringify(CODE)} is signed as code alone`)
  return sign(null, Buffer.from(text), privateKeyOf(privateKey)).toString('base64url')
}

/** Whether `signText` made the signature with the private key of this public one. */
export function isSignedText(text: string, signature: string, publicKey: string): boolean {
  return verify(
    null,
    Buffer.from(text),
    publicKeyOf(publicKey),
    Buffer.from(signature, 'base64url')
  )
}

/** @throws HalleyError OPERATOR_KEY_INVALID */
export function publicKeyFor(privateKey: string): string {
  return textOf(createPublicKey(privateKeyOf(privateKey)))
}

/**
 * Size of the cache of verified signatures. Every run of signed code needs its signature checked.
 */
const CACHE_SIZE = 1_024

export class Operators {
  readonly #keys = new Map<string, KeyObject>()
  readonly #verdicts = new LruMap<string, boolean>(CACHE_SIZE)

  /**
   * @param keys public keys of operators
   * @param revoked those of them that do not count any more
   * @throws HalleyError OPERATOR_KEY_INVALID
   */
  constructor(keys: readonly string[], revoked: readonly string[]) {
    for (const key of keys) this.#keys.set(key, publicKeyOf(key))
    for (const key of revoked) {
      publicKeyOf(key)
      this.#keys.delete(key)
    }
  }

  /** Whether an operator has signed the code with this SHA-256, in hex. */
  hasSigned(hash: string, signature: string | undefined): boolean {
    if (signature === undefined || this.#keys.size === 0) return false
    return this.#verdicts.getOrInsertComputed(`${hash} ${signature}`, () =>
      this.#verify(hash, signature)
    )
  }

  #verify(hash: string, signature: string): boolean {
    if (signature.length > SIGNATURE_CHARACTERS) return false
    const [name = '', bytes = ''] = signature.split('.')
    const key = this.#keys.get(name)
    return key !== undefined && verify(null, signed(hash), key, Buffer.from(bytes, 'base64url'))
  }
}

/** Signed code begins with this text, so that no other signature is valid for code. */
const CODE = 'halley code 1\n'

function signed(hash: string): Buffer {
  return Buffer.from(`${CODE}${hash}`)
}

function textOf(key: KeyObject): string {
  return key.export({ format: 'jwk' }).x as string
}

function publicKeyOf(text: string): KeyObject {
  try {
    if (!/^[\w-]{43}$/.test(text)) throw new Error('43 characters are wanted, of base64url')
    return createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x: text }, format: 'jwk' })
  } catch (error) {
    throw invalid(
      `"${text.slice(0, 80)}" is not an operator's public key: ${(error as Error).message}`
    )
  }
}

function privateKeyOf(text: string): KeyObject {
  let key: KeyObject
  try {
    // OpenSSL takes any line ends, but no byte order mark.
    key = createPrivateKey(typeof text === 'string' ? text.trimStart() : text)
  } catch {
    throw invalid("this is not an operator's private key; halley keygen makes one")
  }
  if (key.asymmetricKeyType !== 'ed25519')
    throw invalid(`a key of type ${key.asymmetricKeyType}; Ed25519 is required`)
  return key
}

function invalid(message: string): HalleyError {
  return new HalleyError('OPERATOR_KEY_INVALID', message)
}
