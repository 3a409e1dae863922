// Finds where values differ. The console uses this to compare the concurrent versions of an object,
// or a state before and after a change.
import { isPlainObject } from '@halley/model/json'
import { dataOf, inline } from './data.ts'

/** One place at which the values differ. */
export interface Difference {
  /** The path as in JavaScript: `rows[3].name`, `items.get("fig")`. Empty for the whole value. */
  readonly path: string
  /** The data that each value has there; undefined if it has nothing. */
  readonly values: readonly unknown[]
}

/** Characters that are kept on each side of the change in a long text. */
const CONTEXT = 40

/** The most differences that are shown. */
export const MAX_DIFFERENCES = 50

/** The first `max` places at which the values differ. @param values in their JSON forms */
export function differences(values: readonly unknown[], max = MAX_DIFFERENCES): Difference[] {
  const found: Difference[] = []
  for (const difference of compare(values.map(dataOf), ''))
    if (found.push(difference) === max) break
  return found
}

/**
 * Descends into the values for as long as all are of one kind: lists, objects, maps or sets. The
 * keys of maps and the elements of sets are matched by their text (`inline`).
 */
function* compare(values: readonly unknown[], path: string): Generator<Difference> {
  if (values.every((value) => Object.is(value, values[0]))) return
  if (values.every(Array.isArray)) {
    const rests = unshared(values)
    for (const at of [...new Set(rests.flatMap((rest) => [...rest.keys()]))].sort((a, b) => a - b))
      yield* compare(
        rests.map((rest) => rest.get(at)),
        `${path}[${at}]`
      )
  } else if (values.every(isPlainObject)) {
    for (const name of new Set(values.flatMap(Object.keys)))
      yield* compare(
        values.map((value) => (Object.hasOwn(value, name) ? value[name] : undefined)),
        /^[a-z_$][\w$]*$/i.test(name)
          ? `${path}${path && '.'}${name}`
          : `${path}[${JSON.stringify(name)}]`
      )
  } else if (values.every((value) => value instanceof Map)) {
    const maps = values.map(
      (map) => new Map(map.entries().map(([key, item]) => [inline(key), item]))
    )
    for (const key of keysOf(maps))
      yield* compare(
        maps.map((map) => map.get(key)),
        `${path}${path && '.'}get(${key})`
      )
  } else if (values.every((value) => value instanceof Set)) {
    const sets = values.map(
      (set) => new Map(set.values().map((element) => [inline(element), element]))
    )
    for (const key of keysOf(sets))
      if (!sets.every((set) => set.has(key)))
        yield {
          path: `an element${path && ` of ${path}`}`,
          values: sets.map((set) => set.get(key))
        }
  } else if (values.every((value) => typeof value === 'string')) {
    yield { path, values: excerpts(values) }
  } else if (new Set(values.map(inline)).size > 1) yield { path, values }
}

function keysOf(maps: readonly Map<string, unknown>[]): Set<string> {
  return new Set(maps.flatMap((map) => [...map.keys()]))
}

/**
 * The items of each list that have to be compared, by index. Items that all lists have are left
 * out, so one inserted item does not show as a change of all later ones: for [a, b] and [x, a, b],
 * only x remains. If the shared items are in different orders, they remain too, and the lists are
 * compared index by index.
 */
function unshared(lists: readonly (readonly unknown[])[]): Map<number, unknown>[] {
  const texts = lists.map((list) => list.map(inline))
  // `moved` has the items of each list that are not at the same index in all lists. Such an item is
  // shared if every list has it among its moved ones.
  const moved = texts.map((own) =>
    [...own.entries()].filter(([at, text]) => texts.some((other) => other[at] !== text))
  )
  const sets = moved.map((own) => new Set(own.map(([, text]) => text)))
  const isShared = ([, text]: [number, string]) => sets.every((set) => set.has(text))
  const orders = moved.map((own) =>
    own
      .filter(isShared)
      .map(([, text]) => text)
      .join()
  )
  const isInOrder = orders.every((order) => order === orders[0])
  return moved.map(
    (own, list) =>
      new Map(
        own.filter((item) => !isInOrder || !isShared(item)).map(([at]) => [at, lists[list]?.[at]])
      )
  )
}

/** The texts, without most of their common beginning and end. */
function excerpts(texts: readonly string[]): string[] {
  const shortest = Math.min(...texts.map(({ length }) => length))
  const isCommon = (at: number) => texts.every((text) => text.at(at) === texts[0]?.at(at))
  let [start, end] = [0, 0]
  while (start < shortest && isCommon(start)) start++
  while (end < shortest - start && isCommon(-1 - end)) end++
  // The characters to cut off at each end. A short common part is kept whole.
  const [head = 0, tail = 0] = [start, end].map((common) =>
    common > 2 * CONTEXT ? common - CONTEXT : 0
  )
  return texts.map(
    (text) => `${head ? '…' : ''}${text.slice(head, text.length - tail)}${tail ? '…' : ''}`
  )
}
