// Merges answers about an index: those of the groups that one node leads (reads.ts), and then those
// of all nodes (fan-out.ts).
import type { ClassVersion } from '@halley/model'
import { changeBytes, type Pair } from '../disk/journal.ts'
import {
  type AnyIndexQuestion,
  EMPTY_ANSWER,
  type IndexResult,
  NAMED_VERSIONS,
  type PartialAnswer
} from './format.ts'

/** A page ends early at this size, so that it fits into the value that a query function gets. */
const PAGE_BYTES = 512 * 1024

/** The most instances that a status names as not indexed. */
export const NAMED_FAILURES = 20

export type Page = Pick<PartialAnswer, 'entries' | 'hasMore'>

/**
 * Merges the answers of several nodes. For its groups, reads.ts uses the functions further down.
 */
export function mergeResults(
  question: AnyIndexQuestion,
  results: readonly IndexResult[]
): PartialAnswer {
  const versions = distinctVersions(results.map((result) => result.versions))
  const answer = {
    ...EMPTY_ANSWER,
    stalled: results.find(({ stalled }) => stalled)?.stalled,
    ...(versions && { versions }),
    ...lowestRival(results.flatMap(({ rival }) => rival ?? []))
  }
  for (const result of results)
    for (const name of ['ready', 'count', 'unindexed', 'scanned', 'bytes'] as const)
      answer[name] += result[name]
  if (question.op === 'page')
    return { ...answer, ...mergePages(results, question.span.reverse === true, question.limit) }
  const failures = results.flatMap(({ entries }) => entries)
  return { ...answer, entries: failures.slice(0, NAMED_FAILURES) }
}

/**
 * Merges the pages of several nodes. A node that has cut its page off may have further entries
 * right after its last one. So the merged page must not go beyond the last entry of such a page.
 */
function mergePages(pages: readonly Page[], reverse: boolean, limit: number): Page {
  const lists = pages.map(({ entries }) => entries)
  const { entries, hasMore } = mergeSorted(lists, reverse, limit)
  const cutOffs = new Set(pages.flatMap((page) => (page.hasMore ? page.entries.slice(-1) : [])))
  const end = entries.findIndex((entry) => cutOffs.has(entry))
  return {
    entries: end < 0 ? entries : entries.slice(0, end + 1),
    hasMore: hasMore || cutOffs.size > 0
  }
}

/** The next entry of a list, and the entries after it. */
interface Cursor {
  readonly entry: Pair
  readonly rest: Iterator<Pair>
}

/** A k-way merge: the first entries of sorted lists. It reads only one entry ahead in each. */
export function mergeSorted(
  lists: readonly Iterable<Pair>[],
  reverse: boolean,
  limit: number
): Page {
  /** A priority queue. The cursor whose entry comes first in the page is at the end. */
  const cursors: Cursor[] = []
  const enqueue = (rest: Iterator<Pair>): void => {
    const { done, value: entry } = rest.next()
    if (!done) cursors.splice(placeFor(entry, cursors, reverse), 0, { entry, rest })
  }
  for (const list of lists) enqueue(list[Symbol.iterator]())

  const entries: Pair[] = []
  let bytes = 0
  while (entries.length < limit && bytes < PAGE_BYTES) {
    const first = cursors.pop()
    if (first === undefined) break
    entries.push(first.entry)
    bytes += changeBytes(first.entry)
    enqueue(first.rest)
  }
  return { entries, hasMore: cursors.length > 0 }
}

/** A binary search for the index at which the entry belongs in the queue. */
function placeFor(entry: Pair, cursors: readonly Cursor[], reverse: boolean): number {
  const position = entry[0]
  let low = 0
  let high = cursors.length
  while (low < high) {
    const middle = (low + high) >> 1
    const other = (cursors[middle] as Cursor).entry[0]
    const comesEarlier = reverse ? position >= other : position < other
    if (comesEarlier) low = middle + 1
    else high = middle
  }
  return low
}

/**
 * Of the other groups that claim the same key of a unique index (claims.ts), an answer names only
 * the lowest. These rivals are groups, unlike the rival objects of an open network.
 */
export function lowestRival(groups: readonly number[]): Pick<PartialAnswer, 'rival'> {
  return groups.length === 0 ? {} : { rival: Math.min(...groups) }
}

/**
 * The versions in all these lists, each once. Undefined if a list is missing, or if an answer
 * cannot hold them.
 */
export function distinctVersions(
  lists: readonly (readonly ClassVersion[] | undefined)[]
): ClassVersion[] | undefined {
  const distinct = new Map<string, ClassVersion>()
  for (const list of lists) {
    if (list === undefined) return undefined
    for (const one of list) distinct.set(`${one.version} ${one.hash}`, one)
  }
  return distinct.size > NAMED_VERSIONS ? undefined : [...distinct.values()]
}
