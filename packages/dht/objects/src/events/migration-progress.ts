// What a node sees of the migrations of an instance (ordered/aso/src/guest/migrations.js): a hidden field with their progress, and a timer.

import { type EncodedValue, FieldReader, includesBytes, isPlainObject, type Timer } from '@halley/model'

export const MIGRATIONS_FIELD = '#halley:migrations'

/** Takes the next step. An instance has it until it has finished all migrations of its version. */
export const MIGRATION_TIMER = 'halley:migration'

/** For each migration that has begun: true if it is finished, or else the last key that it has taken. */
export type MigrationProgress = Readonly<Record<string, true | string>>

const MARK = Buffer.from(MIGRATIONS_FIELD)
const READER = new FieldReader([MIGRATIONS_FIELD])

/** Every write of an instance asks, so a native search spares most states the reader. */
export function migrationProgressOf(state: EncodedValue): MigrationProgress | undefined {
  if (!includesBytes(state, MARK)) return undefined
  const progress = READER.read(state)[MIGRATIONS_FIELD]
  return isPlainObject(progress) ? (progress as MigrationProgress) : undefined
}

export function migrationTimerOf<T extends Pick<Timer, 'name'>>(timers: readonly T[] = []): T | undefined {
  return timers.find(({ name }) => name === MIGRATION_TIMER)
}

/** Whether the bundle of a class has the code that runs migrations. */
export function hasMigrations(code: string): boolean {
  return code.includes('"halley.migrations")]:')
}
