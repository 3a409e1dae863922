// Sets the interpreter's budgets (instructions, steps, memory and stack) before code runs, and
// explains the WebAssembly trap that ends it when one runs out. The meters, which are globals that
// the instrumented interpreter updates as it runs (../wasm/globals.ts), show which budget that was.
import type { Limits } from '../limits.ts'
import { ClockForbidden, HeapFull, type Instance, InterpreterFault } from './instance.ts'
import { type InvocationError, InvocationFailure } from './outcome.ts'

/** Budgets of a phase, and what they are called in `Limits`. */
export interface Budget {
  readonly instructions: number
  readonly steps: number
  readonly memoryBytes: number
  readonly stackBytes: number
  readonly names: Readonly<Record<'instructions' | 'steps' | 'memory', keyof Limits>>
}

/**
 * The allocator's block can be this much larger than the requested size, so allocations only
 * succeed for certain this far below a limit.
 */
export const LARGEST_REMAINDER = 24

export const HANDLER_NAMES = {
  instructions: 'instructions',
  steps: 'steps',
  memory: 'memoryBytes'
} as const

/** Sets the meters of an idle instance to a budget. */
export function arm({ meters, stackPointer }: Instance, budget: Budget): void {
  meters.instructions.value = budget.instructions
  meters.steps.value = budget.steps
  meters.memoryLimit.value = meters.memory.value + budget.memoryBytes
  meters.stackLimit.value = stackPointer.value - budget.stackBytes
}

/** Lifts all budgets, for sandbox work that the object's code cannot influence. */
export function disarm({ meters, stackPointer }: Instance): void {
  meters.instructions.value = 0x7fffffff
  meters.steps.value = 0x7fffffff
  meters.memoryLimit.value = 0x7fffffff
  meters.stackLimit.value = stackPointer.value - 1_048_576
}

/**
 * Converts the exception that stopped the interpreter into an invocation error.
 *
 * @param doing the handler or other activity, for the message
 * @param base the allocator's bytes when the budget began
 * @throws `stopped` itself if it is a bug in the sandbox
 */
export function explain(
  instance: Instance,
  stopped: unknown,
  doing: string,
  budget: Budget,
  base: number
): InvocationError {
  const { meters } = instance
  const { names, instructions, steps, memoryBytes } = budget
  const refused = meters.memoryRefused.value >>> 0
  if (stopped instanceof InvocationFailure) return stopped.error
  // V8's own stack overflowed. That takes precedence over any other exhausted budget.
  if (stopped instanceof RangeError) return stackExceeded(doing, budget)
  if (stopped instanceof ClockForbidden)
    return { code: 'HANDLER_THREW', message: clockForbidden(doing) }
  if (stopped instanceof HeapFull) {
    const message = `${doing} and its input need more than the ${formatNumber(instance.memory.length)} bytes that the interpreter has`
    return { code: 'MEMORY_EXCEEDED', message, limit: names.memory }
  }
  if (refused > 0) {
    const wanted = meters.memory.value - base + refused
    return exceeded('MEMORY_EXCEEDED', doing, names.memory, wanted, memoryBytes, 'bytes of memory')
  }
  if (meters.instructions.value < 0)
    return exceeded('INSTRUCTIONS_EXCEEDED', doing, names.instructions, instructions, instructions)
  if (meters.steps.value < 0)
    return exceeded('STEPS_EXCEEDED', doing, names.steps, steps, steps, 'native steps')
  if (meters.stackLow.value >>> 0 < meters.stackLimit.value) return stackExceeded(doing, budget)
  if (stopped instanceof WebAssembly.RuntimeError || stopped instanceof InterpreterFault) {
    return {
      code: 'SANDBOX_FAULT',
      message: `${doing} made the interpreter fail: ${stopped.message}`
    }
  }
  throw stopped
}

function stackExceeded(doing: string, { stackBytes }: Budget): InvocationError {
  return exceeded('STACK_EXCEEDED', doing, 'stackBytes', stackBytes, stackBytes, 'bytes of stack')
}

function exceeded(
  code: InvocationError['code'],
  doing: string,
  limit: keyof Limits,
  used: number,
  allowed: number,
  unit = 'instructions'
): InvocationError {
  const message = `${doing} used ${formatNumber(used)} of ${formatNumber(allowed)} ${unit}`
  return { code, message, limit, used, allowed }
}

function clockForbidden(doing: string): string {
  return `${doing} read the clock, which is not available in onMerge, in onValidate or while a module loads: every replica must compute the same result`
}

/** 100000 → "100,000". Written out, because it must not depend on the process's locale. */
export function formatNumber(value: number): string {
  return String(value).replace(/\B(?=(\d{3})+$)/g, ',')
}
