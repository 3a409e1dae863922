// The increments of one `crdt.counter()`, for the tree in tree.ts. The increments of one line (a
// run of writes by one actor, writers.ts) are summed up in a span, so the counter's size does not
// depend on their number.
//
// Removing a counter from a map undoes the increments that the removal has seen, and no others. If
// the line continues concurrently, its span no longer shows how much those were. So a removed span
// stays behind as a tombstone, until its own line has seen the removal. Below, `[a 1–5: +3]` is a
// span of the line a, from stamp 1 to 5, whose sum is 3:
//
//   both replicas   [a 1–5: +3]
//   one removes     [a 1–5: +3, removed]
//   the other adds  [a 1–9: +5]
//   merged          [a 1–9: +5] [a 1–5: +3, removed]       the counter is 2
//
// Riak keeps no such tombstone. There the result is 5 or 2, depending on which node has taken the
// increment.
import type { Millis } from '@halley/basics'
import {
  haveOnePeriod,
  isArchive,
  isGlobalArchive,
  type Line,
  PARTITION_MS,
  type Write
} from './writers.ts'

/**
 * The increments of a line from the stamp `from` to the stamp `at`. Two spans of a line are
 * disjoint, or one contains the other.
 */
export interface Span extends Write {
  readonly from: Millis
  readonly sum: number
  /** The stamp of the removal, if the span is a tombstone. */
  readonly removedAt: Millis | undefined
}

export type Spans = readonly Span[]

export function byLine<S extends Span>(spans: readonly S[]): (readonly S[])[] {
  return spans.length === 1 ? [spans] : [...Map.groupBy(spans, ({ line }) => line).values()]
}

export function isTombstone({ removedAt }: Span): boolean {
  return removedAt !== undefined
}

function contains(outer: Span, inner: Span): boolean {
  return outer.from <= inner.from && inner.at <= outer.at
}

function overlaps(a: Span, b: Span): boolean {
  return a.from <= b.at && b.from <= a.at
}

/** Whether the tombstone lies inside a live span of its line, so that its sum is subtracted. */
function isInside(tombstone: Span, ofLine: Spans): boolean {
  return ofLine.some((span) => !isTombstone(span) && contains(span, tombstone))
}

function sumOfLine(ofLine: Spans): number {
  let sum = 0
  for (const span of ofLine) {
    if (!isTombstone(span)) sum += span.sum
    else if (isInside(span, ofLine)) sum -= span.sum
  }
  return sum
}

export function sumOf(spans: Spans): number {
  if (!spans.some(isTombstone)) return sumOfLine(spans)
  return byLine(spans).reduce((sum, ofLine) => sum + sumOfLine(ofLine), 0)
}

export function hasIncrements(spans: Spans): boolean {
  return spans.some((span) => !isTombstone(span))
}

export function withIncrement(spans: Spans, { line, at }: Write, sum: number): Spans {
  return summedUp([...spans, { line, from: at, at, sum, removedAt: undefined }])
}

/** The spans after this write has removed the counter: all are tombstones. */
export function asRemoved(spans: Spans, { at }: Write): Spans {
  if (!hasIncrements(spans)) return spans
  const removed = spans.map((span) => ({ ...span, removedAt: span.removedAt ?? at }))
  return byLine(removed).flatMap(outermost)
}

/**
 * The spans without the tombstones that are no longer needed. A tombstone is needed while a
 * concurrent write may have continued its span, or while it lies inside a live span. Only the
 * span's own line can continue it, so no such write is still to come if:
 * - that line has made the state's `last` write. A write has seen all earlier ones of its line, and
 *   the later ones will have seen the removal.
 * - that line is an archive that reaches past the removal, and `last` belongs to the archive's
 *   period. The archived lines have ended, and `last` comes from the database that wrote them.
 * - the removal is older than the longest partition, so every concurrent write has arrived.
 */
export function withoutTombstones(spans: Spans, last: Write): Spans {
  const isSettled = ({ line, removedAt }: Span): boolean => {
    if (removedAt === undefined) return false
    if (line === last.line || last.at - removedAt > PARTITION_MS) return true
    return isArchive(line) && removedAt <= line.to && haveOnePeriod(line, last.line)
  }
  if (!spans.some(isSettled)) return spans
  return byLine(spans).flatMap((ofLine) =>
    ofLine.filter((span) => !isSettled(span) || isInside(span, ofLine))
  )
}

/** The spans after their lines have been replaced, such as by archives. */
export function moved(spans: Spans, place: (line: Line) => Line): Spans {
  if (spans.every(({ line }) => place(line) === line)) return spans
  return summedUp(movable(spans, place).map((span) => ({ ...span, line: place(span.line) })))
}

/**
 * Prepares the spans of lines that go into the archive of everybody, by subtracting their
 * tombstones. Those lines overlap in time, so afterwards it would not be clear which span a
 * tombstone belongs to.
 */
function movable(spans: Spans, place: (line: Line) => Line): Spans {
  return byLine(spans).flatMap((ofLine) => {
    if (!isGlobalArchive(place((ofLine[0] as Span).line))) return ofLine
    return ofLine.flatMap((span) => (isTombstone(span) ? [] : { ...span, sum: sumOfLine(ofLine) }))
  })
}

/**
 * One of the two states in a merge: its spans, and the test of whether the other state has seen a
 * write.
 */
export interface Side {
  readonly spans: Spans
  readonly isSeen: (write: Write) => boolean
}

interface Candidate extends Span {
  readonly side: Side
  readonly isSeen: boolean
}

/**
 * Merges the spans of two sides. A span is dropped if the other side has seen it and has no
 * overlapping span, because that side has then removed it.
 * @param a the side whose archive of everybody ends later
 */
export function mergeSpans(a: Side, b: Side, place: (line: Line) => Line): Spans {
  const candidatesOf = (side: Side): Candidate[] =>
    movable(side.spans, place).map((span) => ({
      ...span,
      line: place(span.line),
      side,
      isSeen: side.isSeen(span)
    }))
  const mergeLine = (ofLine: readonly Candidate[]): Spans =>
    isGlobalArchive((ofLine[0] as Span).line) ? mergeGlobalArchive(ofLine, b) : mergeOneLine(ofLine)
  return summedUp(byLine([...candidatesOf(a), ...candidatesOf(b)]).flatMap(mergeLine))
}

/**
 * Merges the spans that go into the archive of everybody. They come from many lines, so an overlap
 * does not show that two of them hold the same increments. Instead, increments that both sides have
 * seen are taken from `a`, whose archive ends later and has summed them up.
 */
function mergeGlobalArchive(candidates: readonly Candidate[], b: Side): Spans {
  // If `b` has no span here, it has removed all the increments that it has seen.
  const isRemovedByB = !candidates.some(({ side }) => side === b)
  return candidates.filter(({ side, isSeen }) => {
    if (!isSeen) return true
    // A span of `b` that `a` has seen is in the sum of `a` already, or was removed there.
    if (side === b) return false
    return !isRemovedByB
  })
}

/** Merges the two sides' spans of any other line. */
function mergeOneLine(ofLine: readonly Candidate[]): Spans {
  const isShared = (span: Candidate): boolean =>
    ofLine.some((other) => other.side !== span.side && overlaps(other, span))
  const kept = ofLine.filter((span) => !span.isSeen || isShared(span))
  // A removal that has seen the last increment of a span has seen them all, even if its side has
  // not summed them up.
  const removalOf = ({ at }: Span) =>
    kept.find((other) => other.at === at && isTombstone(other))?.removedAt
  return outermost(kept.map((span) => ({ ...span, removedAt: span.removedAt ?? removalOf(span) })))
}

/** Drops each span that another one makes redundant. Of two equal ones, the first stays. */
function outermost(ofLine: Spans): Spans {
  const replaces = (outer: Span, inner: Span): boolean =>
    contains(outer, inner) && (isTombstone(outer) || !isTombstone(inner))
  const isRedundant = (span: Span, index: number): boolean =>
    ofLine.some((other, otherIndex) => {
      if (otherIndex === index || !replaces(other, span)) return false
      const areEqual = replaces(span, other)
      return !areEqual || otherIndex < index
    })
  return ofLine.filter((span, index) => !isRedundant(span, index))
}

/** Leaves one span for each line, beside the tombstones. The order depends only on the spans. */
function summedUp(spans: Spans): Spans {
  if (spans.length < 2) return spans
  const sums = new Map<Line, Span>()
  for (const span of spans) {
    if (isTombstone(span)) continue
    const { from, at, sum } = sums.get(span.line) ?? { ...span, sum: 0 }
    sums.set(span.line, {
      ...span,
      from: Math.min(from, span.from),
      at: Math.max(at, span.at),
      sum: sum + span.sum
    })
  }
  return [...sums.values(), ...spans.filter(isTombstone)].sort(
    (x, y) => x.at - y.at || x.from - y.from || (x.line.actor < y.line.actor ? -1 : 1)
  )
}
