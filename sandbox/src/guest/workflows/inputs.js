// Shows the function one entry of its journal, and lets it run until it waits again. The function sees nothing else, so the same entries make
// it begin the same steps. Stored journals depend on the order in which this file and those that it calls hand over outcomes, timers and
// signals, and on the number of promise jobs between them.
/** @import { Entry, OutcomeOfStep } from './formats.js' */
import { host } from '../host.js'
import { workflow } from './definition.js'
import { effects, enter, execution, finish, leave, now, start } from './execution.js'
import { conclude, interrupted, pending, unsent } from './steps.js'
import { fireTimers, timers } from './timers.js'
import { coded, unpacked } from './values.js'
import { deliverSignals, isAttended, signals, then } from './waits.js'

/** @typedef {(task: () => unknown) => void} Turn runs the task, and then all promise jobs, with the entry's time and a seed of their own */

const resolved = Promise.resolve()

/** @param {Turn} turn */
const callMain = (turn) => {
  const { main } = workflow
  turn(() =>
    then.call(
      main(...unpacked(start)),
      (result) => finish({ result }),
      (thrown) => finish({ thrown })
    )
  )
}

/** @param {OutcomeOfStep} outcome @param {Turn} turn */
const deliverOutcome = (outcome, turn) => {
  const step = pending.get(outcome.step)
  if (step === undefined) return
  unsent.delete(step)
  if (outcome.isRetried) return void step.retries++
  step.hasOutcome = true
  if (!outcome.more) pending.delete(step.id)
  turn(() => step.take(outcome))
}

/** @param {string} reason @param {Turn} turn */
const deliverCancellation = (reason, turn) => {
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
  if (execution.isCancellationDue) finish({ thrown: coded('RUN_CANCELLED', reason) })
}

/**
 * Returns what the function has done.
 * @param {Entry} entry
 * @param {boolean} isRepeated whether its log lines have been written before
 */
export const applyEntry = (entry, isRepeated) => {
  const hadEnded = execution.end !== undefined
  let turns = 0
  /** @type {Turn} */
  const turn = (task) => {
    if (execution.end) return
    then.call(
      then.call(resolved, () => void task()),
      undefined,
      (thrown) => finish({ thrown })
    )
    execution.stepsLeft = host('continue', `${start.seed} ${entry.index} ${turns++}`, now) ?? 0
  }
  enter(entry, isRepeated)
  if (entry.type === 'outcome') deliverOutcome(entry, turn)
  else if (entry.type === 'timer') fireTimers(now, turn)
  else if (entry.type === 'signal') signals.add(entry)
  else if (entry.type === 'cancel') deliverCancellation(entry.value, turn)
  else if (entry.type === 'start') callMain(turn)
  else throw coded('REPLAY_DIFFERS', 'the journal has an entry of an unknown type')
  deliverSignals(turn)
  leave()
  if (pending.size + timers.size === 0)
    finish({ thrown: coded('PROMISE_PENDING', 'the workflow waits for a promise that nothing will settle') })
  if (execution.end && !hadEnded) effects.isEnd = true
  return effects
}
