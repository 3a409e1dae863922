// Decides whether a watcher (a client that follows an object's changes) is out of date. It compares
// two summaries of the object's versions: what a node reports about its copy (`CopySummary`), and
// what the watcher has been sent so far (`SeenVersions`).

import type { Millis } from '@halley/basics'
import {
  activeSiblings,
  type CopySummary,
  descends,
  type ObjectRecord,
  type VersionVector,
  visibleSiblings
} from '@halley/model'

/** What a watcher has seen of an object. */
export interface SeenVersions {
  readonly context: VersionVector
  /**
   * The number of versions in the answer; for a failure, the number that a home had. Absent if not
   * known.
   */
  readonly versions?: number
}

/** @param wall the wall clock, which decides whether a version has expired */
export function summarize(record: ObjectRecord, wall: Millis): CopySummary {
  // The rivals of an object that is gone are not shown.
  const isGone = activeSiblings(record, wall).length === 0
  const live = isGone ? [] : visibleSiblings(record, wall)
  const expiries = live.flatMap(({ expiresAt }) => expiresAt ?? [])
  return {
    context: record.context,
    versions: live.length,
    ...(expiries.length === 0 ? {} : { expiresAt: Math.min(...expiries) })
  }
}

/**
 * Whether the copy has a change that the watcher has not seen: a write, or the expiry of a version.
 * An expiry leaves the version vector as it is, so it shows as equal vectors with different numbers
 * of live versions.
 */
export function isNewer({ context, versions }: CopySummary, seen: SeenVersions): boolean {
  if (!descends(seen.context, context)) return true
  return (
    seen.versions !== undefined && seen.versions !== versions && descends(context, seen.context)
  )
}

export function isSameSummary(a: CopySummary, b: CopySummary): boolean {
  return (
    a.versions === b.versions && descends(a.context, b.context) && descends(b.context, a.context)
  )
}
