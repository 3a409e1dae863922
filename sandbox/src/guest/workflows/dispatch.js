// Sends what a run has to send: its new steps, and its result to the runs that wait for it. An
// event may ask for 64 actions, so the rest waits for the next one.
// A step is `pending` until its last outcome, and `unsent` until it is in the outbox (steps.js).
// Both lists are in the interpreter's heap, which a replay rebuilds, so only `run.sent` records
// what has been sent. A subscriber is a run that awaits this one's result. `real` is the `comet` of
// the run's instance.
/** @import { Outcome, Run } from './formats.js' */
/** @import { PendingStep } from './steps.js' */
import { hasThrown } from './execution.js'
import { unlessInherited } from './inheritance.js'
import { readEntry } from './journal.js'
import { aborted, idempotencyKey, pending, unsent } from './steps.js'
import { measure, real } from './values.js'

/** @typedef {Pick<Run, 'result' | 'error' | 'cleanupError'>} Ending */

/**
 * The most steps, and their bytes, that may be in the outbox at once. Further ones wait in the
 * heap.
 */
const IN_FLIGHT = { count: 256, bytes: 4 * 2 ** 20 }
/** What one event sends at most. Together these stay within an event's 64 actions. */
const PER_EVENT = { sends: 39, bytes: 512 * 1024, aborts: 6, subscribers: 16 }
/** The largest result that can be sent to a subscriber. */
const MESSAGE_BYTES = 60_000

/** The entries below this index have been searched for outcomes. */
let searched = 0

/**
 * Removes the steps that have their outcome in the journal from `pending`. This is needed after the
 * function has thrown, because no further outcomes are delivered then. The answered steps would
 * otherwise count as in flight, and leave no room for the unsent ones.
 * @param {Run} run
 */
const forgetAnswered = (run) => {
  // The function has thrown at the entry `run.done`, and has seen none after it.
  for (searched = Math.max(searched, run.done + 1); searched < run.entries; searched++) {
    const entry = readEntry(searched)
    if (entry.type === 'outcome' && !entry.more) pending.delete(entry.step)
  }
}

/** @param {Run} run */
export const stepsToRetry = ({ retry = [] }) => [retry].flat()

/**
 * Hands new steps to the outbox, in order. Returns the number of steps in flight, and whether
 * another event can send more at once.
 * @param {Run} run
 */
export const dispatch = (run) => {
  // Skips the steps that were sent before, and that a replay has begun again.
  for (const step of unsent) {
    if (step.id > run.sent) break
    unsent.delete(step)
  }
  if (hasThrown() && unsent.size > 0) forgetAnswered(run)
  // The steps that an operator retries go first. While several are left, the event sends nothing
  // else, and reports a count of 1, so that the run counts as running.
  const retried = stepsToRetry(run)
  delete run.retry
  if (retried.length > 0) {
    // A step may be large, so each gets an event of its own.
    const step = pending.get(retried[0])
    step?.send?.(step.id, idempotencyKey(step))
    if (retried.length > 1) {
      run.retry = retried.slice(1)
      return { count: 1, hasMore: true }
    }
  }
  // `count` and `bytes` measure the steps in flight, for IN_FLIGHT. A wait for another run's result
  // may take days, and does not count. `sends` counts only this event's, for PER_EVENT.
  let count = 0
  let bytes = 0
  let sends = 0
  /** @param {PendingStep} step */
  const add = (step) => {
    if (step.isWait) return
    count++
    bytes += step.bytes
  }
  for (const step of pending.values()) if (step.id <= run.sent) add(step)
  // A request that was never sent needs no abort.
  for (const step of aborted.splice(0, PER_EVENT.aborts))
    if (step.id <= run.sent) step.abort?.(step.id)
  const before = bytes
  for (const step of unsent) {
    if (count >= IN_FLIGHT.count || bytes >= IN_FLIGHT.bytes) break
    if (sends++ === PER_EVENT.sends || bytes - before > PER_EVENT.bytes)
      return { count, hasMore: true }
    step.send?.(step.id, idempotencyKey(step))
    unsent.delete(step)
    run.sent = step.id
    add(step)
  }
  return { count, hasMore: aborted.length > 0 }
}

/**
 * The outcome that a waiting run gets when this one has ended.
 * @param {Ending} run
 * @returns {Outcome}
 */
export const outcomeOf = ({ result, error, cleanupError }) => {
  const failure = unlessInherited(cleanupError)
  const cleanup =
    failure && error?.code === 'RUN_CANCELLED' ? `; its cleanup has failed: ${failure.message}` : ''
  if (error) return { error: { code: error.code, message: error.message + cleanup } }
  if (measure(result, 'the result').bytes <= MESSAGE_BYTES) return { value: result }
  return {
    error: {
      code: 'VALUE_TOO_LARGE',
      message: `a result for another run may take ${MESSAGE_BYTES} bytes`
    }
  }
}

/**
 * Tells some of the subscribers of the run's end.
 * @param {Ending & Pick<Run, 'subscribers'>} run
 */
export const notify = (run, count = PER_EVENT.subscribers) => {
  if (!run.subscribers?.length) return
  const outcome = outcomeOf(run)
  for (const [key, step, origin] of run.subscribers.splice(0, count))
    real.send(key).ended(step, origin, outcome)
}
