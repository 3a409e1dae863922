// Sets up QuickJS in a WebAssembly instance (instance.ts): a runtime with the counting allocator, a
// context, and the sandbox's own JavaScript (../guest/bootstrap/). It also wraps the QuickJS calls
// that machine.ts makes. JavaScript values are passed as pointers into the heap, which stay valid
// in all later snapshots of it (images).
import { copyOf } from '@halley/model'
import { guestScript } from '../guest/scripts.ts'
import { MODULE_NAME } from '../source-map.ts'
import { withArrays } from '../values/collections.ts'
import { markWritten } from '../wasm/marks.ts'
import { BOOTSTRAP, HOST, MAX_ACTIONS, MAX_TEXT } from './bootstrap.ts'
import { serialiseCollections } from './collections.ts'
import { Heap, TYPE } from './heap.ts'
import {
  AttemptEnded,
  coordinatesOf,
  type Instance,
  InterpreterFault,
  mapValues,
  readClock
} from './instance.ts'
import { InvocationFailure } from './outcome.ts'

/** A pointer to a JavaScript value in the heap. */
export type Pointer = number

export interface Interpreter {
  readonly instance: Instance
  readonly runtime: number
  readonly context: number
  /** The bootstrap's functions. */
  readonly bootstrap: Readonly<Record<keyof typeof BOOTSTRAP, Pointer>>
  /**
   * (message, plan) → nothing; replaces the arrays that stand for maps and sets by real ones
   * (collections.ts).
   */
  readonly buildCollections: Pointer
  readonly undefinedValue: Pointer
  readonly nullValue: Pointer
  readonly falseValue: Pointer
  readonly trueValue: Pointer
  /** Room for the pointers to a call's arguments. */
  readonly argumentsAt: number
  /** The address of Math.random's state. */
  readonly randomAt: number
  /** The address of the runtime's garbage collection threshold. */
  readonly collectAt: number
  readonly heap: Heap
  /**
   * The addresses of the prototypes that a stored object may have without losing anything
   * (losses.ts). 0 stands for a null prototype.
   */
  readonly ordinaryPrototypes: readonly number[]
  /**
   * For cleanup-context.ts: the address of the context's reference to `Function.prototype`, that
   * object, and one that inherits from it.
   */
  readonly functionPrototype: {
    readonly at: number
    readonly usual: number
    readonly ofCleanup: number
  }
}

/** The interpreter before the sandbox's own scripts have run. */
type Bare = Omit<
  Interpreter,
  'bootstrap' | 'buildCollections' | 'ordinaryPrototypes' | 'functionPrototype'
>

const MODULE_FLAG = 1

const LOCAL_WITHHELD = 'the handler uses `local`, which is withheld in this run'

/**
 * The offset in this build of the runtime's rejection tracker, for which the binary exports no
 * setter.
 */
const REJECTION_TRACKER = 160

export function setUp(instance: Instance): Interpreter {
  const { native, host, allocator } = instance
  // Math.random is seeded from the clock, in microseconds, so setting a known time lets us find its
  // state in memory.
  const knownMs = 1_234_567
  host.clock = knownMs
  growHeapOnce(instance)
  const runtime = native.newRuntime()
  allocator.forEach((pointer, index) => {
    instance.setWord(runtime + 4 * index, pointer)
  })
  instance.setWord(runtime + REJECTION_TRACKER, instance.tracker)
  const context = native.newContext(runtime, 0)
  if (context === 0) throw new InterpreterFault('the interpreter made no context')
  // The interpreter's own check of the stack throws an error that programs can catch; the meter's
  // guard traps instead.
  native.setMaxStackSize(runtime, 0)
  // The binary exports neither the state of Math.random nor the collector's threshold, so both are
  // found by their initial values. QuickJS begins with a threshold of 256 KiB.
  const interpreter = {
    instance,
    runtime,
    context,
    undefinedValue: native.undefinedValue(),
    nullValue: native.nullValue(),
    falseValue: native.falseValue(),
    trueValue: native.trueValue(),
    argumentsAt: native.malloc(64),
    randomAt: find(instance, context, [1_000 * knownMs, 0], 'the state of Math.random'),
    collectAt: find(instance, runtime, [256 * 1024], 'the threshold of the garbage collector'),
    heap: new Heap(instance.view, runtime)
  }
  host.clock = undefined
  const bootstrap = runBootstrap(interpreter)
  const { heap } = interpreter
  const script = evaluateOwn(interpreter, guestScript('collections'))
  const collections = call(interpreter, script)
  // Both scripts return an array of prototypes. collections.js returns `[the function that builds
  // maps and sets, its prototypes]`.
  const addresses = [bootstrap.prototypes, native.getIndex(context, collections, 1)].flatMap(
    (pointer) => {
      const prototypes = heap.objectAt(pointer)
      return Array.from({ length: heap.countParts(prototypes) }, (_, index) =>
        heap.objectAt(heap.part(prototypes, index))
      )
    }
  )
  const buildCollections = native.getIndex(context, collections, 0)
  const ofCleanup = heap.objectAt(evaluateOwn(interpreter, '({ __proto__: Function.prototype })'))
  const usual = heap.prototypeOf(ofCleanup)
  const at = find(instance, context, [usual, TYPE.object], 'the prototype of functions')
  const functionPrototype = { at, usual, ofCleanup }
  const ordinaryPrototypes = [...addresses, 0]
  return { ...interpreter, bootstrap, buildCollections, ordinaryPrototypes, functionPrototype }
}

// Claims the whole heap once, so that the allocator's bookkeeping at its end is part of every image
// and never changes by growth.
function growHeapOnce({ native, meters, memory, stackPointer }: Instance): void {
  const allocate = memory.length - stackPointer.value - 512 * 1024
  const block = native.malloc(allocate)
  if (block === 0) throw new InterpreterFault('the heap cannot be taken')
  native.free(block)
  meters.heapTop.value = stackPointer.value
}

// Finds consecutive words in the first kilobyte of a structure.
function find({ view }: Instance, start: number, words: readonly number[], what: string): number {
  for (let at = start; at < start + 1024; at += 4) {
    if (words.every((word, index) => view.getUint32(at + 4 * index, true) === word)) return at
  }
  throw new InterpreterFault(`${what} is not where it is expected`)
}

/**
 * Runs the bootstrap, and serves its calls of the host (../guest/bootstrap/host.d.ts). `remaining`
 * tells the instructions left, `announce` numbers an asynchronous call, and `note` logs a line.
 * `operands` is the address of the arguments. `host.handler` is undefined while a module loads.
 */
function runBootstrap(interpreter: Bare): Interpreter['bootstrap'] {
  const { instance, context } = interpreter
  const { native, meters, host } = instance
  host.call = (callContext, id, operands) => {
    switch (id) {
      case HOST.remaining:
        // An attempt in the caller's thread, and a run in the short lane (../pool/lanes.ts), have
        // lower limits, which the program must not see.
        if (host.attempted) throw new AttemptEnded()
        if (host.isShort && host.handler !== undefined) {
          meters.instructions.value = -1
          throw new WebAssembly.RuntimeError('the run has to start again with its own limits')
        }
        return native.newFloat64(callContext, Math.max(0, meters.instructions.value))
      case HOST.announce:
        return native.newFloat64(callContext, ++host.asked)
      case HOST.time:
        return native.newFloat64(callContext, readClock(host))
      case HOST.coordinates:
        host.coordinatesRead = true
        return deserialise(interpreter as Interpreter, coordinatesOf(host))
      case HOST.rows:
        return host.handler?.rows(operands) ?? 0
      case HOST.note:
        host.handler?.log(operands)
        return 0
      case HOST.copy:
        return host.handler === undefined
          ? 0
          : native.newFloat64(callContext, host.handler.copy(operands))
      case HOST.exempt:
        host.handler?.exempt(EXEMPT_WORK[instance.view.getInt32(operands, true)])
        return 0
      case HOST.withholdLocal:
        throw new InvocationFailure({ code: 'LOCAL_WITHHELD', message: LOCAL_WITHHELD })
      default:
        return host.compute(id, operands)
    }
  }
  // The host can pass only a list of arguments, and a script takes an object.
  const names = [...Object.keys(HOST), 'MAX_ACTIONS', 'MAX_TEXT'].join()
  const toObject = evaluateOwn(interpreter, `(${names}) => ({ ${names} })`)
  const given = call(interpreter, toObject, [
    ...Object.entries(HOST).map(([name, id]) =>
      native.newFunction(context, writeText(instance, name), 0, 0, id)
    ),
    native.newFloat64(context, MAX_ACTIONS),
    native.newFloat64(context, MAX_TEXT)
  ])
  const script = evaluateOwn(interpreter, guestScript('bootstrap/main'))
  const functions = call(interpreter, script, [given])
  // A function keeps its source. The heap must stay small, because QuickJS collects garbage again
  // only when it has grown by half.
  for (const used of [toObject, given, script]) native.freeValue(context, used)
  if (native.resolveException(context, functions) !== 0)
    throw new InterpreterFault('the bootstrap failed')
  return mapValues(BOOTSTRAP, (index) => native.getIndex(context, functions, index))
}

/** Evaluates source; returns a pointer to the result, which may be an exception. */
function evaluate(
  { instance, context }: Bare,
  source: string,
  name: string,
  flags: number
): Pointer {
  const bytes = new TextEncoder().encode(source)
  const at = writeBytes(instance, bytes)
  return instance.native.evaluate(context, at, bytes.length, writeText(instance, name), 0, flags)
}

/** Evaluates a script of the sandbox's own, which stacks do not show. */
export function evaluateOwn(interpreter: Bare, source: string): Pointer {
  return evaluate(interpreter, source, 'sandbox', 0)
}

export function evaluateModule(interpreter: Interpreter, source: string): Pointer {
  return evaluate(interpreter, source, MODULE_NAME, MODULE_FLAG)
}

/**
 * Calls a JavaScript function with `self` as its `this`. The result may be an exception
 * (`thrownBy`).
 */
export function call(
  { instance, context, argumentsAt, undefinedValue }: Bare,
  target: Pointer,
  operands: readonly Pointer[] = [],
  self = undefinedValue
): Pointer {
  for (let index = 0; index < operands.length; index++) {
    instance.setWord(argumentsAt + 4 * index, operands[index]!)
  }
  return instance.native.call(context, target, self, operands.length, argumentsAt)
}

/** Calls a function of the bootstrap that answers a question with a boolean. */
export function ask(interpreter: Interpreter, question: keyof typeof BOOTSTRAP): boolean {
  return !same(
    interpreter,
    call(interpreter, interpreter.bootstrap[question]),
    interpreter.falseValue
  )
}

/** Seeds Math.random: for each event, and for each turn of a workflow. */
export function seedRandom({ instance, randomAt }: Interpreter, seed: bigint): void {
  instance.view.setBigUint64(randomAt, randomState(seed), true)
  markWritten(instance.memory, randomAt, 8)
}

/** The generator's state must not be zero. */
export function randomState(seed: bigint): bigint {
  return seed === 0n ? 1n : seed
}

/** Copies bytes into the heap, zero-terminated. They do not count against the object's memory. */
function writeBytes(instance: Instance, bytes: Uint8Array): number {
  const at = instance.native.malloc(bytes.length + 1)
  if (at === 0) throw new InterpreterFault('the heap has no room for the input')
  // The meter only sees the interpreter's own allocations, and this one bypasses it.
  const { heapTop } = instance.meters
  heapTop.value = Math.max(heapTop.value, at + bytes.length + 1)
  instance.memory.set(bytes, at)
  instance.memory[at + bytes.length] = 0
  markWritten(instance.memory, at, bytes.length + 1)
  return at
}

export function writeText(instance: Instance, text: string): number {
  return writeBytes(instance, new TextEncoder().encode(text))
}

/** Are two values the same: the same object, or the same primitive? */
export function same({ heap }: Interpreter, a: Pointer, b: Pointer): boolean {
  return heap.word(a) === heap.word(b) && heap.word(a + 4) === heap.word(b + 4)
}

/** The error that a call threw, or 0 when `result` is not an exception. */
export function thrownBy({ instance, context }: Interpreter, result: Pointer): Pointer {
  return instance.native.resolveException(context, result)
}

/** Whether a call threw. If so, its result and the error are released. */
function hasThrown(interpreter: Interpreter, result: Pointer): boolean {
  const thrown = thrownBy(interpreter, result)
  if (thrown === 0) return false
  release(interpreter, thrown)
  release(interpreter, result)
  return true
}

/**
 * Serialises a value; undefined when it holds what cannot be serialised. QuickJS's own codec is
 * tried first, here and in `deserialise`. It fails at the first Map or Set, and only then does the
 * slower code of collections.ts run.
 */
export function serialise(interpreter: Interpreter, value: Pointer): Uint8Array | undefined {
  const { instance, context } = interpreter
  const { native, memory } = instance
  const buffer = native.encode(context, value)
  if (hasThrown(interpreter, buffer)) return serialiseCollections(instance, interpreter.heap, value)
  const at = native.getArrayBuffer(context, buffer)
  const bytes = copyOf(memory, at, at + native.getArrayBufferLength(context, buffer))
  native.freeValue(context, buffer)
  return bytes
}

/** Releases a reference to a value, and frees the value if it was the last. */
export function release({ instance, context }: Interpreter, value: Pointer): void {
  instance.native.freeValue(context, value)
}

/** Decodes bytes into a value in the heap. The bytes themselves do not stay there. */
export function deserialise(interpreter: Interpreter, bytes: Uint8Array): Pointer {
  return decode(interpreter, bytes) ?? decodeCollections(interpreter, bytes)
}

/** Decodes a message that has maps or sets: first as arrays, which guest code then replaces. */
function decodeCollections(interpreter: Interpreter, bytes: Uint8Array): Pointer {
  const { instructions } = interpreter.instance.meters
  const left = instructions.value
  const translated = withArrays(bytes)
  const [message, plan] = [
    decode(interpreter, translated.bytes),
    decode(interpreter, translated.plan)
  ]
  if (message === undefined || plan === undefined)
    throw new InterpreterFault('the interpreter could not read the input')
  // Building the collections is the sandbox's work, so its instructions are not counted. The limit
  // on steps still bounds it.
  instructions.value = 0x7fffffff
  try {
    const built = call(interpreter, interpreter.buildCollections, [message, plan])
    if (hasThrown(interpreter, built))
      throw new InterpreterFault('the interpreter could not build a Map')
    release(interpreter, built)
    release(interpreter, plan)
    return message
  } finally {
    instructions.value = left
  }
}

/** Decodes with QuickJS's own codec. Undefined if that fails, as it does for a Map or a Set. */
function decode(interpreter: Interpreter, bytes: Uint8Array): Pointer | undefined {
  const { instance, context } = interpreter
  const { native, memory } = instance
  const at = writeBytes(instance, bytes)
  const buffer = native.newArrayBuffer(context, at, bytes.length)
  const value = native.decode(context, buffer)
  const hasFailed = hasThrown(interpreter, value)
  memory.fill(0, at, at + bytes.length)
  native.freeValue(context, buffer)
  return hasFailed ? undefined : value
}

/**
 * The kinds of work that do not count against a handler (`exempt` in meter.ts), by the number that
 * the bootstrap passes. 0 ends such work.
 */
const EXEMPT_WORK = [undefined, 'check', 'load'] as const
