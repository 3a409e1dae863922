// Guards the methods that depend on a locale, such as `toLocaleString`. Without `Intl`, the
// interpreter's own methods ignore their locales and options, and give roughly English, in UTC. The
// guards refuse any other locale, so that no result is silently wrong.
import {
  apply,
  define,
  Failure,
  getPrototypeOf,
  isArray,
  NativeString,
  ownKeys,
  slice
} from './built-ins.js'
import { impure, loading, pure } from './event.js'

/** @typedef {(name: string, locales: unknown, options?: { timeZone?: unknown }) => void} Check */

/** Whether the module has used `Intl` while it loaded. */
export let hasReadLocales = false

/**
 * Called before each use of `Intl`, and throws in merges and validations. Locale data differs
 * between versions of Node.js, so replicas could disagree.
 * @param {boolean} isReading false if a formatter is only being created
 */
export const needLocales = (isReading) => {
  if (loading) hasReadLocales ||= isReading
  else if (pure) impure('Intl')
}

/**
 * Throws unless the method `name` is called for English, with no option but the time zone UTC.
 * @type {Check}
 */
const checkLocale = (name, locales, options) => {
  const locale = isArray(locales) ? locales[0] : locales
  const names = options === undefined ? [] : ownKeys(options)
  const isPlain =
    names.length === 0 ||
    (names.length === 1 && /** @type {{ timeZone?: unknown }} */ (options).timeZone === 'UTC')
  if (
    !isPlain ||
    !(locale === undefined || locale === 'en' || locale === 'en-US' || locale === 'default')
  )
    throw new Failure(
      name +
        '() cannot follow a locale or options, because merges, validators and code that was stored as plain text have no Intl'
    )
}

/**
 * Refuses the four languages with their own rules for letter case. All others convert case
 * alike.
 * @type {Check}
 */
const checkCase = (name, locales) => {
  const language = apply(slice, NativeString(locales) + '-', [0, 3])
  if (language === 'tr-' || language === 'az-' || language === 'lt-' || language === 'el-')
    checkLocale(name, locales)
}

/**
 * Replaces a method by one that calls `check` first.
 * @type {<Name extends string>(prototype: Record<Name, () => string>, name: Name, check: Check) =>
 *   void}
 */
const guard = (prototype, name, check) => {
  const native = prototype[name]
  define(
    prototype,
    name,
    /**
     * @this {unknown}
     * @param {unknown} locales
     * @param {object} [options]
     */
    function (locales, options) {
      check(name, locales, options)
      return apply(native, this, [])
    },
    false,
    true
  )
}

export const guardFormats = () => {
  const types = [Number, BigInt, Date, Array, getPrototypeOf(Uint8Array)]
  for (let index = 0; index < types.length; index++)
    guard(types[index].prototype, 'toLocaleString', checkLocale)
  guard(Date.prototype, 'toLocaleDateString', checkLocale)
  guard(Date.prototype, 'toLocaleTimeString', checkLocale)
  guard(String.prototype, 'toLocaleLowerCase', checkCase)
  guard(String.prototype, 'toLocaleUpperCase', checkCase)
}

export const guardComparison = () => {
  const native = String.prototype.localeCompare
  define(
    String.prototype,
    'localeCompare',
    /**
     * @this {unknown}
     * @param {unknown} other
     * @param {unknown} locales
     * @param {object} [options]
     */
    function (other, locales, options) {
      if (options !== undefined || locales !== 'en') checkLocale('localeCompare', locales, options)
      return apply(native, this, [other])
    },
    false,
    true
  )
}
