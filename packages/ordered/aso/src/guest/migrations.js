// Runs the migrations of a class (../migrations.ts), one batch of rows in each event. The progress
// is a hidden field of the instance, and a timer starts the next batch. Both commit with the rows
// of each batch, so a crash repeats nothing and skips nothing. The node guards the field against
// other handlers (dht/objects/src/classes/migrations.ts).
/** @import { MigrationHooks, State } from './types.js' */
import { MIGRATION_TIMER, MIGRATIONS_FIELD } from './host.js'
import { defineField, hideProgress } from './state.js'

/**
 * @typedef {{ prefix?: string, start?: string, end?: string, batch?: number, each(row: object,
 *   state: State): unknown }} Migration
 */
/**
 * @typedef {Record<string, true | string>} Progress for each migration: true if it is finished, or
 *   else the key of the last row that it has migrated, if any
 */

/**
 * A batch ends when it has read this much, which leaves most of an event's limits to `each`. Four
 * rows of the largest size fit.
 */
const MIGRATION_STEP_BYTES = 200_000

/** @param {unknown} value */
function sizeOfRow(value) {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length + 2
  if (typeof value !== 'object' || value === null) return 8
  const isIterable = value instanceof Map || value instanceof Set || Array.isArray(value)
  let size = 2
  for (const entry of isIterable ? value : Object.entries(value)) size += sizeOfRow(entry)
  return size
}

/** @param {string} name @param {Partial<Migration> | undefined} migration */
function checkMigration(name, migration) {
  const { each, batch = 1, prefix, start, end, ...unknown } = migration ?? {}
  const isInRange = Number.isInteger(batch) && batch >= 1 && batch <= 1000
  if (typeof each !== 'function' || !isInRange || Object.keys(unknown).length > 0)
    throw new TypeError(
      `the migration ${name} needs a function each, and may have prefix, start, end, and a batch from 1 to 1000`
    )
}

/**
 * The next page of rows to migrate. Returns undefined if the page is more than one event may read.
 * That ends the batch, and the next batch begins with a page of four rows.
 * @param {Migration} migration
 * @param {unknown} after
 * @param {number} limit
 */
function pageOfMigration({ prefix, start, end }, after, limit) {
  try {
    return globalThis.comet.rows.list({ prefix, start, end, after, limit })
  } catch (error) {
    if (/** @type {Error} */ (error).code !== 'ROWS_EXCEEDED' || limit <= 4) throw error
  }
}

/** @param {Record<string, Migration>} declared */
export function migrations(declared) {
  const { comet } = globalThis
  const names = Object.keys(declared)
  for (const name of names) checkMigration(name, declared[name])

  /** @param {State} state @returns {Progress} */
  const progressOf = (state) => Object.assign(Object.create(null), state[MIGRATIONS_FIELD])
  /** @param {State} state */
  const pending = (state) => names.filter((name) => progressOf(state)[name] !== true)

  /** Runs one batch, and sets the timer for the next. @param {State} state */
  const step = (state) => {
    const progress = progressOf(state)
    let [rows, bytes] = [0, 0]
    /** @param {number} batch */
    const hasRoom = (batch) => rows < batch && bytes < MIGRATION_STEP_BYTES
    for (const name of pending(state)) {
      const { each, batch = 200 } = declared[name]
      while (progress[name] !== true && hasRoom(batch)) {
        // Pages begin with four rows, and grow as far as rows of the size seen so far would fit.
        const fitting = Math.floor((rows * (MIGRATION_STEP_BYTES - bytes)) / (bytes || 1))
        const limit = Math.min(batch - rows, Math.max(4, Math.min(8 * rows, fitting)))
        const page = pageOfMigration(declared[name], progress[name], limit)
        if (page === undefined) break
        let taken = 0
        for (const row of page) {
          if (!hasRoom(batch)) break
          bytes += row.key.length + sizeOfRow(row.value)
          progress[name] = row.key
          if (each(row, state) instanceof Promise)
            throw new TypeError(`the function each of the migration ${name} must not be async`)
          rows++
          taken++
        }
        // A page that is shorter than its limit is the last. The migration ends with that page's
        // last row.
        if (taken === page.length && taken < limit) progress[name] = true
      }
      if (progress[name] !== true) break
    }
    defineField(state, MIGRATIONS_FIELD, { ...progress })
    if (pending(state).length > 0) comet.setTimer(MIGRATION_TIMER, { after: 1 })
    else comet.clearTimer(MIGRATION_TIMER)
  }

  /** @type {MigrationHooks} */
  const hooks = {
    created(state) {
      defineField(state, MIGRATIONS_FIELD, Object.fromEntries(names.map((name) => [name, true])))
    },
    upgraded(state, previous) {
      hideProgress(state, previous?.[MIGRATIONS_FIELD] ?? {})
      step(state)
    },
    adapt(object, own, ordered) {
      if (!ordered) throw new TypeError('migrations change rows, which only an ordered class has')
      object.onTimer = function (tick) {
        if (tick.name === MIGRATION_TIMER) return step(this)
        if (!own.onTimer) throw new TypeError(`the class has no onTimer for its timer ${tick.name}`)
        return own.onTimer.call(this, tick)
      }
    }
  }
  return { pending, [Symbol.for('halley.migrations')]: hooks }
}
