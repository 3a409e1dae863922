// Splits a table into rows and cells, with csv-parse. The caller says what its header looks like,
// and the header shows the separator. Lines above it, empty rows and repeated headers are skipped.
//
// All text has \n as its line end.
import { pipeline } from 'node:stream'
import { CsvError, parse as parseStream } from 'csv-parse'
import { parse } from 'csv-parse/sync'

export interface Row {
  /** The line in which it begins, from 1. */
  readonly line: number
  readonly cells: readonly string[]
}

/** The first row of a table. */
export interface Start extends Row {
  readonly separator: string
  readonly isHeader: boolean
}

export class TableError extends RangeError {
  readonly line: number

  constructor(line: number, why: string) {
    super(why)
    this.line = line
  }
}

export const SEPARATORS: readonly string[] = [',', ';', '\t', '|']

/** A table begins within this many lines. */
export const HEAD_LINES = 200
/** Without a limit, one missing quote would draw a whole stream into memory. */
const ROW_BYTES = 1_000_000
const TOTAL = /^(?:(?:grand )?totals?|sum):?$/i

/** The lines in which a table may begin. */
export function headOf(text: string): string[] {
  return text.split('\n', HEAD_LINES)
}

/**
 * Finds the line that `fits` accepts as a header, with its separator. If there are several, the
 * first with the most cells wins, because a title may consist of just the name of a column.
 */
export function findHeader(
  text: string,
  fits: (cells: readonly string[]) => boolean,
  separators = SEPARATORS
): Start | undefined {
  const candidates = headOf(text).flatMap((one, at) =>
    separators.map((separator) => ({
      line: at + 1,
      cells: cellsOf(one, separator) ?? [],
      separator,
      isHeader: true
    }))
  )
  const namesIn = ({ cells }: Row) => cells.filter(Boolean).length
  return candidates.filter(({ cells }) => fits(cells)).sort((a, b) => namesIn(b) - namesIn(a))[0]
}

/** The cells of a single line. Undefined if its quotes do not fit this separator. */
export function cellsOf(line: string, separator: string): string[] | undefined {
  try {
    return withoutPadding(parse(line, optionsFor(separator))[0] ?? [], separator)
  } catch (error) {
    if (error instanceof CsvError) return undefined
    throw error
  }
}

/**
 * Gives `take` each row of a whole text, without its header. Comments may have any number of cells.
 * @throws TableError
 */
export function readRows(
  text: string,
  start: Start,
  isComment: (row: Row) => boolean,
  take: (row: Row) => void
): void {
  const checker = new RowChecker(start, isComment)
  const onRecord = (cells: string[]) => {
    const row = checker.next(cells)
    if (row !== undefined) take(row)
    return null
  }
  try {
    parse(from(start, text), { ...optionsFor(start.separator), on_record: onRecord })
  } catch (error) {
    throw checker.explained(error)
  }
  checker.end()
}

/** The same for a stream. @param head the text in which `start` was found @throws TableError */
export async function* streamRows(
  head: string,
  rest: AsyncIterable<string>,
  start: Start
): AsyncGenerator<Row> {
  const checker = new RowChecker(start, () => false)
  const chunks = async function* () {
    yield from(start, head)
    yield* rest
  }
  // The types of csv-parse let `on_record` return only what it was given.
  const check = (cells: string[]) => checker.next(cells) as never
  const parser = parseStream({ ...optionsFor(start.separator), on_record: check })
  try {
    // An error of the source reaches this loop through the parser.
    yield* pipeline(chunks, parser, () => {})
  } catch (error) {
    throw checker.explained(error)
  }
  checker.end()
}

/** Whether two names differ at most in their letter case. */
export function isAlike(a: string, b: string): boolean {
  return folded(a) === folded(b)
}

function folded(name: string): string {
  return name.normalize().toUpperCase()
}

/**
 * The parser is lenient: people put spaces around cells, and write `5" disk` without escaping the
 * quote.
 */
function optionsFor(delimiter: string) {
  const leniency = { trim: true, relax_quotes: true, relax_column_count: true }
  return { delimiter, record_delimiter: '\n', max_record_size: ROW_BYTES, ...leniency }
}

/** Several spaces count as one separator. */
function withoutPadding(cells: string[], separator: string): string[] {
  return separator === ' ' ? cells.filter(Boolean) : cells
}

/**
 * The text from the table's first line on. The titles above it are cut off, because their quotes
 * need not be valid CSV.
 */
function from({ line }: Start, text: string): string {
  const titles = headOf(text).slice(0, line - 1)
  return text.slice(titles.reduce((length, title) => length + title.length + 1, 0))
}

/** Numbers the records of the parser, and refuses those that do not fit the table. */
class RowChecker {
  readonly #start: Start
  readonly #isComment: (row: Row) => boolean
  readonly #width: number
  readonly #names: ReadonlySet<string>
  #nextLine: number
  #last: Row | undefined

  constructor(start: Start, isComment: (row: Row) => boolean) {
    this.#start = start
    this.#isComment = isComment
    this.#width = start.cells.findLastIndex(Boolean) + 1
    this.#names = new Set(start.cells.map((name) => folded(name.trim())))
    this.#nextLine = start.line
  }

  /** Undefined if the record is skipped. @throws TableError */
  next(record: string[]): Row | undefined {
    const { separator, isHeader, cells: first, line: firstLine } = this.#start
    const row = { line: this.#nextLine++, cells: withoutPadding(record, separator) }
    const { line, cells } = row
    for (const cell of cells) if (cell.includes('\n')) this.#nextLine += cell.split('\n').length - 1
    if (!cells.some(Boolean) || (isHeader && line === firstLine)) return undefined
    if (this.#isComment(row)) return row
    if (isHeader && this.#repeatsHeader(row)) return undefined
    // A row needs a cell for each column up to the last one that the first row fills (`#width`). It
    // may have more cells than the first row only if they are empty.
    if (cells.length < this.#width || cells.findLastIndex(Boolean) >= first.length)
      throw new TableError(
        line,
        `the row has ${cells.length} cell${cells.length === 1 ? '' : 's'}, and line ${firstLine} has ${this.#width}; write every cell, and quotes around one that contains ${JSON.stringify(separator)}`
      )
    this.#last = row
    return row
  }

  /** @throws TableError */
  end(): void {
    if (this.#last !== undefined && TOTAL.test(this.#last.cells.find(Boolean) as string))
      throw new TableError(
        this.#last.line,
        'the last row looks like a total; remove it, or move it up if it is data'
      )
  }

  /** Turns an error of the parser into one about the row that it could not finish. */
  explained(error: unknown): unknown {
    if (!(error instanceof CsvError)) return error
    const why =
      error.code === 'CSV_MAX_RECORD_SIZE'
        ? `the row has more than ${ROW_BYTES} bytes, or a quote that is not closed`
        : 'a quote is not closed at the end of its cell; inside quotes, write a quote as ""'
    return new TableError(this.#nextLine, why)
  }

  /**
   * Whether a row repeats the header, as in files that were concatenated. Letter case is ignored,
   * except in a table with one column, where such a cell is more likely a value.
   */
  #repeatsHeader({ line, cells }: Row): boolean {
    const { cells: header, line: headerLine } = this.#start
    if (this.#width === 1) return cells[0] === header[0]
    if (!cells.every((cell) => cell === '' || this.#names.has(folded(cell)))) return false
    if (header.every((name, at) => isAlike(name, cells[at] ?? ''))) return true
    if (new Set(cells.map(folded)).isSupersetOf(this.#names))
      throw new TableError(
        line,
        `the header of line ${headerLine} is repeated in another order; use one order`
      )
    return false
  }
}
