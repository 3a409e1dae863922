// Every bound of the sandbox, with its unit, default and derivation.
//
// A limit either belongs to an invocation (`Limits`: a caller may set it for the whole sandbox or for one call) or to the
// sandbox as a whole (`SANDBOX_LIMITS`). A limit that is exceeded ends the invocation with a typed error and leaves
// nothing behind.

export interface Limits {
  /** Bytecode instructions of a handler and everything it awaits. Comet's figure: 100,000. Beyond it: INSTRUCTIONS_EXCEEDED. */
  readonly instructions: number
  /**
   * Native steps: inside the interpreter, the entry of a function is 2, the pass of a loop 1 or 2, a copy 1 and 1 for
   * each 64 bytes (docs/sandbox.md). The attack suite's lasting steps cost 2 to 5 ns, so 2,000,000 are about 10 ms of CPU
   * at the most. 100,000 plain instructions take a few hundred thousand. Beyond it: STEPS_EXCEEDED.
   */
  readonly steps: number
  /**
   * Bytes of heap that the handler allocates and holds at once. Its input (state, `local`, arguments and results of calls) does not count.
   * Beyond it: MEMORY_EXCEEDED.
   */
  readonly memoryBytes: number
  /** Bytes of C stack. A call of a JavaScript function takes about 190, so 256 KiB are some 1,300 nested calls. Beyond it: STACK_EXCEEDED. */
  readonly stackBytes: number
  /**
   * Bytes of the state, of `local`, and of the reply, each, in CBOR. Comet's figure for an object: 100 KB. A state that is larger already
   * may stay as large. Beyond it: STATE_TOO_LARGE.
   */
  readonly stateBytes: number
  /** Bytecode instructions for evaluating the module, once. Most modules spend fewer than 100. Beyond it: INSTRUCTIONS_EXCEEDED. */
  readonly loadInstructions: number
  /**
   * Native steps for parsing, compiling and evaluating the module, once: about 40 a byte of honest source, so 64 KiB fit
   * easily. At 5 ns these are 20 ms. Beyond it: STEPS_EXCEEDED.
   */
  readonly loadSteps: number
  /** Bytes of heap for the parsed and compiled module beyond an empty heap: source, bytecode and constants. Beyond it: MEMORY_EXCEEDED. */
  readonly loadMemoryBytes: number
  /** UTF-8 bytes of source. Beyond it: CODE_INVALID. */
  readonly sourceBytes: number
  /**
   * Milliseconds after which a worker that does not answer is replaced. Never the rule: steps end first. A large input gets
   * as much again for each 25 KB. Beyond it: WALL_CLOCK_EXCEEDED.
   */
  readonly wallClockMs: number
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

/** What callers may raise a limit to; beyond these the derivations above and the heap's size no longer hold. */
export const MAXIMAL_LIMITS: Limits = {
  instructions: 1_000_000_000,
  steps: 2_000_000_000,
  memoryBytes: 64_000_000,
  stackBytes: 1_048_576,
  stateBytes: 1_048_576,
  loadInstructions: 1_000_000_000,
  loadSteps: 2_000_000_000,
  loadMemoryBytes: 4_000_000,
  sourceBytes: 1_000_000,
  wallClockMs: 60_000
}

/** Defaults overlaid with `overrides`. @throws RangeError for what is not an integer between 1 and the maximum */
export function resolveLimits(base: Limits, overrides: Partial<Limits> | undefined): Limits {
  if (overrides === undefined) return base
  const limits: Record<string, number> = { ...base }
  for (const [name, value] of Object.entries(overrides)) {
    if (value === undefined) continue
    const most = MAXIMAL_LIMITS[name as keyof Limits]
    if (most === undefined) throw new RangeError(`there is no limit named ${name}`)
    if (!Number.isInteger(value) || value < 1 || value > most) {
      throw new RangeError(`the limit ${name} must be an integer from 1 to ${most}, not ${value}`)
    }
    limits[name] = value
  }
  return limits as unknown as Limits
}

/**
 * What the input of an event (state, `local`, arguments and results of calls) may take, and what it adds to the handler's limits.
 *
 * Work on a large state takes memory and steps in proportion to it, also where the handler does little: one `push` may copy an array, and
 * `this.list = []` frees every item. With fixed limits, an object could grow until it can neither be read nor shrunk.
 */
export const INPUT = {
  /** Bytes of heap up to which an input adds nothing. */
  smallBytes: 32_768,
  /** Bytes of memory, and steps, that each further byte of heap adds. Filtering an object by `Object.entries` takes 2.6 bytes. */
  extraPerByte: 3,
  /** The most bytes of heap that a byte of a message becomes: an empty array is written in 2 bytes, and takes 96. */
  heapPerByte: 48,
  /** Steps for reading a message, and more for each of its bytes. Most values take fewer than 11; objects that all differ in their names, 76. */
  steps: 450_000,
  stepsPerByte: 128,
  /** Bytes of message for which a worker gets `wallClockMs` once more. */
  wallClockBytes: 25_000
} as const

/** Bytes of memory, and steps, that a handler gets on top of its limits when its input takes so many bytes of heap. */
export function extraFor(inputBytes: number): number {
  return INPUT.extraPerByte * Math.max(0, inputBytes - INPUT.smallBytes)
}

/** The linear memories of machines, in bytes (machine/machines.ts). */
export const HEAPS = {
  /** Static data, 5 MiB of C stack (of which little may be used), and the heap. */
  small: 16 * 2 ** 20,
  /** What of it is free for an event. */
  smallRoom: 9_000_000,
  /** The highest limit of a state, 1 MiB, allows a million empty objects, which take 92 MB. */
  large: 512 * 2 ** 20,
  /** A large machine that has used more is dropped. */
  retained: 64 * 2 ** 20,
  /** A state that takes more gets no image, because it would push hundreds of others out of the cache. */
  imaged: 2_000_000
} as const

/**
 * What an invocation may take that is attempted in the caller's own thread (pool/attempts.ts); what would take more runs in a
 * worker instead. At 4 ns a step and 8 an instruction the handler takes 160 µs at the most, reading its input, writing its
 * outcome and telling why it threw 80 µs each: less than half a millisecond for which the thread is held.
 */
export const ATTEMPT = {
  /** Lower ones of the caller's hold. */
  limits: {
    instructions: 10_000,
    steps: 20_000,
    memoryBytes: 32_768,
    stackBytes: 65_536,
    stateBytes: 4_096,
    loadInstructions: 5_000,
    /** A code of some 8 KB, once: 0.8 ms. */
    loadSteps: 200_000,
    loadMemoryBytes: 65_536,
    sourceBytes: 8_192
  },
  /** Bytes of state, `local` and event together. */
  frameBytes: 8_192,
  /** Bytes of images of code and of code with state that are kept for it, each. */
  imageBytes: 8_388_608,
  /** Steps of an attempt that do not count as holding the thread: 40 µs. */
  freeSteps: 10_000,
  /** Steps beyond these that all attempts may take in a millisecond: 50 µs, 5 % of the thread. A second's worth may be taken at once. */
  stepsPerMs: 12_500,
  /** Milliseconds for which a code is not attempted again that took more than it may; twice as many after each such attempt. */
  restMs: 1_000,
  mostRestMs: 64_000,
  /** Codes of which that is remembered. */
  resting: 1_024,
  /** Microseconds that an attempt is taken to have used at the most, whatever the clock says: the rest is another process's. */
  microseconds: 2_000
} as const

export const SANDBOX_LIMITS = {
  /** Invocations that may wait; more are answered BUSY. 10,000 of the smallest take about 0.1 s to work off. */
  queued: 10_000,
  /** Invocations of one fairness key that may wait, so that no key can fill the queue alone. */
  queuedPerKey: 2_000,
  /** Invocations that a worker is given ahead: enough to keep it busy while the caller's thread is at something else. */
  aheadPerWorker: 128,
  /**
   * Microseconds of work that a worker is given ahead, as far as recent invocations of the same codes tell. An object that
   * costs its full budget each time thus delays others by the one invocation that is running, not by 128. One that takes
   * this much longer than expected makes the worker hand back what waits behind it.
   */
  aheadMicroseconds: 2_000,
  /** Bytes of images of objects' code that a worker keeps: at 8 KB for a small one, some 4,000 codes. */
  imageBytes: 33_554_432,
  /** Bytes of images of code with state that a worker keeps: at about 90 KB for a state of 10 KB, some 370 hot objects. */
  stateImageBytes: 33_554_432,
  /**
   * Bytes of an object's message from which on its state always gets an image when it comes again. Building a smaller one takes 5 µs less
   * than putting its image in the place of another object's, which a node with many objects did for each event.
   */
  builtBytes: 512,
  /**
   * Handlers that may wait for their host in one worker. Each costs what it touched, about 10 KB for a small one, so that
   * as a rule their number is reached first.
   */
  chains: 2_000,
  /** Bytes of all of them. One that fills its memory takes about 100 KB, so 300 of those fit. */
  chainBytes: 33_554_432,
  /** Chains of more bytes have `chainBytes` of their own, so that a few objects with large states cannot take the room of all others. */
  largeChainBytes: 262_144,
  /**
   * Milliseconds that a chain may take altogether: a backstop for callers that never answer. The longest that a handler
   * should wait is the time of a few quorum reads, seconds at worst.
   */
  chainMs: 60_000,
  /** Attempts at loading a code, and what they came to, that a worker remembers: at most about 5 KB each. */
  attempts: 1_000,
  /** MiB of native stack of a worker: the interpreter's deepest recursion within `stackBytes` must fit. */
  stackMegabytes: 16
} as const
