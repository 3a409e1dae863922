// Finds and reads the table in one of the lab's data files: a churn trace (trace.ts) or measured
// round trips (matrix.ts). It builds on the reader of tables in ../spreadsheet. Unlike those
// tables, a data file may lack a header, have comments and be separated by spaces, and its numbers
// are times with a unit.
import { readTime } from '../experiment/quantities.ts'
import { parseDate } from '../spreadsheet/dates.ts'
import { plainNumber } from '../spreadsheet/numbers.ts'
import { PackedRows } from '../spreadsheet/packed-rows.ts'
import {
  cellsOf,
  findHeader,
  headOf,
  type Row,
  readRows,
  SEPARATORS,
  type Start,
  TableError
} from '../spreadsheet/table.ts'
import { CellError, numberColumn } from '../spreadsheet/values.ts'
import type { DataText } from './data-text.ts'

export interface DataLog {
  /** Reports why the results cannot be trusted. */
  readonly warn?: ((text: string) => void) | undefined
  /** Reports what was taken from a file. */
  readonly read?: ((summary: DataSummary) => void) | undefined
}

export interface DataSummary {
  /**
   * Which of the run's data files it is. A path would be wrong once the results have been moved.
   */
  readonly of: 'latency' | 'churn'
  /** One line, such as `12 hosts and 66 of their 66 pairs`. */
  readonly text: string
  /** Of a trace: the nodes that are online during the measurement, on average. */
  readonly online?: number
}

type Cells = Row['cells']

/** How to recognize the table of a kind of file. */
export interface Shape {
  isHeader(cells: Cells): boolean
  /** Whether the cells may be a row of a table without a header. */
  isRow(cells: Cells): boolean
  /** What the user should write, if no line is a header or a row. */
  readonly advice: string
  /**
   * Checks the size limits against the first line of a table, and returns a function that checks
   * each further row as it is read. Both throw TableError.
   */
  limit(start: Start): (row: Row) => void
}

export interface DataTable {
  /**
   * The table's first line. A line of text counts as its header even if it does not fit the shape,
   * provided that it is as wide as the rows below it.
   */
  readonly start: Start
  /** The lines above the table. */
  readonly titles: readonly string[]
  readonly rows: PackedRows
}

/** A run warns if a file lacks more than this share of its data. */
export const MAX_MISSING = 0.1

/** Cells with which people and programs say that there is no value. */
export const MISSING = /^(?:|-|-1(?:[.,]0*)?|na[nt]|n\/?a|null|none|inf(?:inity)?)$/i

/** The result of a failed formula, such as `#REF!`, `#NAME?` or `#N/A`, in any language. */
const FORMULA_ERROR = /^#(?:\S+[!?]|\p{Lu}\/\p{Lu}|NV)$/u
const SUMMARY = /^(?:(?:grand )?totals?|sum|average|mean|median):?$/i
/** A number, and perhaps a unit. */
const QUANTITY = /^([^:\p{L}]*\d(?:[eE][-+]?\d+)?) ?(\p{L}*)$/u
/**
 * Finds the unit in `Times (s)`, `in seconds` and `rtt_s`, but not in `host(s)` or
 * `every 5 seconds`.
 */
const UNIT_IN_TITLE =
  /(?<=(?<!\p{L})[([]|_|\b(?:in|units?|rtts?|latency|delays?|times?)\W{1,3})\p{L}+/giu

/** Finds the table in the text of a file. @throws TableError */
export function tableIn(
  { head, whole }: DataText,
  path: string,
  shape: Shape,
  log: DataLog
): DataTable {
  const start = findStart(head, shape)
  const checkLimits = shape.limit(start)
  const rows = new PackedRows()
  const hidden = { count: 0, firstLine: 0 }
  readRows(whole(), start, isComment, (row) => {
    checkQuotes(row, start)
    if (!isComment(row)) {
      checkLimits(row)
      rows.push(row)
    } else if (row.cells.length === start.cells.length && hasNumber(row)) {
      hidden.count++
      hidden.firstLine ||= row.line
    }
  })
  if (hidden.count > 0)
    log.warn?.(
      `In ${path}, lines that look like rows are skipped because they begin with # (${hidden.count}, the first in line ${hidden.firstLine}).`
    )
  if (rows.length === 0) throw new TableError(start.line, 'no rows follow the header')
  return { start, titles: headOf(head).slice(0, start.line - 1), rows }
}

function isComment({ cells: [first = ''] }: Pick<Row, 'cells'>): boolean {
  return first.startsWith('#') && !FORMULA_ERROR.test(first)
}

function hasNumber({ cells }: Row): boolean {
  return cells.slice(1).some((cell) => /^\d/.test(cell))
}

/**
 * Refuses a cell that spans whole rows. That happens if a file has two stray quotes, such as ditto
 * marks.
 * @throws TableError
 */
function checkQuotes({ line, cells }: Row, start: Start): void {
  if (
    cells.some(
      (cell) => cell.includes('\n') && cell.split(start.separator).length >= start.cells.length
    )
  )
    throw new TableError(line, 'a quote encloses the next row; remove it')
}

/** Finds the line with which the table begins, and its separator. @throws TableError */
function findStart(text: string, { isHeader, isRow, advice }: Shape): Start {
  // Whether the cells are a row. A semicolon or a tab within the first two shows that the line was
  // split at the wrong separator.
  const fits = (cells: Cells) =>
    !isComment({ cells }) && !/[;\t]/.test(cells.slice(0, 2).join()) && isRow(cells)
  const header = findHeader(text, (cells) => !isComment({ cells }) && isHeader(cells))
  if (header !== undefined) {
    // A row above the header is refused, because it would be skipped as a title. Sorting a sheet
    // may move its header down.
    const above = cellsOf(headOf(text)[header.line - 2] ?? '', header.separator) ?? []
    if (above.length === header.cells.length && above.filter(Boolean).length > 2 && fits(above))
      throw new TableError(
        header.line - 1,
        `this looks like a row, but the header is in line ${header.line}; move it up`
      )
    return header
  }

  // There is no header that fits the shape. The separator is taken from the last row among the
  // first lines, because the very first lines may be titles.
  const lines = headOf(text)
  const rowIn = (line: string) => findHeader(line, fits, [...SEPARATORS, ' '])
  const { separator, cells: sample } = rowIn(lines.findLast(rowIn) ?? '') ?? {
    separator: ' ',
    cells: []
  }
  // NumPy writes the header as a comment.
  const commented = findHeader(lines.join('\n').replace(/^# */gm, ''), isHeader, [separator])
  if (commented !== undefined) return commented

  for (const [at, line] of lines.entries()) {
    // A row may continue in the next line.
    const cells = cellsOf(line, separator) ?? line.split(separator)
    const names = cells.filter(Boolean).length
    // A title has few cells. Any other line is a header or a damaged row, and must not be skipped.
    const isTitle = names < (cells[0] === '' ? 2 : 3) && !cells.slice(1).some(isQuantity)
    if (fits(cells) || (cells.length === sample.length && !isTitle && !isComment({ cells })))
      return { line: at + 1, cells, separator, isHeader: !fits(cells) }
  }
  throw new TableError(1, `no table begins in the first lines; ${advice}`)
}

// ── columns ──

/** A column: its index, and the milliseconds of the unit that its name ends with, if any. */
export interface Named {
  readonly at: number
  readonly unitMs?: number | undefined
}

/**
 * The columns with one of these names, whatever their letter case and punctuation. A unit may
 * follow.
 */
export function columnsNamed(header: Cells, names: readonly string[]): Named[] {
  return header.map(lettersOf).flatMap((cell, at) => {
    const name = names.map(lettersOf).find((one) => cell.startsWith(one))
    if (name === undefined) return []
    const unitMs = unitOf(cell.slice(name.length))
    return cell === name || unitMs !== undefined ? [{ at, unitMs }] : []
  })
}

/** A column's name in lower case and without punctuation, for comparing names. */
export function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[^\p{L}\d]/gu, '')
}

/** The column with the first of these names that the header has. @throws TableError */
export function columnNamed({ line, cells }: Row, names: readonly string[]): Named | undefined {
  const [column, second] =
    names.map((name) => columnsNamed(cells, [name])).find(({ length }) => length > 0) ?? []
  if (column === undefined || second === undefined) return column
  throw new TableError(
    line,
    `'${cells[column.at]}' and '${cells[second.at]}' mean the same; rename one`
  )
}

/** The milliseconds of a unit such as `s` or `hours`. */
export function unitOf(word: string): number | undefined {
  const outcome = readTime(`1 ${word}`)
  return 'value' in outcome ? outcome.value : undefined
}

/** The units that a title names. `US` is taken for the country, and not for microseconds. */
export function unitsIn(title: string): string[] {
  const words = title.match(UNIT_IN_TITLE) ?? []
  return words.filter((word) => word !== 'US' && unitOf(word) !== undefined)
}

/**
 * Refuses a title that names a unit other than the one in which the table's numbers would be read.
 * @param example a header that names a unit
 * @throws TableError
 */
export function checkTitles({ titles }: DataTable, unitMs: number, example: string): void {
  for (const [at, title] of titles.entries()) {
    const word = unitsIn(title).find((one) => unitOf(one) !== unitMs)
    if (word !== undefined)
      throw new TableError(
        at + 1,
        `a title names the unit '${word}', but only a header can do that, as in ${example}; add it there, or reword the title`
      )
  }
}

// ── cells ──

export function isDate(cell: string): boolean {
  return parseDate(cell) !== undefined
}

/** Whether the cell is a number in some notation, with or without a unit. */
export function isQuantity(cell = ''): boolean {
  const [, digits = '', unit = ''] = QUANTITY.exec(cell) ?? []
  const isNumber = (plainNumber(digits, 'point') ?? plainNumber(digits, 'comma')) !== undefined
  return isNumber && (unit === '' || unitOf(unit) !== undefined)
}

/**
 * Returns a function that reads a cell as milliseconds, or throws CellError. If the cell names a
 * unit, that overrides `unitMs`.
 * @param cells all cells that the function will be given. They are scanned for the decimal mark
 */
export function timeReader({ start }: DataTable, cells: IteratorObject<string>) {
  // `learn` returns true once a cell has shown whether the decimal mark is a point or a comma,
  // which ends the scan.
  const numbers = numberColumn(start.separator)
  cells.some(
    (cell) =>
      /[.,]/.test(cell) && !MISSING.test(cell) && numbers.learn(QUANTITY.exec(cell)?.[1] ?? '')
  )
  return (cell: string, unitMs: number): number => {
    // Nearly all of the millions of cells of a published matrix are whole numbers.
    if (/^\d+$/.test(cell)) return Number(cell) * unitMs
    const [, digits = '', unit = ''] = QUANTITY.exec(cell) ?? []
    const factor = unit === '' ? unitMs : unitOf(unit)
    if (digits === '' || factor === undefined) throw new CellError('is no time such as 90 or 1.5 s')
    return Number(numbers.read(digits)) * factor
  }
}

/** Reads one cell of a row. @throws TableError, if `read` throws CellError */
export function readCell<T>({ line, cells }: Row, at: number, read: (cell: string) => T): T {
  const cell = cells[at] ?? ''
  try {
    if (FORMULA_ERROR.test(cell))
      throw new CellError('is a failed formula; correct it, or remove the row')
    return read(cell)
  } catch (error) {
    if (!(error instanceof CellError)) throw error
    throw new TableError(line, `'${cell.slice(0, 100)}' in column ${at + 1} ${error.message}`)
  }
}

/** The name of a node or a host. @throws CellError */
export function nameIn(cell: string): string {
  if (cell === '') throw new CellError('is empty; write a name')
  if (SUMMARY.test(cell)) throw new CellError('looks like the label of a total; remove its row')
  return cell
}

/** `1 host`, `1,740 hosts` */
export function counted(count: number, thing: string): string {
  return `${count.toLocaleString('en-US')} ${thing}${count === 1 ? '' : 's'}`
}
