// Parses dates and clock times as databases, pandas and spreadsheets write them. `Date.parse` would use this machine's time zone, accept the
// 30th of February, and guess whether the day or the month comes first.

const DATE =
  /^(\d{4}|\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d?)(?:(?:T|,? +)(\d\d?):(\d\d)(?::(\d\d(?:[.,]\d+)?))? *([AP]M)? *(?:([+-])(\d\d):?(\d\d)?)? *(?:Z|UTC|GMT)?)?$/i
const CLOCK = /^(?:(\d+) days?,? +)?(\d+):([0-5]\d):([0-5]\d(?:[.,]\d+)?)$/
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
const NAMED_MONTH = /^(?:(\d\d?)[- ]([a-z]{3,9})|([a-z]{3,9}) (\d\d?),?)[- ](?=\d\d)/i

export type DateOrder = 'day first' | 'month first'

export function isDate(cell: string): boolean {
  return DATE.test(withNumericMonth(cell))
}

/** `13-Mar-2024` and `March 13, 2024` become `13.3.2024`. */
function withNumericMonth(cell: string): string {
  return cell.replace(
    NAMED_MONTH,
    (whole, day?: string, name?: string, firstName?: string, laterDay?: string) => {
      const month = MONTHS.findIndex((one) => (name ?? firstName)?.toLowerCase().startsWith(one))
      return month < 0 ? whole : `${day ?? laterDay}.${month + 1}.`
    }
  )
}

/**
 * Milliseconds since 1970, or NaN. A date without an offset is in UTC.
 * @param order applies to `1/2/2024`; `2024/2/1` and `1.2.2024` have only one meaning
 */
export function readDate(cell: string, order: DateOrder): number {
  const [, a = '', mark, b, c, hours = 0, minutes = 0, seconds, half, sign, ...offset] =
    DATE.exec(withNumericMonth(cell)) ?? []
  const parts = a.length === 4 ? [a, b, c] : mark === '.' || order === 'day first' ? [c, b, a] : [c, a, b]
  const [year, month, day] = parts.map(Number) as [number, number, number]
  const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (/p/i.test(half) ? 12 : 0)
  const date = new Date(Date.UTC(year < 100 ? 2_000 + year : year, month - 1, day, hour, Number(minutes)))
  if (date.getUTCMonth() !== month - 1 || date.getUTCHours() !== hour) return Number.NaN
  return date.getTime() + msOf(0, 0, seconds) + (sign === '-' ? 1 : -1) * msOf(offset[0], offset[1])
}

/** The milliseconds of `1:30:00` or `2 days 01:30:00`. */
export function readClock(cell: string): number | undefined {
  const [, days = 0, hours, minutes, seconds] = CLOCK.exec(cell) ?? []
  return hours === undefined ? undefined : msOf(24 * Number(days) + Number(hours), minutes, seconds)
}

function msOf(hours: string | number = 0, minutes: string | number = 0, seconds = '0'): number {
  return 60_000 * (60 * Number(hours) + Number(minutes)) + 1_000 * Number(seconds.replace(',', '.'))
}

/** The order in which all of the dates exist. Undefined if both orders fit, and give different intervals between the dates. */
export function orderOf(dates: readonly string[]): DateOrder | undefined {
  const shifts = new Set<number>()
  for (const date of dates) {
    const [dayFirst, monthFirst] = [readDate(date, 'day first'), readDate(date, 'month first')]
    if (Number.isNaN(monthFirst)) return 'day first'
    if (Number.isNaN(dayFirst)) return 'month first'
    shifts.add(Math.round(dayFirst - monthFirst))
  }
  return shifts.size > 1 ? undefined : 'day first'
}
