// Reads what a request says about the creator's key of a single object, which the options call its
// owner (../record/ownership.ts). A request may have a `claim`, the signature with which that key's
// holder acts, and `ownedBy`, the key that the client expects the object to belong to.

import { ModelError } from '../errors.ts'
import { isPublicKey, isWeakKey } from '../record/entries.ts'
import { type OwnerClaim, ownerTerms } from '../record/ownership.ts'
import { PLAIN_VALUE_BYTES } from '../settings/limits.ts'
import { toJson } from '../values/json.ts'
import { decodeBoxed } from '../values/value.ts'
import type { ClaimableRequest, ClientRequest, Conditions, PutRequest } from './request.ts'

type AnyRequest = Pick<ClientRequest, 'key'>

export function claimOf(request: AnyRequest): OwnerClaim | undefined {
  return (request as PutRequest).claim
}

/** Whether the request is an owner's put, which only creates an object. */
export function createsOwned(request: AnyRequest): boolean {
  const { op, claim, over } = request as PutRequest
  return claim !== undefined && op === 'put' && over !== 'deploy' && over !== 'rehearse'
}

/**
 * The conditions under which nodes serve the request. An owner's put implies `ifAbsent`. That is
 * not written into the request, because a user's proof covers the conditions as the client gave
 * them.
 */
export function conditionsOf(request: AnyRequest): Conditions | undefined {
  const { conditions } = request as PutRequest
  return createsOwned(request) ? { ...conditions, noneMatch: '*' } : conditions
}

export function demandedOwner(request: AnyRequest): string | undefined {
  return (request as PutRequest).ownedBy
}

/** The terms that the claim has to be signed with. @throws ModelError if the value is malformed */
export function termsOf(
  request: ClaimableRequest,
  claim: Parameters<typeof ownerTerms>[2]
): string {
  const { over = request.op, value } = request as PutRequest
  return ownerTerms(
    over,
    value && toJson(decodeBoxed(value, 'the value', PLAIN_VALUE_BYTES)),
    claim
  )
}

/** @throws ModelError REQUEST_INVALID. It does not quote the text, which may be a private key */
export function parseOwner(text: unknown): string {
  if (typeof text === 'string' && isPublicKey(text) && !isWeakKey(text)) return text
  throw new ModelError(
    'REQUEST_INVALID',
    'an owner is named by its public key, 43 characters of base64url: "halley keygen" prints it'
  )
}
