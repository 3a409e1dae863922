// The price of an invocation (one run of a handler), in microseconds of CPU and in bytes.
// spending.ts charges it to the budgets.
//
// The price is computed from the sandbox's counts of instructions and native steps, not from a
// clock, so every node charges the same for the same invocation. Only the node's CPU share is
// charged the measured time, if that is higher.
//
// The prices are rounded from `usage.microseconds` (best of 25 runs). Loops, arithmetic, properties
// and calls took 4 to 7 ns per instruction, and regular expressions 1.3 ns per step. So computation
// is charged about twice its real cost, and backtracking three times. Splitting a text until the
// memory is full is charged two thirds.
import { type EncodedValue, NO_USAGE, type RowUsage } from '@halley/model'
import type { Call } from '../handlers/calls.ts'
import type { Invocation, Outcome } from '../handlers/invocation.ts'

export interface Price {
  /** Microseconds of CPU. */
  readonly micros: number
  /**
   * Microseconds for the node's share: as charged, or as measured if that is more. An answer from
   * the cache costs only the lookup.
   */
  readonly shareMicros: number
  /** Bytes of replies, to this event and to earlier ones, and of messages and webhooks. */
  readonly bytes: number
}

/** The round trip to a worker, and restoring the heap. */
const INVOCATION_MICROS = 25

/** The maximum price of a cache hit. */
const CACHE_HIT_MICROS = 1

/** The price of a bytecode instruction, and of a native step. */
const INSTRUCTION_MICROS = 0.008
const STEP_MICROS = 0.004

/** The price per byte of state, argument or reply that enters or leaves the sandbox. */
const BYTE_MICROS = 0.02

/**
 * The price per step of decoding a large input, including the host's work on the same values. It is
 * charged in place of the bytes if it is more: 100 KiB of empty objects take twenty times as long
 * as 100 KiB of records.
 */
const INPUT_STEP_MICROS = 0.01

/**
 * The price of a read of rows, which a worker waits for, and of each row that is read or written.
 * Their bytes are priced as any others.
 */
const READ_MICROS = 20
const ROW_MICROS = 2

/** The price per byte of source that is loaded for the first time, in addition to its steps. */
const SOURCE_BYTE_MICROS = 0.3

/**
 * The cost of a tick besides its handler: a quorum read and a durable write (docs/build/timers.md).
 * Clients pay for those with a request, which a node may refuse. Ticks have no client, so without
 * this price a few hundred objects with many timers would keep all nodes busy.
 */
const TICK_MICROS = 500

/**
 * An invocation whose worker had to be replaced is charged the maximum that an invocation may use
 * (docs/internals/sandbox.md).
 */
const MAX_MICROS = 40_000

/**
 * The price of an invocation that has ended, with or without success.
 *
 * @param measured microseconds by the clock, over all parts of the invocation
 */
export function priceOf(
  invocation: Invocation,
  outcome: Outcome,
  measured = outcome.micros ?? 0
): Price {
  // These codes are free only without any steps, which shows that the handler has not begun.
  if (!outcome.ok && NEVER_RAN.has(outcome.failure.code) && outcome.usage.steps === NO_USAGE.steps)
    return FREE
  if (!outcome.ok && outcome.failure.code === 'WALL_CLOCK_EXCEEDED')
    return { micros: MAX_MICROS, bytes: 0, shareMicros: Math.max(MAX_MICROS, measured) }
  const { instructions, steps } = outcome.usage
  const bytes = repliedBytes(outcome)
  const { reads, rows, bytes: rowBytes } = outcome.rows ?? NO_ROWS
  const transferredBytes = bytesIn(invocation) + bytes + changedBytes(outcome) + rowBytes
  const newSourceBytes = bringsCode(invocation) ? invocation.source.length : 0
  const charged =
    INVOCATION_MICROS +
    (invocation.event === 'timer' ? TICK_MICROS : 0) +
    instructions * INSTRUCTION_MICROS +
    steps * STEP_MICROS +
    reads * READ_MICROS +
    rows * ROW_MICROS +
    Math.max(transferredBytes * BYTE_MICROS, (outcome.loading ?? 0) * INPUT_STEP_MICROS) +
    newSourceBytes * SOURCE_BYTE_MICROS
  const micros = Math.ceil(charged)
  const isCacheHit = outcome.ok && outcome.remembered === true
  return { micros, bytes, shareMicros: isCacheHit ? CACHE_HIT_MICROS : Math.max(micros, measured) }
}

/** Whether the code came with the request. Then the caller pays, not the object's owning node. */
export function bringsCode({ event }: Invocation): boolean {
  return event === 'load' || event === 'put' || event === 'upgrade'
}

/** Bytes that calls send to the network. */
export function bytesOf(calls: readonly Call[]): number {
  return calls.reduce((sum, { payload, value }) => sum + lengthOf(payload) + lengthOf(value), 0)
}

const NO_ROWS: RowUsage = { reads: 0, rows: 0, bytes: 0 }

const FREE: Price = { micros: 0, bytes: 0, shareMicros: 0 }

/** Failures of invocations that never ran. */
const NEVER_RAN: ReadonlySet<string> = new Set(['BUSY', 'CLOSED', 'CLASS_UNAVAILABLE'])

function bytesIn({ state, local, payload, incoming, siblings = [] }: Invocation): number {
  let bytes = lengthOf(state) + lengthOf(local) + lengthOf(payload) + lengthOf(incoming)
  for (const version of siblings) bytes += version.state.length
  return bytes
}

function repliedBytes(outcome: Outcome): number {
  if (!outcome.ok) return 0
  let bytes = lengthOf(outcome.reply)
  for (const { data } of outcome.replies ?? []) bytes += data.length
  for (const { content, context } of outcome.sends ?? [])
    bytes += content.length + lengthOf(context)
  return bytes
}

function changedBytes(outcome: Outcome): number {
  if (!outcome.ok) return 0
  return (
    (outcome.stateChanged ? outcome.state.length : 0) +
    (outcome.localChanged ? outcome.local.length : 0)
  )
}

function lengthOf(value: EncodedValue | undefined): number {
  return value?.length ?? 0
}
