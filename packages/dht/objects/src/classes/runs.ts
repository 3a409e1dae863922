// How the run of a workflow differs from other instances of a class: it keeps its code after a
// deploy, its state names the version of that code, and its messages may call public methods.
// instance.ts and mail.ts apply these exceptions.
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
import type { Succeeded } from '../handlers/invocation.ts'
import { propertiesOf } from '../steps/step.ts'
import type { TurnRequest } from '../turns/turn-request.ts'

/**
 * Whether the instance is a run that this request must not upgrade to the latest code. A run
 * replays its journal, which other code might not repeat. So it is upgraded in only three cases:
 *
 * - It has called `comet.restart()`, which begins an empty journal, and sets `isRestarting` until
 *   the next event.
 * - It or its cleanup has failed, and the request is an operator's call of `resume`. The upgrade
 *   commits with that call, so a refused call leaves the old code.
 * - It has expired, but was kept for its failed cleanup, and the request starts a new run in its
 *   place.
 */
export function keepsCode(instance: Sibling, request: TurnRequest): boolean {
  if (!hasRunHandlers(instance.code?.handlers)) return false
  const { isRestarting, expiredEnd, endedAt, state, cleanupError } = propertiesOf(instance) ?? {}
  const hasFailed = endedAt !== undefined && (state === 'failed' || Boolean(cleanupError))
  if (!hasFailed) return isRestarting !== true
  const hasExpired = expiredEnd === endedAt
  return !calls(request, 'resume') && !(hasExpired && calls(request, 'start'))
}

/** The payload of a call is `[method, ...args]`. */
function calls(request: TurnRequest, method: string): boolean {
  const call = 'payload' in request && request.payload && decodeBoxed(request.payload, 'the call')
  return Array.isArray(call) && call[0] === method
}

/**
 * The state to store for an instance that has just been created or upgraded. A run's status shows
 * which version of the workflow it runs. The code does not know the number that its deploy got, so
 * the node adds that to the state.
 */
export function stateToStore(outcome: Succeeded, { version }: ClassVersion): EncodedValue {
  if (!hasRunHandlers(outcome.handlers)) return outcome.state
  return encodeValue({ ...propertiesOf(outcome), version }, 'the state', PLAIN_VALUE_BYTES)
}

const RUN_CALL_BYTES = Buffer.from(RUN_CALL)

/**
 * A run calls a method by a message with the prefix RUN_CALL, such as `await total`. Returns the
 * payload of that call, or undefined for other mail.
 */
export function callOf({ event, argument }: Mail): EncodedValue | undefined {
  // A quick search for the prefix avoids decoding other messages.
  if (event !== 'message' || !includesBytes(argument, RUN_CALL_BYTES)) return undefined
  const message = decodeBoxed(argument, 'the message', PLAIN_VALUE_BYTES)
  const {
    class: sender,
    method,
    args
  } = isPlainObject(message) ? message : ({} as Record<string, unknown>)
  // `class` is the sender's class. A message without one comes from a single object, and so not
  // from a run.
  if (sender === undefined || typeof method !== 'string' || !method.startsWith(RUN_CALL))
    return undefined
  return Array.isArray(args) ? encodeValue([method.slice(RUN_CALL.length), ...args]) : undefined
}
