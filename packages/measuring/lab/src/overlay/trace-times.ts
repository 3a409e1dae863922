// Recognizes and reads the times in the cells of a churn trace (trace.ts): numbers, durations, clock times and dates.
import { readTime } from '../experiment/quantities.ts'
import type { DateOrder } from '../spreadsheet/dates.ts'
import { isDate, readClock, readDate } from './dates.ts'
import { withPlainNumber } from './decimals.ts'
import { MISSING } from './header.ts'

/** What a cell says of a session that has not ended. */
export const OPEN = /^(?:open|ongoing|pending)$/i
/** Go writes this date for a time that was never set. */
const ZERO_DATE = /^0001-01-01/
/** Ten years. No experiment lasts as long, so a trace that begins later has dates or Unix times. */
export const ABSOLUTE_MS = 3.15e11

export function isTime(cell = ''): boolean {
  const readings = [withPlainNumber(cell, 'point'), withPlainNumber(cell, 'comma')]
  return isDate(cell) || readings.some((one) => !Number.isNaN(msOf(one, 1, 'day')))
}

/** Whether the cell stands for an end that was not seen. */
export function isOpenEnd(cell = ''): boolean {
  return MISSING.test(cell) || OPEN.test(cell) || ZERO_DATE.test(cell)
}

/** Seconds, unless the number is so large that it can only be a Unix time in milliseconds, microseconds or nanoseconds. */
export function unnamedUnit(start: number): number {
  return [1e-6, 0.001, 1].find((unit) => start * unit > ABSOLUTE_MS) ?? 1_000
}

/** NaN if the cell is no time. @param unit the milliseconds of a bare 1 */
export function msOf(cell: string, unit: number, order: DateOrder): number {
  if (cell !== '' && !Number.isNaN(Number(cell))) return Number(cell) * unit
  if (isDate(cell)) return readDate(cell, order)
  const time = readTime(cell)
  return 'value' in time ? time.value : (readClock(cell) ?? Number.NaN)
}
