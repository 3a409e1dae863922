// Reads and filters HTTP header fields (RFC 9110). They stay as Node.js gives them in `rawHeaders`,
// so that order, letter case and repeated fields pass through the proxy unchanged.

/** Names and values, alternating. */
export type Fields = readonly string[]

const HOP_BY_HOP =
  /^(?:connection|keep-alive|proxy-(?:connection|authenticate|authentication-info|authorization)|te|trailer|transfer-encoding|upgrade)$/

/** All lines of a field as one list, or undefined. @param name in lower case */
export function field(fields: Fields, name: string): string | undefined {
  let value: string | undefined
  for (let at = 0; at < fields.length; at += 2)
    if (fields[at]!.length === name.length && fields[at]!.toLowerCase() === name)
      value = value === undefined ? fields[at + 1] : `${value}, ${fields[at + 1]}`
  return value
}

/** @param isKept gets each name in lower case */
export function only(fields: Fields, isKept: (name: string) => boolean): string[] {
  const kept: string[] = []
  for (let at = 0; at < fields.length; at += 2)
    if (isKept(fields[at]!.toLowerCase())) kept.push(fields[at]!, fields[at + 1]!)
  return kept
}

export function without(fields: Fields, names: RegExp): string[] {
  return only(fields, (name) => !names.test(name))
}

/**
 * The fields that a proxy passes on. `Connection` cannot remove `Content-Length`, because the next
 * hop would misread the body.
 */
export function endToEnd(fields: Fields): string[] {
  const named = tokens(field(fields, 'connection'))
  const kept = only(
    fields,
    (name) => !HOP_BY_HOP.test(name) && (name === 'content-length' || !named.includes(name))
  )
  if (field(kept, 'content-disposition') === undefined) return kept
  // Node.js garbles the bytes of a file's name, or refuses them, if the length comes first.
  return [...without(kept, /^content-length$/), ...only(kept, (name) => name === 'content-length')]
}

/** The members of a list, in lower case. */
export function tokens(list = ''): string[] {
  if (list === '') return []
  return list
    .toLowerCase()
    .split(',')
    .map((token) => token.trim())
    .filter((token) => token !== '')
}

/**
 * The directives of `Cache-Control` by their names in lower case. A comma between quotes separates
 * nothing, and the first of two counts.
 */
export function directives(list = ''): Map<string, string> {
  const found = new Map<string, string>()
  for (const member of list.match(/(?:[^,"]|"(?:[^"\\]|\\.?)*(?:"|$))+/g) ?? []) {
    const [name = '', ...argument] = member.trim().split('=')
    const key = name.trimEnd().toLowerCase()
    // A space before `=` voids the argument, but keeps the name: "max-age =5" is malformed, but
    // "private =x" still forbids.
    if (!found.has(key))
      found.set(key, name.length === key.length ? argument.join('=').replace(/^"(.*)"$/, '$1') : '')
  }
  return found
}

/** Seconds as milliseconds, or undefined if they are malformed. */
export function duration(seconds = ''): number | undefined {
  return /^\d+$/.test(seconds) ? 1_000 * Math.min(Number(seconds), 2 ** 31) : undefined
}

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')
const TIME = String.raw`(?<time>\d\d:\d\d:\d\d)`
const DATES = [
  String.raw`[a-z]{3}, (?<day>\d\d) (?<month>[a-z]{3}) (?<year>\d{4}) ${TIME} GMT`,
  String.raw`[a-z]{3,6}day, (?<day>\d\d)-(?<month>[a-z]{3})-(?<year>\d\d) ${TIME} GMT`,
  String.raw`[a-z]{3} (?<month>[a-z]{3}) (?<day>[ \d]\d) ${TIME} (?<year>\d{4})`
].map((form) => new RegExp(`^${form}$`, 'i'))

/**
 * The time of an HTTP-date, or undefined. `Date.parse` is not used, because it finds a date in "0"
 * and in almost any other text.
 */
export function dateOf(text = ''): number | undefined {
  const form = DATES.find((one) => one.test(text))
  const { day, month = '', year = '', time = '' } = form?.exec(text)?.groups ?? {}
  const monthIndex = MONTHS.indexOf(month.toLowerCase())
  if (monthIndex < 0) return undefined
  return Date.UTC(fullYear(year), monthIndex, Number(day), ...time.split(':').map(Number))
}

/** Two digits name the latest such year that is at most 50 years ahead. */
function fullYear(digits: string): number {
  if (digits.length === 4) return Number(digits)
  const latest = new Date().getUTCFullYear() + 50
  return latest - ((latest - Number(digits)) % 100)
}
