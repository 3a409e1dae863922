// Reads the header of a data file (table.ts), for round trips and traces alike: which columns have a name, and the unit of their numbers.

/** Cell values with which people and programs say that there is no value. */
export const MISSING = /^(?:|[-–—?]|-1(?:[.,]0*)?|na[nt]|<na>|#?n\/?a|\\N|null|none|\+?inf(?:inity)?|∞)$/i

/** A spreadsheet saves `true` in its own language. */
export const YES =
  /^(?:t|true|y|yes|1(?:[.,]0+)?|wahr|vrai|verdadero|verdadeiro|vero|waar|sant|prawda|истина)$/i

/** Patterns for the names of units, with their milliseconds. */
type Units = Readonly<Record<string, number>>

/** For round trips, where `min` is a minimum. */
export const SHORT_UNITS: Units = {
  'ns|nanos|nanoseconds': 1e-6,
  '[uμ]s|usecs?|micros|microseconds': 0.001,
  'ms|msecs?|millis|milliseconds': 1,
  's|secs?|seconds': 1_000
}
export const ALL_UNITS: Units = {
  ...SHORT_UNITS,
  'm|mins?|minutes?': 60_000,
  'h|hrs?|hours?': 3_600_000,
  'd|days?': 86_400_000,
  'weeks?': 604_800_000
}

/** In a title, a unit follows these: `Times (s)`, `in seconds`, `rtt_s`; but not `host(s)`, `every 5 seconds` or `in 1990s`. */
const BEFORE_UNIT =
  '(?:(?<!\\p{L})(?:[([]|in +|units?\\W+)|(?:rtts?|trips?|latenc(?:y|ies)|delays?|times?)[\\s_([/,:]+)'

/** The first word of a name such as `startMs` or `isUp`, which is no longer set apart once the header is in a single letter case. */
const JOINED_WORDS =
  /^(?:start|end|duration)(?=(?:ms|secs?|seconds|mins?|minutes|hours|days)$)|^is(?=(?:up|open|censored)$)/i

/** `firstSeen_ms` and `First seen (ms)` both become `first seen ms`. */
export function wordsOf(name: string): string {
  const parted = withoutCamelCase(name).replace(JOINED_WORDS, '$& ')
  return (parted.match(/[\p{L}\d]+/gu) ?? []).join(' ').toLowerCase()
}

function withoutCamelCase(text: string): string {
  return text.replace(/(?<=[a-z])(?=[A-Z])/g, ' ')
}

/** The numbers of the columns that have a name. pandas writes its index into a column without one. */
export function namedColumns(header: readonly string[]): number[] {
  return [...header.keys()].filter((at) => !/^(?:|Unnamed: [\d.]+)$/.test(header[at] as string))
}

/**
 * The milliseconds of a bare 1 in a column. The unit ends the column's name or opens its brackets, or else the titles name it.
 * @throws RangeError
 */
export function unitOf(
  column: string,
  titles: readonly string[],
  units: Units,
  path: string
): number | undefined {
  const msOf = (name = '') =>
    Object.entries(units).find(([names]) => new RegExp(`^(?:${names})$`, 'i').test(name))?.[1]
  const own = msOf(wordsOf(column).split(' ').at(-1)) ?? msOf(/[([](\p{Ll}+)[ ,]/u.exec(column)?.[1])
  if (own !== undefined) return own
  const pattern = new RegExp(`${BEFORE_UNIT}(${Object.keys(units).join('|')})(?![\\p{L}\\d])`, 'giu')
  const named = titles
    .flatMap((title) => [...withoutCamelCase(title).matchAll(pattern)].map(([, unit]) => unit as string))
    // `US` is the country, and `in week 3` is a date.
    .filter((unit) => !/^(?:US|[Hh]our|[Dd]ay|[Ww]eek)$/.test(unit))
    .map((unit) => unit.toLowerCase())
  if (new Set(named.map(msOf)).size > 1)
    throw new RangeError(`${path} names several units above its table (${named.join(', ')}): leave one`)
  return msOf(named[0])
}
