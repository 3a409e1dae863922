// Reads a date as spreadsheets and databases write it. `Date.parse` would use this machine's time
// zone, accept the 30th of February, and guess whether the day or the month comes first.

/** Which comes first in 01/02/2024. */
export type DateOrder = 'day' | 'month'

interface WrittenDate {
  /**
   * Milliseconds since 1970 in each order, if there is such a date. Both are equal for 2024-01-31.
   */
  readonly ms: Readonly<Record<DateOrder, number | undefined>>
  readonly hasDots: boolean
  /** A year of two digits is from 1970 to 2069. */
  readonly hasShortYear: boolean
}

const MONTHS =
  'january february march april may june july august september october november december'.split(' ')

/**
 * Captures the three parts of a date, its first separator, and the time: `2024-01-31`, `31.1.2024`,
 * `jan 31, 2024 2:30 pm`.
 */
const DAY =
  /^([a-z]{3,}|\d{4}|\d\d?)([-/. ]) ?([a-z]{3,}|\d\d?)[-/., ] ?(\d{4}|\d\d?)(?:(?:t|,? )(.+))?$/
const TIME =
  /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?([ap])m)?(?: ?([-+])(\d\d):?(\d\d)?)?(?: ?(?:z|utc|gmt))?$/
const DAY_MS = 86_400_000

/** Undefined if the cell does not look like a date. A time without a zone is in UTC. */
export function parseDate(cell: string): WrittenDate | undefined {
  const text = cell.toLowerCase().replace(/\s+/g, ' ')
  const [, first, separator, second = '', third = '', clock = '0:00'] = DAY.exec(text) ?? []
  if (first === undefined) return undefined
  const isYearFirst = /^\d{4}$/.test(first)
  if (!isYearFirst && third.length === 1) return undefined
  const at = (year: string, month: string, day: string) => {
    const ms = midnightOf(year, month, day) + timeOf(clock)
    return Number.isNaN(ms) ? undefined : ms
  }
  const form = { hasDots: separator === '.', hasShortYear: !isYearFirst && third.length === 2 }
  const fixed = (ms: number | undefined) => ({ ...form, ms: { day: ms, month: ms } })
  // The order is certain if the year is first, or the month is a name. Otherwise both are returned.
  if (isYearFirst) return fixed(at(first, second, third))
  if (/\D/.test(first)) return fixed(at(third, first, second))
  if (/\D/.test(second)) return fixed(at(third, second, first))
  return { ...form, ms: { day: at(third, second, first), month: at(third, first, second) } }
}

/** NaN if there is no such day. @param month its number, or the beginning of its name */
function midnightOf(year: string, month: string, day: string): number {
  const century = Number(year) < 70 ? '20' : '19'
  const monthIndex = /\d/.test(month)
    ? Number(month) - 1
    : MONTHS.findIndex((name) => name.startsWith(month))
  const date = new Date(0)
  date.setUTCFullYear(Number(year.padStart(4, century)), monthIndex, Number(day))
  // JavaScript turns February 30 into a day in March.
  return date.getUTCMonth() === monthIndex && date.getUTCDate() === Number(day)
    ? date.getTime()
    : Number.NaN
}

/** The milliseconds since midnight in UTC, or NaN if there is no such time. */
function timeOf(text: string): number {
  const [
    ,
    hour,
    minutes,
    seconds = '0',
    fraction = '',
    half,
    sign,
    zoneHours = '0',
    zoneMinutes = '0'
  ] = TIME.exec(text) ?? []
  const wholeSeconds =
    3_600 * hourOfDay(Number(hour), half) + 60 * Number(minutes) + Number(seconds)
  const localMs = 1_000 * wholeSeconds + Number(fraction.padEnd(3, '0').slice(0, 3))
  const zoneMs = 60_000 * (60 * Number(zoneHours) + Number(zoneMinutes))
  // ISO 8601 allows 24:00, and a leap second.
  const isTime = localMs <= DAY_MS && Number(minutes) < 60 && Number(seconds) <= 60
  const isZone = zoneMs < DAY_MS && Number(zoneMinutes) < 60
  if (!isTime || !isZone) return Number.NaN
  return sign === '-' ? localMs + zoneMs : localMs - zoneMs
}

/** Some programs write 13:00 PM, which has only one meaning. @param half `a` or `p` */
function hourOfDay(hour: number, half: string | undefined): number {
  if (half === 'p') return hour < 12 ? hour + 12 : hour
  if (half === 'a') return hour <= 12 ? hour % 12 : Number.NaN
  return hour
}
