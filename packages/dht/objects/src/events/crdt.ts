// Connects the fields that merge by themselves (model/src/crdt) to the events of an object. A
// stored state has their bookkeeping, and a handler sees none:
//
//   stored state ──without bookkeeping──► handler
//   handler ──plain state──► its changes are recorded ──► stored state
//
// A merge begins with the state that has the writes of all versions, so the object's onMerge has
// only its own rules to add.
//
// `tracked` is the stored state with its bookkeeping, which travels beside the handler's plain
// `state`. A merge is inexact if the types of the fields could not merge all concurrent changes.
import {
  adjustedState,
  areSameBytes,
  CRDT_MARK,
  clientTimeOf,
  conformedState,
  createdState,
  type Dated,
  declarationOfState,
  type EncodedValue,
  type Failure,
  hasCrdtFields,
  isOrdered,
  type Key,
  ModelError,
  mergedState,
  type ObjectLimits,
  PLAIN_VALUE_BYTES,
  plainStateOf,
  type RecordDeclaration,
  type Sibling,
  splitState,
  unlessInvalid,
  upgradedState,
  writtenState
} from '@halley/model'
import type { Invocation, Outcome, Succeeded } from '../handlers/invocation.ts'

/** A state may take this many times its limit together with its bookkeeping. */
const WITH_BOOKKEEPING = 4

function dated(version: Sibling): Dated {
  return { state: version.state, writtenAt: clientTimeOf(version) }
}

/** The parts of an invocation that give a handler the state of a version. */
export function stateParts(key: Key, version: Sibling): Pick<Invocation, 'state' | 'tracked'> {
  // An ordered object has no concurrent versions, so its fields are plain data.
  if (!hasCrdtFields(version) || isOrdered(key)) return { state: version.state }
  return { state: plainStateOf(version), tracked: dated(version) }
}

/**
 * The parts of an invocation that give onMerge its first state: the merged crdt fields if the code
 * has any, or else the state of the last version.
 * @param versions the concurrent versions without outranked rivals. The last one has the code
 * @param adjust changes the plain state that the handler begins with
 */
export function mergedStateParts(
  versions: readonly Sibling[],
  adjust: (plain: EncodedValue, declaration?: RecordDeclaration) => EncodedValue
): Pick<Invocation, 'state' | 'tracked' | 'isInexact'> & { readonly state: EncodedValue } {
  const last = versions.at(-1) as Sibling
  const declaration = hasCrdtFields(last)
    ? versions.map(({ state }) => declarationOfState(state)).findLast(Boolean)
    : undefined
  const merged = declaration && unlessInvalid(() => mergedState(declaration, versions.map(dated)))
  // Without `tracked`, such a merge fails in `withRecordedChanges`.
  if (merged === undefined) return { state: adjust(plainStateOf(last)) }
  const own = { state: merged.state, writtenAt: Math.max(...versions.map(clientTimeOf)) }
  // What `adjust` changes is recorded in the bookkeeping. If that fails, the change is left out.
  const { plain } = splitState(merged.state)
  const adjusted = adjust(plain, declaration)
  const state =
    (adjusted !== plain && unlessInvalid(() => adjustedState(own, adjusted))) || merged.state
  // Twins arise when two coordinators run the same request or tick. They are no conflict.
  const areTwins = versions.every(
    (one) => one.requests === last.requests && areSameBytes(plainStateOf(one), plainStateOf(last))
  )
  const parts = { state: splitState(state).plain, tracked: { ...own, state } }
  return merged.isExact || areTwins ? parts : { ...parts, isInexact: true }
}

/**
 * The outcome of a handler with the state that is to be stored, or a failure if a field does not
 * fit its type.
 */
export function withRecordedChanges(
  invocation: Invocation,
  outcome: Outcome,
  { stateBytes }: Pick<ObjectLimits, 'stateBytes'>
): Outcome {
  if (!outcome.ok || outcome.decision === 'refuse' || !outcome.handlers.includes(CRDT_MARK))
    return outcome
  const { event, state, tracked } = invocation
  if (event === 'merge' && tracked === undefined) return failed(outcome, UNMERGEABLE)
  if (invocation.isInexact && outcome.isDefaultMerge) return { ...outcome, isConflict: true }
  return withState(
    outcome,
    () => recorded(invocation, outcome),
    stateBytes,
    tracked?.state ?? state
  )
}

/** The state to store: the handler's plain state, with its changes noted in the bookkeeping. */
function recorded(
  { key, event, state: given, tracked, time }: Invocation,
  outcome: Succeeded
): EncodedValue {
  const { state, stateChanged, declaration: declared, written } = outcome
  // Only a run that creates or upgrades the state reports the types of its fields.
  if (declared !== undefined) {
    const conformed = conformedState(declared, state)
    // The state of a load or an upgrade gets its bookkeeping once it is known which version it
    // replaces.
    return event === 'put' && !isOrdered(key)
      ? createdState(declared, conformed, given, time)
      : conformed
  }
  if (tracked === undefined) return state
  if (!stateChanged) return tracked.state
  if (event === 'merge') return adjustedState(tracked, state)
  return writtenState(tracked, state, written, time, event === 'timer' ? 'tick' : 'write')
}

/** The outcome of an upgrade, whose state continues the writes of the version that was upgraded. */
export function withUpgradedFields(key: Key, version: Sibling, outcome: Outcome): Outcome {
  if (!outcome.ok || outcome.decision === 'refuse' || isOrdered(key)) return outcome
  const { declaration, state } = outcome
  if (declaration === undefined) return outcome
  return withState(outcome, () =>
    upgradedState(declaration, dated(version), hasCrdtFields(version), state)
  )
}

/**
 * The outcome with the state that `compute` returns, or a failure if that is invalid or too large.
 * @param before the stored state. If it exceeds the limit already, the new one may be as large
 */
function withState(
  outcome: Succeeded,
  compute: () => EncodedValue,
  stateBytes = PLAIN_VALUE_BYTES,
  before?: EncodedValue
): Outcome {
  let state: EncodedValue
  try {
    state = compute()
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return failed(outcome, { code: error.code, message: error.message })
  }
  const used = state.length
  const allowed = Math.min(
    Math.max(WITH_BOOKKEEPING * stateBytes, before?.length ?? 0),
    PLAIN_VALUE_BYTES
  )
  if (used <= allowed)
    return { ...outcome, state, stateChanged: outcome.stateChanged && state !== before }
  const message = `the state takes ${used} bytes with the bookkeeping of its crdt fields; at most ${allowed} are allowed`
  return failed(outcome, { code: 'STATE_TOO_LARGE', message, details: { used, allowed } })
}

function failed({ usage }: Succeeded, failure: Failure): Outcome {
  return { ok: false, failure, usage }
}

const UNMERGEABLE: Failure = {
  code: 'VALUE_INVALID',
  message:
    'a version does not fit the crdt types of its code, or none has its bookkeeping. Deploy changed code, whose onUpgrade repairs the state'
}
