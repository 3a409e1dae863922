// Splits delimited text into rows and cells.
import { CsvError, parse } from 'csv-parse/sync'

export const DELIMITERS: readonly string[] = [',', ';', '\t', '|']

/** The options of csv-parse. People put spaces around cells, and write `5" disk` without escaping the quote. */
export const CSV_DIALECT = {
  record_delimiter: '\n',
  trim: true,
  relax_quotes: true,
  relax_column_count: true
}

export interface Row {
  /** The line in which it begins, from 1. */
  readonly number: number
  readonly text: string
}

/** Spreadsheets write the result of a failed formula as `#N/A`, `#DIV/0!` or `#NAME?`, which is no comment. */
const FORMULA_ERROR = /#(?:(?:DIV\/0|VALUE|REF|NUM|NULL)!|NAME\?)/
const COMMENT = new RegExp(`^[^\\S\\n]*(?!#N/A|${FORMULA_ERROR.source})#[^\\n]*`)
/** A lone quote in the last column means "as above". It does not enclose the rows of numbers up to the next such quote. */
const LAST_DITTO_MARKS = /" *\n(?=[^"]*\d)[^"]*[,;\t|] *" *(?:[,;\t|]|$)/
/** So does one in another column, if a whole row of at least three further cells follows before the next. */
const OTHER_DITTO_MARKS =
  /" *[,;\t|](?=[^"]*\d)(?=[^"]*\n)(?=(?:[^",;\t|]*[,;\t|]){2})[^"]*(?:[,;\t|\n] *" *[,;\t|]|\n(?:[^",;\t|\n]*[,;\t|]){3,} *" *$)/
const DITTO_MARKS = new RegExp(`${LAST_DITTO_MARKS.source}|${OTHER_DITTO_MARKS.source}`)
const QUOTED_CELL = /"(?<=(?:^|[,;\t|]) *")[^"]*(?:""[^"]*)*"(?= *(?:[,;\t|]|$))/
const ROW = new RegExp(
  `(?:${COMMENT.source}|(?:(?!${DITTO_MARKS.source})${QUOTED_CELL.source}|[^\\n"]+|")*)\\n`,
  'gm'
)

/** A row ends at a line break that is not inside a quoted cell. So a stray quote, or one in a comment, affects only its own line. */
export function rowsOf(text: string): Row[] {
  const rows: Row[] = []
  let number = 1
  for (const [row] of `${text}\n`.replace(/\r\n?/g, '\n').matchAll(ROW)) {
    rows.push({ number, text: row.slice(0, -1) })
    number += row.split('\n').length - 1
  }
  return rows
}

export function isComment(text: string): boolean {
  return COMMENT.test(text)
}

/** `#N/A` does not count, because it stands for a missing value. */
export function beginsWithError(text: string): boolean {
  return text.trimStart().search(FORMULA_ERROR) === 0
}

/** For a cell that must have a value, such as the name of a node. */
export function isError(cell = ''): boolean {
  return cell === '#N/A' || beginsWithError(cell)
}

/** Excel takes the delimiter from a first line such as `sep=;`. */
export function isDelimiterHint(row: string): boolean {
  return /^\s*"?sep=/i.test(row)
}

/** The cells of one row, without their quotes and the spaces around them. */
export function cellsOf(row: string, delimiter: string): string[] {
  const pieces = row.split(delimiter).map(unquoted)
  // Most rows have no quotes, or only around whole pieces. A parser for each of them would take many times as long.
  if (!pieces.some((piece) => piece.includes('"'))) return pieces
  try {
    return parse(row, { ...CSV_DIALECT, delimiter })
      .flat()
      .map((cell) => cell.trim())
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    // A remark may have quotes that are not those of CSV, such as `\"`. Those at the start of a cell still enclose delimiters.
    const cell = new RegExp(`(?<=^|[${delimiter}]) *(?:"[^"]*")*[^${delimiter}]*`, 'g')
    return (row.match(cell) ?? []).map(unquoted)
  }
}

export function unquoted(cell: string): string {
  return cell
    .trim()
    .replace(/^"(.*)"$/, '$1')
    .trim()
}
