// The type of `comet.rows`: the sorted collection that an ordered object has beside `this`.

/** Changes commit with the event, or not at all. Values are copied: after changing one, put it again. */
export interface Rows<T = unknown> {
  /** A copy of the value of the row. */
  get(key: string): T | undefined
  /** A key has at most 1,024 bytes, and a value 64 KiB. */
  put(key: string, value: T): void
  /** Removes the row, if there is one. */
  delete(key: string): void
  /** One page of rows, in the order of their keys. */
  list(page?: RowPage): Row<T>[]
  /** Counting all rows of the object takes constant time. A range, also that of `within`, is read. */
  count(range?: RowRange): number
  /** The rows whose keys begin with a prefix, under the rest of their keys. It may be called while the module loads. */
  within<Part = T>(prefix: string): Rows<Part>
}

export interface Row<T = unknown> {
  readonly key: string
  readonly value: T
}

/** Keys are compared by their UTF-8 bytes. */
export interface RowRange {
  readonly prefix?: string | null | undefined
  /** The lowest key, included. */
  readonly start?: string | null | undefined
  /** The highest key, excluded. */
  readonly end?: string | null | undefined
}

export interface RowPage extends RowRange {
  /** The last key of the page before. */
  readonly after?: string | null | undefined
  /** From the highest key to the lowest. */
  readonly reverse?: boolean | null | undefined
  /** At most 1,000. Default: 100. */
  readonly limit?: number | null | undefined
}
