// Turns the rows of a CSV file into records, by the names in its header and the types of its
// columns.
//
// A cell is text unless its column has a type. Guessing would turn the postcode 01234 into a
// number.
import {
  booleanOf,
  CellError,
  dateColumn,
  findHeader,
  hasShortYear,
  isAlike,
  numberColumn,
  type Row,
  type Start,
  streamRows,
  TableError
} from '@halley/lab/spreadsheet'
import type { Value } from '@halley/model'
import {
  atLine,
  type ColumnType,
  type ColumnTypes,
  type FileRecord,
  jsonAt,
  type Text
} from './record.ts'

type Warn = ((doubt: string) => void) | undefined

/** How the cells of a column with a type other than text are read. */
interface Typed {
  /** @throws CellError, CliError */
  read(cell: string, line: number): Value
  /**
   * Looks at a cell for the notation of its column, such as the decimal mark. Returns true once
   * that is certain.
   */
  learn?(cell: string): boolean
  /** For the error message about an ambiguous cell: the types that the user can choose instead. */
  readonly exactTypes?: string
}

/**
 * Yields the records below the header. If a cell is ambiguous, as `1,234` or `01/02/2026` is, the
 * file is read again to find a cell of the same column that shows its notation.
 * @param fields the fields that the calls need. The header has to have them all
 * @param reopen reads the file again from its start. Undefined for a pipe
 * @throws CliError FILE_INVALID
 */
export async function* csvRecords(
  text: Text,
  fields: readonly string[],
  types: ColumnTypes,
  warn: Warn,
  reopen: (() => Promise<Text>) | undefined
): AsyncGenerator<FileRecord> {
  const named = [...fields, ...types.keys()]
  const header =
    named.length === 0 ? firstLineOf(text.head, warn) : headerWith(named, text.head, warn)
  const names = namesOf(header, named, warn)
  const columns = names.map((name) =>
    typed(name, types.get(name) ?? 'text', header.separator, warn)
  )
  try {
    for await (const { line, cells } of streamRows(text.head, text.rest, header)) {
      const entries: [string, Value][] = []
      for (const [at, name] of names.entries()) {
        const cell = cells[at] ?? ''
        const column = columns[at]
        if (name === '' && cell !== '')
          throw atLine(line, `column ${at + 1} has a value, but no name in the header`)
        if (name === '') continue
        if (column === undefined) {
          entries.push([name, cell])
          continue
        }
        // A blank cell is no number or date, so the record lacks that field.
        if (cell.trim() === '') continue
        let value = attempt(column, cell, line)
        if (value instanceof CellError && value.isAmbiguous && reopen !== undefined) {
          await learnFrom(await reopen(), header, at, column)
          value = attempt(column, cell, line)
        }
        if (value instanceof CellError) throw atLine(line, refusalOf(cell, name, column, value))
        entries.push([name, value])
      }
      yield { line, fields: Object.fromEntries(entries) }
    }
  } catch (error) {
    throw error instanceof TableError ? atLine(error.line, error.message) : error
  }
}

// ── the header ──

/**
 * Finds the header: the first line that has all the named columns. Titles may precede it. It warns
 * if a later line could be the header too.
 */
function headerWith(named: readonly string[], head: string, warn: Warn): Start {
  const fits = (cells: readonly string[]) =>
    named.every((name) => cells.some((cell) => isAlike(cell, name)))
  const header = findHeader(head, fits)
  if (header === undefined) {
    const first = JSON.stringify(head.trimStart().split('\n', 1)[0]?.slice(0, 200))
    throw atLine(1, `no line is a header with ${named.join(', ')}; the file begins with ${first}`)
  }
  const { line, cells, separator } = header
  const below = head.split('\n').slice(line).join('\n')
  const rival = findHeader(below, (other) => fits(other) && !isAlike(other.join(), cells.join()), [
    separator
  ])
  if (rival !== undefined)
    warn?.(
      `has its header in line ${line}, so line ${line + rival.line} counts as a record; if line ${line} is a title, remove it, or name a column that it lacks`
    )
  return header
}

/**
 * Takes the first line that is not blank as the header, for a command that names no column. A title
 * cannot be told from the header then, so this throws or warns if the line looks like one.
 */
function firstLineOf(head: string, warn: Warn): Start {
  const lines = head.split('\n')
  // A line that has only separators counts as blank. Excel's first line `sep=;` is skipped too.
  const at = lines.findIndex((line) => /[^\s,;|]/.test(line) && !/^"?sep=/i.test(line))
  const [first = '', second = '', third = ''] = lines
    .slice(at)
    .filter((line) => /[^\s,;|]/.test(line))
  const header = findHeader(first, (cells) => cells.some(Boolean))
  if (header === undefined) throw atLine(1, 'the file has no header')
  const remedy = 'name a column of the header, as in --types NAME=text'
  // A line with one cell, above a line with separators, is probably a title.
  if (header.cells.length === 1 && /[;\t|]/.test(second))
    throw atLine(at + 1, `this may be a title; ${remedy}`)
  // Names seldom have digits, and data mostly has. So the second line may be the real header.
  const isSecondLikeHeader = !/\d/.test(second) && /\d/.test(third)
  if (isSecondLikeHeader)
    warn?.(
      `has the columns ${header.cells.join(', ').slice(0, 200)} by line ${at + 1}; if that is a title, ${remedy}`
    )
  return { ...header, line: at + 1 }
}

/**
 * The names of the record's fields. They are those of the header, unless the command spells a
 * column in another letter case. Then the named columns get the command's spelling, and the others
 * are spelt as is usual in JavaScript: NAME becomes name, and UnitPrice unitPrice.
 */
function namesOf({ line, cells }: Row, named: readonly string[], warn: Warn): readonly string[] {
  const header = cells.map((cell) => cell.trim())
  const isExact = named.every((field) => header.includes(field))
  const names = header.map((name) => {
    if (isExact || named.includes(name)) return name
    const lowered =
      name === name.toUpperCase()
        ? name.toLowerCase()
        : name.replace(/^./u, (first) => first.toLowerCase())
    return named.find((field) => isAlike(field, name)) ?? lowered
  })
  const lacking = named.find((field) => !names.includes(field))
  if (lacking !== undefined)
    throw atLine(line, `no column is left for ${lacking}; spell each column in one way`)
  const [repeated] =
    [...Map.groupBy(names.filter(Boolean), String).values()].find(({ length }) => length > 1) ?? []
  if (repeated !== undefined) throw atLine(line, `two columns have the name ${repeated}`)
  const others = names.filter((name, at) => name !== header[at] && !named.includes(name))
  if (others.length > 0)
    warn?.(
      `has its header in another letter case, so records get the fields ${others.join(', ').slice(0, 200)}; --types NAME=text chooses another spelling`
    )
  return names
}

// ── the cells ──

const MARKS = { number: undefined, 'point-number': 'point', 'comma-number': 'comma' } as const
const ORDERS = { date: undefined, 'dmy-date': 'day', 'mdy-date': 'month' } as const

/** The reader for the cells of a column. Undefined for text, which needs none. */
function typed(name: string, type: ColumnType, separator: string, warn: Warn): Typed | undefined {
  const json = (cell: string, line: number) => jsonAt(line, cell, `the column ${name}`)
  if (type === 'text') return undefined
  if (type === 'json') return { read: json }
  if (type === 'boolean') return { read: booleanOf }
  if (type === 'number' || type === 'point-number' || type === 'comma-number') {
    const { learn, read } = numberColumn(separator, MARKS[type])
    const exactTypes = 'point-number for 1,234.5, or comma-number for 1.234,5'
    return { learn, exactTypes, read: (cell, line) => json(read(cell), line) }
  }
  const { learn, read } = dateColumn(ORDERS[type])
  let hasWarned = warn === undefined
  const readDate = (cell: string, line: number) => {
    const date = new Date(read(cell))
    if (hasWarned || !hasShortYear(cell)) return date
    hasWarned = true
    warn?.(
      `has years of two digits in the column ${name}, which are read as 1970 to 2069: ${JSON.stringify(cell)} in line ${line} is ${date.toISOString().slice(0, 10)}`
    )
    return date
  }
  return { learn, exactTypes: 'dmy-date or mdy-date', read: readDate }
}

function attempt(column: Typed, cell: string, line: number): Value | CellError {
  try {
    return column.read(cell.trim(), line)
  } catch (error) {
    if (error instanceof CellError) return error
    throw error
  }
}

/** Reads ahead until a cell proves the notation of its column. */
async function learnFrom(
  { head, rest }: Text,
  header: Start,
  at: number,
  column: Typed
): Promise<void> {
  await using _ = rest
  for await (const { cells } of streamRows(head, rest, header))
    if (column.learn?.(cells[at]?.trim() ?? '')) return
}

function refusalOf(
  cell: string,
  name: string,
  column: Typed,
  { message, isAmbiguous }: CellError
): string {
  const alternative = isAmbiguous ? `, or use the type ${column.exactTypes}` : ''
  return `${JSON.stringify(cell.slice(0, 100))} in the column ${name} ${message}${alternative}`
}
