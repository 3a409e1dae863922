// Counts what the runs of workflows do at this node, for the metrics. It compares a run's state
// before and after an event (sandbox/src/guest/workflows/run.js), so the code of a workflow reports
// nothing itself.
import type { RunStatus } from '@halley/aso/run'
import type { Counters } from '@halley/local-client'
import type { EncodedValue } from '@halley/model'
import { fieldsOfRun } from './rules.ts'

const ENDS: Readonly<Record<string, Parameters<Counters['add']>[0]>> = {
  completed: 'runsCompleted',
  cancelled: 'runsCancelled',
  failed: 'runsFailed'
}

/**
 * Matches the message of a cleanup error that a run has inherited from an expired run with the same
 * id (sandbox/src/guest/workflows/inheritance.js). That was counted when the earlier run ended.
 */
const INHERITED = /^in an earlier run with this id, which ended at /

function hasCleanupFailed({ cleanupError }: Partial<RunStatus>): boolean {
  return cleanupError !== undefined && !INHERITED.test(cleanupError.message)
}

/** Adds what one event has done to the counters, from the run's state before and after it. */
export function countRunEvent(
  counters: Pick<Counters, 'add'>,
  before: EncodedValue | undefined,
  after: EncodedValue
): void {
  const [from, to] = [fieldsOfRun(before), fieldsOfRun(after)]
  if (to.state === undefined) return
  counters.add('runSteps', Math.max(0, (to.steps ?? 0) - (from.steps ?? 0)))
  const isNew = from.startedAt !== to.startedAt
  if (isNew) counters.add('runsStarted')
  const hasEnded =
    to.endedAt !== undefined && (to.endedAt !== from.endedAt || to.state !== from.state)
  // A run counts as resumed if its former end has been cleared, or replaced because it failed again
  // within the same event. Cancelling a failed run (`isDismissed`) is no resume.
  const isDismissed = from.state === 'failed' && to.state === 'cancelled'
  if (from.endedAt !== undefined && to.endedAt !== from.endedAt && !isDismissed && !isNew)
    counters.add('runsResumed')
  // If a failed run is cancelled, its failed cleanup was counted already when it failed.
  const isCounted = isDismissed && hasCleanupFailed(from)
  if (hasEnded && hasCleanupFailed(to) && !isCounted) counters.add('runCleanupsFailed')
  if (hasEnded) counters.add(ENDS[to.state] ?? 'runsFailed')
}
