// Checks what a workflow's run reports in its status: its progress and its result. For a value that
// cannot be stored, the node would fail the whole event, which no code can catch. Errors, as in
// what `Promise.allSettled` returns, become plain objects.
// `rules` is the run's revision of the rules.
// `execution` has what the function has reported so far (execution.js).
import { log, rules } from '../host.js'
import { execution } from './execution.js'
import { coded, measure, shortened } from './values.js'

/** The state of a run may take 1 MiB and be nested 64 levels deep, and has other fields. */
const REPORT = { bytes: 2 ** 20 - 4_096, depth: 60 }

/** @param {Error & { code?: unknown }} error */
const plainError = ({ name, message, code }) => ({
  name: shortened(`${name}`),
  message: shortened(`${message}`),
  ...(typeof code === 'string' && { code: shortened(code) })
})

/**
 * Why the value itself cannot be stored, such as "a function". Undefined if it can. Its parts are
 * not examined.
 * @param {unknown} value
 */
const faultOf = (value) => {
  if (value === undefined || (typeof value === 'number' && !Number.isFinite(value)))
    return `${value}`
  if (typeof value === 'function' || typeof value === 'symbol') return `a ${typeof value}`
  if (typeof value === 'string')
    return value.isWellFormed() ? undefined : 'text with half a surrogate pair'
  if (typeof value !== 'object' || value === null) return undefined
  if (value instanceof Date) return Number.isNaN(+value) ? 'an invalid Date' : undefined
  const prototype = Object.getPrototypeOf(value) ?? Object.prototype
  if (
    prototype === Object.prototype ||
    [Array, Map, Set, Uint8Array, Error].some((Type) => value instanceof Type)
  )
    return undefined
  // An instance is stored as its public fields. One that has only methods, such as a URL, would
  // lose everything. Its prototype has more keys than `constructor`.
  const isOpaque =
    ArrayBuffer.isView(value) ||
    (Object.keys(value).length === 0 && Reflect.ownKeys(prototype).length > 1)
  return isOpaque ? `an instance of ${value.constructor?.name}` : undefined
}

/**
 * Returns a copy that can be stored, and whether it had errors. Throws VALUE_INVALID or
 * VALUE_TOO_LARGE.
 * @param {unknown} value
 * @param {string} name
 */
const storable = (value, name) => {
  /** @type {(string | number)[]} */
  const path = []
  // `mostBytes` is an upper bound of the size. The host is asked for the exact size only if that
  // exceeds the limit.
  let [items, mostBytes, hasErrors] = [0, 0, false]
  /** @param {string} fault */
  const invalid = (fault) => {
    const place = path.map((key) => (typeof key === 'number' ? `[${key}]` : `.${key}`)).join('')
    return coded(
      'VALUE_INVALID',
      `${name}${place.slice(0, 200)} is ${fault}, which cannot be stored`,
      new TypeError()
    )
  }
  const tooLarge = () => coded('VALUE_TOO_LARGE', `${name} may take ${REPORT.bytes} bytes`)
  /** @type {(part: unknown, key: string | number) => unknown} */
  const copyAt = (part, key) => {
    if (path.push(key) > REPORT.depth) throw invalid('nested too deeply, or contains itself')
    const copy = copyOf(part)
    path.pop()
    return copy
  }
  /** @type {(part: unknown) => unknown} */
  const copyOf = (part) => {
    const fault = faultOf(part)
    if (fault !== undefined) throw invalid(fault)
    if (++items > REPORT.bytes) throw tooLarge()
    // An item counts as 12 bytes, and each character or byte in it as 3. A bigint has no such
    // bound, and counts as the whole limit.
    mostBytes += typeof part === 'bigint' ? REPORT.bytes : 12
    if (typeof part === 'string' || part instanceof Uint8Array) mostBytes += 3 * part.length
    if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return part
    if (Array.isArray(part)) return Array.from(part, copyAt)
    if (part instanceof Date) return new Date(+part)
    if (part instanceof Set) return new Set(Array.from(part, copyAt))
    if (part instanceof Map)
      return new Map(Array.from(part, ([key, item], at) => [copyAt(key, at), copyAt(item, at)]))
    hasErrors ||= part instanceof Error
    const fields = part instanceof Error ? plainError(part) : part
    const entries = []
    for (const key of Object.keys(fields)) {
      // A getter is refused as a function. It must not run, because a replay would not run it as
      // often.
      const property = Object.getOwnPropertyDescriptor(fields, key)
      const field = property?.get ?? property?.value
      if (field !== undefined) entries.push([copyOf(key), copyAt(field, key)])
    }
    return Object.fromEntries(entries)
  }
  const copy = copyOf(value)
  if (mostBytes > REPORT.bytes && measure(copy, name).bytes > REPORT.bytes) throw tooLarge()
  return { copy, hasErrors }
}

/**
 * `comet.progress`. Under revision 1 it does not throw, because a later call may yet replace the
 * value.
 * @param {unknown} value
 */
export const setProgress = (value) => {
  if (rules > 1 && value !== undefined) storable(value, 'the progress')
  execution.progress = value
}

/**
 * The progress as it is now, since the function may have changed its parts. Undefined if there is
 * none that can be stored.
 */
export const currentProgress = () => {
  try {
    return execution.progress === undefined
      ? undefined
      : storable(execution.progress, 'the progress').copy
  } catch (error) {
    log(`${/** @type {Error} */ (error).message}; the status keeps the earlier progress`)
    return undefined
  }
}

/**
 * Replaces the errors in the function's result by plain objects. If the result still cannot be
 * stored, the function counts as having thrown, so that the run can be resumed with corrected code.
 */
export const settleResult = () => {
  const { end, cancellation, heardAt } = execution
  const result = end?.result
  // A cancelled run has no result, unless the cancellation came too late to change anything
  // (`isComplete`), or may have (listeners.js).
  if (
    typeof result !== 'object' ||
    (cancellation && !end?.isComplete && !heardAt) ||
    isValue(result)
  )
    return
  try {
    const { copy, hasErrors } = storable(result, 'the result')
    if (hasErrors) execution.end = { ...end, result: copy }
  } catch (thrown) {
    execution.end = { thrown }
  }
}

/**
 * Whether a value can be stored as it is. Asking the host is quicker than `storable`.
 * @param {unknown} value
 */
const isValue = (value) => {
  try {
    measure(value, 'the result')
    return true
  } catch {
    return false
  }
}
