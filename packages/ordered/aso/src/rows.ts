// The type of `comet.rows`: the sorted collection that an ordered object has beside `this`.

/**
 * The rows of an ordered object, sorted by key. Changes are committed together with the event.
 * Reading a row returns a copy, so call `put` to save a change.
 */
export interface Rows<T = unknown> {
  /** Returns a copy of the row's value, or undefined if the row does not exist. */
  get(key: string): T | undefined
  /** Creates or replaces a row. The key may have up to 1,024 bytes, and the value up to 64 KiB. */
  put(key: string, value: T): void
  /** Removes the row, if there is one. */
  delete(key: string): void
  /** Returns one page of rows, in key order. */
  list(page?: RowPage): Row<T>[]
  /**
   * Counts rows. Counting all of an object's rows takes constant time, but counting a range or a
   * view from `within` scans it.
   */
  count(range?: RowRange): number
  /**
   * Returns a view of the rows whose keys begin with a prefix. Keys in the view omit the prefix.
   * You may call this at the top level of the module.
   */
  within<Part = T>(prefix: string): Rows<Part>
}

export interface Row<T = unknown> {
  /** The row's key. */
  readonly key: string
  /** A copy of the row's value. */
  readonly value: T
}

/** A range of rows. Keys are compared by their UTF-8 bytes. */
export interface RowRange {
  /** Restricts the range to keys that begin with this text. */
  readonly prefix?: string | null | undefined
  /** The inclusive lower bound of the keys. */
  readonly start?: string | null | undefined
  /** The exclusive upper bound of the keys. */
  readonly end?: string | null | undefined
}

export interface RowPage extends RowRange {
  /** To continue a listing, pass the last key of the previous page. */
  readonly after?: string | null | undefined
  /** If true, the results are in descending key order. */
  readonly reverse?: boolean | null | undefined
  /** The size of a page, at most 1,000. Default: 100. */
  readonly limit?: number | null | undefined
}
