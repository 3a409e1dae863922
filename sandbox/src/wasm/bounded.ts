// Finds the "bounded" WebAssembly functions: those that are short and loop-free, including everything that they call.
//
// The rewriter inserts probes into the QuickJS binary: counters that charge a handler for its work in "steps", so that no code can run for
// long without being charged (coverage.ts). A bounded function always returns quickly, so it needs no probe, and a call to it is treated
// like an ordinary instruction.
import type { Code, FunctionCode } from './code.ts'
import { isBulk, OP } from './instructions.ts'

/**
 * The most instructions in a bounded function, counting a callee's once per call site. This many take well under a microsecond. Only a few
 * such calls fit between two probes, so the probes' steps cover their cost.
 */
const BOUNDED_INSTRUCTIONS = 500

/** Sorts the functions so that callees come before their callers, except within recursive cycles. */
export function calleesFirst(code: Code): FunctionCode[] {
  const order: FunctionCode[] = []
  const seen = new Set<number>()
  const visit = (body: FunctionCode | undefined): void => {
    if (body === undefined || seen.has(body.index)) return
    seen.add(body.index)
    for (let at = body.first; at < body.afterLast; at++) {
      if (code.opcode[at] === OP.call) visit(code.functions[code.operand[at]! - code.imported])
    }
    order.push(body)
  }
  code.functions.forEach(visit)
  return order
}

/**
 * How many instructions a function has, with everything it calls; undefined unless it is bounded: no loop, no bulk operation, no indirect
 * call, direct calls only of bounded functions, and no more than BOUNDED_INSTRUCTIONS.
 *
 * @param sizes the sizes of the bounded functions found so far. The function being examined is not yet among them, so recursive functions
 * are never bounded.
 */
export function boundedSize(
  code: Code,
  body: FunctionCode,
  sizes: ReadonlyMap<number, number>
): number | undefined {
  let size = body.afterLast - body.first
  for (let at = body.first; at < body.afterLast && size <= BOUNDED_INSTRUCTIONS; at++) {
    const opcode = code.opcode[at]
    if (opcode === OP.loop || opcode === OP.callIndirect) return undefined
    // The prefix 0xfc is shared by cheap conversions and by memory.copy and memory.fill, which take time in proportion to a length.
    if (opcode === OP.bulk && isBulk(code.operand[at]!)) return undefined
    if (opcode !== OP.call) continue
    const callee = sizes.get(code.operand[at]!)
    if (callee === undefined) return undefined
    size += callee
  }
  return size <= BOUNDED_INSTRUCTIONS ? size : undefined
}
