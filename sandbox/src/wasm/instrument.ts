// The last pass of the rewriter (rewrite.ts): writes the body of each WebAssembly function with its
// probes (metering code) inserted. The code between two probes is copied unchanged.
//
// There are three kinds of insertions: counters of steps and instructions, checks of the stack's
// depth, and "dirty marks", which record the blocks of the heap that a call has modified, so that
// only those need to be restored.
//
// In `instrument`, `at` is an instruction's index in the tables of `code`, and `copied` the byte
// offset up to which the binary has been written. Probes keep their values in locals that are
// appended to the function's own: `scratch`, and `operands` for those of a store.
import { Sink } from '../values/sink.ts'
import { Reader, u32 } from './bytes.ts'
import { type Code, endOf, type FunctionCode } from './code.ts'
import type { DispatchSite } from './dispatch.ts'
import { RewriteError } from './errors.ts'
import { I32, isBulk, OP } from './instructions.ts'
import { mark, markedBulk, markedStore, markSites, STORE_LOCALS, storeLocals } from './marks.ts'
import type { Placement } from './placement.ts'
import {
  branchCounted,
  countBulk,
  countInstruction,
  countSteps,
  setStackPointer
} from './probes.ts'
import { deepeningWrites } from './stack-pointer.ts'

export interface Instrumentation {
  readonly code: Code
  /** The index of the stack guard (appended.ts). */
  readonly deepen: number
  /** The br_table with which QuickJS picks its next bytecode. Instructions are counted there. */
  readonly dispatch: DispatchSite
  /**
   * Where each function counts steps: at its `entry`, `before` a branch, or only when a br_if is
   * `taken`.
   */
  readonly sites: Placement
  /** Calls of the first function become calls of the second. */
  readonly redirected: ReadonlyMap<number, number>
  /** Code to insert before the call at this offset of the binary. */
  readonly hook: { readonly at: number; readonly code: readonly number[] }
  /** How many probes of each kind were written. */
  readonly probes: ProbeCounts
}

export interface ProbeCounts {
  entries: number
  loops: number
  bulk: number
  stack: number
  /**
   * Dirty marks. Stores whose address is in a local share one, and each other store has its own
   * (marks.ts).
   */
  marks: number
}

/**
 * The instrumented body of a function, without its size prefix.
 *
 * @throws RewriteError UNRECOGNISED if the function grows the memory
 */
export function instrument(instrumentation: Instrumentation, body: FunctionCode): Uint8Array {
  const { code, deepen, dispatch, redirected, hook, probes } = instrumentation
  const { bytes } = code
  const writer = new Sink((body.end - body.start) * 2 + 64)
  // The index of the first local that the rewriter adds.
  const scratch = body.parameters + body.locals
  const operands = storeLocals(scratch + 1)
  const marks = markSites(code, body)
  const sites = [...(instrumentation.sites.get(body.index) ?? [])]
  const deepening = new Set(deepeningWrites(code, body))
  // The original bytes up to here are in `writer` already, or were replaced.
  let copied = body.first < body.afterLast ? code.start[body.first]! : body.end
  writer.raw(withScratch(bytes.subarray(body.start, copied)))

  const insertBefore = (at: number, sequence: readonly number[]) => {
    writer.raw(bytes.subarray(copied, code.start[at]))
    writer.raw(sequence)
    copied = code.start[at]!
  }
  const replace = (at: number, sequence: readonly number[]) => {
    insertBefore(at, sequence)
    copied = endOf(code, body, at)
  }

  const instructionAt = (at: number) => bytes.subarray(code.start[at]!, endOf(code, body, at))

  let marked = 0
  for (let at = body.first; at < body.afterLast; at++) {
    const operand = code.operand[at]!
    for (; marks.before[marked]?.at === at; marked++) {
      probes.marks++
      insertBefore(at, mark(marks.before[marked]!))
    }
    while (sites[0]?.at === at) {
      const { place, steps } = sites.shift()!
      if (place === 'entry') probes.entries++
      else probes.loops++
      const count = countSteps(scratch, steps)
      if (place === 'taken') replace(at, branchCounted(count, operand))
      else insertBefore(at, count)
    }
    switch (code.opcode[at]) {
      case OP.brTable:
        if (at === dispatch.instruction) {
          insertBefore(at, countInstruction(scratch, dispatch.programCounter))
        }
        break
      case OP.bulk:
        if (!isBulk(operand)) break
        probes.bulk++
        replace(at, [...countBulk(scratch), ...markedBulk(operands, scratch, instructionAt(at))])
        break
      case OP.globalSet:
        if (!deepening.has(at)) break
        probes.stack++
        replace(at, setStackPointer(scratch, operand, deepen))
        break
      case OP.call: {
        if (code.start[at] === hook.at) insertBefore(at, hook.code)
        const target = redirected.get(operand)
        if (target !== undefined) replace(at, [OP.call, ...u32(target)])
        break
      }
      case OP.memoryGrow:
        throw new RewriteError('UNRECOGNISED', `function ${body.index} grows the memory by itself`)
      default:
        if (!marks.alone.has(at)) break
        probes.marks++
        replace(at, markedStore(operands, instructionAt(at), operand))
    }
  }
  writer.raw(bytes.subarray(copied, body.end))
  return writer.written
}

/** A function's declarations of locals, followed by a scratch i32 and STORE_LOCALS. */
function withScratch(declarations: Uint8Array): number[] {
  const reader = new Reader(declarations)
  const added = [[1, I32], ...STORE_LOCALS]
  return [...u32(reader.u32() + added.length), ...declarations.subarray(reader.at), ...added.flat()]
}
