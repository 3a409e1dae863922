// Holds the rows of a large table in Buffers, outside the JavaScript heap, for the lab's data files
// (../overlay/data-file.ts). As objects, rows take ten times the size of their file.
import type { Row } from './table.ts'

/** Rows are packed once they have this many characters together. */
const BATCH_CHARACTERS = 100_000

export class PackedRows {
  length = 0
  readonly #packed: Buffer[] = []
  #batch: Row[] = []
  #characters = 0

  push(row: Row): void {
    this.length++
    this.#batch.push(row)
    for (const cell of row.cells) this.#characters += cell.length + 1
    if (this.#characters < BATCH_CHARACTERS) return
    this.#packed.push(Buffer.from(JSON.stringify(this.#batch)))
    this.#batch = []
    this.#characters = 0
  }

  *values(): Generator<Row, undefined> {
    for (const bytes of this.#packed) yield* JSON.parse(bytes.toString()) as Row[]
    yield* this.#batch
  }
}
