// Computes the differences between two JSON values, as a JSON Patch (RFC 6902). A watcher of a page
// of rows then costs the network only the rows that have changed (shared-results.ts).
import { isPlainObject } from '@halley/model'

export type Operation =
  | { readonly op: 'add' | 'replace'; readonly path: string; readonly value: unknown }
  | { readonly op: 'remove'; readonly path: string }
  | { readonly op: 'move'; readonly from: string; readonly path: string }

/**
 * How many characters of JSON one comparison may still serialize. The size of the values is no
 * bound on that work, because each level of a value is serialized again, and each operation repeats
 * its path.
 */
interface Budget {
  left: number
}

/**
 * Enough for a megabyte of rows in a property of the result. Each text that is written costs
 * VALUE_CHARACTERS besides its length.
 */
const BUDGET_CHARACTERS = 8_000_000
const VALUE_CHARACTERS = 32

/**
 * The operations that turn `before` into `after`, including the order of its properties. They are
 * never much longer than the new value.
 */
export function differences(before: unknown, after: unknown, path = ''): Operation[] {
  const budget = { left: BUDGET_CHARACTERS }
  const patch = inValue(before, after, path, budget)
  return budget.left < 0 ? [{ op: 'replace', path, value: after }] : patch
}

/** The operations for one value: those inside it, or one `replace` if that is shorter. */
function inValue(before: unknown, after: unknown, path: string, budget: Budget): Operation[] {
  if (budget.left < 0) return []
  const text = textOf(after, budget)
  if (textOf(before, budget) === text) return []
  let inside: Operation[] | undefined
  if (Array.isArray(before) && Array.isArray(after)) inside = inArray(before, after, path, budget)
  else if (isPlainObject(before) && isPlainObject(after))
    inside = inObject(before, after, path, budget)
  const longest = text.length + path.length
  // The sum is a cheap lower bound of the operations' length. It saves serializing them if they
  // cannot be shorter.
  const isShorter =
    inside !== undefined &&
    inside.reduce((sum, operation) => sum + operation.path.length + SHORTEST_OPERATION, 0) <
      longest &&
    textOf(inside, budget).length < longest
  return isShorter ? (inside as Operation[]) : [{ op: 'replace', path, value: after }]
}

const SHORTEST_OPERATION = JSON.stringify({ op: 'remove', path: '' }).length

function textOf(json: unknown, budget: Budget): string {
  const text = JSON.stringify(json)
  budget.left -= VALUE_CHARACTERS + text.length
  return text
}

function inObject(
  before: Record<string, unknown>,
  after: Record<string, unknown>,
  base: string,
  budget: Budget
): Operation[] {
  const pathOf = (name: string): string =>
    `${base}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`
  const kept = Object.keys(before).filter((name) => Object.hasOwn(after, name))
  const patch = Object.keys(before)
    .filter((name) => !Object.hasOwn(after, name))
    .map((name): Operation => ({ op: 'remove', path: pathOf(name) }))
  // A patch adds a new property at the end, so the properties that have to follow it are moved
  // there too. JavaScript sorts integer names by itself.
  // `at` walks through the kept names in their old order. From the first name that is new or out of
  // that order, `isInPlace` stays false.
  let at = 0
  let isInPlace = true
  for (const name of Object.keys(after)) {
    const path = pathOf(name)
    const isKept = Object.hasOwn(before, name)
    while (isKept && at < kept.length && kept[at] !== name) at++
    if (!INDEX.test(name)) isInPlace &&= isKept && at < kept.length
    if (!isKept) patch.push({ op: 'add', path, value: after[name] })
    else {
      if (!isInPlace) patch.push({ op: 'move', from: path, path })
      for (const operation of inValue(before[name], after[name], path, budget))
        patch.push(operation)
    }
  }
  return patch
}

const INDEX = /^(?:0|[1-9]\d{0,8})$/

/**
 * One pass over both arrays. The result is the shortest for the usual changes of a page: items that
 * come, go, change or move.
 */
function inArray(
  before: readonly unknown[],
  after: readonly unknown[],
  base: string,
  budget: Budget
): Operation[] {
  const [old, wanted] = [new Items(before, budget), new Items(after, budget)]
  const patch: Operation[] = []
  while (old.at < before.length || wanted.at < after.length) {
    const path = `${base}/${wanted.at}`
    // How far ahead the old item is in the new array, and the new item in the old one: 0 if they
    // are equal, and Infinity if it is not there.
    const untilWanted = wanted.distanceTo(old.text)
    const untilThere = old.distanceTo(wanted.text)
    const item = before[old.at]
    const next = after[wanted.at]
    const isGone = untilWanted === Number.POSITIVE_INFINITY
    const isNew = untilThere === Number.POSITIVE_INFINITY
    // If one item goes and another with the same id comes in its place, it is patched instead.
    const isChanged =
      isGone && isNew && item !== undefined && next !== undefined && idOf(item) === idOf(next)
    if (untilWanted === 0 || isChanged) {
      if (isChanged)
        for (const operation of inValue(item, next, path, budget)) patch.push(operation)
      old.take()
      wanted.take()
    } else if (item !== undefined && untilWanted >= untilThere) {
      // The arrays match again sooner without the old item. If it has only moved, it is added at
      // its new place.
      patch.push({ op: 'remove', path })
      old.take()
    } else {
      patch.push({ op: 'add', path, value: next })
      wanted.take()
    }
  }
  return patch
}

/**
 * The `key` or `id` of an item. Items with different ids are not compared, because one has come and
 * the other has gone.
 */
function idOf(item: unknown): unknown {
  return isPlainObject(item) ? (item.key ?? item.id) : undefined
}

/** A cursor over an array. */
class Items {
  at = 0
  readonly #texts: readonly string[]
  /** The remaining places of each item, the nearest last. */
  readonly #places = new Map<string | undefined, number[]>()

  constructor(items: readonly unknown[], budget: Budget) {
    this.#texts = items.map((item) => textOf(item, budget))
    for (let at = items.length - 1; at >= 0; at--)
      this.#places.getOrInsertComputed(this.#texts[at], () => []).push(at)
  }

  /** The JSON of the current item. Undefined at the end. */
  get text(): string | undefined {
    return this.#texts[this.at]
  }

  distanceTo(text: string | undefined): number {
    return (this.#places.get(text)?.at(-1) ?? Number.POSITIVE_INFINITY) - this.at
  }

  take(): void {
    this.#places.get(this.#texts[this.at++])?.pop()
  }
}
