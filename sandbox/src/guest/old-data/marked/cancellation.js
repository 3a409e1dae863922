// Cancels a workflow's function under the rules of 0.4.0 (rules.js). There are three phases, so
// that the code which cleans up knows all that has been done:
//
//   1. Settle.   New steps are held back, unless cleanup begins them. Calls and requests in flight
//                deliver their outcomes.
//   2. Throw.    The waits, and the steps that were held back, throw RUN_CANCELLED.
//   3. Unwind.   Whenever no cleanup is under way, the newest of the remaining awaits is
//                interrupted, until none is left.
//
//   cleanup  code that may still begin steps after a cancellation, as inferred from `catch` and
//            `finally`
//   frame    one call of an async function or of a callback. It knows whether its code is cleanup
//            (frames.js)
//   wait     a sleep or a `receive`. Only those of cleanup have `step.wait`, which says whether
//            they may continue (cleanup.js)
//   request  a step of `fetch`. Only these have `abort`, and `ownKey` is the Idempotency-Key that
//            the code has set
//   series   requests with one such key, which count as one call in flight
//            (../../workflows/steps.js)
//   Turns    a generator of tasks. Each runs in a turn: the function continues until it waits again
//            (../../workflows/inputs.js)
/** @import { Frame } from './frames.js' */
/** @import { Turns } from '../../workflows/inputs.js' */
/** @import { PendingStep } from '../../workflows/steps.js' */
import { log } from '../../host.js'
import { cancelled, execution, finish } from '../../workflows/execution.js'
import {
  drop,
  held,
  holdBack,
  isAttended,
  keepBegunSeries,
  pending,
  series,
  throwHeld
} from '../../workflows/steps.js'
import { addTimer, fireTimers, timers } from '../../workflows/timers.js'
import { noteRefused } from '../../workflows/undone.js'
import { errorOf, isOwnCancellation } from '../../workflows/values.js'
import {
  cleanupWait,
  isCleanupFailure,
  maySleep,
  noteCutShort,
  noteRefusedStep,
  noteRefusedWait
} from './cleanup.js'
import { suspended } from './frames.js'

/**
 * How long a request in flight may take to answer. It leaves cleanup half of the time that a second
 * cancellation allows.
 */
const ANSWER_MS = 5_000

/** Code that answers each interruption with another wait is given up after this many. */
const INTERRUPTIONS = 20_000

/** @type {number | undefined} */
let answerTimer

/**
 * The requests that the cancellation has ended, by their digests. @type {Map<string,
 * PendingStep[]>}
 */
const interruptedRequests = new Map()

/** @param {PendingStep} step */
const hold = (step) => {
  holdBack(step)
  // A step is attended unless all code that awaited it has stopped waiting, as after a lost race.
  if (isAttended(step)) noteRefusedWait(step.wait, step.kind)
}

/** Whether a step may begin although the run is cancelled. @param {PendingStep} step */
const mayBegin = (step) => {
  // The step for which a sleep is the timeout may begin later in this turn, so `holdWaits` decides
  // after it.
  if (series.has(step.ownKey) || step.wait?.isShort) return true
  const earlier = interruptedRequests.get(step.digest)
  if (earlier === undefined || !step.isCleanup) return step.isCleanup
  // Cleanup may ask for the outcome of an interrupted request. With another key, that would perform
  // it a second time.
  const at = earlier.findIndex(({ ownKey }) => ownKey === step.ownKey)
  // An interrupted request is resolved once a repetition of it has got a response.
  if (at < 0 && earlier.every(({ isResolved }) => isResolved)) return true
  if (at < 0) {
    noteCutShort(
      `it may repeat the interrupted ${step.name} only with the same Idempotency-Key`,
      new Error()
    )
    return false
  }
  step.repeated = earlier[at]
  // Moves it to the end, so that the next repetition takes another of several equal requests.
  earlier.push(...earlier.splice(at, 1))
  return true
}

/**
 * Returns whether the step begins, or false if it is held back. Throws if it is refused. @param
 * {PendingStep} step @param {Frame} frame that asks for it
 */
export const admitMarked = (step, frame) => {
  const { kind, name, send, until } = step
  step.isCleanup = frame.isCleanup && send !== undefined
  if (send === undefined) step.wait = cleanupWait(frame, kind === 'sleep' ? until : undefined)
  if (step.isCleanup && frame.scope) frame.scope.hasStep = true
  if (!execution.cancellation || mayBegin(step)) return true
  noteRefused(step)
  if (!execution.isCancellationThrown) {
    hold(step)
    return false
  }
  noteRefusedWait(step.wait, kind)
  if (send) noteRefusedStep(name)
  throw cancelled()
}

/** @param {PendingStep} step */
const interruptRequest = (step) => {
  if (!step.hasOutcome)
    log(`the cancellation has interrupted ${step.name}, which may have taken effect`)
  interruptedRequests.set(step.digest, [...(interruptedRequests.get(step.digest) ?? []), step])
  drop(step)
  hold(step)
}

/** @param {PendingStep} step */
const continues = ({ isCleanup, ownKey, wait }) => isCleanup || series.has(ownKey) || maySleep(wait)

/** Ends the waits that cleanup has begun since the cancellation, unless they may continue. */
const holdWaits = () => {
  for (const step of pending.values())
    if (step.wait && !continues(step)) {
      drop(step)
      hold(step)
    }
}

/** Phase 1. */
export const beginCancellation = () => {
  keepBegunSeries()
  for (const step of [...pending.values()]) {
    if (continues(step)) continue
    if (step.isWait || step.id > execution.sentBeforeCancellation) {
      drop(step)
      hold(step)
    } else if (step.abort && step.hasOutcome) interruptRequest(step)
  }
  answerTimer = addTimer(ANSWER_MS, () => {
    for (const step of [...pending.values()])
      if (step.abort && !continues(step)) interruptRequest(step)
  })
}

/** Phase 2. @returns {Turns} */
function* throwCancellation() {
  if (answerTimer !== undefined) timers.delete(answerTimer)
  // A pause in a `catch` block may last for days.
  if (pending.size === 0) yield* fireTimers(Number.POSITIVE_INFINITY, ({ isCleanup }) => isCleanup)
  execution.isCancellationThrown = true
  yield throwHeld
}

const isCleaningUp = () => pending.size > 0 || timers.values().some(({ isCleanup }) => isCleanup)

/** @param {Frame} frame @returns {Turns} */
function* interrupt(frame) {
  // If its waiters were never counted, a function of the author (`site` above 0) counts as awaited.
  const isAwaited = (frame.waiters ?? frame.site) > 0
  if (frame.isCleanup && frame.scope?.isPause === false && isAwaited)
    noteCutShort('it has awaited a promise that nothing settles after a cancellation')
  yield () => frame.interrupt?.(cancelled())
}

/**
 * Phase 3. A function is newer than its caller, so its `finally` runs first. Returns whether
 * nothing is left. @returns {Generator<() => unknown, boolean, void>}
 */
function* unwind() {
  /** @type {Frame[]} */
  let frames = []
  let haveTimersFired = false
  for (let count = 0; count < INTERRUPTIONS && !execution.end; count++) {
    holdWaits()
    if (held.length > 0) {
      yield throwHeld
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
      yield* fireTimers(Number.POSITIVE_INFINITY)
    } else if (frame.interrupt) yield* interrupt(frame)
  }
  return true
}

/** Goes as far as the outcomes allow. @returns {Turns} */
export function* continueCancellation() {
  if (!execution.isCancellationThrown) {
    holdWaits()
    if (series.size > 0 || !pending.values().every(continues)) return
    yield* throwCancellation()
  }
  if (!(yield* unwind()) || execution.end) return
  // `ending` is how the function has ended while other code still ran. `hiddenFailure` is a failure
  // of cleanup that this end does not show.
  const { ending = { thrown: cancelled() }, hiddenFailure } = execution
  if (!('thrown' in ending) || isOwnCancellation(ending.thrown))
    return finish(hiddenFailure ?? ending)
  if (isCleanupFailure(ending.thrown)) return finish(ending)
  const { code, message } = errorOf(ending.thrown)
  log(`the cancelled function has thrown ${code}: ${message}`)
  finish(hiddenFailure ?? { thrown: cancelled() })
}
