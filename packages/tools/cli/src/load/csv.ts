// Reads the records of a CSV file as spreadsheets save it: with any usual delimiter, a title above the header, and empty rows.
//
// A cell is text unless the user has given its column a type. Guessing would turn the postcode 01234 into a number.
import { pipeline } from 'node:stream'
import { plural } from '@halley/cli-kit'
import {
  CSV_DIALECT,
  cellsOf,
  type DateOrder,
  DELIMITERS,
  isDelimiterHint,
  parseDate
} from '@halley/lab/spreadsheet'
import type { Value } from '@halley/model'
import { CsvError, parse } from 'csv-parse'
import { dateIn, isAmbiguousDate, orderShownBy } from './dates.ts'
import { numberIn } from './numbers.ts'
import {
  atLine,
  type ColumnType,
  type ColumnTypes,
  type FileRecord,
  jsonAt,
  RECORD_CHARACTERS
} from './record.ts'

/**
 * @param head the beginning of the text
 * @param fields the header is the first line that has all of these
 * @param warn is told if the header may be a title, of columns that are renamed, and of years without a century
 * @param reread reads the file again from its start, with all cells as text. A pipe has none
 * @throws CliError FILE_INVALID
 */
export async function* csvRecords(
  chunks: AsyncIterable<string>,
  head: string,
  fields: readonly string[],
  types: ColumnTypes,
  warn?: (doubt: string) => void,
  reread?: () => AsyncIterable<FileRecord>
): AsyncGenerator<FileRecord> {
  const named = [...fields, ...types.keys()]
  const { line: headerLine, delimiter } = findHeader(head, named)
  const parser = parse({
    ...CSV_DIALECT,
    delimiter,
    from_line: headerLine,
    info: true,
    max_record_size: RECORD_CHARACTERS
  })
  // An error of the source reaches the loop through the parser.
  const rows: AsyncIterable<{ record: string[]; info: { lines: number } }> = pipeline(
    chunks,
    parser,
    () => {}
  )
  let header: string[] | undefined
  let names: string[] | undefined
  /** The line of the latest row, if that begins with a word such as "Total". Only the last row is refused for it. */
  let totalLine: number | undefined
  let previous: { readonly cells: string[]; readonly line: number } | undefined
  let records = 0
  let hasWarnedOfTitle = false
  const orders = new Map<string, DateOrder>()
  const withShortYears = new Set<string>()
  try {
    for await (const { record: cells, info } of rows) {
      // The parser counts up to the row's last line, and a quoted cell may have several.
      const line = info.lines - cells.join('').split('\n').length + 1
      header ??= cells.map((cell) => cell.trim())
      names ??= checkedNames(respelt(header, named, line, warn), line)
      // Files that were joined repeat the header.
      if (repeats(header, cells) || cells.every((cell) => cell === '')) continue
      // The header may really be a title. The sign is a row that has all named fields, or, if none are named, a first record that has a word
      // where the second has digits.
      const followsWords =
        ++records === 2 &&
        previous?.cells.some((cell, at) => /^\D+$/.test(cell) && /\d/.test(cells[at] ?? ''))
      const suggestsTitle =
        named.length > 0 ? named.every((name) => cells.some((cell) => isAlike(cell, name))) : followsWords
      if (suggestsTitle && !hasWarnedOfTitle) {
        hasWarnedOfTitle = true
        warn?.(
          `has the columns ${names.join(', ').slice(0, 200)} by line ${headerLine}, and line ${named.length > 0 ? line : previous?.line} counts as a record; if line ${headerLine} is a title, remove it, or name a column that it lacks`
        )
      }
      previous = { cells, line }
      totalLine = /^(?:(?:grand )?totals?|sum):?$/i.test(cells[0] ?? '') ? line : undefined
      let rowTypes = types
      for (const [at, name] of names.entries()) {
        if (types.get(name) !== 'date' || !isAmbiguousDate(cells[at]?.trim() ?? '')) continue
        const order = orders.get(name) ?? (reread && (await firstOrderIn(reread(), name)))
        if (order === undefined) continue
        orders.set(name, order)
        rowTypes = new Map(rowTypes).set(name, order === 'day' ? 'dmy-date' : 'mdy-date')
      }
      const record = { line, fields: fieldsOf(cells, names, rowTypes, delimiter, line) }
      for (const [at, name] of names.entries()) {
        const value = record.fields[name]
        if (!(value instanceof Date)) continue
        const cell = (cells[at] as string).trim()
        if (types.get(name) === 'date') checkOrder(orders, name, cell, line)
        if (withShortYears.has(name) || !parseDate(cell)?.hasShortYear) continue
        withShortYears.add(name)
        warn?.(
          `has years of two digits in the column ${name}, which are read as 1970 to 2069: ${JSON.stringify(cell)} in line ${line} is ${value.toISOString().slice(0, 10)}`
        )
      }
      yield record
    }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    const line = headerLine + Number(error.records)
    const isOpen = error.code === 'CSV_QUOTE_NOT_CLOSED' || error.code === 'CSV_MAX_RECORD_SIZE'
    throw isOpen
      ? atLine(line, 'a quote in this line or a later one is not closed')
      : atLine(Number(error.lines), error.message)
  }
  if (totalLine !== undefined)
    throw atLine(totalLine, 'the last row looks like a total; remove it, or move it up if it is a record')
}

function isAlike(a: string, b: string): boolean {
  return a.normalize().toUpperCase() === b.normalize().toUpperCase()
}

/** In a single column, another letter case is more likely a value. */
function repeats(header: readonly string[], cells: readonly string[]): boolean {
  const isSame = header.length > 1 ? isAlike : Object.is
  return header.every((name, at) => isSame(name, cells[at]?.trim() ?? ''))
}

/**
 * The first line that has all the fields, and the delimiter that splits it into the most names. A title may have the fields in another
 * letter case, so the exact spelling wins, and otherwise the most columns.
 */
function findHeader(head: string, fields: readonly string[]): { line: number; delimiter: string } {
  const lines = head.split('\n')
  const candidates = lines.flatMap((text, at) =>
    (isDelimiterHint(text) ? [] : DELIMITERS)
      .map((delimiter) => ({ line: at + 1, delimiter, names: cellsOf(text, delimiter) }))
      .filter(
        ({ names }) =>
          names.some(Boolean) && fields.every((field) => names.some((name) => isAlike(name, field)))
      )
      .sort((a, b) => b.names.length - a.names.length)
  )
  const widthOf = ({ names }: { names: string[] }) => names.filter(Boolean).length
  const best =
    candidates.find(({ names }) => fields.every((field) => names.includes(field))) ??
    candidates.toSorted((a, b) => widthOf(b) - widthOf(a))[0]
  if (best !== undefined) return candidates.find(({ names }) => repeats(best.names, names)) ?? best
  const first = JSON.stringify(lines.find((text) => text.trim() !== '')?.slice(0, 200))
  throw atLine(1, `no line is a header with ${fields.join(', ')}; the file begins with ${first}`)
}

/**
 * The names of the record's fields. If the header's letter case is not that of the command, the named columns get the command's spelling,
 * and the others that of JavaScript's properties: NAME and UnitPrice become name and unitPrice.
 */
function respelt(
  header: string[],
  named: readonly string[],
  line: number,
  warn?: (doubt: string) => void
): string[] {
  if (named.every((field) => header.includes(field))) return header
  const names = header.map((name) => {
    if (named.includes(name)) return name
    const lowered =
      name === name.toUpperCase() ? name.toLowerCase() : name.replace(/^./u, (first) => first.toLowerCase())
    return named.find((field) => isAlike(field, name)) ?? lowered
  })
  const lacking = named.find((field) => !names.includes(field))
  if (lacking !== undefined)
    throw atLine(line, `no column is left for ${lacking}; spell each column in one way`)
  const others = names.filter((name, at) => name !== header[at] && !named.includes(name))
  if (others.length > 0)
    warn?.(
      `has its header in another letter case, so records get the fields ${others.join(', ').slice(0, 200)}; --types NAME=text chooses another spelling`
    )
  return names
}

function checkedNames(names: string[], line: number): string[] {
  const repeated = names.find((name, at) => name !== '' && names.indexOf(name) < at)
  if (repeated !== undefined) throw atLine(line, `two columns have the name ${repeated}`)
  return names
}

function fieldsOf(
  cells: readonly string[],
  names: readonly string[],
  types: ColumnTypes,
  delimiter: string,
  line: number
): FileRecord['fields'] {
  const columns = names.findLastIndex(Boolean) + 1
  if (cells.length < columns || cells.slice(names.length).some(Boolean))
    throw atLine(
      line,
      `the row has ${plural(cells.length, 'cell')}, and the header ${columns}; a cell that contains ${JSON.stringify(delimiter)} needs quotes`
    )
  const entries = names.flatMap((name, at): [string, Value][] => {
    const cell = cells[at] ?? ''
    const type = types.get(name) ?? 'text'
    if (name === '' && cell !== '')
      throw atLine(line, `column ${at + 1} has a value, but no name in the header`)
    if (name === '' || (type !== 'text' && cell.trim() === '')) return []
    return [[name, type === 'text' ? cell : typed(cell.trim(), type, { name, delimiter, line })]]
  })
  return Object.fromEntries(entries)
}

async function firstOrderIn(
  records: AsyncIterable<FileRecord>,
  column: string
): Promise<DateOrder | undefined> {
  for await (const { fields } of records) {
    const order = orderShownBy(String(fields[column]).trim())
    if (order !== undefined) return order
  }
  return undefined
}

/** A column that has both 1/31/2024 and 31/1/2024 was damaged on its way. @param orders what the earlier cells have shown, by column */
function checkOrder(orders: Map<string, DateOrder>, name: string, cell: string, line: number): void {
  const order = orderShownBy(cell)
  if (order === undefined) return
  const earlier = orders.get(name) ?? order
  if (order !== earlier)
    throw atLine(
      line,
      `${JSON.stringify(cell)} in the column ${name} has the ${order} first, and an earlier cell the ${earlier}`
    )
  orders.set(name, order)
}

function typed(
  cell: string,
  type: Exclude<ColumnType, 'text'>,
  { name, delimiter, line }: { name: string; delimiter: string; line: number }
): Value {
  const refuse = (why: string): never => {
    throw atLine(line, `${JSON.stringify(cell.slice(0, 100))} in the column ${name} ${why}`)
  }
  if (type === 'json') return jsonAt(line, cell, `the column ${name}`)
  if (type === 'boolean')
    return /^(?:true|yes|1|false|no|0)$/i.test(cell)
      ? /^[ty1]/i.test(cell)
      : refuse('is none of true, false, yes, no, 1 and 0')
  if (type === 'date' || type === 'dmy-date' || type === 'mdy-date') {
    const date = dateIn(cell, ({ date: undefined, 'dmy-date': 'day', 'mdy-date': 'month' } as const)[type])
    return typeof date === 'string' ? refuse(date) : date
  }
  const number = numberIn(cell, type, delimiter)
  return 'why' in number ? refuse(number.why) : jsonAt(line, number.json, `the column ${name}`)
}
