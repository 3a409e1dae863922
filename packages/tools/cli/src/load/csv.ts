// Reads the records of a CSV file as spreadsheets save it: with any usual delimiter, a title above the header, and empty rows.
//
// A cell is text unless the user has given its column a type. Guessing would turn the postcode 01234 into a number.
import { pipeline } from 'node:stream'
import { plural } from '@halley/cli-kit'
import type { Value } from '@halley/model'
import { type DateOrder, dateIn, orderOf } from './dates.ts'
import { atLine, type FileRecord, jsonAt, RECORD_CHARACTERS } from './record.ts'

export const COLUMN_TYPES = [
  'number',
  'comma-number',
  'boolean',
  'date',
  'dmy-date',
  'mdy-date',
  'json'
] as const

type ColumnType = (typeof COLUMN_TYPES)[number]

export type ColumnTypes = ReadonlyMap<string, ColumnType>

const DELIMITERS = [',', ';', '\t', '|']

/**
 * @param head the beginning of the text
 * @param fields the header is the first line that has all of these
 * @param warn is told if the header may be a title
 * @throws CliError FILE_INVALID
 */
export async function* csvRecords(
  chunks: AsyncIterable<string>,
  head: string,
  fields: readonly string[],
  types: ColumnTypes,
  warn?: (doubt: string) => void
): AsyncGenerator<FileRecord> {
  // Loaded only here, so that other commands start faster.
  const { CsvError, parse } = await import('csv-parse')
  const named = [...fields, ...types.keys()]
  const { line: headerLine, delimiter } = findHeader(head, named)
  const parser = parse({
    delimiter,
    record_delimiter: '\n',
    from_line: headerLine,
    info: true,
    trim: true,
    relax_quotes: true,
    relax_column_count: true,
    max_record_size: RECORD_CHARACTERS
  })
  // An error of the source reaches the loop through the parser.
  const rows: AsyncIterable<{ record: string[]; info: { lines: number } }> = pipeline(
    chunks,
    parser,
    () => {}
  )
  let names: string[] | undefined
  /** The line of the latest row, if that begins with a word such as "Total". Only the last row is refused for it. */
  let totalLine: number | undefined
  let previous: { readonly cells: string[]; readonly line: number } | undefined
  let records = 0
  let hasWarnedOfTitle = false
  const orders = new Map<string, DateOrder>()
  try {
    for await (const { record: cells, info } of rows) {
      // The parser counts up to the row's last line, and a quoted cell may have several.
      const line = info.lines - cells.join('').split('\n').length + 1
      names ??= checkedNames(cells, line)
      // Files that were joined repeat the header.
      const isHeader = names.every((name, at) => name === cells[at]?.trim())
      if (isHeader || cells.every((cell) => cell === '')) continue
      // The header may really be a title. The sign is a row that has all named fields, or, if none are named, a first record that has a word
      // where the second has digits.
      const followsWords =
        ++records === 2 &&
        previous?.cells.some((cell, at) => /^\D+$/.test(cell) && /\d/.test(cells[at] ?? ''))
      const suggestsTitle = named.length > 0 ? named.every((name) => cells.includes(name)) : followsWords
      if (suggestsTitle && !hasWarnedOfTitle) {
        hasWarnedOfTitle = true
        warn?.(
          `has the columns ${names.join(', ').slice(0, 200)} by line ${headerLine}, and line ${named.length > 0 ? line : previous?.line} counts as a record; if line ${headerLine} is a title, remove it, or name a column that it lacks`
        )
      }
      previous = { cells, line }
      totalLine = /^(?:(?:grand )?totals?|sum):?$/i.test(cells[0] ?? '') ? line : undefined
      const record = { line, fields: fieldsOf(cells, names, types, delimiter, line) }
      for (const [at, name] of names.entries())
        if (types.get(name) === 'date') checkOrder(orders, name, cells[at] ?? '', line)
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

/** The first line that has all the fields, and the delimiter that splits it into the most names. */
function findHeader(head: string, fields: readonly string[]): { line: number; delimiter: string } {
  const lines = head.split('\n')
  for (const [at, text] of lines.entries()) {
    const [best] = DELIMITERS.map((delimiter) => ({ delimiter, names: namesIn(text, delimiter) }))
      .filter(({ names }) => names.some(Boolean) && fields.every((field) => names.includes(field)))
      .sort((a, b) => b.names.length - a.names.length)
    // Excel takes the delimiter from a first line such as `sep=;`.
    if (best !== undefined && !/^"?sep=/i.test(text)) return { line: at + 1, delimiter: best.delimiter }
  }
  const first = JSON.stringify(lines.find((text) => text.trim() !== '')?.slice(0, 200))
  throw atLine(
    1,
    `no line is a header with ${fields.join(', ')}, in this spelling and case; the file begins with ${first}`
  )
}

function namesIn(text: string, delimiter: string): string[] {
  const unquoted = (name: string) => name.trim().replace(/^"(.*)"$/, '$1')
  return text.split(delimiter).map((name) => unquoted(name).trim())
}

function checkedNames(cells: readonly string[], line: number): string[] {
  const names = cells.map((cell) => cell.trim())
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
    const [cell = '', type] = [cells[at], types.get(name)]
    if (name === '' && cell !== '')
      throw atLine(line, `column ${at + 1} has a value, but no name in the header`)
    if (name === '' || (type !== undefined && cell.trim() === '')) return []
    return [[name, type === undefined ? cell : typed(cell.trim(), type, { name, delimiter, line })]]
  })
  return Object.fromEntries(entries)
}

/** A column that has both 1/31/2024 and 31/1/2024 was damaged on its way. @param orders what the earlier cells have shown, by column */
function checkOrder(orders: Map<string, DateOrder>, name: string, cell: string, line: number): void {
  const [order, earlier] = [orderOf(cell.trim()), orders.get(name)]
  if (order && earlier && order !== earlier)
    throw atLine(
      line,
      `${JSON.stringify(cell)} in the column ${name} has the ${order} first, and an earlier cell the ${earlier}`
    )
  orders.set(name, earlier ?? order)
}

/** Digits, which may be in groups of three, and a fraction. */
const NUMBERS = {
  number: /^([-+]?)(\d*|[1-9]\d{0,2}(?:[,'\s]\d{3})+)(?:\.(\d+))?(e[-+]?\d+)?$/i,
  'comma-number': /^([-+]?)(\d*|[1-9]\d{0,2}(?:[.'\s]\d{3})+)(?:,(\d+))?(e[-+]?\d+)?$/i
}

function typed(
  cell: string,
  type: ColumnType,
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
  if (type !== 'number' && type !== 'comma-number') {
    const date = dateIn(cell, ({ date: undefined, 'dmy-date': 'day', 'mdy-date': 'month' } as const)[type])
    return typeof date === 'string' ? refuse(date) : date
  }
  // Spreadsheets write semicolons where the comma is the decimal mark.
  const isAmbiguous =
    /^[-+]?[1-9]\d{0,2},\d{3}$/.test(cell) || (delimiter === ';' && /^[-+]?[1-9]\d{0,2}\.\d{3}$/.test(cell))
  if (type === 'number' && isAmbiguous)
    refuse(
      'is ambiguous; use the type comma-number for a decimal comma, or json for a decimal point and no separators'
    )
  const [, sign, whole, fraction, exponent = ''] = NUMBERS[type].exec(cell.replace('\u2212', '-')) ?? []
  if (!whole && !fraction) refuse(`is no ${type}; the type number reads 1234.5, and comma-number 1234,5`)
  const digits = BigInt(String(whole).replace(/\D/g, ''))
  const json = `${sign === '-' ? '-' : ''}${digits}${fraction ? `.${fraction}` : ''}${exponent}`
  return jsonAt(line, json, `the column ${name}`)
}
