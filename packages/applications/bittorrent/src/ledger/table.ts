// One of the tables that the ledger replicates between gateways (ledger.ts): a last-writer-wins
// map. Its records have a fixed width, and the same bytes in memory and in the logs:
//
//   key │ value │ the second at which the record expires (4 bytes)
//
// Of two records with the same key, the one with the greater bytes wins. So a value begins with
// something that only grows, such as a time, and gateways that have merged the same records agree,
// in whatever order and however often they did. Each record lies in a row of the buffer `bytes`
// (rows.ts). A `row` is its offset there, and 0 means none.
import { copy, Rows } from './rows.ts'

/** The expiry of a record that does not expire. */
export const NEVER = 0xffff_ffff

export interface Layout {
  /** Marks the table's records in the logs. */
  readonly type: number
  readonly keyBytes: number
  readonly recordBytes: number
  /** Words at the end of each row for the table's own use, which are not logged. */
  readonly localWords?: number
}

export class Table extends Rows {
  readonly layout: Layout
  /** Where a new record is assembled. */
  readonly draft: Buffer
  /**
   * How many records are ours: this gateway has written them or taken them over, so a compaction of
   * its log has to keep them.
   */
  ours = 0
  /** Where `expire` continues. */
  #checked = 0

  constructor(layout: Layout) {
    // After the record, one byte says whether this gateway's log has to keep it. The local words
    // follow.
    super(layout.keyBytes, 4 * (localWordOf(layout) + (layout.localWords ?? 0)))
    this.layout = layout
    this.draft = Buffer.alloc(layout.recordBytes)
  }

  /**
   * Merges the record at offset `at` of `source`. It replaces the record with the same key if its
   * bytes are greater. An expired record with a new key is ignored.
   * @param isOurs whether this gateway has to keep the record in its log
   * @param now seconds since 1970
   */
  merge(source: Buffer, at: number, isOurs: boolean, now: number): void {
    const { keyBytes, recordBytes } = this.layout
    let row = this.find(source, at)
    if (row === 0) {
      if (source.readUInt32BE(at + recordBytes - 4) <= now) return
      row = this.add(source, at)
    } else {
      let same = keyBytes
      while (same < recordBytes && source[at + same] === this.bytes[row + same]) same++
      // If two gateways' logs have the same record, both gateways keep it. Otherwise each might
      // drop it and rely on the other.
      if (same === recordBytes && isOurs) this.#mark(row, 1)
      if (same === recordBytes || source[at + same]! < this.bytes[row + same]!) return
      this.tally(row, -1)
    }
    copy(source, at + keyBytes, this.bytes, row + keyBytes, recordBytes - keyBytes)
    this.#mark(row, isOurs ? 1 : 0)
    this.tally(row, 1)
  }

  isOurs(row: number): boolean {
    return this.bytes[row + this.layout.recordBytes] === 1
  }

  expiryOf(row: number): number {
    return this.bytes.readUInt32BE(row + this.layout.recordBytes - 4)
  }

  /** Removes the expired ones among the next `count` rows. */
  expire(now: number, count: number): void {
    for (; count > 0; count--) {
      const row = this.after(this.#checked)
      this.#checked = row
      if (row === 0) return
      if (this.expiryOf(row) > now) continue
      this.tally(row, -1)
      this.#mark(row, 0)
      this.remove(row)
    }
  }

  #mark(row: number, isOurs: 0 | 1): void {
    const at = row + this.layout.recordBytes
    this.ours += isOurs - this.bytes[at]!
    this.bytes[at] = isOurs
  }

  /**
   * Called before a compaction logs a record again, which it does at least every COMPACT_MS
   * (limits.ts). A subclass may postpone the expiry here.
   */
  renew(_row: number, _now: number): void {}

  /**
   * For subclasses that keep sums or an index: called with 1 after a record was written, and with
   * -1 before it is replaced or removed.
   */
  protected tally(_row: number, _sign: 1 | -1): void {}
}

/** The index of a row's first local word. */
export function localWordOf({ recordBytes }: Pick<Layout, 'recordBytes'>): number {
  return Math.ceil((recordBytes + 1) / 4)
}
