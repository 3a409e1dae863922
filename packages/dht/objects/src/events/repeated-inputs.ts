// Decides whether the upgrade of a concurrent write (upgrade.ts) may repeat the deploy's clock and randomness, so that the deploy's time stamps and
// ids stay. It compares trials. Their values are never mixed, because one may depend on another, as a hash does on its salt.
import {
  type Content,
  contentOf,
  encodeValue,
  isPlainObject,
  type Millis,
  timeOfDate,
  timeOfText
} from '@halley/model'
import { propertiesOf } from '../step.ts'
import { areEqual } from './changed-paths.ts'

type State = Pick<Content, 'state'>

interface Sides<T> {
  /** The result with the deploy's input. */
  readonly repeated: T
  /** The result with a new one. */
  readonly fresh: T
  readonly deployed: T
}

/**
 * Whether the clock changes some time stamps and nothing else, and only such as the deploy has stored. Otherwise the old clock could take the
 * write's times for the future. A stamp that the write has advanced is not repeated, nor is a deadline that has passed.
 * @param written the state before the upgrade
 */
export function mayRepeatClock(
  states: Sides<State>,
  written: State,
  [then, now]: readonly [Millis, Millis]
): boolean {
  const visit = (repeated: unknown, fresh: unknown, deployed: unknown, before: unknown): boolean => {
    const [entries, others] = [entriesOf(repeated), entriesOf(fresh)]
    if (entries === undefined || others === undefined) {
      if (areEqual(repeated, fresh)) return true
      const time = timeOf(repeated)
      const isPastDeadline = then < time && time <= now
      const isOutdated = isPastDeadline || timeOf(before) > time
      return hasMoved(time, timeOf(fresh), now - then) && areEqual(repeated, deployed) && !isOutdated
    }
    const [stored, former] = [entriesOf(deployed), entriesOf(before)]
    const agrees = ([key, value]: [string, unknown]): boolean =>
      others.has(key) && visit(value, others.get(key), stored?.get(key), former?.get(key))
    return entries.size === others.size && [...entries].every(agrees)
  }
  const { repeated, fresh, deployed } = decoded(states)
  return !areEqual(repeated, fresh) && visit(repeated, fresh, deployed, propertiesOf(written))
}

/**
 * Whether each random value that the deploy has stored goes to the same entry again. Otherwise one member could get another's token.
 * @param mayDrawMore false if no value may go to an entry that `deployed` lacks. Another write could give that value to another entry, or it
 * belongs to one that was removed after the deploy.
 */
export function mayRepeatSeed(states: Sides<State>, mayDrawMore: boolean): boolean {
  const { repeated, fresh, deployed } = decoded(states)
  const drawn = leavesOf(repeated).difference(leavesOf(fresh))
  const isInPlace = (stored: unknown, again: unknown): boolean => {
    const entries = entriesOf(stored)
    if (entries === undefined) return !drawn.has(leafOf(stored)) || areEqual(stored, again)
    const others = entriesOf(again)
    const isList = Array.isArray(stored) || stored instanceof Set
    return [...entries].every(([key, value]) => {
      const other = others?.get(key)
      if (!isList && !drawn.has(key)) return isInPlace(value, other)
      // An entry without a name of its own is known by its content.
      const content = leavesOf(value)
      if (isList && content.isDisjointFrom(drawn)) return true
      return mayDrawMore ? content.isSubsetOf(leavesOf(other)) : areEqual(value, other)
    })
  }
  return isInPlace(deployed, repeated) && (mayDrawMore || isInPlace(repeated, deployed))
}

/** The deployed version has no properties if it is a tombstone. */
function decoded(states: Sides<State>): Sides<unknown> {
  const [repeated, fresh, deployed] = [states.repeated, states.fresh, states.deployed].map(
    (one) => propertiesOf(one) ?? {}
  )
  return { repeated, fresh, deployed }
}

/** A count of seconds since 1970 is larger. A smaller number could follow the clock by chance. */
const LEAST_SECONDS = 1e9

/** Whether a value has moved with the clock, in milliseconds or in whole seconds. */
function hasMoved(from: number, to: number, elapsed: number): boolean {
  return to - from === elapsed || (from > LEAST_SECONDS && Math.abs(to - from - elapsed / 1_000) < 1)
}

/** NaN for what is no time. */
function timeOf(value: unknown): number {
  if (typeof value === 'string') return timeOfText(value)
  return typeof value === 'number' ? value : (timeOfDate(value) ?? Number.NaN)
}

function entriesOf(value: unknown): ReadonlyMap<string, unknown> | undefined {
  if (value instanceof Map)
    return new Map((contentOf(value) as [unknown, unknown][]).map(([key, item]) => [leafOf(key), item]))
  if (Array.isArray(value) || value instanceof Set)
    return new Map(Object.entries(value instanceof Set ? contentOf(value) : value))
  return isPlainObject(value) ? new Map(Object.entries(value)) : undefined
}

/** The names and values at all depths. Booleans and null identify nothing, so they are left out. */
function leavesOf(value: unknown, leaves = new Set<string>()): Set<string> {
  const entries = entriesOf(value)
  if (entries === undefined)
    return typeof value === 'boolean' || value == null ? leaves : leaves.add(leafOf(value))
  const hasNames = value instanceof Map || isPlainObject(value)
  for (const [key, child] of entries) {
    if (hasNames) leaves.add(key)
    leavesOf(child, leaves)
  }
  return leaves
}

/** A Set compares texts by value, and nobody can choose texts that collide in it (model/src/values/collections.ts). */
function leafOf(value: unknown): string {
  if (typeof value === 'string') return value
  return Buffer.from(encodeValue(value, 'the state', Number.POSITIVE_INFINITY)).toString('latin1')
}
