// Signatures for systems whose mutable values are addressed by a public key. The hash of a
// benchmark's key is the seed of its key pair. Sequence numbers grow from put to put, also between
// processes.
import { createHash } from 'node:crypto'
import sodium from 'sodium-universal'

export interface Pair {
  readonly publicKey: Buffer
  readonly secretKey: Buffer
}

/** Returns the key pair of a key. Each pair is made once, because an application would keep it. */
export function createPairs(): (key: string) => Pair {
  const pairs = new Map<string, Pair>()
  return (key) => {
    if (!pairs.has(key)) pairs.set(key, pairOf(key))
    return pairs.get(key) as Pair
  }
}

function pairOf(key: string): Pair {
  const publicKey = Buffer.alloc(sodium.crypto_sign_PUBLICKEYBYTES)
  const secretKey = Buffer.alloc(sodium.crypto_sign_SECRETKEYBYTES)
  sodium.crypto_sign_seed_keypair(publicKey, secretKey, createHash('sha256').update(key).digest())
  return { publicKey, secretKey }
}

export function sign(message: Buffer, { secretKey }: Pair): Buffer {
  const signature = Buffer.alloc(sodium.crypto_sign_BYTES)
  sodium.crypto_sign_detached(signature, message, secretKey)
  return signature
}

export function verify(signature: Buffer, message: Buffer, publicKey: Buffer): boolean {
  return sodium.crypto_sign_verify_detached(signature, message, publicKey)
}

/**
 * Makes sequence numbers from the clock. They run ahead of it only if there are more than a
 * thousand puts in a millisecond.
 */
export function createSequence(): () => number {
  let last = 0
  return () => {
    last = Math.max(last + 1, 1_000 * Date.now())
    return last
  }
}
