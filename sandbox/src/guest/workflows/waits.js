// `comet.sleep` and `comet.receive` of a workflow: the steps that wait for a time or a signal, and
// send nothing. `rules` is the run's revision of the rules (policy.js).
//
//   Turns     a generator of tasks. After each task, the function runs until it waits again
//             (inputs.js)
//   policy    the code for races and cancellation under the run's rules (policy.js). It chooses the
//             class of a wait's promise, and counts who awaits that
//   parked    of a wait that has lost a race: it takes no signal and has no timer, until it is
//             awaited again
/** @import { Entry, Signal } from './formats.js' */
/** @import { Turns } from './inputs.js' */
/** @import { Description, PendingStep } from './steps.js' */
import { rules } from '../host.js'
import { execution, now } from './execution.js'
import { policy } from './policy.js'
import { awaited, conclude, drop, isStillAwaited, pending } from './steps.js'
import { addTimer } from './timers.js'
import { millisOf } from './values.js'

/**
 * Signals that nothing has received yet.
 * @type {Set<Entry<Signal>>}
 */
export const signals = new Set()

/** @param {PendingStep} step */
export const startTimer = (step) => {
  if (step.until !== undefined) step.timer = addTimer(step.until - now, () => conclude(step, {}))
}

/**
 * Ends the wait when the signal aborts.
 * @param {PendingStep} step
 * @param {AbortSignal} signal
 * @param {(error: unknown) => void} reject
 */
const abortWith = (step, signal, reject) => {
  const abort = () => {
    drop(step)
    step.isParked = false
    reject(signal.reason)
  }
  const { take } = step
  step.take = (outcome) => {
    signal.removeEventListener('abort', abort)
    take(outcome)
  }
  signal.addEventListener('abort', abort)
}

/**
 * Begins a sleep or a `receive`, and returns its promise. Revisions 1 and 2 ignore the option
 * `signal`.
 * @param {() => Description} describe
 * @param {{ signal?: AbortSignal } | undefined} options
 */
const wait = (describe, options) =>
  policy.wait((Type) => {
    const signal = rules < 3 ? undefined : options?.signal
    /** @type {PendingStep | undefined} */
    let begun
    const checked = () => {
      if (signal != null && typeof signal.throwIfAborted !== 'function')
        throw new TypeError(
          'the option signal of a wait is an AbortSignal, such as controller.signal'
        )
      signal?.throwIfAborted()
      return describe()
    }
    const promise = awaited(checked, Type, (step, reject) => {
      begun = step
      if (pending.has(step.id)) startTimer(step)
      if (signal) abortWith(step, signal, reject)
    })
    return [promise, begun]
  })

/**
 * @param {unknown} time
 * @param {{ signal?: AbortSignal }} [options]
 */
export const sleep = (time, options = undefined) =>
  wait(() => {
    const until = now + millisOf(time instanceof Date ? +time - now : time)
    return { kind: 'sleep', name: '', until, isWait: true }
  }, options)

/**
 * @param {unknown} wanted
 * @returns {Pick<Description, 'name' | 'names' | 'content'>}
 */
const signalsOf = (wanted) => {
  if (typeof wanted === 'string') return { name: wanted }
  const names = Array.isArray(wanted) ? [...wanted] : []
  if (names.length === 0 || names.some((name) => typeof name !== 'string'))
    throw new TypeError('comet.receive() needs the name of a signal')
  if (rules === 1)
    throw new TypeError('comet.receive() takes only one name under the rules of this run')
  return { name: names.join(', '), names, content: names }
}

/**
 * @param {unknown} wanted a name, or several
 * @param {{ timeout?: unknown, signal?: AbortSignal }} options
 */
export const receive = (wanted, options = {}) =>
  wait(() => {
    const named = signalsOf(wanted)
    if (typeof options !== 'object' || options instanceof Date)
      throw new TypeError(
        "comet.receive() takes its timeout in an object, such as { timeout: '3d' }"
      )
    const { timeout } = options
    const until = timeout === undefined ? undefined : now + millisOf(timeout)
    return { kind: 'receive', ...named, until, isWait: true }
  }, options)

/**
 * Hands over waiting signals, the oldest first. The function runs after each, which may decide a
 * race.
 * @returns {Turns}
 */
export function* deliverSignals() {
  while (signals.size > 0 && !execution.end) {
    /**
     * The `receive` that gets a signal of each name: the newest, or under revisions 1 and 2 the
     * oldest.
     * @type {Map<string, PendingStep>}
     */
    const byName = new Map()
    for (const step of pending.values())
      if (step.kind === 'receive' && isStillAwaited(step))
        for (const name of step.names ?? [step.name]) {
          const other = byName.get(name)
          if (!other || (rules < 3 ? step.id < other.id : step.id > other.id))
            byName.set(name, step)
        }
    const signal = byName.size > 0 && signals.values().find(({ name }) => byName.has(name))
    if (!signal) return
    signals.delete(signal)
    const { name, value } = signal
    const step = /** @type {PendingStep} */ (byName.get(name))
    yield () => conclude(step, { value: step.names ? { name, value } : value })
  }
}
