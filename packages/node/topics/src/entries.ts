// Signs, verifies and encodes the entries of a topic. An entry is what a peer says about itself,
// and is stored in one of the topic's objects, a bucket (tree.ts). The signature covers the
// bucket's key and the time, so an entry is valid in no other bucket, and cannot replace a later
// one.

import { LruMap } from '@halley/basics'
import { COORDINATE_DIMENSIONS, type Coordinate, sha256 } from '@halley/model'
import { type PrivateKey, peerAddresses } from '@halley/network'
import { isSigned } from '@halley/node/signatures'
import { isLoopback, isPrivate } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'

export type Entry = {
  /** The public key, in hex. */
  readonly peer: string
  readonly at: number
  /** A `Contact` as JSON, or WITHDRAWN. */
  readonly body: string
  readonly signature: string
}

/** Where a peer is. The addresses lack its id, which follows from its key. */
export interface Contact {
  readonly addresses: readonly Multiaddr[]
  readonly coordinates: Coordinate | undefined
}

export const WITHDRAWN = ''

// bucket.aso.js enforces both limits.
export const LIFETIME_MS = 15 * 60_000
const BODY_CHARACTERS = 1024

export const RENEW_MS = LIFETIME_MS / 3

/** The peer of an older entry has missed a renewal, and so has probably crashed. */
export const OVERDUE_MS = RENEW_MS + 60_000

export function peerOf({ publicKey }: PrivateKey): string {
  return Buffer.from(publicKey.raw).toString('hex')
}

export async function signEntry(
  key: PrivateKey,
  bucket: string,
  at: number,
  body: string
): Promise<Entry> {
  const signature = await key.sign(Buffer.from(signedText(bucket, at, body)))
  return { peer: peerOf(key), at, body, signature: Buffer.from(signature).toString('hex') }
}

/**
 * Cache of `isAuthentic`, by the hash of an entry and its bucket. Swarms read an entry many times
 * before it is renewed.
 */
const verdicts = new LruMap<string, boolean>(16_384)

/**
 * Whether the entry is well formed, and its peer has signed it for this bucket. A dishonest node
 * that stores the bucket can return any value.
 */
export function isAuthentic(bucket: string, entry: unknown): entry is Entry {
  const { peer, at, body, signature } = Object(entry)
  if (![peer, body, signature].every((text) => typeof text === 'string')) return false
  if (!/^[0-9a-f]{64}$/.test(peer) || !Number.isSafeInteger(at) || body.length > BODY_CHARACTERS)
    return false
  const base64 = (hex: string): string => Buffer.from(hex, 'hex').toString('base64url')
  const verify = (): boolean =>
    isSigned(base64(peer), signedText(bucket, at, body), base64(signature))
  return verdicts.getOrInsertComputed(
    sha256(JSON.stringify([bucket, peer, at, body, signature])),
    verify
  )
}

function signedText(bucket: string, at: number, body: string): string {
  return `${bucket} ${at} ${body}`
}

/**
 * A contact as the body of an entry: JSON in ASCII. If the addresses do not all fit, public and
 * relayed ones are preferred to private ones, and those to loopback.
 */
export function encodeContact({ addresses, coordinates }: Contact): string {
  const rank = (address: Multiaddr): number =>
    String(address).includes('/p2p-circuit')
      ? 0
      : Number(isPrivate(address)) + Number(isLoopback(address))
  const kept = addresses.toSorted((a, b) => rank(a) - rank(b))
  const toAscii = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  for (; ; kept.pop()) {
    const body = JSON.stringify({ addresses: kept, coordinates }).replace(/[^ -~]/g, toAscii)
    if (body.length <= BODY_CHARACTERS) return body
  }
}

/**
 * The contact in an entry's body. Undefined for a withdrawal, and for a body that is malformed or
 * has only unusable addresses: a peer may sign anything, and must not make a search fail.
 */
export function decodeContact(body: string): Contact | undefined {
  try {
    const { addresses, coordinates } = JSON.parse(body)
    const usable = peerAddresses(addresses)
    if (usable.length === 0 && addresses.length > 0) return undefined
    return {
      addresses: usable,
      coordinates: isCoordinate(Object(coordinates)) ? coordinates : undefined
    }
  } catch {
    return undefined
  }
}

function isCoordinate({ vector, height }: Coordinate): boolean {
  if (!Array.isArray(vector) || vector.length !== COORDINATE_DIMENSIONS) return false
  return [...vector, height].every(Number.isFinite) && height >= 0
}
