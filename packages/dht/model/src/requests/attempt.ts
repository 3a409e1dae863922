// Idempotency: how a node recognizes that several attempts are retries of one request, so that it
// takes effect once. Coordinators remember answers in memory
// (packages/dht/request-path/src/request/receipts.ts), and the Raft groups of ordered objects in
// their logs (packages/ordered/order/src/objects/receipts.ts).

import { toLegacyRequest } from '../old-data/conditions.ts'
import { sha256 } from '../record/key.ts'
import { FINGERPRINT_DIGITS } from '../record/receipts.ts'
import { encodeMessage } from '../wire/codec.ts'
import { type Failure, OUTCOME_UNKNOWN } from './failure.ts'
import type { Attempt, Caller, ClaimableRequest, ClientRequest } from './request.ts'
import { type ClientResponse, isConflict, type Reply } from './response.ts'

/** Whether the request could change an object. A get can, through its onGet. */
export function mayTakeEffect(request: ClientRequest): boolean {
  if (request.op === 'get') return !(request.watching || request.source)
  return (
    request.op === 'call' ||
    request.op === 'delete' ||
    (request.op === 'put' && request.over !== 'rehearse')
  )
}

/**
 * The names by which a retry is recognized. Each user and each scope has its own ids. A signed
 * write is also known by the id in its signature (proof), whichever token it comes with.
 */
export function namesOfAttempt({ user = '', request }: Caller, { scope, id }: Attempt): string[] {
  const name = `${user}\n${scope}\n${id}`
  return request === undefined ? [name] : [`${user}\n${request}`, name]
}

/**
 * The name, as in `namesOfAttempt`, of the request that has to run before this one
 * (`Attempt.after`), if there is one.
 */
export function nameOfPredecessor(
  { user = '' }: Caller,
  { scope, after }: Attempt
): string | undefined {
  return after === undefined ? undefined : `${user}\n${scope}\n${after}`
}

export const OUT_OF_TURN: Failure = {
  code: 'PRECONDITION_FAILED',
  message:
    'the call has to follow another one, which is not known to have run. Send it again when that one is answered'
}

/** Whether the client says that an earlier attempt may have arrived. */
export function isRetry(caller: Caller): caller is Caller & { readonly attempt: Attempt } {
  return (caller.attempt?.elapsedMs ?? 0) > 0
}

/** Identifies the request in the receipt of a retry (record/receipts.ts). */
export function fingerprintOf(caller: Caller, attempt: Attempt): number {
  const [name = ''] = namesOfAttempt(caller, attempt)
  return Number.parseInt(sha256(name).slice(0, FINGERPRINT_DIGITS), 16)
}

/**
 * A hash that is the same for all attempts at a request. Each gateway counts a put's lifetime from
 * another moment, so the hash covers the lifetime's length, not its end. Raft groups store the
 * hash, so it is computed from the old encoding, which all releases of Halley write.
 */
export function digestOfRequest(given: ClientRequest, attempt: Attempt): string {
  // The creator's signature (`claim`) is left out, because each attempt is signed again.
  const request = 'claim' in given ? withoutClaim(given) : given
  const hasLifetime = request.op === 'put' && request.expiresAt !== undefined
  const normalized = hasLifetime
    ? { ...request, expiresAt: attempt.ttlMs ?? 0 }
    : withoutInstance(request)
  return sha256(
    encodeMessage({
      type: 'request',
      id: 0,
      request: toLegacyRequest(normalized),
      caller: { id: '' }
    })
  )
}

function withoutClaim({ claim: _, ...request }: ClaimableRequest): ClientRequest {
  return request
}

/** The request without the version of its class, which may change between two attempts. */
function withoutInstance(request: ClientRequest): ClientRequest {
  if (request.op === 'call') return { op: 'get', key: request.key, payload: request.payload }
  if (request.op !== 'get') return request
  const { instance: _, ...get } = request
  return get
}

/**
 * The failure for a request whose id a different request has used. A signed write has its id in its
 * proof, so there the proof is invalid.
 */
export function idReused({ request }: Caller): ClientResponse {
  const code = request === undefined ? 'IDEMPOTENCY_KEY_REUSED' : 'PROOF_INVALID'
  return {
    ok: false,
    failure: { code, message: 'another request has used this id; nothing was done' }
  }
}

/**
 * Whether the client has to wait for a later reply: it can be answered later, and the object's
 * handler has returned nothing. False if the versions conflict, because the later reply of one
 * would hide that.
 */
export function awaitsLateReply(response: ClientResponse): boolean {
  if (!response.ok || response.op !== 'get') return false
  const { replies } = response
  return replies.length > 0 && replies.every(isSilent) && !isConflict(replies)
}

function isSilent({ silent }: Reply): boolean {
  return silent === true
}

/**
 * The failure for a retry of a get that waits for a later reply. The object keeps the first
 * attempt's reply token (capability), so its reply cannot reach a later attempt.
 */
export const REPLY_LOST: ClientResponse = {
  ok: false,
  failure: {
    ...OUTCOME_UNKNOWN,
    message: 'the object took this get, but the connection that waited for its reply was lost'
  }
}
