// The rules for objects whose creator is a key pair, which the code calls their owner
// (model/src/record/ownership.ts). A request's `claim` says which key has signed it. The claim was
// verified on arrival (request-path/src/request/proofs.ts).
//
//   - Only a deploy changes the code of an owned object, and only with the key that holds it.
//   - An object becomes a key's only by that key's own request: when it creates the object, or
//     adopts it. Handing it on only says who may adopt it.
//   - Values are left to the handlers, and so are deletes if there is an onDelete. But no plain
//     value may replace the object, or become its sibling.
//
// An ownership names the `key` that has signed the code, and perhaps another one to which it is
// handed on (`handTo`). The holder (`holderOf`) is `handTo` if there is one, and otherwise `key`.

import { defined, LruMap } from '@halley/basics'
import {
  areRelated,
  type Content,
  claimOf,
  demandedOwner,
  type Failure,
  following,
  holderOf,
  isOrdered,
  type Key,
  latestOwnership,
  NOBODY,
  OWNED_MARK,
  type OwnerClaim,
  type Ownership,
  ownershipAmong,
  ownerText,
  type PutRequest,
  type Replaced,
  type Sibling,
  termsOf,
  titleOf,
  withoutOutranked
} from '@halley/model'
import type { EventFacts } from '../steps/step.ts'
import type { TurnRequest } from '../turns/turn-request.ts'

/**
 * Whether the holder of the public key has signed the text. It may throw if the key is malformed.
 */
export type IsSigned = (publicKey: string, text: string, signature: string) => boolean

/** How many results of signature checks are cached. Every event of an owned object needs one. */
const CACHED_SIGNATURES = 4_096

export class Owners {
  readonly #isSigned: IsSigned | undefined
  readonly #verdicts = new LruMap<string, boolean>(CACHED_SIGNATURES)

  constructor(isSigned: IsSigned | undefined) {
    this.#isSigned = isSigned
  }

  /**
   * The versions, with the ownership that their signatures prove. A forged ownership is removed. A
   * version may get a later one from a sibling with the same code.
   */
  verified(key: Key, versions: readonly Sibling[]): readonly Sibling[] {
    if (!versions.some(hasOwner)) return versions
    const genuine = versions.filter((version) => this.#isGenuine(key, version))
    return versions.map((version) => {
      const { ownership: stored, ...rest } = version
      const ownership = ownershipAmong(genuine, version)
      if (ownership === stored) return version
      return ownership === undefined ? rest : withOwnership(rest, ownership)
    })
  }

  /** Whether the ownership's signature is valid for this object's key and code. */
  #isGenuine(objectKey: Key, { code, ownership }: Sibling): boolean {
    if (ownership === undefined || !code?.handlers.includes(OWNED_MARK)) return false
    const { key, signedAt, terms, signature } = ownership
    const text = ownerText(objectKey, code.hash, signedAt, terms)
    return this.#verdicts.getOrInsertComputed(JSON.stringify([key, signature, text]), () => {
      try {
        return this.#isSigned?.(key, text, signature) === true
      } catch {
        // An import may bring any text as the key.
        return false
      }
    })
  }
}

export function hasOwner({ ownership }: Content): boolean {
  return ownership !== undefined
}

function withOwnership<Version extends Content>(version: Version, ownership: Ownership): Version {
  const { code } = version
  const handlers = [...new Set(code?.handlers).add(OWNED_MARK)]
  return { ...version, ownership, code: { ...code, handlers } }
}

/**
 * The new version of a put or a deploy, with the owner that the request gives it.
 * @param former the ownership of the versions that it replaces
 */
export function asClaimed(request: PutRequest, content: Content, former?: Ownership): Content {
  const { claim } = request
  if (claim === undefined) return content
  const { key, signedAt, signature, handTo } = claim
  const transfers = (former?.transfers ?? 0) + Number(changesHands(claim, former))
  const terms = termsOf(request, claim)
  return withOwnership(content, {
    key,
    signedAt,
    signature,
    terms,
    transfers,
    ...defined({ handTo })
  })
}

/**
 * The first version of an object. If the key's last object had the same owner, the new one follows
 * it (model/src/record/predecessors.ts).
 */
export function asCreated({ request, record }: EventFacts<PutRequest>, content: Content): Content {
  const ended = withoutOutranked(record).siblings.findLast(
    ({ ownership }) => ownership !== undefined && holderOf(ownership) === request.claim?.key
  )
  if (ended === undefined || isOrdered(request.key)) return asClaimed(request, content)
  return asClaimed(request, following(content, ended), ended.ownership)
}

/** Whether the claim changes the object's signer, or the key to which the object is handed. */
export function changesHands(
  { key, handTo = key }: OwnerClaim,
  ownership: Ownership | undefined
): boolean {
  return titleOf(ownership) !== titleOf({ key, handTo })
}

/**
 * Whether the state comes from code that a former owner has deployed, so that the present owner has
 * to vouch for it.
 */
export function needsAdoption({ version, successor }: Replaced): boolean {
  const former = version.ownership
  const present = successor.ownership
  if (titleOf(former) === titleOf(present) || areRelated(version, successor)) return false
  // The same key has signed the new code later, and has at most changed whom it hands the object
  // to.
  const wasStillOwner =
    former !== undefined && former.key === present?.key && former.signedAt < present.signedAt
  return !wasStillOwner
}

/**
 * Why the object is not the one that the reader demands. As with a pin, a get or a delete of an
 * absent object passes.
 */
export function ownerMismatch({ request, live }: EventFacts): Failure | undefined {
  const ownedBy = demandedOwner(request)
  if (ownedBy === undefined) return undefined
  const other = live.find(({ ownership }) => ownership?.key !== ownedBy)
  // All versions have the demanded owner, or there are none and the request is not a put.
  if (other === undefined && (live.length > 0 || request.op !== 'put')) return undefined
  const { key: found, handTo } = other?.ownership ?? {}
  const what =
    other === undefined
      ? 'no object here belongs'
      : `the object belongs to ${found ?? 'no key'}, not`
  const why = handTo === ownedBy ? ', which has yet to adopt it' : ''
  const message = `${what} to ${ownedBy}${why}; nothing was run`
  return { code: 'OWNER_MISMATCH', message, details: { ownedBy, ...defined({ found }) } }
}

/**
 * Whether the key that holds the object has signed the request. A delete that was signed before the
 * last deploy may be meant for an earlier object.
 */
export function provesOwner(request: TurnRequest, ownership: Ownership): boolean {
  const claim = claimOf(request)
  return (
    claim?.key === holderOf(ownership) &&
    (request.op !== 'delete' || claim.signedAt >= ownership.signedAt)
  )
}

/** Why the request may not give these versions new code. */
export function deployRefusal(
  request: PutRequest,
  versions: readonly Sibling[]
): Failure | undefined {
  const { claim } = request
  const withCode = versions.filter(({ code }) => code !== undefined)
  for (const version of withCode.length > 0 ? withCode : versions) {
    const ownership = latestOwnership(versions, version)
    if (ownership !== undefined && holderOf(ownership) !== claim?.key)
      return notOwner(ownership, 'deploy to the object')
    if (claim === undefined) continue
    if (version.ownership?.key !== claim.key && !claim.adopt) return NOT_ADOPTED
    if (ownership?.key === claim.key && claim.signedAt < ownership.signedAt) return OUTDATED
  }
  return undefined
}

/**
 * A failure if the owner's proof is too old to create an object: an earlier object under this key
 * was signed with the same proof, or with a later one.
 */
export function creationRefusal({ request, record }: EventFacts): Failure | undefined {
  const claim = claimOf(request)
  const isUsed = ({ ownership }: Sibling): boolean =>
    ownership !== undefined && ownership.key === claim?.key && claim.signedAt <= ownership.signedAt
  return record.siblings.some(isUsed) ? OUTDATED : undefined
}

/** @param action what only the owner can do */
export function notOwner(ownership: Ownership, action: string): Failure {
  const owner = holderOf(ownership)
  const message =
    owner === NOBODY
      ? 'the owner of the object has given it up, so its code never changes, and only its handlers can delete it'
      : `only the key ${owner} can ${action}`
  return { code: 'NOT_OWNER', message, details: { owner } }
}

const NOT_ADOPTED: Failure = {
  code: 'NOT_OWNER',
  message:
    'the object does not belong to this key yet, so a stranger may have made its state. If you trust that state, deploy with "adopt"'
}

export const OUTDATED: Failure = {
  code: 'NOT_OWNER',
  message:
    "the proof of the owner's key is older than the last deploy to this object. Sign again; if that does not help, check the clocks of the machines that deploy"
}
