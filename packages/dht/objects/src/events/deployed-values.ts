// Combines two upgrades of a concurrent write (upgrade.ts): one with the deploy's clock and randomness, and one with fresh ones. A value comes from the
// first only if the deploy has stored that very value there. So the deploy's ids and time stamps stay, but no other entry gets them, and an upgrade that
// prunes by age does not take a later write's times for the future.
import { type EncodedValue, encodeValue, isPlainObject, timeOfDate } from '@halley/model'
import { propertiesOf } from '../step.ts'
import { areEqual } from './changed-paths.ts'

interface Sides<T = unknown> {
  readonly repeated: T
  readonly fresh: T
  readonly deployed: T
  /** Before the upgrade. */
  readonly written: T
}

/** @param isSole only the write has changed the state, so its entries take the place of the deployed ones, and are not merged with them */
export function withDeployedValues(states: Sides<EncodedValue>, isSole: boolean): EncodedValue {
  const values = mapSides(states, (state) => propertiesOf({ state }))
  return values.fresh === undefined ? states.repeated : bytesOf(choose(values, isSole))
}

function choose(sides: Sides, isSole: boolean): unknown {
  const { repeated, fresh, deployed, written } = sides
  if (Array.isArray(repeated) && Array.isArray(fresh)) return chooseItems(repeated, fresh, sides, isSole)
  const [entries, others] = [entriesOf(fresh), entriesOf(repeated)]
  if (entries === undefined || others === undefined)
    return areEqual(repeated, deployed) && !isLater(written, repeated) ? repeated : fresh
  if (entries.size !== others.size) return fresh
  // The keys themselves are ids that the upgrade has drawn.
  if ([...entries.keys()].some((key) => !others.has(key))) return isSole ? repeated : fresh
  const all = mapSides(sides, entriesOf)
  const chosen = [...entries.keys()].map((key) => {
    const value = choose(
      mapSides(all, (side) => side?.get(key)),
      isSole
    )
    return [key, value] as const
  })
  return fresh instanceof Map ? new Map(chosen) : Object.fromEntries(chosen)
}

/** An item has no name, so it counts as a whole. Only in a list of the same length can it be one that the write has edited. */
function chooseItems(repeated: unknown[], fresh: unknown[], sides: Sides, isSole: boolean): unknown[] {
  if (repeated.length !== fresh.length) return fresh
  const lists = mapSides(sides, (side) => (Array.isArray(side) ? side : []))
  const textOf = (item: unknown): string => Buffer.from(bytesOf(item)).toString('latin1')
  const deployed = new Set(lists.deployed.map(textOf))
  const isEdited = isSole && lists.deployed.length === fresh.length
  return repeated.map((item, at) => {
    if (deployed.has(textOf(item))) return item
    return isEdited
      ? choose(
          mapSides(lists, (list) => list[at]),
          isSole
        )
      : fresh[at]
  })
}

/** A time stamp that the write has advanced must not go back. */
function isLater(a: unknown, b: unknown): boolean {
  const [first, second] = [a, b].map((value) => timeOfDate(value) ?? value)
  return typeof first === 'number' && typeof second === 'number' && first > second
}

function entriesOf(value: unknown): ReadonlyMap<unknown, unknown> | undefined {
  if (value instanceof Map) return value
  return isPlainObject(value) ? new Map(Object.entries(value)) : undefined
}

function mapSides<A, B>({ repeated, fresh, deployed, written }: Sides<A>, change: (side: A) => B): Sides<B> {
  return {
    repeated: change(repeated),
    fresh: change(fresh),
    deployed: change(deployed),
    written: change(written)
  }
}

function bytesOf(value: unknown): EncodedValue {
  return encodeValue(value, 'the state', Number.POSITIVE_INFINITY)
}
