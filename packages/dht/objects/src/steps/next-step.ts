// Dispatches an object's event to the file in events/ that handles its kind of request (get, put,
// delete, timer and so on), and makes the checks that precede it. A step is a run of a handler, a
// commit of edits, or a failure. It is computed again after each run, from the `facts`: the
// request, the object's `record` with its `live` versions, and the `outcomes` of the runs so far
// (step.ts).

import {
  type CallRequest,
  conditionsOf,
  covers,
  descends,
  type Edit,
  EMPTY_VECTOR,
  type Failure,
  fingerprintOf,
  includesDot,
  isBucket,
  isOrdered,
  isRetry,
  nextReceipt,
  type ObjectRecord,
  plainStateOf,
  replacesUnseen
} from '@halley/model'
import { ownerMismatch } from '../access/owners.ts'
import { afterUpgrade, bypassFailure, instanceStep } from '../classes/instance.ts'
import { bucketPutStep } from '../events/bucket.ts'
import { refusedSetting } from '../events/callers-settings.ts'
import { withCatchUp } from '../events/catch-up.ts'
import {
  pinMismatch,
  preconditionFailure,
  topicTakeover,
  withImpliedContext
} from '../events/conditions.ts'
import { strandedWrite } from '../events/conflict.ts'
import { deleteStep } from '../events/delete.ts'
import { deployStep } from '../events/deploy.ts'
import { getStep, sourceStep } from '../events/get.ts'
import { afterMerge, storeMergedStep } from '../events/merge.ts'
import { ownCopyStep } from '../events/own-copy.ts'
import { withOwnReplication } from '../events/own-replication.ts'
import { putStep } from '../events/put.ts'
import { restoreStep } from '../events/restore.ts'
import { selectStep } from '../events/select.ts'
import { tickStep } from '../events/tick.ts'
import { timersFull } from '../events/timers.ts'
import type { OrderedRules } from '../ordered/port.ts'
import { deploys, isBackground, isDryRun, type TurnRequest } from '../turns/turn-request.ts'
import { withRequestNoted } from './requests-of-state.ts'
import type { Answer, CommitStep, EventFacts, Step } from './step.ts'

/** The client has seen versions that no replica knows. */
export const CONTEXT_AHEAD: Failure = {
  code: 'CONTEXT_AHEAD',
  message:
    'the context names versions of this object that no reachable replica knows, or it is so old that they have forgotten it; try again, or get the object again'
}

/** Whether the client has seen versions that the record does not know. */
export function isAhead(request: TurnRequest, record: ObjectRecord): boolean {
  const context = request.op === 'put' || request.op === 'delete' ? request.context : undefined
  return context !== undefined && !descends(record.context, context)
}

/**
 * Whether the edits need the permission of the client's node, because they must not be applied
 * twice or late. They need it in three cases:
 *
 * - They supersede values that the client's context does not cover.
 * - A handler has run, or the request has conditions. A second coordinator would find what the
 *   first one wrote, and run the handler on that, or tell the client that a condition failed.
 * - A put has no context, even at a free key. A second coordinator would replace whatever was
 *   written after the first.
 *
 * Events without a client need none, because their edits supersede exactly what they were made
 * from. The entries of a topic may be repeated too.
 */
export function needsPermission(
  { request, record, outcomes }: EventFacts,
  edits: readonly Edit[]
): boolean {
  if (isBackground(request)) return false
  if (isBucket(request.key) && conditionsOf(request) === undefined) return false
  const replaces = request.op === 'put' && replacesUnseen(request)
  if (replaces || outcomes.length > 0 || conditionsOf(request) !== undefined)
    return edits.length > 0
  const context = ('context' in request ? request.context : undefined) ?? EMPTY_VECTOR
  const values = record.siblings.filter(({ kind }) => kind === 'value')
  const unseen = values.filter(({ dot }) => !covers(context, dot))
  return unseen.some(({ dot }) => edits.some(({ supersedes }) => includesDot(supersedes, dot)))
}

/**
 * Whether an event needs permission although it writes nothing. That is so if a delete with an id
 * and without a context finds nothing. Its retry gets the same answer, and leaves no receipt. So
 * the client's node must not go on to another coordinator, which would delete a later write.
 */
export function needsPermissionAnyway({ request, caller, live }: EventFacts): boolean {
  const isBlindDelete = request.op === 'delete' && request.context === undefined
  return (
    isBlindDelete && live.length === 0 && caller.attempt !== undefined && !isOrdered(request.key)
  )
}

/**
 * The next step of an event at its object. For an always-writable object, read the calls from the
 * inside out: versions that have missed a deploy are upgraded, the event decides, and its write
 * gets the note of its request and, for a retry, a receipt.
 */
export function nextStep(facts: EventFacts, orderedRules: OrderedRules): Step {
  const step = isOrdered(facts.request.key)
    ? orderedRules.step(facts, replicatedStep)
    : withReceipt(withRequestNoted(withCatchUp(facts, replicatedStep), facts), facts)
  if (step.do !== 'commit') return step
  for (const { content } of step.edits) {
    const failure = timersFull(content?.timers)
    if (failure !== undefined) return { do: 'fail', failure, violation: failure }
  }
  return isDryRun(facts.request) ? dryRunStep(facts, step) : step
}

/** The event's own step, with the settings in its new state checked and applied. */
function replicatedStep(facts: EventFacts): Step {
  const step = stepOf(facts)
  if (step.do !== 'commit') return step
  return refusedSetting(step, facts) ?? withTtlNotice(withOwnReplication(step, facts), facts)
}

/** Makes the answer to a put say if no new version has the lifetime that the put asks for. */
function withTtlNotice(step: Step, { request }: EventFacts): Step {
  if (step.do !== 'commit' || request.op !== 'put' || request.expiresAt === undefined) return step
  if (step.edits.some(({ content }) => content?.expiresAt === request.expiresAt)) return step
  return { ...step, answer: (...stored) => ({ ...step.answer(...stored), ttlIgnored: true }) }
}

/**
 * Adds a receipt to the write of a retry, so that a delayed earlier attempt is not carried out
 * (dht/model/src/record/receipts.ts).
 */
function withReceipt(step: Step, { caller, record, now }: EventFacts): Step {
  if (step.do !== 'commit' || !isRetry(caller)) return step
  const receipt = nextReceipt(record, fingerprintOf(caller, caller.attempt), now)
  if (receipt === undefined) return step
  return { ...step, edits: step.edits.map((edit, at) => (at === 0 ? { ...edit, receipt } : edit)) }
}

/**
 * A dry run: writes nothing, and answers with the state that the step would have left (of several
 * versions, the latest).
 */
function dryRunStep({ live }: EventFacts, { edits, quorum }: CommitStep): Step {
  const version = edits.at(-1)?.content ?? live.at(-1)
  const value = version && plainStateOf(version)
  const answer: Answer = () => ({
    context: EMPTY_VECTOR,
    ...(value === undefined ? {} : { value })
  })
  return { do: 'commit', edits: [], quorum, answer }
}

/** Checks the request's conditions, upgrades an outdated instance, and then runs the event. */
function stepOf(facts: EventFacts): Step {
  const unmet = preconditionFailure(facts)
  const refusal =
    ownerMismatch(facts) ??
    pinMismatch(facts) ??
    topicTakeover(facts) ??
    bypassFailure(facts) ??
    strandedWrite(facts)
  // A condition that the client has given is reported first, and one that is only implied last.
  const mismatch = 'conditions' in facts.request ? (unmet ?? refusal) : (refusal ?? unmet)
  if (mismatch !== undefined) return { do: 'fail', failure: mismatch }
  return afterUpgrade(facts, eventStep)
}

/**
 * `afterMerge` first merges siblings. Events on one node's copy (`ownCopy`, `alone`,
 * `on: 'replica'`) skip that, because they cannot change the object.
 */
function eventStep(facts: EventFacts): Step {
  const { request, record } = facts
  switch (request.op) {
    case 'put':
      if (request.restored !== undefined)
        return restoreStep({ ...facts, request }, request.restored)
      if (deploys(request)) return deployStep({ ...facts, request })
      return afterMerge(
        { ...facts, request: withImpliedContext(request, record) },
        isBucket(request.key) ? bucketPutStep : putStep,
        'onUpdate'
      )
    case 'call':
      return instanceStep(facts as EventFacts<CallRequest>, request.instance)
    case 'get':
      if (request.instance !== undefined)
        return instanceStep({ ...facts, request }, request.instance)
      if (request.source) return sourceStep({ ...facts, request })
      if (request.ownCopy) return ownCopyStep({ ...facts, request })
      if (request.alone) return getStep({ ...facts, request })
      return afterMerge({ ...facts, request }, getStep)
    case 'merge':
      return afterMerge(facts, storeMergedStep)
    case 'tick':
      if (request.on === 'replica') return tickStep({ ...facts, request })
      return afterMerge({ ...facts, request }, tickStep, 'onTimer')
    case 'select':
      return selectStep({ ...facts, request })
    case 'delete':
      return deleteStep({ ...facts, request: withImpliedContext(request, record) })
    case 'inspect':
      throw new Error('an inspection takes no step')
  }
}
