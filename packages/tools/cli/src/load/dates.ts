// Chooses the reading of a date by the type of its column, or says why the cell is refused.
import { type DateOrder, onlyOrderOf, parseDate } from '@halley/lab/spreadsheet'

const NO_DATE = 'is no date; format the column as one, such as 2024-01-31 or 2024-01-31 14:30'
const AMBIGUOUS = 'is ambiguous; use the type dmy-date or mdy-date'

/** Whether the cell is one date with the day first, and another with the month first. */
export function isAmbiguousDate(cell: string): boolean {
  return dateIn(cell, undefined) === AMBIGUOUS
}

/** The order that a cell such as 1/31/2024 proves for its column. */
export function orderShownBy(cell: string): DateOrder | undefined {
  const date = parseDate(cell)
  return date && onlyOrderOf(date)
}

/** The date, or why the cell has none. @param order undefined if the user has not named one */
export function dateIn(cell: string, order: DateOrder | undefined): Date | string {
  const date = parseDate(cell)
  if (date === undefined) return NO_DATE
  const chosen = order ?? (date.hasDots ? 'day' : onlyOrderOf(date))
  const ms = date.ms[chosen ?? 'day']
  const dependsOnOrder = !Object.is(date.ms.day, date.ms.month)
  if (Number.isNaN(ms)) return dependsOnOrder ? `is no date with the ${chosen} first` : NO_DATE
  if (dependsOnOrder && chosen === undefined) return AMBIGUOUS
  return new Date(ms)
}
