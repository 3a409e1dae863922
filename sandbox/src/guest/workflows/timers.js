// `setTimeout` and its relatives for a workflow's function. They run on the journal's clock. The
// instance has one real timer for all of them. `rules` is the run's revision of the rules
// (policy.js).
//
//   entry    one input in the run's journal: the start, the outcome of a step, a signal, a
//            cancellation, or the passing of time
//   Turns    a generator of tasks. After each task, the function runs until it waits again
//            (inputs.js)
//   policy   the code for races and cancellation under the run's revision of the rules (policy.js)
//   cleanup  code that may still begin steps after a cancellation, such as a refund
/** @import { Turns } from './inputs.js' */
import { events, failure, rules } from '../host.js'
import { needRunning, now } from './execution.js'
import { policy } from './policy.js'

/**
 * @typedef {object} Timeout
 * @property {number} due
 * @property {(timer: Timeout) => void} fire
 * @property {number | undefined} every the period of an interval
 * @property {boolean} isCleanup whether a cancelled run waits for it. Under revision 2, no interval
 *   is
 * @property {boolean} [isStray] whether it was set as a cleanup ended, and so does not count as
 *   cleanup (cleanups.js)
 * @property {boolean} [isUnreferenced] of `AbortSignal.timeout`, for which no run waits, as in
 *   Node.js
 */

/**
 * By their ids.
 * @type {Map<number, Timeout>}
 */
export const timers = new Map()
export let lastTimer = 0

/**
 * Sets a timer, and returns its id. With `every`, it repeats.
 * @param {number} ms
 * @param {Timeout['fire']} fire
 * @param {number} [every]
 */
export const addTimer = (ms, fire, every, isCleanup = false) => {
  timers.set(++lastTimer, { due: now + ms, fire, every, isCleanup })
  return lastTimer
}

/**
 * Creates `setTimeout`, or with `isRepeated` `setInterval`. `what` is its name in errors.
 * @type {(what: string, isRepeated: boolean) => (task: unknown, ms?: number | string, ...args:
 *   unknown[]) => number}
 */
const timerOf =
  (what, isRepeated) =>
  (task, ms = 0, ...args) => {
    needRunning(`${what}()`)
    if (typeof task !== 'function') throw new TypeError(`${what}() needs a function`)
    const delay = Math.max(isRepeated ? 1 : 0, Number.isFinite(+ms) ? Math.ceil(+ms) : 0)
    // `run` gives the callback the context of this code. A timer is hurried if it only delays a
    // retry that a cancelled run will refuse.
    const { run, isCleanup, isHurried } = policy.timerContext()
    /** @param {Timeout} timer */
    const fire = (timer) => run(() => task(...args), timer)
    return isRepeated
      ? addTimer(delay, fire, delay, rules >= 3 && isCleanup)
      : addTimer(isHurried ? 0 : delay, fire, undefined, isCleanup)
  }

export const setTimeout = timerOf('setTimeout', false)
export const setInterval = timerOf('setInterval', true)
/** @param {number | string} id */
export const clearTimeout = (id) => void timers.delete(+id)

const { timeout: checkedSignal } = AbortSignal

AbortSignal.timeout = (ms) => {
  const signal = checkedSignal(ms)
  const abort = () =>
    events.abort(signal, failure('TimeoutError', 'The operation was aborted due to timeout'))
  // Nothing clears this timer, so cleanup would seem to wait for it. Hence it is set apart from the
  // context of the calling code.
  policy.apart(() =>
    Object.assign(Object(timers.get(setTimeout(abort, ms))), { isUnreferenced: true })
  )
  return signal
}

/**
 * Fires the timers that are due at or before `until`, the earliest first. Timers that these set
 * wait for a later entry, even without a delay.
 * @param {number} until
 * @param {(timer: Timeout) => boolean} isChosen
 * @returns {Turns}
 */
export function* fireTimers(until, isChosen = () => true) {
  const due = [...timers]
    .filter(([, timer]) => timer.due <= until && isChosen(timer))
    .sort(([, a], [, b]) => a.due - b.due)
  for (const [id, timer] of due)
    yield () => {
      if (!timers.has(id)) return
      if (timer.every) timer.due = now + timer.every
      else timers.delete(id)
      timer.fire(timer)
    }
}

/** When the earliest timer is due, if there is one. */
export const earliestDue = () => {
  let earliest
  for (const { due } of timers.values())
    if (earliest === undefined || due < earliest) earliest = due
  return earliest
}
