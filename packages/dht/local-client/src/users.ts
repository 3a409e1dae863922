// Signs requests as a user of `halley-dht/client`. That client signs with Web Crypto, which is
// asynchronous. This file signs synchronously with the same key, so that a node's requests keep
// their order.
import { createPrivateKey, createPublicKey, type KeyObject, randomBytes, sign } from 'node:crypto'
import type { Millis } from '@halley/basics'
import { type Attempt, type ClientRequest, sha256 } from '@halley/model'
import { proofOf } from '@halley/request-path'
import { invalidRequest } from './errors.ts'
import type { PutOptions } from './options.ts'

export type User = NonNullable<PutOptions['user']>

interface Signing {
  readonly now: Millis
  /** The names of the cluster. Without any, the proof is valid in every cluster. */
  readonly audience: readonly string[]
  readonly attempt: Attempt | undefined
  /** As the program gave it. */
  readonly ttl: PutOptions['ttl']
}

/**
 * The signed proof that this request is the user's. `sub`, `iat`, `jti` and `aud` mean the same as
 * in a JWT.
 */
export function proveUser(
  user: User,
  request: ClientRequest,
  { now, audience, attempt, ttl }: Signing
): string {
  const key = privateKeyOf(user)
  // All attempts share one id. Otherwise a node could replay the proof of a retry as a new request.
  const jti =
    attempt === undefined
      ? randomBytes(12).toString('base64url')
      : sha256(`${attempt.scope}\n${attempt.id}`)
  const claims = {
    sub: user.id,
    iat: Math.floor(now / 1_000),
    jti,
    ...(audience.length > 0 && { aud: audience })
  }
  return proofOf(request, claims, ttl, (text) =>
    sign(null, Buffer.from(text), key).toString('base64url')
  )
}

/** The id of a user who has the matching secret. @throws HalleyError REQUEST_INVALID */
export function verifiedId(user: User): string {
  privateKeyOf(user)
  return user.id
}

const keys = new WeakMap<User, KeyObject>()

function privateKeyOf(user: User): KeyObject {
  const key = keys.get(user) ?? readKey(user)
  if (key === undefined)
    throw invalidRequest(
      'the option "user" takes what `await createUser()` of halley-dht/client returns; for a name without a key pair, use "actAs"'
    )
  keys.set(user, key)
  return key
}

/**
 * The user's private key, or undefined if the secret does not match the user's id. The secret is
 * the text of a key file, or the two halves of a JWK with a dot between them.
 */
function readKey(user: User): KeyObject | undefined {
  try {
    const [, pkcs8] = /-----BEGIN PRIVATE KEY-----\s*(\S+)/.exec(user.secret) ?? []
    const [x = '', d = ''] = user.secret.split('.')
    const key =
      pkcs8 === undefined
        ? createPrivateKey({ key: { kty: 'OKP', crv: 'Ed25519', x, d }, format: 'jwk' })
        : createPrivateKey({ key: Buffer.from(pkcs8, 'base64'), format: 'der', type: 'pkcs8' })
    return createPublicKey(key).export({ format: 'jwk' }).x === user.id ? key : undefined
  } catch {
    // An untyped program may pass anything, and the cause might quote the secret.
    return undefined
  }
}
