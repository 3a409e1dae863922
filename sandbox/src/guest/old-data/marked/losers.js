// Under the rules of 0.4.0 (rules.js): parks a sleep or a `receive` that has lost a race
// (links.js). A parked step is no longer pending, takes no signal and has no timer. It returns if
// the code awaits it again. A sleep is parked only if no code depends on it, because a branch that
// has lost still runs on.
//
//   wait       a sleep or a `receive`
//   link       the record of a promise, with two counts (links.js)
//   waiters    how many want its value. With 0 it has lost
//   listeners  how many, lost or not, run code with effects when the value comes
//   turn       one stretch of the function, until it waits again. `parkLosers` runs after each
/** @import { PendingStep } from '../../workflows/steps.js' */
import { execution } from '../../workflows/execution.js'
import { drop, pending } from '../../workflows/steps.js'
import { startTimer } from '../../workflows/waits.js'
import { Link } from './links.js'

const RECENT_LOSERS = 16

/**
 * The waits whose counts have changed in this turn.
 * @type {Set<WaitLink>}
 */
const recounted = new Set()

/**
 * The latest parked receives with code behind them.
 * @type {WaitLink[]}
 */
const losers = []

export class WaitLink extends Link {
  isParked = false

  /** @param {PendingStep} step */
  constructor(step) {
    super()
    this.step = step
  }

  /**
   * @override
   * @type {Link['count']}
   */
  count(waiters, listeners) {
    super.count(waiters, listeners)
    this.step.waiters = this.waiters
    if (this.waiters === 0 || this.isParked) recounted.add(this)
  }
}

/**
 * Parks the waits that have lost, and brings back those that are awaited again. After a
 * cancellation only those of cleanup return: they have `step.wait`.
 */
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

/**
 * Unparks the recent losers. It is called if the function has nothing else to wait for. The
 * function must then depend on a loser without awaiting it, for example through a variable that a
 * loop of `receive` sets.
 */
export const reviveLosers = () => {
  const waiter = new Link()
  for (const link of losers.splice(0)) waiter.hold(link)
  parkLosers()
}
