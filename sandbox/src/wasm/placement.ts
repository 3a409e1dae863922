// Decides where in the QuickJS binary to insert probes: the counters that charge a handler for work inside the interpreter. coverage.ts
// analyses one function; this file runs it over all of them.
//
// Callees are analysed before their callers. So a probe is only ever omitted because of probes that are already placed, and two functions
// cannot each rely on the other's.
import { boundedSize, calleesFirst } from './bounded.ts'
import type { Code } from './code.ts'
import { type Callee, coverage, type ProbeSite } from './coverage.ts'
import type { Sliced } from './slices.ts'

export interface Placement {
  /** By function, in the order of its code; functions without probes are not in it. */
  readonly sites: ReadonlyMap<number, readonly ProbeSite[]>
  /** How many functions are bounded. */
  readonly bounded: number
}

/** @param dispatch the instruction that fetches bytecode, if there is one */
export function* placeProbes(code: Code, dispatch: number | undefined): Sliced<Placement> {
  const sizes = new Map<number, number>()
  const certain = new Set<number>()
  const sites = new Map<number, readonly ProbeSite[]>()
  const callee = (index: number): Callee =>
    sizes.has(index) ? 'bounded' : certain.has(index) ? 'certain' : 'unknown'
  for (const body of calleesFirst(code)) {
    yield
    const size = boundedSize(code, body, sizes)
    if (size !== undefined) {
      sizes.set(body.index, size)
      continue
    }
    const found = coverage(code, body, callee, dispatch)
    if (found.certain) certain.add(body.index)
    if (found.sites.length > 0) sites.set(body.index, found.sites)
  }
  return { sites, bounded: sizes.size }
}
