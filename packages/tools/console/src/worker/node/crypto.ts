// A browser shim for the parts of `node:crypto` that the cores and the sandbox use. `crypto.subtle`
// is asynchronous, and handlers cannot wait for it.
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256, sha512 } from '@noble/hashes/sha2.js'
import { shake256 } from '@noble/hashes/sha3.js'
import { Buffer } from './buffer.ts'

type Encoding = 'hex' | 'binary' | 'base64url' | 'buffer'
type Data = string | Uint8Array

const SHA2 = new Map(Object.entries({ sha256, sha512 }))

export function hash(algorithm: string, data: Data, encoding: Encoding = 'hex'): string | Buffer {
  return createHash(algorithm).update(data).digest(encoding)
}

export function createHash(algorithm: string, { outputLength = 32 } = {}) {
  const running =
    algorithm === 'shake256'
      ? shake256.create({ dkLen: outputLength })
      : SHA2.get(algorithm)?.create()
  if (running === undefined) throw new Error(`there is no ${algorithm} in the console`)
  const hashing = {
    update(data: Data) {
      running.update(bytesOf(data))
      return hashing
    },
    digest(encoding: Encoding = 'buffer'): string | Buffer {
      const digest = Buffer.from(running.digest())
      return encoding === 'buffer' ? digest : digest.toString(encoding)
    }
  }
  return hashing
}

/** A public key of Ed25519, given as JWK: its bytes. */
export function createPublicKey({ key }: { readonly key: { readonly x: string } }): Uint8Array {
  return Buffer.from(key.x, 'base64url')
}

export function verify(_: null, data: Data, publicKey: Uint8Array, signature: Uint8Array): boolean {
  // Use RFC 8032 rules rather than ZIP 215, as Node.js does. They differ for a few keys and
  // signatures.
  return ed25519.verify(signature, bytesOf(data), publicKey, { zip215: false })
}

/** The data as a plain Uint8Array, because the hash library refuses subclasses such as Buffer. */
function bytesOf(data: Data): Uint8Array {
  if (typeof data === 'string') return new TextEncoder().encode(data)
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
}

export function randomBytes(count: number): Buffer {
  return Buffer.from(globalThis.crypto.getRandomValues(new Uint8Array(count)))
}

export function randomUUID(): string {
  return globalThis.crypto.randomUUID()
}

/** Operators sign code with the command line, because a page must not have their keys. */
function refuse(): never {
  throw new Error('the console has no private keys')
}

export { refuse as createPrivateKey, refuse as generateKeyPairSync, refuse as sign }

/**
 * Only the encrypted cursors of index queries need these functions, and the worker runs no queries.
 */
function unsupported(): never {
  throw new Error('the console cannot seal cursors')
}

export { unsupported as createCipheriv, unsupported as createHmac, unsupported as timingSafeEqual }
