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
// A version whose onUpdate decided has seen the put. So the new object supersedes it even if the client sent no context.
//
// A "decider" is a live version with an onUpdate. Its decision is `accept` (the new object replaces it), `keep` (it stays, perhaps changed) or `refuse`
// (the whole put fails). A put with `over: 'set'` is the client's `set`: its value also replaces the versions without code that the client has not seen.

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
import { asClaimed, creationRefusal, replacementRefusal } from '../owners.ts'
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
  const failure = live.length === 0 ? creationRefusal(facts) : codeRefusal(facts)
  if (failure !== undefined) return { do: 'fail', failure }
  return live.length === 0 ? createStep(facts) : updateStep(facts)
}

/** The code of an owned object changes only by a deploy. */
function codeRefusal(facts: EventFacts<PutRequest>): Failure | undefined {
  return facts.request.code === undefined ? undefined : replacementRefusal(speakers(facts))
}

/** The facts, changed so that a rival's refusal or error counts as "keep my state". Rivals are independently created objects under one key (../rivals.ts). */
function withRivalsOverruled(facts: EventFacts<PutRequest>): EventFacts<PutRequest> {
  const first = facts.request.code === undefined ? 0 : 1
  const deciders = speakers(facts).filter((sibling) => handles(sibling, 'onUpdate'))
  const ignored = overruled(facts, deciders, facts.outcomes.slice(first))
  const outcomes: Outcome[] = []
  for (const [at, outcome] of facts.outcomes.entries()) {
    const version = deciders[at - first]
    if (version === undefined || !ignored.includes(version)) outcomes.push(outcome)
    else {
      const { state } = version
      const local = (outcome.ok ? outcome.local : localAfter({ ...facts, outcomes })) ?? encodeValue({})
      outcomes.push({ ...UNCHANGED, ok: true, decision: 'keep', state, local, usage: outcome.usage })
    }
  }
  return { ...facts, outcomes }
}

const UNCHANGED = { stateChanged: false, localChanged: false, deleteSelf: false, handlers: [] }

function createStep(facts: EventFacts<PutRequest>): Step {
  const { request, record } = facts
  if (request.update) return { do: 'fail', failure: NOTHING_THERE }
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
  const content = asClaimed(request, contentOf(facts, outcome.state, outcome))
  return commitPut(facts, [{ supersedes, content }], local)
}

function updateStep(facts: EventFacts<PutRequest>): Step {
  const [{ request }, live] = [facts, speakers(facts)]
  const { code, over } = request
  // `decisions[i]` is the outcome of the onUpdate of `deciders[i]`. Those that have not run yet have none.
  const deciders = live.filter((sibling) => handles(sibling, 'onUpdate'))
  const isUnsettable = live.some((sibling) => sibling.code !== undefined && !deciders.includes(sibling))
  // A version whose code has no onUpdate refuses `set`, unless a rival has one (../rivals.ts).
  if (over === 'set' && isUnsettable && !(hasRivals(facts) && deciders.length > 0))
    return { do: 'fail', failure: NOT_SETTABLE }
  const loaded = code === undefined ? undefined : succeeded(facts.outcomes[0])
  if (code !== undefined && loaded === undefined)
    return invoke(facts, codeOf(request), 'load', defined({ state: request.value }))

  const invalid = loaded === undefined ? undefined : handlersInvalid(loaded, request)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }
  const incoming = loaded?.state ?? plainValue(request)
  const decisions = facts.outcomes.slice(loaded === undefined ? 0 : 1) as Succeeded[]
  if (decisions.some(({ decision }) => decision === 'refuse'))
    return refused('onUpdate', code === undefined ? {} : { whose: 'stored' })
  const next = deciders[decisions.length]
  if (next?.code !== undefined) return invoke(facts, next.code, 'update', { state: next.state, incoming })

  const isStored = deciders.length === 0 || decisions.some(({ decision }) => decision === 'accept')
  const failure = isStored ? replacementRefusal(live) : undefined
  if (failure !== undefined) return { do: 'fail', failure }
  return commitPut(facts, updateEdits(facts, deciders, decisions, incoming, loaded))
}

function updateEdits(
  facts: EventFacts<PutRequest>,
  deciders: readonly Sibling[],
  decisions: readonly Succeeded[],
  incoming: EncodedValue,
  loaded: Succeeded | undefined
): Edit[] {
  const accepted = decisions.find(({ decision }) => decision === 'accept')
  // If several versions of an object stay and have changed, only the latest one is rewritten: the put takes effect once. Otherwise two coordinators that
  // cannot reach each other would double the versions with each put.
  const latest = new Map<string, Edit>()
  for (const [at, sibling] of deciders.entries()) {
    const outcome = decisions[at] as Succeeded
    const edit = outcome.decision === 'keep' ? ownEdit(facts, sibling, outcome) : undefined
    if (edit !== undefined) latest.set(partyOf(facts, sibling), edit)
  }
  const kept = [...latest.values()]
  if (deciders.length > 0 && accepted === undefined)
    return facts.request.over === 'set' ? soleVersionEdits(facts, deciders, kept) : kept
  const acceptors = deciders.filter((_, at) => decisions[at]?.decision === 'accept')
  const supersedes = supersededDots(facts, deciders, acceptors)
  const content = contentOf(facts, accepted?.state ?? incoming, loaded)
  // The new object inherits its incarnation id (`born`) from the versions that accepted it, not from another sibling.
  const { born } = asHeirOf(acceptors.at(-1) ?? content, acceptors, facts)
  const basis = basisOfPut(facts, content, supersedes)
  return [...kept, { supersedes, content: { ...content, born }, basis }]
}

/**
 * A put continues the versions with its code that it replaces. It overwrites nothing of their siblings, which the client may not have seen.
 * Other code begins a new history.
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
  [kept, ...ofRivals]: readonly Edit[]
): Edit[] {
  const values = facts.live.filter(({ code }) => code === undefined)
  if (values.length === 0) return kept === undefined ? [] : [kept, ...ofRivals]
  const latest = deciders.at(-1) as Sibling
  const { dot: _, ...content } = latest
  const edit = kept ?? { supersedes: dotsOf(facts, latest), content, basis: basisOf(facts, latest) }
  return [
    { ...edit, supersedes: [...edit.supersedes, ...values.flatMap((value) => dotsOf(facts, value))] },
    ...ofRivals
  ]
}

// Versions that the new object supersedes: those that are not live, those whose onUpdate accepted, and those without an onUpdate that the
// client has seen, or which `set` replaces unseen. Equal versions share the decision of their onUpdate, but the client has to have seen
// each of them. Of a version that a tick has changed since, the client supersedes the writes that it has seen (model/src/record/lineage.ts).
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
    if (sibling === undefined) return isPassedOver(facts, dot) ? [] : dot
    if (deciders.includes(sibling)) return acceptors.includes(sibling) ? dot : []
    if ((request.over === 'set' && sibling.code === undefined) || hasSeen(context, stored)) return dot
    return writesOf(stored).filter((write) => covers(context, write))
  })
}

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
  const [{ request, now }, live] = [facts, speakers(facts)]
  const expiresAt = request.keeps === 'lifetime' ? latestExpiry(live) : request.expiresAt
  // An object keeps its quorum until a put names another.
  const quorum = request.quorum ?? (live.at(-1) ?? withoutOutranked(facts.record).siblings.at(-1))?.quorum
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
