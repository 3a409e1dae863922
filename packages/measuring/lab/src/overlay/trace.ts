// Reads a churn trace: a table with a row for each session. Its header says which columns have the node, the start, and the end or the
// duration, and in which unit. Without a header, they are the first three columns, in seconds. trace-columns.ts finds the columns, and
// trace-sessions.ts parses the rows. This file decides which part of the table they get, and warns of what is doubtful.
//
// Recognizing a column by a similar name, or a header or a unit in a comment, is a guess. To expose a wrong guess, the same parser also reads the part
// of the table that needs none. If the two readings differ, the user gets a warning.
import { isDeepStrictEqual } from 'node:util'
import { showDuration } from '@halley/model'
import { isError } from '../spreadsheet/cells.ts'
import { CRAWLED, originOfTrace } from './crawled-trace.ts'
import { counted, type DataLog, MAX_MISSING } from './data-log.ts'
import { type Line, readTable, type Table, withColumns } from './table.ts'
import { splitHeader, unambiguousPartOf } from './trace-columns.ts'
import { type Reading, readSessions, type Session } from './trace-sessions.ts'

type Warn = DataLog['warn'] | undefined

/** Returns each node's sessions, earliest first. @throws RangeError */
export function readTrace(path: string, warn?: DataLog['warn'], read?: DataLog['read']): Session[][] {
  const { reading, errorRows } = readDespiteErrors(path, warn)
  read?.({ of: 'churn', text: summaryOf(reading, errorRows) })
  warnOfDoubts(reading, path, warn)
  return reading.sessions
}

// ── which part of the table is read ──

/**
 * A spreadsheet error in an unused first column does no harm. If one has replaced a node or a time, the rows that begin with one are skipped, and
 * `errorRows` counts them.
 */
function readDespiteErrors(path: string, warn: Warn): { reading: Reading; errorRows: number } {
  const table = readTable(path, 'keep')
  const beginsWithError = ({ cells }: Line) => isError(cells[0])
  const withError = table.lines.filter(beginsWithError)
  if (withError[0] === undefined || areErrorsHarmless(table, path))
    return { reading: chooseReading(table, path, warn), errorRows: 0 }
  warn?.(
    `In the trace ${path}, rows that begin with a spreadsheet error are skipped (${withError.length}, the first in line ${withError[0].number}).`
  )
  // `readTable` skips by a row's text, and so keeps an error that is quoted or follows an empty column.
  const rest = readTable(path, 'skip')
  const lines = rest.lines.filter((line) => !beginsWithError(line))
  if (lines.length === 0) throw new RangeError(`${path} has no sessions`)
  return { reading: chooseReading({ ...rest, lines }, path, warn), errorRows: withError.length }
}

function areErrorsHarmless(table: Table, path: string): boolean {
  const trial = orRefusal(() => chooseReading(table, path, undefined))
  if (trial instanceof RangeError) return false
  return !trial.names.some(isError)
}

/** Reads the whole table if that is possible, and otherwise the part that needs no guess. */
function chooseReading(table: Table, path: string, warn: Warn): Reading {
  const body = splitHeader(table)
  const origin = originOfTrace(body.header, body.rows)
  if (origin.kind === 'crawl') {
    const rows = withColumns(body.rows, origin.columns)
    const skipped = withColumns(table.skipped, origin.columns)
    return readSessions({ ...body, header: CRAWLED, rows, isCrawled: true }, { ...table, skipped }, path)
  }
  if (origin.kind === 'incomplete crawl')
    warn?.(
      `The trace ${path} looks like the sessions of a crawl, but lacks the column ${origin.lacking}. So a pause of the crawler counts as the departure of all nodes.`
    )
  const whole = orRefusal(() => readSessions(body, table, path))
  const part = orRefusal(() => readSessions(unambiguousPartOf(table), table, path))
  if (part instanceof RangeError) {
    if (whole instanceof RangeError) throw whole
    return whole
  }
  if (whole instanceof RangeError) {
    warn?.(
      `The trace ${path} is read as ${part.description}, without its comments and further columns: ${whole.message}`
    )
    return part
  }
  if (!isDeepStrictEqual(whole.sessions, part.sessions))
    warn?.(
      `Because of a comment or the name of a column, the trace ${path} is read as ${whole.description}, and not as ${part.description}. To settle this, begin its header with names such as node,start_s,end_s, and mark open sessions in a column called censored.`
    )
  return whole
}

function orRefusal<T>(read: () => T): T | RangeError {
  try {
    return read()
  } catch (error) {
    if (error instanceof RangeError) return error
    throw error
  }
}

// ── what the user is told ──

function summaryOf({ sessions, names, description, doubts }: Reading, errorRows: number): string {
  const all = sessions.flat()
  const endMs = all.reduce((latest, { from, to }) => Math.max(latest, Number.isFinite(to) ? to : from), 0)
  const skippedRows = errorRows + doubts.commentedRows.length + doubts.emptySessions
  const skipped = skippedRows > 0 ? `, ${counted(skippedRows, 'row')} skipped` : ''
  const endless = all.filter(({ to }) => !Number.isFinite(to)).length
  const open = endless > 0 ? `, ${endless.toLocaleString('en-US')} without an end` : ''
  return `${counted(all.length, 'session')} of ${counted(names.length, 'node')} in ${showDuration(endMs)}${open}${skipped}; read as ${description}`
}

function warnOfDoubts({ names, rowCount, doubts }: Reading, path: string, warn: Warn): void {
  const { emptySessions, commentedRows, lostEnds, roundedTime, damagedDate, returningNodes } = doubts
  if (emptySessions > MAX_MISSING * rowCount)
    warn?.(
      `In the trace ${path}, ${emptySessions} of the ${rowCount} sessions are skipped because they have no length.`
    )
  if (commentedRows[0] !== undefined)
    warn?.(
      `In the trace ${path}, rows that look like sessions are skipped because they begin with # (${commentedRows.length}, the first in line ${commentedRows[0].number}). To replay them, remove the # or move its column to the right.`
    )
  if (lostEnds > 0)
    warn?.(
      `In the trace ${path}, ${lostEnds} of the ${rowCount} sessions never end because their end is #N/A.`
    )
  if (roundedTime !== undefined)
    warn?.(
      `The trace ${path} seems to have rounded Unix times, such as ${roundedTime}, so sessions may have the wrong length or be skipped. Save the times with all their digits.`
    )
  if (damagedDate !== undefined)
    warn?.(
      `The trace ${path} has damaged dates, such as '${damagedDate.cell}', which is read as ${new Date(damagedDate.ms).toISOString()}.`
    )
  if (returningNodes > 0)
    warn?.(
      `In the trace ${path}, ${returningNodes} of the nodes return after a censored session, which therefore continues with their next one.`
    )
  // Peer ids depend on their letter case, so similar names cannot be joined.
  const spellings = Map.groupBy(names, (name) => name.toLowerCase().replace(/\.$/, ''))
  const similar = spellings.values().find(({ length }) => length > 1)
  if (similar !== undefined)
    warn?.(
      `In the trace ${path}, '${similar[0]}' and '${similar[1]}' count as two nodes. If they are one, spell them alike.`
    )
}
