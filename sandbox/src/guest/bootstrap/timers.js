// `comet.setTimer` and `comet.clearTimer`, which record actions (actions.js). Only the types of the
// arguments are checked here; the node parses the times.
import { act, MAX_CHARACTERS, withdraw } from './actions.js'
import { apply, Failure, inherits, slice, toWellFormed, tryToDefine, world } from './built-ins.js'
import { impure, onRefusal, pure } from './event.js'
import { checkOptions } from './options.js'

const OPTIONS = { __proto__: null, after: true, at: true, every: true, on: true }

const NativeDate = Date
const dates = Date.prototype
const { getTime } = dates

/** @param {unknown} date */
const momentOf = (date) => {
  const moment = apply(getTime, date, [])
  // False only for NaN, the time of an invalid Date.
  if (moment - moment === 0) return moment
  throw new Failure('comet.setTimer() got an invalid Date')
}

/**
 * Called when code that must be deterministic uses a timer. Only a merge may do that.
 * @param {string} call
 */
const beginPure = (call) => {
  if (pure !== 'merge') impure(call)
  // Stored code may catch the error of a helper that clears a timer and then sets it from the
  // clock. In a merge that helper fails halfway, and must not leave the timer cleared.
  onRefusal(() => withdraw('clearTimer'))
  // The interpreter's own refusal of the clock cannot be caught, so it is replaced by one that can.
  tryToDefine(NativeDate, 'now', { __proto__: null, value: () => impure('Date.now()') })
}

/**
 * A merge has no clock, so it can set a timer only for an absolute time.
 * @param {{ at?: unknown } | undefined} options
 */
const checkPure = (options) => {
  beginPure('comet.setTimer()')
  if (options?.at === undefined) impure('comet.setTimer() without { at }')
}

/** @type {Pick<Comet, 'setTimer' | 'clearTimer'>} */
export const timerMethods = {
  setTimer(name, options) {
    if (pure) checkPure(options)
    if (typeof name !== 'string')
      throw new Failure('comet.setTimer() needs the name of the timer, which is text')
    if (typeof options !== 'object' || options === null)
      throw new Failure(
        "comet.setTimer() needs a time: { after: '10m' }, { at: milliseconds } or { every: '8h' }"
      )
    checkOptions('comet.setTimer()', options, OPTIONS)
    const { after, at, every, on } = options
    const times = [after, at, every]
    for (let index = 0; index < 3; index++) {
      const time = times[index]
      if (time !== undefined && typeof time !== 'number' && typeof time !== 'string') {
        // Only `at` may be a Date.
        if (index === 1 && apply(inherits, dates, [time]))
          return world.comet.setTimer(name, { after, at: momentOf(time), every, on })
        throw new Failure('comet.setTimer() takes times as milliseconds or as text such as 10m')
      }
    }
    if (on !== undefined && on !== 'primary' && on !== 'replica')
      throw new Failure("comet.setTimer() runs a timer on: 'primary' or on: 'replica'")
    /** @param {unknown} value */
    const cut = (value) =>
      typeof value === 'string'
        ? apply(toWellFormed, apply(slice, value, [0, MAX_CHARACTERS]), [])
        : value
    act({
      __proto__: null,
      type: 'setTimer',
      name: cut(name),
      after: cut(after),
      at: cut(at),
      every: cut(every),
      on
    })
  },
  clearTimer(name) {
    if (pure) beginPure('comet.clearTimer()')
    if (typeof name !== 'string')
      throw new Failure('comet.clearTimer() needs the name of the timer, which is text')
    act({
      __proto__: null,
      type: 'clearTimer',
      name: apply(toWellFormed, apply(slice, name, [0, MAX_CHARACTERS]), [])
    })
  }
}
