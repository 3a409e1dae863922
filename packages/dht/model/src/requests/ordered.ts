// The names and types of rows, rooms and workflows that pass through the DHT's requests, its
// objects core and the sandbox. Their rules are in packages/ordered/class-model.
import type { EncodedValue, Value } from '../values/value.ts'

/** The table of attachments (../record/attachments.ts) that holds an object's rows. */
export const ROWS_TABLE = 'r'

export type Row<T = Value> = {
  /** The key of the row. */
  readonly key: string
  /** The value of the row. */
  readonly value: T
}

/** Which rows to list or count. Keys are in the order of their UTF-8 bytes. */
export interface RowRange {
  /** Only keys that begin with this text. */
  readonly prefix?: string | undefined
  /** The lowest key, included. */
  readonly start?: string | undefined
  /** The highest key, excluded. */
  readonly end?: string | undefined
  /** Only the rows that follow this key, in the direction of the list. */
  readonly after?: string | undefined
  /** From the highest key to the lowest. */
  readonly reverse?: boolean | undefined
}

/** What a handler did with rows, for its price. */
export interface RowUsage {
  readonly reads: number
  /** Read and written. */
  readonly rows: number
  readonly bytes: number
}

export type ExportedRow<T = Value> = Row<T> & {
  /** The row is a connection, and its key is the letter of its table and its id. */
  readonly connection?: true | undefined
}

/**
 * The tables of attachments with the connections, and with those that the class has ended and whose
 * `onLeave` is yet to run.
 */
export const CONNECTIONS_TABLE = 'c'
export const LEAVING_TABLE = 'l'

/**
 * The method names of the calls that run a room's `onJoin` and `onLeave`. No public method can have
 * such a name.
 */
export const JOIN_METHOD = '#onJoin'
export const LEAVE_METHOD = '#onLeave'

/**
 * Marks a call as coming from a connection of a room. Only the leader of the instance's group
 * creates a `leave`.
 */
export interface ConnectionTerms {
  readonly id: string
  readonly event: 'join' | 'call' | 'emit' | 'leave'
}

export interface Broadcast {
  readonly name: string
  readonly value: EncodedValue
  /** Ids of connections. */
  readonly to?: readonly string[] | undefined
  readonly except?: readonly string[] | undefined
}

/**
 * Whether an instance with these handlers is a workflow's run. The code generated for an ordinary
 * class has no `onWorkflow`.
 */
export function hasRunHandlers(handlers: readonly string[] | undefined): boolean {
  return handlers?.includes('onWorkflow') === true
}

/**
 * A prefix for the method name of a message. It marks the message as a workflow run's call of that
 * public method.
 */
export const RUN_CALL = 'await '

/**
 * The prefix for a run's call of a query function. The key of such a message only names the class,
 * and chooses the group whose leader runs the function.
 */
export const RUN_QUERY = `${RUN_CALL}static `

/**
 * The bytes of rows that one event of a run may read and write. They are high, because one journal
 * entry may be as large as other objects' whole limit.
 */
export const RUN_ROW_BYTES = { read: 6 * 2 ** 20, written: 3 * 2 ** 20 } as const
