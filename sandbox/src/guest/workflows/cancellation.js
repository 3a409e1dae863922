// Cancels the function. It happens in three phases, so that the code which cleans up knows all that has been done:
//
//   1. Settle.   New steps are held back, unless cleanup begins them. Calls and requests in flight deliver their outcomes.
//   2. Throw.    The waits, and the steps that were held back, throw RUN_CANCELLED.
//   3. Unwind.   Whenever no cleanup is under way, the newest of the remaining awaits is interrupted, until none is left.
/** @import { Cancel } from './formats.js' */
/** @import { Frame } from './frames.js' */
/** @import { Turn } from './inputs.js' */
/** @import { PendingStep } from './steps.js' */
import { log } from '../host.js'
import { isCleanupFailure, maySleep, noteCutShort } from './cleanup.js'
import { cancelled, execution, finish } from './execution.js'
import { suspended, then } from './frames.js'
import { drop, held, holdBack, interruptedRequests, pending, series } from './steps.js'
import { addTimer, fireTimers, timers } from './timers.js'
import { errorOf, isCancellation } from './values.js'

/** How long a request in flight may take to answer. It leaves cleanup half of the time that a second cancellation allows. */
const ANSWER_MS = 5_000

/** Code that answers each interruption with another wait is given up after this many. */
const INTERRUPTIONS = 20_000

/** @type {number | undefined} */
let answerTimer

/** @param {PendingStep} step */
const interruptRequest = (step) => {
  if (!step.hasOutcome) log(`the cancellation has interrupted ${step.name}, which may have taken effect`)
  interruptedRequests.set(step.digest, [...(interruptedRequests.get(step.digest) ?? []), step])
  drop(step)
  holdBack(step)
}

/**
 * For steps in the author's process (packages/client/src/steps/caller.ts). The task makes a series of requests with this Idempotency-Key.
 * Once the first has been sent, the series counts as one call in flight: phase 1 lets it repeat its request, and waits for its end.
 * @param {string} key @param {() => Promise<unknown>} task
 */
export const uninterrupted = (key, task) => {
  if (execution.cancellation === undefined) series.set(key, undefined)
  // This promise has no link, so the errors that the task catches do not turn the code after it into cleanup.
  const { promise, resolve, reject } = Promise.withResolvers()
  /** @type {(settle: (result: unknown) => void) => (result: unknown) => void} */
  const end = (settle) => (result) => {
    series.delete(key)
    settle(result)
  }
  then.call(task(), end(resolve), end(reject))
  return promise
}

/** @param {PendingStep} step */
const continues = ({ isCleanup, ownKey, wait }) => isCleanup || series.has(ownKey) || maySleep(wait)

/** Ends the waits that cleanup has begun since the cancellation, unless they may continue. */
const holdWaits = () => {
  for (const step of pending.values())
    if (step.wait && !continues(step)) {
      drop(step)
      holdBack(step)
    }
}

/** @param {Turn} turn */
const throwHeld = (turn) =>
  turn(() => {
    if (held.length === 0) return
    const { code, message } = cancelled()
    for (const step of held.splice(0)) step.take({ error: { code, message } })
  })

/** Phase 1. @param {Cancel} entry */
export const beginCancellation = ({ value, sent = Number.POSITIVE_INFINITY }) => {
  execution.cancellation = value
  for (const [key, first] of series) if (first === undefined || first > sent) series.delete(key)
  for (const step of [...pending.values()]) {
    if (continues(step)) continue
    if (step.isWait || step.id > sent) {
      drop(step)
      holdBack(step)
    } else if (step.abort && step.hasOutcome) interruptRequest(step)
  }
  answerTimer = addTimer(ANSWER_MS, () => {
    for (const step of [...pending.values()]) if (step.abort && !continues(step)) interruptRequest(step)
  })
}

/** Phase 2. @param {Turn} turn */
const throwCancellation = (turn) => {
  if (answerTimer !== undefined) timers.delete(answerTimer)
  // A pause in a `catch` block may last for days.
  if (pending.size === 0) fireTimers(Number.POSITIVE_INFINITY, turn, ({ isCleanup }) => isCleanup)
  execution.isCancellationThrown = true
  throwHeld(turn)
}

const isCleaningUp = () => pending.size > 0 || timers.values().some(({ isCleanup }) => isCleanup)

/** @param {Frame} frame @param {Turn} turn */
const interrupt = (frame, turn) => {
  const isAwaited = (frame.waiters ?? frame.site) > 0
  if (frame.isCleanup && frame.scope?.isPause === false && isAwaited)
    noteCutShort('it has awaited a promise that nothing settles after a cancellation')
  turn(() => frame.interrupt?.(cancelled()))
}

/** Phase 3. A function is newer than its caller, so its `finally` runs first. Returns whether nothing is left. @param {Turn} turn */
const unwind = (turn) => {
  /** @type {Frame[]} */
  let frames = []
  let haveTimersFired = false
  for (let count = 0; count < INTERRUPTIONS && !execution.end; count++) {
    holdWaits()
    if (held.length > 0) {
      throwHeld(turn)
      continue
    }
    if (suspended.size === 0) return execution.ending !== undefined || !isCleaningUp()
    if (isCleaningUp()) return false
    if (frames.length === 0) frames = [...suspended].sort((a, b) => a.id - b.id)
    const frame = /** @type {Frame} */ (frames.pop())
    if (frame.interrupt && frame.isCleanup && !haveTimersFired) {
      // Cleanup may wait for a timer that other code has set, such as that of a rate limit.
      haveTimersFired = true
      frames.push(frame)
      fireTimers(Number.POSITIVE_INFINITY, turn)
    } else if (frame.interrupt) interrupt(frame, turn)
  }
  return true
}

/** Goes as far as the outcomes allow. @param {Turn} turn */
export const continueCancellation = (turn) => {
  if (!execution.isCancellationThrown) {
    holdWaits()
    if (series.size > 0 || !pending.values().every(continues)) return
    throwCancellation(turn)
  }
  if (!unwind(turn) || execution.end) return
  const { ending = { thrown: cancelled() }, hiddenFailure } = execution
  if (!('thrown' in ending) || isCancellation(ending.thrown)) return finish(hiddenFailure ?? ending)
  if (isCleanupFailure(ending.thrown)) return finish(ending)
  const { code, message } = errorOf(ending.thrown)
  log(`the cancelled function has thrown ${code}: ${message}`)
  finish(hiddenFailure ?? { thrown: cancelled() })
}
