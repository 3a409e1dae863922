// Code of release 0.3.0 dropped the progress of an instance's migrations at a rollback.
import type { EncodedValue, Sibling } from '@halley/model'
import { migrationProgressOf, migrationTimerOf } from '../classes/migration-progress.ts'
import { stateWithProgress } from '../classes/migrations.ts'
import type { Outcome } from '../handlers/invocation.ts'

/**
 * The state to upgrade, with its progress restored if it was lost. An instance without the
 * migration timer has finished all migrations of its version. So it gets the progress of a new
 * instance, in which they all count as finished.
 * @param trial the outcome of that version's constructor
 */
export function stateToUpgrade(
  { state, timers }: Pick<Sibling, 'state' | 'timers'>,
  trial: Outcome | undefined
): EncodedValue {
  const finished = trial?.ok ? migrationProgressOf(trial.state) : undefined
  const isLost = finished && !migrationTimerOf(timers) && migrationProgressOf(state) === undefined
  return isLost ? stateWithProgress(state, finished) : state
}
