// Decodes the result of a handler run (machine/outcome.ts) into the outcome that the sandbox's caller gets (contract.ts), and enforces the
// size limits. The counterpart of request.ts.
import type { Action, Call, Failed, Finished, Invocation } from './contract.ts'
import { type Limits, MAXIMAL_LIMITS } from './limits.ts'
import { MAX_TEXT } from './machine/bootstrap.ts'
import { chainLost } from './machine/failures.ts'
import { splitMessages } from './machine/frame.ts'
import { handlerName } from './machine/handlers.ts'
import { MODULE_NAME } from './machine/interpreter.ts'
import type { Decision, EventType, InvocationError, MachineReply } from './machine/outcome.ts'
import { SourceMap, showOrigin } from './source-map.ts'
import { openMessage, ValueReader } from './values/decode.ts'
import { encodedSize } from './values/size.ts'
import {
  isArray,
  isPlainObject,
  type PlainObject,
  SizeError,
  type Value,
  ValueError
} from './values/value.ts'

/** The outcome of a finished handler. @throws ValueError if its output is not a value, SizeError if it is too large */
export function finished(
  {
    decision,
    stateChanged,
    localChanged,
    repeatable,
    handlers,
    usage,
    frame
  }: MachineReply & { ok: true; decision: Decision },
  invocation: Invocation,
  limits: Limits
): Finished {
  const given = { state: invocation.state ?? {}, local: (invocation.local ?? {}) as PlainObject }
  if (frame === undefined) {
    const { type, incoming } = invocation.event
    const state = type === 'update' ? (incoming ?? null) : given.state
    const answered = type === 'get' ? given.state : undefined
    return {
      ok: true,
      decision,
      ...given,
      state,
      stateChanged,
      localChanged,
      reply: answered,
      actions: [],
      repeatable,
      handlers,
      usage
    }
  }
  const { first, second } = splitMessages(frame)
  const { stateBytes } = limits
  const state = stateChanged
    ? within(new ValueReader(openMessage(first)), 'the state', stateBytes, () => formerSize(invocation))!
    : given.state
  const reader = new ValueReader(openMessage(second))
  const local = within(reader, 'local', stateBytes, () => encodedSize(given.local)) as PlainObject
  const answer = within(reader, 'the reply', stateBytes, () => replySize(invocation))
  const actions = ((reader.next('the actions', ACTION_BYTES) ?? []) as unknown as RawAction[])
    .flatMap(splitAction)
    .map((action) => withOrigins(action, invocation))
  // A timer or a refused event has no reply.
  const isAnswered = decision !== 'refuse' && invocation.event.type !== 'timer'
  return {
    ok: true,
    decision,
    state,
    stateChanged,
    local: localChanged ? local : given.local,
    localChanged,
    reply: isAnswered ? answer : undefined,
    actions: decision === 'refuse' ? actions.filter(({ type }) => type === 'log') : actions,
    repeatable,
    handlers,
    usage
  }
}

const ACTION_BYTES = 1_000_000

/**
 * Reads the next item, which may take `limit` bytes, or as many as `granted` returns if that is more.
 *
 * @throws ValueError, SizeError
 */
function within(reader: ValueReader, name: string, limit: number, granted: () => number): Value | undefined {
  const allowed = () => Math.max(limit, Math.min(granted(), MAXIMAL_LIMITS.stateBytes))
  const value = reader.next(name, limit, allowed)
  if (value === undefined || 10 * reader.spent <= limit) return value
  const used = encodedSize(value)
  if (used > limit && used > allowed()) throw new SizeError(name, used, allowed(), true)
  return value
}

/** The size of the state before the event. A state may stay that large, so that it can be shrunk step by step after a limit was lowered. */
function formerSize({ event: { type, incoming, siblings }, state }: Invocation): number {
  if (type === 'put') return 0
  const versions = type === 'merge' && siblings !== undefined && isArray(siblings) ? siblings : []
  const states = [
    state,
    type === 'upgrade' ? incoming : undefined,
    ...versions.map((version) => (isPlainObject(version) ? version.state : undefined))
  ]
  return Math.max(...states.map((former) => encodedSize(former ?? null)))
}

/** A get may return a full state with something around it, such as `{ items: this.items, count }`. */
function replySize({ event, state = null }: Invocation): number {
  return event.type === 'get' ? 2 * encodedSize(state) : 0
}

/** An action as it leaves the heap: comet.replyAll() names several capabilities. */
type RawAction = Action | (Omit<Action & { type: 'reply' }, 'capability'> & { capability: readonly string[] })

function splitAction(action: RawAction): Action | Action[] {
  if (action.type !== 'reply' || typeof action.capability === 'string') return action as Action
  return action.capability.map((capability) => ({ ...action, capability }))
}

/** The host calls of a suspended handler. @throws ValueError, SizeError */
export function calls(frame: Uint8Array, { stateBytes }: Limits): Call[] {
  const message = openMessage(frame)
  const reader = new ValueReader(message)
  return Array.from({ length: message.length }, (_, index) => {
    const name = `call ${index + 1}`
    const call = reader.next(name, stateBytes + CALL_BYTES) as PlainObject
    const used = encodedSize(call.value ?? call.payload ?? null)
    if (used > stateBytes) throw new SizeError(name, used, stateBytes, true)
    return call as unknown as Call
  })
}

/** What a call may take besides its value: a key, and the ids of nodes. */
const CALL_BYTES = 8_192

/** A failed outcome, with the places of the code's source map, or else with the caller's file name in place of the default module name. */
export function failure({ error, usage }: MachineReply & { ok: false }, { name, code }: Invocation): Failed {
  const map = error.line === undefined ? undefined : SourceMap.of(code)
  if (map !== undefined) return { ok: false, error: atOrigin(error, map), usage }
  if (name === undefined) return { ok: false, error, usage }
  const named = (text: string) => text.replaceAll(MODULE_NAME, name)
  const { message, stack } = error
  return {
    ok: false,
    error: { ...error, message: named(message), ...(stack === undefined ? {} : { stack: named(stack) }) },
    usage
  }
}

function atOrigin({ line, column, ...error }: InvocationError, map: SourceMap): InvocationError {
  const { stack = '' } = error
  const origin = map.firstIn(stack)
  const place =
    origin === undefined ? '' : `, ${error.limit === undefined ? 'at' : 'near'} ${showOrigin(origin)}`
  const message = error.message
    .replace(`, at line ${line}, column ${column}`, '')
    .replace(`, near ${MODULE_NAME}:${line}:${column}`, '')
  return { ...error, message: map.translate(message) + place, stack: map.translate(stack), ...origin }
}

/** A handler may log the stack of an error that it has caught. */
function withOrigins(action: Action, { code }: Invocation): Action {
  if (action.type !== 'log' || !action.text.includes(MODULE_NAME)) return action
  return {
    ...action,
    text: SourceMap.of(code)?.translate(action.text).slice(0, MAX_TEXT).toWellFormed() ?? action.text
  }
}

export function lost(): Failed {
  return { ok: false, error: chainLost(), usage: NO_USAGE }
}

/** The outcome for a ValueError or SizeError. @throws `error` itself if it is neither */
export function rejected(error: unknown, usage = NO_USAGE, event?: EventType): Failed {
  const handler = event === undefined ? {} : { handler: handlerName(event) }
  if (error instanceof ValueError) {
    return { ok: false, error: { code: 'VALUE_INVALID', message: error.message, ...handler }, usage }
  }
  if (error instanceof SizeError) {
    const { message, used, allowed } = error
    return {
      ok: false,
      error: { code: 'STATE_TOO_LARGE', message, ...handler, limit: 'stateBytes', used, allowed },
      usage
    }
  }
  throw error
}

const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }
