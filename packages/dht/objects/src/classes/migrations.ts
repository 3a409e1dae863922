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
 * The outcome of a handler, without the changes that it may not make to the progress. Only a batch
 * of a migration may advance the progress. For upgrades, class-upgrade.ts guards it.
 */
export function guardProgress(
  { event, source, state, timer }: Invocation,
  outcome: Outcome
): Outcome {
  if (!outcome.ok || state === undefined || event === 'upgrade') return outcome
  const isUpdate = event === 'update'
  const mayBeStored = isUpdate ? outcome.decision === 'keep' : hasSideEffects(outcome)
  if (!mayBeStored) return outcome
  // Only instances have migrations. Their stored code is a stub that names their class.
  const isInstance = parseStub(source) !== undefined
  if (!isInstance) return outcome
  const isBatch = timer?.name === MIGRATION_TIMER
  if (isBatch) return restoreDroppedMigrations(state, outcome)
  const before = migrationProgressOf(state)
  // An onUpdate may copy the value of a client's put into the state, and that value may contain the
  // hidden field. So an update is checked even if the instance has no progress to protect.
  const needsCheck = before !== undefined || isUpdate
  return needsCheck ? overwriteProgress(outcome, before) : outcome
}

/**
 * The outcome of an upgrade or a batch, with the progress of each migration that `state` had and
 * the outcome lacks. Code may drop the migrations that it does not declare.
 */
export function restoreDroppedMigrations(state: EncodedValue, outcome: Outcome): Outcome {
  const before = migrationProgressOf(state)
  if (!outcome.ok || before === undefined) return outcome
  return overwriteProgress(outcome, { ...before, ...migrationProgressOf(outcome.state) })
}

/** The outcome with exactly this progress in its state, or with none if that is undefined. */
function overwriteProgress(outcome: Outcome, progress: MigrationProgress | undefined): Outcome {
  if (!outcome.ok || isSame(migrationProgressOf(outcome.state), progress)) return outcome
  return { ...outcome, state: stateWithProgress(outcome.state, progress), stateChanged: true }
}

function isSame(a: MigrationProgress | undefined, b: MigrationProgress | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  const names = Object.keys(a)
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name])
}

/** Encodes the state again with this progress, or without the hidden field if that is undefined. */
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
