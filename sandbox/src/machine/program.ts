// Loads an object's code: evaluates the module in a fresh heap, splits its default export into data
// and methods, and takes a snapshot of the heap (an image). The result is called a program.
//
// Loading has budgets of its own, so it does not count for the handler. What it used is stored with
// the image and checked against the limits of each invocation. So it does not matter which
// invocation loaded the code.
import { hasWorkflowMarks, isWorkflow } from '@halley/model'
import { DEFAULT_LIMITS, type Limits, MAXIMAL_LIMITS } from '../limits.ts'
import { ValueReader } from '../values/decode.ts'
import { type PlainObject, SizeError, type Value, ValueError } from '../values/value.ts'
import { type Globals, globalsFor, withGlobalCrdt } from '../web/globals.ts'
import { arm, type Budget, disarm, explain, LARGEST_REMAINDER } from './exhaustion.ts'
import { invalidValue } from './failures.ts'
import { CLASS } from './heap.ts'
import { hostFunctions } from './host-functions.ts'
import type { HeapImage, Images } from './image.ts'
import { AttemptEnded, ClockForbidden, type Instance, InterpreterFault } from './instance.ts'
import {
  ask,
  call,
  evaluateModule,
  evaluateOwn,
  type Interpreter,
  type Pointer,
  release,
  serialise,
  thrownBy
} from './interpreter.ts'
import { checkedBytes, STATE } from './losses.ts'
import { type InvocationError, InvocationFailure, type Used } from './outcome.ts'
import { examine } from './problems.ts'
import { describe, position, settle, stackAtTrap } from './running.ts'
import { Variables } from './variables.ts'

export interface Program {
  /** Unique among the programs of one machine. */
  readonly number: number
  readonly image: HeapImage
  readonly sourceBytes: number
  /** The default export's own data properties. */
  readonly data: PlainObject
  /** Why that data cannot be stored, if an instance in it would lose its private fields. */
  readonly lossInData: string | undefined
  /**
   * Detects changes to the author's static fields and module variables. Undefined for a workflow,
   * which may change them, because its replay repeats the changes.
   */
  readonly variables: Variables | undefined
  /** The memory that the program takes in a cache. */
  readonly bytes: number
  /**
   * Whether the program is a class that has asked for the stricter rules of losses.ts and
   * rejections.ts.
   */
  readonly isStrict: boolean
  /**
   * Whether the program is a compiled class. Only the events of a class fail on an unhandled
   * rejection, because stored objects that are no class may rely on its being ignored.
   */
  readonly isClass: boolean
  /** Whether the program is a workflow. */
  readonly isRun: boolean
  /** Only the code of a workflow is kept, for the source map of its stacks. */
  readonly code: string | undefined
  /** Whether it has the full streams library, which needs higher limits (../web/globals.ts). */
  readonly hasStandardStreams: boolean
  /**
   * Whether it is a workflow with calls that the bundler has inserted, which need higher limits
   * (`withRoomForMarks` in ../old-data/marked-limits.ts).
   */
  readonly hasMarks: boolean
  readonly handlers: readonly string[]
  readonly methods: ReadonlyMap<string, Pointer>
  /** What loading took. */
  readonly used: Used & { readonly stack: number }
}

/**
 * Loads the code. If the module fails because `crdt` is not defined, it is loaded again with that
 * global. No other code gets the global, so code that was written before it existed keeps its
 * meaning. Loading is deterministic, so all nodes decide alike.
 * @throws InvocationFailure CODE_INVALID, or an exceeded limit of loading
 */
export function loadProgram(
  interpreter: Interpreter,
  images: Images,
  code: string,
  limits: Limits
): Program {
  const globals = globalsFor(code)
  try {
    return loadWith(globals, interpreter, images, code, limits)
  } catch (failure) {
    if (!(failure instanceof InvocationFailure && failure.message.startsWith(LACKS_CRDT)))
      throw failure
    const first = { ...(failure.used as Used), stack: stackUsed(interpreter, images) }
    const program = loadWith(withGlobalCrdt(globals), interpreter, images, code, limits)
    // `fitsLimits` may accept only limits under which both loads would end as they did here. So the
    // larger usage of the two is recorded.
    return { ...program, used: largerOf(first, program.used) }
  }
}

const LACKS_CRDT = "the code is invalid: ReferenceError: 'crdt' is not defined"

function largerOf(a: Program['used'], b: Program['used']): Program['used'] {
  return {
    instructions: Math.max(a.instructions, b.instructions),
    steps: Math.max(a.steps, b.steps),
    memory: Math.max(a.memory, b.memory),
    stack: Math.max(a.stack, b.stack)
  }
}

function stackUsed({ instance }: Interpreter, images: Images): number {
  return images.resting - (instance.meters.stackLow.value >>> 0)
}

function loadWith(
  globals: Globals,
  interpreter: Interpreter,
  images: Images,
  code: string,
  limits: Limits
): Program {
  const { instance } = interpreter
  const { meters } = instance
  const { hasStandardStreams } = globals
  // Compiling the streams library takes 20 ms, which is too long for an attempt: a short run in the
  // caller's thread. A worker then runs the event instead.
  if (hasStandardStreams && instance.host.attempted) throw new AttemptEnded()
  images.restore(images.base)
  instance.host.handler = undefined
  // New host functions have paid for no Intl formatters yet, so each load pays for its own, as each
  // event does.
  instance.host.compute = hostFunctions(interpreter)
  guardLocales(interpreter, code)
  provideGlobals(interpreter, globals)
  // What the sandbox has installed does not count as the module's memory.
  const floor = meters.memory.value
  meters.memoryPeak.value = floor
  const budget = loadBudget(limits)
  instance.host.clock = undefined
  let adopted: Pointer
  let head: Uint8Array
  let checked: Uint8Array | string
  try {
    arm(instance, budget)
    adopted = evaluateAndAdopt(interpreter, code, globals)
    head = serialiseHead(interpreter, adopted)
    checked = checkedHead(interpreter, adopted, head)
  } catch (stopped) {
    const error = explain(instance, stopped, 'loading the module', budget, floor)
    const used = spent(floor, instance, budget)
    const place = stopped instanceof ClockForbidden ? placeOfTrap(interpreter, budget) : {}
    throw new InvocationFailure({ ...asCodeError(error), ...place }, used)
  }
  const used = { ...spent(floor, instance, budget), stack: stackUsed(interpreter, images) }
  disarm(instance)
  const described = describeProgram(
    interpreter,
    images,
    adopted,
    typeof checked === 'string' ? head : checked,
    code
  )
  const isRun = isWorkflow(code)
  return {
    number: nextNumber++,
    ...described,
    lossInData: typeof checked === 'string' ? checked : undefined,
    isRun,
    code: isRun ? code : undefined,
    hasStandardStreams,
    hasMarks: hasWorkflowMarks(code),
    used,
    sourceBytes: Buffer.byteLength(code)
  }
}

let nextNumber = 1

// Makes `toLocale…` and `localeCompare` refuse locales that they would ignore. Such a guard costs
// instructions on each call, and a sort makes thousands of calls. So only code that may pass a
// locale gets one.
function guardLocales(interpreter: Interpreter, code: string): void {
  const { bootstrap, instance } = interpreter
  disarm(instance)
  if (code.includes('toLocale')) call(interpreter, bootstrap.guardFormats)
  if (COMPARES_IN_LOCALE.test(code)) call(interpreter, bootstrap.guardComparison)
}

function provideGlobals(interpreter: Interpreter, { installers, rules }: Globals): void {
  const { bootstrap, instance, context } = interpreter
  for (const installer of installers) {
    const script = evaluateOwn(interpreter, installer)
    const operands = [script, instance.native.newFloat64(context, rules)]
    const result = call(interpreter, bootstrap.provide, operands)
    if (thrownBy(interpreter, result) !== 0)
      throw new InterpreterFault('a web global could not be installed')
    release(interpreter, script)
  }
}

/** localeCompare with a second argument, or used other than in a direct call. */
const COMPARES_IN_LOCALE = /localeCompare(?!\((?:[^(),]|\([^()]*\))*\))/

/** Matches a module whose default export is a literal, which no variable refers to. */
const EXPORTS_A_LITERAL = /^export\s+default\s*\{/m

function spent(floor: number, { meters }: Instance, { instructions, steps }: Budget): Used {
  return {
    instructions: instructions - Math.max(0, meters.instructions.value),
    steps: steps - Math.max(0, meters.steps.value),
    memory: meters.memoryPeak.value - floor
  }
}

/** Whether the program would certainly have loaded within these limits. */
export function fitsLimits({ used }: Program, limits: Limits): boolean {
  return (
    used.instructions <= limits.loadInstructions &&
    used.steps <= limits.loadSteps &&
    used.memory + LARGEST_REMAINDER <= limits.loadMemoryBytes &&
    used.stack <= limits.stackBytes
  )
}

function loadBudget(limits: Limits): Budget {
  return {
    instructions: limits.loadInstructions,
    steps: limits.loadSteps,
    memoryBytes: limits.loadMemoryBytes,
    stackBytes: limits.stackBytes,
    names: { instructions: 'loadInstructions', steps: 'loadSteps', memory: 'loadMemoryBytes' }
  }
}

// A module that reads the clock or throws is invalid code, not a failing handler.
function asCodeError(error: InvocationError): InvocationError {
  return error.code === 'HANDLER_THREW' ? { ...error, code: 'CODE_INVALID' } : error
}

function placeOfTrap(interpreter: Interpreter, budget: Budget): Partial<InvocationError> {
  arm(interpreter.instance, budget)
  const stack = stackAtTrap(interpreter, false)
  return { stack, ...position(stack) }
}

/**
 * Returns the array `[[data, names of handlers], the default export, handlers…]` (`adopt`, in
 * bootstrap.ts). Its first item is called the head.
 */
function evaluateAndAdopt(interpreter: Interpreter, code: string, { hasCrdt }: Globals): Pointer {
  const namespace = settle(interpreter, evaluateModule(interpreter, code))
  if (namespace.state === 'pending')
    throw invalid('the module waits for a promise that never settles')
  if (namespace.state === 'thrown') throw moduleError(interpreter, namespace.value)
  const run = (step: Pointer): Pointer => {
    const result = call(interpreter, step, [namespace.value])
    const thrown = thrownBy(interpreter, result)
    if (thrown !== 0) throw moduleError(interpreter, thrown)
    return result
  }
  if (hasCrdt) run(interpreter.bootstrap.loaded)
  return run(interpreter.bootstrap.adopt)
}

function moduleError(interpreter: Interpreter, thrown: Pointer): InvocationFailure {
  const { name, message, stack } = describe(interpreter, thrown)
  const place = position(stack)
  const at = place === undefined ? '' : `, at line ${place.line}, column ${place.column}`
  const what = message.startsWith('could not load module')
    ? 'modules cannot import; bundle the files, as `halley deploy` and `readObject` do'
    : message
  return invalid(`${name === '' ? '' : `${name}: `}${what}${at}`, { stack, ...place })
}

function invalid(message: string, place?: Partial<InvocationError>): InvocationFailure {
  return new InvocationFailure({
    code: 'CODE_INVALID',
    message: `the code is invalid: ${message}`,
    ...place
  })
}

// Serialises the head, `[data, names of handlers]`. It runs under the load budget, because the
// interpreter iterates even a very long sparse array.
function serialiseHead(interpreter: Interpreter, adopted: Pointer): Uint8Array {
  const { instance, context } = interpreter
  const head = instance.native.getIndex(context, adopted, 0)
  const bytes = serialise(interpreter, head)
  if (bytes !== undefined) return bytes
  // The data is the head's first item, so `examine` can treat it as a state.
  const problem = examine(interpreter, head, ['the state'])
  throw invalid(
    problem === '' ? 'its data holds what is not a value' : invalidValue(problem).message
  )
}

/** The head with its URLs as text, or why its data cannot be stored (losses.ts). */
function checkedHead(
  interpreter: Interpreter,
  adopted: Pointer,
  bytes: Uint8Array
): Uint8Array | string {
  const { heap, undefinedValue } = interpreter
  const strictness = { isStrict: false, isRun: false, self: undefinedValue, warnings: [] }
  return checkedBytes(interpreter, heap.part(heap.objectAt(adopted), 0), bytes, STATE, strictness)
}

/** Finds the data, the handlers and the variables of the loaded module, and takes the image. */
function describeProgram(
  interpreter: Interpreter,
  images: Images,
  adopted: Pointer,
  head: Uint8Array,
  code: string
) {
  const { instance, context, bootstrap, heap } = interpreter
  const { native } = instance
  const { data, handlers } = readHead(head)
  const methods = new Map(
    handlers.map((name, index) => [name, native.getIndex(context, adopted, 2 + index)])
  )
  const exported = native.getIndex(context, adopted, 1)
  // With `const cart = { … }; export default cart`, handlers must find the state in `cart` as well
  // as in `this`. So `bind` has each event's state copied into the default export. That is skipped
  // for a module that exports a literal, and for a Proxy, whose traps would run the object's code.
  const object = heap.objectAt(exported)
  const isBound =
    !EXPORTS_A_LITERAL.test(code) &&
    heap.classOf(object) === CLASS.object &&
    heap.objectAt(call(interpreter, bootstrap.bind, [exported])) !== 0
  const variables = isWorkflow(code)
    ? undefined
    : new Variables(interpreter, code, isBound ? object : 0)
  const [isStrict, isClass] = [ask(interpreter, 'isStrict'), ask(interpreter, 'isClass')]
  const image = images.capture(images.base)
  const bytes = image.bytes + (variables?.bytes ?? 0)
  return { image, variables, bytes, isStrict, isClass, data, handlers, methods }
}

/** If `adopt` has refused the default export, the head has only one item: the reason. */
function readHead(bytes: Uint8Array): { data: PlainObject; handlers: string[] } {
  try {
    const reader = new ValueReader(bytes)
    if (reader.length === 1)
      throw invalid(String(reader.next('the problem', DEFAULT_LIMITS.sourceBytes)))
    // Repeated names and shared parts count each time. The expanded data may be as large as a
    // state, or four times the size of its message.
    const expanded = Math.max(4 * bytes.length, DEFAULT_LIMITS.stateBytes)
    const maxBytes = Math.min(expanded, MAXIMAL_LIMITS.stateBytes)
    const data = reader.next('the default export', maxBytes) as PlainObject
    const handlers = reader.next('handlers', DEFAULT_LIMITS.loadMemoryBytes) as Value as string[]
    return { data, handlers }
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError) throw invalid(error.message)
    throw error
  }
}
