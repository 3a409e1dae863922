// Objects choose their replication by the property `replication` of their state. It is read
// whenever an event makes a version.
//
//   replication: { n: 5, r: 3, w: 3, lifetime: '8h', every: '1h' }      all of it optional
//
// - n, r, w: the quorum of the object from this version on. Replication moves its copies
//   accordingly.
// - lifetime: counts from the event that set it to this value. Events that leave it equal do not
//   prolong it. `{ at }` is an absolute end, and null none.
// - every: the interval of the timer `replicas`, at which the object chooses its extra copies again
//   (select.ts).
//
// Versions that a merge made are not touched, because all coordinators that merge the same versions
// have to make equal ones (lifetime-of-merge.ts). Nor are versions from an export, which have all
// of this already.

import { defined, type Millis } from '@halley/basics'
import { unknownName } from '@halley/basics/spelling'
import {
  areRelated,
  type Content,
  type Edit,
  includesDot,
  ModelError,
  parseQuorum,
  type Quorum,
  type Sibling,
  type Value
} from '@halley/model'
import { isClass } from '../classes/class-upgrade.ts'
import { REPLICATION_OPTIONS } from '../handlers/misspelt-code.ts'
import type { ObjectsOptions } from '../options.ts'
import type { CommitStep, EventFacts, Step } from '../steps/step.ts'
import { hasRivals, hasSay } from '../versions/rivals.ts'
import { mergeOutcomes } from './merge.ts'
import {
  areEqual,
  type Choice,
  choiceOf,
  durationBetween,
  endOf,
  isAbsolute,
  mayHaveChoice
} from './replication-choice.ts'
import { applyTimerActions, SELECT_HANDLER, SELECT_TIMER } from './timers.ts'

/**
 * The step with the replication that the objects choose, or a failure if they choose what is not
 * allowed.
 */
export function withOwnReplication(step: CommitStep, facts: EventFacts): Step {
  if (facts.request.op !== 'put' && !step.edits.some(mayChoose)) return step
  try {
    const edits = step.edits.map((edit) => editWithReplication(edit, facts))
    if (edits.every((edit, at) => edit === step.edits[at])) return step
    const quorum =
      edits.findLast(({ content }) => content?.quorum && hasSay(facts, content))?.content?.quorum ??
      step.quorum
    return { ...step, edits, quorum }
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return { do: 'fail', failure: { code: error.code, message: error.message } }
  }
}

function mayChoose({ content }: Edit): boolean {
  return content?.code !== undefined && mayHaveChoice(content)
}

/**
 * The edit with the quorum, the end and the timer `replicas` that its new state chooses. It is
 * returned as it is if it has no code, comes from a merge or an import, or leaves the state
 * unchanged.
 */
function editWithReplication(edit: Edit, facts: EventFacts): Edit {
  const { content } = edit
  if (content?.kind !== 'value' || !hasSay(facts, content)) return edit
  const { request, options, quorum } = facts
  if (request.op === 'put') checkN(content.quorum, options)
  if (content.code === undefined || isMerged(content, facts)) return edit
  if (request.op === 'put' && request.restored !== undefined) return edit
  const parents = parentsOf(content, edit, facts)
  const before = parents.at(-1)
  if (before !== undefined && Buffer.compare(before.state, content.state) === 0) return edit
  const choice = choiceOf(content)
  if (choice === undefined) return edit
  if (request.op === 'put' && request.code !== undefined && !isClass(content.code))
    checkNames(choice, before)
  // The version may have the quorum that a sibling has chosen since. A choice that the event has
  // left alone must not undo that.
  const hasSibling = facts.live.some(
    (other) => !parents.includes(other) && before && areRelated(other, before)
  )
  const keepsQuorum = hasSibling && sameQuorumChoice(choice, choiceOf(before as Sibling))
  const own = keepsQuorum ? undefined : ownQuorum(choice, content.quorum ?? quorum)
  checkN(own, options)
  const { expiresAt: _, ...rest } = content
  return {
    ...edit,
    content: {
      ...rest,
      ...defined({ quorum: own, expiresAt: expiryOf(choice, edit, parents, facts) }),
      ...selectionTimers(choice, content, facts)
    }
  }
}

/**
 * The live versions that the edit continues. A new object has none, even if it supersedes a live
 * version: its predecessor may have expired only through this event's merge.
 */
function parentsOf({ born }: Content, { supersedes }: Edit, facts: EventFacts): readonly Sibling[] {
  const replaced = facts.live.filter(({ dot }) => includesDot(supersedes, dot))
  return hasRivals(facts) || replaced.some((one) => one.born === born) ? replaced : []
}

/** Whether the state is the very one that an onMerge of this event has left. */
function isMerged({ state }: Content, facts: EventFacts): boolean {
  return mergeOutcomes(facts).some((outcome) => outcome.ok && outcome.state === state)
}

/**
 * Refuses the unknown options of new code. Those that the object has stored stay, so that they
 * block no deploy.
 */
function checkNames(choice: Choice, before: Sibling | undefined): void {
  const stored = Object.keys((before && choiceOf(before)) ?? {})
  const unknown = Object.keys(choice).find(
    (name) => !REPLICATION_OPTIONS.includes(name) && !stored.includes(name)
  )
  if (unknown !== undefined)
    throw new ModelError('QUORUM_INVALID', unknownName('replication', unknown, REPLICATION_OPTIONS))
}

function ownQuorum({ n, r, w }: Choice, base: Quorum): Quorum | undefined {
  return n === undefined && r === undefined && w === undefined
    ? undefined
    : parseQuorum({ n, r, w }, base)
}

function sameQuorumChoice(a: Choice, b: Choice | undefined): boolean {
  return a.n === b?.n && a.r === b?.r && a.w === b?.w
}

function checkN(quorum: Quorum | undefined, { replicasAtMost }: ObjectsOptions): void {
  if (quorum === undefined || quorum.n <= replicasAtMost) return
  throw new ModelError(
    'QUORUM_INVALID',
    `N is ${quorum.n}; this node allows at most ${replicasAtMost}`
  )
}

/**
 * When the new version expires. An unchanged `lifetime` keeps its end, and a changed one counts
 * from this event. Undefined means never.
 */
function expiryOf(
  { lifetime }: Choice,
  { content, basis }: Edit,
  parents: readonly Sibling[],
  facts: EventFacts
): Millis | undefined {
  if (lifetime === undefined) return content?.expiresAt
  const end = endIfSetNow(lifetime, facts)
  const hasChosen = (version: Pick<Content, 'state'>): boolean =>
    areEqual(choiceOf(version)?.lifetime, lifetime)
  // The lifetime is unchanged if the version that the handler began with (`before`) had it, and so
  // had a stored parent. The two can differ: `before` may be a merge of the parents, which keeps
  // the lifetime of one, or an upgrade, which may have chosen another.
  const before = basis?.version ?? parents.at(-1)
  const isSame =
    before !== undefined &&
    hasChosen(before) &&
    parents.some((one) => one === before || hasChosen(one))
  return isSame ? (before.expiresAt ?? content?.expiresAt) : end
}

/** When the lifetime ends if this event sets it. Undefined if it never does. */
function endIfSetNow(lifetime: Value, { options, now }: EventFacts): Millis | undefined {
  const { lifetimeLeastMs, lifetimeMostMs } = options
  if (!isAbsolute(lifetime))
    return now + durationBetween('lifetime', lifetime, lifetimeLeastMs, lifetimeMostMs)
  const end = endOf(lifetime, now)
  // Called only for its check: it throws if the end is further away than this node allows.
  if (end !== undefined && end > now)
    durationBetween('lifetime', Math.ceil(end - now), 1, lifetimeMostMs)
  return end
}

/** The timers with `replicas` set to the interval `every`, or `{}` if nothing changes. */
function selectionTimers(
  { every }: Choice,
  { code, timers }: Content,
  facts: EventFacts
): Pick<Content, 'timers'> {
  if (every === undefined || !code?.handlers.includes(SELECT_HANDLER)) return {}
  const ms = durationBetween('every', every, facts.options.selectLeastMs, Number.POSITIVE_INFINITY)
  if (timers?.find(({ name }) => name === SELECT_TIMER)?.every === ms) return {}
  return applyTimerActions(
    timers,
    [{ type: 'set', name: SELECT_TIMER, every: ms, on: 'replica' }],
    facts
  )
}
