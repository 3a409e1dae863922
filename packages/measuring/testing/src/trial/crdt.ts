// Handles `crdt` fields in a trial, which runs one event without a node (run-event.ts). Like a node
// (packages/dht/objects/src/events/crdt.ts), it converts and checks their values, and merges them.
//
// The sandbox reports the fields' types, the "declaration", in an action of the type `crdt`. A
// merge is "exact" if the types alone decide it, so that it needs no onMerge.
import {
  areSameBytes,
  CRDT_MARK,
  checkParts,
  conformedState,
  createdState,
  decodeValue,
  encodeValue,
  isDeclaration,
  ModelError,
  mergedState,
  type RecordDeclaration,
  renamedState,
  seal,
  splitState,
  type Value,
  writtenState
} from '@halley/model'
import type { PlainObject } from '@halley/sandbox'
import type { Ended } from './network.ts'
import { refused } from './ordered.ts'

const encode = (state: unknown): Uint8Array =>
  encodeValue(state, 'the state', Number.POSITIVE_INFINITY)

/** The types of the fields, if the event has created or upgraded a state that has some. */
export function declarationOf({ outcome }: Ended): RecordDeclaration | undefined {
  const action = outcome.ok ? outcome.actions.findLast((one) => one.type === 'crdt') : undefined
  return isDeclaration(action?.declaration) ? action.declaration : undefined
}

/**
 * Converts and checks the crdt fields in an event's state, as a node would. It also removes what
 * the sandbox reports only for the node: the `crdt` actions, and CRDT_MARK among the handlers.
 * @param loaded the declaration that loading the code has given
 */
export function withCheckedFields(ended: Ended, loaded: RecordDeclaration | undefined): Ended {
  const { outcome } = ended
  if (!outcome.ok || !outcome.handlers.includes(CRDT_MARK)) return ended
  const { missingType } = outcome.actions.findLast((one) => one.type === 'crdt') ?? {}
  if (typeof missingType === 'string')
    return refused({ code: 'CODE_INVALID', message: missingType }, outcome.usage)
  const actions = outcome.actions.filter(({ type }) => type !== 'crdt')
  const handlers = outcome.handlers.filter((name) => name !== CRDT_MARK)
  const declared = declarationOf(ended)
  return orRefused(ended, () => {
    const state = declared
      ? decodeValue(conformedState(declared, encode(outcome.state)))
      : outcome.state
    if (loaded !== undefined && outcome.decision === 'keep') checkParts(loaded, state as Value)
    return { ...ended, outcome: { ...outcome, state: state as PlainObject, actions, handlers } }
  })
}

/** The state as an onUpgrade sees it. @throws ModelError */
export function withRenamedFields(declaration: RecordDeclaration | undefined, state: Value): Value {
  return declaration ? decodeValue(renamedState(encode(state), undefined, declaration)) : state
}

/** Runs the task. A ModelError becomes the trial's failure. */
export function orRefused<Result>({ outcome }: Ended, task: () => Result): Result | Ended {
  try {
    return task()
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return refused({ code: error.code, message: error.message }, outcome.usage)
  }
}

/**
 * Merges the `given` states as if each had changed `initial` at a different node, with the last one
 * as the latest. Also returns those states, converted to the types of their fields.
 * @throws ModelError
 */
export function mergeFields(
  declaration: RecordDeclaration,
  initial: PlainObject,
  given: readonly PlainObject[]
) {
  // `initial` is written by the actor 0 at the time 1. Each given state is then written on top of
  // it, by an actor of its own, and at a later time than the one before.
  const actorOf = (index: number): string => String(index).padStart(16, '0')
  const first = seal(createdState(declaration, encode(initial), undefined, 1), actorOf(0), 1, true)
  const plain = given.map((version) => conformedState(declaration, encode(version)))
  const written = plain.map((state, at) => {
    const next = writtenState({ state: first, writtenAt: 0 }, state, undefined, 2 + at)
    return { state: seal(next, actorOf(1 + at), 1, true), writtenAt: 0 }
  })
  const { state, isExact } = mergedState(declaration, [{ state: first, writtenAt: 0 }, ...written])
  return {
    versions: plain.map((one) => decodeValue(one) as PlainObject),
    merged: decodeValue(splitState(state).plain) as PlainObject,
    isExact
  }
}

/**
 * Like `mergeFields`, for a state without crdt fields, which counts as one value. The result is the
 * last version that has changed it. An onMerge begins with the last version, changed or not.
 */
export function mergeValues(
  initial: PlainObject,
  versions: readonly PlainObject[],
  hasOnMerge: boolean
) {
  const changed = versions.filter((version) => !areSameBytes(encode(version), encode(initial)))
  const merged = (hasOnMerge ? versions : changed).at(-1) ?? initial
  return { versions, merged, isExact: changed.length < 2 }
}

/** The result of a merge that is not exact: a conflict, unless the author's onMerge has run. */
export function unlessConflict(ended: Ended): Ended {
  const { outcome } = ended
  if (!outcome.ok) return ended
  const isDefault = outcome.actions.some(
    (action) => action.type === 'crdt' && action.isDefault === true
  )
  if (outcome.handlers.includes('onMerge') && !isDefault) return ended
  const message =
    'several siblings have changed state that has no crdt type, and there is no onMerge, so they stay in conflict. Give those fields types, or add an onMerge'
  return refused({ code: 'CONFLICT', message }, outcome.usage)
}
