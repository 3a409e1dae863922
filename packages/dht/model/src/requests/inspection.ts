// Filters for the response to `inspect`. They remove what the caller may not see, and versions that
// would be listed twice.

import { sameContent } from '../record/reconcile.ts'
import type { Sibling } from '../record/record.ts'
import { byWriteTime } from '../record/siblings.ts'
import { sameTimers } from '../record/timer.ts'
import type { OutboxSummary } from './mail.ts'
import type { VersionSummary } from './response.ts'

type Failures = Pick<VersionSummary, 'timerFailures' | 'upgradeFailure'>

/** The version without the messages of its failures, which may quote a state that `onGet` hides. */
export function withoutFailureMessages<Version extends Failures>(version: Version): Version {
  const { timerFailures, upgradeFailure } = version
  return {
    ...version,
    ...(timerFailures && { timerFailures: timerFailures.map(({ message: _, ...rest }) => rest) }),
    ...(upgradeFailure && {
      upgradeFailure: { codeHash: upgradeFailure.codeHash, code: upgradeFailure.code }
    })
  }
}

/**
 * The version with numbers in place of the names of its timers. A handler may have derived those
 * names from a state that `onGet` hides.
 */
export function withoutTimerNames(version: VersionSummary): VersionSummary {
  const { timers, timerFailures } = version
  const numbers = new Map<string, number>()
  const hide = (name: string): string => `(hidden ${numbers.getOrInsert(name, numbers.size + 1)})`
  return {
    ...version,
    ...(timers && { timers: timers.map((timer) => ({ ...timer, name: hide(timer.name) })) }),
    ...(timerFailures && {
      timerFailures: timerFailures.map((one) => ({ ...one, timer: hide(one.timer) }))
    })
  }
}

/**
 * Only how many sends wait. Their receivers and errors may show what the object keeps from its
 * readers.
 */
export function withoutSends({ size }: OutboxSummary): OutboxSummary {
  return { size, waiting: [], failed: [] }
}

/**
 * Two coordinators may store equal versions, as when both merge. Readers see only the latest, so
 * only that one is listed, unless their timers differ.
 */
export function withoutEquals(versions: readonly Sibling[]): Sibling[] {
  const areEqual = (a: Sibling, b: Sibling): boolean =>
    sameContent(a, b) && sameTimers(a.timers, b.timers) && a.ownership?.key === b.ownership?.key
  const byTime = versions.toSorted(byWriteTime)
  return versions.filter(
    (version) => byTime.findLast((other) => areEqual(version, other)) === version
  )
}
