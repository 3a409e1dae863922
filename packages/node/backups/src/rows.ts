// Lists, exports and imports the rows of ordered objects. This is for operators, so no handler
// runs.
//
// In an export, rows that fit into one page are in the entry of their object. Otherwise they come
// before the object, in numbered parts. All entries of one object have the same `series`:
//
//   { key, series, part: 0, rows }
//   { key, series, part: 1, rows }
//   …
//   { key, series, part: 7, versions }

import type { Millis } from '@halley/basics'
import {
  isConnectionId,
  isConnectionName,
  NO_GATEWAY,
  ROW_BYTES,
  spanOfExport,
  spanOfRows,
  storedConnection
} from '@halley/class-model'
import type { ListedRows, RowsOptions } from '@halley/local-client'
import {
  checked,
  type ExportedObject,
  type ExportedRows,
  exported,
  HalleyError,
  invalidRequest,
  isWhole,
  unlessFails
} from '@halley/local-client'
import {
  type EncodedValue,
  type ExportedRow,
  encodeValue,
  encodeValueOf,
  isPlainObject,
  KEY_BYTES,
  type Key,
  type ObjectRecord,
  orderedKey,
  sha256,
  type Value,
  withLazyValue
} from '@halley/model'
import { PAGE_ROWS, type RowsPage, stagingToken } from '@halley/node/cores'
import type { Ask } from './ask.ts'

/** @throws HalleyError NOT_FOUND, REQUEST_INVALID */
export async function listRows(
  ask: Ask,
  key: Key,
  { limit = 100, ...range }: RowsOptions
): Promise<ListedRows> {
  if (!Number.isInteger(limit) || limit < 1 || limit > PAGE_ROWS)
    throw invalidRequest(`"limit" has to be from 1 to ${PAGE_ROWS}`)
  for (const name of ['prefix', 'start', 'end', 'after'] as const)
    checkKey(range[name] ?? '', `"${name}"`)
  const span = spanOfRows(range)
  const { rows, revision, totals, isLast } = await ask({ kind: 'rows', key, span, limit })
  if (revision === 0)
    throw new HalleyError('NOT_FOUND', 'there is no ordered object under this key')
  return {
    rows: rows.map(lazyRow),
    ...totals,
    revision,
    ...(isLast ? {} : { next: rows.at(-1)?.key as string })
  }
}

function lazyRow({ value, ...others }: ExportedRow<EncodedValue>): ExportedRow {
  return withLazyValue(value, 'the row', others)
}

// ── export ──

/** How far the export of one object's rows has got. */
export interface RowsCursor {
  /** The revision of the snapshot that is read. */
  readonly revision: number
  readonly after: string
  /** Whether `after` is the key of a room's connection. Connections are exported among the rows. */
  readonly connection?: true | undefined
  readonly part: number
  /** How often the export of this object has begun again, because its snapshot was lost. */
  readonly restarts: number
}

const MAX_RESTARTS = 3

export function isRowsCursor(cursor: unknown): cursor is RowsCursor {
  return (
    isPlainObject(cursor) &&
    typeof cursor.after === 'string' &&
    Buffer.byteLength(cursor.after) <= KEY_BYTES &&
    (cursor.connection === undefined || isConnectionName(cursor.after)) &&
    [cursor.revision, cursor.part, cursor.restarts].every((number) => isWhole(number))
  )
}

export interface RowsExport {
  /** None if the object is gone. */
  readonly entries: readonly ExportedObject[]
  readonly bytes: number
  readonly next?: RowsCursor
}

/**
 * The next entries of an object with rows. Undefined if it cannot be read: it is damaged, or its
 * snapshot is lost again and again.
 * @param name the key as clients see it
 * @param cut the consistent snapshot to read, if there is one
 */
export async function exportRows(
  ask: Ask,
  name: string,
  now: Millis,
  from: RowsCursor | undefined,
  cut: string | undefined
): Promise<RowsExport | undefined> {
  const key = orderedKey(name)
  const { part = 0, restarts = 0 } = from ?? {}
  const span =
    from && part > 0
      ? spanOfExport({ key: from.after, connection: from.connection })
      : spanOfRows({})
  // 0 asks for a new snapshot of the object. Later pages name it by its revision.
  const snapshot = part === 0 ? 0 : from?.revision
  const page = await unlessFails(
    'STORAGE_FAILED',
    ask({ kind: 'rows', key, span, limit: PAGE_ROWS, snapshot, cut })
  )
  if (page === undefined) return undefined
  const { revision, rows, isLast } = page
  // Revision 0: there is no object.
  if (revision === 0) return { entries: [], bytes: 0 }
  // Another revision means that the snapshot is lost, so the object's export begins again.
  if (part > 0 && revision !== snapshot)
    return restarts === MAX_RESTARTS
      ? undefined
      : exportRows(ask, name, now, { revision, after: '', part: 0, restarts: restarts + 1 }, cut)
  const bytes = rows.reduce((sum, row) => sum + row.key.length + row.value.length, 0)
  const entries = entriesOf(name, page, part, now)
  if (isLast) return { entries, bytes }
  const { key: after, connection } = rows.at(-1) as ExportedRow<unknown>
  return { entries, bytes, next: { revision, after, connection, part: part + 1, restarts } }
}

/** The entries of an export for one page of an object's rows. The last page needs the `record`. */
export function entriesOf(
  key: string,
  page: Pick<RowsPage, 'revision' | 'rows' | 'isLast'> & {
    readonly record?: ObjectRecord | undefined
  },
  part: number,
  now: Millis
): ExportedObject[] {
  const rows = page.rows.map(lazyRow)
  const object = page.isLast ? page.record && exported(key, page.record, now) : undefined
  // The two forms that the top of this file shows. In a series, the last page gives two entries:
  // its rows, and then the object.
  if (page.isLast && part === 0)
    return object ? [{ ...object, ordered: true, ...(rows.length > 0 && { rows }) }] : []
  const series = String(page.revision)
  const entry = { key, ordered: true, versions: [], series, part, rows } as const
  return object ? [entry, { ...object, ordered: true, series, part: part + 1 }] : [entry]
}

// ── import ──

/**
 * The rows of one entry of an export. The Raft group stages them: it stores them aside until the
 * object itself is imported.
 */
export interface RowsPart {
  /** Names the staged rows of the object, up to and including this part. */
  readonly token: string
  /** The token of the previous part, which has to be staged already. */
  readonly after?: string | undefined
  /** Absent in an entry that has only the state. */
  readonly rows?: RowsPage['rows']
}

/**
 * Undefined if the object has no rows.
 * @throws HalleyError REQUEST_INVALID, VALUE_INVALID, VALUE_TOO_LARGE
 */
export function rowsPart(entry: ExportedRows): RowsPart | undefined {
  const { rows, series = '', part = 0 } = entry
  if (
    (entry.series === undefined) !== (entry.part === undefined) ||
    typeof series !== 'string' ||
    !isWhole(part)
  )
    throw invalidRequest('"series" is text and "part" a whole number, and one needs the other')
  const encoded = rows && checked(() => encodeRows(rows))
  const after = part === 0 ? undefined : stagingToken(series, part - 1)
  // An entry without rows is a whole object that has none, or the last of a series, which only
  // names the parts before it.
  if (encoded === undefined) return after === undefined ? undefined : { token: after }
  // Rows in the entry of their object have no series. They are named by their hash, which
  // distinguishes them from those of a concurrent import.
  const name = entry.series ?? sha256(encodeValue(encoded, 'the rows', Number.POSITIVE_INFINITY))
  return { token: stagingToken(name, part), after, rows: encoded }
}

/** @throws HalleyError CONFLICT if an earlier part is missing, ROWS_FULL */
export async function stageRows(
  ask: Ask,
  key: Key,
  { token, after, rows = [] }: RowsPart
): Promise<void> {
  await ask({ kind: 'stage', key, after, token, rows })
}

/** @throws HalleyError CONFLICT unless all rows up to this token are staged */
export function confirmRows(ask: Ask, key: Key, token: string): Promise<void> {
  return stageRows(ask, key, { token, after: token })
}

/** The size limit of a part's rows. A part becomes one entry of a Raft log. */
const PART_BYTES = 1_048_576

function encodeRows(rows: readonly ExportedRow[]): RowsPage['rows'] {
  if (!Array.isArray(rows) || rows.some((row) => !isPlainObject(row)))
    throw invalidRequest('"rows" has to be a list of {"key": …, "value": …}')
  const encoded = (rows as readonly ExportedRow[]).map((row) => {
    const key = checkKey(row.key, 'the key of a row')
    const { connection } = row
    const what = `the row ${JSON.stringify(key)}`
    if (connection === undefined) return { key, value: encodeValueOf(row, what, ROW_BYTES) }
    return { key, value: encodeValue(abandoned(row), what, ROW_BYTES), connection }
  })
  const bytes = encoded.reduce(
    (sum, { key, value }) => sum + Buffer.byteLength(key) + value.length,
    0
  )
  if (rows.length <= PAGE_ROWS && bytes <= PART_BYTES) return encoded
  throw invalidRequest(
    `"rows" may have ${PAGE_ROWS} rows, with ${PART_BYTES} bytes in all; send more in parts, with "series" and "part"`
  )
}

/**
 * A room's connection without its gateway, so that it leaves the room as soon as it is imported.
 * Its client, if it still has one, joins again.
 */
function abandoned({ key, value, connection }: ExportedRow): Value {
  if (connection !== true || !isConnectionName(key) || !isConnectionId(key.slice(1)))
    throw invalidRequest('a row with "connection" has to be as in an export')
  storedConnection(value)
  return { ...(value as Record<string, Value>), gateway: NO_GATEWAY }
}

function checkKey(key: unknown, what: string): string {
  if (typeof key === 'string' && key.isWellFormed() && Buffer.byteLength(key) <= KEY_BYTES)
    return key
  throw invalidRequest(`${what} has to be well-formed text of at most ${KEY_BYTES} bytes`)
}
