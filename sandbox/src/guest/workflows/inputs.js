// Delivers one entry of a run's journal to the workflow's function, and lets the function run until it waits again. The function has no other input, so the
// same entries make it begin the same steps.
// Stored journals depend on the order in which this file and those that it calls deliver outcomes, timers and signals, and on the number of promise jobs
// between them.
/** @import { Cancel, Entry, OutcomeOfStep } from './formats.js' */
import { host, log, rules } from '../host.js'
import { workflow } from './definition.js'
import { effects, enter, execution, finish, leave, now, start } from './execution.js'
import { policy } from './policy.js'
import { pending, resolved, then, unsent } from './steps.js'
import { fireTimers, timers } from './timers.js'
import { noteAnswer } from './undone.js'
import { coded, unpacked } from './values.js'
import { deliverSignals, signals } from './waits.js'

/** @typedef {(task: () => unknown) => void} Turn runs the task, and then all promise jobs, with the entry's time and a seed of their own */

/** @param {Turn} turn */
const callMain = (turn) => {
  const { main } = workflow
  turn(() => {
    const called = main(...unpacked(start))
    return then.call(
      called,
      (result) => policy.end({ result }, called),
      (thrown) => policy.end({ thrown }, called)
    )
  })
}

/** @param {OutcomeOfStep} outcome @param {Turn} turn */
const deliverOutcome = (outcome, turn) => {
  const step = pending.get(outcome.step)
  if (step === undefined) return
  unsent.delete(step)
  if (outcome.isRetried) return void step.retries++
  policy.noteOutcome?.(step, outcome)
  if (execution.cancellation && !step.hasOutcome) noteAnswer(step, outcome)
  step.hasOutcome = true
  if (!outcome.more) pending.delete(step.id)
  turn(() => step.take(outcome))
}

/** @param {Cancel} entry @param {Turn} turn */
const deliverCancellation = (entry, turn) => {
  execution.cancellation = entry.value
  execution.sentBeforeCancellation = entry.sent ?? execution.lastStep
  execution.lastStepBeforeCancellation = execution.lastStep
  policy.cancel(entry, turn)
}

/** Logs unhandled rejections. A run does not fail for them, because its code may still await the promise. */
const logRejections = () => {
  const messages = host('rejections')
  policy.noteRejections?.(messages)
  for (const message of messages)
    if (rules > 1) log(`nothing has awaited a promise, which was rejected with "${message}"`)
}

const isStuck = () => pending.size + timers.size === 0

/**
 * Delivers the entry, and returns the steps that the function has begun and ended.
 * @param {Entry} entry
 * @param {boolean} isRepeated whether its log lines have been written before
 */
export const applyEntry = (entry, isRepeated) => {
  const hadEnded = execution.end !== undefined
  let turns = 0
  /** @param {() => unknown} task */
  const takeTurn = (task) => {
    if (execution.end) return
    then.call(
      then.call(resolved, () => void policy.apart(task)),
      undefined,
      (thrown) => policy.end({ thrown })
    )
    execution.stepsLeft = host('continue', `${start.seed} ${entry.index} ${turns++}`, now, rules >= 3) ?? 0
    return policy.afterTurn?.()
  }
  /** @type {Turn} */
  const turn = (task) => {
    for (let next = takeTurn(task); next; ) next = takeTurn(next)
  }
  enter(entry, isRepeated)
  if (entry.type === 'outcome') deliverOutcome(entry, turn)
  else if (entry.type === 'timer') fireTimers(now, turn)
  else if (entry.type === 'signal') signals.add(entry)
  else if (entry.type === 'cancel') deliverCancellation(entry, turn)
  else if (entry.type === 'start') callMain(turn)
  else throw coded('REPLAY_DIFFERS', 'the journal has an entry of an unknown type')
  policy.afterInput?.(turn)
  deliverSignals(turn)
  if (isStuck() && !execution.end) {
    policy.whenStuck?.(turn)
    deliverSignals(turn)
  }
  logRejections()
  leave()
  if (isStuck())
    finish({ thrown: coded('PROMISE_PENDING', 'the workflow waits for a promise that nothing will settle') })
  if (execution.end && !hadEnded) effects.isEnd = true
  return effects
}
