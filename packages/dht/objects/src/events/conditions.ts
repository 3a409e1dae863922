// Conditions of requests. They are checked before any handler runs, and if one does not hold, nothing is written.
//
// - `match` and `noneMatch` of a put or a delete: whether the object exists and is unchanged since the client saw it, as with HTTP's
//   If-Match and If-None-Match. A deleted or expired object counts as absent. An owner's put implies `noneMatch: '*'`. Fails with PRECONDITION_FAILED.
// - `pin`: the hash of the code that the object must have. Among rivals it has selected the object already (../rivals.ts). Fails with PIN_MISMATCH.
// - The key of a topic's bucket names its code, and takes no other. Fails with REFUSED.

import {
  conditionsOf,
  createsOwned,
  type DeleteRequest,
  descends,
  dotsOfEquals,
  type Failure,
  hasSeen,
  includesDot,
  isBucket,
  NO_CODE_PIN,
  type ObjectRecord,
  type PutRequest,
  sha256,
  showDot,
  TOPIC_PREFIX,
  type VersionVector
} from '@halley/model'
import { isPassedOver } from '../rivals.ts'
import type { EventFacts } from '../step.ts'
import { pinOf, type TurnRequest } from '../turn-request.ts'

/** The condition that does not hold, if any, and what was found. */
export function preconditionFailure(facts: EventFacts): Failure | undefined {
  const { request, live } = facts
  const conditions = conditionsOf(request)
  if (conditions === undefined) return undefined
  const { match, noneMatch } = conditions
  const exists = live.length > 0
  const matches = (contexts: '*' | readonly VersionVector[]): boolean =>
    exists && (contexts === '*' || contexts.some((context) => isCurrent(facts, context)))
  const isMatchUnmet = match !== undefined && !matches(match)
  if (!isMatchUnmet && (noneMatch === undefined || !matches(noneMatch))) return undefined

  if (!exists) return failure('there is no object under this key')
  const found = live.map(({ dot }) => showDot(dot)).join(', ')
  const versions = live.length === 1 ? `it is version ${found}` : `it has the concurrent versions ${found}`
  if (isMatchUnmet) return failure(`the object is not as the given context has it: ${versions}`, { found })
  const advice = createsOwned(request)
    ? ", and a put with an owner's key only creates one (a deploy gives it new code)"
    : ''
  return failure(`there is an object under this key already${advice}: ${versions}`, { found })
}

/** Whether a condition names versions that the record lacks. Other replicas may have them. */
export function namesUnknownVersions(request: TurnRequest, record: ObjectRecord): boolean {
  const match = conditionsOf(request)?.match ?? '*'
  if (match !== '*') for (const context of match) if (!descends(record.context, context)) return true
  return false
}

/** The request with the context that its condition implies: if `match` holds, the client has seen all versions, and supersedes them. */
export function withImpliedContext<Request extends PutRequest | DeleteRequest>(
  request: Request,
  record: ObjectRecord
): Request {
  const { match = '*' } = request.conditions ?? {}
  return match === '*' ? request : { ...request, context: record.context }
}

/** Whether the context covers all versions. Two coordinators may write equal versions for one put; covering one of them is enough. */
function isCurrent(facts: EventFacts, context: VersionVector): boolean {
  const { record } = facts
  // A rival's changes are not the object's, unless this write would supersede them unseen.
  const siblings = record.siblings.filter(({ dot }) => !isPassedOver(facts, dot))
  const seen = siblings.filter((sibling) => hasSeen(context, sibling)).map(({ dot }) => dot)
  return (
    descends(record.context, context) &&
    siblings.every((sibling) => dotsOfEquals(siblings, sibling).some((dot) => includesDot(seen, dot)))
  )
}

function failure(what: string, details?: Failure['details']): Failure {
  const message = `${what}; nothing was written`
  return { code: 'PRECONDITION_FAILED', message, ...(details === undefined ? {} : { details }) }
}

/** The reason why the pin does not hold, or undefined. A get or a delete of an absent object passes, because there is no code that could differ. So does a put that creates a bucket (bucket.ts). */
export function pinMismatch({ request, live }: EventFacts): Failure | undefined {
  const pin = pinOf(request)
  if (pin === undefined) return undefined
  if (live.length === 0) {
    const passes = request.op !== 'put' || (request.code !== undefined && isBucket(request.key))
    return passes ? undefined : mismatch('there is no object', { pin })
  }
  const other = live.find(({ code }) => (code?.hash ?? NO_CODE_PIN) !== pin)
  if (other === undefined) return undefined
  if (other.code === undefined) return mismatch('the object has no code', { pin })
  return mismatch(`the object has the code ${other.code.hash}`, { pin, found: other.code.hash })
}

const BUCKET_KEY = new RegExp(`^${TOPIC_PREFIX}([0-9a-f]{64})/`)

/**
 * A topic belongs to nobody. Whoever creates one of its buckets could otherwise drop the other peers: with other code, a later deploy, a short
 * lifetime or a single copy.
 */
export function topicTakeover({ request }: EventFacts): Failure | undefined {
  if (request.op !== 'put' || request.restored !== undefined) return undefined
  const hash = BUCKET_KEY.exec(request.key)?.[1]
  if (hash === undefined) return undefined
  const { code, pin, over, expiresAt, quorum, claim } = request
  const hasOptions = (over ?? expiresAt ?? quorum ?? claim) !== undefined
  if (!hasOptions && (code === undefined ? pin : sha256(code)) === hash) return undefined
  const message = `this key belongs to a topic: it takes only a put that has or pins the code ${hash}, without a lifetime, a quorum or an owner`
  return { code: 'REFUSED', message }
}

function mismatch(what: string, details: { readonly pin: string; readonly found?: string }): Failure {
  return { code: 'PIN_MISMATCH', message: `${what}, not ${details.pin}; nothing was run`, details }
}
