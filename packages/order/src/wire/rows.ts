// The queries about rows, and their answer, as bytes. Fields are written in the order in which group-messages.ts lists them.
import {
  bareKey,
  type EncodedValue,
  type ExportedRow,
  isConnectionId,
  isConnectionName,
  justBefore,
  KEY_BYTES,
  orderedKey,
  type Reader,
  ROW_BYTES,
  ROWS_TABLE,
  type RowPosition,
  readKey,
  readRecord,
  WireError,
  type Writer,
  writeRecord
} from '@halley/model'
import { PAGE_ROWS, type RowQuery, type RowsPage } from '../group-messages.ts'
import { readBoolean, readOptional, writeList, writeOptional } from './raft.ts'

export function writeRowQuery(to: Writer, query: RowQuery): void {
  to.text(bareKey(query.key))
  if (query.kind === 'stage') {
    writeOptional(to, query.after, writeToken)
    writeToken(to, query.token)
    return writeList(to, query.rows, writeRow)
  }
  const { after, before, reverse = false } = query.span
  for (const bound of [after, before]) to.bytes(Buffer.from(bound, 'latin1'))
  to.byte(Number(reverse))
  to.varint(query.limit)
  writeOptional(to, query.snapshot, (_, revision) => to.varint(revision))
}

export function readRowQuery(from: Reader, kind: RowQuery['kind']): RowQuery {
  const key = orderedKey(readKey(from))
  if (kind === 'stage')
    return { kind, key, after: readOptional(from, readToken), token: readToken(from), rows: readRows(from) }
  const span = { after: readBound(from), before: readBound(from), reverse: readBoolean(from, 'reverse') }
  const limit = from.varint('the limit', 1, PAGE_ROWS)
  return { kind, key, span, limit, snapshot: readOptional(from, () => from.varint('the revision')) }
}

export function writeRowsPage(to: Writer, { revision, totals, rows, isLast, record }: RowsPage): void {
  for (const number of [revision, totals.count, totals.bytes]) to.varint(number)
  writeList(to, rows, writeRow)
  to.byte(Number(isLast))
  writeOptional(to, record, writeRecord)
}

export function readRowsPage(from: Reader): RowsPage {
  return {
    revision: from.varint('the revision'),
    totals: { count: from.varint('the count'), bytes: from.varint('the bytes') },
    rows: readRows(from),
    isLast: readBoolean(from, 'last'),
    record: readOptional(from, readRecord)
  }
}

function readBound(from: Reader): string {
  const bound = Buffer.from(from.view('the bound', KEY_BYTES + 2)).toString('latin1')
  if (bound.startsWith(ROWS_TABLE) || bound === justBefore(ROWS_TABLE) || isConnectionName(bound))
    return bound
  throw new WireError('the bound is outside the rows')
}

/** In front of the key of a connection. No UTF-8 text has this byte, so it begins the key of no row. */
const CONNECTION_MARK = 0xff

function writeRow(to: Writer, { key, value, connection }: ExportedRow<EncodedValue>): void {
  if (connection) to.bytes(Buffer.from([CONNECTION_MARK, ...Buffer.from(key)]))
  else to.text(key)
  to.bytes(value)
}

function readRows(from: Reader): ExportedRow<EncodedValue>[] {
  return from.list('rows', PAGE_ROWS, () => ({
    ...readPosition(from),
    value: from.bytes('the row', ROW_BYTES)
  }))
}

function readPosition(from: Reader): RowPosition {
  const bytes = Buffer.from(from.view('the key', KEY_BYTES))
  if (bytes[0] !== CONNECTION_MARK) {
    // Each malformed byte becomes a character of three bytes.
    if (Buffer.byteLength(bytes.toString()) > KEY_BYTES) throw new WireError('the key is not UTF-8')
    return { key: bytes.toString() }
  }
  const key = bytes.toString('latin1', 1)
  if (!isConnectionName(key) || !isConnectionId(key.slice(1))) throw new WireError('this names no connection')
  return { key, connection: true }
}

function writeToken(to: Writer, token: string): void {
  to.hex(token, 16)
}

function readToken(from: Reader): string {
  return from.hex(8)
}
