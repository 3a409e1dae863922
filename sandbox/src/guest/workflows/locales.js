// Makes `toLocaleString` and `localeCompare` give English in a workflow, as they do in a class. The
// interpreter's own only come close.
//
// Other locales and options throw. The data of other locales changes between versions of Node.js,
// and a replay may run on any node. This is a script of its own, for workflows that mention these
// methods (../../web/globals.ts).
import { hide } from '../web/intl-keys.js'
import '../web/intl-methods.js'

const ENGLISH = [undefined, 'en', 'en-US', 'default']

/** @type {(name: string, locales: unknown, options: unknown) => void} */
const needEnglish = (name, locales, options = {}) => {
  const isPlain = Object.entries(Object(options)).every(
    ([key, value]) => key === 'timeZone' && value === 'UTC'
  )
  if (isPlain && ENGLISH.some((known) => known === (Array.isArray(locales) ? locales[0] : locales)))
    return
  const message = `${name}() has only English in UTC in a workflow, and no options; call a method of an instance that uses it`
  throw Object.assign(new TypeError(message), { code: 'ARGUMENT_INVALID' })
}

for (const [prototype, name] of /** @type {[object, string][]} */ ([
  [Number.prototype, 'toLocaleString'],
  [BigInt.prototype, 'toLocaleString'],
  [Date.prototype, 'toLocaleString'],
  [Date.prototype, 'toLocaleDateString'],
  [Date.prototype, 'toLocaleTimeString']
])) {
  const format = Reflect.get(prototype, name)
  hide(prototype, {
    /**
     * @param {unknown} locales
     * @param {unknown} options
     */
    [name](locales, options) {
      needEnglish(name, locales, options)
      // Versions of Node.js differ in the space before AM and PM.
      return format.call(this).replaceAll('\u202f', ' ')
    }
  })
}

const compareInEnglish = String.prototype.localeCompare
hide(String.prototype, {
  /**
   * @this {string}
   * @param {string} other
   * @param {unknown} locales
   * @param {unknown} options
   */
  localeCompare(other, locales, options) {
    if (locales !== undefined || options !== undefined)
      needEnglish('localeCompare', locales, options)
    return compareInEnglish.call(this, other)
  }
})

export default {}
