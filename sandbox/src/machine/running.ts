// Runs the interpreter's pending promise jobs, and converts thrown values into errors with a
// message and a source position.

import { MODULE_NAME } from '../source-map.ts'
import { ValueReader } from '../values/decode.ts'
import { MAX_TEXT } from './bootstrap.ts'
import { AttemptEnded, ClockForbidden, HeapFull, InterpreterFault } from './instance.ts'
import { call, type Interpreter, type Pointer, serialise, thrownBy } from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import type { InvocationError } from './outcome.ts'

export type Settled =
  { readonly state: 'returned' | 'thrown'; readonly value: Pointer } | { readonly state: 'pending' }

/** Drains the job queue, unless `keepsJobs`. If `result` is a promise, returns how it settled. */
export function settle(interpreter: Interpreter, result: Pointer, keepsJobs = false): Settled {
  const { instance, context, runtime } = interpreter
  const { native } = instance
  const thrown = thrownBy(interpreter, result)
  if (thrown !== 0) return { state: 'thrown', value: thrown }
  while (!keepsJobs && native.isJobPending(runtime) !== 0)
    native.runJobs(runtime, -1, interpreter.argumentsAt)
  switch (native.promiseState(context, result)) {
    case PROMISE.pending:
      return { state: 'pending' }
    case PROMISE.fulfilled:
      return { state: 'returned', value: native.promiseResult(context, result) }
    case PROMISE.rejected:
      return { state: 'thrown', value: native.promiseResult(context, result) }
    default:
      return { state: 'returned', value: result }
  }
}

const PROMISE = { pending: 0, fulfilled: 1, rejected: 2 } as const

export interface Description {
  readonly name: string
  readonly message: string
  readonly stack: string
  /** The error's `code` if it matches CODE, as the errors of failed host calls do. Otherwise ''. */
  readonly code: string
}

/**
 * Describes a thrown value. The strings are built inside the interpreter, under the current budget.
 */
export function describe(interpreter: Interpreter, thrown: Pointer): Description {
  const found = textsFrom(interpreter, interpreter.bootstrap.describe, [thrown])
  const [name = '', message = UNREADABLE, stack = '', code = ''] = found
  return {
    name,
    message: name === '' && message === '' ? UNREADABLE : message,
    stack: ownLines(stack),
    code: CODE.test(code) ? code : ''
  }
}

/** The object controls the code, so only a form that is safe in messages and tables is accepted. */
const CODE = /^[A-Z][A-Z0-9_]{0,63}$/

const UNREADABLE = 'something that could not be described'

/**
 * The stack trace at the moment a budget ran out. The frames are still on the C stack, so the
 * interpreter can be called once more. Its heap may be inconsistent, so any failure just means that
 * there is no trace.
 *
 * @param atProgramCounter whether the instructions ran out. The meter `programCounter` then has the
 *   exact position
 */
export function stackAtTrap(interpreter: Interpreter, atProgramCounter: boolean): string {
  const { instance, runtime, bootstrap, heap } = interpreter
  const frame = heap.word(runtime + CURRENT_FRAME)
  if (atProgramCounter && frame !== 0) {
    // The frame's program counter points past the current instruction, and the interpreter only
    // updates it on a call.
    instance.setWord(frame + FRAME_PROGRAM_COUNTER, instance.meters.programCounter.value + 1)
  }
  const [stack = ''] = textsFrom(interpreter, bootstrap.stackAtTrap, [])
  return ownLines(stack)
}

// Offsets in this build of the runtime's current frame, and of the frame's program counter.
const CURRENT_FRAME = 148
const FRAME_PROGRAM_COUNTER = 28

// Calls a bootstrap function that returns strings. The heap is restored before anything else runs,
// so it is harmless if the budget runs out here, or if the interpreter crashes on its own
// inconsistent state.
function textsFrom(
  interpreter: Interpreter,
  target: Pointer,
  operands: readonly Pointer[]
): string[] {
  try {
    return readTexts(interpreter, call(interpreter, target, operands))
  } catch (stopped) {
    // A trial run in the caller's thread has a smaller budget, and must not give a poorer
    // description than a worker would. So it rethrows.
    if (isCausedByProgram(stopped) && !interpreter.instance.host.attempted) return []
    throw stopped
  }
}

/** Whether an object's code can cause this exception, as opposed to a bug in the sandbox. */
export function isCausedByProgram(stopped: unknown): boolean {
  return PROGRAM_FAULTS.some((kind) => stopped instanceof kind)
}

const PROGRAM_FAULTS = [
  WebAssembly.RuntimeError,
  RangeError,
  InterpreterFault,
  ClockForbidden,
  AttemptEnded,
  HeapFull
]

/** Removes the frames of the sandbox's own scripts from a stack. */
function ownLines(stack: string): string {
  return stack
    .split('\n')
    .filter((line) => !line.includes('(sandbox'))
    .join('\n')
}

/**
 * Reads an array of strings, truncating each. Returns none if `texts` is an exception, or cannot be
 * serialised.
 */
export function readTexts(interpreter: Interpreter, texts: Pointer): string[] {
  if (thrownBy(interpreter, texts) !== 0) return []
  const bytes = serialise(interpreter, texts)
  if (bytes === undefined) return []
  const reader = new ValueReader(bytes)
  return Array.from({ length: reader.length }, () => reader.text().slice(0, MAX_TEXT))
}

/** The first place in the object's own source that a stack mentions. */
export function position(stack: string): { line: number; column: number } | undefined {
  const start = stack.indexOf(`${MODULE_NAME}:`)
  if (start < 0) return undefined
  const [line, column] = stack
    .slice(start + MODULE_NAME.length + 1, start + MODULE_NAME.length + 24)
    .split(':')
  const place = { line: Number.parseInt(line ?? '', 10), column: Number.parseInt(column ?? '', 10) }
  return Number.isInteger(place.line) && Number.isInteger(place.column) ? place : undefined
}

/** The error of a handler that has thrown `value`, with the source position if it is known. */
export function thrownError(
  interpreter: Interpreter,
  meter: InvocationMeter,
  handler: string,
  value: Pointer,
  how = 'threw'
): InvocationError {
  meter.beginDescription()
  const { name, message: own, stack, code } = describe(interpreter, value)
  const message = own === NO_FETCH ? `${own}; ${FETCH_ADVICE}` : own
  const kind = code === '' ? name : `${name} [${code}]`
  const text = name === '' ? message : `${kind}: ${message}`
  const thrown = code === '' ? {} : { thrown: code }
  return {
    code: 'HANDLER_THREW',
    message: `${handler} ${how} ${text}`,
    handler,
    ...thrown,
    thrownMessage: message,
    stack,
    ...position(stack)
  }
}

// `fetch` stays undefined, and the error gets advice instead. A `fetch` that throws would mislead
// packages that test whether one exists.
const NO_FETCH = "'fetch' is not defined"
const FETCH_ADVICE =
  'a method is a transaction, and cannot wait for a response. Fetch in a workflow (docs/build/workflows.md)'

/**
 * Adds the source position to the error of a handler that exhausted a budget. The meters must be
 * unchanged since the trap.
 */
export function withPosition(
  interpreter: Interpreter,
  meter: InvocationMeter,
  error: InvocationError
): InvocationError {
  if (!LOCATED.has(error.code)) return error
  const exhausted = error.code === 'INSTRUCTIONS_EXCEEDED'
  meter.beginDescription()
  const stack = stackAtTrap(interpreter, exhausted)
  const place = position(stack)
  if (place === undefined) return error
  return {
    ...error,
    // QuickJS records positions only at calls and operators, hence "near".
    message: `${error.message}, near ${MODULE_NAME}:${place.line}:${place.column}`,
    stack,
    ...place
  }
}

const LOCATED: ReadonlySet<InvocationError['code']> = new Set([
  'INSTRUCTIONS_EXCEEDED',
  'STEPS_EXCEEDED',
  'MEMORY_EXCEEDED',
  'STACK_EXCEEDED'
])
