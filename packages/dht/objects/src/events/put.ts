// Decides a put. What it does depends on what it brings, and on the live versions (neither deleted
// nor expired) that it finds:
//
//   the put has    a free key          a plain value   an object with code
//   ─────────────  ──────────────────  ──────────────  ─────────────────────────────
//   code           [put], then stored  refused         nothing changes, or refused
//                                                      (repeated-put.ts)
//   a value        stored              replaces it     refused
//   a value and    NOT_FOUND           replaces it     [update] for each version, or
//   `update`                                           refused without one
//
// Brackets are runs of onPut and onUpdate in the sandbox. `putStep` is called again after each run,
// with the outcomes of all runs so far, and returns the next step. put-edits.ts decides which
// versions a put supersedes, and put-commit.ts builds the new version and the response.

import { defined } from '@halley/basics'
import {
  type EncodedValue,
  encodeValue,
  type Failure,
  HANDLER_CHARACTERS,
  HANDLERS,
  type PutRequest,
  type Sibling
} from '@halley/model'
import { asCreated, creationRefusal } from '../access/owners.ts'
import type { Invocation, Outcome, Succeeded } from '../handlers/invocation.ts'
import { misspeltCode } from '../handlers/misspelt-code.ts'
import { type EventFacts, handles, invoke, localAfter, refused, type Step } from '../steps/step.ts'
import { decidingVersions, hasRivals, ignoredRefusers } from '../versions/rivals.ts'
import { IN_CONFLICT, isAnswer, isInConflict, withResolution } from './conflict.ts'
import { stateParts } from './crdt.ts'
import { codeOf, commitPut, newVersion, succeeded } from './put-commit.ts'
import { editsOfUpdate, supersededByValue } from './put-edits.ts'
import { repeatablePut, repeatedPutStep } from './repeated-put.ts'

export function putStep(facts: EventFacts<PutRequest>): Step {
  const { request, live } = facts
  if (live.length === 0) return createStep(facts)
  if (request.code !== undefined) return repeatedPutStep(facts)
  if (decidingVersions(facts).some(({ code }) => code !== undefined))
    return updateStep(withResolution(facts))
  const content = newVersion(facts, plainValue(request))
  return commitPut(facts, [{ supersedes: supersededByValue(facts), content }])
}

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

  const [outcome] = facts.outcomes
  if (outcome === undefined)
    return invoke(facts, codeOf(request), 'put', defined({ state: request.value }))
  if (!outcome.ok) return { do: 'fail', failure: outcome.failure }
  const invalid = handlersInvalid(outcome, request) ?? newCodeInvalid(request.code, outcome)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }
  if (outcome.decision === 'refuse') return refused('onPut')

  const local = outcome.localChanged ? { local: outcome.local } : clearedLocal
  const version = { ...newVersion(facts, outcome.state, outcome), ...repeatablePut(facts, outcome) }
  return commitPut(facts, [{ supersedes, content: asCreated(facts, version) }], local)
}

/** Gives the value to the onUpdate of each version, one after the other. */
function updateStep(given: EventFacts<PutRequest>): Step {
  const { request } = given
  const withOnUpdate = decidingVersions(given).filter((version) => handles(version, 'onUpdate'))
  if (withOnUpdate.length === 0) return { do: 'fail', failure: TAKES_NO_VALUES }
  if (!request.update) return { do: 'fail', failure: NOT_AN_UPDATE }
  if (request.expiresAt !== undefined) return { do: 'fail', failure: LIFETIME_OF_UPDATE }

  const facts = hasRivals(given) ? ignoringRefusalsOfRivals(given, withOnUpdate) : given
  if (isInConflict(facts) && facts.outcomes.some(isAnswer))
    return { do: 'fail', failure: IN_CONFLICT }
  for (const outcome of facts.outcomes) {
    if (!outcome.ok) return { do: 'fail', failure: outcome.failure }
    if (outcome.decision === 'refuse') return refused('onUpdate')
  }
  const next = withOnUpdate[facts.outcomes.length]
  if (next?.code !== undefined)
    return invoke(facts, next.code, 'update', {
      ...stateParts(facts.key, next),
      incoming: plainValue(request)
    })
  const runs = withOnUpdate.map((version, at) => ({
    version,
    outcome: facts.outcomes[at] as Succeeded
  }))
  return commitPut(facts, editsOfUpdate(facts, runs))
}

/**
 * Rarely, a key has rivals: objects that were created independently of each other
 * (../versions/rivals.ts). One of them cannot fail the put for all. So its refusal or error is
 * replaced with the outcome of an onUpdate that leaves its version unchanged.
 */
function ignoringRefusalsOfRivals(
  facts: EventFacts<PutRequest>,
  withOnUpdate: readonly Sibling[]
): EventFacts<PutRequest> {
  const ignored = ignoredRefusers(facts, withOnUpdate, facts.outcomes)
  const outcomes: Outcome[] = []
  for (const [at, outcome] of facts.outcomes.entries()) {
    const version = withOnUpdate[at] as Sibling
    if (!ignored.includes(version)) {
      outcomes.push(outcome)
      continue
    }
    const { state } = version
    const local = succeeded(outcome)?.local ?? localAfter({ ...facts, outcomes }) ?? encodeValue({})
    outcomes.push({ ...UNCHANGED, ok: true, decision: 'keep', state, local, usage: outcome.usage })
  }
  return { ...facts, outcomes }
}

const UNCHANGED = { stateChanged: false, localChanged: false, deleteSelf: false, handlers: [] }

/** A failure if the code has too many handlers, or one whose name is too long. */
export function handlersInvalid(
  { handlers }: Succeeded,
  { claim }: PutRequest
): Failure | undefined {
  // Code with an owner needs room in the list for two flags: OWNED_MARK and `isDeployed`.
  const most = claim === undefined ? HANDLERS : HANDLERS - 2
  const tooLong = handlers.find((name) => name.length > HANDLER_CHARACTERS)
  if (handlers.length <= most && tooLong === undefined) return undefined
  const what =
    tooLong === undefined
      ? `${handlers.length} handlers`
      : `a handler named "${tooLong.slice(0, 80)}…"`
  const message = `the code defines ${what}; at most ${most} methods may be named on…, with at most ${HANDLER_CHARACTERS} characters each`
  return { code: 'CODE_INVALID', message }
}

/** A failure if new code has a misspelt name or a missing crdt type. Stored code may keep them. */
export function newCodeInvalid(
  source: string,
  { handlers, missingType }: Succeeded
): Failure | undefined {
  return misspeltCode(source, handlers) ?? missingType
}

// A put without code has a value; this was checked on arrival.
function plainValue({ value }: PutRequest): EncodedValue {
  return value as EncodedValue
}

const NOTHING_THERE: Failure = {
  code: 'NOT_FOUND',
  message: 'there is no object under this key, and the put is an update: nothing was made'
}

/** A failure if onPut has asked for a deletion, which a creation would ignore. */
export function checkCreation({ event }: Invocation, outcome: Outcome): Outcome {
  const isDeleted =
    event === 'put' && outcome.ok && outcome.decision === 'keep' && outcome.deleteSelf
  return isDeleted ? { ok: false, failure: DELETED_AT_CREATION, usage: outcome.usage } : outcome
}

const DELETED_AT_CREATION: Failure = {
  code: 'VALUE_INVALID',
  message:
    'onPut called comet.deleteSelf(), but the object does not exist yet; return null to refuse the creation'
}

const TAKES_NO_VALUES: Failure = {
  code: 'REFUSED',
  message:
    'the key holds an object with code, which has no onUpdate and so takes no values. Its creator can deploy code with an onUpdate, or delete it'
}

const NOT_AN_UPDATE: Failure = {
  code: 'REFUSED',
  message:
    'the key holds an object with code, which a value never replaces. To give the value to its onUpdate, add "update: true" (--update, Halley-Update: true)'
}

const LIFETIME_OF_UPDATE: Failure = {
  code: 'REFUSED',
  message:
    'an update cannot change the lifetime of an object with code. Leave out "ttl", and let onUpdate set this.replication = { lifetime: { at } }'
}
