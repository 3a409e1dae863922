// Finds the decimal mark of a table (table.ts). `1,234` and `1.234` have two readings each, so the table's other numbers decide.
import { isIPv4 } from 'node:net'
import { type DecimalMark, plainNumber } from '../spreadsheet/numbers.ts'
import type { Line } from './table.ts'

/** A number, and perhaps an exponent and a unit. */
const QUANTITY = /^([-+]?(?:[\d.,'’]|\s(?=\d))+)((?:e[+-]?\d+)?\s*\p{L}*)$/iu

/** The first cell of each kind, with its line. */
interface Evidence {
  /** These have only one reading. */
  point?: string
  comma?: string
  /** These have two: `1.234` and `1,234`. */
  unclearPoint?: string
  unclearComma?: string
}

/**
 * @param lines the cells that have to be read
 * @param context further cells, which count only if those leave the mark open
 * @throws RangeError
 */
export function decimalMarkOf(
  lines: readonly Line[],
  path: string,
  context: readonly Line[] = []
): DecimalMark {
  const own = evidenceIn(lines)
  const isSettled = (own.point ?? own.comma) !== undefined
  const isUnclear = (own.unclearPoint ?? own.unclearComma) !== undefined
  const { point, comma } = isUnclear && !isSettled ? evidenceIn(context) : own
  if (point !== undefined && comma !== undefined)
    throw new RangeError(`${path}:${comma} has a decimal comma, and line ${point} a decimal point: use one`)
  if (comma !== undefined) return 'comma'
  if (point === undefined && own.unclearComma !== undefined)
    throw new RangeError(
      `${path}:${own.unclearComma} may have a decimal comma or a thousands separator: save it with decimal points`
    )
  return 'point'
}

/** If the cell has a number, that gets a decimal point and loses its thousands separators. */
export function withPlainNumber(cell: string, mark: DecimalMark): string {
  const digits = separatedDigitsIn(cell)
  if (digits === undefined) return cell
  return (plainNumber(digits, mark) ?? digits) + cell.slice(digits.length)
}

/** The number with which the cell begins, if it has a separator. 007 may be a name, and 192.168.100.200 is an address. */
function separatedDigitsIn(cell: string): string | undefined {
  const digits = QUANTITY.exec(cell)?.[1] ?? ''
  return /\D/.test(digits) && !isIPv4(cell) ? digits : undefined
}

function evidenceIn(lines: readonly Line[]): Evidence {
  const evidence: Evidence = {}
  for (const { number, cells } of lines)
    for (const cell of cells) {
      const kind = kindOf(cell)
      if (kind !== undefined) evidence[kind] ??= `${number}: '${cell}'`
    }
  return evidence
}

function kindOf(cell: string): keyof Evidence | undefined {
  const digits = separatedDigitsIn(cell)
  // Programs write -1.0 for a missing time, and people write +1.5 or .5 in a note, whatever the other cells have.
  if (digits === undefined || /^[-+.]/.test(digits)) return undefined
  const withPoint = plainNumber(digits, 'point')
  const withComma = plainNumber(digits, 'comma')
  if (withPoint === withComma) return undefined
  if (withComma === undefined) return 'point'
  if (withPoint === undefined) return 'comma'
  return digits.includes(',') ? 'unclearComma' : 'unclearPoint'
}
