// Durations as people write them, such as `90s` or `8 hours`.
import { ModelError } from '../errors.ts'
import { TTL_MS } from '../settings/limits.ts'
import { trimPasted } from './text.ts'

/** The length of each unit in milliseconds, and its names in lower case. */
const UNITS = [
  { ms: 1, names: ['ms', 'msec', 'msecs', 'millisecond', 'milliseconds'] },
  { ms: 1_000, names: ['s', 'sec', 'secs', 'second', 'seconds'] },
  { ms: 60_000, names: ['m', 'min', 'mins', 'minute', 'minutes'] },
  { ms: 3_600_000, names: ['h', 'hr', 'hrs', 'hour', 'hours'] },
  { ms: 86_400_000, names: ['d', 'day', 'days'] },
  { ms: 604_800_000, names: ['w', 'wk', 'wks', 'week', 'weeks'] }
]

const DURATION_CHARACTERS = 100

/**
 * Reads a duration such as `500ms`, `90s`, `1h30m`, `8 hours` or `2w`. Returns milliseconds.
 * @throws ModelError DURATION_INVALID for anything else, and for less than 1 ms or more than ten
 *   years
 */
export function parseDuration(text: string): number {
  const typed = text.length > DURATION_CHARACTERS ? '' : trimPasted(text)
  let ms = 0
  let read = 0
  // `1,5h` is one and a half hours. `1,500ms` is refused, because it could be 1.5 or 1500.
  for (const part of typed.matchAll(
    /(\d{1,15}(?:\.\d{1,3}|,\d{1,2})?)\s*([a-z]+)(?:,?\s+and\s+|[\s,]*)/giy
  )) {
    const [whole, count = '', unit = ''] = part
    const unitMs = UNITS.find(({ names }) => names.includes(unit.toLowerCase()))?.ms
    // A capital M could also mean months.
    if (unitMs === undefined || unit === 'M') break
    ms += Number(count.replace(',', '.')) * unitMs
    read += whole.length
  }
  if (read === 0 || read < typed.length)
    throw invalid(`${JSON.stringify(text.slice(0, 40))} is not a duration; ${adviceFor(typed)}`)
  return checkDuration(Math.round(ms))
}

function adviceFor(typed: string): string {
  if (/^[\d.]+$/.test(typed)) return `it has no unit: write ${typed}s or ${typed}m`
  if (/\d\s*(?:M\b|mo|y)/.test(typed))
    return 'months and years have no fixed length: count days, such as 30d (minutes are m)'
  return 'write 500ms, 90s, 15m, 8h, 1h30m, 30d or 2w'
}

/** Checks a duration in milliseconds against the same bounds. */
export function checkDuration(ms: number): number {
  if (Number.isInteger(ms) && ms >= 1 && ms <= TTL_MS) return ms
  throw invalid(`a duration of ${ms} ms; a whole number from 1 to ${TTL_MS} is allowed`)
}

/** A duration that is given as text or in milliseconds. @throws ModelError DURATION_INVALID */
export function durationMs(duration: string | number): number {
  return typeof duration === 'string' ? parseDuration(duration) : checkDuration(duration)
}

/** `2 s`, `3 min`, `5 h` or `4 days`, rounded. */
export function showDuration(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`
  return ms < 172_800_000
    ? `${Math.round(ms / 3_600_000)} h`
    : `${Math.round(ms / 86_400_000)} days`
}

function invalid(message: string): ModelError {
  return new ModelError('DURATION_INVALID', message)
}
