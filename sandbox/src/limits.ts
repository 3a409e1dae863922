// Every limit of the sandbox, with its unit, default and derivation. An invocation is one run of a
// handler. An image is a snapshot of the interpreter's heap (machine/image.ts), and a chain is a
// suspended handler. A stranger's code is any that an operator has not deployed.
//
// A limit either belongs to an invocation (`Limits`: a caller may set it for the whole sandbox or
// for one call) or to the sandbox as a whole (`SANDBOX_LIMITS`). Exceeding a limit ends the
// invocation with a typed error and leaves nothing behind.
import { HIGHEST_OBJECT_LIMITS, sandboxLimits } from '@halley/model'

export interface Limits {
  /**
   * Bytecode instructions of a handler and everything it awaits. Comet's limit: 100,000. Beyond it:
   * INSTRUCTIONS_EXCEEDED.
   */
  readonly instructions: number
  /**
   * Native steps, which measure work inside the interpreter: a function entry costs 2, a loop
   * iteration 1 or 2, a copy 1 plus 1 per 64 bytes (docs/internals/sandbox.md). Sustained steps
   * cost 2 to 5 ns in the attack suite, so 2,000,000 are at most about 10 ms of CPU. 100,000 plain
   * instructions take a few hundred thousand steps. Beyond it: STEPS_EXCEEDED.
   */
  readonly steps: number
  /**
   * Bytes of heap that the handler allocates and holds at once. Its input (state, `local`,
   * arguments and results of calls) does not count. Beyond it: MEMORY_EXCEEDED.
   */
  readonly memoryBytes: number
  /**
   * Bytes of C stack. A call of a JavaScript function takes about 190, so 256 KiB are some 1,300
   * nested calls. Beyond it: STACK_EXCEEDED.
   */
  readonly stackBytes: number
  /**
   * Bytes of the state, of `local`, and of the reply, each, in CBOR. Comet's limit for an object:
   * 100 KB. A state that is already larger may keep its size. Beyond it: STATE_TOO_LARGE.
   */
  readonly stateBytes: number
  /**
   * Bytecode instructions for evaluating the module, once. Most modules spend fewer than 100.
   * Beyond it: INSTRUCTIONS_EXCEEDED.
   */
  readonly loadInstructions: number
  /**
   * Native steps for parsing, compiling and evaluating the module, once: about 40 per byte of
   * ordinary source, so 64 KiB fit easily. At 5 ns these are 20 ms. Beyond it: STEPS_EXCEEDED.
   */
  readonly loadSteps: number
  /**
   * Bytes of heap for the parsed and compiled module beyond an empty heap: source, bytecode and
   * constants. Beyond it: MEMORY_EXCEEDED.
   */
  readonly loadMemoryBytes: number
  /** UTF-8 bytes of source. Beyond it: CODE_INVALID. */
  readonly sourceBytes: number
  /**
   * Milliseconds after which an unresponsive worker is replaced. This is a backstop: steps normally
   * run out first. A large input adds the same time for each 25 KB, and large code for each 64 KiB.
   * Beyond it: WALL_CLOCK_EXCEEDED.
   */
  readonly wallClockMs: number
}

/**
 * The limits of one run, and two flags. The flags are here because the limits are already sent to
 * the thread that runs the code.
 */
export interface RunLimits extends Limits {
  /**
   * An operator has deployed the code. Checking its arguments and loading its cache have an
   * allowance of their own (machine/meter.ts).
   */
  readonly isDeployed?: true
  /**
   * The limits are lowered to SHORT_RUN, to find out whether the event is short. If the event
   * exceeds them, it runs again with the code's full limits (pool/lanes.ts).
   */
  readonly isShort?: true
}

export const DEFAULT_LIMITS: Limits = {
  instructions: 100_000,
  steps: 2_000_000,
  memoryBytes: 100_000,
  stackBytes: 262_144,
  stateBytes: 102_400,
  loadInstructions: 100_000,
  loadSteps: 4_000_000,
  loadMemoryBytes: 1_000_000,
  sourceBytes: 65_536,
  wallClockMs: 1000
}

/**
 * The highest limits that a caller may set. Above them, the derivations above no longer hold and
 * the heap is too small.
 */
export const MAXIMAL_LIMITS: Limits = {
  instructions: 1_000_000_000,
  steps: 2_000_000_000,
  memoryBytes: 64_000_000,
  stackBytes: 1_048_576,
  stateBytes: 1_048_576,
  loadInstructions: 1_000_000_000,
  loadSteps: 2_000_000_000,
  loadMemoryBytes: 128_000_000,
  sourceBytes: 8_388_608,
  wallClockMs: 60_000
}

/**
 * Defaults overlaid with `overrides`.
 * @throws RangeError for a limit that is not an integer between 1 and the maximum
 */
function resolveLimits(base: Limits, overrides: Partial<Limits> | undefined): Limits {
  if (overrides === undefined) return base
  const limits: Record<string, number> = { ...base }
  for (const [name, value] of Object.entries(overrides)) {
    if (value === undefined) continue
    if (!Object.hasOwn(MAXIMAL_LIMITS, name))
      throw new RangeError(`there is no limit named ${name}`)
    const max = MAXIMAL_LIMITS[name as keyof Limits]
    if (!Number.isInteger(value) || value < 1 || value > max) {
      throw new RangeError(`the limit ${name} must be an integer from 1 to ${max}, not ${value}`)
    }
    limits[name] = value
  }
  return limits as unknown as Limits
}

/** A copy of `limits` in which none is above its cap. */
export function capped(limits: RunLimits, caps: Partial<Limits>): RunLimits {
  const lowered = { ...limits }
  for (const name of Object.keys(MAXIMAL_LIMITS) as (keyof Limits)[])
    lowered[name] = Math.min(limits[name], caps[name] ?? limits[name])
  return lowered
}

/**
 * Resolves the limits of invocations. The result for frozen overrides is cached, because each new
 * object of limits has to be sent to the workers.
 */
export class LimitSets {
  readonly #usual: RunLimits
  readonly #deployed: RunLimits
  readonly #resolved = new WeakMap<Partial<Limits>, RunLimits>()
  readonly #lowered = new WeakMap<Partial<Limits>, RunLimits>()

  /** @throws RangeError for invalid limits */
  constructor(usual: Partial<Limits> | undefined, deployed = usual) {
    this.#usual = resolveLimits(DEFAULT_LIMITS, usual)
    this.#deployed = { ...resolveLimits(DEFAULT_LIMITS, deployed), isDeployed: true }
  }

  /** @throws RangeError for invalid limits */
  of(overrides: Partial<Limits> | undefined, isDeployed = false): RunLimits {
    if (overrides === undefined) return isDeployed ? this.#deployed : this.#usual
    // Overrides can only lower the limits of deployed code, but may also raise those of other code.
    const known = isDeployed ? this.#lowered : this.#resolved
    const limits =
      known.get(overrides) ??
      (isDeployed
        ? capped(this.#deployed, resolveLimits(this.#deployed, overrides))
        : resolveLimits(this.#usual, overrides))
    if (Object.isFrozen(overrides)) known.set(overrides, limits)
    return limits
  }
}

/**
 * The budget for an event's input (state, `local`, arguments and results of calls), and the
 * allowance that it adds to the handler's limits.
 *
 * Even a simple handler needs memory and steps in proportion to the state: one `push` may copy an
 * array, and `this.list = []` frees every item. With fixed limits, an object could grow until it
 * could be neither read nor shrunk.
 */
export const INPUT = {
  /** An input of up to this many heap bytes adds no allowance. */
  smallBytes: 32_768,
  /**
   * Bytes of memory, and steps, that each further byte of heap adds. Filtering an object by
   * `Object.entries` takes 2.6 bytes.
   */
  extraPerByte: 3,
  /**
   * The most heap bytes per message byte: an empty array is encoded in 2 bytes, and takes 96 in the
   * heap.
   */
  heapPerByte: 48,
  /**
   * Steps for decoding a message: a base, plus a rate per byte. Most values take fewer than 11 per
   * byte; objects with all-different property names take 76.
   */
  steps: 450_000,
  stepsPerByte: 128,
  /** A worker gets another `wallClockMs` for each this many bytes of message. */
  wallClockBytes: 25_000,
  /**
   * A worker also gets another `wallClockMs` for each this many characters of code, which it may
   * have to load.
   */
  wallClockCharacters: 65_536
} as const

/**
 * A module that takes more heap than this adds as many bytes and steps to its handlers' limits. The
 * cycle collector walks through all of the module, and runs again only when the heap has grown by
 * half. Without the allowance, each event would pay for the module's libraries.
 */
const SMALL_MODULE_BYTES = 262_144

/**
 * The extra memory bytes and steps that a handler gets for the heap that its input and its module
 * take.
 */
export function extraFor(inputBytes: number, moduleBytes: number): number {
  const ofModule = moduleBytes > SMALL_MODULE_BYTES ? moduleBytes : 0
  return INPUT.extraPerByte * Math.max(0, inputBytes - INPUT.smallBytes) + ofModule
}

/**
 * The limits of code that has the standard streams (web/globals.ts). They are higher, so that code
 * which fits with the small streams fits with these. A write takes ten times the instructions, a
 * read 1.8 times the steps, and a chunk that waits 1.6 times the memory. Each queue also keeps a
 * slot for up to 16,384 chunks that have left it, which is less than a byte per instruction.
 *
 * None rises above the default of deployed code, because a coordinator cannot wait much longer.
 */
export function withRoomForStreams(limits: RunLimits): RunLimits {
  const { instructions, steps, memoryBytes } = limits
  const highest = sandboxLimits(HIGHEST_OBJECT_LIMITS)
  const raised = (name: keyof typeof highest, to: number) =>
    Math.max(limits[name], Math.min(to, highest[name]))
  return {
    ...limits,
    instructions: raised('instructions', 12 * instructions),
    steps: raised('steps', 2 * steps),
    memoryBytes: raised('memoryBytes', 2 * memoryBytes + Math.min(instructions, 1_000_000))
  }
}

/**
 * Limits for the replay of a workflow's journal. One event may replay many entries. Each entry
 * stayed within the limits when it first ran, but together they may not.
 */
export const REPLAY = {
  /**
   * The entries that one event replays are called a slice. The event begins no further entry after
   * this many steps or instructions, or this many bytes of new heap.
   */
  sliceSteps: 30_000_000,
  sliceBytes: 4_000_000,
  /**
   * A replayed entry gets higher limits: each is raised by `share` of itself, plus `constant` in
   * the limit's unit. The share is needed because a replay collects garbage at other moments than
   * the first run did: whenever the heap has grown by half. The constant covers the earlier entries
   * of the slice. The stack gets `stackBytes` more, because the event may have reached the
   * workflow's function through more calls.
   */
  share: 0.5,
  constant: 32_000_000,
  stackBytes: 8_192
} as const

/**
 * The limits of `comet.rows`. What a handler writes becomes one entry of a log, which has to fit
 * into a message.
 */
export const ROW_LIMITS = {
  /** UTF-8 bytes of a key. */
  keyBytes: 1_024,
  /** Bytes of a value, in CBOR. */
  rowBytes: 65_536,
  /**
   * Calls of one handler, including those that fail or find nothing. Each call may wait for the
   * caller's thread, and steps do not measure that wait. The number is high enough to read every
   * row and connection that the other limits allow, one at a time.
   */
  calls: 40_000,
  /** Puts and deletes of one handler. */
  writtenRows: 1_000,
  /** The bytes of the keys and values that one handler writes. */
  writtenBytes: 1_048_576,
  /** Rows that `list` returns by default. */
  usualPage: 100,
  /** The most rows that `list` returns. */
  pageRows: 1_000,
  /** Steps for decoding the result of one read, besides INPUT.stepsPerByte. */
  inputSteps: 10_000
} as const

/**
 * The sizes of the interpreters' WebAssembly memories, in bytes. A thread has a small interpreter,
 * and creates a large one on demand (machine/machines.ts).
 */
export const HEAPS = {
  /** Static data, 5 MiB of C stack (of which little may be used), and the heap. */
  small: 16 * 2 ** 20,
  /** The part of the small heap that is free for an event. */
  smallRoom: 9_000_000,
  /** The part of the small heap that is left for a module, at the default limits for events. */
  smallModule: 4_262_144,
  /** The highest state limit, 1 MiB, allows a million empty objects, which take 92 MB. */
  large: 512 * 2 ** 20,
  /** A large machine is discarded once it has used more than this. */
  retained: 64 * 2 ** 20,
  /**
   * A state that takes more heap than this gets no cached image, because it would evict hundreds of
   * others.
   */
  imaged: 2_000_000
} as const

/**
 * Limits for an attempt: an invocation that runs in the caller's own thread (pool/attempts.ts). One
 * that exceeds them runs in a worker instead. At 4 ns per step and 8 ns per instruction, the
 * handler takes at most 160 µs. Decoding the input, encoding the outcome and describing an
 * exception take 80 µs each. So the thread is blocked for less than half a millisecond.
 */
export const ATTEMPT = {
  /** The caller's limits apply where they are lower. */
  limits: {
    instructions: 10_000,
    steps: 20_000,
    memoryBytes: 32_768,
    stackBytes: 65_536,
    stateBytes: 4_096,
    loadInstructions: 5_000,
    /** Enough to load about 8 KB of code, once: 0.8 ms. */
    loadSteps: 200_000,
    loadMemoryBytes: 65_536,
    sourceBytes: 8_192
  },
  /** Bytes of state, `local` and event together. */
  frameBytes: 8_192,
  /** The size of each of the two image caches: code, and code with state. */
  imageBytes: 8_388_608,
  /**
   * A token bucket of steps limits the time of all attempts together. This many steps of each
   * attempt are not charged to it: 40 µs.
   */
  freeSteps: 10_000,
  /**
   * The bucket's refill rate, shared by all attempts: 50 µs per millisecond, or 5 % of the thread.
   * The burst is one second's worth.
   */
  stepsPerMs: 12_500,
  /**
   * Backoff in milliseconds for code whose attempt exceeded the limits. It doubles after each such
   * attempt.
   */
  restMs: 1_000,
  maxRestMs: 64_000,
  /** The maximum number of programs whose backoff is tracked. */
  resting: 1_024,
  /**
   * The maximum number of microseconds that an attempt is charged. Any more on the clock is assumed
   * to be another process's time.
   */
  microseconds: 2_000
} as const

/**
 * Limits for an attempt of deployed code, which may take more of the thread: about a millisecond
 * for the handler, and as much for its input and for its output (pool/thread-choice.ts).
 */
export const DEPLOYED_ATTEMPT = {
  limits: {
    instructions: 125_000,
    steps: 250_000,
    memoryBytes: 1_000_000,
    stackBytes: ATTEMPT.limits.stackBytes,
    stateBytes: 65_536,
    loadInstructions: 500_000,
    /** About 10 ms, once. Code that takes longer to load runs on workers only. */
    loadSteps: 2_500_000,
    loadMemoryBytes: 2_000_000,
    /** Parsing more than this takes more than `loadSteps` anyway, unless it is mostly comments. */
    sourceBytes: MAXIMAL_LIMITS.stateBytes
  },
  frameBytes: 131_072
} as const

/** Limits for a batch: several events of one object that run in turn (batch.ts). */
export const BATCH = {
  /**
   * A batch ends once its events have taken this many steps, about 10 ms, so that other objects get
   * their turn.
   */
  steps: 2_500_000,
  /** What reading and writing one byte of a state costs. */
  stepsPerByte: 8
} as const

/** What deployed code may take of a worker that other objects need too (pool/lanes.ts). */
export const SHORT_RUN = {
  /** The code's own limits apply where they are lower. */
  limits: {
    /** Either limit is reached in about 5 ms. */
    instructions: 1_000_000,
    steps: 1_000_000,
    memoryBytes: 8_000_000,
    /**
     * A quarter of a second, once for each class. That is half of what a stranger's code may take.
     */
    loadInstructions: 10_000_000,
    loadSteps: 50_000_000
  },
  frameBytes: 262_144,
  codeCharacters: 1_048_576,
  /** Copying a kept heap of this size takes about 4 ms. */
  heapBytes: 20_000_000
} as const

/** The workers for long runs (pool/long-pool.ts). */
export const LONG_RUNS = {
  /**
   * At least this many may run, also on one core. Each takes 20 MB, and up to 200 MB while it runs.
   */
  workers: 4,
  /**
   * Their threads have a lower priority, by this much. Beside a thread that is always busy, each
   * gets a third of a core.
   */
  niceness: 3,
  /**
   * The most jobs that may wait in total, and from one group, such as one class called from one
   * address. Further ones fail with BUSY.
   */
  queued: 1_024,
  queuedPerGroup: 256,
  /**
   * A job that has waited this long fails with BUSY. This wait and a run of two seconds fit into
   * the eight seconds that a request has.
   */
  queuedMs: 5_000,
  /**
   * A worker ends after this time without a job. It exceeds `chainMs`, so it has no suspended
   * handler then.
   */
  idleMs: 90_000,
  /** For this many objects, the sandbox remembers whether their last run was long. */
  remembered: 4_096
} as const

/**
 * The heaps that objects keep for `comet.cached` (cache/). One may hold as much as a handler may
 * allocate.
 */
export const CACHES = {
  /**
   * The size of all kept heaps. The smallest takes 400 KB, and one with a Yjs document of 100,000
   * characters 8 MB.
   */
  bytes: 256 * 2 ** 20,
  /** A buffer that has to grow gets this many times what it needs. */
  roomFactor: 1.25,
  /**
   * Garbage is collected when the heap has grown to this many times its size after the last
   * collection.
   */
  garbageFactor: 1.5,
  /** A heap that extends beyond this address is mostly gaps, and is not kept. */
  highestAddress: 200 * 2 ** 20
} as const

/** Limits of the sandbox as a whole: its queue, its caches and its suspended handlers. */
export const SANDBOX_LIMITS = {
  /**
   * The queue's length; further invocations fail with BUSY. 10,000 of the smallest take about 0.1 s
   * to process.
   */
  queued: 10_000,
  /** Invocations of one fairness key that may wait, so that no key can fill the queue alone. */
  queuedPerKey: 2_000,
  /**
   * Invocations dispatched to a worker in advance: enough to keep it busy while the caller's thread
   * does other work.
   */
  aheadPerWorker: 128,
  /**
   * Microseconds of work dispatched to a worker in advance, estimated from recent invocations of
   * the same code. An object that always uses its full budget thus delays others by one invocation,
   * not by 128. If an invocation overruns its estimate by this much, the worker returns its backlog
   * to the queue.
   */
  aheadMicroseconds: 2_000,
  /** The size of a worker's cache of code images: about 4,000 small programs at 8 KB each. */
  imageBytes: 33_554_432,
  /**
   * The size of a worker's cache of images with state: about 370 hot objects, at 90 KB for a state
   * of 10 KB.
   */
  stateImageBytes: 33_554_432,
  /**
   * A state whose message has at least this many bytes always gets an image on its second use.
   * Decoding a smaller state is 5 µs faster than switching images, which a node with many objects
   * would do for each event.
   */
  builtBytes: 512,
  /**
   * Suspended handlers per worker. Each costs the memory that it touched, about 10 KB for a small
   * one, so this limit is usually reached before `chainBytes`.
   */
  chains: 2_000,
  /**
   * Total bytes of suspended handlers. One that fills its memory takes about 100 KB, so 300 of
   * those fit.
   */
  chainBytes: 33_554_432,
  /**
   * Larger suspended handlers share a separate `chainBytes`, so that a few objects with large
   * states cannot crowd out all others.
   */
  largeChainBytes: 262_144,
  /**
   * The total milliseconds that a handler may stay suspended: a backstop for callers that never
   * resume it. A handler should wait for a few quorum reads at most, which take seconds at worst.
   */
  chainMs: 60_000,
  /** Results of loading code that a worker caches: at most about 5 KB each. */
  attempts: 1_000,
  /**
   * MiB of native stack of a worker: the interpreter's deepest recursion within `stackBytes` must
   * fit.
   */
  stackMegabytes: 16
} as const
