// Makes and reads the proofs that a request comes from the creator of a single object or a class.
// Names in the code and the options call that creator the "owner". A proof is a signature with the
// creator's key, and a "claim" is the form in which a request carries it.
// dht/model/src/record/ownership.ts has the format for single objects, and
// ordered/classes/src/classes/owners.ts that for classes.

import type { Millis } from '@halley/basics'
import { wallMs } from '@halley/clock'
import {
  AUDIENCE_CHARACTERS,
  asksAsOwner,
  type ClaimableRequest,
  encodeValue,
  isOwned,
  NOBODY,
  type OwnerClaim,
  orderedKey,
  ownerText,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  parseOwner,
  sha256,
  termsOf,
  type Value
} from '@halley/model'
import { HalleyError, invalidRequest } from './errors.ts'
import { publicKeyFor, signText } from './operators.ts'
import type { DeployOptions } from './options.ts'

/** The request for a single object that a proof is valid for. */
export interface OwnerRequest {
  /** `rehearse` is the dry run of a deploy. */
  readonly action: 'put' | 'deploy' | 'rehearse' | 'delete' | 'inspect'
  /** The key of the object. */
  readonly key: string
  /** Whether the object is in the ordered key space. */
  readonly ordered?: boolean | undefined
  /** The `code` of the request. */
  readonly code?: string | undefined
  /** The `value` of the request. */
  readonly value?: Value | undefined
  /** The `adopt` of the request. */
  readonly adopt?: boolean | undefined
  /** The `handTo` of the request. */
  readonly handTo?: string | undefined
  /** The names of the cluster, as `GET /v1/hello` gives them. Default: any cluster. */
  readonly audience?: readonly string[] | undefined
}

type Intent = Pick<OwnerClaim, 'adopt' | 'handTo'>

/**
 * Makes an `ownerProof`, which is valid for five minutes.
 * @param privateKey as `createOperatorKey` made it
 * @param request for a [single object](../build/objects/guarding.md#an-owner). Default: the proof
 *   is for classes and releases
 * @throws HalleyError OPERATOR_KEY_INVALID
 */
export function proveOwner(
  privateKey: string,
  now: number = wallMs(),
  request?: OwnerRequest
): string {
  const time = Math.round(now)
  if (request === undefined)
    return `${publicKeyFor(privateKey)}.${time}.${signText(classOwnerText(time), privateKey)}`
  const { action, key, ordered, code, value, audience = [] } = request
  const signed = {
    op: action === 'delete' || action === 'inspect' ? action : 'put',
    key: ordered ? orderedKey(key) : key,
    code,
    over: action === 'deploy' || action === 'rehearse' ? action : undefined,
    value: value === undefined ? undefined : encodeValue(value, 'the value', PLAIN_VALUE_BYTES)
  } as ClaimableRequest
  const claim = sign(signed, privateKey, intentOf(request), time, audience)
  return [claim.key, time, claim.signature, claim.audience].join('.')
}

/** What the owner of a class signs. */
export function classOwnerText(time: number | string): string {
  return `halley owner 1 ${time}`
}

function sign(
  request: ClaimableRequest,
  privateKey: string,
  intent: Intent,
  signedAt: Millis,
  names: readonly string[]
): OwnerClaim {
  const { code = '' } = request as PutRequest
  const unsigned = { ...intent, key: publicKeyFor(privateKey), signedAt, audience: names.join() }
  const text = ownerText(request.key, sha256(code), signedAt, termsOf(request, unsigned))
  return { ...unsigned, signature: signText(text, privateKey) }
}

function intentOf({ adopt, handTo }: Pick<OwnerRequest, 'adopt' | 'handTo'>): Intent {
  return {
    ...(adopt === true && { adopt }),
    ...(handTo !== undefined && { handTo: handTo === NOBODY ? handTo : parseOwner(handTo) })
  }
}

const PROOF = new RegExp(
  `^([\\w-]{43})\\.(\\d{1,15})\\.([\\w-]{86})\\.([!-~]{0,${AUDIENCE_CHARACTERS}})$`
)

/**
 * The request with the owner's claim, if the options have a key or a proof.
 * @param audience gives the names of the cluster
 * @throws HalleyError REQUEST_INVALID, NOT_OWNER, OPERATOR_KEY_INVALID
 */
export function withClaim<Request extends ClaimableRequest>(
  request: Request,
  options: Pick<DeployOptions, 'ownerKey' | 'ownerProof' | 'owned' | 'adopt' | 'handTo'>,
  now: () => Millis,
  audience: () => readonly string[]
): Request {
  const { ownerKey, ownerProof } = options
  const asksToOwn = asksAsOwner(options)
  if (ownerKey === undefined && ownerProof === undefined) {
    if (asksToOwn) throw invalidRequest('"owned", "adopt" and "handTo" need the key of the owner')
    return request
  }
  if (request.op === 'put' && request.code === undefined) {
    if (asksToOwn) throw invalidRequest("only an object with code can have an owner's key")
    return request
  }
  const intent = intentOf(options)
  if (ownerKey !== undefined)
    return { ...request, claim: sign(request, ownerKey, intent, Math.round(now()), audience()) }
  const [, key, time, signature, names] = PROOF.exec(ownerProof ?? '') ?? []
  if (key !== undefined)
    return {
      ...request,
      claim: { ...intent, key, signedAt: Number(time), signature, audience: names }
    }
  throw new HalleyError(
    'NOT_OWNER',
    "the proof of the owner's key is invalid. One for a single object has to name its request, unlike one for a class"
  )
}

/**
 * The field `ownedBy` of a request, which makes it fail unless the object belongs to that public
 * key. Empty if the option is not given.
 * @throws HalleyError or ModelError REQUEST_INVALID
 */
export function demandOf(key: string, ownedBy: string | undefined): { ownedBy?: string } {
  if (ownedBy === undefined) return {}
  if (isOwned(key))
    throw invalidRequest('an owned key has its owner in its name, and takes no "ownedBy"')
  return { ownedBy: parseOwner(ownedBy) }
}
