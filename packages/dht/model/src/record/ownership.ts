// The creator's key of a single object: an Ed25519 key, whose holder alone may deploy to the object
// (docs/build/objects/guarding.md). This file, like the options, calls that holder the "owner". It
// is unrelated to owned keys (owned.ts), and to `Content.owner`, which is the account that pays.
//
// The owner signs each deploy, as for a class. But this proof also goes to the object's
// coordinator, which may be a stranger. So it is valid for one request only:
//
//   proof            <public key>.<milliseconds since 1970>.<signature>.<names of the cluster, with
//                    commas between them>
//   what is signed   halley owner 1 <that time> <SHA-256 of the code> <terms> <key of the object>
//   terms            SHA-256 of the JSON [action, names of the cluster, [value] or null, adopt,
//                    handTo or null]
//
// A version keeps the signature of the deploy that brought its code. So nobody can give an object
// another's key, not even by an import.
//
// If the key hands the object over on one side of a partition and deploys other code on the other,
// the deployed version is kept, but not used until the new key deploys with `adopt`. After
// `handTo: 'nobody'`, only an export shows that version.

import type { Millis } from '@halley/basics'
import { FLAG, flagged, hex, optional, text, whole } from '../wire/codecs.ts'
import type { Code } from './code.ts'
import { sha256 } from './key.ts'
import { type Predecessors, predecessorsOf } from './predecessors.ts'

/** In place of a key to hand an object to: its code is never to change again. */
export const NOBODY = 'nobody'

/**
 * The code of an owned version has this among its handlers. A stored version may have kept the
 * ownership through a stranger's deploy. It then lacks the mark, which voids the ownership.
 */
export const OWNED_MARK = '(owned)'

/** What a request of the owner carries. */
export interface OwnerClaim {
  readonly key: string
  readonly signedAt: Millis
  readonly signature: string
  /** The names of the cluster. Empty for any cluster. */
  readonly audience: string
  /** The owner vouches for a state that other code has made. */
  readonly adopt?: true | undefined
  /** A public key, or NOBODY. */
  readonly handTo?: string | undefined
}

/**
 * Whether a request with these options is the owner's. A key alone does not make it so.
 * packages/interfaces/client/src/key-space.ts has the same rule.
 */
export function asksAsOwner(
  options: Readonly<Partial<Record<'owned' | 'adopt' | 'handTo', unknown>>>
): boolean {
  return Boolean(options.owned || options.adopt) || options.handTo !== undefined
}

/** What a version stores. */
export interface Ownership extends Pick<OwnerClaim, 'key' | 'signedAt' | 'signature' | 'handTo'> {
  readonly terms: string
  /** How often the object has changed hands. */
  readonly transfers: number
}

export const OWNER_KEY = text(43)

const SIGNED = {
  key: OWNER_KEY,
  signedAt: whole(),
  signature: text(86),
  handTo: optional(OWNER_KEY)
}

export const AUDIENCE_CHARACTERS = 512

export const OWNER_CLAIM = flagged({ ...SIGNED, audience: text(AUDIENCE_CHARACTERS), adopt: FLAG })

export const OWNERSHIP = flagged({ ...SIGNED, terms: hex(64), transfers: whole() })

/** The text that an owner signs. packages/interfaces/client/src/user.ts makes the same. */
export function ownerText(
  objectKey: string,
  codeHash: string,
  signedAt: Millis,
  terms: string
): string {
  return `halley owner 1 ${signedAt} ${codeHash} ${terms} ${objectKey}`
}

/** @param value of a put, as JSON */
export function ownerTerms(
  action: string,
  value: unknown,
  { audience, adopt, handTo }: Pick<OwnerClaim, 'audience' | 'adopt' | 'handTo'>
): string {
  return sha256(
    JSON.stringify([action, audience, value === undefined ? null : [value], adopt === true, handTo])
  )
}

type Title = Pick<Ownership, 'key' | 'handTo'>

/** The key that may deploy next, or NOBODY. */
export function holderOf({ key, handTo = key }: Title): string {
  return handTo
}

interface Version {
  readonly born: string
  readonly code?: Code
  readonly ownership?: Ownership
  readonly predecessors?: Predecessors
}

/**
 * The ownership that counts among concurrent versions of one object. Giving it up beats everything,
 * and a transfer beats a deploy. So a partition cannot give an object back to a former owner.
 */
export function latestOwnership(
  versions: readonly Version[],
  { born }: Version
): Ownership | undefined {
  const all = versions.flatMap((version) => (version.born === born && version.ownership) || [])
  return all.sort(byPrecedence).at(-1)
}

/**
 * If the version's owner has since created the object again (predecessors.ts): the ownership of
 * that new object.
 */
export function followingOwnership(
  versions: readonly Version[],
  { born, ownership }: Version
): Ownership | undefined {
  if (ownership === undefined) return undefined
  return versions
    .flatMap((version) => (predecessorsOf(version).includes(born) && version.ownership) || [])
    .filter(({ key, signedAt }) => key === holderOf(ownership) && signedAt > ownership.signedAt)
    .sort(byPrecedence)
    .at(-1)
}

function byPrecedence(a: Ownership, b: Ownership): number {
  return (
    Number(a.handTo === NOBODY) - Number(b.handTo === NOBODY) ||
    a.transfers - b.transfers ||
    a.signedAt - b.signedAt ||
    (a.signature < b.signature ? -1 : 1)
  )
}

/**
 * The ownership that counts for the version's code. A concurrent version with the same code may
 * have a later one than the version itself.
 */
export function ownershipAmong(
  versions: readonly Version[],
  version: Version
): Ownership | undefined {
  return latestOwnership(
    versions.filter(({ code }) => code?.hash === version.code?.hash),
    version
  )
}

/**
 * A text that is equal for versions with the same signer and the same next holder, and empty
 * without an ownership. Only versions with equal titles are merged. Otherwise a stranger's state
 * would pass for the owner's.
 */
export function titleOf(ownership: Title | undefined): string {
  return ownership === undefined ? '' : `${ownership.key} ${holderOf(ownership)}`
}
