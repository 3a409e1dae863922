// The numbers (N, R, W) of an object, as in Dynamo (section 4.5): it has N copies, a read needs R
// answers, and a write needs W acknowledgements.
//
// A put that names only some of N, R and W keeps the others. They are lowered to fit a smaller N,
// and N rises to fit a larger R or W.
import { ModelError } from '../errors.ts'
import { REPLICAS } from '../settings/limits.ts'

export interface Quorum {
  /** How many nodes store a copy. */
  readonly n: number
  /** How many copies a read waits for. */
  readonly r: number
  /** How many copies a write waits for. */
  readonly w: number
}

/** Dynamo's usual configuration. */
export const DEFAULT_QUORUM: Quorum = Object.freeze({ n: 3, r: 2, w: 2 })

/**
 * Checks the numbers in `requested`. Missing ones are taken from `base`; R and W are made smaller
 * if N is smaller than they are.
 * @throws ModelError QUORUM_INVALID unless 1 ≤ R, W ≤ N ≤ REPLICAS, all integers
 */
export function parseQuorum(
  requested: { n?: unknown; r?: unknown; w?: unknown },
  base: Quorum = DEFAULT_QUORUM
): Quorum {
  const n = checkCount('N', requested.n ?? base.n, REPLICAS)
  const r = checkCount('R', requested.r ?? Math.min(base.r, n), n)
  const w = checkCount('W', requested.w ?? Math.min(base.w, n), n)
  return { n, r, w }
}

/**
 * The quorum after a put that has named only some numbers of `asked`. The others stay, as far as
 * they fit.
 */
export function changedQuorum(
  own: Quorum,
  asked: Quorum,
  unnamed: readonly (keyof Quorum)[]
): Quorum {
  const named: Partial<Quorum> = {
    ...asked,
    ...Object.fromEntries(unnamed.map((name) => [name, undefined]))
  }
  return parseQuorum(named, { ...own, n: Math.max(own.n, named.r ?? 1, named.w ?? 1) })
}

/**
 * The quorum that a program demands by naming only some of the numbers. If it names N, a missing R
 * or W gets its default. Any other missing number is as low as it can be.
 */
export function namedQuorum({ n, r, w }: { [Name in keyof Quorum]?: number | undefined }): Quorum {
  const lowest = { n: Math.max(r ?? 1, w ?? 1), r: 1, w: 1 }
  return parseQuorum({ n, r, w }, n === undefined ? lowest : DEFAULT_QUORUM)
}

/** The higher of each number, or undefined if none of `wanted` is higher. */
export function raisedQuorum({ n, r, w }: Quorum, wanted: Quorum | undefined): Quorum | undefined {
  if (wanted === undefined || (wanted.n <= n && wanted.r <= r && wanted.w <= w)) return undefined
  return { n: Math.max(n, wanted.n), r: Math.max(r, wanted.r), w: Math.max(w, wanted.w) }
}

function checkCount(name: string, value: unknown, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max)
    return value
  throw new ModelError(
    'QUORUM_INVALID',
    `${name} is ${String(value)}; a whole number from 1 to ${max} is allowed`
  )
}

export function sameQuorum(a: Quorum | undefined, b: Quorum | undefined): boolean {
  return a?.n === b?.n && a?.r === b?.r && a?.w === b?.w
}
