// Finds the table in a data file, such as a latency matrix or a churn trace, as people, spreadsheets and pandas save it: in
// UTF-8, UTF-16 or Windows-1252, separated by tabs, semicolons, commas, bars or spaces, with a title, comments, totals and empty rows.
import { readFileSync } from 'node:fs'
import { decodeText } from '@halley/model'
import {
  beginsWithError,
  cellsOf,
  isComment,
  isDelimiterHint,
  type Row,
  rowsOf,
  unquoted
} from '../spreadsheet/cells.ts'
import { plainText } from '../spreadsheet/numbers.ts'

export interface Line {
  /** The line number, from 1. */
  readonly number: number
  readonly cells: readonly string[]
}

export interface Table {
  /** Without comments (#), empty rows, empty margins and totals. */
  readonly lines: readonly Line[]
  /** The titles and comments above the lines. */
  readonly titles: readonly string[]
  /** The cells of the last of these, which may be a header. */
  readonly comment: readonly string[]
  /** All comments, split into the same columns as the lines. */
  readonly skipped: readonly Line[]
  /** The numbers of the lines that were left out because they begin with a spreadsheet error. */
  readonly errorRows: readonly number[]
}

const TOTAL = /^(?:(?:grand )?totals?|sum|summe|gesamt|average|mean|median):?$/i
/** The separator is chosen from this many lines at the end of the file, where there is no title. */
const SAMPLED_LINES = 20
/** A comma comes last, because it may be a decimal comma. */
const SEPARATORS = ['\t', ';', '|', ',']

/** @param withErrors what becomes of the rows that begin with a spreadsheet error, such as `#REF!` @throws RangeError */
export function readTable(path: string, withErrors: 'keep' | 'skip' = 'skip'): Table {
  const bytes = readFileSync(path)
  const text = decodeText(bytes) ?? '\0'
  if (text.includes('\0')) throw new RangeError(`${path} is not a text file: save it as CSV in UTF-8`)
  const all = rowsOf(text.normalize('NFKC'))
  const isLeftOut = ({ text }: Row) => withErrors === 'skip' && beginsWithError(text)
  const written = all
    .filter((row) => !isLeftOut(row))
    .filter(({ text }) => text.trim() !== '' && !isRemark(text))
    // Files that were joined have further hints.
    .filter(({ number, text }) => (number === 1 ? !isDelimiterHint(text) : !/^\s*sep=.$/.test(text)))
  const separator = separatorOf(written.map(({ text }) => text))
  const lineOf = ({ number, text }: Row): Line => ({ number, cells: split(text, separator) })
  const lines = written.map(lineOf).filter(({ cells }) => cells.some((cell) => cell !== ''))
  // A title is a single text, in the first column. A lone number is a row of a sparse table.
  const isTitle = ({ cells: [first = '', ...rest] }: Line) =>
    /\p{L}/u.test(first) && rest.every((cell) => cell === '')
  const table = lines.slice(lines.findIndex((line) => !isTitle(line)))
  if (table.length === 0) throw new RangeError(`${path} is empty`)
  const titles = all.filter(({ number }) => number < (table[0] as Line).number).map(({ text }) => text)
  const comment = split(titles.at(-1)?.replace(/^\s*#+ */, '') ?? '', separator)
  const data = withoutTotals(table)
  const { from, to } = filledColumnsOf(data)
  const withoutMargins = ({ number, cells }: Line): Line => ({ number, cells: cells.slice(from, to) })
  const skipped = all.filter(({ text }) => isComment(text)).map(lineOf)
  const errorRows = all.filter(isLeftOut).map(({ number }) => number)
  return { lines: data.map(withoutMargins), titles, comment, skipped: skipped.map(withoutMargins), errorRows }
}

/** The lines with only these columns, in this order. */
export function withColumns(lines: readonly Line[], columns: readonly number[]): Line[] {
  return lines.map(({ number, cells }) => ({ number, cells: columns.map((at) => cells[at] ?? '') }))
}

/** A spreadsheet saves a comment as a single cell, which it may quote. */
function isRemark(row: string): boolean {
  return isComment(row) || /^"#(?:[^"]|"")*"[,;|\s]*$/.test(row)
}

/** Drops the rows of totals at the end. A pivot table also has a last column of the same name. */
function withoutTotals(lines: readonly Line[]): Line[] {
  // The label may follow the number of its row.
  const labelOf = ({ cells }: Line) =>
    cells.slice(0, cells.findIndex(Boolean) + 2).find((cell) => /\D/.test(cell)) ?? ''
  const end = 1 + lines.findLastIndex((line, at) => at === 0 || !TOTAL.test(labelOf(line)))
  const header = (lines[0] as Line).cells
  const isPivot = header.length === end + 1 && lines[end]?.cells[0] === header.at(-1)
  return lines.slice(0, end).map((line) => (isPivot ? { ...line, cells: line.cells.slice(0, end) } : line))
}

function separatorOf(lines: readonly string[]): string {
  const withoutQuoted = (line = '') => line.replace(/"[^"]*"/g, 'x')
  const first = withoutQuoted(lines[0])
  const bare = lines.slice(-SAMPLED_LINES).map(withoutQuoted)
  const isUsual = (pattern: (line: string) => boolean) => 2 * bare.filter(pattern).length >= bare.length
  const found = SEPARATORS.find((one) => isUsual((line) => line.includes(one))) ?? ' '
  if (!first.includes(found) && isSplitByCommas(first, bare)) return ','
  // In `0 40,5 120`, spaces separate, but not in `a,0 days 01:00:00,1 day 00:00:00`.
  const hasDecimalCommas = isUsual((line) =>
    /^(?:(?:[^\s,]+|[-\d.'’]+,\d+) +){2,}[^\s,]+(?:,\d+)?$/.test(line.trim())
  )
  return found === ',' && hasDecimalCommas ? ' ' : found
}

/** Whether commas give a header and its rows the same columns. A cell may then have other separators, as `tcp;quic` has. */
function isSplitByCommas(header: string, rows: readonly string[]): boolean {
  const columns = header.split(',').length
  // A decimal comma has digits on both sides.
  return columns > 2 && rows.every((row) => row.split(',').length === columns && /\D,|,\D/.test(row))
}

function split(row: string, separator: string): string[] {
  if (separator !== ' ') return cellsOf(row, separator).map(plainText)
  // Between spaces, `start (ms)` is one cell.
  const cells = row.match(/"[^"]*"|\p{L}\S* [([]\p{L}+[)\]]|\S+/gu) ?? []
  return cells.map((cell) => plainText(unquoted(cell)))
}

/** The range that leaves out the columns on the left and on the right that are empty in all lines. */
function filledColumnsOf(lines: readonly Line[]): { from: number; to: number } {
  let from = Number.POSITIVE_INFINITY
  let to = 0
  for (const { cells } of lines) {
    from = Math.min(from, cells.findIndex(Boolean))
    to = Math.max(to, cells.findLastIndex(Boolean) + 1)
  }
  return { from, to }
}
