// Reads the dates and clock times of a trace. Whether the day or the month comes first follows from all of its dates together.
import { type DateOrder, parseDate, type WrittenDate } from '../spreadsheet/dates.ts'

const CLOCK = /^(?:(\d+) days?,? +)?(\d+):([0-5]\d):([0-5]\d(?:[.,]\d+)?)$/i
/** The seconds, AM or PM, and the zone of a date. */
const AFTER_MINUTES =
  /(?<=[t ]\d\d?:\d\d)(?::(\d\d(?:[.,]\d+)?))? *([ap]m)? *(?:([-+])(\d\d):?(\d\d)?)? *(?:z|utc|gmt)?$/i
/** The first part of a date if that has four digits, and otherwise the third. */
const YEAR = /^\d{4}\b|(?<=^\w+\W+\w+\W+)(?:\d{4}|\d\d?)(?!\d)/
const EARLIEST_MS = { shortYear: Date.UTC(2000, 0), longYear: Date.UTC(100, 0) }

export function isDate(cell: string): boolean {
  return (parseDate(cell) ?? repair(cell)) !== undefined
}

/** Whether the cell is a date only once it is repaired. */
export function isDamagedDate(cell: string): boolean {
  return !isPlausible(parseDate(cell)) && repair(cell) !== undefined
}

function isPlausible(date: WrittenDate | undefined): date is WrittenDate {
  if (date === undefined) return false
  const earliest = EARLIEST_MS[date.hasShortYear ? 'shortYear' : 'longYear']
  return date.ms.day >= earliest || date.ms.month >= earliest
}

/**
 * Traces may have these mistakes, which earlier releases accepted: a month's name that is wrong after three letters, a year such as 4, 74 or 0024, which counts from 2000,
 * an hour such as 13 AM, and seconds or a zone beyond their range, which carry over.
 */
function repair(cell: string): (WrittenDate & { readonly carryMs: number }) | undefined {
  if (!/^\w+[-/. ]\w+,?[-/. ]\d/.test(cell)) return undefined
  const [tail = '', seconds = '0', half = '', sign, hours = '0', minutes = '0'] =
    AFTER_MINUTES.exec(cell) ?? []
  const text = `${cell.slice(0, cell.length - tail.length)}${half}`
    .replace(/\b([a-z]{3})[a-z]+/i, '$1')
    .replace(',-', ' ')
    .replace(YEAR, (year) => (Number(year) < 100 ? String(2_000 + Number(year)) : year))
    .replace(/\d\d(?=:\d\d[ap]m$)/i, (hour) => String(Number(hour) % 12))
  const date = parseDate(text)
  const zoneMs = 60_000 * (60 * Number(hours) + Number(minutes))
  const carryMs = 1_000 * Number(seconds.replace(',', '.')) + (sign === '-' ? zoneMs : -zoneMs)
  return isPlausible(date) ? { ...date, carryMs } : undefined
}

/** Milliseconds since 1970, or NaN. @param order applies to `1/2/2024`; `2024/2/1` and `1.2.2024` have only one meaning */
export function readDate(cell: string, order: DateOrder): number {
  const written = parseDate(cell)
  const date = isPlausible(written) ? { ...written, carryMs: 0 } : repair(cell)
  if (date === undefined) return Number.NaN
  return date.ms[date.hasDots ? 'day' : order] + date.fractionMs + date.carryMs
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
