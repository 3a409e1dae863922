// One WebAssembly instance of the QuickJS interpreter: its linear memory, its exports under
// readable names, its meters (the counters of its budgets) and its host imports.
//
// This is the interpreter's only contact with the outside. The time comes from `clock`, and the
// time zone is UTC. There are no environment variables, files or randomness, and the heap cannot
// grow.
import { HEAPS } from '../limits.ts'
import { name } from '../wasm/bytes.ts'
import {
  METERS,
  type Meter,
  meterExport,
  STACK_POINTER_EXPORT,
  TABLE_EXPORT
} from '../wasm/globals.ts'
import { I32, I64 } from '../wasm/instructions.ts'
import { type ExportName, type ImportName, LAYOUT } from '../wasm/layout.ts'
import { markWritten } from '../wasm/marks.ts'
import { SECTION } from '../wasm/sections.ts'

const PAGE_BYTES = 65_536

type Native = (...operands: (number | bigint)[]) => number

export interface Instance {
  /** Code that writes here must mark the bytes as dirty (wasm/marks.ts). */
  readonly memory: Uint8Array<ArrayBuffer>
  readonly view: DataView<ArrayBuffer>
  /** Writes 32 bits, and marks them. */
  readonly setWord: (at: number, word: number) => void
  readonly native: Readonly<Record<ExportName, Native>>
  readonly meters: Readonly<Record<Meter, WebAssembly.Global<'i32'>>>
  readonly stackPointer: WebAssembly.Global<'i32'>
  /**
   * Function pointers to the counting allocator, for the interpreter's four-entry allocator table.
   */
  readonly allocator: readonly number[]
  /**
   * A function pointer that calls `host.handler.rejected`, for the interpreter's rejection tracker.
   */
  readonly tracker: number
  readonly host: Host
}

/**
 * State shared between the machine and the interpreter's imports. The machine sets these fields;
 * the imports read them.
 */
export interface Host {
  /** Milliseconds since the epoch, or undefined where reading the clock is forbidden. */
  clock: number | undefined
  /**
   * Whether the handler read the clock. Recorded outside the heap, where no program can change it.
   */
  clockRead: boolean
  /** The message [caller's coordinates, node's coordinates, seed]. */
  coordinates: Uint8Array | (() => Uint8Array)
  /** Whether the handler read any coordinates. */
  coordinatesRead: boolean
  /** The number of host calls that the handler has made. */
  asked: number
  /**
   * Whether the run is an attempt in the caller's own thread (pool/attempts.ts), whose lower limits
   * the program must not see.
   */
  attempted: boolean
  /**
   * Whether the run has the lower limits of the short lane (pool/lanes.ts), which the program must
   * not see either.
   */
  isShort: boolean
  /** Runs the host function with this id. Returns a pointer to a value, or 0 for undefined. */
  call: (context: number, id: number, operands: number) => number
  /** Serves the ids that `call` does not answer itself: the functions of host-functions.ts. */
  compute: (id: number, operand: number) => number
  /**
   * In a turn of a workflow (turns.ts): takes the address of an error's stack as text, and returns
   * that of the text to use.
   */
  rewriteStack: ((text: number) => number) | undefined
  /** Serves the running handler. Undefined while a module loads. */
  handler: HandlerHost | undefined
}

/**
 * Where the running handler's calls of `comet.rows`, log lines, copies and rejections go
 * (handler-host.ts).
 */
export interface HandlerHost {
  /** Returns a pointer to a value, or 0 for undefined. */
  rows(operands: number): number
  /**
   * Records a log line.
   * @param line points to a string
   */
  log(line: number): void
  /**
   * Copies the data of an action or a call out of the heap, and returns the copy's index
   * (journal.ts).
   */
  copy(operands: number): number
  /**
   * Called when a promise is rejected without a handler, and again if it gets one later
   * (rejections.ts).
   */
  rejected(promise: bigint, isHandled: boolean): void
  /** For a workflow: the messages of the unhandled rejections since the last call. */
  takeRejections(): string[]
  /** Begins work that does not count against the handler's limits. Undefined ends it (meter.ts). */
  exempt(work: 'check' | 'load' | undefined): void
  /** Only for a workflow: its code, and the event's meter (meter.ts). */
  readonly run: { readonly code: string; readonly meter: JournalMeter } | undefined
}

/**
 * Meters an event of a workflow, which may pass several entries of the journal to the workflow's
 * function.
 */
export interface JournalMeter {
  /** The steps that are left before the event should leave further entries to the next one. */
  readonly sliceSteps: number
  /**
   * Gives the next entry an allowance, so that earlier entries do not count against it. Returns
   * false if the event should begin no further entry.
   */
  beginEntry(isReplay: boolean): boolean
  /**
   * Only for stored workflows whose long turns may pause (turns.ts). Undefined unless the turn
   * should pause now. Otherwise the steps that its entry has taken, including the `earlier` steps
   * of previous events.
   */
  stepsAtPause(earlier: number): number | undefined
}

/** Thrown through the interpreter when a program reads the clock where that is forbidden. */
export class ClockForbidden extends Error {}

/** Thrown through the interpreter when an attempt does what only a worker may. */
export class AttemptEnded extends Error {}

/** Thrown when the interpreter aborts, or calls an import that the sandbox does not provide. */
export class InterpreterFault extends Error {}

/**
 * Thrown through the interpreter when the linear memory is used up. Without it the program would
 * get an error that it can catch.
 */
export class HeapFull extends Error {}

/** Creates an instance of the metered binary, with a memory of fixed size. */
export function instantiate(
  module: WebAssembly.Module,
  memoryBytes: number = HEAPS.small
): Instance {
  const pages = memoryBytes / PAGE_BYTES
  const memory = new WebAssembly.Memory({ initial: pages, maximum: pages })
  const bytes = new Uint8Array(memory.buffer)
  const view = new DataView(memory.buffer)
  const setWord = (at: number, word: number) => {
    view.setUint32(at, word, true)
    markWritten(bytes, at, 4)
  }
  const host: Host = {
    clock: 0,
    clockRead: false,
    coordinates: new Uint8Array(),
    coordinatesRead: false,
    asked: 0,
    attempted: false,
    isShort: false,
    call: () => 0,
    compute: () => 0,
    rewriteStack: undefined,
    handler: undefined
  }
  const imports = { ...importsFor(module, answers(setWord, host)), [LAYOUT.memory]: memory }
  const { exports } = new WebAssembly.Instance(module, { [LAYOUT.importModule]: imports })
  const native = mapValues(LAYOUT.exports, (field) => exports[field] as Native)
  native.start()
  const meters = Object.fromEntries(
    METERS.map((meter) => [meter, exports[meterExport(meter)]])
  ) as Instance['meters']
  const table = exports[TABLE_EXPORT] as WebAssembly.Table
  const rewriteStack = (text: number) => host.rewriteStack?.(text) ?? text
  const track = (_context: number, promise: bigint, _reason: bigint, isHandled: number) =>
    host.handler?.rejected(promise, isHandled !== 0)
  meters.stackHook.value = install(table, adapted(STACK_HOOK, rewriteStack))
  return {
    memory: bytes,
    view,
    setWord,
    native,
    meters,
    stackPointer: exports[STACK_POINTER_EXPORT] as WebAssembly.Global<'i32'>,
    allocator: ['malloc', 'free', 'realloc', 'size'].map((f) =>
      install(table, exports[`allocator.${f}`])
    ),
    tracker: install(table, adapted(TRACKER, track)),
    host
  }
}

export function mapValues<K extends string, V, T>(
  from: Record<K, V>,
  map: (value: V) => T
): Record<K, T> {
  return Object.fromEntries(
    Object.entries<V>(from).map(([key, value]) => [key, map(value)])
  ) as Record<K, T>
}

/** The imports of the binary. Those that the sandbox does not provide throw. */
function importsFor(
  module: WebAssembly.Module,
  provided: Provided
): Record<string, WebAssembly.ImportValue> {
  const imports: Record<string, WebAssembly.ImportValue> = {}
  for (const { name, kind } of WebAssembly.Module.imports(module)) {
    if (kind !== 'function') continue
    imports[name] = fault(
      `the interpreter called its import ${name}, which a sandbox does not have`
    )
  }
  for (const [meaning, body] of Object.entries(provided))
    imports[LAYOUT.imports[meaning as ImportName]] = body
  return imports
}

type Provided = Record<ImportName, (...operands: number[]) => number | undefined>

function fault(message: string): () => never {
  return () => {
    throw new InterpreterFault(message)
  }
}

/** The implementations of the imports that the sandbox provides. */
function answers(setWord: Instance['setWord'], host: Host): Provided {
  const zero = (...pointers: number[]) => {
    for (const pointer of pointers) setWord(pointer, 0)
    return 0
  }
  return {
    callHost: (context, _self, _count, operands, id) => host.call(context!, id!, operands!),
    freeHostReference: () => undefined,
    now: () => readClock(host),
    // The interpreter only asks for the offset from UTC. It is at byte 36 of `struct tm`, after the
    // flag for daylight saving time.
    localTime: (_time, fields) => zero(fields! + 32, fields! + 36),
    timeZone: (offset, daylight, standardName, daylightName) => {
      zero(offset!, daylight!)
      for (const pointer of [standardName!, daylightName!]) setWord(pointer, UTC)
      return undefined
    },
    growHeap: () => {
      throw new HeapFull()
    },
    environmentSizes: (count, size) => zero(count!, size!),
    environment: () => 0,
    abort: fault('the interpreter aborted'),
    assertionFailed: fault('an assertion of the interpreter failed')
  }
}

/** @throws ClockForbidden */
export function readClock(host: Host): number {
  if (host.clock === undefined) throw new ClockForbidden()
  host.clockRead = true
  return host.clock
}

const UTC = 0x00_43_54_55 // "UTC\0", little endian

/**
 * A WebAssembly table takes only WebAssembly functions. This builds a module that turns a
 * JavaScript function into one, by exporting its import:
 *
 *   (module (import "a" "f" (func (param …) (result …))) (export "f" (func 0)))
 */
function adapterFor(parameters: readonly number[], results: readonly number[]): WebAssembly.Module {
  const types = [1, 0x60, parameters.length, ...parameters, results.length, ...results]
  const bytes = [
    [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    [SECTION.type, types.length, ...types],
    [SECTION.import, 7, 1, ...name('a'), ...name('f'), 0, 0],
    [SECTION.export, 5, 1, ...name('f'), 0, 0]
  ]
  return new WebAssembly.Module(Uint8Array.from(bytes.flat()))
}

const TRACKER = adapterFor([I32, I64, I64, I32, I32], [])
const STACK_HOOK = adapterFor([I32], [I32])

function adapted(adapter: WebAssembly.Module, f: WebAssembly.ImportValue): unknown {
  return new WebAssembly.Instance(adapter, { a: { f } }).exports.f
}

/** Returns a function pointer for a WebAssembly function. */
function install(table: WebAssembly.Table, f: unknown): number {
  const index = table.grow(1)
  table.set(index, f)
  return index
}

export function coordinatesOf({ coordinates }: Host): Uint8Array {
  return coordinates instanceof Uint8Array ? coordinates : coordinates()
}
