// Conditions of requests. They are checked before any handler runs, and if one does not hold,
// nothing is written.
//
// - `match` and `noneMatch` of a put or a delete: whether the object exists and is unchanged since
//   the client saw it, as with HTTP's If-Match and If-None-Match. A deleted or expired object
//   counts as absent. An owner's put implies `noneMatch: '*'`, unless it repeats the put that has
//   created the object. Fails with PRECONDITION_FAILED.
// - `pin`: the hash of the code that the object must have. Among rivals it has selected the object
//   already (../versions/rivals.ts). Fails with PIN_MISMATCH.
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
  type Sibling,
  sha256,
  showDot,
  TOPIC_PREFIX,
  type VersionVector
} from '@halley/model'
import type { EventFacts } from '../steps/step.ts'
import { pinOf, type TurnRequest } from '../turns/turn-request.ts'
import { isPassedOver } from '../versions/rivals.ts'
import { repetitionRefusal } from './repeated-put.ts'

/** The failure if `match` or `noneMatch` does not hold. It says what was found. */
export function preconditionFailure(facts: EventFacts): Failure | undefined {
  const conditions = conditionsOf(facts.request)
  if (conditions === undefined) return undefined
  const { match, noneMatch } = conditions
  if (match !== undefined) {
    if (facts.live.length === 0) return failure('there is no object under this key')
    if (!matches(facts, match))
      return failureWithVersions(facts, 'the object is not as the given context has it')
  }
  if (noneMatch !== undefined && matches(facts, noneMatch) && !isOwnersRepetition(facts)) {
    const advice = createsOwned(facts.request)
      ? ", and a put with an owner's key only creates one (a deploy gives it new code)"
      : ''
    return failureWithVersions(facts, `there is an object under this key already${advice}`)
  }
  return undefined
}

/** Whether the put only implies `noneMatch`, and repeats the put that has created the object. */
function isOwnersRepetition(facts: EventFacts): boolean {
  const { request } = facts
  if (request.op !== 'put' || request.conditions?.noneMatch !== undefined) return false
  return repetitionRefusal({ ...facts, request }) === undefined
}

/**
 * Whether the object exists, and is unchanged since one of the contexts was read. `*` matches any
 * object.
 */
function matches(facts: EventFacts, contexts: '*' | readonly VersionVector[]): boolean {
  if (facts.live.length === 0) return false
  return contexts === '*' || contexts.some((context) => isCurrent(facts, context))
}

/** Whether a condition names versions that the record lacks. Other replicas may have them. */
export function namesUnknownVersions(request: TurnRequest, record: ObjectRecord): boolean {
  const match = conditionsOf(request)?.match ?? '*'
  if (match === '*') return false
  const knowsAll = match.every((context) => descends(record.context, context))
  return !knowsAll
}

/**
 * The request with the context that its condition implies: if `match` holds, the client has seen
 * all versions, and supersedes them.
 */
export function withImpliedContext<Request extends PutRequest | DeleteRequest>(
  request: Request,
  record: ObjectRecord
): Request {
  const { match = '*' } = request.conditions ?? {}
  return match === '*' ? request : { ...request, context: record.context }
}

/**
 * Whether the client has seen exactly what is stored: the record knows every write in the context,
 * and the context covers every version.
 */
function isCurrent(facts: EventFacts, context: VersionVector): boolean {
  const { record } = facts
  // Only the versions that this write could supersede count. A rival that it leaves alone may have
  // changed.
  const versions = record.siblings.filter(({ dot }) => !isPassedOver(facts, dot))
  const seenDots = versions.filter((version) => hasSeen(context, version)).map(({ dot }) => dot)
  // Two coordinators may write equal versions for one put. It is enough to have seen one of them.
  const isSeen = (version: Sibling): boolean =>
    dotsOfEquals(versions, version).some((dot) => includesDot(seenDots, dot))
  return descends(record.context, context) && versions.every(isSeen)
}

function failureWithVersions({ live }: EventFacts, what: string): Failure {
  const found = live.map(({ dot }) => showDot(dot)).join(', ')
  const versions =
    live.length === 1 ? `it is version ${found}` : `it has the concurrent versions ${found}`
  return failure(`${what}: ${versions}`, { found })
}

function failure(what: string, details?: Failure['details']): Failure {
  const message = `${what}; nothing was written`
  return { code: 'PRECONDITION_FAILED', message, ...(details === undefined ? {} : { details }) }
}

/**
 * The failure if the object has other code than the request pins. A get or a delete of an absent
 * object passes, because there is no code that could differ. So does a put that creates a bucket
 * (bucket.ts).
 */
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
 * The failure if a put would give its client control of a topic, which belongs to nobody. The
 * client that creates a bucket could otherwise drop the other peers: with other code, a later
 * deploy, a short lifetime or a single copy.
 */
export function topicTakeover({ request }: EventFacts): Failure | undefined {
  if (request.op !== 'put' || request.restored !== undefined) return undefined
  const hash = BUCKET_KEY.exec(request.key)?.[1]
  if (hash === undefined) return undefined
  const { code, pin, over, expiresAt, quorum, claim } = request
  const hasOptions = (over ?? expiresAt ?? quorum ?? claim) !== undefined
  const namedCode = code === undefined ? pin : sha256(code)
  if (namedCode === hash && !hasOptions) return undefined
  const message = `this key belongs to a topic: it takes only a put that has or pins the code ${hash}, without a lifetime, a quorum or an owner`
  return { code: 'REFUSED', message }
}

function mismatch(
  what: string,
  details: { readonly pin: string; readonly found?: string }
): Failure {
  return { code: 'PIN_MISMATCH', message: `${what}, not ${details.pin}; nothing was run`, details }
}
