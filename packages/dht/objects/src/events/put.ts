// Decides a put. If there is no object, the new object's onPut decides. Otherwise the old object does: each live version (neither deleted
// nor expired) runs its own onUpdate, as in Comet. The client's context, the versions that it has seen, says which of the other versions
// are superseded.
//
//   no live version:  [put]                    ──► store, or refuse. A put with `update` fails here
//   live versions:    [load] [update] [update] ──► the new object supersedes those that accepted it
//
// Brackets are runs in the sandbox: [load] evaluates the new code, and the others run the handler of that name. `putStep` is called again
// after each run, with all outcomes so far, and returns the next step.
//
// A "decider" is a live version with an onUpdate. Its decision is `accept` (the new object replaces it), `keep` (it stays, perhaps changed) or `refuse`
// (the whole put fails). A put with `over: 'set'` is the client's `set`: its value also replaces the versions without code that the client has not seen.
//
// Rarely, a key has "rivals": objects that were created independently of each other (../rivals.ts). `speakers` are the live versions that may
// decide. Without rivals, that is all of them.
//
// Invariants:
// 1. The outcomes are in the order of the runs: that of the new code, if there is any, and then one for each decider.
// 2. The new object supersedes a decider exactly if that has accepted it, whatever the client's context says.
// 3. Of the concurrent versions of one object that stay, a put rewrites at most one. Otherwise two coordinators that cannot reach each other
//    would double the versions with each put.

import {
  type Basis,
  type Code,
  type Content,
  combine,
  covers,
  type Dot,
  defined,
  type Edit,
  EMPTY_VECTOR,
  type EncodedValue,
  encodeValue,
  type Failure,
  HANDLER_CHARACTERS,
  HANDLERS,
  hasSeen,
  includesDot,
  latestExpiry,
  type PutRequest,
  type Sibling,
  sha256,
  showDot,
  withoutOutranked,
  writesOf
} from '@halley/model'
import { trustOf } from '../budgets/trust.ts'
import { basisOf, contextAfter, dotsOf, newIncarnation, ownEdit } from '../edits.ts'
import type { Outcome, Succeeded } from '../invocation.ts'
import { asCreated, creationRefusal, replacementRefusal } from '../owners.ts'
import { asHeirOf, hasRivals, isPassedOver, overruled, partyOf, speakers } from '../rivals.ts'
import {
  type Answer,
  type CommitStep,
  type EventFacts,
  failPut,
  handles,
  invoke,
  localAfter,
  localChange,
  refused,
  type Step,
  unlessSiblingsFull
} from '../step.ts'
import { firstTimers, SELECT_HANDLER } from './timers.ts'

export function putStep(given: EventFacts<PutRequest>): Step {
  const facts = hasRivals(given) ? withRivalsOverruled(given) : given
  const { request, outcomes, live } = facts
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome.ok) continue
    if (request.code === undefined || live.length === 0) return { do: 'fail', failure: outcome.failure }
    // A put with code over an object loads the new code first. All later outcomes are those of the stored code's onUpdate.
    return failPut(outcome, at === 0 ? 'new' : 'stored')
  }
  return live.length === 0 ? createStep(facts) : updateStep(facts)
}

// ── the key is free ──

function createStep(facts: EventFacts<PutRequest>): Step {
  const { request, record } = facts
  const refusal = creationRefusal(facts)
  if (refusal !== undefined) return { do: 'fail', failure: refusal }
  if (request.update) return { do: 'fail', failure: NOTHING_THERE }

  // The record may still have tombstones and expired versions.
  const supersedes = record.siblings.map(({ dot }) => dot)
  // The new object must not see the `local` of an earlier object with this key.
  const clearedLocal = supersedes.length === 0 ? {} : { local: null }
  if (request.code === undefined)
    return commitPut(facts, [{ supersedes, content: contentOf(facts, plainValue(request)) }], clearedLocal)

  const outcome = succeeded(facts.outcomes[0])
  if (outcome === undefined) return invoke(facts, codeOf(request), 'put', defined({ state: request.value }))
  const invalid = handlersInvalid(outcome, request)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }
  if (outcome.decision === 'refuse') return refused('onPut')

  const local = outcome.localChanged ? { local: outcome.local } : clearedLocal
  const content = asCreated(facts, contentOf(facts, outcome.state, outcome))
  return commitPut(facts, [{ supersedes, content }], local)
}

// ── the key is taken ──

function updateStep(facts: EventFacts<PutRequest>): Step {
  const { request, outcomes } = facts
  const hasCode = request.code !== undefined
  const live = speakers(facts)
  const deciders = live.filter((sibling) => handles(sibling, 'onUpdate'))
  // The code of an owned object changes only by a deploy.
  const refusal = hasCode ? replacementRefusal(live) : undefined
  if (refusal !== undefined) return { do: 'fail', failure: refusal }
  if (request.over === 'set' && !isSettable(facts, live, deciders))
    return { do: 'fail', failure: NOT_SETTABLE }

  // First the new code is loaded, which gives the new object's state and handlers.
  const loaded = hasCode ? succeeded(outcomes[0]) : undefined
  if (hasCode && loaded === undefined)
    return invoke(facts, codeOf(request), 'load', defined({ state: request.value }))
  const invalid = loaded === undefined ? undefined : handlersInvalid(loaded, request)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }

  // Then each decider runs its onUpdate. `decisions[i]` belongs to `deciders[i]`.
  const incoming = loaded?.state ?? plainValue(request)
  const decisions = outcomes.slice(hasCode ? 1 : 0) as Succeeded[]
  if (decisions.some(({ decision }) => decision === 'refuse'))
    return refused('onUpdate', hasCode ? { whose: 'stored' } : {})
  const next = deciders[decisions.length]
  if (next?.code !== undefined) return invoke(facts, next.code, 'update', { state: next.state, incoming })

  // All have decided. If none has accepted the new object, only their own changes are written.
  const accepted = decisions.find(({ decision }) => decision === 'accept')
  if (deciders.length > 0 && accepted === undefined) {
    const kept = editsOfKept(facts, deciders, decisions)
    return commitPut(facts, request.over === 'set' ? soleVersionEdits(facts, deciders, kept) : kept)
  }
  const failure = replacementRefusal(live)
  if (failure !== undefined) return { do: 'fail', failure }
  const kept = editsOfKept(facts, deciders, decisions)
  const content = contentOf(facts, accepted?.state ?? incoming, loaded)
  return commitPut(facts, [...kept, editOfNewObject(facts, deciders, decisions, content)])
}

/** A version whose code has no onUpdate refuses `set`, unless a rival has one. */
function isSettable(facts: EventFacts, live: readonly Sibling[], deciders: readonly Sibling[]): boolean {
  if (hasRivals(facts) && deciders.length > 0) return true
  return live.every((sibling) => sibling.code === undefined || deciders.includes(sibling))
}

/** The changes that the deciders which stay have made to themselves. Of each object, only the latest counts (invariant 3). */
function editsOfKept(
  facts: EventFacts<PutRequest>,
  deciders: readonly Sibling[],
  decisions: readonly Succeeded[]
): Edit[] {
  const latestByObject = new Map<string, Edit>()
  for (const [at, sibling] of deciders.entries()) {
    const outcome = decisions[at] as Succeeded
    if (outcome.decision !== 'keep') continue
    const edit = ownEdit(facts, sibling, outcome)
    if (edit !== undefined) latestByObject.set(partyOf(facts, sibling), edit)
  }
  return [...latestByObject.values()]
}

function editOfNewObject(
  facts: EventFacts<PutRequest>,
  deciders: readonly Sibling[],
  decisions: readonly Succeeded[],
  content: Content
): Edit {
  const acceptors = deciders.filter((_, at) => decisions[at]?.decision === 'accept')
  const supersedes = supersededDots(facts, deciders, acceptors)
  // The new object inherits its incarnation id (`born`) from the versions that accepted it, not from another sibling.
  const { born } = asHeirOf(acceptors.at(-1) ?? content, acceptors, facts)
  const basis = basisOfPut(facts, content, supersedes)
  return { supersedes, content: { ...content, born }, basis }
}

/**
 * What the new version was made from: the replaced versions that have the same code. A later merge needs that to tell which parts the put has
 * changed. Other code begins a new history.
 */
function basisOfPut(
  facts: EventFacts<PutRequest>,
  { code }: Content,
  supersedes: readonly Dot[]
): Basis | undefined {
  if (code === undefined) return undefined
  const members = speakers(facts).filter(
    (one) => one.code?.hash === code.hash && dotsOf(facts, one).every((dot) => includesDot(supersedes, dot))
  )
  const host = members.at(-1)
  if (host === undefined) return undefined
  // An onUpdate may pass the state on unchanged. Without one, the client has chosen it.
  return {
    version: combine({ host, members }),
    sets: handles(host, 'onUpdate') ? ['lifetime'] : ['lifetime', 'state']
  }
}

/** The edit that leaves the object as the only version: `set` supersedes its siblings that have no code. */
function soleVersionEdits(
  facts: EventFacts<PutRequest>,
  deciders: readonly Sibling[],
  edits: readonly Edit[]
): readonly Edit[] {
  const values = facts.live.filter(({ code }) => code === undefined)
  if (values.length === 0) return edits

  // If onUpdate has changed nothing, the object is written again as it is.
  const [kept, ...ofRivals] = edits
  const latest = deciders.at(-1) as Sibling
  const { dot: _, ...content } = latest
  const edit = kept ?? { supersedes: dotsOf(facts, latest), content, basis: basisOf(facts, latest) }
  return [
    { ...edit, supersedes: [...edit.supersedes, ...values.flatMap((value) => dotsOf(facts, value))] },
    ...ofRivals
  ]
}

/** The ids (dots) of the stored versions that the new object supersedes. Equal versions share one decision, but the client has to have seen each. */
function supersededDots(
  facts: EventFacts<PutRequest>,
  deciders: readonly Sibling[],
  acceptors: readonly Sibling[]
): Dot[] {
  const { record, request, live } = facts
  const context = request.context ?? EMPTY_VECTOR
  const versionByDot = new Map(
    live.flatMap((sibling) => dotsOf(facts, sibling).map((dot) => [showDot(dot), sibling]))
  )
  return record.siblings.flatMap((stored) => {
    const { dot } = stored
    const sibling = versionByDot.get(showDot(dot))
    // A tombstone or an expired version goes, but a version that this event has merely left out stays.
    if (sibling === undefined) return isPassedOver(facts, dot) ? [] : dot
    if (deciders.includes(sibling)) return acceptors.includes(sibling) ? dot : []
    if (request.over === 'set' && sibling.code === undefined) return dot
    if (hasSeen(context, stored)) return dot
    // A tick may have changed the version since the client read it. The put then supersedes the writes that it has seen (model/src/record/lineage.ts).
    return writesOf(stored).filter((write) => covers(context, write))
  })
}

/** The facts, changed so that the refusal or error of an overruled rival counts as "keep my state". */
function withRivalsOverruled(facts: EventFacts<PutRequest>): EventFacts<PutRequest> {
  const firstDecision = facts.request.code === undefined ? 0 : 1
  const deciders = speakers(facts).filter((sibling) => handles(sibling, 'onUpdate'))
  const ignored = overruled(facts, deciders, facts.outcomes.slice(firstDecision))
  const outcomes: Outcome[] = []
  for (const [at, outcome] of facts.outcomes.entries()) {
    const version = deciders[at - firstDecision]
    if (version === undefined || !ignored.includes(version)) {
      outcomes.push(outcome)
      continue
    }
    const { state } = version
    const local = (outcome.ok ? outcome.local : localAfter({ ...facts, outcomes })) ?? encodeValue({})
    outcomes.push({ ...UNCHANGED, ok: true, decision: 'keep', state, local, usage: outcome.usage })
  }
  return { ...facts, outcomes }
}

const UNCHANGED = { stateChanged: false, localChanged: false, deleteSelf: false, handlers: [] }

// ── the new version and its commit ──

/** The step that commits a put or a deploy. @param given the new `local`, and the quorum if the edits are not to decide it */
export function commitPut(
  facts: EventFacts<PutRequest>,
  edits: readonly Edit[],
  given: Partial<Pick<CommitStep, 'local' | 'quorum'>> = localChange(facts)
): Step {
  const { request, outcomes } = facts
  const quorum = edits.at(-1)?.content?.quorum ?? facts.quorum
  const known = request.context ?? EMPTY_VECTOR
  // The first outcome is that of the new code, whether it was loaded or put. It says whether the signature is an operator's.
  const signed =
    request.signature === undefined ? {} : { signed: succeeded(outcomes[0])?.privileged === true }
  const answered = { ...signed, ...answerOf(outcomes) }
  const answer: Answer = (record, dots) => ({ context: contextAfter(known, record, dots), dots, ...answered })
  // New code that chooses who holds its copies does so at once.
  const selects =
    request.code !== undefined &&
    edits.some(({ content }) => content?.code?.handlers.includes(SELECT_HANDLER))
  return unlessSiblingsFull(facts, {
    do: 'commit',
    edits,
    quorum,
    ...given,
    ...(selects && { selects }),
    answer
  })
}

/** The new version. @param code the outcome of running the new code, if the put has code */
function contentOf(facts: EventFacts<PutRequest>, state: EncodedValue, code?: Succeeded): Content {
  const { request, now } = facts
  const live = speakers(facts)
  const expiresAt = request.keeps === 'lifetime' ? latestExpiry(live) : request.expiresAt
  // An object keeps its quorum until a put names another.
  const previous = live.at(-1) ?? withoutOutranked(facts.record).siblings.at(-1)
  const quorum = request.quorum ?? previous?.quorum
  return {
    kind: 'value',
    ...(code && {
      code: { ...codeOf(request), handlers: code.handlers, ...trustOf(facts, code.handlers) },
      ...firstTimers(code, live, facts)
    }),
    state,
    ...(quorum === undefined ? {} : { quorum }),
    born: live.at(-1)?.born ?? newIncarnation(facts),
    owner: facts.caller.id,
    writtenAt: now,
    ...(expiresAt === undefined ? {} : { expiresAt })
  }
}

/** The value that the last handler passed to comet.answer. */
export function answerOf(outcomes: readonly Outcome[]): { value?: EncodedValue } {
  const value = succeeded(outcomes.findLast((outcome) => succeeded(outcome)?.reply))?.reply
  return value === undefined ? {} : { value }
}

/** A failure if the code has too many handlers, or one whose name is too long. */
export function handlersInvalid({ handlers }: Succeeded, { claim }: PutRequest): Failure | undefined {
  // Owned code needs room for its own mark, and for that of deployed code.
  const most = claim === undefined ? HANDLERS : HANDLERS - 2
  const tooLong = handlers.find((name) => name.length > HANDLER_CHARACTERS)
  if (handlers.length <= most && tooLong === undefined) return undefined
  const what =
    tooLong === undefined ? `${handlers.length} handlers` : `a handler named "${tooLong.slice(0, 80)}…"`
  const message = `the code defines ${what}; at most ${most} methods may be named on…, with at most ${HANDLER_CHARACTERS} characters each`
  return { code: 'CODE_INVALID', message }
}

export function codeOf({ code: source = '', signature }: PutRequest): Omit<Code, 'handlers'> {
  return { source, hash: sha256(source), ...(signature === undefined ? {} : { signature }) }
}

// A put without code has a value; this was checked on arrival.
function plainValue({ value }: PutRequest): EncodedValue {
  return value as EncodedValue
}

const NOTHING_THERE: Failure = {
  code: 'NOT_FOUND',
  message: 'there is no object under this key, and the put is an update: nothing was made'
}

const NOT_SETTABLE: Failure = {
  code: 'REFUSED',
  message:
    'there is an object whose code has no onUpdate, so it takes no values, and "set" replaces only values without code. Give it code with an onUpdate, or delete it first'
}

function succeeded(outcome: Outcome | undefined): Succeeded | undefined {
  return outcome?.ok === true ? outcome : undefined
}
