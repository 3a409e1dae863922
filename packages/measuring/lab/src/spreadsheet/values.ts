// Reads the numbers, dates and flags in cells.
//
// Numbers and dates each have two notations: 1,250 is over a thousand in London and under two in
// Berlin, and 01/02/2024 is in January or February. A column has one notation. The user names it,
// or a cell such as 4,5 or 1/31/2024 proves it. Otherwise a cell with two meanings is refused.
import { type DateOrder, parseDate } from './dates.ts'
import { type DecimalMark, plainNumber } from './numbers.ts'

/** An invalid cell. The message continues a sentence that begins with the cell: "is no date". */
export class CellError extends RangeError {
  /** Whether the cell is valid in both notations. */
  readonly isAmbiguous: boolean

  constructor(why: string, isAmbiguous = false) {
    super(why)
    this.isAmbiguous = isAmbiguous
  }
}

export interface Column<T> {
  /**
   * Takes the notation from a cell that is valid in only one. Returns whether the notation is now
   * known.
   */
  learn(cell: string): boolean
  /** @throws CellError */
  read(cell: string): T
}

interface Kind<T, Notation extends string> {
  /** Each notation, in words. */
  readonly notations: Readonly<Record<Notation, string>>
  parse(cell: string, notation: Notation): T | undefined
  /** The notation of a cell with two meanings, if a convention settles it. */
  usual?(cell: string): Notation | undefined
  readonly invalid: string
  readonly ambiguous: string
}

/** Reads numbers into the syntax of JSON, which keeps all their digits. */
export function numberColumn(separator: string, mark?: DecimalMark): Column<string> {
  return columnOf(mark, {
    notations: { point: 'a decimal point', comma: 'a decimal comma' },
    parse: plainNumber,
    // Spreadsheets write semicolons where the comma is the decimal mark, so there 1.250 may
    // be 1250.
    usual: (cell) => (cell.includes('.') && separator !== ';' ? 'point' : undefined),
    invalid:
      'is no number such as 1234.5; format the column as plain numbers, without signs such as % or $',
    ambiguous:
      'may have decimals or a thousands separator; remove the separator, or add a 0 to the decimals'
  })
}

/** Reads dates into milliseconds since 1970. */
export function dateColumn(order?: DateOrder): Column<number> {
  return columnOf(order, {
    notations: { day: 'the day first', month: 'the month first' },
    parse: (cell, notation) => {
      const date = parseDate(cell)
      // By convention, the day is first in 1.2.2024.
      return date?.ms[date.hasDots ? (order ?? 'day') : notation]
    },
    invalid: 'is no date; write it as 2024-01-31 or 2024-01-31 14:30',
    ambiguous: 'may begin with the day or the month; write it as 2024-01-31'
  })
}

export function hasShortYear(cell: string): boolean {
  return parseDate(cell)?.hasShortYear === true
}

/** @throws CellError */
export function booleanOf(cell: string): boolean {
  if (/^(?:true|yes|1)$/i.test(cell)) return true
  if (/^(?:false|no|0)$/i.test(cell)) return false
  throw new CellError('is none of true, false, yes, no, 1 and 0')
}

function columnOf<T, Notation extends string>(
  named: NoInfer<Notation> | undefined,
  { notations, parse, usual, invalid, ambiguous }: Kind<T, Notation>
): Column<T> {
  const [one, other] = Object.keys(notations) as [Notation, Notation]
  let known = named
  const learn = (cell: string): boolean => {
    if (known !== undefined) return true
    const fitting = [one, other].filter((notation) => parse(cell, notation) !== undefined)
    if (fitting.length === 1) known = fitting[0]
    return known !== undefined
  }
  const read = (cell: string): T => {
    // While the notation is unknown, a cell that means the same in both is simply read. Any other
    // has to settle it, by being valid in only one, or by convention.
    if (known === undefined) {
      const value = parse(cell, one)
      if (value === parse(cell, other)) return value ?? refuse(invalid)
      if (!learn(cell)) known = usual?.(cell)
      if (known === undefined) throw new CellError(ambiguous, true)
    }
    const rival = known === one ? other : one
    const value = parse(cell, known)
    // A cell that is in the other notation by convention (`usual`) is refused like one that can
    // only be in the other. Otherwise the order of the rows would decide how it is read.
    const isUsuallyRival = named === undefined && usual?.(cell) === rival
    if (value !== undefined && !isUsuallyRival) return value
    if (parse(cell, rival) === undefined) return value ?? refuse(invalid)
    return refuse(
      `has ${notations[rival]}, but its column has ${notations[known]}; use one notation`
    )
  }
  return { learn, read }
}

function refuse(why: string): never {
  throw new CellError(why)
}
