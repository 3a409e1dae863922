// Decides a put. If there is no object, the new object's onPut decides. Otherwise the stored object does: each live version (neither deleted
// nor expired) runs its own onUpdate, as in Comet.
//
//   no live version:  [put]                    ──► store, or refuse. A put with `update` fails here
//   live versions:    [load] [update] [update] ──► the new object supersedes those that accepted it
//
// Brackets are runs in the sandbox: [load] evaluates the new code, and the others run the handler of that name. `putStep` is called again
// after each run, with the outcomes of all runs so far, and returns the next step.
//
// An onUpdate decides `accept` (the new object replaces its version), `keep` (its version stays, perhaps changed) or `refuse` (the whole put
// fails). put-edits.ts turns these decisions into edits of the record, and put-commit.ts builds the new version and the response.

import {
  type Content,
  defined,
  type Edit,
  type EncodedValue,
  encodeValue,
  type Failure,
  HANDLER_CHARACTERS,
  HANDLERS,
  type PutRequest,
  type Sibling
} from '@halley/model'
import type { Outcome, Succeeded } from '../invocation.ts'
import { asCreated, creationRefusal, replacementRefusal } from '../owners.ts'
import { decidingVersions, hasRivals, ignoredRefusers } from '../rivals.ts'
import { type EventFacts, failPut, handles, invoke, localAfter, refused, type Step } from '../step.ts'
import { stateParts, withReplacedFields } from './crdt.ts'
import { codeOf, commitPut, newVersion, succeeded } from './put-commit.ts'
import { editsIfKept, editsIfReplaced, type UpdateRun } from './put-edits.ts'

export function putStep(given: EventFacts<PutRequest>): Step {
  const facts = hasRivals(given) ? ignoringRefusalsOfRivals(given) : given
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
  if (request.code === undefined) {
    const content = newVersion(facts, plainValue(request))
    return commitPut(facts, [{ supersedes, content }], clearedLocal)
  }

  const outcome = succeeded(facts.outcomes[0])
  if (outcome === undefined) return invoke(facts, codeOf(request), 'put', defined({ state: request.value }))
  const invalid = handlersInvalid(outcome, request)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }
  if (outcome.decision === 'refuse') return refused('onPut')

  const local = outcome.localChanged ? { local: outcome.local } : clearedLocal
  const content = asCreated(facts, newVersion(facts, outcome.state, outcome))
  return commitPut(facts, [{ supersedes, content }], local)
}

// ── the key is taken ──

function updateStep(facts: EventFacts<PutRequest>): Step {
  const { request, outcomes } = facts
  const hasCode = request.code !== undefined
  const versions = decidingVersions(facts)
  const withOnUpdate = versions.filter(hasOnUpdate)
  // The code of an owned object changes only by a deploy, so no handler needs to run.
  const codeRefusal = hasCode ? replacementRefusal(versions) : undefined
  if (codeRefusal !== undefined) return { do: 'fail', failure: codeRefusal }
  if (request.over === 'set' && !isSettable(facts, versions)) return { do: 'fail', failure: NOT_SETTABLE }

  // 1. The new code is loaded, which gives the new object's state and handlers.
  const loaded = hasCode ? succeeded(outcomes[0]) : undefined
  if (hasCode && loaded === undefined)
    return invoke(facts, codeOf(request), 'load', defined({ state: request.value }))
  const invalid = loaded === undefined ? undefined : handlersInvalid(loaded, request)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }

  // 2. Each stored version runs its onUpdate, one after the other.
  const incoming = loaded?.state ?? plainValue(request)
  const runs = finishedRuns(facts, withOnUpdate)
  if (runs.some(({ outcome }) => outcome.decision === 'refuse'))
    return refused('onUpdate', hasCode ? { whose: 'stored' } : {})
  const next = withOnUpdate[runs.length]
  if (next?.code !== undefined)
    return invoke(facts, next.code, 'update', { ...stateParts(facts.key, next), incoming })

  // 3. If every onUpdate has kept its version, only their own changes are written.
  const accepted = runs.find(({ outcome }) => outcome.decision === 'accept')
  if (runs.length > 0 && accepted === undefined) return commitPut(facts, editsIfKept(facts, runs))

  // 4. Otherwise the new object is written, unless it would replace an owned one.
  const refusal = replacementRefusal(versions)
  if (refusal !== undefined) return { do: 'fail', failure: refusal }
  const content = newVersion(facts, accepted?.outcome.state ?? incoming, loaded)
  const edits = editsIfReplaced(facts, runs, content)
  return loaded === undefined ? commitPut(facts, edits) : commitNewCode(facts, loaded, edits)
}

/** The last edit is that of the new object. If that has crdt fields, they continue those of the versions that it replaces. */
function commitNewCode(facts: EventFacts<PutRequest>, loaded: Succeeded, edits: readonly Edit[]): Step {
  const { content, ...edit } = edits.at(-1) as Edit & { readonly content: Content }
  const stored = withReplacedFields(facts, loaded, content.state, edit.basis?.version as Sibling | undefined)
  if (!stored.ok) return failPut(stored, 'new')
  return commitPut(facts, edits.with(-1, { ...edit, content: { ...content, state: stored.state } }))
}

function hasOnUpdate(version: Sibling): boolean {
  return handles(version, 'onUpdate')
}

/** The runs of onUpdate so far. All have succeeded, because `putStep` ends the put at the first error. */
function finishedRuns(facts: EventFacts<PutRequest>, withOnUpdate: readonly Sibling[]): UpdateRun[] {
  const outcomes = facts.outcomes.slice(loadCount(facts.request)) as Succeeded[]
  return outcomes.map((outcome, at) => ({ version: withOnUpdate[at] as Sibling, outcome }))
}

/** How many runs come before the first onUpdate. */
function loadCount({ code }: PutRequest): number {
  return code === undefined ? 0 : 1
}

/** Whether the object takes the client's `set`. Code needs an onUpdate for that. Among rivals, one onUpdate is enough. */
function isSettable(facts: EventFacts, versions: readonly Sibling[]): boolean {
  if (hasRivals(facts) && versions.some(hasOnUpdate)) return true
  return versions.every((version) => version.code === undefined || hasOnUpdate(version))
}

/**
 * Rarely, a key has rivals: objects that were created independently of each other (../rivals.ts). One of them cannot fail the put for all. So its
 * refusal or error is replaced with the outcome of an onUpdate that keeps its version unchanged.
 */
function ignoringRefusalsOfRivals(facts: EventFacts<PutRequest>): EventFacts<PutRequest> {
  const firstUpdate = loadCount(facts.request)
  const withOnUpdate = decidingVersions(facts).filter(hasOnUpdate)
  const ignored = ignoredRefusers(facts, withOnUpdate, facts.outcomes.slice(firstUpdate))
  const outcomes: Outcome[] = []
  for (const [at, outcome] of facts.outcomes.entries()) {
    const version = withOnUpdate[at - firstUpdate]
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

// ── the request ──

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
