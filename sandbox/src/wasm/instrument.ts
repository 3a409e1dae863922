// The last pass of the rewriter (rewrite.ts): writes the body of each WebAssembly function with its probes (metering code) inserted. The
// code between two probes is copied unchanged.
//
// There are three kinds of insertions: counters of steps and instructions, checks of the stack's depth, and "dirty marks", which record the
// blocks of the heap that a call has modified, so that only those need to be restored.
import { Reader, u32, Writer } from './bytes.ts'
import { type Code, endOf, type FunctionCode } from './code.ts'
import type { ProbeSite } from './coverage.ts'
import type { DispatchSite } from './dispatch.ts'
import { RewriteError } from './errors.ts'
import { I32, isBulk, OP } from './instructions.ts'
import { mark, markedBulk, markedStore, markSites, STORE_LOCALS, storeLocals } from './marks.ts'
import {
  branchCounted,
  countBulk,
  countInstruction,
  countSteps,
  type Places,
  setStackPointer
} from './probes.ts'
import { deepeningWrites } from './stack-pointer.ts'

export interface Instrumentation {
  readonly code: Code
  readonly places: Places
  readonly dispatch: DispatchSite
  readonly sites: ReadonlyMap<number, readonly ProbeSite[]>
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
  /** Dirty marks for stores. */
  marks: number
}

/**
 * The instrumented body of a function, without its size prefix.
 *
 * @throws RewriteError UNRECOGNISED if the function grows the memory
 */
export function instrument(instrumentation: Instrumentation, body: FunctionCode): Uint8Array {
  const { code, places, dispatch, redirected, hook, probes } = instrumentation
  const { bytes } = code
  const writer = new Writer((body.end - body.start) * 2 + 64)
  const reader = new Reader(bytes, body.start, body.end)
  const scratch = declareScratch(reader, writer, body.parameters)
  const operands = storeLocals(scratch + 1)
  const marks = markSites(code, body)
  const sites = [...(instrumentation.sites.get(body.index) ?? [])]
  const deepening = new Set(deepeningWrites(code, body))
  let copied = reader.at

  const insertBefore = (at: number, sequence: readonly number[]) => {
    writer.write(bytes.subarray(copied, code.start[at]))
    writer.write(sequence)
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
      const count = countSteps(places, scratch, steps)
      if (place === 'taken') replace(at, branchCounted(count, operand))
      else insertBefore(at, count)
    }
    switch (code.opcode[at]) {
      case OP.brTable:
        if (at === dispatch.instruction) {
          insertBefore(at, countInstruction(places, scratch, dispatch.programCounter))
        }
        break
      case OP.bulk:
        if (!isBulk(operand)) break
        probes.bulk++
        replace(at, [...countBulk(places, scratch), ...markedBulk(operands, scratch, instructionAt(at))])
        break
      case OP.globalSet:
        if (!deepening.has(at)) break
        probes.stack++
        replace(at, setStackPointer(places, scratch, operand))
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
  writer.write(bytes.subarray(copied, body.end))
  return writer.bytes
}

// Copies a function's local declarations, and appends a scratch i32 and STORE_LOCALS. Returns the index of the first new local.
function declareScratch(reader: Reader, writer: Writer, parameters: number): number {
  const groups = reader.u32()
  const start = reader.at
  let locals = parameters
  for (let group = 0; group < groups; group++) {
    locals += reader.u32()
    reader.byte()
  }
  const added = [[1, I32], ...STORE_LOCALS]
  writer.write(u32(groups + added.length))
  writer.write(reader.bytes.subarray(start, reader.at))
  writer.write(added.flat())
  return locals
}
