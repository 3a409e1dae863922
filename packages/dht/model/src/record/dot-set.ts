// A set of dots, the ids of writes (version.ts), stored as ranges of counters. history.ts uses it
// to name the ancestors of a version. A version vector would not do: it cannot name a write without
// all earlier ones of its actor, although those may belong to a sibling. This set is exact, and
// without siblings it is as short as a vector.
import { hex, list, struct, whole } from '../wire/codecs.ts'
import type { Actor, Dot } from './version.ts'

/** The writes of one actor from `first` to `last`, inclusive. */
interface DotRange {
  readonly actor: Actor
  readonly first: number
  readonly last: number
}

export type DotSet = readonly DotRange[]

/**
 * The most ranges in a set. An object gains one with each new coordinator, and with each restart of
 * one.
 */
const RANGES = 24

export const DOT = struct({ actor: hex(16), counter: whole(1) })

export const DOT_SET = list(struct({ actor: hex(16), first: whole(1), last: whole(1) }), RANGES)

export function dotSetOf(dots: readonly Dot[]): DotSet {
  return dots.map(({ actor, counter }) => ({ actor, first: counter, last: counter }))
}

export function hasDot(set: DotSet, { actor, counter }: Dot): boolean {
  return set.some(
    (range) => range.actor === actor && range.first <= counter && counter <= range.last
  )
}

export function intersects(a: DotSet, b: DotSet): boolean {
  return a.some((one) => b.some((other) => distanceBetween(one, other) <= 0))
}

export function isSubset(part: DotSet, set: DotSet): boolean {
  return part.every(({ actor, first, last }) =>
    set.some((range) => range.actor === actor && range.first <= first && last <= range.last)
  )
}

/**
 * The union of the sets. If it has too many ranges, those that come last in their sets are left
 * out.
 */
export function unionOf(sets: readonly DotSet[]): DotSet {
  const union: DotRange[] = []
  const longest = Math.max(...sets.map(({ length }) => length))
  for (let at = 0; at < longest; at++)
    for (const set of sets) {
      const range = set[at]
      if (range !== undefined) add(union, range)
    }
  return union
}

/**
 * Adds the range at the end, if there is room. If it touches or overlaps ranges of the set, they
 * are joined instead, in the place of the first.
 */
function add(set: DotRange[], range: DotRange): void {
  let { first, last } = range
  let place = set.length
  for (let at = set.length - 1; at >= 0; at--) {
    const other = set[at] as DotRange
    if (distanceBetween(other, range) > 1) continue
    first = Math.min(first, other.first)
    last = Math.max(last, other.last)
    set.splice(at, 1)
    place = at
  }
  if (set.length < RANGES) set.splice(place, 0, { actor: range.actor, first, last })
}

/** 1 for adjacent ranges, and 0 or less for those that overlap. */
function distanceBetween(a: DotRange, b: DotRange): number {
  return a.actor === b.actor
    ? Math.max(a.first - b.last, b.first - a.last)
    : Number.POSITIVE_INFINITY
}
