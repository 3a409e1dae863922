// Makes the methods of built-ins, such as `toLocaleString` and `localeCompare`, follow a locale. A
// merge cannot use Intl, so in a merge these methods behave as the interpreter's own. That way a
// merge can still sort with `localeCompare`.
/** @import { Options } from './intl-keys.js' */
import { collate, isPure } from '../host.js'
import {
  ask,
  compare,
  DEFAULT_KEY,
  decimal,
  hide,
  keyOf,
  localesOf,
  optionsOf,
  text
} from './intl-keys.js'

/**
 * Replaces a built-in method by `format`. Merges and validations still get the original.
 * @type {<Self extends object>(prototype: Self, name: string, format: (self: Self, locales:
 *   unknown, options?: Options) => unknown) => void}
 */
const follow = (prototype, name, format) => {
  const plain = /** @type {Function} */ (Reflect.get(prototype, name))
  hide(prototype, {
    /**
     * @this {typeof prototype}
     * @param {unknown} locales
     * @param {Options} [options]
     */
    [name](locales, options) {
      return isPure() ? plain.call(this, locales, options) : format(this, locales, options)
    }
  })
}

for (const { prototype } of /** @type {{ prototype: { valueOf(): unknown } }[]} */ ([
  Number,
  BigInt
]))
  follow(prototype, 'toLocaleString', (self, locales, options) =>
    ask('NumberFormat', keyOf(locales, options), 'format', decimal(prototype.valueOf.call(self)))
  )

const DATE = { year: 'numeric', month: 'numeric', day: 'numeric' }
const TIME = { hour: 'numeric', minute: 'numeric', second: 'numeric' }
const OF_DATE = ['dateStyle', 'weekday', ...Object.keys(DATE)]
const OF_TIME = ['timeStyle', 'dayPeriod', 'fractionalSecondDigits', ...Object.keys(TIME)]
// For each method of Date: its name, its default options, the options of which any one replaces
// these defaults, and the option that it refuses.
for (const [
  name,
  defaults,
  fields,
  refused
] of /** @type {[string, Options, string[], string?][]} */ ([
  ['toLocaleString', { ...DATE, ...TIME }, [...OF_DATE, ...OF_TIME]],
  ['toLocaleDateString', DATE, OF_DATE, 'timeStyle'],
  ['toLocaleTimeString', TIME, OF_TIME, 'dateStyle']
]))
  follow(Date.prototype, name, (self, locales, options) => {
    const time = Date.prototype.getTime.call(self)
    if (Number.isNaN(time)) return 'Invalid Date'
    const given = optionsOf(options)
    if (/** @type {string} */ (refused) in given)
      throw new TypeError(name + '() takes no ' + refused)
    if (!fields.some((field) => field in given)) Object.assign(given, defaults)
    return ask('DateTimeFormat', JSON.stringify([localesOf(locales), given]), 'format', time)
  })

for (const { prototype } of [Array, Object.getPrototypeOf(Uint8Array)])
  follow(prototype, 'toLocaleString', (self, locales, options) =>
    Array.from(/** @type {number[]} */ (self), (value) =>
      value?.toLocaleString(/** @type {string} */ (locales), options)
    ).join()
  )

for (const [name, usual] of /** @type {const} */ ([
  ['toLocaleLowerCase', 'toLowerCase'],
  ['toLocaleUpperCase', 'toUpperCase']
]))
  follow(String.prototype, name, (self, locales) =>
    locales === undefined ? `${self}`[usual]() : ask('Intl', keyOf(locales), name, text(self))
  )

const byCodePoints = String.prototype.localeCompare
hide(String.prototype, {
  // A sort calls this thousands of times, so the usual case comes first.
  /**
   * @this {string}
   * @param {string} other
   * @param {string} [locales]
   * @param {Options} [options]
   */
  localeCompare(other, locales, options) {
    const order =
      locales === undefined && options === undefined ? collate(DEFAULT_KEY, this, other) : undefined
    if (order !== undefined) return order
    return isPure()
      ? byCodePoints.call(this, other, locales, options)
      : compare(recentKey(locales, options), this, other)
  }
})

// A comparator passes the same locale and options each time, and comparing them is cheaper than
// writing their key.
/** @type {{ locales: unknown, names: string[], values: unknown[], key: string }} */
let recent = { locales: undefined, names: [], values: [], key: DEFAULT_KEY }

/**
 * @param {unknown} locales
 * @param {Options} [options]
 */
const recentKey = (locales, options) => {
  let count = 0
  // A list of locales may have been changed since the last call, so it never counts as the same.
  let isSame = locales === recent.locales && typeof locales !== 'object' && options !== null
  for (const name in options)
    isSame &&= name === recent.names[count] && options[name] === recent.values[count++]
  if (isSame && count === recent.names.length) return recent.key
  const given = optionsOf(options)
  recent = {
    locales,
    names: Object.keys(given),
    values: Object.values(given),
    key: keyOf(locales, given)
  }
  return recent.key
}
