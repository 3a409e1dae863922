// Decides who may change a class, or the list of releases: only its creator
// (docs/build/deploying.md). If it has an owner, that is the creator: the holder of an Ed25519 key,
// who can deploy through any node. Otherwise the creator is the node that first deployed it, and in
// a private cluster any node. The node that takes a command checks this. So do the leaders of the
// groups that store the catalog and the releases (guard.ts).
//
// A program gives its own node the private key. A remote node gets a proof instead:
//
//   proof            <public key>.<milliseconds since 1970>.<signature>
//   what is signed   "halley owner 1 " and that time

import { defined } from '@halley/basics'
import {
  classOwnerText,
  HalleyError,
  isSignedText,
  proveOwner,
  publicKeyFor
} from '@halley/local-client'
import { RESERVED_PREFIX } from '@halley/model'
import type { ClassCreator } from '@halley/objects'
import type { Ownership } from './api.ts'
import type { ClassParts } from './parts.ts'

export const RELEASES_KEY = `${RESERVED_PREFIX}releases`

/** How far the time of a proof may be from the node's. */
const PROOF_MS = 300_000

const PROOF = /^([\w-]{43})\.(\d{1,15})\.([\w-]{86})$/

type Parts = Pick<ClassParts, 'open' | 'wall' | 'self'>

/**
 * Throws unless the request comes from the creator of `item`.
 * @param what names it in messages, such as `the class seats`
 * @param item the class or the list of releases. Undefined if it does not exist yet
 * @param node the node that asks
 * @throws HalleyError NOT_OWNER, OPERATOR_KEY_INVALID
 */
export function checkCreator(
  parts: Parts,
  what: string,
  item: ClassCreator | undefined,
  given: Ownership = {},
  node = parts.self
): void {
  if (item === undefined) return
  const { owner, creator } = item
  if (owner !== undefined) {
    const key = keyOf(parts, given)
    if (key === owner) return
    const why = key === undefined ? 'no key was given' : `the given one is ${key}`
    throw new HalleyError('NOT_OWNER', `${what} belongs to the key ${owner}, and ${why}`, { owner })
  }
  if (parts.open === undefined || node === creator) return
  const message =
    creator === undefined
      ? `${what} belongs to the node that deployed it, which is unknown`
      : `${what} was first deployed without a key, so it belongs to the node ${creator}. Use that node, or deploy a class of your own under another name`
  throw new HalleyError('NOT_OWNER', message, defined({ creator }))
}

/**
 * The proof that goes with a write of the catalog or the releases, for the leader of its group to
 * check (guard.ts).
 */
export function proofOf({ wall }: Parts, { ownerKey, ownerProof }: Ownership): string | undefined {
  return ownerKey === undefined ? PROOF.exec(ownerProof ?? '')?.[0] : proveOwner(ownerKey, wall())
}

/**
 * The owner of a new class or release: the given key. In a private cluster there is none, because
 * its tokens say who may deploy.
 */
export function newOwner(parts: Parts, given: Ownership = {}): { readonly owner?: string } {
  return defined({ owner: parts.open && keyOf(parts, given) })
}

/**
 * The creator of a new class. A private cluster notes the node too, because strangers may reach it
 * later.
 */
export function newCreator(
  parts: Parts,
  given: Ownership
): { owner: string } | { creator: string } {
  const { owner } = newOwner(parts, given)
  return owner === undefined ? { creator: parts.self } : { owner }
}

/**
 * A class or a release as an import creates it. If it had an owner, it now belongs to the
 * importer's key, so that a backup can be restored after the old key is lost.
 * @throws HalleyError NOT_OWNER if it would be left without an owner on an open network
 */
export function adopted<T extends ClassCreator>(
  parts: Parts,
  what: string,
  item: T,
  given: Ownership
): T {
  const { owner, ...rest } = item
  if (owner === undefined) return item
  const importer = newOwner(parts, given)
  if (parts.open && importer.owner === undefined) checkCreator(parts, what, item)
  return { ...rest, ...importer } as T
}

/** The latest release that has an owner. Later stored releases may lack one. */
export function ownedRelease(releases: unknown): { readonly owner: string } | undefined {
  return Array.isArray(releases)
    ? releases.findLast((one) => typeof one?.owner === 'string')
    : undefined
}

/**
 * The creator of the list of releases. Without an owner's key, it is the node that has stored the
 * list, since only the creator writes it.
 * @param stored the version that holds the list, if there is one. Its `owner` is that node
 */
export function creatorOfReleases(
  releases: unknown,
  stored: { readonly owner?: string | undefined } | undefined
): ClassCreator | undefined {
  return ownedRelease(releases) ?? (stored && defined({ creator: stored.owner }))
}

/** The public key whose private key the caller has given or proven, if any. */
function keyOf({ wall }: Parts, { ownerKey, ownerProof }: Ownership): string | undefined {
  if (ownerKey !== undefined) return publicKeyFor(ownerKey)
  if (ownerProof === undefined) return undefined
  const [, key, time = '', signature = ''] = PROOF.exec(ownerProof) ?? []
  if (key === undefined || !isSignedText(classOwnerText(time), signature, key))
    throw new HalleyError('NOT_OWNER', "the proof of the owner's key is invalid")
  if (Math.abs(wall() - Number(time)) <= PROOF_MS) return key
  throw new HalleyError(
    'NOT_OWNER',
    "the time in the proof of the owner's key is over five minutes from the node's; check both clocks"
  )
}
