// Guards the progress of an instance's migrations, so that each migration runs once. The progress
// is a hidden field of the state (migration-progress.ts). A handler could replace that field, and
// stored code may drop it at a rollback. So the node lets only the migrations' own batches change
// the field, and lets nothing remove a migration from it.
import { type EncodedValue, encodeValue, parseStub } from '@halley/model'
import { hasSideEffects, type Invocation, type Outcome } from '../handlers/invocation.ts'
import { propertiesOf } from '../steps/step.ts'
import {
  MIGRATION_TIMER,
  MIGRATIONS_FIELD,
  type MigrationProgress,
  migrationProgressOf
} from './migration-progress.ts'

/**
 * The outcome of a handler, with the progress reset to what it was before the handler ran. Only a
 * batch of a migration may advance the progress. Upgrades use `withEarlierProgress` instead.
 */
export function withProgressKept(
  { event, source, state, timer }: Invocation,
  outcome: Outcome
): Outcome {
  if (!outcome.ok || state === undefined || event === 'upgrade') return outcome
  // The state that onUpdate leaves could have a progress from the put.
  const isUpdate = event === 'update'
  if (
    !(isUpdate ? outcome.decision === 'keep' : hasSideEffects(outcome)) ||
    parseStub(source) === undefined
  )
    return outcome
  if (timer?.name === MIGRATION_TIMER) return withEarlierProgress(state, outcome)
  const before = migrationProgressOf(state)
  return before === undefined && !isUpdate ? outcome : withProgress(outcome, before)
}

/**
 * The outcome of an upgrade or a batch. It keeps the progress of the migrations that its code does
 * not declare.
 */
export function withEarlierProgress(state: EncodedValue, outcome: Outcome): Outcome {
  const before = migrationProgressOf(state)
  if (!outcome.ok || before === undefined) return outcome
  return withProgress(outcome, { ...before, ...migrationProgressOf(outcome.state) })
}

function withProgress(outcome: Outcome, progress: MigrationProgress | undefined): Outcome {
  if (!outcome.ok || isSame(migrationProgressOf(outcome.state), progress)) return outcome
  return { ...outcome, state: stateWithProgress(outcome.state, progress), stateChanged: true }
}

function isSame(a: MigrationProgress | undefined, b: MigrationProgress | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  const names = Object.keys(a)
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name])
}

export function stateWithProgress(
  state: EncodedValue,
  progress: MigrationProgress | undefined
): EncodedValue {
  const properties = propertiesOf({ state })
  if (properties === undefined) return state
  const { [MIGRATIONS_FIELD]: _, ...fields } = properties
  const restored = progress === undefined ? fields : { ...fields, [MIGRATIONS_FIELD]: progress }
  return encodeValue(restored, 'the state', Number.POSITIVE_INFINITY)
}
