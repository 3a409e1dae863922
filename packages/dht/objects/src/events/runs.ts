// How the run of a workflow differs from other instances (dht/model/src/ordered.ts): it keeps its code, it knows its version, and its messages
// may call public methods.
import {
  type ClassVersion,
  decodeBoxed,
  type EncodedValue,
  encodeValue,
  hasRunHandlers,
  includesBytes,
  isPlainObject,
  type Mail,
  PLAIN_VALUE_BYTES,
  RUN_CALL,
  type Sibling
} from '@halley/model'
import type { Succeeded } from '../invocation.ts'
import { propertiesOf } from '../step.ts'
import type { TurnRequest } from '../turn-request.ts'

/**
 * Whether the version is a run that must not be upgraded. A run gets the latest code only when it restarts, or when an operator resumes it. If resuming
 * fails, so does the upgrade.
 */
export function keepsCode(version: Sibling, request: TurnRequest): boolean {
  if (!hasRunHandlers(version.code?.handlers)) return false
  const { isRestarting, state } = propertiesOf(version) ?? {}
  if (state !== 'failed') return isRestarting !== true
  const call = 'payload' in request && request.payload && decodeBoxed(request.payload, 'the call')
  return !(Array.isArray(call) && call[0] === 'resume')
}

/** The state of an instance that has just got this version of its class. A run also stores the version's number, which it reports but its code cannot know. */
export function stateWith(outcome: Succeeded, { version }: ClassVersion): EncodedValue {
  if (!hasRunHandlers(outcome.handlers)) return outcome.state
  return encodeValue({ ...propertiesOf(outcome), version }, 'the state', PLAIN_VALUE_BYTES)
}

const MARK = Buffer.from(RUN_CALL)

/** The payload of the call, if the message is a run's call of a method. */
export function callOf({ event, argument }: Mail): EncodedValue | undefined {
  // A quick search for the prefix avoids decoding other messages.
  if (event !== 'message' || !includesBytes(argument, MARK)) return undefined
  const message = decodeBoxed(argument, 'the message', PLAIN_VALUE_BYTES)
  const { class: sender, method, args } = isPlainObject(message) ? message : ({} as Record<string, unknown>)
  if (sender === undefined || typeof method !== 'string' || !method.startsWith(RUN_CALL)) return undefined
  return Array.isArray(args) ? encodeValue([method.slice(RUN_CALL.length), ...args]) : undefined
}
