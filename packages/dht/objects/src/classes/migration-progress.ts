// Reads how far an instance is with its migrations (ordered/aso/src/guest/migrations.js). A node
// sees two things of them: a hidden field of the state with their progress, and a timer.

import {
  type EncodedValue,
  FieldReader,
  includesBytes,
  isPlainObject,
  type Timer
} from '@halley/model'

export const MIGRATIONS_FIELD = '#halley:migrations'

/**
 * The timer that runs the next batch of a migration. An instance has it until it has finished all
 * migrations of its version.
 */
export const MIGRATION_TIMER = 'halley:migration'

/**
 * For each migration that has begun: true if it is finished, or else the key of the last row that
 * it has migrated.
 */
export type MigrationProgress = Readonly<Record<string, true | string>>

const MARK = Buffer.from(MIGRATIONS_FIELD)
const READER = new FieldReader([MIGRATIONS_FIELD])

/**
 * The progress in a state, if any. This runs at every write of an instance, so a quick search for
 * the field's name comes before decoding.
 */
export function migrationProgressOf(state: EncodedValue): MigrationProgress | undefined {
  if (!includesBytes(state, MARK)) return undefined
  const progress = READER.read(state)[MIGRATIONS_FIELD]
  return isPlainObject(progress) ? (progress as MigrationProgress) : undefined
}

export function migrationTimerOf<T extends Pick<Timer, 'name'>>(
  timers: readonly T[] = []
): T | undefined {
  return timers.find(({ name }) => name === MIGRATION_TIMER)
}

/**
 * Whether the bundle of a class has the code that runs migrations. The text is the end of the key
 * under which ordered/aso/src/guest/migrations.js defines its hooks.
 */
export function hasMigrations(code: string): boolean {
  return code.includes('"halley.migrations")]:')
}
