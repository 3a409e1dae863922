// Decides where in the QuickJS binary to insert probes: the counters that charge a handler for work inside the interpreter. coverage.ts
// analyses one function; this file runs it over all of them, and tells it what is known about each callee:
//
// - A "bounded" function is short and loop-free, so it needs no probe (bounded.ts).
// - A "certain" function passes a probe on every call, so its caller need not add one.
//
// Callees are analysed before their callers. So a probe is only ever omitted because of probes that are already placed, and two functions
// cannot each rely on the other's.
import { boundedSize, calleesFirst } from './bounded.ts'
import type { Code } from './code.ts'
import { type Callee, coverage, type ProbeSite } from './coverage.ts'
import type { Sliced } from './slices.ts'

/** The probes of each function that has any, in the order of its code. */
export type Placement = ReadonlyMap<number, readonly ProbeSite[]>

/**
 * A generator, which yields after each function so that the caller can spread the work over time.
 * @param dispatch the instruction with which the interpreter fetches the next bytecode, if there is one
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
