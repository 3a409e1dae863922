// An object of `Intl` (intl.js) holds only a key: its locales and options as JSON. The host keeps the real formatter under that key
// (../../web/intl.ts). This file makes keys and operands, and asks the host. `Intl.Locale` is here too, because a key may be made of one.
import { collate, host, needLocales } from '../host.js'

/** @typedef {Record<string, unknown>} Options */

const OPTIONS = new Set(
  `localeMatcher calendar numberingSystem timeZone hour12 hourCycle formatMatcher dateStyle timeStyle weekday era year month day dayPeriod
  hour minute second fractionalSecondDigits timeZoneName style currency currencyDisplay currencySign unit unitDisplay notation compactDisplay
  useGrouping signDisplay minimumIntegerDigits minimumFractionDigits maximumFractionDigits minimumSignificantDigits maximumSignificantDigits
  roundingPriority roundingIncrement roundingMode trailingZeroDisplay usage collation numeric caseFirst sensitivity ignorePunctuation type
  fallback languageDisplay granularity language script region variants firstDayOfWeek fractionalDigits`.split(
    /\s+/
  )
)
export const UNITS =
  'years months weeks days hours minutes seconds milliseconds microseconds nanoseconds'.split(' ')
for (const unit of UNITS) OPTIONS.add(unit).add(unit + 'Display')

/** The host has a lower limit. This one keeps a huge text from being copied first. */
const LONGEST = 4096

/** @type {(object: object, members: object) => object} */
export const hide = (object, members) => {
  for (const name of Reflect.ownKeys(members))
    Object.defineProperty(object, name, {
      ...Object.getOwnPropertyDescriptor(members, name),
      enumerable: false
    })
  return object
}

/** @param {object} object @param {string} value */
export const tagged = (object, value) =>
  Object.defineProperty(object, Symbol.toStringTag, { value, configurable: true })

/** @param {unknown} value */
export const text = (value) => `${value}`.toWellFormed()

/** @param {unknown} value */
export const short = (value) => {
  const found = `${value}`
  if (found.length <= LONGEST) return found.toWellFormed()
  throw new RangeError('a locale or an option of Intl has ' + found.length + ' characters, which is too long')
}
/** NaN, the infinities and -0 cannot be copied to the host, which reads them from text instead. @param {unknown} value */
export const number = (value) => {
  const found = +(/** @type {number} */ (value))
  return found - found !== 0 ? `${found}` : Object.is(found, -0) ? '-0' : found
}

/** @param {unknown} value */
export const decimal = (value) =>
  typeof value === 'string' || typeof value === 'bigint' ? short(value) : number(value)

/** @param {unknown} value */
export const instant = (value) => (value === undefined ? Date.now() : number(value))

/** @param {unknown} locales @returns {string[]} */
export const localesOf = (locales) => {
  if (locales === undefined) return []
  if (typeof locales === 'string' || locales instanceof Locale) return [short(locales)]
  return Array.from(Array.prototype.slice.call(locales, 0, LONGEST), (locale) => {
    if (typeof locale === 'string' || Object(locale) === locale) return short(locale)
    throw new TypeError('a locale must be a string or an Intl.Locale')
  })
}

/** @param {Options} [options] */
export const optionsOf = (options) => {
  if (options === null) throw new TypeError('the options of Intl must be an object')
  /** @type {Options} */
  const found = {}
  for (const name in options) {
    const value = OPTIONS.has(name) ? options[name] : undefined
    if (value === undefined) continue
    found[name] =
      value === null || typeof value === 'boolean' || Number.isFinite(value) ? value : short(value)
  }
  return found
}
export const DEFAULT_KEY = '[[],{}]'

/** @param {unknown} [locales] @param {Options} [options] @returns {string} */
export const keyOf = (locales, options) =>
  locales === undefined && options === undefined
    ? DEFAULT_KEY
    : JSON.stringify([localesOf(locales), optionsOf(options)])

/** @type {<Result>(kind: string, key: string, method: string, ...operands: unknown[]) => Result} */
export const ask = (kind, key, method, ...operands) => {
  needLocales(method !== 'check')
  const { value, error, message } = host('intl', kind, key, method, operands)
  if (error === undefined) return /** @type {never} */ (value)
  throw error === 'TypeError' ? new TypeError(message) : new RangeError(message)
}

/**
 * `collate` is fast, because it reads the strings where they are. It gives undefined where it does not apply.
 * @param {string} key @param {unknown} a @param {unknown} b @returns {number}
 */
export const compare = (key, a, b) => collate(key, a, b) ?? ask('Collator', key, 'compare', text(a), text(b))

export class Locale {
  /** @type {string} */
  #key
  /** @type {Record<string, string> | undefined} */
  #parts
  static {
    tagged(Locale.prototype, 'Intl.Locale')
    for (const name of 'baseName language script region calendar caseFirst collation hourCycle numberingSystem numeric'.split(
      ' '
    ))
      hide(Locale.prototype, {
        get [name]() {
          return /** @type {Locale} */ (this).#read()[name]
        }
      })
    for (const name of 'Calendars Collations HourCycles NumberingSystems TextInfo TimeZones WeekInfo'.split(
      ' '
    ))
      hide(Locale.prototype, {
        ['get' + name]() {
          return ask('Locale', /** @type {Locale} */ (this).#key, 'info', name)
        }
      })
  }
  /** @param {unknown} tag @param {Options} [options] */
  constructor(tag, options) {
    this.#key = keyOf([tag], options)
    ask('Locale', this.#key, 'check')
  }
  /** @returns {Record<string, string>} */
  #read() {
    this.#parts ??= ask('Locale', this.#key, 'parts')
    return /** @type {Record<string, string>} */ (this.#parts)
  }
  maximize() {
    return new Locale(this.#read().maximized)
  }
  minimize() {
    return new Locale(this.#read().minimized)
  }
  toString() {
    return this.#read().tag
  }
}
