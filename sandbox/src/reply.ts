// Decodes the result of a handler run (machine/outcome.ts) into the outcome that the sandbox's
// caller gets (contract.ts), and enforces the size limits. The counterpart of request.ts.
//
// The result's `frame` is one buffer of encoded arrays, called messages. Each but the third has its
// length in front, in 4 bytes (machine/frame.ts):
//   [state] · [local, reply, actions, data of comet.answer] · [copy…]
// A copy is the data of an action, as it was when the handler passed it (`Copies` below). The frame
// is undefined if no handler ran and nothing changed.

import type { Mutable } from '@halley/basics'
import { decodeValue, ModelError, WARNING_PREFIX } from '@halley/model'
import type { Action, Batch, Call, Failed, Finished, Invocation } from './contract.ts'
import { type Limits, MAXIMAL_LIMITS } from './limits.ts'
import { MAX_TEXT } from './machine/bootstrap.ts'
import { NO_USAGE } from './machine/failures.ts'
import { endOfMessage, messageAt, NO_BYTES, splitMessages } from './machine/frame.ts'
import { handlerName } from './machine/handlers.ts'
import type {
  Decision,
  EventType,
  InvocationError,
  MachineReply,
  MachineRequest
} from './machine/outcome.ts'
import { MODULE_NAME, SourceMap, showOrigin } from './source-map.ts'
import type { itemToCbor } from './translation/to-cbor.ts'
import { Cursor } from './values/cursor.ts'
import { ValueReader } from './values/decode.ts'
import { TAG, VERSION } from './values/format.ts'
import { outline } from './values/outline.ts'
import { encodedSize } from './values/size.ts'
import {
  isArray,
  isPlainObject,
  type PlainObject,
  SizeError,
  type Value,
  ValueError
} from './values/value.ts'

type Asked = Invocation & Pick<Batch, 'boxesKeys'>

/** The reply for a handler that has not failed. */
type Done = MachineReply & { ok: true }

/**
 * Passes a finished handler's remaining row writes to the caller's `Rows`. Writes are buffered, so
 * those after the handler's last read arrive with its reply. Returns a failure if `Rows` threw.
 */
export function lastRows(reply: Done, { rows }: MachineRequest): Failed | undefined {
  const answer = reply.rows && rows?.(reply.rows)
  if (answer === undefined || !('fault' in answer)) return undefined
  return { ok: false, error: { code: 'SANDBOX_FAULT', message: answer.fault }, usage: reply.usage }
}

/**
 * The outcome of a handler that has failed or finished. For a finished handler, it first applies
 * the remaining row writes.
 */
export function outcomeOf(
  reply: MachineReply,
  invocation: Invocation,
  request: MachineRequest
): Finished | Failed {
  if (!reply.ok) return failure(reply, invocation)
  try {
    const fault = lastRows(reply, request)
    if (fault !== undefined) return fault
    const state = stateOf(reply, invocation, request.limits)
    return Object.assign(effectsOf(reply, invocation, request.limits), { state })
  } catch (error) {
    return undecodable(error, reply, invocation)
  }
}

/**
 * The state after a finished handler.
 * @throws ValueError, SizeError
 */
export function stateOf({ frame, stateChanged }: Done, invocation: Asked, limits: Limits): Value {
  if (frame === undefined || !stateChanged) return invocation.state ?? {}
  const reader = new ValueReader(splitMessages(frame).first, invocation.boxesKeys)
  return within(reader, 'the state', limits.stateBytes, formerSize, invocation)!
}

/**
 * The outcome of a finished handler, apart from its state.
 * @param translate given if the caller takes a large reply in CBOR, as `storedReply`
 * @throws ValueError, SizeError
 */
export function effectsOf(
  done: Done,
  invocation: Asked,
  limits: Limits,
  translate?: typeof itemToCbor
): Effects {
  const { decision, stateChanged, localChanged, repeatable, hasReadClock, handlers, usage, frame } =
    done
  const effects: Effects = {
    ok: true,
    decision: decision as Decision,
    stateChanged,
    local: (invocation.local ?? NO_LOCAL) as PlainObject,
    localChanged,
    reply: undefined,
    actions: [],
    repeatable,
    handlers,
    usage
  }
  if (done.ignoresCaller) effects.ignoresCaller = true
  if (hasReadClock) effects.hasReadClock = true
  const { type } = invocation.event
  if (frame === undefined) {
    // An object without `onGet` answers a read with its state.
    if (type === 'get') effects.reply = invocation.state ?? {}
    return effects
  }
  // A timer or a refused event has no reply.
  const isAnswered = decision !== 'refuse' && type !== 'timer'
  const scalar = localChanged ? NOT_SCALAR : scalarReplyIn(frame, limits)
  if (scalar === NOT_SCALAR)
    return withOutput(effects, frame, invocation, limits, isAnswered, translate)
  if (isAnswered) effects.reply = scalar
  return effects
}

type Effects = Mutable<Omit<Finished, 'state'>>

const NO_LOCAL = Object.freeze({})

const NOT_SCALAR = Symbol('not scalar')

/**
 * How the frame's second message begins in the simplest case (values/format.ts):
 *
 *   VERSION
 *   0               the table of property names is empty
 *   TAG.array, 3    three items follow: `local`, the reply and the actions
 *   TAG.object, 0   the first of them, `local`, has no properties
 */
const WITHOUT_LOCAL = [VERSION, 0, TAG.array, 3, TAG.object, 0]

/**
 * A fast path: most handlers return only a short primitive, without `local` or actions. Reading
 * that needs no `ValueReader`.
 */
function scalarReplyIn(
  frame: Uint8Array,
  { stateBytes }: Limits
): Value | undefined | typeof NOT_SCALAR {
  const secondAt = endOfMessage(frame, 0)
  // The fast path does not measure the reply, so it takes only one that is surely within the limit.
  // In CBOR, where the limit applies, a primitive takes at most twice its bytes here, as Latin-1
  // text does in UTF-8. So a factor of ten is ample. The frame must also have no copies, and end
  // with undefined for the actions.
  const isShort = 10 * (frame.length - secondAt) <= stateBytes
  if (!isShort || endOfMessage(frame, secondAt) !== frame.length || frame.at(-1) !== TAG.undefined)
    return NOT_SCALAR
  const cursor = new Cursor(frame, secondAt + 4)
  for (const byte of WITHOUT_LOCAL) if (cursor.byte() !== byte) return NOT_SCALAR
  const reply = scalarAt(cursor)
  return cursor.at === frame.length - 1 ? reply : NOT_SCALAR
}

/** The machine has checked that a text is well-formed. */
function scalarAt(cursor: Cursor): Value | undefined | typeof NOT_SCALAR {
  switch (cursor.byte()) {
    case TAG.undefined:
      return undefined
    case TAG.null:
      return null
    case TAG.false:
      return false
    case TAG.true:
      return true
    case TAG.integer:
      return cursor.integer()
    case TAG.text:
      return cursor.text()
    default:
      return NOT_SCALAR
  }
}

/**
 * Adds the items of the frame's second message, which must be read in order: `local`, the reply,
 * the actions, and any data of `comet.answer`.
 */
function withOutput(
  effects: Effects,
  frame: Uint8Array,
  invocation: Asked,
  { stateBytes }: Limits,
  isAnswered: boolean,
  translate: typeof itemToCbor | undefined
): Effects {
  const secondAt = endOfMessage(frame, 0)
  const copiesAt = endOfMessage(frame, secondAt)
  const second = messageAt(frame, secondAt)
  const reader = new ValueReader(second, invocation.boxesKeys)
  const copies =
    copiesAt === frame.length
      ? NO_COPIES
      : new Copies(frame.subarray(copiesAt), invocation.boxesKeys)
  const local = within(reader, 'local', stateBytes, localSize, invocation) as PlainObject
  const readReply = (from: ValueReader) =>
    within(from, 'the reply', stateBytes, replySize, invocation)
  const hasAnswerData = reader.length > 3
  const mayBeLarge = second.length > SMALL_MESSAGE_BYTES
  // A large reply is converted straight to CBOR (`storedReply`), which saves building its parts as
  // JavaScript values: there may be a million. `isTranslated` only says that this is worth trying.
  // In three cases there is no `storedReply` and no new `position`, and the reader decodes the
  // reply: it is not worth trying, the caller has passed no `translate`, or `translate` has given
  // up on a reply that is unusual or too large (translation/to-cbor.ts).
  const isTranslated = isAnswered && mayBeLarge && !hasAnswerData
  const [storedReply, position] =
    (isTranslated && translate?.(second, reader.position, stateBytes)) || []
  if (position !== undefined) reader.position = position
  let answer = storedReply === undefined ? readReply(reader) : undefined
  const raw = reader.next('the actions', ACTION_BYTES) as unknown as RawAction[] | undefined
  const actions =
    raw === undefined ? [] : withData(raw, copies, ACTION_BYTES - reader.spent, invocation.code)
  for (const warning of copies.warnings)
    actions.push({ type: 'log', text: WARNING_PREFIX + warning })
  // The data of `comet.answer` replaces what the handler has returned.
  if (hasAnswerData) answer = copies.resolve(readReply(reader), readReply)
  if (effects.localChanged) effects.local = local
  if (isAnswered) effects.reply = answer
  effects.actions =
    effects.decision === 'refuse' ? actions.filter(({ type }) => type === 'log') : actions
  if (storedReply === undefined) return effects
  // `reply` is decoded from the CBOR only if the caller reads it.
  const get = () => decodeValue(storedReply, 'the reply', storedReply.length)
  return Object.defineProperties(effects, {
    reply: { get },
    storedReply: { value: storedReply, enumerable: true }
  })
}

const ACTION_BYTES = 1_000_000

/** Up to this length, building a reply and encoding it is as fast as converting it to CBOR. */
const SMALL_MESSAGE_BYTES = 256

/**
 * Reads the next item, which may take `limit` bytes, or as many as `granted` returns if that is
 * more.
 *
 * @throws ValueError, SizeError
 */
function within(
  reader: ValueReader,
  name: string,
  limit: number,
  granted: (invocation: Invocation) => number,
  invocation: Invocation
): Value | undefined {
  const allowed = () => Math.max(limit, Math.min(granted(invocation), MAXIMAL_LIMITS.stateBytes))
  const value = reader.next(name, limit, allowed)
  // A small value need not be measured, because its size in CBOR is at most ten times the reader's
  // estimate (`spent`). The worst case is a float under an empty property name: the reader counts 1
  // byte, and CBOR takes 1 for the name and 9 for the float.
  if (value === undefined || 10 * reader.spent <= limit) return value
  const used = encodedSize(value)
  if (used > limit && used > allowed()) throw new SizeError(name, used, allowed(), true)
  return value
}

/**
 * The size of the state before the event. A state may stay that large, so that it can be shrunk
 * step by step after a limit was lowered.
 */
function formerSize({ event: { type, incoming, siblings }, state }: Invocation): number {
  if (type === 'put') return 0
  const versions = type === 'merge' && siblings !== undefined && isArray(siblings) ? siblings : []
  const states = [
    type === 'upgrade' ? incoming : state,
    ...versions.map((version) => (isPlainObject(version) ? version.state : undefined))
  ]
  return Math.max(...states.map((former) => encodedSize(former ?? null)))
}

/** The size of `local` before the event, which it may keep. */
function localSize({ local = {} }: Invocation): number {
  return encodedSize(local)
}

/**
 * The size that a reply may have even above the limit. A get may return a full state with something
 * around it, such as `{ items: this.items, count }`.
 */
function replySize({ event, state = null }: Invocation): number {
  return event.type === 'get' ? 2 * encodedSize(state) : 0
}

/**
 * When a handler passes data to an action or a call, the machine copies the data at once
 * (machine/journal.ts). This class decodes these copies, and the warnings that follow them.
 */
class Copies {
  readonly warnings: string[] = []
  readonly #messages: Uint8Array[] = []
  readonly #boxesKeys: boolean

  constructor(bytes: Uint8Array, boxesKeys = false) {
    this.#boxesKeys = boxesKeys
    if (bytes.length === 0) return
    const reader = new ValueReader(bytes)
    for (let left = reader.length; left > 0; left--) {
      const item = reader.next('a copy') as Uint8Array | string
      if (typeof item === 'string') this.warnings.push(item)
      else this.#messages.push(item)
    }
  }

  /** @param data a primitive, or `[the index of a copy]` */
  resolve(
    data: Value | undefined,
    read: (copy: ValueReader) => Value | undefined
  ): Value | undefined {
    if (data === undefined || !isArray(data)) return data
    return read(new ValueReader(this.#messages[data[0] as number]!, this.#boxesKeys))
  }
}

const NO_COPIES = new Copies(NO_BYTES)

/**
 * An action as it leaves the heap: its data is in copies, an argument may be absent, and
 * comet.replyAll() names several capabilities.
 */
type RawAction =
  | Exclude<Action, { type: 'reply' | 'send' }>
  | (Omit<Action & { type: 'send' }, 'args'> & { args: readonly { value?: Value }[] })
  | (Omit<Action & { type: 'reply' }, 'capability'> & { capability: string | readonly string[] })

/**
 * Replaces the references to copies in the actions by their data, and maps the positions in log
 * lines to the author's files.
 * @param room the bytes that all the data may take together
 */
function withData(
  actions: readonly RawAction[],
  copies: Copies,
  room: number,
  code: string
): Action[] {
  let left = room
  const resolve = (data: Value | undefined, name: string) =>
    copies.resolve(data, (reader) => {
      try {
        return reader.next(name, left)
      } catch (error) {
        throw error instanceof SizeError
          ? new SizeError('the actions', ACTION_BYTES, ACTION_BYTES)
          : error
      } finally {
        left -= reader.spent
      }
    })
  const optionsOf = ({ options }: { options?: Value }, of: string) =>
    options === undefined ? {} : { options: resolve(options, `${of}: options`)! }
  return actions.flatMap((action): Action | Action[] => {
    switch (action.type) {
      case 'send': {
        const name = `the message ${action.method}`
        const args = action.args.map(
          ({ value }, index) => resolve(value, `${name}: arguments[${index}]`) ?? null
        )
        const undefinedAt = action.args.flatMap(({ value }, index) =>
          value === undefined ? index : []
        )
        return {
          ...action,
          args,
          ...(undefinedAt.length > 0 && { undefinedAt }),
          ...optionsOf(action, name)
        }
      }
      case 'log':
        return { ...action, text: translated(action.text, code) }
      case 'webhook':
        return { ...action, ...optionsOf(action, `the webhook ${action.to}`) }
      case 'request':
      case 'abort': {
        // machine/journal.ts limits the total size of an event's bodies, and the sandbox's caller
        // limits each body.
        const read = (reader: ValueReader) => reader.next('the body', MAXIMAL_LIMITS.stateBytes)
        const body =
          action.body &&
          [action.body].flat().map((piece) => copies.resolve(piece as Value, read) ?? null)
        return { ...action, ...optionsOf(action, 'the request'), ...(body && { body }) }
      }
      case 'reply': {
        const data = resolve(action.data, 'the data of comet.reply()') ?? null
        return [action.capability].flat().map((capability) => ({ ...action, capability, data }))
      }
      default:
        return action
    }
  })
}

/**
 * The host calls of a suspended handler.
 * @throws ValueError, SizeError
 */
export function calls(frame: Uint8Array, { stateBytes }: Limits): Call[] {
  const { first, second } = splitMessages(frame)
  const reader = new ValueReader(first)
  const copies = new Copies(second)
  return Array.from({ length: reader.length }, (_, index) => {
    const name = `call ${index + 1}`
    const read = (from: ValueReader) => from.next(name, stateBytes + CALL_BYTES)
    const call = read(reader) as PlainObject
    const field = call.type === 'put' ? 'value' : 'payload'
    const data = copies.resolve(call[field], read)
    const used = encodedSize(data ?? null)
    if (used > stateBytes) throw new SizeError(name, used, stateBytes, true)
    return (data === undefined ? call : { ...call, [field]: data }) as unknown as Call
  })
}

/** What a call may take besides its value: a key, and the ids of nodes. */
const CALL_BYTES = 8_192

/**
 * A failed outcome, with the places of the code's source map, or else with the caller's file name
 * in place of the default module name.
 */
export function failure(
  { error: { logs = [], ...error }, usage }: MachineReply & { ok: false },
  invocation: Invocation
): Failed {
  return withLogs({ ok: false, error: placed(error, invocation), usage }, logs, invocation)
}

/**
 * The failed outcome of a handler that has finished, but whose output cannot be decoded. It keeps
 * the lines that the handler has logged, which are among the actions.
 * @throws `error` itself as `rejected` does
 */
export function undecodable(
  error: unknown,
  { decision, frame, usage }: Done,
  invocation: Invocation
): Failed {
  const failed = rejected(error, usage, invocation.event.type)
  if (decision === 'wait' || frame === undefined) return failed
  // `local` or the reply may be what cannot be decoded, so the reader skips to the message's third
  // item, the actions. That is safe because these never refer back to an object in the skipped
  // items: the handler's own data is in the copies.
  const bytes = splitMessages(splitMessages(frame).second).first
  // A reader normally refuses a message in which any property name has half a surrogate pair. Such
  // a name may be the very fault, so `String` is passed as the check, and accepts every name.
  const reader = new ValueReader(bytes, false, String)
  reader.position = { ...reader.position, at: outline(bytes)!.items[2]!.start }
  const actions = (reader.next('the actions') ?? []) as unknown as RawAction[]
  const logs = actions.flatMap((action) => (action.type === 'log' ? action.text : []))
  return withLogs(failed, logs, invocation)
}

function withLogs(failed: Failed, logs: readonly string[], { code }: Invocation): Failed {
  return logs.length === 0
    ? failed
    : { ...failed, logs: logs.map((line) => translated(line, code)) }
}

/** Makes the error's positions refer to the author's files, or else to the invocation's `name`. */
function placed(error: InvocationError, { name, code }: Invocation): InvocationError {
  const map = error.line !== undefined || error.stack ? SourceMap.of(code) : undefined
  if (map !== undefined) return atOrigin(error, map)
  if (name === undefined) return error
  const named = (text: string) => text.replaceAll(MODULE_NAME, name)
  const { message, stack } = error
  return {
    ...error,
    message: named(message),
    ...(stack === undefined ? {} : { stack: named(stack) })
  }
}

/**
 * Maps the positions in an error to the author's files, by the source map. The message then ends
 * with the first such position.
 */
function atOrigin({ line, column, ...error }: InvocationError, map: SourceMap): InvocationError {
  const { stack = '' } = error
  const origin = map.firstIn(stack)
  const place =
    origin === undefined
      ? ''
      : `, ${error.limit === undefined ? 'at' : 'near'} ${showOrigin(origin)}`
  // A package that fails while it starts may have no line of the author's in its stack.
  const library = error.code === 'CODE_INVALID' ? map.packageIn(stack) : undefined
  const within = library === undefined ? '' : `, in the package ${library}`
  const message = error.message
    .replace(`, at line ${line}, column ${column}`, '')
    .replace(`, near ${MODULE_NAME}:${line}:${column}`, '')
  return {
    ...error,
    message: map.translate(message) + within + place,
    stack: map.translate(stack),
    ...origin
  }
}

/**
 * Maps the positions in a log line to the author's files, because a handler may log the stack of an
 * error that it has caught.
 */
function translated(line: string, code: string): string {
  if (!line.includes(MODULE_NAME)) return line
  return SourceMap.of(code)?.translate(line).slice(0, MAX_TEXT).toWellFormed() ?? line
}

/**
 * The outcome for a ValueError, a SizeError, or an error of the model's codec.
 * @throws `error` itself if it is none of these
 */
export function rejected(error: unknown, usage = NO_USAGE, event?: EventType): Failed {
  const handler = event === undefined ? {} : { handler: handlerName(event) }
  const failed = (error: InvocationError): Failed => ({ ok: false, error, usage })
  if (error instanceof ValueError)
    return failed({ code: 'VALUE_INVALID', message: error.message, ...handler })
  if (error instanceof SizeError) {
    const { message, used, allowed } = error
    return failed({
      code: 'STATE_TOO_LARGE',
      message,
      ...handler,
      limit: 'stateBytes',
      used,
      allowed
    })
  }
  if (!(error instanceof ModelError)) throw error
  const code = error.code === 'VALUE_TOO_LARGE' ? error.code : 'VALUE_INVALID'
  return failed({ code, message: error.message })
}
