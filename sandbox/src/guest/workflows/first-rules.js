// Races and cancellation as release 0.3.0 had them, for the runs that follow its rules. Their journals depend on every promise job here.
/** @import { Turn } from './inputs.js' */
/** @import { PendingStep } from './steps.js' */
import { rules } from '../host.js'
import { cancelled, execution, finish } from './execution.js'
import { then } from './frames.js'
import { conclude, interrupted, isAttended, NativePromise, pending } from './steps.js'
import { fireTimers } from './timers.js'

/** The step behind each `Wait`. @type {WeakMap<object, PendingStep>} */
export const stepOf = new WeakMap()

/** @param {PendingStep | undefined} step @param {number} change */
const attend = (step, change) => {
  if (step !== undefined) step.waiters = (step.waiters ?? 0) + change
}

/** The promise of a sleep or a `receive`. It counts who waits for it. @extends {Promise<unknown>} */
export class Wait extends Promise {
  /** @override */
  static get [Symbol.species]() {
    return NativePromise
  }
  /** @override @type {Promise<unknown>['then']} */
  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  then(onValue, onError) {
    attend(stepOf.get(this), 1)
    return /** @type {Promise<never>} */ (then.call(this, onValue, onError))
  }
}

for (const name of rules > 1 ? [] : /** @type {const} */ (['race', 'any'])) {
  /** @type {(items: unknown[]) => Promise<unknown>} */
  const native = Promise[name]
  /** @this {PromiseConstructor} @param {Iterable<Promise<unknown>>} items */
  function value(items) {
    const all = [...items]
    const steps = all.map((item) => stepOf.get(item))
    const result = native.call(
      this,
      all.map((item, index) => (steps[index] ? item.then() : item))
    )
    const release = () => {
      for (const step of steps) attend(step, -1)
    }
    if (steps.some(Boolean)) then.call(result, release, release)
    return result
  }
  Object.defineProperty(Promise, name, { value })
}

/** Makes every pending step throw. @param {string} reason @param {Turn} turn */
export const cancelAtOnce = (reason, turn) => {
  execution.cancellation = reason
  const steps = [...pending.values()]
  execution.isCancellationDue = !steps.some(isAttended)
  turn(() => {
    for (const step of steps) {
      if (step.abort) interrupted.add(step.digest)
      conclude(step, { error: { code: 'RUN_CANCELLED', message: reason } })
    }
  })
  if (!execution.isCancellationDue) return
  // A timer cannot throw, so its wait ends early, and the next step throws.
  fireTimers(Number.POSITIVE_INFINITY, turn)
  if (execution.isCancellationDue) finish({ thrown: cancelled() })
}
