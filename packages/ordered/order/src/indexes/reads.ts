// Reads an index in the groups that one node leads. Each question has its function: the status, a
// page, a count, or the rivals for a unique key. server.ts decides when it is safe to read.
//
// Each group stores its part of the index in a slot, with the entries sorted by their keys, which
// are called positions. A span is a range of positions. format.ts has the layout and the answers.
import { expiryOfEntry, isInSpan, type KeyTypes, mistypedField } from '@halley/class-model'
import { type Span, unlessInvalid } from '@halley/model'
import type { Pair } from '../disk/journal.ts'
import {
  EMPTY_ANSWER,
  ENTRIES,
  FAILURES,
  type IndexRequest,
  type IndexResult,
  type PartialAnswer,
  type RivalsQuestion
} from './format.ts'
import type { GroupIndexes, Slot } from './group-indexes.ts'
import { distinctVersions, lowestRival, mergeSorted, NAMED_FAILURES } from './merge.ts'

/** One group's part of an index. */
export interface Source {
  readonly group: number
  readonly indexes: GroupIndexes
  /** Undefined until the group begins to build the index. */
  readonly slot: Slot | undefined
}

type ReadySource = Source & { readonly slot: Slot }

/** An unfinished count also says where it continues. */
type Answer = PartialAnswer & Partial<Pick<IndexResult, 'rest' | 'resume'>>

/** After this many entries, a count stops before the next group, so that other work can run. */
const COUNT_SOFT_LIMIT = 4_000

/** After this many entries, a count stops even within a group. */
const COUNT_HARD_LIMIT = 16_000

const EVERYTHING: Span = { after: '', before: '\xff' }

export function readIndex(sources: readonly Source[], request: IndexRequest): Answer {
  const { question, types } = request
  if (question.op === 'rivals') return findRivals(sources, question)
  const summary = summarize(sources, types)
  if (question.op === 'status') return { ...summary, ...readStatus(sources) }
  // A watch reads no entries. A page or a count would be wrong unless every group is ready.
  if (question.op === 'watch' || !sources.every(isReady)) return summary

  const live = new LiveEntries()
  const found =
    question.op === 'page'
      ? readPage(sources, question, request.spans, live)
      : countEntries(sources, question.span, request, live)
  if (live.damaged.size === 0) return { ...summary, ...found }
  // A slot with an unreadable entry is built again, and the answer says that no group is ready.
  for (const { indexes, slot } of live.damaged) indexes.rebuild(slot)
  return EMPTY_ANSWER
}

function isReady(source: Source): source is ReadySource {
  return source.slot?.head.state === 'ready'
}

function sum(sources: readonly Source[], amountOf: (slot: Slot) => number): number {
  return sources.reduce((total, { slot }) => total + (slot ? amountOf(slot) : 0), 0)
}

// ── the status ──

/**
 * What a status, a page and a count all say: how many groups are ready, and how many instances are
 * missing from the index. A request with `types` also gets the versions of the instances.
 */
function summarize(sources: readonly Source[], types: KeyTypes | undefined): PartialAnswer {
  const versions = types && distinctVersions(sources.map(versionsIn))
  return {
    ...EMPTY_ANSWER,
    ready: sources.filter(isReady).length,
    unindexed: countUnindexed(sources, types),
    ...(versions && { versions })
  }
}

function versionsIn({ slot }: Source) {
  return slot?.census.isComplete ? slot.census.versions : undefined
}

/** The instances that the index cannot hold, and those whose keys are not of these types. */
function countUnindexed(sources: readonly Source[], types: KeyTypes = []): number {
  return sum(sources, ({ totals, census }) => totals.unindexed + census.mistyped(types))
}

function readStatus(sources: readonly Source[]): Partial<Answer> {
  return {
    count: sum(sources, ({ totals }) => totals.entries),
    bytes: sum(sources, ({ totals }) => totals.bytes),
    scanned: sum(sources, ({ head }) => head.scanned),
    stalled: sources.find(({ slot }) => slot?.stalled)?.slot?.stalled,
    entries: sources.values().flatMap(failuresIn).take(NAMED_FAILURES).toArray()
  }
}

/** The ids of the instances that the index cannot hold, with the reasons. */
function* failuresIn({ indexes, slot }: Source): Iterable<Pair> {
  if (slot !== undefined && slot.totals.unindexed > 0)
    yield* indexes.scan(slot, FAILURES, EVERYTHING)
}

// ── pages ──

/** @param parts the parts of the span that are wanted. Default: all of it */
function readPage(
  sources: readonly ReadySource[],
  { span, limit }: { readonly span: Span; readonly limit: number },
  parts: readonly Span[] | undefined,
  live: LiveEntries
): Partial<Answer> {
  const lists = sources.map((source) => {
    const entries = parts ? skipScan(source, span, parts) : source.indexes.page(source.slot, span)
    return live.filter(source, entries)
  })
  return mergeSorted(lists, span.reverse === true, limit)
}

/**
 * The entries in some parts of a span. A group has no entries in most parts, so the first entry
 * beyond one part shows which others to skip.
 */
function* skipScan(
  { indexes, slot }: ReadySource,
  span: Span,
  parts: readonly Span[]
): Generator<Pair> {
  /** The position of the first entry beyond the last part that was scanned. */
  let next: string | undefined
  for (const part of parts) {
    if (next !== undefined && isBeyond(next, part, span)) continue
    next = undefined
    const rest = span.reverse ? { ...span, before: part.before } : { ...span, after: part.after }
    for (const entry of indexes.scan(slot, ENTRIES, rest)) {
      if (!isInSpan(entry[0], part)) {
        next = entry[0]
        break
      }
      yield entry
    }
    // The group has no further entries in the span.
    if (next === undefined) return
  }
}

function isBeyond(position: string, part: Span, { reverse }: Span): boolean {
  return reverse ? position <= part.after : position >= part.before
}

/** Filters the entries of one read, and collects the groups that have an unreadable one. */
class LiveEntries {
  readonly damaged = new Set<ReadySource>();

  /** Leaves out expired instances, which stay in the index until a timer removes them. */
  *filter(source: ReadySource, entries: Iterable<Pair>): Generator<Pair> {
    const { indexes, slot } = source
    if (slot.totals.entries === 0) return
    const now = slot.totals.expiring > 0 ? indexes.time : 0
    for (const entry of entries) {
      const expiresAt = expiryOfEntry(entry[1])
      if (expiresAt === undefined) {
        this.damaged.add(source)
        return
      }
      if (expiresAt > now) yield entry
    }
  }
}

// ── counts ──

/**
 * Counts the entries in the span, group by group. A long count stops early. Its answer then names
 * the remaining groups as `rest`, and as `resume` the last position that it has counted in the
 * first of them. The asking node sends both back.
 */
function countEntries(
  sources: readonly ReadySource[],
  span: Span,
  { resume, types }: IndexRequest,
  live: LiveEntries
): Partial<Answer> {
  const isWholeIndex = span.after === EVERYTHING.after && span.before === EVERYTHING.before
  let count = 0
  let read = 0
  const stoppedAt = (at: number): Partial<Answer> => ({
    count,
    ready: at,
    unindexed: countUnindexed(sources.slice(0, at), types),
    rest: sources.slice(at).map(({ group }) => group)
  })

  for (const [at, source] of sources.entries()) {
    const { indexes, slot } = source
    const resumeAfter = at === 0 ? resume : undefined
    const hasOtherTypes = types !== undefined && slot.census.mistyped(types) > 0
    // If every entry of the group counts, the stored total saves the scan.
    const isWholeGroup = isWholeIndex && resumeAfter === undefined
    if (isWholeGroup && slot.totals.expiring === 0 && !hasOtherTypes) {
      count += slot.totals.entries
      continue
    }
    if (read >= COUNT_SOFT_LIMIT) return stoppedAt(at)
    const uncounted = { after: resumeAfter ?? span.after, before: span.before }
    for (const [position] of live.filter(source, indexes.scan(slot, ENTRIES, uncounted))) {
      if (!hasOtherTypes || hasTypes(position, types)) count++
      read++
      if (read === COUNT_HARD_LIMIT) return { ...stoppedAt(at), resume: position }
    }
  }
  return { count }
}

/**
 * Whether an entry's key has these types. They come from another node, so the list may be longer
 * than the key, which counts as no.
 */
function hasTypes(position: string, types: KeyTypes): boolean {
  return unlessInvalid(() => mistypedField(position, types) === undefined) ?? false
}

// ── unique keys ──

/**
 * Answers the check for a unique key (claims.ts): whether an instance has the key, or another group
 * claims it. A group counts as ready only if it enforces the index itself. Otherwise it could take
 * the key right after its answer.
 */
function findRivals(
  sources: readonly Source[],
  { id, keys, group: claimant }: RivalsQuestion
): PartialAnswer {
  const enforcing = sources.filter(isReady).filter(({ slot }) => slot.head.definition.unique)
  const rivals: number[] = []
  let isTaken = false
  for (const { group, indexes, slot } of enforcing) {
    isTaken ||= keys.some((key) => indexes.isTaken(slot, key))
    if (group !== claimant && keys.some((key) => indexes.claims.isAnnounced(id, key)))
      rivals.push(group)
  }
  const count = isTaken ? 1 : 0
  return { ...EMPTY_ANSWER, ready: enforcing.length, count, ...lowestRival(rivals) }
}
