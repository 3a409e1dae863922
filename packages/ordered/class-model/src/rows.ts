// Rows: the sorted collection that handlers of an ordered object have beside `this`
// (docs/build/rows.md). They are one table of the object's attachments, the keyed values that are
// stored beside its state.
// The sandbox limits what a handler writes (ROW_LIMITS); this file limits what it reads, and what
// an object holds.
import {
  type Attachment,
  type AttachmentChange,
  type Attachments,
  ChangedAttachments,
  decodeBoxed,
  decodeValue,
  type EncodedValue,
  encodeValue,
  type Failure,
  justBefore,
  keyText,
  ModelError,
  ROWS_TABLE,
  type Row,
  type RowRange,
  type RowUsage,
  type Span,
  textKey,
  type Value
} from '@halley/model'
import { type Read, RoomTransaction } from './rooms.ts'

/** Bytes of a row's encoded value. */
export const ROW_BYTES = 65_536

/** Bytes of all rows of an object, with their keys. */
export const OBJECT_ROWS_BYTES = 2 ** 30

/** What one handler may read. The node's main thread decodes it, in about 20 ms at most. */
const READ_LIMITS = { rows: 10_000, bytes: 1_048_576 }

export function rowName(key: string): string {
  return ROWS_TABLE + textKey(key)
}

export function encodedRow([name, value]: Attachment): Row<EncodedValue> {
  return { key: keyText(name.slice(ROWS_TABLE.length)), value }
}

export function decodedRow<R extends Row<EncodedValue>>(row: R): Omit<R, 'value'> & Row {
  return { ...row, value: decodeValue(row.value, 'the row', ROW_BYTES) }
}

/** A row on its way to a handler. */
function boxedRow({ key, value }: Row<EncodedValue>): Row {
  return { key, value: decodeBoxed(value, 'the row', ROW_BYTES) }
}

export function spanOfRows({ prefix = '', start, end, after, reverse }: RowRange): Span {
  // Collect all lower and upper bounds, and take the tightest of each.
  const lower = [justBefore(rowName(prefix))]
  const upper = [`${rowName(prefix)}\xff`]
  if (start !== undefined) lower.push(justBefore(rowName(start)))
  if (end !== undefined) upper.push(rowName(end))
  if (after !== undefined) (reverse ? upper : lower).push(rowName(after))
  return { after: lower.sort().at(-1) as string, before: upper.sort()[0] as string, reverse }
}

export function rowsFull(used: number): Failure | undefined {
  if (used <= OBJECT_ROWS_BYTES) return undefined
  const message = `the rows of the object would take ${used} bytes; ${OBJECT_ROWS_BYTES} are allowed`
  return { code: 'ROWS_FULL', message, details: { used, allowed: OBJECT_ROWS_BYTES } }
}

/**
 * The rows as one run of a handler sees them: with its own changes, which are stored nowhere else.
 */
export class RowTransaction {
  readonly #base: Attachments
  readonly #changed: ChangedAttachments
  readonly #read = { reads: 0, rows: 0, bytes: 0 }
  readonly #written = { rows: 0, bytes: 0 }
  /** Set if the handler wrote a value that the sandbox allows, but that cannot be stored. */
  #invalid: Failure | undefined
  #room: RoomTransaction | undefined
  readonly #maxBytes: number

  /** @param maxBytes what the handler may read */
  constructor(base: Attachments, maxBytes = READ_LIMITS.bytes) {
    this.#maxBytes = maxBytes
    this.#base = base
    this.#changed = new ChangedAttachments(base)
  }

  /** The connections of the object's room, whose changes are among `changes`. */
  get room(): RoomTransaction {
    this.#room ??= new RoomTransaction(this.#changed)
    return this.#room
  }

  /** Undefined unless the run has broadcast, or has changed a connection. */
  get broadcasts(): RoomTransaction['broadcasts'] {
    return this.#room?.broadcasts
  }

  /**
   * The changed rows and connections, or undefined if there are none. Deleting a row that does not
   * exist is no change.
   */
  get changes(): AttachmentChange[] | undefined {
    const { changes } = this.#changed
    const hasEffect = changes.some(
      ([name, value]) => value !== null || this.#base.get(name) !== undefined
    )
    return hasEffect ? changes : undefined
  }

  get usage(): RowUsage {
    const [{ reads, rows, bytes }, written] = [this.#read, this.#written]
    return { reads, rows: rows + written.rows, bytes: bytes + written.bytes }
  }

  /** Why the changes cannot be stored, if so. Changes that free space always can. */
  get failure(): Failure | undefined {
    if (this.#room?.failure !== undefined) return this.#room.failure
    if (this.#invalid !== undefined || this.#written.rows === 0) return this.#invalid
    const before = this.#base.totals(ROWS_TABLE).bytes
    if (before + this.#written.bytes <= OBJECT_ROWS_BYTES) return undefined
    const after = this.#changed.totals(ROWS_TABLE).bytes
    return after > before ? rowsFull(after) : undefined
  }

  get(key: string): Read<Value | undefined> {
    this.#read.reads++
    if (this.#isOverLimit) return ROWS_EXCEEDED
    const name = rowName(key)
    const value = this.#changed.get(name)
    if (value === undefined) return { value }
    return this.#countRead([name, value])
      ? { value: boxedRow({ key, value }).value }
      : ROWS_EXCEEDED
  }

  list(range: RowRange, limit: number): Read<Row[]> {
    const found = this.#scan(range, limit)
    return found === undefined ? ROWS_EXCEEDED : { value: found.map(encodedRow).map(boxedRow) }
  }

  count(range: RowRange): Read<number> {
    const { prefix, start, end, after } = range
    if (!prefix && (start ?? end ?? after) === undefined) {
      this.#read.reads++
      return { value: this.#changed.totals(ROWS_TABLE).count }
    }
    const found = this.#scan(range, Number.POSITIVE_INFINITY)
    return found === undefined ? ROWS_EXCEEDED : { value: found.length }
  }

  set(key: string, value: Value | undefined): void {
    try {
      const bytes = value === undefined ? null : encodeValue(value, 'the row', ROW_BYTES)
      const name = rowName(key)
      this.#changed.set(name, bytes)
      this.#written.rows++
      this.#written.bytes += name.length + (bytes?.length ?? 0)
    } catch (error) {
      if (!(error instanceof ModelError)) throw error
      this.#invalid ??= { code: error.code, message: error.message }
    }
  }

  #scan(range: RowRange, limit: number): Attachment[] | undefined {
    this.#read.reads++
    if (this.#isOverLimit) return undefined
    const found: Attachment[] = []
    for (const row of limit === 0 ? [] : this.#changed.scan(spanOfRows(range))) {
      if (!this.#countRead(row)) return undefined
      if (found.push(row) === limit) break
    }
    return found
  }

  /** Counts a row as read. Returns whether that is allowed. */
  #countRead([name, value]: Attachment): boolean {
    this.#read.rows++
    this.#read.bytes += name.length + value.length
    return !this.#isOverLimit
  }

  get #isOverLimit(): boolean {
    return this.#read.rows > READ_LIMITS.rows || this.#read.bytes > this.#maxBytes
  }
}

const ROWS_EXCEEDED: Failure = {
  code: 'ROWS_EXCEEDED',
  message: `a handler may read or count ${READ_LIMITS.rows} rows, with ${READ_LIMITS.bytes} bytes in all; use a smaller limit or range`
}
