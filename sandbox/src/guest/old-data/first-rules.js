// Races and cancellation for the runs of workflows that follow the rules of release 0.3.0
// (../workflows/policy.js). Their stored journals depend on the order and number of promise jobs
// here.
//
//   Turns    a generator of tasks. After each task, the function runs until it waits again
//            (../workflows/inputs.js)
//   waiters  how many await a sleep or a `receive`. With 0 it has lost a race
//   told     of a function that has got the error RUN_CANCELLED. It may then begin calls and
//            requests again, to clean up, but no waits
/** @import { Cancel } from '../workflows/formats.js' */
/** @import { Turns } from '../workflows/inputs.js' */
/** @import { Policy } from '../workflows/policy.js' */
/** @import { PendingStep } from '../workflows/steps.js' */
import { rules } from '../host.js'
import { cancelled, execution, finish } from '../workflows/execution.js'
import { conclude, isStillAwaited, NativePromise, pending, then } from '../workflows/steps.js'
import { fireTimers } from '../workflows/timers.js'
import { noteAdmitted, refusalOf } from '../workflows/undone.js'

/**
 * The digests of the requests that the cancellation has ended. Nothing may repeat them.
 * @type {Set<string>}
 */
const interrupted = new Set()

/** Whether the function has yet to be told of the cancellation, because it was awaiting no step. */
let isCancellationDue = false

/**
 * The step behind each `Wait`.
 * @type {WeakMap<object, PendingStep>}
 */
const stepOf = new WeakMap()

/**
 * @param {PendingStep | undefined} step
 * @param {number} change
 */
const addWaiters = (step, change) => {
  if (step !== undefined) step.waiters = (step.waiters ?? 0) + change
}

/**
 * The promise of a sleep or a `receive`. It counts who waits for it.
 * @extends {Promise<unknown>}
 */
class Wait extends Promise {
  /** @override */
  static get [Symbol.species]() {
    return NativePromise
  }
  /**
   * @override
   * @type {Promise<unknown>['then']}
   */
  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  then(onValue, onError) {
    addWaiters(stepOf.get(this), 1)
    return /** @type {Promise<never>} */ (then.call(this, onValue, onError))
  }
}

// Wraps `Promise.race` and `Promise.any`, so that a decided race stops counting as a waiter. This
// file also loads under later rules, and must not then.
for (const name of rules > 1 ? [] : /** @type {const} */ (['race', 'any'])) {
  /** @type {(items: unknown[]) => Promise<unknown>} */
  const native = Promise[name]
  /**
   * @this {PromiseConstructor}
   * @param {Iterable<Promise<unknown>>} items
   */
  function value(items) {
    const all = [...items]
    const steps = all.map((item) => stepOf.get(item))
    const result = native.call(
      this,
      all.map((item, index) => (steps[index] ? item.then() : item))
    )
    const release = () => {
      for (const step of steps) addWaiters(step, -1)
    }
    if (steps.some(Boolean)) then.call(result, release, release)
    return result
  }
  Object.defineProperty(Promise, name, { value })
}

/**
 * Makes every pending step throw.
 * @param {Cancel} entry
 * @returns {Turns}
 */
function* cancelAtOnce({ value: reason }) {
  const steps = [...pending.values()]
  isCancellationDue = !steps.some(isStillAwaited)
  execution.isTold = !isCancellationDue
  yield () => {
    for (const step of steps) {
      if (step.abort) interrupted.add(step.digest)
      conclude(step, { error: { code: 'RUN_CANCELLED', message: reason } })
    }
  }
  if (!isCancellationDue) return
  // A timer cannot throw, so its wait ends early, and the next step throws.
  yield* fireTimers(Number.POSITIVE_INFINITY)
  if (isCancellationDue) finish({ thrown: cancelled() })
}

/** @type {Policy} */
export const firstPolicy = {
  context: () => ({ isCleanup: false, isOver: false }),
  timerContext: () => ({ run: (task) => task() }),
  apart: (task) => task(),
  admit(step) {
    if (!execution.cancellation) return true
    if (!isCancellationDue && !step.isWait && !interrupted.has(step.digest)) {
      noteAdmitted()
      return true
    }
    isCancellationDue = false
    if (step.abort) interrupted.add(step.digest)
    throw refusalOf(step)
  },
  wait(begin) {
    const [promise, step] = begin(Wait)
    if (step) stepOf.set(promise, step)
    return promise
  },
  end: finish,
  cancel: cancelAtOnce
}
