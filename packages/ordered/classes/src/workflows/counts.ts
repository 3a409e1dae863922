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
 * Marks the failure of an expired run, which was counted when that run ended
 * (sandbox/src/guest/workflows/inheritance.js).
 */
const INHERITED = /^in an earlier run with this id, which ended at /

function hasCleanupFailed({ cleanupError }: Partial<RunStatus>): boolean {
  return cleanupError !== undefined && !INHERITED.test(cleanupError.message)
}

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
  // A resumed run may fail again within the same event.
  const isDismissed = from.state === 'failed' && to.state === 'cancelled'
  if (from.endedAt !== undefined && to.endedAt !== from.endedAt && !isDismissed && !isNew)
    counters.add('runsResumed')
  const isCounted = isDismissed && hasCleanupFailed(from)
  if (hasEnded && hasCleanupFailed(to) && !isCounted) counters.add('runCleanupsFailed')
  if (hasEnded) counters.add(ENDS[to.state] ?? 'runsFailed')
}
