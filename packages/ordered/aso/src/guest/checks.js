// What the generated checks of arguments call (../classes/arguments.ts and ../classes/conversions.ts), in classes and in workflows.
import { isRecord } from './state.js'

/** @param {unknown} value @returns {value is Record<string, unknown>} */
export const isTable = (value) =>
  isRecord(value) && !(value instanceof Map || value instanceof Set || value instanceof Date)

/** Each function returns a value that it cannot convert as it is. */
export const fromJson = {
  /**
   * Takes milliseconds, or the ISO text of a day or of a time with its zone. JavaScript would read February 30 as a day in March.
   * @param {string | number} value
   */
  Date(value) {
    const found =
      typeof value === 'string' && /^(\d{4}-\d\d-(\d\d))(?:T[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d))?$/.exec(value)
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
   * @param {Record<string, unknown>} value @param {(part: unknown) => unknown} convert @param {string} [key]
   */
  parts(value, convert, key) {
    if (Array.isArray(value) || (isTable(value) && !(value instanceof Uint8Array)))
      for (const name of key === undefined ? Object.keys(value) : [key])
        if (Object.hasOwn(value, name)) value[name] = convert(value[name])
    return value
  }
}

/**
 * Gives a check that walks through its arguments an allowance of its own.
 * @type {<Result>(check: (args: unknown[]) => Result) => (args: unknown[]) => Result}
 */
export const uncounted = (check) => (args) =>
  globalThis.comet[Symbol.for('halley.uncounted')](() => check(args))
