// An object of `Intl` (intl.js) holds only a key: its locales and options as JSON. The host keeps
// the real formatter under that key (../../web/intl.ts). This file makes keys and operands, and
// asks the host. `Intl.Locale` is here too, because a key may be made of one.
import { collate, host, needLocales } from '../host.js'

/** @typedef {Record<string, unknown>} Options */

/**
 * The options that any formatter knows. Only these go into a key, so that equal formatters share
 * one.
 */
const OPTIONS = new Set(
  `localeMatcher calendar numberingSystem timeZone hour12 hourCycle formatMatcher dateStyle timeStyle weekday era year month day dayPeriod
  hour minute second fractionalSecondDigits timeZoneName style currency currencyDisplay currencySign unit unitDisplay notation compactDisplay
  useGrouping signDisplay minimumIntegerDigits minimumFractionDigits maximumFractionDigits minimumSignificantDigits maximumSignificantDigits
  roundingPriority roundingIncrement roundingMode trailingZeroDisplay usage collation numeric caseFirst sensitivity ignorePunctuation type
  fallback languageDisplay granularity language script region variants firstDayOfWeek fractionalDigits`.split(
    /\s+/
  )
)
/** The units of a duration. Each is also an option of `Intl.DurationFormat`. */
export const UNITS =
  'years months weeks days hours minutes seconds milliseconds microseconds nanoseconds'.split(' ')
for (const unit of UNITS) OPTIONS.add(unit).add(unit + 'Display')

/** The host has a lower limit. This one keeps a huge text from being copied first. */
const LONGEST = 4096

/**
 * Adds members that are not enumerable, as those of built-ins are.
 * @type {(object: object, members: object) => object}
 */
export const hide = (object, members) => {
  for (const name of Reflect.ownKeys(members))
    Object.defineProperty(object, name, {
      ...Object.getOwnPropertyDescriptor(members, name),
      enumerable: false
    })
  return object
}

/**
 * Sets the name that `Object.prototype.toString` shows.
 * @param {object} object
 * @param {string} value
 */
export const tagged = (object, value) =>
  Object.defineProperty(object, Symbol.toStringTag, { value, configurable: true })

// ── operands: each function converts an argument to a value that can be copied to the host ──

/**
 * Text of any length.
 * @param {unknown} value
 */
export const text = (value) => `${value}`.toWellFormed()

/**
 * The text of a locale or an option, whose length is limited.
 * @param {unknown} value
 */
export const short = (value) => {
  const found = `${value}`
  if (found.length <= LONGEST) return found.toWellFormed()
  throw new RangeError(
    'a locale or an option of Intl has ' + found.length + ' characters, which is too long'
  )
}

/**
 * NaN, the infinities and -0 cannot be copied to the host, which reads them from text
 * instead.
 * @param {unknown} value
 */
export const number = (value) => {
  const found = +(/** @type {number} */ (value))
  // `found - found` is 0 only for a finite number.
  return found - found !== 0 ? `${found}` : Object.is(found, -0) ? '-0' : found
}

/**
 * A number to format. Text and BigInts stay text, which keeps all their digits.
 * @param {unknown} value
 */
export const decimal = (value) =>
  typeof value === 'string' || typeof value === 'bigint' ? short(value) : number(value)

/**
 * A time to format, in milliseconds. Default: now.
 * @param {unknown} value
 */
export const instant = (value) => (value === undefined ? Date.now() : number(value))

// ── keys ──

/**
 * The argument `locales` as a list of tags.
 * @param {unknown} locales
 * @returns {string[]}
 */
export const localesOf = (locales) => {
  if (locales === undefined) return []
  if (typeof locales === 'string' || locales instanceof Locale) return [short(locales)]
  return Array.from(Array.prototype.slice.call(locales, 0, LONGEST), (locale) => {
    if (typeof locale === 'string' || Object(locale) === locale) return short(locale)
    throw new TypeError('a locale must be a string or an Intl.Locale')
  })
}

/**
 * The known options, with values that JSON can hold.
 * @param {Options} [options]
 */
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

/** The key of a formatter without locales and options. */
export const DEFAULT_KEY = '[[],{}]'

/**
 * @param {unknown} [locales]
 * @param {Options} [options]
 * @returns {string}
 */
export const keyOf = (locales, options) =>
  locales === undefined && options === undefined
    ? DEFAULT_KEY
    : JSON.stringify([localesOf(locales), optionsOf(options)])

// ── asking the host ──

/**
 * Calls a method of the host's formatter of this kind, such as `NumberFormat`, and throws its
 * errors here.
 * @type {<Result>(kind: string, key: string, method: string, ...operands: unknown[]) => Result}
 */
export const ask = (kind, key, method, ...operands) => {
  needLocales(method !== 'check')
  const { value, error, message } = host('intl', kind, key, method, operands)
  if (error === undefined) return /** @type {never} */ (value)
  throw error === 'TypeError' ? new TypeError(message) : new RangeError(message)
}

/**
 * Compares two strings with the collator of this key. `collate` is tried first, because it reads
 * the strings in the heap without copying them. If it returns undefined, the slower `ask` is used.
 * @param {string} key
 * @param {unknown} a
 * @param {unknown} b
 * @returns {number}
 */
export const compare = (key, a, b) =>
  collate(key, a, b) ?? ask('Collator', key, 'compare', text(a), text(b))

/**
 * `Intl.Locale`. Its getters read parts that the host has parsed once, and methods such as
 * `getWeekInfo` ask the host each time.
 */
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
  /**
   * @param {unknown} tag
   * @param {Options} [options]
   */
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
