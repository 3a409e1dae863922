// Meters one run of a handler (an invocation): sets the budgets of its three phases, and reads what
// was used. Instructions are QuickJS bytecodes, and steps measure the native work inside the
// interpreter (../limits.ts).
//
//   reading the input     is the sandbox's work, with steps in proportion to the message; the heap
//                         that it fills is not the handler's
//   the handler           instructions, steps, memory, stack; a large input adds to steps and
//                         memory (INPUT, in limits.ts)
//   writing the outcome   is the sandbox's work again, with budgets in proportion to what the heap
//                         holds
//
// So the reported usage is the handler's alone. It is the same whether the state was decoded or
// came from a cached image, and whether the outcome was serialised or found to be unchanged.
//
// The interpreter's meters of instructions and steps count down. All steps so far are
// `#steps + #armed - meters.steps`. So a larger budget raises `#armed` and the meter alike, and a
// refund raises `#steps` and the meter alike. `#loading` is the part of all steps that went into
// input and refunds.
//
// An event of a workflow processes a slice of its journal, and `beginEntry` gives each entry fresh
// limits (`#room`). A turn is the part of the workflow's function that runs in response to one
// entry. In stored workflows of revision 2 of the rules
// (../old-data/marked-limits.ts), a long turn may pause and continue in the next event.
import { steadyMs } from '@halley/clock'
import {
  CACHES,
  DEFAULT_LIMITS,
  extraFor,
  INPUT,
  type Limits,
  REPLAY,
  ROW_LIMITS,
  type RunLimits
} from '../limits.ts'
import { MARKED } from '../old-data/marked-limits.ts'
import { VALUE_DEPTH } from '../values/value.ts'
import { type Budget, explain, formatNumber, HANDLER_NAMES } from './exhaustion.ts'
import { invalidValue } from './failures.ts'
import type { Instance, JournalMeter } from './instance.ts'
import type { Interpreter } from './interpreter.ts'
import type { InvocationError, Usage, Used } from './outcome.ts'

/** A handler's usage so far, plus the heap bytes and steps that its input took. */
export interface Spent extends Used {
  readonly input: number
  readonly loading: number
}

type Work = Pick<Limits, 'instructions' | 'steps'>
type Room = Omit<Budget, 'names'>

/** Budgets of the sandbox's own work for an invocation. */
export interface Overheads {
  /**
   * Decoding a message. Only property names that collide in the interpreter's hash tables can
   * exhaust these steps.
   */
  readonly input: Room & { readonly stepsPerByte: number }
  /**
   * Encoding state, `local`, reply and actions: fewer than 2 steps per byte of heap that they
   * occupy. The bytecode instructions collect the parts; the serialiser itself executes none.
   */
  readonly outcome: Omit<Room, 'memoryBytes'> & { readonly stepsPerHeapByte: number }
  /**
   * Describing an exception, or locating an invalid part of an outcome: a few strings and one
   * traversal.
   */
  readonly description: Room
  /** The most steps that a large input or module adds to the handler's. */
  readonly extraSteps: number
}

/** The meters have 32 bits. */
const MAX_INT32 = 0x7fffffff

/**
 * The allowance for work that does not count against a handler, in steps and in instructions: about
 * a second.
 */
const EXEMPT_STEPS = 200_000_000

/**
 * Enough to hide or restore the most private fields that a state can have
 * (../guest/bootstrap/privates.js).
 */
const STATE_INSTRUCTIONS = 50_000

const OVERHEADS: Overheads = {
  input: {
    instructions: STATE_INSTRUCTIONS,
    steps: INPUT.steps,
    stepsPerByte: INPUT.stepsPerByte,
    memoryBytes: MAX_INT32,
    stackBytes: 131_072
  },
  outcome: {
    instructions: STATE_INSTRUCTIONS,
    steps: 450_000,
    stepsPerHeapByte: 4,
    stackBytes: 131_072
  },
  description: { instructions: 200_000, steps: 400_000, memoryBytes: 100_000, stackBytes: 131_072 },
  extraSteps: MAX_INT32
}

/**
 * The smaller budgets of an attempt (bounds.ts).
 * @param inputBytes the heap that its input may take
 */
export function attemptOverheads({ instructions, steps }: Work, inputBytes: number): Overheads {
  return {
    input: { ...OVERHEADS.input, steps, stepsPerByte: 0, memoryBytes: inputBytes },
    outcome: { ...OVERHEADS.outcome, steps, stepsPerHeapByte: 0 },
    description: { ...OVERHEADS.description, instructions, steps },
    extraSteps: OVERHEADS.extraSteps
  }
}

const NOTHING: Spent = { instructions: 0, steps: 0, memory: 0, input: 0, loading: 0 }

/**
 * Exempt work does not count against the handler's limits (see `exempt`). While it runs, this saves
 * the handler's meters and step budget. `allowed` is what the exempt work may take.
 */
interface Exemption extends Work {
  readonly budget: number
  readonly isLoad: boolean
  readonly allowed: Work
}

type Phase = 'before' | 'input' | 'handler' | 'outcome' | 'described'

const NO_ROOM: Room = { instructions: 0, steps: 0, memoryBytes: 0, stackBytes: 0 }

export class InvocationMeter implements JournalMeter {
  /**
   * The heap that loading the object's module took. The machine sets it before the handler runs.
   */
  moduleBytes = 0
  readonly #instance: Instance
  readonly #collectAt: number
  #limits: RunLimits
  /** The limits as they were before `makeRoom` raised them. */
  readonly #usualLimits: RunLimits
  #phase: Phase = 'before'
  // The allocator's bytes in the program's image.
  #base = 0
  // The allocator's bytes before the current input was decoded, and the bytes taken by all input so
  // far.
  #start = 0
  #input: number
  // The step budget for decoding the current message, and the steps that earlier messages took.
  #inputSteps = 0
  #loading: number
  // Usage before the handler was last suspended.
  readonly #before: Spent
  readonly #overheads: Overheads
  #used: Used
  // The handler's peak memory before `#floor` last rose.
  #peak: number
  // The steps of earlier phases, and the current phase's budget.
  #steps = 0
  #armed = 0
  // The depth of nested exempt work, the steps that it has taken, and the handler's meters while it
  // runs.
  #exemptions = 0
  #exempted = 0
  #saved: Exemption | undefined
  // What the loads of caches have taken.
  #loads: Work = NOTHING
  // What is added to the limits of a workflow's event, which may process several entries of the
  // run's journal.
  #room = NO_ROOM

  /**
   * @param before the usage before the handler was suspended; one budget covers all its resumptions
   */
  constructor(
    { instance, collectAt }: Interpreter,
    limits: RunLimits,
    before: Spent = NOTHING,
    overheads: Overheads = OVERHEADS
  ) {
    this.#instance = instance
    this.#collectAt = collectAt
    this.#input = before.input
    this.#loading = before.loading
    this.#limits = this.#usualLimits = limits
    this.#before = before
    this.#overheads = overheads
    this.#used = before
    this.#peak = before.memory
  }

  /**
   * Raises the limits. Call once, before the handler runs. It does nothing in a trial (`#isTrial`).
   */
  makeRoom(raise: (limits: RunLimits) => RunLimits): void {
    if (!this.#isTrial) this.#limits = raise(this.#limits)
  }

  /**
   * Whether this is an attempt or a short run (../pool/). Such a trial only finds out whether the
   * event is short, so its limits are never raised. An event that exceeds them runs again with its
   * full limits.
   */
  get #isTrial(): boolean {
    return this.#instance.host.attempted || this.#limits.isShort === true
  }

  /**
   * Call before a message is read.
   *
   * @param base the allocator's bytes in the program's image
   */
  beginInput(base: number, message: Uint8Array): void {
    const { instructions, steps, stepsPerByte, memoryBytes, stackBytes } = this.#overheads.input
    this.#enter('input')
    this.#base = base
    // At the start of an event, all that the heap holds beyond the program's image is input. A
    // resumed handler has data of its own there, so only what this message adds counts.
    this.#start = this.#before === NOTHING ? base : this.#instance.meters.memory.value
    this.#inputSteps = steps + stepsPerByte * message.length
    // Reading makes no garbage.
    this.#instance.setWord(this.#collectAt, MAX_INT32)
    this.#arm(instructions, this.#inputSteps, base + memoryBytes, stackBytes)
  }

  /**
   * Accounts for a state that came from a cached image, as if it had been decoded in `steps` steps.
   */
  reused(steps: number): void {
    this.#loading += steps
  }

  /** Native steps that reading the input has taken so far. */
  get loading(): number {
    return this.#loading + (this.#phase === 'input' ? this.#taken : 0)
  }

  /** Native steps of all phases so far, including the sandbox's own work. */
  get steps(): number {
    return this.#steps + this.#taken
  }

  /** Whether the handler is running, in which case an error can name a source position. */
  get inHandler(): boolean {
    return this.#phase === 'handler'
  }

  /**
   * Call when the input has been read. Sets the meters to what the handler has left of its limits.
   */
  beginHandler(): void {
    const { meters } = this.#instance
    const held = meters.memory.value
    this.#enter('handler')
    this.#input += held - this.#start
    const { instructions, steps, memoryBytes, stackBytes } = this.#budget()
    const before = this.#before
    this.#arm(
      instructions - before.instructions,
      steps - before.steps,
      this.#floor + memoryBytes,
      stackBytes
    )
    meters.memoryPeak.value = held
    // Garbage is collected when half of the default memory is spent. That must not depend on the
    // limits, which are lower in an attempt. A resumed handler may be near or past that point
    // already, and then gets a further quarter.
    const half = (DEFAULT_LIMITS.memoryBytes + this.#extra) >>> 1
    this.#instance.setWord(this.#collectAt, Math.max(this.#floor + half, held + (half >>> 1)))
  }

  /**
   * Decodes a message while the handler runs. Its heap and steps count as input, so they add to the
   * handler's limits.
   */
  receive<T>(message: Uint8Array, decode: () => T): T {
    const { meters, view, setWord } = this.#instance
    const [held, left, budget] = [meters.memory.value, meters.steps.value, this.#budget().steps]
    const collectAt = view.getUint32(this.#collectAt, true)
    this.#peak = Math.max(this.#peak, meters.memoryPeak.value - this.#floor)
    const allowed = ROW_LIMITS.inputSteps + INPUT.stepsPerByte * message.length
    meters.steps.value = allowed
    meters.memoryLimit.value = MAX_INT32
    setWord(this.#collectAt, MAX_INT32)
    try {
      return decode()
    } finally {
      // This also runs if the heap is full, so that the failure has the right usage.
      const [grown, taken] = [meters.memory.value - held, allowed - meters.steps.value]
      this.#input += grown
      this.#loading += taken
      this.#steps += taken
      // The larger input may have raised the budget. The handler continues with the steps that it
      // had left, plus that raise. If the decoding has exceeded its own budget, the handler has no
      // steps left.
      const more = this.#budget().steps - budget
      this.#armed += more
      meters.steps.value = taken > allowed ? -1 : left + more
      meters.memoryLimit.value = Math.min(MAX_INT32, this.#floor + this.#budget().memoryBytes)
      meters.memoryPeak.value = meters.memory.value
      setWord(this.#collectAt, Math.min(MAX_INT32, collectAt + grown))
    }
  }

  /**
   * Gives back steps that were the sandbox's own work. They count as `loading`, which the usage
   * reports, but which has no limit.
   */
  refund(steps: number): void {
    this.#instance.meters.steps.value += steps
    this.#loading += steps
    this.#steps += steps
  }

  /**
   * Begins or ends work that does not count against the handler: checking arguments, and loading a
   * cache. All such work of an event shares one allowance. Loads run the author's code, so together
   * they also stay within the handler's limits. Strangers' code has no allowance, and pays for this
   * work like for any other.
   *
   * @param work that begins; undefined when it ends
   */
  exempt(work: 'check' | 'load' | undefined): void {
    this.#exemptions = Math.max(0, this.#exemptions + (work === undefined ? -1 : 1))
    if (this.#limits.isDeployed !== true) return
    // Only the outermost of nested exemptions changes the meters.
    if (this.#saved === undefined && this.#exemptions > 0) this.#beginExempt(work === 'load')
    else if (this.#saved !== undefined && this.#exemptions === 0) this.#endExempt(this.#saved)
  }

  #beginExempt(isLoad: boolean): void {
    const { instructions, steps } = this.#instance.meters
    const shared = this.#exemptSteps - this.#exempted
    const left = (limit: keyof Work) =>
      Math.min(shared, isLoad ? this.#limits[limit] - this.#loads[limit] : MAX_INT32)
    const allowed = { instructions: left('instructions'), steps: left('steps') }
    const budget = this.#budget().steps
    this.#saved = { instructions: instructions.value, steps: steps.value, budget, isLoad, allowed }
    instructions.value = allowed.instructions
    steps.value = allowed.steps
  }

  #endExempt(saved: Exemption): void {
    const { meters } = this.#instance
    // Rows that were read meanwhile have raised the budget and the running meter by `more`
    // (`receive`). The work's allowances are charged only beyond that.
    const more = this.#budget().steps - saved.budget
    const taken = saved.allowed.steps + more - meters.steps.value
    const instructions = saved.allowed.instructions - meters.instructions.value
    this.#exempted += Math.max(taken - more, instructions)
    const loads = this.#loads
    if (saved.isLoad)
      this.#loads = {
        instructions: loads.instructions + instructions,
        steps: loads.steps + taken - more
      }
    this.#saved = undefined
    // Restores the handler's meters as if it had paid for the work's steps. The refund then moves
    // those to `#loading`.
    meters.instructions.value = saved.instructions
    meters.steps.value = saved.steps + more - taken
    this.refund(taken)
  }

  /**
   * The steps left in the slice, which is the part of a workflow's journal that one event processes
   * (REPLAY, in ../limits.ts).
   */
  get sliceSteps(): number {
    const { instructions, steps, memoryBytes } = this.#spentSoFar()
    // If the heap is too large to be kept, the slice does not end. The next event would have to
    // begin the replay again, and would stop at the same entry.
    if (!this.#isKeepable) return MAX_INT32 - Math.max(instructions, steps)
    return memoryBytes > REPLAY.sliceBytes ? 0 : REPLAY.sliceSteps - Math.max(instructions, steps)
  }

  // Undefined unless the turn (turns.ts) should pause now. Otherwise its steps so far, including
  // the `earlier` ones of previous events. A turn that has taken too many may no longer pause, so
  // it runs into the limits of its event, and fails.
  stepsAtPause(earlier: number): number | undefined {
    const { isDeployed, steps: limit, memoryBytes } = this.#usualLimits
    const { meters } = this.#instance
    if (!isDeployed || this.#isTrial || earlier >= MARKED.entrySteps * limit) return undefined
    const { steps } = this.#spentSoFar()
    if (steps < Math.min(limit, MARKED.pauseAfterSteps) || !this.#isKeepable) return undefined
    return meters.memory.value - this.#base <= MARKED.memory * memoryBytes
      ? earlier + steps
      : undefined
  }

  /** Whether the heap can be kept for the next event (../cache/keeper.ts). */
  get #isKeepable(): boolean {
    return this.#instance.meters.heapTop.value <= CACHES.highestAddress
  }

  /**
   * Raises the budgets for the next entry of the journal. Repeated calls cannot raise them without
   * bound, because they stop when the slice is over.
   */
  beginEntry(isReplay: boolean): boolean {
    if (this.#limits.isDeployed !== true || this.#saved !== undefined || this.sliceSteps <= 0)
      return false
    const { meters } = this.#instance
    const before = this.#budget()
    // A new entry gets back all that the event has spent so far, and so begins with exactly the
    // limits. Replayed entries share one larger allowance. A trial gets only the additional stack.
    const room = isReplay ? roomForReplay(this.#limits) : this.#spentSoFar()
    this.#room = this.#isTrial ? { ...NO_ROOM, stackBytes: room.stackBytes } : room
    const after = this.#budget()
    this.#armed += after.steps - before.steps
    meters.steps.value += after.steps - before.steps
    meters.instructions.value += after.instructions - before.instructions
    meters.memoryLimit.value = Math.min(MAX_INT32, this.#floor + after.memoryBytes)
    meters.stackLimit.value -= after.stackBytes - before.stackBytes
    return true
  }

  #spentSoFar(): Room {
    const { meters } = this.#instance
    const { instructions, steps } = this.#budget()
    return {
      instructions: instructions - meters.instructions.value,
      steps: steps - meters.steps.value,
      memoryBytes: Math.max(0, meters.memory.value - this.#floor),
      stackBytes: 0
    }
  }

  /** The allowance for exempt work. */
  get #exemptSteps(): number {
    return this.#isTrial ? this.#limits.steps : EXEMPT_STEPS
  }

  /** Allocated bytes above this level count as the handler's memory. */
  get #floor(): number {
    return this.#base + this.#input
  }

  /** Records the handler's usage, and sets the budgets for serialising its output. */
  endHandler(): void {
    this.#recordUsage()
    this.#enter('outcome')
    const held = this.#instance.meters.memory.value
    const live = Math.max(0, held - this.#base)
    // The serialiser holds several copies of the output while it works, and one string may be
    // referenced from many places.
    const memory = held + 4 * live + 8 * this.#limits.stateBytes + 65_536
    const { instructions, steps, stepsPerHeapByte, stackBytes } = this.#overheads.outcome
    this.#arm(instructions, steps + stepsPerHeapByte * live, memory, stackBytes)
  }

  /**
   * The handler has finished or was stopped. Describing the failure has a small budget of its own.
   */
  beginDescription(): void {
    const { meters } = this.#instance
    if (this.#phase === 'handler') this.#recordUsage()
    this.#enter('described')
    meters.memoryRefused.value = 0
    const { instructions, steps, memoryBytes, stackBytes } = this.#overheads.description
    this.#arm(instructions, steps, meters.memory.value + memoryBytes, stackBytes)
  }

  // Adds the steps of the current phase to the totals. Reading a meter is slow, so it is read once.
  #enter(phase: Phase): void {
    const taken = this.#taken
    this.#steps += taken
    if (this.#phase === 'input') this.#loading += taken
    this.#phase = phase
  }

  /** Native steps of the current phase. */
  get #taken(): number {
    return this.#armed === 0 ? 0 : this.#armed - Math.max(0, this.#instance.meters.steps.value)
  }

  /** Sets the meters to the budget of a phase. */
  #arm(instructions: number, steps: number, memoryLimit: number, stackBytes: number): void {
    const { meters, stackPointer } = this.#instance
    this.#armed = Math.min(MAX_INT32, steps)
    meters.instructions.value = instructions
    meters.steps.value = this.#armed
    meters.memoryLimit.value = Math.min(MAX_INT32, memoryLimit)
    meters.stackLimit.value = stackPointer.value - stackBytes
  }

  #recordUsage(): void {
    const { meters } = this.#instance
    const { instructions, steps } = this.#budget()
    this.#used = {
      // `#saved` is still set if the handler was stopped in the middle of exempt work.
      instructions:
        instructions - Math.max(0, this.#saved?.instructions ?? meters.instructions.value),
      steps: this.#saved
        ? this.#saved.allowed.steps - meters.steps.value
        : steps - Math.max(0, meters.steps.value),
      memory: Math.max(this.#peak, meters.memoryPeak.value - this.#floor)
    }
  }

  /** Native steps of the handler, once it has ended. */
  get handlerSteps(): number {
    return this.#used.steps
  }

  /** What the handler has used so far, over all its resumptions. */
  get used(): Spent {
    return { ...this.#used, input: this.#input, loading: this.#loading }
  }

  /** Records the usage of a load that failed, or after which no handler runs. */
  loaded({ instructions, steps, memory }: Used): void {
    this.#used = { instructions, steps, memory }
  }

  /**
   * Converts the exception that has stopped the interpreter into an error. An exhausted budget is
   * one of the handler's limits only while the handler itself runs. Exempt work, reading the input
   * and writing the outcome have other budgets, and so get other messages.
   * @param handler what was running, for the message
   */
  explain(stopped: unknown, handler: string): InvocationError {
    const error = explain(this.#instance, stopped, handler, this.#budget(NO_ROOM), this.#floor)
    if (this.#phase === 'before') return error
    if (this.#saved !== undefined && (error.limit === 'steps' || error.limit === 'instructions')) {
      const { isLoad } = this.#saved
      const allowed = Math.min(this.#exemptSteps, isLoad ? this.#limits[error.limit] : MAX_INT32)
      const work = isLoad ? 'loading its cache' : 'checking its arguments'
      const message = `${handler} used all ${formatNumber(allowed)} ${error.limit} for ${work}`
      return { ...error, message, handler, used: allowed, allowed }
    }
    if (this.#phase === 'input' && error.code === 'STEPS_EXCEEDED')
      return this.#inputTooSlow(handler)
    if (this.#phase === 'outcome' && error.code !== 'SANDBOX_FAULT' && error.limit !== undefined) {
      if (error.code === 'STACK_EXCEEDED') return tooDeep(handler)
      return error.code === 'STATE_TOO_LARGE' ? { ...error, handler } : this.#tooLarge(handler)
    }
    return { ...error, handler }
  }

  /** @param started `steadyMs()` when the invocation began */
  usage(started: number): Usage {
    if (this.#phase === 'handler') this.#recordUsage()
    const { instructions, steps, memory } = this.#used
    const microseconds = Math.round((steadyMs() - started) * 1000)
    const extra = this.#extra
    const { loading } = this
    const usage = { instructions, steps, memory, microseconds }
    if (extra === 0 && loading <= INPUT.steps) return usage
    return { ...usage, ...(extra === 0 ? {} : { extra }), loading }
  }

  #tooLarge(handler: string): InvocationError {
    const { stateBytes } = this.#limits
    const message = `what ${handler} left is too large to be written; state, local and reply may take ${formatNumber(stateBytes)} bytes each`
    return { code: 'STATE_TOO_LARGE', message, handler, limit: 'stateBytes', allowed: stateBytes }
  }

  #inputTooSlow(handler: string): InvocationError {
    const message = `reading the input of ${handler} took more than ${formatNumber(this.#inputSteps)} native steps, more than any ordinary value of its size; its names collide`
    return {
      code: 'STEPS_EXCEEDED',
      message,
      handler,
      used: this.#inputSteps,
      allowed: this.#inputSteps
    }
  }

  // The bytes and steps that a large input or module adds to the limits. A large module adds them
  // only if the caller has raised `loadMemoryBytes` for libraries. So the default limits still
  // bound an event's time.
  get #extra(): number {
    const hasRoom = this.#limits.loadMemoryBytes > DEFAULT_LIMITS.loadMemoryBytes
    return extraFor(this.#input, hasRoom ? this.moduleBytes : 0)
  }

  /**
   * The handler's limits, with the allowances for a large input or module, and for a workflow's
   * entries.
   */
  #budget(room = this.#room): Budget {
    const { instructions, steps, memoryBytes, stackBytes } = this.#limits
    const extra = this.#extra
    // A short run has to stay short, so the allowance at most doubles its steps.
    const extraSteps = Math.min(extra, this.#limits.isShort ? steps : this.#overheads.extraSteps)
    return {
      instructions: instructions + room.instructions,
      steps: Math.min(MAX_INT32, steps + room.steps + extraSteps),
      memoryBytes: memoryBytes + room.memoryBytes + extra,
      stackBytes: stackBytes + room.stackBytes,
      names: HANDLER_NAMES
    }
  }
}

/**
 * The serialiser hit its recursion limit, which is far beyond the nesting that a value may have.
 */
function tooDeep(handler: string): InvocationError {
  return {
    ...invalidValue(`what ${handler} left is nested more than ${VALUE_DEPTH} levels deep`),
    handler
  }
}

function roomForReplay({ instructions, steps, memoryBytes }: Limits): Room {
  const more = (limit: number) => Math.floor(REPLAY.share * limit) + REPLAY.constant
  return {
    instructions: more(instructions),
    steps: more(steps),
    memoryBytes: more(memoryBytes),
    stackBytes: REPLAY.stackBytes
  }
}
