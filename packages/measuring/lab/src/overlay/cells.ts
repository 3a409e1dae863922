// Parses the data files of an experiment, such as latency matrices and churn traces, as people, spreadsheets and pandas save them: in
// UTF-8, UTF-16 or Windows-1252, separated by tabs, semicolons, commas, bars or spaces, with quotes, decimal commas, a title and empty rows.
import { readFileSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import { decodeText } from '@halley/model'

export interface Line {
  /** The line number, from 1. */
  readonly number: number
  /** Numbers have a decimal point, and no thousands separators. */
  readonly cells: readonly string[]
}

export interface Table {
  /** Without comments (#), empty rows, empty margins and totals. */
  readonly lines: readonly Line[]
  /** The titles and comments above the lines. */
  readonly titles: readonly string[]
  /** The cells of the last of these, which may be a header. */
  readonly comment: readonly string[]
}

const TOTAL = /^(?:(?:grand )?totals?|sum|summe|gesamt|average|mean|median):?$/i
/** The separator is chosen from this many lines at the end of the file, where there is no title. */
const SAMPLED_LINES = 20
/** A comma comes last, because it may be a decimal comma. */
const SEPARATORS = ['\t', ';', '|', ',']

/** @throws RangeError */
export function readTable(path: string): Table {
  const bytes = readFileSync(path)
  const text = decodeText(bytes) ?? decodeText(bytes, 'windows-1252') ?? '\0'
  if (text.includes('\0')) throw new RangeError(`${path} is not a text file: save it as CSV in UTF-8`)
  const all = text.normalize('NFKC').split(/\r\n|\r|\n/)
  const written = all
    .map((line, at) => ({ number: at + 1, line }))
    .filter(({ line }) => !/^\s*(?:#(?!N\/A)|sep=.$|$)/.test(line))
  const separator = separatorOf(written.slice(-SAMPLED_LINES).map(({ line }) => line))
  const lines = written
    .map(({ number, line }) => ({ number, cells: split(line, separator) }))
    .filter(({ cells }) => cells.some((cell) => cell !== ''))
  // A title is a single text, in the first column. A lone number is a row of a sparse table.
  const isTitle = ({ cells: [first = '', ...rest] }: Line) =>
    /\p{L}/u.test(first) && rest.every((cell) => cell === '')
  const table = lines.slice(lines.findIndex((line) => !isTitle(line)))
  if (table.length === 0) throw new RangeError(`${path} is empty`)
  const titles = all.slice(0, (table[0] as Line).number - 1)
  const comment = split(titles.at(-1)?.replace(/^\s*#+ */, '') ?? '', separator)
  return { lines: withPlainNumbers(withoutMargins(withoutTotals(table)), path), titles, comment }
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
  const bare = lines.map((line) => line.replace(/"[^"]*"/g, 'x'))
  const isUsual = (pattern: (line: string) => boolean) => 2 * bare.filter(pattern).length >= bare.length
  const found = SEPARATORS.find((one) => isUsual((line) => line.includes(one))) ?? ' '
  // In `0 40,5 120`, spaces separate, but not in `a,0 days 01:00:00,1 day 00:00:00`.
  const hasDecimalCommas = isUsual((line) =>
    /^(?:(?:[^\s,]+|[-\d.'’]+,\d+) +){2,}[^\s,]+(?:,\d+)?$/.test(line.trim())
  )
  return found === ',' && hasDecimalCommas ? ' ' : found
}

function split(line: string, separator: string): string[] {
  // Between spaces, `start (ms)` is one cell.
  const cell =
    separator === ' '
      ? /"[^"]*"|\p{L}\S* [([]\p{L}+[)\]]|\S+/gu
      : new RegExp(`(?<=^|[${separator}]) *(?:"[^"]*")*[^${separator}]*`, 'g')
  // A spreadsheet puts an apostrophe before a number that it keeps as text.
  return (line.match(cell) ?? []).map((one) =>
    one
      .trim()
      .replace(/^"(.*)"$/, '$1')
      .replace(/^'(?=\d)/, '')
      .trim()
  )
}

/** Drops the columns on the left and on the right that are empty in all lines. */
function withoutMargins(lines: readonly Line[]): Line[] {
  let [from, to] = [Number.POSITIVE_INFINITY, 0]
  for (const { cells } of lines) {
    from = Math.min(from, cells.findIndex(Boolean))
    to = Math.max(to, cells.findLastIndex(Boolean) + 1)
  }
  return lines.map(({ number, cells }) => ({ number, cells: cells.slice(from, to) }))
}

/** A number, and perhaps a unit. */
const NUMBER = /^(\d(?:[\d.,'’]|\s(?=\d))*)((?:e[+-]?\d+)?\s*\p{L}*)$/iu
const WITH_POINT = /^(?:\d+|[1-9]\d{0,2}(?:[,'’\s]\d{3})+)(?:\.\d*)?$/
const WITH_COMMA = /^(?:\d+|[1-9]\d{0,2}(?:[.'’\s]\d{3})+)(?:,\d*)?$/

/** Removes thousands separators and decimal commas. `1,234` and `1.234` are ambiguous, so the file's other numbers decide. */
function withPlainNumbers(lines: readonly Line[], path: string): Line[] {
  // The first cell of each kind, with its line, for the errors: surely a decimal point, surely a decimal comma, or ambiguous.
  let [point, comma, either]: (string | undefined)[] = []
  for (const { number, cells } of lines)
    for (const cell of cells) {
      // 192.168.100.200 has no thousands separators.
      if (isIPv4(cell)) continue
      const digits = NUMBER.exec(cell)?.[1] ?? ''
      const [hasPoint, hasComma] = [WITH_POINT.test(digits), WITH_COMMA.test(digits)]
      if (hasPoint && !hasComma) point ??= `${number}: '${cell}'`
      else if (hasComma && !hasPoint) comma ??= `${number}: '${cell}'`
      else if (hasPoint && digits.includes(',')) either ??= `${number}: '${cell}'`
    }
  if (point !== undefined && comma !== undefined)
    throw new RangeError(`${path}:${comma} has a decimal comma, and line ${point} a decimal point: use one`)
  if (either !== undefined && (point ?? comma) === undefined)
    throw new RangeError(
      `${path}:${either} may have a decimal comma or a thousands separator: save it with decimal points`
    )
  const [form, separators] = comma === undefined ? [WITH_POINT, /[^\d.]/g] : [WITH_COMMA, /[^\d,]/g]
  const plain = (cell: string): string => {
    const [, digits = '', rest = ''] = NUMBER.exec(cell) ?? []
    return form.test(digits) ? digits.replace(separators, '').replace(',', '.') + rest : cell
  }
  return lines.map(({ number, cells }) => ({ number, cells: cells.map(plain) }))
}
