// Verifies the Ed25519 signatures of users. packages/dht/request-path/src/request/proofs.ts decides
// what has to be signed, and gets this function from the driver, so that the simulator can replace
// it.
import { createPublicKey, type KeyObject, verify } from 'node:crypto'
import { LruMap } from '@halley/basics'
import { verifySmallOrder } from '@halley/model/small-order'

/** Parsed public keys, by user. */
const keys = new LruMap<string, KeyObject>(1_024)

/** @throws Error if `user` is not a public key */
export function isSigned(user: string, text: string, signature: string): boolean {
  const [key, data, bytes] = [
    parseKey(user),
    Buffer.from(text),
    Buffer.from(signature, 'base64url')
  ]
  return (
    verifySmallOrder(Buffer.from(user, 'base64url'), data, bytes) ?? verify(null, data, key, bytes)
  )
}

function parseKey(user: string): KeyObject {
  const known = keys.get(user)
  if (known !== undefined) return known
  const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x: user }, format: 'jwk' })
  // Base64 has several spellings for the same bytes. Only the canonical one is accepted, so that a
  // user has one name.
  if (key.export({ format: 'jwk' }).x !== user) throw new Error('another name of the user')
  keys.set(user, key)
  return key
}
