// `comet.sleep` and `comet.receive`: the steps that wait for a time or a signal, and send nothing.
//
// A `receive` that has lost a race must not take the next signal, unless the code awaits it again. So the promises of these steps count who
// waits for them.
/** @import { Entry, Signal } from './formats.js' */
/** @import { Turn } from './inputs.js' */
/** @import { Description, PendingStep } from './steps.js' */
import { execution, now } from './execution.js'
import { awaited, conclude, NativePromise, pending } from './steps.js'
import { addTimer } from './timers.js'
import { millisOf } from './values.js'

export const { then } = Promise.prototype

/** Signals that nothing has received yet. @type {Set<Entry<Signal>>} */
export const signals = new Set()

/** The step behind each `Wait`. @type {WeakMap<object, PendingStep>} */
const stepOf = new WeakMap()

/** @param {PendingStep | undefined} step @param {number} change */
const attend = (step, change) => {
  if (step !== undefined) step.waiters = (step.waiters ?? 0) + change
}

/** False once all who waited for the step have left. @param {PendingStep} step */
export const isAttended = (step) => step.waiters !== 0

/** @extends {Promise<unknown>} */
class Wait extends Promise {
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

for (const name of /** @type {const} */ (['race', 'any'])) {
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

/** @param {() => Description} describe */
const wait = (describe) => {
  /** @type {PendingStep | undefined} */
  let begun
  const promise = awaited(describe, Wait, (step) => {
    begun = step
    if (step.until !== undefined) step.timer = addTimer(step.until - now, () => conclude(step, {}))
  })
  if (begun) stepOf.set(promise, begun)
  return promise
}

/** @param {unknown} time */
export const sleep = (time) =>
  wait(() => {
    const until = now + millisOf(time instanceof Date ? +time - now : time)
    return { kind: 'sleep', name: '', until, isWait: true }
  })

/** @param {unknown} name @param {{ timeout?: unknown }} options */
export const receive = (name, options = {}) =>
  wait(() => {
    if (typeof name !== 'string') throw new TypeError('comet.receive() needs the name of a signal')
    if (typeof options !== 'object' || options instanceof Date)
      throw new TypeError("comet.receive() takes its timeout in an object, such as { timeout: '3d' }")
    const { timeout } = options
    const until = timeout === undefined ? undefined : now + millisOf(timeout)
    return { kind: 'receive', name, until, isWait: true }
  })

/** Hands over waiting signals, the oldest first. The function runs after each, which may decide a race. @param {Turn} turn */
export const deliverSignals = (turn) => {
  while (signals.size > 0 && !execution.end) {
    const byName = new Map()
    for (const step of pending.values())
      if (step.kind === 'receive' && isAttended(step) && !byName.has(step.name)) byName.set(step.name, step)
    const signal = byName.size > 0 && signals.values().find(({ name }) => byName.has(name))
    if (!signal) return
    signals.delete(signal)
    turn(() => conclude(byName.get(signal.name), { value: signal.value }))
  }
}
