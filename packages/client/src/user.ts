// The user of a client: an Ed25519 key, which signs each request. packages/node/src/request/proofs.ts describes the proofs, and checks
// them.
import { wallMs } from '@halley/clock'
import { HalleyError } from './errors.ts'
import { toBase64Url } from './values.ts'

/** The signed parts of a request, besides its terms. */
export interface Signed {
  readonly op: 'get' | 'put' | 'delete'
  readonly key: string
  /** As JSON; undefined if there is none. */
  readonly value?: unknown
  readonly code?: string | undefined
  readonly signature?: string | undefined
  readonly payload?: unknown
  readonly context?: string | undefined
  readonly ifMatch?: string | readonly string[] | undefined
  readonly ifNoneMatch?: string | readonly string[] | undefined
  readonly pin?: string | undefined
  readonly update?: boolean | undefined
  /** How the write treats existing versions. Default: as for a put. */
  readonly over?: 'set' | 'deploy' | 'rehearse' | undefined
}

/** Claims that are signed as they are given: the cluster, and terms that nodes complete. */
export interface Terms {
  readonly aud?: readonly string[] | undefined
  readonly ttl?: number | string | undefined
  readonly n?: number | undefined
  readonly r?: number | undefined
  readonly w?: number | undefined
}

export interface User {
  /** The public key, as handlers see it in `caller.user`. */
  readonly id: string
  /** The private key: whoever has it is the user. Store it, and pass it to `createUser` the next time. */
  readonly secret: string
}

/** Browsers and Node.js have different names for this type. */
type PrivateKey = Parameters<typeof crypto.subtle.sign>[1]

const keys = new WeakMap<User, PrivateKey>()

/**
 * Creates a user, or restores one from its secret.
 * @param secret the secret of an existing user
 * @throws HalleyError CRYPTO_MISSING where a page may not use cryptography; SECRET_INVALID
 */
export async function createUser(secret?: string): Promise<User> {
  const subtle = subtleCrypto()
  try {
    if (secret === undefined) {
      const made = (await subtle.generateKey('Ed25519', true, ['sign', 'verify'])) as {
        privateKey: PrivateKey
      }
      const { x, d } = await subtle.exportKey('jwk', made.privateKey)
      return await createUser(`${x}.${d}`)
    }
    const [x = '', d = ''] = secret.split('.')
    const user = { id: x, secret }
    const jwk = { kty: 'OKP', crv: 'Ed25519', x, d }
    keys.set(user, await subtle.importKey('jwk', jwk, 'Ed25519', false, ['sign']))
    return user
  } catch (error) {
    if ((error as Error).name === 'NotSupportedError')
      throw missing('have Ed25519 since 2025; update this one')
    throw new HalleyError('SECRET_INVALID', 'this is not the secret of a user')
  }
}

/** @throws HalleyError CRYPTO_MISSING */
export function subtleCrypto(): typeof crypto.subtle {
  if (crypto.subtle === undefined) throw missing('offer cryptography only to pages from HTTPS or localhost')
  return crypto.subtle
}

function missing(what: string): HalleyError {
  return new HalleyError('CRYPTO_MISSING', `browsers ${what}`)
}

/** Signs the request, and returns the proof (a JWT). */
export async function prove(user: User, signed: Signed, terms: Terms = {}): Promise<string> {
  const hash = await subtleCrypto().digest('SHA-256', bytesOf(textOf(signed)))
  const req = hexOf(new Uint8Array(hash))
  const claims = { sub: user.id, iat: Math.floor(wallMs() / 1_000), jti: newId(), req, ...terms }
  // Nodes of earlier versions accept no other header.
  const text = ['{"alg":"EdDSA"}', JSON.stringify(claims)].map((json) => toBase64Url(bytesOf(json))).join('.')
  return `${text}.${await signText(user, text)}`
}

/** The user's signature, in base64url. */
export async function signText(user: User, text: string): Promise<string> {
  const key = keys.get(user)
  if (key === undefined) throw new HalleyError('SECRET_INVALID', 'a user has to come from `createUser`')
  return toBase64Url(new Uint8Array(await crypto.subtle.sign('Ed25519', key, bytesOf(text))))
}

/** 96 random bits. */
export function newId(): string {
  return toBase64Url(crypto.getRandomValues(new Uint8Array(12)))
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

function textOf({
  op,
  key,
  value,
  code,
  signature,
  payload,
  context,
  pin,
  update,
  over,
  ...conditions
}: Signed): string {
  const contextsOf = (match: Signed['ifMatch']) =>
    typeof match === 'string' && match !== '*' ? [match] : match
  return JSON.stringify([
    ...[op, String(key), value === undefined ? value : [value], code, signature],
    ...[payload === undefined ? payload : [payload], context],
    ...[contextsOf(conditions.ifMatch), contextsOf(conditions.ifNoneMatch), pin, update || undefined, over]
  ])
}

export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text)
}
