// Counts what the runs of workflows do at this node, for the metrics. It compares a run's state before and after an event
// (sandbox/src/guest/run.js), so the code of a workflow reports nothing itself.
import type { RunStatus } from '@halley/aso/run'
import { decodeBoxed, type EncodedValue, PLAIN_VALUE_BYTES } from '@halley/model'

export const RUN_COUNTS = {
  runsStarted: 'runs of workflows that this node has started, as their leader',
  runSteps: 'steps that those runs have begun: calls, requests, sleeps, and waits for signals and other runs',
  runsCompleted: 'runs of workflows that have completed at this node',
  runsCancelled: 'runs of workflows that have ended at this node because they were cancelled',
  runsFailed:
    'runs of workflows that have failed at this node. Tell their author: `halley run list WORKFLOW --state failed` names them',
  runsResumed: 'failed runs that an operator has resumed at this node'
} as const

type RunCount = keyof typeof RUN_COUNTS

const ENDS: Readonly<Record<string, RunCount>> = {
  completed: 'runsCompleted',
  cancelled: 'runsCancelled',
  failed: 'runsFailed'
}

export function countRunEvent(
  counters: { add(name: RunCount, amount?: number): void },
  before: EncodedValue | undefined,
  after: EncodedValue
): void {
  const [from, to] = [fieldsOf(before), fieldsOf(after)]
  if (to.state === undefined) return
  counters.add('runSteps', Math.max(0, (to.steps ?? 0) - (from.steps ?? 0)))
  if (from.state === undefined) counters.add('runsStarted')
  const hasEnded = to.endedAt !== undefined && (to.endedAt !== from.endedAt || to.state !== from.state)
  if (from.state === 'failed' && to.state !== 'cancelled' && (hasEnded || to.state !== 'failed'))
    counters.add('runsResumed')
  if (hasEnded) counters.add(ENDS[to.state] ?? 'runsFailed')
}

function fieldsOf(state: EncodedValue | undefined): Partial<RunStatus> {
  return state === undefined ? {} : { ...(decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES) as object) }
}
