// The user of a client: an Ed25519 key, which signs each request. The signature travels as a
// "proof": a JWT with the hash of the request. packages/dht/request-path/src/request/proofs.ts
// describes the proofs, and checks them.
import { wallMs } from '@halley/clock'
import { HalleyError } from './errors.ts'
import { toBase64Url } from './values.ts'

/** The parts of a request whose hash the proof contains. */
export interface Signed {
  readonly op: 'get' | 'put' | 'delete'
  readonly key: string
  /** The value as JSON; undefined if there is none. */
  readonly value?: unknown
  readonly code?: string | undefined
  readonly signature?: string | undefined
  readonly payload?: unknown
  readonly context?: string | undefined
  readonly ifMatch?: string | readonly string[] | undefined
  readonly ifNoneMatch?: string | readonly string[] | undefined
  readonly pin?: string | undefined
  readonly update?: boolean | undefined
  /** The kind of write. `rehearse` is the dry run of a deploy. Default: a put. */
  readonly over?: 'set' | 'deploy' | 'rehearse' | undefined
}

/**
 * Claims that the proof contains as they are, not hashed: the cluster's names (`aud`), and the
 * options that a node completes with its defaults.
 */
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
  /**
   * The private key: whoever has it is the user. Store it, and pass it to `createUser` the next
   * time.
   */
  readonly secret: string
}

/** What a user signs with (keys.ts). */
export interface Signer {
  /** SHA-256. */
  hash(data: Uint8Array<ArrayBuffer>): Promise<Uint8Array>
  sign(data: Uint8Array<ArrayBuffer>): Promise<Uint8Array>
}

/** The signer of each user that `createUser` (keys.ts) has made. */
export const signers = new WeakMap<User, Signer>()

function signerOf(user: User): Signer {
  const signer = signers.get(user)
  if (signer === undefined)
    throw new HalleyError('SECRET_INVALID', 'a user has to come from `createUser`')
  return signer
}

/** Signs the request, and returns the proof (a JWT). */
export async function prove(user: User, signed: Signed, terms: Terms = {}): Promise<string> {
  const req = hexOf(await signerOf(user).hash(bytesOf(textOf(signed))))
  const claims = { sub: user.id, iat: Math.floor(wallMs() / 1_000), jti: newId(), req, ...terms }
  const text = ['{"alg":"EdDSA"}', JSON.stringify(claims)]
    .map((json) => toBase64Url(bytesOf(json)))
    .join('.')
  return `${text}.${await signText(user, text)}`
}

/** What an owner asks for, besides the request itself. */
export interface OwnerIntent {
  readonly adopt?: boolean | undefined
  readonly handTo?: string | undefined
}

/**
 * Signs a put, a deploy or a delete as the object's owner.
 * packages/dht/model/src/record/ownership.ts has the format.
 */
export async function proveOwner(
  owner: User,
  { op, key, code = '', value, over }: Signed,
  { adopt, handTo }: OwnerIntent,
  names: Terms['aud'] = []
): Promise<string> {
  const hash = async (text: string) => hexOf(await signerOf(owner).hash(bytesOf(text)))
  const [time, audience] = [Math.round(wallMs()), names.join()]
  const terms = JSON.stringify([
    over ?? op,
    audience,
    value === undefined ? null : [value],
    adopt === true,
    handTo
  ])
  const text = `halley owner 1 ${time} ${await hash(code)} ${await hash(terms)} ${key}`
  return [owner.id, time, await signText(owner, text), audience].join('.')
}

/** The user's signature, in base64url. */
export async function signText(user: User, text: string): Promise<string> {
  return toBase64Url(await signerOf(user).sign(bytesOf(text)))
}

/** 96 random bits. */
export function newId(): string {
  return toBase64Url(crypto.getRandomValues(new Uint8Array(12)))
}

/**
 * 128 random bits in hex. Anonymous visitors share a token, so nodes require ids that the others
 * cannot guess.
 */
export function randomId(): string {
  return hexOf(crypto.getRandomValues(new Uint8Array(16)))
}

function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * The text whose hash is signed. Nodes build the same list, so its order is fixed. A value is
 * wrapped in a list, to tell null from none.
 */
function textOf(signed: Signed): string {
  const {
    op,
    key,
    value,
    code,
    signature,
    payload,
    context,
    ifMatch,
    ifNoneMatch,
    pin,
    update,
    over
  } = signed
  const contextsOf = (match: Signed['ifMatch']) =>
    typeof match === 'string' && match !== '*' ? [match] : match
  return JSON.stringify([
    ...[op, String(key), value === undefined ? value : [value], code, signature],
    ...[payload === undefined ? payload : [payload], context],
    ...[contextsOf(ifMatch), contextsOf(ifNoneMatch), pin, update || undefined, over]
  ])
}

export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text)
}
