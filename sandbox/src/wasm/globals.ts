// The meters, which count what a handler uses: mutable WebAssembly globals that rewrite.ts adds to
// the QuickJS binary, in this order, and exports by these names. The host sets and reads them; only
// code that the rewriter inserted changes them while a program runs.
import { u32 } from './bytes.ts'

export const METERS = [
  /** Bytecode instructions left. Below zero: exhausted. */
  'instructions',
  /** Native steps left. Below zero: exhausted. */
  'steps',
  /**
   * The lowest stack pointer so far: everything from here up to the resting stack pointer may have
   * been written.
   */
  'stackLow',
  /** The stack pointer may not go below this. */
  'stackLimit',
  /** Bytes that the interpreter's allocator holds now, chunk headers included. */
  'memory',
  /** `memory` may not exceed this. */
  'memoryLimit',
  /** The greatest `memory` so far. */
  'memoryPeak',
  /** The size of the request that would have exceeded the limit; 0 when there was none. */
  'memoryRefused',
  /** The end of the highest chunk that the allocator has handed out. */
  'heapTop',
  /** The interpreter's program counter when the instructions ran out. */
  'programCounter',
  /**
   * Not a counter: the pointer to the host function that rewrites the text of each error's stack
   * (../machine/turns.ts).
   */
  'stackHook'
] as const

export type Meter = (typeof METERS)[number]

/**
 * The index of a meter among the globals, as it is written in an instruction. The stack pointer
 * comes first.
 */
export function meterIndex(meter: Meter): number[] {
  return u32(1 + METERS.indexOf(meter))
}

/** The exported name of a meter. */
export function meterExport(meter: Meter): string {
  return `meter.${meter}`
}

/** What meters start with: nothing is exhausted until the machine sets a budget. */
export function initialValue(meter: Meter): number {
  const open: readonly Meter[] = ['instructions', 'steps', 'memoryLimit']
  if (open.includes(meter)) return 0x7fffffff
  // `stackLow` is compared without a sign, so -1 is the highest address.
  return meter === 'stackLow' ? -1 : 0
}

/** The binary's own stack pointer is its only global; it is exported by this name. */
export const STACK_POINTER_EXPORT = 'stackPointer'

/** The binary's table of function pointers is exported by this name. */
export const TABLE_EXPORT = 'functions'
