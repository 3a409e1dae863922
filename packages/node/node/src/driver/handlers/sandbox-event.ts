// Builds the event that a handler sees from an invocation: decodes its values, and hides the fields
// that only nodes use.

import type { Mutable } from '@halley/basics'
import { hasMarks, unmarkUndefined, withoutUndefined } from '@halley/class-model/arguments'
import {
  type Caller,
  classNameOf,
  decodeBoxed,
  EXCHANGE_BYTES,
  isPlainObject,
  meaningOf,
  PLAIN_VALUE_BYTES,
  type Value
} from '@halley/model'
import type { Invocation, MergedVersion } from '@halley/objects'
import type { SandboxEvent } from '@halley/sandbox'
import { UNDEFINED } from '@halley/sandbox/values'
import { describeNodes } from './calls.ts'
import type { NodeFacts } from './node-facts.ts'

export function eventOf(
  { event, source, caller, payload, incoming, siblings, neighbors, timer, time, seed }: Invocation,
  { nodeAddresses }: NodeFacts
): SandboxEvent {
  const { login } = caller
  const shown = shownOf(caller)
  if (login?.claims !== undefined) shown.claims = decodeBoxed(login.claims, 'the set of claims')
  if (payload !== undefined) shown.payload = payloadOf(payload, source)
  const translated: Mutable<SandboxEvent> = { type: event, caller: shown, time, seed: seed() }
  if (incoming !== undefined) translated.incoming = incomingOf(incoming, event, source)
  if (siblings !== undefined) translated.siblings = siblings.map(siblingOf)
  if (neighbors !== undefined) translated.neighbors = describeNodes(neighbors, nodeAddresses)
  if (timer !== undefined) translated.timer = { ...timer }
  return translated
}

/** The fields of a caller that only the nodes use. Handlers do not see them. */
const HIDDEN_OF_CALLER: ReadonlySet<string> = new Set<keyof Caller>([
  'depth',
  'proof',
  'attempt',
  'login',
  'quorum',
  'declined',
  'isInDoubt',
  'cleared',
  'serial',
  'unknownFields'
])

function shownOf(caller: Caller): Mutable<NonNullable<SandboxEvent['caller']>> {
  const shown: Record<string, unknown> = {}
  for (const name in caller)
    if (!HIDDEN_OF_CALLER.has(name)) shown[name] = caller[name as keyof Caller]
  return shown as unknown as Caller
}

/** The payload of an instance is `[method, ...arguments]`. */
function payloadOf(payload: Uint8Array, source: string): Value {
  const value = decodeBoxed(payload, 'the payload', EXCHANGE_BYTES)
  return Array.isArray(value) && hasMarks(value) && classNameOf(source) !== undefined
    ? argumentsOf(value, source)
    : value
}

/**
 * Restores the `undefined` arguments, which travel as `{ $undefined: true }`
 * (ordered/class-model/src/arguments.ts). A stored class without `hasUndefinedArguments` gets null
 * instead, and trailing ones are left out.
 */
function argumentsOf(marked: readonly Value[], source: string): Value[] {
  const args = unmarkUndefined(marked, UNDEFINED)
  return args.includes(UNDEFINED) && !meaningOf(source).hasUndefinedArguments
    ? withoutUndefined(unmarkUndefined<Value | undefined>(marked, undefined))
    : args
}

function incomingOf(incoming: Uint8Array, event: Invocation['event'], source: string): Value {
  const maxBytes = event === 'answer' ? EXCHANGE_BYTES : PLAIN_VALUE_BYTES
  const value = decodeBoxed(incoming, 'the incoming state', maxBytes)
  const isMail = event === 'message' || event === 'answer'
  return isMail && isPlainObject(value) && Array.isArray(value.args)
    ? { ...value, args: argumentsOf(value.args, source) }
    : value
}

function siblingOf({ state, ...about }: MergedVersion): Value {
  return { state: decodeBoxed(state, 'a sibling', PLAIN_VALUE_BYTES), ...about }
}
