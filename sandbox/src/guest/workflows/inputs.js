// Delivers one entry of a run's journal to the workflow's function, and lets the function run until
// it waits again. The function has no other input, so the same entries make it begin the same
// steps.
// Stored journals depend on the order in which this file and those that it calls deliver outcomes,
// timers and signals, and on the number of promise jobs between them.
// `rules` is the run's revision of the rules (policy.js).
//
//   entry   one input in the run's journal: the start, the outcome of a step, a signal, a
//           cancellation, or the passing of time
//   turn    one task, such as delivering an outcome, with all promise jobs that follow. So the
//           function runs until it waits again
//   policy  the code for races and cancellation under the run's revision of the rules (policy.js)
/** @import { Pause } from '../host.js' */
/** @import { Cancel, Entry, OutcomeOfStep } from './formats.js' */
import { host, log, rules } from '../host.js'
import { workflow } from './definition.js'
import { effects, enter, execution, finish, leave, now, start } from './execution.js'
import { policy } from './policy.js'
import { pending, resolved, then, unsent } from './steps.js'
import { fireTimers, timers } from './timers.js'
import { isUnknown, noteAnswer } from './undone.js'
import { coded, unpacked } from './values.js'
import { deliverSignals, signals } from './waits.js'

/**
 * @typedef {Generator<() => unknown, void, void>} Turns each task runs in a turn: with all promise
 *   jobs, the entry's time and a seed of its own
 */

const callMain = () => {
  const { main } = workflow
  const called = main(...unpacked(start))
  return then.call(
    called,
    (result) => policy.end({ result }, called),
    (thrown) => policy.end({ thrown }, called)
  )
}

/**
 * @param {OutcomeOfStep} outcome
 * @returns {Turns}
 */
function* deliverOutcome(outcome) {
  const step = pending.get(outcome.step)
  if (step === undefined) return
  unsent.delete(step)
  if (outcome.isRetried) {
    // A request that may have taken effect keeps its idempotency key.
    if (!isUnknown(outcome)) step.retries++
    return
  }
  policy.noteOutcome?.(step, outcome)
  if (step.abort && !step.hasOutcome) noteAnswer(step, outcome)
  step.hasOutcome = true
  if (!outcome.more) pending.delete(step.id)
  yield () => step.take(outcome)
}

/** @param {Entry<Cancel>} entry */
const deliverCancellation = (entry) => {
  // In a replay with corrected code, the function may have returned before the cancellation's
  // entry. The cancellation then comes too late.
  if (execution.end && 'result' in execution.end && unsent.size === 0)
    execution.end.isComplete = true
  execution.cancellation = entry.value
  execution.sentBeforeCancellation = entry.sent ?? execution.lastStep
  execution.lastStepBeforeCancellation = execution.lastStep
  return policy.cancel(entry) ?? []
}

/**
 * Logs unhandled rejections. A run does not fail for them, because its code may still await the
 * promise.
 */
const logRejections = () => {
  const messages = host('rejections')
  policy.noteRejections?.(messages)
  for (const message of messages)
    if (rules > 1) log(`nothing has awaited a promise, which was rejected with "${message}"`)
}

/** Whether the function has no step and no timer left that could wake it. */
const isStuck = () => pending.size + timers.size === 0

/**
 * Yields the tasks by which the entry is delivered, each for a turn of its own.
 * @param {Entry} entry
 * @returns {Turns}
 */
function* turnsOf(entry) {
  if (entry.type === 'outcome') yield* deliverOutcome(entry)
  else if (entry.type === 'timer') yield* fireTimers(now)
  else if (entry.type === 'signal') signals.add(entry)
  else if (entry.type === 'cancel') yield* deliverCancellation(entry)
  else if (entry.type === 'start') yield callMain
  else throw coded('REPLAY_DIFFERS', 'the journal has an entry of an unknown type')
  if (execution.cancellation && policy.afterInput) yield* policy.afterInput()
  if (signals.size > 0) yield* deliverSignals()
  if (isStuck() && !execution.end) {
    yield* policy.whenStuck?.() ?? []
    yield* deliverSignals()
  }
}

/**
 * Queues the task of each turn, and yields the seed with which the host has to run it.
 * @param {Entry} entry
 * @returns {Generator<string, undefined, void>}
 */
function* seedsOf(entry) {
  const hadEnded = execution.end !== undefined
  let turns = 0
  /** @param {() => unknown} task */
  const queue = (task) =>
    then.call(
      then.call(resolved, () => void policy.apart(task)),
      undefined,
      (thrown) => policy.end({ thrown })
    )
  // After each turn, the policy may add further ones, which come before the entry's next task. No
  // task runs once all of the code is over.
  for (const first of turnsOf(entry)) {
    /** @type {(() => unknown) | void} */
    let task = first
    while (task && !execution.end) {
      queue(task)
      yield `${start.seed} ${entry.index} ${turns++}`
      task = policy.afterTurn?.()
    }
  }
  if (isStuck())
    finish({
      thrown: coded('PROMISE_PENDING', 'the workflow waits for a promise that nothing will settle')
    })
  if (execution.end && !hadEnded) effects.isEnd = true
}

/**
 * The rest of an entry that the host has paused.
 * @type {{ seeds: ReturnType<typeof seedsOf>, pause: Pause } | undefined}
 */
let paused

/**
 * Delivers the entry, and returns the steps that the function has begun and ended. Returns
 * undefined if the host has paused a turn (../../machine/turns.ts). The next event then has to pass
 * the same entry.
 * @param {Entry} entry
 * @param {boolean} isRepeated whether its log lines have been written before
 */
export const applyEntry = (entry, isRepeated) => {
  const { seeds = seedsOf(entry), pause } = paused ?? {}
  enter(entry, isRepeated, paused !== undefined)
  paused = undefined
  for (let seed = pause?.seed ?? seeds.next().value; seed; seed = seeds.next().value) {
    // The host runs the queued turn. It returns the sandbox's steps that are left, or a `Pause` if
    // the turn is too long for one event (only under rules 2).
    const result = host('continue', seed, now, rules, pause ?? null) ?? 0
    if (typeof result !== 'number') {
      paused = { seeds, pause: result }
      break
    }
    execution.stepsLeft = result
  }
  logRejections()
  leave()
  return paused ? undefined : effects
}
