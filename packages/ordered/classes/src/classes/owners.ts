// Owners of classes and releases on an open network (docs/build/deploying.md). An owner is an Ed25519 key, so that its holder can deploy
// through any node. The node that takes a command checks it, and so do the leaders of the groups with the catalog and the releases (guard.ts).
//
// A program gives its own node the private key. A remote node gets a proof instead:
//
//   proof            <public key>.<milliseconds since 1970>.<signature>
//   what is signed   "halley owner 1 " and that time
import { classOwnerText, HalleyError, isSignedText, proveOwner, publicKeyFor } from '@halley/local-client'
import { RESERVED_PREFIX } from '@halley/model'
import type { Ownership } from './api.ts'
import type { ClassParts } from './parts.ts'

export const RELEASES_KEY = `${RESERVED_PREFIX}releases`

/** How far the time of a proof may be from the node's. */
const PROOF_MS = 300_000

const PROOF = /^([\w-]{43})\.(\d{1,15})\.([\w-]{86})$/

type Parts = Pick<ClassParts, 'open' | 'wall'>

/** A record of the catalog, or a release. */
interface Owned {
  readonly owner?: string
}

/** @param what such as `the class seats` @throws HalleyError NOT_OWNER, OPERATOR_KEY_INVALID */
export function checkOwner(parts: Parts, what: string, { owner }: Owned = {}, given: Ownership = {}): void {
  if (owner === undefined) return
  const key = keyOf(parts, given)
  if (key === owner) return
  const why = key === undefined ? 'no key was given' : `the given one is ${key}`
  throw new HalleyError('NOT_OWNER', `${what} belongs to the key ${owner}, and ${why}`, { owner })
}

/** The proof that goes with a write of the catalog or the releases, for the leader of its group to check (guard.ts). */
export function proofOf({ wall }: Parts, { ownerKey, ownerProof }: Ownership): string | undefined {
  return ownerKey === undefined ? PROOF.exec(ownerProof ?? '')?.[0] : proveOwner(ownerKey, wall())
}

/** The owner of something new. A private cluster gives none, because its tokens say who may deploy. */
export function newOwner(parts: Parts, given: Ownership = {}): Owned {
  const owner = parts.open && keyOf(parts, given)
  return owner === undefined ? {} : { owner }
}

/**
 * Something that an import creates. If it had an owner, it belongs to the importer, so that a backup outlives a lost key.
 * @throws HalleyError NOT_OWNER if it would be left without one on an open network
 */
export function adopted<T extends Owned>(parts: Parts, what: string, item: T, given: Ownership): T {
  const { owner, ...rest } = item
  if (owner === undefined) return item
  const importer = newOwner(parts, given)
  if (parts.open && importer.owner === undefined) checkOwner(parts, what, item)
  return { ...rest, ...importer } as T
}

/** The latest release that has an owner. Later stored releases may lack one. */
export function ownedRelease(releases: unknown): Owned | undefined {
  return Array.isArray(releases) ? releases.findLast((one) => typeof one?.owner === 'string') : undefined
}

/** Whether the nodes that store the releases check their owner too (guard.ts). */
export function hasGuardedRelease(releases: unknown): boolean {
  return Array.isArray(releases) && releases.some((one) => one?.isGuarded === true)
}

/** The public key whose private one the caller holds, if any. */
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
