// Summaries of a watched key: what a node reports about its copy (`Present`), and what a watcher has seen (`Shown`).
import {
  descends,
  distinctSiblings,
  liveSiblings,
  type Millis,
  type ObjectRecord,
  type Present,
  type VersionVector
} from '@halley/model'

/** What a watcher has seen of an object. */
export interface Shown {
  readonly context: VersionVector
  /** The number of versions in the answer; for a failure, the number that a home had. Absent: not known. */
  readonly versions?: number
}

/** @param wall the wall clock, which decides whether a version has expired */
export function presentOf(record: ObjectRecord, wall: Millis): Present {
  const live = liveSiblings(record, wall)
  const expiries = live.flatMap(({ expiresAt }) => expiresAt ?? [])
  return {
    context: record.context,
    versions: distinctSiblings(live).length,
    ...(expiries.length === 0 ? {} : { expiresAt: Math.min(...expiries) })
  }
}

/** Whether the copy has something that was not shown: a write, or the end of a version that has expired since. */
export function isNewer({ context, versions }: Present, shown: Shown): boolean {
  if (!descends(shown.context, context)) return true
  return shown.versions !== undefined && shown.versions !== versions && descends(context, shown.context)
}

export function isSamePresent(a: Present, b: Present): boolean {
  return a.versions === b.versions && descends(a.context, b.context) && descends(b.context, a.context)
}
