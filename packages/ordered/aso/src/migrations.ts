// The types of a class's migrations, which change more rows than fit into one event (docs/build/migrations.md#migrating-many-rows). In a bundle,
// guest/migrations.js runs them.
import type { Row, RowRange } from './rows.ts'

// biome-ignore lint/suspicious/noExplicitAny: the rows have shapes that today's types no longer describe
export interface Migration<Value = any, Instance = any> extends RowRange {
  /** Is called for each row of the range, in the order of their keys. It may put and delete rows, and change the instance. */
  each(row: Row<Value>, instance: Instance): void
  /** The most rows of one batch. Default: 200, so `each` may put or delete five. */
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
