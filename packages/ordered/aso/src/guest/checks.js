// The functions that the generated checks of arguments call (../classes/arguments.ts and
// ../classes/conversions.ts), in classes and in workflows.
import { isRecord } from './state.js'

/**
 * Whether a value is an object other than an array, a Map, a Set or a Date.
 * @param {unknown} value
 * @returns {value is Record<string, unknown>}
 */
export const isTable = (value) =>
  isRecord(value) && !(value instanceof Map || value instanceof Set || value instanceof Date)

/** Converts JSON into declared types. A value that cannot be converted is returned unchanged. */
export const fromJson = {
  /**
   * Accepts milliseconds, or the ISO text of a day or of a time with its zone. The day of the month
   * is compared after parsing, because JavaScript would read February 30 as a day in March.
   * @param {string | number} value
   */
  Date(value) {
    const found =
      typeof value === 'string' &&
      /^(\d{4}-\d\d-(\d\d))(?:T[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d))?$/.exec(value)
    const isTime = found ? new Date(found[1]).getUTCDate() === +found[2] : typeof value === 'number'
    return isTime && !Number.isNaN(+new Date(value)) ? new Date(value) : value
  },
  /** @param {unknown} value */
  Set: (value) => (Array.isArray(value) ? new Set(value) : value),
  /** @param {unknown} value */
  Map: (value) =>
    Array.isArray(value) && value.every((entry) => Array.isArray(entry) && entry.length === 2)
      ? new Map(value)
      : value,
  /**
   * Converts one property or item, or all if there is no key.
   * @param {Record<string, unknown>} value
   * @param {(part: unknown) => unknown} convert
   * @param {string} [key]
   */
  parts(value, convert, key) {
    if (Array.isArray(value) || (isTable(value) && !(value instanceof Uint8Array)))
      for (const name of key === undefined ? Object.keys(value) : [key])
        if (Object.hasOwn(value, name)) value[name] = convert(value[name])
    return value
  }
}

/** The last property that `lacksOthers` has refused. @type {string | undefined} */
let unknownProperty
/** While this is set, `lacksOthers` passes every object. */
let allowsOthers = false

/**
 * Whether an object has no properties besides these.
 * @param {object} value
 * @param {string[]} names
 */
export const lacksOthers = (value, names) => {
  for (const name in value)
    if (!names.includes(name) && !allowsOthers) {
      unknownProperty = name
      return false
    }
  return true
}

/**
 * Wraps a check that iterates over its arguments, so that it has a budget of its own and does not
 * use the handler's. If the only fault is a property that the declared type lacks, the wrapper
 * throws an error that names the property. It finds that out by running the check again with
 * `allowsOthers`.
 * @type {(check: (args: unknown[]) => number | undefined, method: string) => typeof check}
 */
export const uncounted = (check, method) => (args) =>
  globalThis.comet[Symbol.for('halley.uncounted')](() => {
    const wrong = check(args)
    if (wrong === undefined || unknownProperty === undefined) return wrong
    allowsOthers = true
    const otherwise = check(args)
    allowsOthers = false
    if (otherwise !== undefined) return otherwise
    const message = `${method} was called with the property ${JSON.stringify(unknownProperty.slice(0, 64))}, which the type of argument ${wrong + 1} lacks; leave it out, or add it to the type`
    throw Object.assign(new Error(message), { code: 'ARGUMENTS_INVALID' })
  })
