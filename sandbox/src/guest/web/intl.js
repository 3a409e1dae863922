// `Intl` for code in the sandbox. Its formatters hold only a key, their locales and options as
// JSON. `ask` forwards each call to a real formatter on the host (../../web/intl.ts). `text`,
// `short`, `number`, `decimal` and `instant` convert arguments for that, and `hide` adds members
// that are not enumerable.
/** @import { Options } from './intl-keys.js' */
import './intl-methods.js'
import {
  ask,
  compare,
  DEFAULT_KEY,
  decimal,
  hide,
  instant,
  keyOf,
  Locale,
  number,
  short,
  tagged,
  text,
  UNITS
} from './intl-keys.js'

/** @typedef {Record<string, (key: string, first: unknown, second: unknown) => unknown>} Methods */

const namespace = tagged({}, 'Intl')

/**
 * Defines a constructor of `Intl`, such as `Intl.NumberFormat`. `kind` is its name.
 * @param {string} kind
 * @param {Methods} methods functions that take the object's key first
 * @param {string} [bound] the name of the method that is a getter of a bound function. Such
 *   constructors also work without `new`
 */
const service = (kind, methods, bound) => {
  /** @type {WeakMap<object, { key: string, bound: Function | undefined }>} */
  const slots = new WeakMap()
  /** @param {object} self */
  const slotOf = (self) => {
    const slot = slots.get(self)
    if (slot === undefined) throw new TypeError('this is not an Intl.' + kind)
    return slot
  }
  /**
   * @this {object}
   * @param {unknown} locales
   * @param {Options} [options]
   * @returns {object}
   */
  const Service = function (locales, options) {
    if (new.target === undefined && bound !== undefined)
      return new /** @type {new (...given: unknown[]) => object} */ (
        /** @type {unknown} */ (Service)
      )(locales, options)
    if (new.target === undefined) throw new TypeError('Intl.' + kind + ' must be called with new')
    const key = keyOf(locales, options)
    ask(kind, key, 'check')
    slots.set(this, { key, bound: undefined })
    return this
  }
  Object.defineProperty(Service, 'name', { value: kind })
  hide(Service, {
    /** @param {unknown} locales */
    supportedLocalesOf: (locales) => ask('Intl', keyOf(locales), 'supportedLocalesOf', kind)
  })
  tagged(Service.prototype, 'Intl.' + kind)
  /** @type {Methods} */
  const all = { ...methods, resolvedOptions: (key) => ask(kind, key, 'resolvedOptions') }
  for (const [name, method] of Object.entries(all)) {
    const ordinary = {
      /**
       * @param {unknown} first
       * @param {unknown} second
       */
      [name](first, second) {
        return method(slotOf(this).key, first, second)
      }
    }
    const getter = {
      get [name]() {
        const slot = slotOf(this)
        slot.bound ??= method.bind(undefined, slot.key)
        return slot.bound
      }
    }
    hide(Service.prototype, name === bound ? getter : ordinary)
  }
  hide(namespace, { [kind]: Service })
}

/**
 * Two methods of a formatter, such as `format` and `formatToParts`. `convert` turns their arguments
 * into operands for the host.
 * @type {(kind: string, name: string, convert: (first: unknown, second: unknown) => unknown[]) =>
 *   Methods}
 */
const formats = (kind, name, convert) => ({
  [name]: (key, first, second) => ask(kind, key, name, ...convert(first, second)),
  [name + 'ToParts']: (key, first, second) =>
    ask(kind, key, name + 'ToParts', ...convert(first, second))
})

/** @type {(convert: (value: unknown) => unknown) => (start: unknown, end: unknown) => unknown[]} */
const range = (convert) => (start, end) => {
  if (start === undefined || end === undefined)
    throw new TypeError('a range needs a start and an end')
  return [convert(start), convert(end)]
}

/** @param {unknown} value */
const item = (value) => {
  if (typeof value !== 'string') throw new TypeError('a list must consist of strings')
  return text(value)
}

/** @param {Options} value */
const duration = (value) => {
  if (Object(value) !== value)
    throw new TypeError('a duration must be an object, such as { hours: 2 }')
  return Object.fromEntries(
    UNITS.flatMap((unit) => (value[unit] === undefined ? [] : [[unit, number(value[unit])]]))
  )
}

/**
 * @param {string} key
 * @param {unknown} value
 */
const segment = (key, value) => {
  const input = `${value}`
  /** @type {{ starts: number[], words: boolean[] }} */
  const { starts, words } = ask('Segmenter', key, 'segment', text(input))
  /** @param {number} place */
  const at = (place) => {
    /** @type {{ segment: string, index: number, input: string, isWordLike?: boolean }} */
    const found = {
      segment: input.slice(starts[place], starts[place + 1]),
      index: starts[place],
      input
    }
    if (words.length > 0) found.isWordLike = words[place]
    return found
  }
  return {
    /** @param {number} position */
    containing(position) {
      const index = Math.trunc(position) || 0
      if (index < 0 || index >= input.length) return undefined
      let [low, high] = [0, starts.length]
      while (high - low > 1) {
        const middle = (low + high) >> 1
        if (starts[middle] <= index) low = middle
        else high = middle
      }
      return at(low)
    },
    *[Symbol.iterator]() {
      for (let place = 0; place < starts.length; place++) yield at(place)
    }
  }
}

service('Collator', { compare }, 'compare')
service(
  'DateTimeFormat',
  {
    ...formats('DateTimeFormat', 'format', (date) => [instant(date)]),
    ...formats('DateTimeFormat', 'formatRange', range(number))
  },
  'format'
)
service(
  'NumberFormat',
  {
    ...formats('NumberFormat', 'format', (value) => [decimal(value)]),
    ...formats('NumberFormat', 'formatRange', range(decimal))
  },
  'format'
)
service('PluralRules', {
  select: (key, value) => ask('PluralRules', key, 'select', number(value)),
  selectRange: (key, start, end) =>
    ask('PluralRules', key, 'selectRange', ...range(number)(start, end))
})
service(
  'RelativeTimeFormat',
  formats('RelativeTimeFormat', 'format', (value, unit) => [number(value), short(unit)])
)
service(
  'ListFormat',
  formats('ListFormat', 'format', (list = []) => [
    [.../** @type {Iterable<unknown>} */ (list)].map(item)
  ])
)
service(
  'DurationFormat',
  formats('DurationFormat', 'format', (value) => [duration(/** @type {Options} */ (value))])
)
service('DisplayNames', { of: (key, code) => ask('DisplayNames', key, 'of', short(code)) })
service('Segmenter', { segment })

hide(namespace, {
  Locale,
  /** @param {unknown} locales */
  getCanonicalLocales: (locales) => ask('Intl', keyOf(locales), 'getCanonicalLocales'),
  /** @param {unknown} name */
  supportedValuesOf: (name) => ask('Intl', DEFAULT_KEY, 'supportedValuesOf', short(name))
})

export default { Intl: namespace }
