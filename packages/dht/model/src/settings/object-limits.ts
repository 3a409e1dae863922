// The configurable limits of objects with code, and the sandbox limits derived from them.
//
// Code from strangers has the small limits of the Comet paper. Code that an operator has deployed
// has limits that suit a server. A limit that the operator sets applies to both.
//
// Loading code has limits of its own, which no setting changes. They go by the code: the sandbox's
// defaults for a file of up to 64 KiB (CODE_BYTES), BUNDLE_LIMITS for a bundle of that size,
// LARGE_CODE_LIMITS up to 1 MiB, and DEPLOYED_CODE_LIMITS for deployed code.
//
// The coordinator of an event applies its own limits. Every node stores, sends and loads objects up
// to the highest possible limits. So an object that one node has accepted stays usable at all
// others, even after a limit is lowered.

import { LruMap } from '@halley/basics'
import { CLASS_LIMITS, type ClassLimits, classLimitsOf, isBundle } from '../record/bundle.ts'
import { CLASS_BYTES, DEPLOYED_CLASS_BYTES } from '../record/instance.ts'
import type { Failure } from '../requests/failure.ts'
import { CODE_BYTES, VALUE_BYTES } from './limits.ts'

export interface ObjectLimits {
  /**
   * Bytecode instructions of a handler in one event, at most 200,000,000. Default: 100,000, and the
   * maximum for deployed code.
   */
  readonly instructions: number
  /**
   * Bytes that a handler may allocate in one event, at most 64,000,000. Default: 100,000, and the
   * maximum for deployed code.
   */
  readonly memoryBytes: number
  /**
   * Encoded bytes of an object's state, of `local` and of a reply, each, at most 1 MiB. Default:
   * 102,400, and the maximum for deployed code.
   */
  readonly stateBytes: number
  /** UTF-8 bytes of an object's code, at most 1 MiB, which is the default. */
  readonly codeBytes: number
}

export const OBJECT_LIMITS: ObjectLimits = {
  instructions: 100_000,
  memoryBytes: 100_000,
  stateBytes: VALUE_BYTES,
  codeBytes: CLASS_BYTES
}

/** These are also the defaults for deployed code. */
export const HIGHEST_OBJECT_LIMITS: ObjectLimits = {
  // One or two seconds. A coordinator has six to answer.
  instructions: 200_000_000,
  memoryBytes: 64_000_000,
  // The limit of a value without code, which fits into records and frames.
  stateBytes: 1_048_576,
  // At this size, three concurrent versions of an object with a usual state still fit into a
  // record.
  codeBytes: CLASS_BYTES
}

/**
 * The limits of the sandbox for handlers. Steps grow with instructions and with memory, because
 * otherwise the step limit would be reached first.
 */
export function sandboxLimits({ instructions, memoryBytes, stateBytes }: ObjectLimits) {
  const steps = Math.min(MAX_STEPS, Math.max(2_000_000, 20 * instructions, 2 * memoryBytes))
  // One second for every ten million steps.
  const wallClockMs = 1_000 * Math.ceil(steps / 10_000_000)
  return { instructions, steps, memoryBytes, stateBytes, wallClockMs }
}

/**
 * About two seconds. A plain loop takes up to two steps for each instruction, and so runs out of
 * instructions first.
 */
const MAX_STEPS = 420_000_000

/**
 * The limits of the sandbox for deployed code, which may also be larger, take longer to load, and
 * recurse more deeply.
 */
export function deployedSandboxLimits(limits: ObjectLimits) {
  return { ...sandboxLimits(limits), ...DEPLOYED_CODE_LIMITS }
}

/**
 * A private cluster's classes may have 4 MiB, so these are four times LARGE_CODE_LIMITS, with a
 * handler's instructions. Some 5,000 nested calls.
 */
const DEPLOYED_CODE_LIMITS = {
  // The extra CODE_BYTES are for the current upgrade code, which a node adds to a stored bundle
  // that lacks it.
  sourceBytes: DEPLOYED_CLASS_BYTES + CODE_BYTES,
  loadInstructions: 200_000_000,
  loadSteps: 400_000_000,
  loadMemoryBytes: 128_000_000,
  stackBytes: 1_048_576
}

/** The limits, or those that the class has set for itself where they are lower. */
export function lowerLimits(limits: ObjectLimits, own: ClassLimits | undefined): ObjectLimits {
  const lowered = { ...limits }
  for (const name of CLASS_LIMITS)
    lowered[name] = Math.max(1, Math.min(limits[name], own?.[name] ?? Infinity))
  return lowered
}

/**
 * The limits of the sandbox that a deployed class has lowered, if any. The same limits give the
 * same frozen object.
 */
export function loweredSandboxLimits(source: string): ReturnType<typeof sandboxLimits> | undefined {
  const own = classLimitsOf(source)
  if (own === undefined) return undefined
  const name = JSON.stringify(own)
  const lowered = lowerLimits(HIGHEST_OBJECT_LIMITS, own)
  // A class lowers its instructions to limit its CPU time, so its memory limit must not raise its
  // step limit.
  const { steps } = sandboxLimits({ ...lowered, memoryBytes: 0 })
  const limits = LOWERED.get(name) ?? Object.freeze({ ...sandboxLimits(lowered), steps })
  LOWERED.set(name, limits)
  return limits
}

const LOWERED = new LruMap<string, ReturnType<typeof sandboxLimits>>(64)

/** The limits of strangers' code and of deployed code, given those that the operator has set. */
export function limitsByAuthor(given: Partial<ObjectLimits>): {
  readonly limits: ObjectLimits
  readonly deployedLimits: ObjectLimits
} {
  const set = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
  return {
    limits: { ...OBJECT_LIMITS, ...set },
    deployedLimits: { ...HIGHEST_OBJECT_LIMITS, ...set }
  }
}

/** Whether the code has more than 64 KiB. */
export function isLargeCode(source: string): boolean {
  // A character takes at most three bytes.
  return (
    source.length > CODE_BYTES ||
    (3 * source.length > CODE_BYTES && Buffer.byteLength(source) > CODE_BYTES)
  )
}

/** Whether an object has code, and either that code is large or its state has more than 100 KiB. */
export function isLargeObject(source: string | undefined, state: Uint8Array | undefined): boolean {
  return source !== undefined && ((state?.length ?? 0) > VALUE_BYTES || isLargeCode(source))
}

/** Why new code is refused, if it is too large. */
export function codeTooLarge(
  source: string,
  { codeBytes: allowed }: ObjectLimits
): Failure | undefined {
  const used = Buffer.byteLength(source)
  if (used <= allowed) return undefined
  const message = `the code has ${used} bytes; at most ${allowed} are allowed`
  return { code: 'CODE_TOO_LARGE', message, details: { used, allowed } }
}

/**
 * The limits of the sandbox for loading a small bundle: four times the sandbox's defaults. They
 * depend on no setting, so stored code always loads.
 */
const BUNDLE_LIMITS = Object.freeze({
  sourceBytes: HIGHEST_OBJECT_LIMITS.codeBytes,
  loadInstructions: 400_000,
  loadSteps: 16_000_000,
  loadMemoryBytes: 4_000_000
})

/**
 * The limits for code of more than 64 KiB. zod takes 40 steps and 7 bytes of heap per byte, and
 * code of tiny functions over twice as much.
 */
const LARGE_CODE_LIMITS = Object.freeze({
  sourceBytes: CLASS_BYTES,
  loadInstructions: 10_000_000,
  loadSteps: 100_000_000,
  loadMemoryBytes: 32_000_000
})

/** The limits of the sandbox for loading this code; undefined if its defaults apply. */
export function codeLimits(source: string) {
  if (isLargeCode(source)) return LARGE_CODE_LIMITS
  return isBundle(source) ? BUNDLE_LIMITS : undefined
}
