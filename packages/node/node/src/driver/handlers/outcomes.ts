// Translates the result of a handler from the sandbox's form to that of the node's state machines
// (the cores): encoded values, timers in milliseconds, and failures with details. Unchanged states
// keep the bytes that they had.

import type { Millis, Mutable } from '@halley/basics'
import type { RowTransaction } from '@halley/class-model'
import {
  durationMs,
  type EncodedValue,
  encodeValue,
  type Failure,
  isDeclaration,
  isWritten,
  ModelError,
  PLAIN_VALUE_BYTES,
  type Usage,
  VALUE_BYTES,
  withinSize
} from '@halley/model'
import type { Invocation, LateReply, Outcome, Succeeded, TimerAction } from '@halley/objects'
import { sendsOf } from '@halley/order'
import type { Action, Failed, Finished, Stored } from '@halley/sandbox'

/** The outcome with encoded values, or a failure if one cannot be encoded. */
export function outcomeOf(outcome: Finished | Stored | Failed, invocation: Invocation): Outcome {
  const usage = usageOf(outcome.usage)
  const { microseconds: micros, loading } = outcome.usage
  let translated: Mutable<Outcome>
  try {
    translated = outcome.ok
      ? encodeSuccess(outcome, usage, invocation)
      : {
          ok: false,
          failure: failureOf({ ...outcome.error, ...longRunOf(outcome, invocation) }),
          usage
        }
  } catch (error) {
    translated = refused(error, usage)
  }
  translated.micros = micros
  if (loading !== undefined) translated.loading = loading
  return translated
}

/**
 * Adds the steps of a long run of deployed code to its failure. A failed response has no usage, but
 * the gateway that charges a visitor for the run may be at another node. The steps are rounded down
 * to a power of two, because exact numbers would be a side channel.
 */
function longRunOf({ usage }: Failed, { isDeployed }: Invocation): { steps?: number } {
  const steps = usage.steps + (usage.loading ?? 0)
  return isDeployed && steps >= LONG_RUN_STEPS ? { steps: 2 ** Math.floor(Math.log2(steps)) } : {}
}

const LONG_RUN_STEPS = 2 ** 20

/**
 * The outcome with what its handler did with rows, or a failure if the object has no room for them.
 */
export function withRows(outcome: Outcome, transaction: RowTransaction | undefined): Outcome {
  if (transaction === undefined) return outcome
  const rows = transaction.usage
  if (!outcome.ok) return { ...outcome, rows }
  const { failure, changes: attached, broadcasts } = transaction
  return failure === undefined
    ? { ...outcome, rows, attached, ...(broadcasts && { broadcasts }) }
    : { ok: false, failure, usage: outcome.usage, rows }
}

function encodeSuccess(outcome: Finished | Stored, usage: Usage, given: Invocation): Succeeded {
  // The sandbox has checked the node's limits. The reply to a write travels in a field with a fixed
  // limit, which the node's limits do not raise.
  const replyBytes = given.event === 'get' ? PLAIN_VALUE_BYTES : VALUE_BYTES
  const { decision, stateChanged, localChanged, handlers, actions } = outcome
  // A `Stored` outcome has its state encoded already. Otherwise an unchanged state keeps the bytes
  // that it came with, and only a new one is encoded here.
  const success: Mutable<Succeeded> = {
    ok: true,
    decision,
    state:
      'stored' in outcome
        ? outcome.stored
        : ((stateChanged ? undefined : given.state) ??
          encodeValue(outcome.state, 'the state', PLAIN_VALUE_BYTES)),
    stateChanged,
    local: localChanged
      ? encodeValue(outcome.local, 'the local state', PLAIN_VALUE_BYTES)
      : (given.local ?? EMPTY_LOCAL),
    localChanged,
    deleteSelf: actions.length > 0 && actions.some(({ type }) => type === 'deleteSelf'),
    handlers,
    usage
  }
  if ('cacheStamp' in outcome && outcome.cacheStamp !== undefined)
    success.cacheStamp = outcome.cacheStamp
  if (outcome.hasReadClock) success.hasReadClock = true
  const storedReply = 'storedReply' in outcome ? outcome.storedReply : undefined
  if (storedReply !== undefined) success.reply = withinSize(storedReply, 'the reply', replyBytes)
  else if (outcome.reply !== undefined)
    success.reply = encodeValue(outcome.reply, 'the reply', replyBytes)
  return actions.length === 0
    ? success
    : Object.assign(
        success,
        repliesOf(actions),
        timersOf(actions),
        sendsOf(actions),
        crdtPartsOf(actions)
      )
}

/**
 * What the sandbox reports about `crdt` fields: the types that the code declares, or the fields
 * that the handler has written. A write of such a field changes the stored state, even if the field
 * keeps its value.
 */
function crdtPartsOf(actions: readonly Action[]): Partial<Succeeded> {
  const { declaration, missingType, written, isDefault } =
    actions.findLast((action) => action.type === 'crdt') ?? {}
  if (isDefault === true) return { isDefaultMerge: true }
  if (declaration !== undefined) {
    if (!isDeclaration(declaration))
      throw new ModelError('VALUE_INVALID', 'the crdt types are nested too deeply')
    if (typeof missingType !== 'string') return { declaration }
    const message = missingType.slice(0, MAX_ERROR_CHARACTERS).toWellFormed()
    return { declaration, missingType: { code: 'CODE_INVALID', message } }
  }
  return isWritten(written) ? { written, stateChanged: true } : {}
}

/** The `local` of a handler that was given none. */
const EMPTY_LOCAL = encodeValue({})

/** The later replies (`comet.reply`) that the handler has sent, encoded. */
function repliesOf(actions: readonly Action[]): { replies?: readonly LateReply[] } {
  // With comet.replyAll, many replies have the same data, which is encoded once.
  const encoded = new Map<unknown, EncodedValue>()
  const replies: LateReply[] = []
  let used = 0
  for (const action of actions) {
    if (action.type !== 'reply') continue
    const data = encoded.get(action.data) ?? encodeValue(action.data, 'the data of comet.reply')
    encoded.set(action.data, data)
    replies.push({ capability: action.capability, data })
    used += data.length
  }
  if (used <= REPLIES_BYTES) return replies.length === 0 ? {} : { replies }
  const message = `the replies to ${replies.length} callers take ${used} bytes together; at most ${REPLIES_BYTES} are allowed`
  throw new ModelError('VALUE_TOO_LARGE', message)
}

/**
 * Total size of an event's replies: 10 KB for each of a thousand callers. That is an object's
 * budget for a minute.
 */
const REPLIES_BYTES = 10_000_000

export function usageOf({ instructions, steps, memory }: Usage): Usage {
  return { instructions, steps, memory }
}

/**
 * The texts of an error come from the handler. They are cut so that they fit into a failure on the
 * wire.
 */
const MAX_ERROR_CHARACTERS = 2_000

function failureOf({ code, message, ...rest }: Failed['error']): Failure {
  const details: Record<string, string | number> = {}
  for (const [name, value] of Object.entries(rest)) {
    if (typeof value === 'string') details[name] = value.slice(0, MAX_ERROR_CHARACTERS)
    else if (typeof value === 'number') details[name] = value
  }
  return { code, message: message.slice(0, MAX_ERROR_CHARACTERS), details }
}

/**
 * The outcome of an invocation that failed with this error.
 * @throws `error` itself if it is not a ModelError
 */
export function refused(error: unknown, usage: Usage): Outcome {
  if (!(error instanceof ModelError)) throw error
  return { ok: false, failure: { code: error.code, message: error.message }, usage }
}

type TimerCall = Extract<Action, { type: 'setTimer' | 'clearTimer' }>

/**
 * The timers that the handler has set and cleared, if any.
 * @throws ModelError TIMER_INVALID, DURATION_INVALID
 */
export function timersOf(actions: readonly Action[]): { timers?: readonly TimerAction[] } {
  const asked = actions.filter(
    (action): action is TimerCall => action.type === 'setTimer' || action.type === 'clearTimer'
  )
  return asked.length === 0 ? {} : { timers: asked.map(timerAction) }
}

function timerAction(call: TimerCall): TimerAction {
  const { name } = call
  if (call.type === 'clearTimer') return { type: 'clear', name }
  const { after, at, every, on = 'primary' } = call
  if (after !== undefined && at !== undefined)
    throw invalid(
      name,
      'has both after and at; the first tick comes either after a delay or at a point in time'
    )
  if (after === undefined && at === undefined && every === undefined)
    throw invalid(name, 'has no time; give after, at or every')
  const moment = Math.round(Number(at ?? 0))
  if (typeof at === 'string' || !(Number.isSafeInteger(moment) && moment >= 0))
    throw invalid(name, `is set at ${String(at)}; a moment is a number of milliseconds since 1970`)
  return {
    type: 'set',
    name,
    ...(after === undefined ? {} : { after: delay(after) }),
    ...(at === undefined ? {} : { at: moment }),
    ...(every === undefined ? {} : { every: durationMs(every) }),
    on
  }
}

/** Unlike an interval, the time until the first tick may be 0. */
function delay(time: number | string): Millis {
  return time === 0 || (typeof time === 'string' && ZERO_DURATION.test(time)) ? 0 : durationMs(time)
}

const ZERO_DURATION = /^\s*0+(\.0+)?\s*[a-z]*\s*$/i

function invalid(name: string, what: string): ModelError {
  return new ModelError('TIMER_INVALID', `the timer "${name}" ${what}`)
}
