// Migrations of rows that are too large for one event (docs/build/deploying.md#migrating-many-rows): their types, and the code that a bundle
// gets. The progress is a hidden field of the instance, and a timer takes the next step. Both commit with the rows of each step, so a crash
// repeats nothing and skips nothing.
import { MIGRATION_TIMER } from '@halley/model'
import type { Row, RowRange } from './rows.ts'

// biome-ignore lint/suspicious/noExplicitAny: the rows have shapes that today's types no longer describe
export interface Migration<Value = any, Instance = any> extends RowRange {
  /** Is called for each row of the range, in the order of their keys. It may put and delete rows, and change the instance. */
  each(row: Row<Value>, instance: Instance): void
  /** The most rows of one step. Default: 200, so `each` may put or delete five. */
  readonly batch?: number
}

export interface Migrations<Name extends string> {
  /** The migrations that this instance has not finished. */
  pending(instance: object): Name[]
}

/** Declares migrations, which run one after the other in each instance that is older: `static migrations = migrations({ cents: { … } })`. */
export function migrations<Name extends string>(_declared: Record<Name, Migration>): Migrations<Name> {
  return { pending: () => [] }
}

const FIELD = '#halley:migrations'

/** What the adapter does for any class when its instance is created, and when it has been upgraded. */
export const MIGRATION_HOOKS = `
const migrating = Class.migrations?.[globalThis.Symbol.for('halley.migrations')] ?? {
  created() {},
  // After a rollback, methods write the old shape again. So the migration has to begin anew when it returns.
  upgraded(state) {
    if (!Object.hasOwn(state, '${FIELD}')) return
    delete state['${FIELD}']
    globalThis.comet.clearTimer('${MIGRATION_TIMER}')
  }
}`

/** A step ends when it has read this much, which leaves most of an event's limits to \`each\`. Four rows of the largest size fit. */
const STEP_BYTES = 200_000

export const MIGRATIONS_IN_BUNDLE = `
function sizeOfRow(value) {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length + 2
  if (typeof value !== 'object' || value === null) return 8
  let size = 2
  for (const entry of value instanceof Map || value instanceof Set || Array.isArray(value) ? value : Object.entries(value)) size += sizeOfRow(entry)
  return size
}

export function migrations(declared) {
  const { comet } = globalThis
  const names = Object.keys(declared)
  for (const name of names) {
    const { each, batch = 1, prefix, start, end, ...unknown } = declared[name] ?? {}
    if (typeof each !== 'function' || !(Number.isInteger(batch) && batch >= 1 && batch <= 1000) || Object.keys(unknown).length > 0)
      throw new TypeError('the migration ' + name + ' needs a function each, and may have prefix, start, end, and a batch from 1 to 1000')
  }

  // For each migration: true if it is finished, or else the last key that it has taken, if any.
  const progressOf = (state) => ({ __proto__: null, ...state['${FIELD}'] })
  const pending = (state) => names.filter((name) => progressOf(state)[name] !== true)

  const pageOf = ({ prefix, start, end }, after, limit) => {
    try {
      return comet.rows.list({ prefix, start, end, after, limit })
    } catch (error) {
      // These rows are far larger than those before them.
      if (error.code !== 'ROWS_EXCEEDED' || limit <= 4) throw error
    }
  }

  const step = (state) => {
    const progress = progressOf(state)
    let [rows, bytes] = [0, 0]
    const hasRoom = (batch) => rows < batch && bytes < ${STEP_BYTES}
    for (const name of pending(state)) {
      const { each, batch = 200 } = declared[name]
      while (progress[name] !== true && hasRoom(batch)) {
        const limit = Math.min(batch - rows, Math.max(4, Math.min(8 * rows, Math.floor((rows * (${STEP_BYTES} - bytes)) / (bytes || 1)))))
        const page = pageOf(declared[name], progress[name], limit)
        if (page === undefined) break
        let taken = 0
        for (const row of page) {
          if (!hasRoom(batch)) break
          bytes += row.key.length + sizeOfRow(row.value)
          progress[name] = row.key
          if (each(row, state) instanceof Promise) throw new TypeError('the function each of the migration ' + name + ' must not be async')
          rows++
          taken++
        }
        if (taken === page.length && taken < limit) progress[name] = true
      }
      if (progress[name] !== true) break
    }
    state['${FIELD}'] = Object.fromEntries(names.filter((name) => name in progress).map((name) => [name, progress[name]]))
    if (pending(state).length > 0) comet.setTimer('${MIGRATION_TIMER}', { after: 1 })
    else comet.clearTimer('${MIGRATION_TIMER}')
  }

  const hooks = {
    created(state) {
      state['${FIELD}'] = Object.fromEntries(names.map((name) => [name, true]))
    },
    upgraded(state, previous) {
      state['${FIELD}'] = previous?.['${FIELD}'] ?? {}
      step(state)
    },
    adapt(object, own, ordered) {
      if (!ordered) throw new TypeError('migrations change rows, which only an ordered class has')
      object.onTimer = function (tick) {
        if (tick.name === '${MIGRATION_TIMER}') return step(this)
        if (!own.onTimer) throw new TypeError('the class has no onTimer for its timer ' + tick.name)
        return own.onTimer.call(this, tick)
      }
    }
  }
  return { pending, [Symbol.for('halley.migrations')]: hooks }
}`
