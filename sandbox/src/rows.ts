// `comet.rows`: a sorted collection that the sandbox's caller keeps, and that handlers read without
// `await`.
//
//   handler ──► machine/rows.ts ──exchange──► [pool/row-channel.ts, from a worker]
//           ──► the caller's `Rows`
//
// A read blocks the handler until the caller's thread has answered. Writes need no answer, so they
// travel with the next read, or with the handler's reply.
import type { RowRange } from '@halley/model'
import type { Value } from './values/value.ts'

export type Row = {
  /** The key of the row. */
  readonly key: string
  /** The value of the row. */
  readonly value: Value
}

/** The value of a read, or the `code` and `message` of the error that the handler gets instead. */
export type RowResult<T = Value | undefined> =
  | {
      /** What was read. */
      readonly value: T
    }
  | {
      /** The code of the error. */
      readonly code: string
      /** The message of the error. */
      readonly message: string
    }

/**
 * The rows as one run of a handler sees them. Reads have to show the run's own writes. Keys and
 * sizes have been checked (ROW_LIMITS).
 */
export interface Rows {
  /** The value of a row, which is undefined if there is no such row. */
  get(key: string): RowResult
  /** Up to `limit` rows of a range. */
  list(range: RowRange, limit: number): RowResult<readonly Row[]>
  /** How many rows a range has. */
  count(range: RowRange): RowResult<number>
  /** Without a value it deletes the row. */
  set(key: string, value: Value | undefined): void
  /**
   * A second collection, in which a compiled class keeps its room's connections. Writes to both
   * count against the same limits.
   */
  readonly room?: Rows
}

/** A put, or a delete if the value is undefined. With `isOfRoom`, it goes to `Rows.room`. */
export type RowWrite = readonly [key: string, value: Value | undefined, isOfRoom?: true]

export type RowRead =
  | { readonly type: 'get'; readonly key: string }
  | { readonly type: 'list'; readonly range: RowRange; readonly limit: number }
  | { readonly type: 'count'; readonly range: RowRange }

/**
 * One message from a handler to the caller's thread: the writes since the previous one, and
 * optionally a read.
 */
export interface RowExchange {
  /**
   * Whether this is the first exchange of a run. An invocation may run again from its start, in
   * another thread, and then gets fresh `Rows`.
   */
  readonly isFirst: boolean
  readonly writes: readonly RowWrite[]
  readonly read?: RowRead & { readonly isOfRoom?: true }
  /** In a job of several events: the index of the one that asks. */
  readonly event?: number
}

/** `fault`: the caller's `Rows` threw. That ends the run. */
export type RowAnswer = RowResult | { readonly fault: string }

export type RowChannel = (exchange: RowExchange) => RowAnswer

function roomOf({ room }: Rows): Rows {
  if (room === undefined) throw new Error('there is no room')
  return room
}

/** Answers a handler's exchanges from the caller's `Rows`, which it opens again for each run. */
export function rowChannel(open: () => Rows): RowChannel {
  let rows: Rows | undefined
  return ({ isFirst, writes, read }) => {
    try {
      if (isFirst || rows === undefined) rows = open()
      for (const [key, value, isOfRoom] of writes) (isOfRoom ? roomOf(rows) : rows).set(key, value)
      if (read === undefined) return { value: undefined }
      const from = read.isOfRoom ? roomOf(rows) : rows
      if (read.type === 'get') return from.get(read.key)
      return read.type === 'list' ? from.list(read.range, read.limit) : from.count(read.range)
    } catch (error) {
      return { fault: `the rows are unavailable: ${(error as Error).message}` }
    }
  }
}
