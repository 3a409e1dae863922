// Decides where in the QuickJS binary to insert probes: the counters that charge a handler for work
// inside the interpreter. coverage.ts analyses one function; this file runs it over all of them,
// and tells it what is known about each callee:
//
// - A "bounded" function is short and loop-free, including all that it calls. It needs no probe,
//   and a call to it counts as an ordinary instruction.
// - A "certain" function passes a probe on every call, so its caller need not add one.
//
// Callees are analysed before their callers. So a probe is only ever omitted because of probes that
// are already placed, and two functions cannot each rely on the other's.
import type { Code, FunctionCode } from './code.ts'
import { type Callee, coverage, type ProbeSite } from './coverage.ts'
import { isBulk, OP } from './instructions.ts'
import type { Sliced } from './slices.ts'

/** The probes of each function that has any, in the order of its code. */
export type Placement = ReadonlyMap<number, readonly ProbeSite[]>

/**
 * A generator, which yields after each function so that the caller can spread the work over time.
 * @param dispatch the instruction with which the interpreter fetches the next bytecode, if there is
 *   one
 */
export function* placeProbes(code: Code, dispatch: number | undefined): Sliced<Placement> {
  const boundedSizes = new Map<number, number>()
  const certain = new Set<number>()
  const sites = new Map<number, readonly ProbeSite[]>()
  const callee = (index: number): Callee =>
    boundedSizes.has(index) ? 'bounded' : certain.has(index) ? 'certain' : 'unknown'
  for (const body of calleesFirst(code)) {
    yield
    const size = boundedSize(code, body, boundedSizes)
    if (size !== undefined) {
      boundedSizes.set(body.index, size)
      continue
    }
    const found = coverage(code, body, callee, dispatch)
    if (found.certain) certain.add(body.index)
    if (found.sites.length > 0) sites.set(body.index, found.sites)
  }
  return sites
}

/**
 * The most instructions in a bounded function, counting a callee's once per call site. This many
 * take well under a microsecond. Only a few such calls fit between two probes, so the probes' steps
 * cover their cost.
 */
const BOUNDED_INSTRUCTIONS = 500

/**
 * Sorts the functions so that callees come before their callers, except within recursive cycles.
 */
function calleesFirst(code: Code): FunctionCode[] {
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
 * How many instructions a function has, with everything it calls; undefined unless it is bounded:
 * no loop, no bulk operation, no indirect call, direct calls only of bounded functions, and no more
 * than BOUNDED_INSTRUCTIONS.
 *
 * @param sizes the sizes of the bounded functions found so far. The function being examined is not
 *   yet among them, so recursive functions are never bounded.
 */
function boundedSize(
  code: Code,
  body: FunctionCode,
  sizes: ReadonlyMap<number, number>
): number | undefined {
  let size = body.afterLast - body.first
  for (let at = body.first; at < body.afterLast && size <= BOUNDED_INSTRUCTIONS; at++) {
    const opcode = code.opcode[at]
    if (opcode === OP.loop || opcode === OP.callIndirect) return undefined
    // The prefix 0xfc is shared by cheap conversions and by memory.copy and memory.fill, which take
    // time in proportion to a length.
    if (opcode === OP.bulk && isBulk(code.operand[at]!)) return undefined
    if (opcode !== OP.call) continue
    const callee = sizes.get(code.operand[at]!)
    if (callee === undefined) return undefined
    size += callee
  }
  return size <= BOUNDED_INSTRUCTIONS ? size : undefined
}
