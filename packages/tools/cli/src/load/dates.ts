// Reads a date as spreadsheets write it. `Date.parse` would guess the order of day and month, the century and the time zone.

/** Which comes first in 01/02/2024. Undefined if the user has not said. */
export type DateOrder = 'day' | 'month' | undefined

const MONTHS = 'january february march april may june july august september october november december'.split(
  ' '
)

/** Three parts and the rest: `2024-01-31`, `31.1.2024`, `jan 31, 2024 2:30 pm`. It also captures the first separator. */
const DAY = /^([a-z]+|\d+)([-/. ])[ ]?([a-z]+|\d+)[-/., ] ?(\d+)(?:(?:t|,? )(.+))?$/
const TIME =
  /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?([ap])m)?(?: ?(?:z|utc|gmt|([-+]\d\d)(?::?(\d\d))?))?$/

const NO_DATE = 'is no date; format the column as one, such as 2024-01-31 or 2024-01-31 14:30'

/** The date, or why the cell has none. A time without a zone is in UTC. */
export function dateIn(cell: string, order: DateOrder): Date | string {
  const [, first = '', separator, second = '', third = '', time = '0:00'] =
    DAY.exec(cell.toLowerCase().replace(/\s+/g, ' ')) ?? []
  const [, hour, minute, seconds = '00', fraction = '', amOrPm, zone, zoneMinutes = '00'] =
    TIME.exec(time) ?? []
  if (first === '' || hour === undefined || (amOrPm && Number(hour) > 12)) return NO_DATE
  const isYearFirst = /^\d{4}$/.test(first)
  if (!isYearFirst && third.length !== 4) return 'needs a year of four digits'
  const [a, b] = [Number(first), Number(second)]
  const hasMonthName = Number.isNaN(a + b)
  // With dots the day is first. Otherwise the order of 1/2/2024 is unknown, unless a number above 12 reveals it.
  const isOrderUnknown = !isYearFirst && !hasMonthName && separator !== '.' && order === undefined
  if (isOrderUnknown && a !== b && Math.max(a, b) <= 12)
    return 'is ambiguous; use the type dmy-date or mdy-date'
  const isMonthFirst = hasMonthName ? Number.isNaN(a) : isOrderUnknown ? b > 12 : order === 'month'
  const [year, month, day] = isYearFirst
    ? [first, second, third]
    : isMonthFirst
      ? [third, first, second]
      : [third, second, first]
  const named = month.length < 3 ? 0 : MONTHS.findIndex((name) => name.startsWith(month)) + 1
  const two = (part: string | number): string => String(part).padStart(2, '0')
  const date = `${year}-${two(named || month)}-${two(day)}`
  const hours = amOrPm ? (Number(hour) % 12) + (amOrPm === 'p' ? 12 : 0) : hour
  const clock = `${two(hours)}:${minute}:${seconds}.${fraction.padEnd(3, '0').slice(0, 3)}`
  const found = new Date(`${date}T${clock}${zone ? `${zone}:${zoneMinutes}` : 'Z'}`)
  // JavaScript reads February 30 as a day in March.
  if (!Number.isNaN(+found) && new Date(date).getUTCDate() === Number(day)) return found
  return order === undefined || isYearFirst || hasMonthName ? NO_DATE : `is no date with the ${order} first`
}

/** The only order in which a cell such as 1/31/2024 is a date. Dots always mean that the day is first, so they tell nothing of other cells. */
export function orderOf(cell: string): DateOrder {
  const [, first, second] = /^(\d\d?)[-/ ]+(\d\d?)\b/.exec(cell) ?? []
  if (Number(first) > 12) return 'day'
  return Number(second) > 12 ? 'month' : undefined
}
