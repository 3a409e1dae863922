// `comet.sleep` and `comet.receive`: the steps that wait for a time or a signal, and send nothing.
//
// A wait that has lost a race (links.js) is parked: it is no longer pending, takes no signal and has no timer. It returns if the code awaits
// it again. A sleep is parked only if no code depends on it, because a branch that has lost a race still runs on.
/** @import { Entry, Signal } from './formats.js' */
/** @import { Turn } from './inputs.js' */
/** @import { Description, PendingStep } from './steps.js' */
import { rules } from '../host.js'
import { execution, now } from './execution.js'
import { stepOf, Wait } from './first-rules.js'
import { Link, linked } from './links.js'
import { awaited, conclude, drop, isAttended, NativePromise, pending } from './steps.js'
import { addTimer } from './timers.js'
import { millisOf } from './values.js'

const RECENT_LOSERS = 16

/** Signals that nothing has received yet. @type {Set<Entry<Signal>>} */
export const signals = new Set()

/** The waits whose counts have changed in this turn. @type {Set<WaitLink>} */
const recounted = new Set()

/** The latest parked receives with code behind them. @type {WaitLink[]} */
const losers = []

class WaitLink extends Link {
  isParked = false

  /** @param {PendingStep} step */
  constructor(step) {
    super()
    this.step = step
  }

  /** @override @type {Link['count']} */
  count(waiters, listeners) {
    super.count(waiters, listeners)
    this.step.waiters = this.waiters
    if (this.waiters === 0 || this.isParked) recounted.add(this)
  }
}

/** @param {PendingStep} step */
const startTimer = (step) => {
  if (step.until !== undefined) step.timer = addTimer(step.until - now, () => conclude(step, {}))
}

/** Parks the waits that have lost, and brings back those that are awaited again. */
export const parkLosers = () => {
  for (const link of recounted) {
    const { step } = link
    const isLost = link.waiters === 0 && (step.kind === 'receive' || link.listeners === 0)
    if (isLost && pending.has(step.id)) {
      drop(step)
      link.isParked = true
      if (link.listeners > 0 && losers.push(link) > RECENT_LOSERS) losers.shift()
    } else if (!isLost && link.isParked && (!execution.cancellation || step.wait)) {
      link.isParked = false
      pending.set(step.id, step)
      startTimer(step)
    }
  }
  recounted.clear()
}

/** For a function that has nothing else to wait for. It must depend on a loser in some other way, such as a loop that sets a variable. */
export const reviveLosers = () => {
  const waiter = new Link()
  for (const link of losers.splice(0)) waiter.hold(link)
  parkLosers()
}

/** @param {() => Description} describe */
const wait = (describe) => {
  /** @type {PendingStep | undefined} */
  let begun
  const promise = awaited(describe, rules > 1 ? NativePromise : Wait, (step) => {
    begun = step
    if (pending.has(step.id)) startTimer(step)
  })
  if (begun && rules > 1) linked(promise, new WaitLink(begun))
  else if (begun) stepOf.set(promise, begun)
  return promise
}

/** @param {unknown} time */
export const sleep = (time) =>
  wait(() => {
    const until = now + millisOf(time instanceof Date ? +time - now : time)
    return { kind: 'sleep', name: '', until, isWait: true }
  })

/** @param {unknown} wanted @returns {Pick<Description, 'name' | 'names' | 'content'>} */
const signalsOf = (wanted) => {
  if (typeof wanted === 'string') return { name: wanted }
  const names = Array.isArray(wanted) ? [...wanted] : []
  if (names.length === 0 || names.some((name) => typeof name !== 'string'))
    throw new TypeError('comet.receive() needs the name of a signal')
  if (rules === 1)
    throw new TypeError('comet.receive() takes only one name in a run under the rules of 0.3.0')
  return { name: names.join(', '), names, content: names }
}

/** @param {unknown} wanted a name, or several @param {{ timeout?: unknown }} options */
export const receive = (wanted, options = {}) =>
  wait(() => {
    const named = signalsOf(wanted)
    if (typeof options !== 'object' || options instanceof Date)
      throw new TypeError("comet.receive() takes its timeout in an object, such as { timeout: '3d' }")
    const { timeout } = options
    const until = timeout === undefined ? undefined : now + millisOf(timeout)
    return { kind: 'receive', ...named, until, isWait: true }
  })

/** Hands over waiting signals, the oldest first. The function runs after each, which may decide a race. @param {Turn} turn */
export const deliverSignals = (turn) => {
  while (signals.size > 0 && !execution.end) {
    /** The oldest step for each name. @type {Map<string, PendingStep>} */
    const byName = new Map()
    for (const step of pending.values())
      if (step.kind === 'receive' && isAttended(step))
        for (const name of step.names ?? [step.name])
          if (step.id <= (byName.get(name) ?? step).id) byName.set(name, step)
    const signal = byName.size > 0 && signals.values().find(({ name }) => byName.has(name))
    if (!signal) return
    signals.delete(signal)
    const { name, value } = signal
    const step = /** @type {PendingStep} */ (byName.get(name))
    turn(() => conclude(step, { value: step.names ? { name, value } : value }))
  }
}
