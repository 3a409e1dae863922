// A linearizability checker. It searches for an order of one object's operations that respects real
// time, and in which each has the result that its client saw (Wing and Gong's algorithm, with
// Lowe's cache). It knows nothing of logs or revisions.
import type { Millis } from '@halley/basics'

/** The state of an object. `undefined` means that it does not exist. */
export interface State {
  readonly items: readonly string[]
  /**
   * If it has a lifetime: it certainly exists until the first time, and is certainly gone after the
   * second.
   */
  readonly expires?: readonly [earliest: Millis, latest: Millis] | undefined
}

export const IMPOSSIBLE = 'impossible'

export interface Operation {
  readonly name: string
  readonly start: Millis
  /** Infinite if its client never learned the outcome. */
  readonly end: Millis
  /** No client has seen an effect of it, so it may never have run. */
  readonly isOptional: boolean
  /** The state after it, or IMPOSSIBLE if it would have had another result in this state. */
  readonly apply: (state: State | undefined) => State | undefined | typeof IMPOSSIBLE
}

/** Optional operations that are tried in a row: enough to delete an object and create another. */
const OPTIONAL_IN_A_ROW = 2

/**
 * Returns undefined if there is such an order. Otherwise it says where the longest attempt got
 * stuck.
 */
export function findAnomaly(operations: readonly Operation[]): string | undefined {
  const required = operations.filter(({ isOptional }) => !isOptional).sort((a, b) => a.end - b.end)
  const optional = operations.filter(({ isOptional }) => isOptional)
  const bits = new Map(operations.map((operation, at) => [operation, 1n << BigInt(at)]))
  const tried = new Set<string>()
  // The dead end with the fewest operations left, for the error message.
  let stuck = { left: required, state: undefined as State | undefined }

  // Yields the states after `next`, each with the operations done so far as bits. An optional
  // operation can take effect at any later time, so it is tried only where `next` is impossible
  // without it.
  function* outcomes(
    next: Operation,
    state: State | undefined,
    done: bigint,
    until: Millis,
    depth: number
  ): Iterable<readonly [State | undefined, bigint]> {
    // A state that had certainly expired when `next` began cannot be what `next` has found.
    const isOverdue = state?.expires !== undefined && next.start > state.expires[1]
    const after = isOverdue ? IMPOSSIBLE : next.apply(state)
    if (after !== IMPOSSIBLE) return yield [after, done | (bits.get(next) as bigint)]
    // The object may have expired before `next` ran.
    if (state?.expires !== undefined && state.expires[0] <= until)
      yield* outcomes(next, undefined, done, until, depth)
    if (depth >= OPTIONAL_IN_A_ROW) return
    for (const other of optional) {
      const bit = bits.get(other) as bigint
      const isDone = (done & bit) !== 0n
      if (other.start > until || isDone) continue
      const changed = other.apply(state)
      if (changed !== IMPOSSIBLE && changed !== state)
        yield* outcomes(next, changed, done | bit, until, depth + 1)
    }
  }

  // Whether the operations `left`, sorted by their ends, have a valid order from `state` on. Any of
  // them can come next if it started before the first one ended.
  function search(left: Operation[], state: State | undefined, done: bigint): boolean {
    const [first] = left
    if (first === undefined) return true
    // Lowe's cache: the same operations, with the same resulting state, are searched from only
    // once.
    const name = `${done.toString(32)} ${state?.items.join()}`
    if (tried.has(name)) return false
    tried.add(name)
    if (left.length < stuck.left.length) stuck = { left, state }
    for (const next of left) {
      if (next.start > first.end) continue
      for (const [after, doneAfter] of outcomes(next, state, done, first.end, 0)) {
        const rest = left.filter((other) => other !== next)
        if (search(rest, after, doneAfter)) return true
      }
    }
    return false
  }

  if (search(required, undefined, 0n)) return undefined
  const holds = stuck.state === undefined ? 'is absent' : `holds [${stuck.state.items.join(' ')}]`
  return `no order explains ${stuck.left[0]?.name}: the object ${holds} after all that can come before`
}
