// Decides a get. An object may have several concurrent versions. Each live one (neither deleted nor
// expired) answers for itself: with its onGet or, without one, with its state. `getStep` is called
// again after each handler, with all outcomes so far.
//
//   a version's onGet has yet to run ──► invoke it
//   all have run ──────────────────────► commit their changes, if any, and reply
//
// Rarely, a key has "rivals": objects that were created independently of each other
// (../versions/rivals.ts). One that is outranked has no say.
//
// Invariants:
// 1. What onGet or onMerge has changed is durable at a write quorum before the reply is sent.
// 2. A get that asks one replica alone changes only that replica's private state (`local`). A get
//    for a watcher changes nothing: if onGet makes a change, the get fails. Otherwise the watcher
//    would get an answer that assumes a change which was never stored.
// 3. Of the concurrent versions of one object, a get rewrites at most one, as a put does.

import type { Mutable } from '@halley/basics'
import {
  areAllBlind,
  type Code,
  type Edit,
  encodeValue,
  type FailedResponse,
  type Failure,
  type GetOrCall,
  type GetRequest,
  HEDGE_DECLINED,
  LARGE_RECORD_BYTES,
  type ObjectRecord,
  PLAIN_VALUE_BYTES,
  RECORD_BYTES,
  type Reply,
  type Sibling,
  VALUE_BYTES
} from '@halley/model'
import { hasSideEffects, type Outcome, type Succeeded } from '../handlers/invocation.ts'
import { mailStep } from '../ordered/mail.ts'
import { contextAfter, mergeEdit, ownEdit } from '../steps/edits.ts'
import {
  type Answer,
  type EventFacts,
  handles,
  invoke,
  localChange,
  propertiesOf,
  type Step,
  unlessSiblingsFull
} from '../steps/step.ts'
import { isForWatcher } from '../turns/turn-request.ts'
import { decidingVersions, hasSay, ignoredRefusers, isKin, objectIdOf } from '../versions/rivals.ts'
import { lacksWrite } from './conflict.ts'
import { stateParts } from './crdt.ts'
import { wouldMerge } from './merge.ts'
import { timersFull } from './timers.ts'

export function getStep(facts: EventFacts<GetOrCall>): Step {
  const { request, live } = facts
  // A message from another object, or the answer to one, runs as a get.
  if (request.op === 'get' && request.mail !== undefined) return mailStep(facts, request.mail)

  const outcomes = isForWatcher(request) ? facts.outcomes.map(unlessChanging) : facts.outcomes
  // `outcomes[i]` belongs to `withOnGet[i]`.
  const withOnGet = live.filter((sibling) => handles(sibling, 'onGet'))
  const ignored = ignoredRefusers(facts, withOnGet, outcomes)
  for (const [at, outcome] of outcomes.entries())
    if (!outcome.ok && !ignored.includes(withOnGet[at] as Sibling))
      return { do: 'fail', failure: outcome.failure }

  const next = withOnGet[outcomes.length]
  if (next?.code !== undefined) return invokeOnGet(facts, next, next.code)
  const step = answerStep(facts, withOnGet, ignored)
  if (facts.rivalry === undefined || fits(step)) return step
  return answerWithinLimits(facts, withOnGet, ignored)
}

function unlessChanging(outcome: Outcome): Outcome {
  return outcome.ok && hasSideEffects(outcome)
    ? { ok: false, failure: GET_WRITES, usage: outcome.usage }
    : outcome
}

const GET_WRITES: Failure = {
  code: 'METHOD_WRITES',
  message:
    'onGet changes the object, so it cannot be watched; nothing was changed. Use a get, or let onGet change nothing if caller.watching is true',
  details: { handler: 'onGet' }
}

function invokeOnGet(facts: EventFacts<GetOrCall>, version: Sibling, code: Code): Step {
  const parts = stateParts(facts.key, version)
  const { request } = facts
  // The payload may be a secret, which an unrelated rival must not see.
  const maySeePayload = hasSay(facts, version) || isKin(version, decidingVersions(facts))
  const payload = maySeePayload ? request.payload : undefined
  // This visitor is a client with a web page's token, and has nothing to do with a visiting node.
  const isVisitor = request.instance?.mode === 'visit' || request.instance?.mode === 'call-existing'
  if (isVisitor) return invoke(facts, code, 'get', { ...parts, payload, isVisitor })
  return invoke(facts, code, 'get', payload === undefined ? parts : { ...parts, payload })
}

/**
 * A rival's change or reply may exceed a limit, which must not fail the object's get. So the
 * changes of each rival that does not fit, even without those of the other rivals, are dropped. The
 * rivals' replies are given up only if that is not enough, because a put with the context of this
 * get supersedes the rival, whether or not the client has seen it.
 */
function answerWithinLimits(
  facts: EventFacts<GetOrCall>,
  withOnGet: readonly Sibling[],
  ignored: readonly Sibling[]
): Step {
  const rivals = facts.live.filter((version) => !hasSay(facts, version))
  const excessive = rivals.filter((rival) => {
    const others = rivals.filter((other) => other !== rival)
    return !fits(answerStep(facts, withOnGet, ignored, others))
  })
  const withReplies = answerStep(facts, withOnGet, ignored, excessive)
  if (fits(withReplies)) return withReplies
  return answerStep(facts, withOnGet, [...ignored, ...rivals])
}

/** Whether the step stays within all limits on sizes and timers. */
function fits(step: Step): boolean {
  return step.do === 'commit' && !step.edits.some(({ content }) => timersFull(content?.timers))
}

/** A version that the get has changed. */
interface Rewrite {
  /** Which of the objects under the key it belongs to. */
  readonly objectId: string
  readonly edit: Edit
  readonly reply: Mutable<Reply>
}

/**
 * The step that builds the replies and the edits, after all handlers have run.
 * @param withOnGet the versions that the outcomes belong to
 * @param ignored the versions of rivals that are left out
 * @param unchanged the versions that reply, but whose changes are dropped
 */
function answerStep(
  facts: EventFacts<GetOrCall>,
  withOnGet: readonly Sibling[],
  ignored: readonly Sibling[],
  unchanged: readonly Sibling[] = []
): Step {
  const { request, live, outcomes } = facts
  const mayWrite = !request.alone && !isForWatcher(request)
  let rewritten: Rewrite[] = []
  const replies: Mutable<Reply>[] = []
  for (const sibling of live) {
    if (ignored.includes(sibling)) continue
    const outcome = outcomes[withOnGet.indexOf(sibling)]
    const ran = outcome?.ok === true ? outcome : undefined
    const reply = replyOf(facts, sibling, ran)
    replies.push(reply)
    // What the handler has changed. A version without onGet is still written if onMerge has just
    // made it.
    const edit = ran === undefined ? mergeEdit(facts, sibling) : ownEdit(facts, sibling, ran)
    if (edit === undefined || !mayWrite || unchanged.includes(sibling)) continue
    // Invariant 3: a later version of the same object takes the place of an earlier one.
    const objectId = objectIdOf(facts, sibling)
    rewritten = rewritten.filter((earlier) => earlier.objectId !== objectId)
    rewritten.push({ objectId, edit, reply })
  }

  const edits = rewritten.map(({ edit }) => edit)
  const failure = repliesTooLarge(replies)
  if (failure !== undefined) return { do: 'fail', failure }
  const answer: Answer = (record, dots) => {
    // A rewritten version has a new id (dot), which is known only after the write.
    for (const [at, { reply }] of rewritten.entries()) reply.dot = dots[at] ?? reply.dot
    return { context: contextAfter(facts.record.context, record, dots), replies }
  }
  const local = isForWatcher(request) ? undefined : localChange(facts).local
  const step = { do: 'commit', edits, quorum: facts.quorum, answer } as const
  return unlessSiblingsFull(facts, local === undefined ? step : { ...step, local })
}

/** @param ran the outcome of the version's onGet, if it has one */
function replyOf(facts: EventFacts, sibling: Sibling, ran: Succeeded | undefined): Mutable<Reply> {
  const value = ran === undefined ? sibling.state : (ran.reply ?? NOTHING)
  // If the handler returned nothing, a client with a reply token (capability) waits for a later
  // event to call `comet.reply`.
  const silent =
    ran !== undefined && ran.reply === undefined && facts.caller.capability !== undefined
  const reply: Mutable<Reply> = silent
    ? { value, dot: sibling.dot, silent }
    : { value, dot: sibling.dot }
  if (sibling.ownership !== undefined) reply.ownedBy = sibling.ownership.key
  if (facts.record.siblings.length < 2) return reply
  const deciding = decidingVersions(facts)
  // A reply yields if another version is the key's value: the object that outranks this rival, or
  // the latest of several plain values that were all put without a context.
  if (sibling !== deciding.at(-1) && (!hasSay(facts, sibling) || areAllBlind(deciding)))
    reply.yields = true
  if (lacksWrite(facts)) reply.isPartial = true
  return reply
}

// The replies of all versions have to fit into one message. As for a record, more is allowed if one
// of the values is large.
function repliesTooLarge(replies: readonly Reply[]): Failure | undefined {
  let used = 0
  let allowed: number = RECORD_BYTES
  for (const { value } of replies) {
    used += value.length + REPLY_OVERHEAD
    if (value.length > VALUE_BYTES) allowed = LARGE_RECORD_BYTES
  }
  if (used <= allowed) return undefined
  const message = `the replies of ${replies.length} concurrent versions take ${used} bytes together; at most ${allowed} are allowed`
  return { code: 'VALUE_TOO_LARGE', message, details: { used, allowed } }
}

/** Bytes of a dot, an owner and the lengths. */
const REPLY_OVERHEAD = 128

/** The reply of a handler that returned nothing. */
const NOTHING = encodeValue(null)

/** The response of a node that leaves a get or put to the coordinator (restricted.ts). */
export const DECLINED: FailedResponse = {
  ok: false,
  failure: { code: HEDGE_DECLINED, message: 'the object’s handlers are to run at its coordinator' }
}

/** Whether a get of these versions is answered without any handler. */
export function needsNoHandler({ instance, mail }: GetRequest, live: readonly Sibling[]): boolean {
  return (
    (instance ?? mail) === undefined &&
    !live.some((sibling) => handles(sibling, 'onGet')) &&
    !wouldMerge(live)
  )
}

/**
 * The reply to the usual get of a plain value, or undefined if the get needs `getStep`: it demands
 * anything of the object, or the record has more than one version, or its version may expire, or
 * has code, an owner or a quorum of its own.
 */
export function plainReply(request: GetRequest, { siblings }: ObjectRecord): Reply | undefined {
  const { instance, mail, source, pin, ownedBy, ownCopy } = request
  const version = siblings[0]
  if (version?.kind !== 'value' || siblings.length > 1) return undefined
  if ((instance ?? mail ?? source ?? pin ?? ownedBy ?? ownCopy) !== undefined) return undefined
  const { code, expiresAt, ownership, quorum, state, dot } = version
  return (code ?? expiresAt ?? ownership ?? quorum) === undefined
    ? { value: state, dot }
    : undefined
}

/**
 * A get of the source: the sources of all live versions with code, as texts. Each version must have
 * `source: 'public'` in its state. No handler runs.
 */
export function sourceStep({ live, record, quorum }: EventFacts<GetRequest>): Step {
  const withCode = live.filter(({ code }) => code !== undefined)
  if (withCode.some((version) => propertiesOf(version)?.source !== 'public')) {
    const message = "the object keeps its source to itself: its state does not say source: 'public'"
    return { do: 'fail', failure: { code: 'REFUSED', message } }
  }
  const replies = withCode.map(({ code, dot }) => ({
    value: encodeValue(code?.source ?? '', 'the source', PLAIN_VALUE_BYTES),
    dot
  }))
  return { do: 'commit', edits: [], quorum, answer: () => ({ context: record.context, replies }) }
}
