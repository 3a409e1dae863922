// The types of a class's migrations, which change more rows than fit into one event
// (docs/build/deploying.md#migrating-many-rows). In a bundle, guest/migrations.js runs them.
import type { Row, RowRange } from './rows.ts'

// biome-ignore lint/suspicious/noExplicitAny: today's types do not describe old rows
export interface Migration<Value = any, Instance = any> extends RowRange {
  /**
   * Halley calls this function for each row in the range, in key order. It may put and delete rows,
   * and change the instance.
   */
  each(row: Row<Value>, instance: Instance): void
  /**
   * The maximum number of rows per batch. With the default of 200, each call of `each` may put or
   * delete five rows.
   */
  readonly batch?: number
}

export interface Migrations<Name extends string> {
  /** Returns the names of the migrations that this instance has not finished. */
  pending(instance: object): Name[]
}

/**
 * Declares the migrations of a class. An older instance runs those that it has missed, in order:
 * `static migrations = migrations({ cents: { … } })`.
 */
export function migrations<Name extends string>(
  _declared: Record<Name, Migration>
): Migrations<Name> {
  return { pending: () => [] }
}
