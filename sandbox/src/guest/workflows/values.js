// The values that pass between a workflow's function and its journal: their sizes and digests,
// arguments, durations, and errors.
/** @import { Measured } from '../host.js' */
/** @import { Arguments } from './formats.js' */
import { host } from '../host.js'

/** The instance's own `comet`. The function gets another one (comet.js). */
export const real = globalThis.comet

/**
 * @param {string} code
 * @param {string} message
 */
export const coded = (code, message, error = new Error()) => Object.assign(error, { message, code })

/** @type {(code: string, message: string) => never} */
export const refuse = (code, message) => {
  throw coded(code, message)
}

/**
 * The digests of values that have the stack of an error in them.
 * @type {Set<string>}
 */
export const withStack = new Set()

/**
 * Returns the encoded size of a value, with its digest, or with a copy if `isCopied`. Throws
 * VALUE_INVALID for what is not a value, and calls it `name` in the message.
 * @type {<Value>(value: Value, name: string, isCopied?: boolean) => Measured<Value>}
 */
export const measure = (value, name, isCopied = false) => {
  try {
    const measured = host('measure', { value }, isCopied)
    if (measured.hasStack) withStack.add(measured.digest)
    return measured
  } catch {
    const message = `${name} must be a value, without functions, symbols, errors or undefined in an array`
    throw coded('VALUE_INVALID', message, new TypeError())
  }
}

/** @param {unknown} duration */
export const millisOf = (duration) => {
  if (typeof duration === 'number' && Number.isFinite(duration))
    return Math.max(0, Math.ceil(duration))
  const found = host('duration', typeof duration === 'string' ? duration : `${duration}`)
  if (typeof found === 'number') return found
  throw coded('DURATION_INVALID', found.message, new TypeError())
}

/**
 * Converts arguments into a form that can be stored, in which no array holds undefined.
 * @param {unknown[]} args
 * @returns {Arguments}
 */
export const packed = (args) => {
  const absent = args.flatMap((arg, index) => (arg === undefined ? index : []))
  return { value: args.map((arg) => arg ?? null), absent: absent.length === 0 ? undefined : absent }
}

/** @param {Arguments} args */
export const unpacked = ({ value, absent }) =>
  value.map((arg, index) => (absent?.includes(index) ? undefined : arg))

/** @param {string} text */
export const shortened = (text) => text.slice(0, 2_048).toWellFormed()

/**
 * The name of a step, as the journal has it.
 * @param {string} name
 */
export const shortName = (name) => name.slice(0, 120).toWellFormed()

/**
 * The messages of an error's causes. An SDK often says only that the connection has failed, and
 * keeps the reason as `cause`, or Stripe's as `detail`.
 * @param {{ cause?: unknown, detail?: unknown }} thrown
 * @param {string} told the message so far
 * @returns {string}
 */
const causesOf = (thrown, told, depth = 3) => {
  const cause = thrown.cause ?? thrown.detail
  if (depth === 0 || !(cause instanceof Error)) return ''
  const own = told.includes(cause.message) ? '' : ` (caused by: ${cause.message})`
  return own + causesOf(cause, told + own, depth - 1)
}

/**
 * Whether the error, or an error that it wraps, passes the test. SDKs often wrap errors.
 * @type {(thrown: unknown, test: (error: object) => boolean, depth?: number) => boolean}
 */
export const wraps = (thrown, test, depth = 3) => {
  const error = Object(thrown)
  if (test(error)) return true
  // `Promise.any` gathers the errors of all its promises, and a disposal that fails hides the error
  // before it.
  const inner =
    thrown instanceof AggregateError ? thrown.errors : [error.cause ?? error.detail ?? error.error]
  return depth > 0 && inner.some((one) => wraps(one, test, depth - 1))
}

/**
 * Whether the error is this run's own cancellation. That of an awaited run has the property
 * `run`.
 * @param {unknown} thrown
 */
export const isOwnCancellation = (thrown) =>
  wraps(thrown, (error) => Object(error).code === 'RUN_CANCELLED' && !('run' in error))

/**
 * `String` throws for an object without a prototype.
 * @param {unknown} value
 */
const printed = (value) => {
  try {
    return String(value)
  } catch {
    return 'something that is not an error'
  }
}

/**
 * For the error of a call: where the method has failed. It is no property, because the code may put
 * the error into a step.
 * @type {WeakMap<object, unknown>}
 */
export const thrownPlaces = new WeakMap()

/**
 * Converts anything that was thrown into an error that can be stored.
 * @param {unknown} thrown
 * @returns {CodedFailure & { thrownAt?: unknown }}
 */
export const errorOf = (thrown) => {
  const error = Object(thrown)
  // A SuppressedError means that a disposal has failed while another error was being thrown. Its
  // own message describes neither, so the error of the disposal is reported.
  if (error.name === 'SuppressedError' && error.error instanceof Error) return errorOf(error.error)
  const { code, message = thrown, name } = error
  const isCoded = typeof code === 'string' && /^[A-Z][A-Z0-9_]{0,63}$/.test(code)
  const kind = isCoded || typeof name !== 'string' || name === 'Error' ? '' : `${name}: `
  const text = kind + printed(message)
  return {
    code: isCoded ? code : 'WORKFLOW_THREW',
    message: shortened(text + causesOf(error, text)),
    thrownAt: thrownPlaces.get(error)
  }
}
