// Reads a date as spreadsheets, databases and pandas write it. `Date.parse` would use this machine's time zone, accept the 30th of February,
// and guess whether the day or the month comes first.
import { plainText } from './numbers.ts'

/** Which comes first in 01/02/2024. */
export type DateOrder = 'day' | 'month'

export interface WrittenDate {
  /** Whole milliseconds since 1970 for each order, or NaN if there is no such date. A leading year or a month's name makes both the same. */
  readonly ms: Readonly<Record<DateOrder, number>>
  /** The remaining fraction of a millisecond. */
  readonly fractionMs: number
  /** By convention, the day is first in 1.2.2024. */
  readonly hasDots: boolean
  /** A year of two digits is taken to be from 1970 to 2069. */
  readonly hasShortYear: boolean
}

/** The English names, and those of other languages that have the same abbreviation. Any beginning of three letters or more will do. */
const MONTHS = [
  'january januari janvier janeiro',
  'february februari febrero febbraio',
  'march mars marzo marts maret marca',
  'aprile',
  'mayo',
  'june junio junho',
  'july julio julho',
  'augustus augusti',
  'september septembre septiembre',
  'october octobre octubre octombrie',
  'november novembre noviembre novembro',
  'december decembre decembrie'
].map((names) => names.split(' '))

/** Three parts and the rest: `2024-01-31`, `31.1.2024`, `jan 31, 2024 2:30 pm`. It also captures the first separator. */
const DAY = /^([a-z]{3,}|\d{4}|\d\d?)([-/. ]) ?([a-z]{3,}|\d\d?)[-/., ] ?(\d{4}|\d\d?)(?:(?:t|,? )(.+))?$/
const TIME =
  /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?([ap])m)?(?: ?([-+])(\d\d):?(\d\d)?)?(?: ?(?:z|utc|gmt))?$/
const DAY_MS = 86_400_000

/** Undefined if the cell does not look like a date. A time without a zone is in UTC. */
export function parseDate(cell: string): WrittenDate | undefined {
  const text = plainText(cell).toLowerCase().replace(/\s+/g, ' ')
  const [, first, separator, second = '', third = '', clock = '0:00'] = DAY.exec(text) ?? []
  if (first === undefined) return undefined
  const time = parseTime(clock)
  if (time === undefined) return undefined
  const at = (year: string, month: string, day: string) => midnightOf(year, month, day) + time.ms
  const isYearFirst = /^\d{4}$/.test(first)
  const form = {
    fractionMs: time.fractionMs,
    hasDots: separator === '.',
    hasShortYear: !isYearFirst && third.length === 2
  }
  const unambiguous = (ms: number) => ({ ...form, ms: { day: ms, month: ms } })
  if (isYearFirst) return unambiguous(at(first, second, third))
  if (third.length === 1) return undefined
  if (monthNamed(first) !== undefined) return unambiguous(at(third, first, second))
  if (monthNamed(second) !== undefined) return unambiguous(at(third, second, first))
  if (/\D/.test(first + second)) return undefined
  return { ...form, ms: { day: at(third, second, first), month: at(third, first, second) } }
}

/** The only order in which a date such as 1/31/2024 exists. A date with dots tells nothing about the others in its column. */
export function onlyOrderOf({ ms, hasDots }: WrittenDate): DateOrder | undefined {
  if (hasDots || Number.isNaN(ms.day) === Number.isNaN(ms.month)) return undefined
  return Number.isNaN(ms.day) ? 'month' : 'day'
}

/** From 1 to 12. */
function monthNamed(word: string): number | undefined {
  const at = MONTHS.findIndex((names) => names.some((name) => name.startsWith(word)))
  return at < 0 ? undefined : at + 1
}

/** NaN if there is no such day. */
function midnightOf(year: string, month: string, day: string): number {
  const century = Number(year) < 70 ? '20' : '19'
  const monthIndex = (Number(month) || (monthNamed(month) ?? 0)) - 1
  const date = new Date(0)
  date.setUTCFullYear(Number(year.padStart(4, century)), monthIndex, Number(day))
  // JavaScript turns February 30 into a day in March.
  return date.getUTCMonth() === monthIndex && date.getUTCDate() === Number(day) ? date.getTime() : Number.NaN
}

/** `ms` counts from midnight in UTC, and is NaN if there is no such time. */
function parseTime(text: string): { readonly ms: number; readonly fractionMs: number } | undefined {
  const [, hour, minutes, seconds = '0', fraction = '', half, sign, zoneHours = '0', zoneMinutes = '0'] =
    TIME.exec(text) ?? []
  if (hour === undefined) return undefined
  const wholeSeconds = 3_600 * hourOfDay(Number(hour), half) + 60 * Number(minutes) + Number(seconds)
  const localMs = 1_000 * wholeSeconds + Number(fraction.padEnd(3, '0').slice(0, 3))
  const zoneMs = 60_000 * (60 * Number(zoneHours) + Number(zoneMinutes))
  // ISO 8601 allows 24:00, and a leap second.
  const isTime = localMs <= DAY_MS && Number(minutes) < 60 && Number(seconds) <= 60
  const isZone = zoneMs < DAY_MS && Number(zoneMinutes) < 60
  const utcMs = sign === '-' ? localMs + zoneMs : localMs - zoneMs
  return { ms: isTime && isZone ? utcMs : Number.NaN, fractionMs: Number(`0.${fraction.slice(3)}`) }
}

/** Some programs write 13:00 PM, which has only one meaning. @param half `a` or `p` */
function hourOfDay(hour: number, half: string | undefined): number {
  if (half === 'p') return hour < 12 ? hour + 12 : hour
  if (half === 'a') return hour <= 12 ? hour % 12 : Number.NaN
  return hour
}
