// A hash table whose rows have a fixed width and lie in one buffer. It is the base of the trackers'
// tables (table.ts). As JavaScript objects in a Map, a million peers would take three times the
// memory, and the garbage collector would have to visit them all.
//
// A row is named by its offset in `bytes`, and 0 means no row. `words` views the same buffer in
// words of 4 bytes. Rows whose keys collide form a chain, through their last words:
//
//   buckets[hash(key)] ──▶ │ key │ content │ link │ ──▶ │ key │ content │ 0 │
import { randomFillSync } from 'node:crypto'

const FIRST_ROWS = 64

export class Rows {
  /** `bytes` and `words` are replaced when the table grows, and the old ones are then empty. */
  bytes: Buffer
  words: Int32Array
  size = 0
  /** The offset after the last row that was ever used. */
  end: number
  readonly rowBytes: number
  readonly #keyBytes: number
  /** Clients choose the keys. With secret random factors they cannot make them collide. */
  readonly #factors: Int32Array
  /** The first row of each chain. */
  #buckets = new Int32Array(FIRST_ROWS)
  /** The first unused row. */
  #free = 0

  /** @param contentBytes of the key and what follows it */
  constructor(keyBytes: number, contentBytes: number) {
    this.#keyBytes = keyBytes
    // The last word links a row to the next one of its chain. In an unused row it links the unused
    // rows, and is inverted (`~`), so that it is negative.
    this.rowBytes = 4 * Math.ceil(contentBytes / 4) + 4
    // The row at offset 0 is never used, so reading a field of "no row" gives zeros.
    this.end = this.rowBytes
    this.#factors = randomFillSync(new Int32Array(keyBytes))
    this.bytes = Buffer.alloc(FIRST_ROWS * this.rowBytes)
    this.words = new Int32Array(this.bytes.buffer)
  }

  /** The row whose key is at this offset of `source`, or 0. */
  find(source: Uint8Array, at = 0): number {
    const { bytes, words } = this
    const length = this.#keyBytes
    for (
      let row = this.#buckets[this.#bucketOf(source, at)]!;
      row !== 0;
      row = words[this.#link(row)]!
    ) {
      let same = 0
      while (same < length && bytes[row + same] === source[at + same]) same++
      if (same === length) return row
    }
    return 0
  }

  /** Adds a row of zeros for a key that has none. */
  add(source: Uint8Array, at = 0): number {
    let row = this.#free
    if (row !== 0) {
      this.#free = ~this.words[this.#link(row)]!
      this.words.fill(0, row >> 2, this.#link(row))
    } else {
      if (this.end === this.bytes.length) this.#grow()
      row = this.end
      this.end += this.rowBytes
    }
    copy(source, at, this.bytes, row, this.#keyBytes)
    this.#chain(row)
    this.size++
    return row
  }

  remove(row: number): void {
    const { words } = this
    const bucket = this.#bucketOf(this.bytes, row)
    const next = words[this.#link(row)]!
    let before = this.#buckets[bucket]!
    if (before === row) this.#buckets[bucket] = next
    else {
      while (words[this.#link(before)] !== row) before = words[this.#link(before)]!
      words[this.#link(before)] = next
    }
    words[this.#link(row)] = ~this.#free
    this.#free = row
    this.size--
  }

  /** The first row in use after this one, or 0. Rows may be added and removed between calls. */
  after(row: number): number {
    for (row += this.rowBytes; row < this.end; row += this.rowBytes)
      if (this.words[this.#link(row)]! >= 0) return row
    return 0
  }

  /** The index in `words` of a row's last word, which links it to the next row. */
  #link(row: number): number {
    return ((row + this.rowBytes) >> 2) - 1
  }

  #bucketOf(source: Uint8Array, at: number): number {
    const factors = this.#factors
    let sum = 0
    for (let index = 0; index < factors.length; index++)
      sum = (sum + Math.imul(factors[index]!, source[at + index]!)) | 0
    // Without this mixing, an unlucky factor would put consecutive ports into one bucket. The
    // number of buckets is a power of two, and the shift keeps just enough of the highest bits to
    // index them.
    return Math.imul(sum ^ (sum >>> 15), 0x2c1b3c6d) >>> (Math.clz32(this.#buckets.length) + 1)
  }

  #chain(row: number): void {
    const bucket = this.#bucketOf(this.bytes, row)
    this.words[this.#link(row)] = this.#buckets[bucket]!
    this.#buckets[bucket] = row
  }

  /**
   * Doubles a table whose rows are all in use. The new half takes no memory until it is written.
   */
  #grow(): void {
    const old = this.bytes
    this.bytes = Buffer.alloc(2 * old.length)
    this.bytes.set(old)
    // This frees the old buffer now. Otherwise it would stay until the next full garbage
    // collection.
    ;(old.buffer as ArrayBuffer).transfer(0)
    this.words = new Int32Array(this.bytes.buffer)
    this.#buckets = new Int32Array(2 * this.#buckets.length)
    for (let row = this.rowBytes; row < this.end; row += this.rowBytes) this.#chain(row)
  }
}

/** Copies a few bytes. `Buffer.copy` would first make a view of them, which takes longer. */
export function copy(
  source: Uint8Array,
  from: number,
  target: Uint8Array,
  to: number,
  length: number
): void {
  for (let index = 0; index < length; index++) target[to + index] = source[from + index]!
}
