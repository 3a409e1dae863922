// Objects choose their replication by the property `replication` of their state. It is read whenever an event makes a version.
//
//   replication: { n: 5, r: 3, w: 3, lifetime: '8h', every: '1h' }      all of it optional
//
// - n, r, w: the quorum of the object from this version on. Replication moves its copies accordingly.
// - lifetime: counts from the event that set it to this value. Events that leave it equal do not prolong it.
// - every: the interval of the timer `replicas`, at which the object chooses its extra copies again (select.ts).
//
// Versions that a merge made are not touched, because all coordinators that merge the same versions have to make equal ones. Nor are
// versions from an export, which have all of this already.

import {
  areRelated,
  type Content,
  checkDuration,
  decodeBoxed,
  type Edit,
  includesBytes,
  includesDot,
  isPlainObject,
  ModelError,
  PLAIN_VALUE_BYTES,
  parseDuration,
  parseQuorum,
  type Quorum,
  type Sibling,
  type Value
} from '@halley/model'
import type { ObjectsOptions } from '../options.ts'
import { hasSay } from '../rivals.ts'
import type { CommitStep, EventFacts, Step } from '../step.ts'
import { mergedBy } from './merge.ts'
import { applyTimerActions, SELECT_HANDLER, SELECT_TIMER } from './timers.ts'

/** The step with the replication that the objects choose, or a failure if they choose what is not allowed. */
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
  return content?.code !== undefined && includesBytes(content.state, PROPERTY_BYTES)
}

function editWithReplication(edit: Edit, facts: EventFacts): Edit {
  const { content } = edit
  if (content?.kind !== 'value' || !hasSay(facts, content)) return edit
  const { request, options, quorum } = facts
  if (request.op === 'put') checkN(content.quorum, options)
  if (content.code === undefined || isMerged(content, facts)) return edit
  if (request.op === 'put' && request.restored !== undefined) return edit
  const parents = facts.live.filter(({ dot }) => includesDot(edit.supersedes, dot))
  const before = parents.at(-1)
  if (before !== undefined && Buffer.compare(before.state, content.state) === 0) return edit
  const choice = choiceOf(content)
  if (choice === undefined) return edit
  // The version may have the quorum that a sibling has chosen since. A choice that the event has left alone must not undo that.
  const hasSibling = facts.live.some(
    (other) => !parents.includes(other) && before && areRelated(other, before)
  )
  const keepsQuorum = hasSibling && sameQuorumChoice(choice, choiceOf(before as Sibling))
  const own = keepsQuorum ? undefined : ownQuorum(choice, content.quorum ?? quorum)
  checkN(own, options)
  return {
    ...edit,
    content: {
      ...content,
      ...(own === undefined ? {} : { quorum: own }),
      ...lifetime(choice, edit, parents, facts),
      ...interval(choice, content, facts)
    }
  }
}

function isMerged({ state }: Content, facts: EventFacts): boolean {
  return mergedBy(facts).some((outcome) => outcome.ok && outcome.state === state)
}

type Choice = Readonly<Record<string, Value>>

// Decoding takes time, and most objects choose nothing. CBOR stores property names verbatim, so a state without these bytes lacks the
// property.
function choiceOf({ state }: Pick<Content, 'state'>): Choice | undefined {
  if (!includesBytes(state, PROPERTY_BYTES)) return undefined
  const value: unknown = decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES)
  const choice = isPlainObject(value) ? value[PROPERTY] : undefined
  if (choice === undefined || choice === null) return undefined
  if (isPlainObject(choice)) return choice as Choice
  const message = `${PROPERTY} is not a plain object; { n, r, w, lifetime, every } is allowed`
  throw new ModelError('QUORUM_INVALID', message)
}

const PROPERTY = 'replication'
const PROPERTY_BYTES = Buffer.from(PROPERTY)

function ownQuorum({ n, r, w }: Choice, base: Quorum): Quorum | undefined {
  return n === undefined && r === undefined && w === undefined ? undefined : parseQuorum({ n, r, w }, base)
}

function sameQuorumChoice(a: Choice, b: Choice | undefined): boolean {
  return a.n === b?.n && a.r === b?.r && a.w === b?.w
}

function checkN(quorum: Quorum | undefined, { replicasAtMost }: ObjectsOptions): void {
  if (quorum === undefined || quorum.n <= replicasAtMost) return
  throw new ModelError('QUORUM_INVALID', `N is ${quorum.n}; this node allows at most ${replicasAtMost}`)
}

function lifetime(
  { lifetime }: Choice,
  { content, basis }: Edit,
  parents: readonly Sibling[],
  { options, now }: EventFacts
): Pick<Content, 'expiresAt'> {
  if (lifetime === undefined) return {}
  const ms = durationBetween('lifetime', lifetime, options.lifetimeLeastMs, options.lifetimeMostMs)
  const hasChosen = (version: Pick<Content, 'state'>): boolean => choiceOf(version)?.lifetime === lifetime
  // The handler may have begun with a merge of the parents, which keeps the lifetime of one, or with an upgrade, which may have chosen another.
  const before = basis?.version ?? parents.at(-1)
  const isSame =
    before !== undefined && hasChosen(before) && parents.some((one) => one === before || hasChosen(one))
  const at = isSame ? (before.expiresAt ?? content?.expiresAt) : now + ms
  return at === undefined ? {} : { expiresAt: at }
}

function interval({ every }: Choice, { code, timers }: Content, facts: EventFacts): Pick<Content, 'timers'> {
  if (every === undefined || !code?.handlers.includes(SELECT_HANDLER)) return {}
  const ms = durationBetween('every', every, facts.options.selectLeastMs, Number.POSITIVE_INFINITY)
  if (timers?.find(({ name }) => name === SELECT_TIMER)?.every === ms) return {}
  return applyTimerActions(timers, [{ type: 'set', name: SELECT_TIMER, every: ms, on: 'replica' }], facts)
}

function durationBetween(name: string, value: Value, min: number, max: number): number {
  const ms = typeof value === 'string' ? parseDuration(value) : checkDuration(Number(value))
  if (ms >= min && ms <= max) return ms
  const upTo = max === Number.POSITIVE_INFINITY ? '' : `, at most ${max} ms`
  throw new ModelError(
    'DURATION_INVALID',
    `${PROPERTY}.${name} is ${ms} ms; at least ${min} ms${upTo} are allowed at this node`
  )
}
