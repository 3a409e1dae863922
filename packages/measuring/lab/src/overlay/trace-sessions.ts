// Turns the rows of a churn trace (trace.ts) into sessions, in three steps: work out the format of the table, parse each row, and merge the
// sessions of each node.
import { isError } from '../spreadsheet/cells.ts'
import type { DateOrder } from '../spreadsheet/dates.ts'
import { withoutPauses } from './crawled-trace.ts'
import { isDamagedDate, isDate, orderOf, readDate } from './dates.ts'
import { decimalMarkOf, withPlainNumber } from './decimals.ts'
import { ALL_UNITS, unitOf, wordsOf } from './header.ts'
import { type Line, type Table, withColumns } from './table.ts'
import { type Body, type Columns, columnsOf, type OpenMarks, openMarksOf } from './trace-columns.ts'
import { ABSOLUTE_MS, isOpenEnd, isTime, msOf, unnamedUnit } from './trace-times.ts'

/** A session of a trace, in milliseconds. */
export interface Session {
  readonly from: number
  readonly to: number
}

interface Period extends Session {
  /** When a node whose departure was not seen was last seen. Infinite if the row does not say. */
  readonly seenUntil: number
}

/** A row of a trace. */
interface Row extends Period {
  readonly node: string
  readonly cells: Line['cells']
}

/** What a table says, if its columns are understood in one particular way. */
export interface Reading {
  /** Each node's sessions, earliest first. */
  readonly sessions: Session[][]
  /** The names of those nodes, in the same order. */
  readonly names: readonly string[]
  /** How the columns were understood, in words. */
  readonly description: string
  readonly rowCount: number
  readonly doubts: Doubts
}

/** What may be a mistake in the file, and deserves a warning. */
interface Doubts {
  /** The number of rows that were skipped because their sessions have no length. */
  readonly emptySessions: number
  /** The rows that were skipped as comments, although they look like sessions. */
  readonly commentedRows: readonly Line[]
  /** The number of sessions that never end because a spreadsheet error has replaced their end. */
  readonly lostEnds: number
  /** The first Unix time that seems to have lost digits. */
  readonly roundedTime: string | undefined
  /** The first date that was read although it is damaged. */
  readonly damagedDate: { readonly cell: string; readonly ms: number } | undefined
  /** The number of nodes that leave although an earlier session of theirs has no end. */
  readonly returningNodes: number
}

/** How the cells of a table are to be read. */
interface Format extends Columns, OpenMarks {
  /** The milliseconds of a bare 1 in the column of the start. */
  readonly startUnit: number
  /** The same for the end or the duration. */
  readonly endUnit: number
  readonly hasDates: boolean
  readonly dateOrder: DateOrder
  /** The cell, with a decimal point and without separators of thousands if it is a number. */
  plain(cell: string | undefined): string
}

/** A spreadsheet saves a long number as it shows it, with six digits at most. */
const ROUNDED = /^\d(?:\.\d{1,5})?E\+\d\d$/
/** Other programs write the exponent differently, or keep a seventh digit. */
const MAYBE_ROUNDED = /^\d(?:\.\d{1,6})?e\+?\d+$/i

/** By their milliseconds. */
const UNIT_NAMES: Readonly<Record<number, string>> = Object.fromEntries(
  Object.entries(ALL_UNITS).map(([names, ms]) => [ms, names.replace(/.*\||\?/g, '')])
)

/** @throws RangeError */
export function readSessions(body: Body, table: Table, path: string): Reading {
  if (body.rows.length === 0) throw new RangeError(`${path} has no sessions`)
  const format = formatOf(body, table, path)
  const rows = body.rows.map((line) => parseRow(line, format, path))
  // A crawler that has seen a node only once records a session of no length.
  const lasting = (body.isCrawled ? withoutPauses(rows) : rows).filter(({ from, to }) => to > from)
  const earliest = lasting.reduce((least, { from }) => Math.min(least, from), Number.POSITIVE_INFINITY)
  const isAbsolute = earliest > ABSOLUTE_MS

  const roundedTime = findRoundedTime(rows, format)
  const isAllRounded =
    isAbsolute && rows.every(({ cells }) => ROUNDED.test(format.plain(cells[format.start])))
  if (roundedTime !== undefined && (isAllRounded || lasting.length === 0))
    throw new RangeError(
      `${path} has rounded Unix times, such as ${roundedTime}: save them with all their digits`
    )
  if (lasting.length === 0) throw new RangeError(`${path} has no sessions`)

  // Dates and Unix times count from the first session.
  const zero = format.hasDates || isAbsolute ? earliest : 0
  const rowsByNode = Map.groupBy(lasting, (row) => row.node)
  const sessions: Session[][] = []
  let returningNodes = 0
  for (const ofNode of rowsByNode.values()) {
    const joined = merged(ofNode)
    if (leavesAfterOpenSession(ofNode, joined)) returningNodes++
    sessions.push(joined.map(({ from, to }) => ({ from: from - zero, to: to - zero })))
  }
  return {
    sessions,
    names: [...rowsByNode.keys()],
    description: describe(format),
    rowCount: rows.length,
    doubts: {
      emptySessions: rows.length - lasting.length,
      commentedRows: table.skipped.filter(({ cells }) => isIntactSession(cells, format)),
      lostEnds: rows.filter(({ cells }) => isError(cells[format.end])).length,
      roundedTime,
      damagedDate: findDamagedDate(rows, format),
      returningNodes
    }
  }
}

// ── the format ──

/** @throws RangeError */
function formatOf({ header, rows, titles }: Body, table: Table, path: string): Format {
  const columns = columnsOf(header, rows, path)
  const { start, end, isDuration } = columns
  const times = withColumns(rows, [start, end])
  const mark = decimalMarkOf(times, path, table.lines)
  const plain = (cell = '') => withPlainNumber(cell, mark)
  const dateOrder = orderOf(times.flatMap(({ cells }) => cells).filter(isDate))
  if (dateOrder === undefined)
    throw new RangeError(
      `${path} has dates that may begin with the day or the month: write them as 2024-12-31`
    )
  // Beside a `max`, `min` is the minimum, and not a unit.
  const hasExtremes = /\bmax$/.test(wordsOf(header[end] ?? ''))
  const names = hasExtremes ? header.map((name) => name.replace(/(?:min|max)$/i, '')) : header
  const unitAt = (column: number) => unitOf(names[column] ?? '', titles, ALL_UNITS, path)
  const firstStart = plain(rows[0]?.cells[start])
  // A start and an end without a unit take each other's. A duration takes the start's, but does not lend its own.
  const startUnit = unitAt(start) ?? (isDuration ? undefined : unitAt(end)) ?? unnamedUnit(Number(firstStart))
  const endUnit = unitAt(end) ?? (isDuration ? (unitAt(start) ?? 1_000) : startUnit)
  const hasDates = isDate(firstStart)
  return { ...columns, ...openMarksOf(header, [start, end]), startUnit, endUnit, hasDates, dateOrder, plain }
}

function describe({ node, start, end, isDuration, startUnit, endUnit, hasDates, marks }: Format): string {
  const time = (column: number, unit: number) =>
    `column ${column + 1}${hasDates && !(isDuration && column === end) ? '' : ` (in ${UNIT_NAMES[unit]})`}`
  return [
    `a node in ${node === undefined ? 'each row' : `column ${node + 1}`}`,
    `its start in ${time(start, startUnit)}`,
    `its ${isDuration ? 'duration' : 'end'} in ${time(end, endUnit)}`,
    ...marks.map((name) => `no end if '${name}' says so`)
  ].join(', ')
}

// ── the rows ──

/** @throws RangeError */
function parseRow({ number, cells }: Line, format: Format, path: string): Row {
  const { isDuration, hasDates, dateOrder } = format
  const node = format.node === undefined ? String(number) : cells[format.node]
  const startCell = format.plain(cells[format.start])
  const endCell = format.plain(cells[format.end])
  const isOpen = isOpenEnd(endCell) || format.isMarkedOpen(cells)
  const from = msOf(startCell, format.startUnit, dateOrder)
  const endInCell = isOpenEnd(endCell) ? Number.NaN : msOf(endCell, format.endUnit, dateOrder)
  const statedEnd = isDuration ? from + endInCell : endInCell
  const to = isOpen ? Number.POSITIVE_INFINITY : statedEnd

  const refuse = (why: string) =>
    new RangeError(`${path}:${number}: '${cells.join(' ')}' is not a session: ${why}`)
  if (!node) throw refuse('it names no node')
  if (!Number.isFinite(from) || from < 0) throw refuse(noTime(startCell))
  if (Number.isNaN(to)) throw refuse(noTime(endCell))
  const expectsEndDate = hasDates && !isDuration
  const isMixed = isDate(startCell) !== hasDates || (!isOpen && isDate(endCell) !== expectsEndDate)
  if (isMixed) throw refuse('the file mixes dates with other times')
  if (to < from) throw refuse('it ends before it starts')
  return { node, cells, from, to, seenUntil: statedEnd >= from ? statedEnd : to }
}

function noTime(cell: string): string {
  return `'${cell}' is not a time such as 90, 1.5 min, 0:01:30 or 2024-12-31 23:59:00`
}

/**
 * Sessions that overlap become one, because several observers may have seen the node. So does a session whose observer lost sight of the
 * node with the next one, since nobody has seen the node leave in between.
 */
function merged(sessions: readonly Period[]): Session[] {
  const all: Period[] = []
  for (const session of sessions.toSorted((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last === undefined || session.from >= last.to) all.push(session)
    else if (session.from > last.seenUntil) all[all.length - 1] = { ...session, from: last.from }
    else {
      const seenUntil = Math.max(last.seenUntil, session.seenUntil)
      all[all.length - 1] = { from: last.from, to: Math.max(last.to, session.to), seenUntil }
    }
  }
  return all
}

// ── doubts ──

/** @param joined the sessions that the node's rows were merged into */
function leavesAfterOpenSession(rows: readonly Row[], joined: readonly Session[]): boolean {
  const openRows = rows.filter(({ to }) => !Number.isFinite(to))
  return openRows.some((open) => joined.some(({ to }) => Number.isFinite(to) && to > open.from))
}

function findRoundedTime(
  rows: readonly Row[],
  { start, end, isDuration, plain }: Format
): string | undefined {
  return rows
    .filter(({ from }) => from > ABSOLUTE_MS)
    .flatMap(({ cells }) => (isDuration ? [cells[start]] : [cells[start], cells[end]]))
    .find((cell) => MAYBE_ROUNDED.test(plain(cell)))
}

function findDamagedDate(rows: readonly Row[], { start, end, dateOrder }: Format): Doubts['damagedDate'] {
  return rows
    .flatMap(({ cells }) => [cells[start] ?? '', cells[end] ?? ''])
    .filter((cell) => isDate(cell) && !isOpenEnd(cell) && isDamagedDate(cell))
    .map((cell) => ({ cell, ms: readDate(cell, dateOrder) }))
    .find(({ ms }) => !Number.isNaN(ms))
}

/** Whether the # of a comment is outside the cells of a session. It may then begin a note, and not be meant to hide the row. */
function isIntactSession(cells: Line['cells'], { node, start, end }: Columns): boolean {
  const isNodeHidden = node !== undefined && cells[node]?.startsWith('#')
  return !isNodeHidden && isTime(cells[start]) && (isTime(cells[end]) || isOpenEnd(cells[end]))
}
