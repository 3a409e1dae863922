// Answers a question about an index from the groups that one node leads, and merges the pages of
// several groups or nodes.
//
// A slot is one build of an index in one group, and a position is the key of an entry in it. An
// answer's `ready` counts the groups whose build is complete: a page or a count means nothing
// unless all are. `unindexed` counts the instances that the index cannot hold. If the request has
// the key's `types`, it includes those with a value of another type, which the slot's census knows.
// An unfinished count names its remaining groups as `rest`, and may name a position in the first of
// them as `resume`. A span is the positions between `after` and `before`; `spans` are the parts of
// it that a page wants.

import { expiryOfEntry, isInSpan, type KeyTypes, mistypedField } from '@halley/class-model'
import { type ClassVersion, type Span, unlessInvalid } from '@halley/model'
import { changeBytes, type Pair } from '../disk/journal.ts'
import {
  EMPTY_ANSWER,
  ENTRIES,
  FAILURES,
  type IndexRequest,
  type IndexResult,
  NAMED_VERSIONS,
  type PartialAnswer,
  type RivalsQuestion
} from './format.ts'
import type { GroupIndexes, Slot } from './group-indexes.ts'

/** One group's part of an index. */
export interface Source {
  readonly group: number
  readonly indexes: GroupIndexes
  readonly slot: Slot | undefined
}

type Built = Source & { readonly slot: Slot }

/** A page ends early at this size, so that it fits into the value that a query function gets. */
const PAGE_BYTES = 512 * 1024

/**
 * A count lets other work run after this many entries, at the end of a group if that comes soon
 * enough.
 */
const COUNTED = { least: 4_000, most: 16_000 }

/** Instances that a status names as not indexed. */
export const NAMED_FAILURES = 20

const EVERYTHING: Span = { after: '', before: '\xff' }

export function answerFrom(
  sources: readonly Source[],
  { question, resume, types, spans }: IndexRequest
): PartialAnswer & Partial<Pick<IndexResult, 'rest' | 'resume'>> {
  const built = sources.filter((source): source is Built => source.slot?.head.state === 'ready')
  const sum = (of: (slot: Slot) => number): number =>
    sources.reduce((all, { slot }) => all + (slot ? of(slot) : 0), 0)
  const versions =
    types &&
    distinctVersions(
      sources.map(({ slot }) => (slot?.census.isComplete ? slot.census.versions : undefined))
    )
  const answer = {
    ...EMPTY_ANSWER,
    ready: built.length,
    unindexed: sum((slot) => unindexedIn(slot, types)),
    ...(versions && { versions })
  }
  if (question.op === 'status')
    return {
      ...answer,
      count: sum(({ totals }) => totals.entries),
      bytes: sum(({ totals }) => totals.bytes),
      scanned: sum(({ head }) => head.scanned),
      stalled: sources.find(({ slot }) => slot?.stalled)?.slot?.stalled,
      entries: sources.values().flatMap(failuresOf).take(NAMED_FAILURES).toArray()
    }
  if (!('span' in question) || built.length < sources.length) return answer
  const damaged = new Set<Built>()
  const scan = (source: Built, span: Span) => {
    const { indexes, slot } = source
    if (question.op === 'count')
      return liveEntries(source, indexes.scan(slot, ENTRIES, span), damaged)
    return liveEntries(
      source,
      spans ? entriesIn(source, span, spans) : indexes.page(slot, span),
      damaged
    )
  }
  const found =
    question.op === 'page'
      ? merged(
          built.map((source) => scan(source, question.span)),
          question.span.reverse === true,
          question.limit
        )
      : counted(built, question.span, resume, types, scan)
  // A slot with an unreadable entry is built again, and the answer says that no group is ready.
  for (const { indexes, slot } of damaged) indexes.rebuild(slot)
  return damaged.size > 0 ? EMPTY_ANSWER : { ...answer, ...found }
}

/**
 * Answers the check for a unique key (claims.ts): whether an instance has the key, or another group
 * claims it. A group counts as ready only if it enforces the index itself. Otherwise it could take
 * the key right after its answer.
 */
export function rivalsIn(
  sources: readonly Source[],
  { id, keys, group: claimant }: RivalsQuestion
): PartialAnswer {
  let [ready, count] = [0, 0]
  const rivals: number[] = []
  for (const { group, indexes, slot } of sources) {
    if (slot?.head.state !== 'ready' || !slot.head.definition.unique) continue
    ready++
    if (count === 0 && keys.some((key) => indexes.isTaken(slot, key))) count++
    if (group !== claimant && keys.some((key) => indexes.claims.isAnnounced(id, key)))
      rivals.push(group)
  }
  return { ...EMPTY_ANSWER, ready, count, ...lowestRival(rivals) }
}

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

function unindexedIn({ totals, census }: Slot, types: KeyTypes = []): number {
  return totals.unindexed + census.mistyped(types)
}

function* failuresOf({ indexes, slot }: Source): Iterable<Pair> {
  if (slot !== undefined && slot.totals.unindexed > 0)
    yield* indexes.scan(slot, FAILURES, EVERYTHING)
}

/**
 * The entries in some parts of a span. A group has no entries in most parts, so the first entry
 * beyond one part shows which others to skip.
 */
function* entriesIn(
  { indexes, slot }: Built,
  whole: Span,
  parts: readonly Span[]
): Generator<Pair> {
  let beyond: string | undefined
  for (const part of parts) {
    if (beyond !== undefined && (whole.reverse ? beyond <= part.after : beyond >= part.before))
      continue
    beyond = undefined
    const rest = whole.reverse ? { ...whole, before: part.before } : { ...whole, after: part.after }
    for (const pair of indexes.scan(slot, ENTRIES, rest)) {
      if (!isInSpan(pair[0], part)) {
        beyond = pair[0]
        break
      }
      yield pair
    }
    if (beyond === undefined) return
  }
}

/**
 * Leaves out the entries of expired instances, which stay in the index until a timer removes the
 * instance.
 */
function* liveEntries(source: Built, pairs: Iterable<Pair>, damaged: Set<Built>): Generator<Pair> {
  const { indexes, slot } = source
  if (slot.totals.entries === 0) return
  const time = slot.totals.expiring > 0 ? indexes.time : 0
  for (const pair of pairs) {
    const expiresAt = expiryOfEntry(pair[1])
    if (expiresAt === undefined) return void damaged.add(source)
    if (expiresAt > time) yield pair
  }
}

/**
 * Counts the entries in the span, group by group. The stored total serves for a whole index. A long
 * count ends early, and names the `rest`.
 */
function counted(
  sources: readonly Built[],
  span: Span,
  resume: string | undefined,
  types: KeyTypes | undefined,
  scan: (source: Built, span: Span) => Iterable<Pair>
): Pick<IndexResult, 'count'> & Partial<IndexResult> {
  const isWhole = span.after === EVERYTHING.after && span.before === EVERYTHING.before
  let [count, read] = [0, 0]
  for (const [at, source] of sources.entries()) {
    const unfinished = () => ({
      count,
      ready: at,
      unindexed: sources.slice(0, at).reduce((all, { slot }) => all + unindexedIn(slot, types), 0),
      rest: sources.slice(at).map(({ group }) => group)
    })
    const isMixed = types !== undefined && source.slot.census.mistyped(types) > 0
    const after = at === 0 ? resume : undefined
    // The stored total cannot serve if the group is counted in part already, or has entries that
    // may have expired or are of another type.
    if (isWhole && after === undefined && source.slot.totals.expiring === 0 && !isMixed)
      count += source.slot.totals.entries
    else if (read >= COUNTED.least) return unfinished()
    else
      for (const [position] of scan(source, { after: after ?? span.after, before: span.before })) {
        if (!isMixed || hasTypes(position, types)) count++
        if (++read === COUNTED.most) return { ...unfinished(), resume: position }
      }
  }
  return { count }
}

/** The types come from another node, so the list may be longer than the key. */
function hasTypes(position: string, types: KeyTypes): boolean {
  return unlessInvalid(() => mistypedField(position, types) === undefined) ?? false
}

/** The first entries of several sorted lists. It reads little more of each than it takes. */
export function merged(
  lists: readonly Iterable<Pair>[],
  reverse: boolean,
  limit: number
): Pick<PartialAnswer, 'entries' | 'hasMore'> {
  /** The next entry of each list. The one to take is the last. */
  const heads: { readonly pair: Pair; readonly rest: Iterator<Pair> }[] = []
  const advance = (rest: Iterator<Pair>): void => {
    const { done, value: pair } = rest.next()
    if (done) return
    let [low, high] = [0, heads.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((heads[middle]?.pair[0] as string) > pair[0] !== reverse) low = middle + 1
      else high = middle
    }
    heads.splice(low, 0, { pair, rest })
  }
  for (const list of lists) advance(list[Symbol.iterator]())
  const entries: Pair[] = []
  for (let bytes = 0; entries.length < limit && bytes < PAGE_BYTES;) {
    const head = heads.pop()
    if (head === undefined) break
    entries.push(head.pair)
    bytes += changeBytes(head.pair)
    advance(head.rest)
  }
  return { entries, hasMore: heads.length > 0 }
}
