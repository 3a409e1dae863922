// Reads the dates and clock times of a trace. Whether the day or the month comes first follows from all of its dates together.
import { type DateOrder, parseDate } from '../spreadsheet/dates.ts'

const CLOCK = /^(?:(\d+) days?,? +)?(\d+):([0-5]\d):([0-5]\d(?:[.,]\d+)?)$/i

export function isDate(cell: string): boolean {
  return parseDate(cell) !== undefined
}

/** Milliseconds since 1970, or NaN. @param order applies to `1/2/2024`; `2024/2/1` and `1.2.2024` have only one meaning */
export function readDate(cell: string, order: DateOrder): number {
  const date = parseDate(cell)
  return date === undefined ? Number.NaN : date.ms[date.hasDots ? 'day' : order] + date.fractionMs
}

/** The milliseconds of `1:30:00` or `2 days 01:30:00`. */
export function readClock(cell: string): number | undefined {
  const [, days = '0', hours, minutes, seconds] = CLOCK.exec(cell) ?? []
  if (seconds === undefined) return undefined
  const allMinutes = 60 * (24 * Number(days) + Number(hours)) + Number(minutes)
  return 60_000 * allMinutes + 1_000 * Number(seconds.replace(',', '.'))
}

/** The order in which all of the dates exist. Undefined if both orders fit, and give different intervals between the dates. */
export function orderOf(dates: readonly string[]): DateOrder | undefined {
  const shifts = new Set<number>()
  for (const date of dates) {
    const dayFirst = readDate(date, 'day')
    const monthFirst = readDate(date, 'month')
    if (Number.isNaN(monthFirst)) return 'day'
    if (Number.isNaN(dayFirst)) return 'month'
    shifts.add(Math.round(dayFirst - monthFirst))
  }
  return shifts.size > 1 ? undefined : 'day'
}
