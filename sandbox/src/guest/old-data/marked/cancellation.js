// Cancels a workflow's function under the rules of 0.4.0 (rules.js). Stored runs replay through
// this file, so its behaviour and its order of promise jobs must stay as they are.
//
// Take this function, cancelled while the charge is in flight:
//
//   try {
//     await bank.charge()          1. Settle. The charge delivers its outcome.
//     await shop.ship()               A new step is blocked: it neither begins nor throws.
//   } catch {                      2. Throw. The blocked step throws RUN_CANCELLED.
//     await bank.refund()             Code in `catch` or `finally` is cleanup, whose steps begin.
//     await neverSettles           3. Unwind. When cleanup has no step in flight, the remaining
//   }                                 awaits throw too, the newest first.
//
// Phase 1 comes first so that cleanup knows all that has been done. It also blocks the waits, which
// are the sleeps and receives. frames.js infers which code is cleanup, and cleanup.js decides which
// of its sleeps may continue.
//
// Each task that a generator here yields runs in a turn of its own: the workflow's function
// continues until it waits again (../../workflows/inputs.js).
/** @import { Frame } from './frames.js' */
/** @import { Turns } from '../../workflows/inputs.js' */
/** @import { PendingStep } from '../../workflows/steps.js' */
import { log } from '../../host.js'
import { cancelled, execution, finish } from '../../workflows/execution.js'
import {
  blockedSteps,
  blockStep,
  drop,
  isStillAwaited,
  keepBegunSeries,
  pending,
  rejectBlockedSteps,
  series
} from '../../workflows/steps.js'
import { addTimer, fireTimers, timers } from '../../workflows/timers.js'
import { noteRefused } from '../../workflows/undone.js'
import { errorOf, isOwnCancellation } from '../../workflows/values.js'
import {
  cleanupWait,
  isCleanupFailure,
  maySleep,
  noteAbandonedCleanup,
  noteRefusedStep,
  noteRefusedWait
} from './cleanup.js'
import { suspended } from './frames.js'

/**
 * How long a request in flight may take to respond. It leaves cleanup half of the time that a
 * second cancellation allows.
 */
const RESPONSE_GRACE_MS = 5_000

/** Code that answers each interruption with another wait is given up after this many. */
const MAX_INTERRUPTIONS = 20_000

/** @type {number | undefined} */
let responseTimer

/**
 * The requests that the cancellation has ended, by the digests of their content.
 * @type {Map<string, PendingStep[]>}
 */
const interruptedRequests = new Map()

// ── which steps may begin, or continue ──

/**
 * Blocks a step. If cleanup is waiting for it, that cleanup counts as abandoned.
 * @param {PendingStep} step
 */
const blockAndNote = (step) => {
  blockStep(step)
  if (isStillAwaited(step)) noteRefusedWait(step.wait, step.kind)
}

/**
 * Whether a step may begin although the run is cancelled.
 * @param {PendingStep} step
 */
const mayBegin = (step) => {
  // A series is several requests with one Idempotency-Key, which count as one call in flight.
  // A short sleep of cleanup may be the timeout of a step that begins later in this turn, so
  // `blockNewWaits` decides on it afterwards.
  if (series.has(step.ownKey) || step.wait?.isShort) return true
  const originals = interruptedRequests.get(step.digest)
  if (originals === undefined || !step.isCleanup) return step.isCleanup
  // Cleanup may repeat an interrupted request to learn its outcome. With another Idempotency-Key,
  // the request could take effect twice.
  const at = originals.findIndex(({ ownKey }) => ownKey === step.ownKey)
  // Another key is allowed once a repetition has revealed the outcome of each of them.
  if (at < 0 && originals.every(({ isResolved }) => isResolved)) return true
  if (at < 0) {
    noteAbandonedCleanup(
      `it may repeat the interrupted ${step.name} only with the same Idempotency-Key`,
      new Error()
    )
    return false
  }
  step.repeated = originals[at]
  // Moves it to the end, so that the next repetition takes another of several equal requests.
  originals.push(...originals.splice(at, 1))
  return true
}

/**
 * Decides on a new step. Returns true if it begins, and false if phase 1 blocks it. After phase 1,
 * a step that may not begin throws instead.
 * @param {PendingStep} step
 * @param {Frame} frame the function call that asks for it
 */
export const admitMarked = (step, frame) => {
  const { kind, name, send, until } = step
  // Calls and requests have `send`. Waits do not, and only those of cleanup get `step.wait`.
  step.isCleanup = frame.isCleanup && send !== undefined
  if (send === undefined) step.wait = cleanupWait(frame, kind === 'sleep' ? until : undefined)
  if (step.isCleanup && frame.scope) frame.scope.hasStep = true
  if (!execution.cancellation || mayBegin(step)) return true
  noteRefused(step)
  if (!execution.isCancellationThrown) {
    blockAndNote(step)
    return false
  }
  noteRefusedWait(step.wait, kind)
  if (send) noteRefusedStep(name)
  throw cancelled()
}

/**
 * Aborts a `fetch` in flight, which cleanup may then repeat.
 * @param {PendingStep} step
 */
const interruptRequest = (step) => {
  if (!step.hasOutcome)
    log(`the cancellation has interrupted ${step.name}, which may have taken effect`)
  interruptedRequests.set(step.digest, [...(interruptedRequests.get(step.digest) ?? []), step])
  drop(step)
  blockAndNote(step)
}

/** @param {PendingStep} step */
const survivesCancellation = ({ isCleanup, ownKey, wait }) =>
  isCleanup || series.has(ownKey) || maySleep(wait)

/** Blocks the waits that cleanup has begun since the cancellation, unless they may continue. */
const blockNewWaits = () => {
  for (const step of pending.values())
    if (step.wait && !survivesCancellation(step)) {
      drop(step)
      blockAndNote(step)
    }
}

// ── the phases ──

/** Phase 1. Of the steps in flight, only requests have `abort`. */
export const beginCancellation = () => {
  keepBegunSeries()
  for (const step of [...pending.values()]) {
    if (survivesCancellation(step)) continue
    if (step.isWait || step.id > execution.sentBeforeCancellation) {
      drop(step)
      blockAndNote(step)
    }
    // A response that is being streamed may never end.
    else if (step.abort && step.hasOutcome) interruptRequest(step)
  }
  responseTimer = addTimer(RESPONSE_GRACE_MS, () => {
    for (const step of [...pending.values()])
      if (step.abort && !survivesCancellation(step)) interruptRequest(step)
  })
}

/**
 * Phase 2.
 * @returns {Turns}
 */
function* throwCancellation() {
  if (responseTimer !== undefined) timers.delete(responseTimer)
  // A timer in a `catch` block may last for days, so those of cleanup fire now.
  if (pending.size === 0) yield* fireTimers(Number.POSITIVE_INFINITY, ({ isCleanup }) => isCleanup)
  execution.isCancellationThrown = true
  yield rejectBlockedSteps
}

const isCleaningUp = () => pending.size > 0 || timers.values().some(({ isCleanup }) => isCleanup)

/**
 * Throws RUN_CANCELLED at the `await` where a function call is waiting.
 * @param {Frame} frame
 * @returns {Turns}
 */
function* interruptFrame(frame) {
  // If its waiters were never counted, a function of the author (`site` above 0) counts as awaited.
  const isAwaited = (frame.waiters ?? frame.site) > 0
  // Nothing is lost if cleanup was only pausing before a retry.
  if (frame.isCleanup && frame.scope?.isPause === false && isAwaited)
    noteAbandonedCleanup('it has awaited a promise that nothing settles after a cancellation')
  yield () => frame.interrupt?.(cancelled())
}

/**
 * Phase 3. A function is newer than its caller, so its `finally` runs first. Returns whether
 * nothing is left.
 * @returns {Generator<() => unknown, boolean, void>}
 */
function* unwind() {
  /** @type {Frame[]} */
  let frames = []
  let haveTimersFired = false
  for (let count = 0; count < MAX_INTERRUPTIONS && !execution.end; count++) {
    blockNewWaits()
    if (blockedSteps.length > 0) {
      yield rejectBlockedSteps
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
    } else if (frame.interrupt) yield* interruptFrame(frame)
  }
  return true
}

/**
 * Runs after each input of a cancelled run. It enters the next phase if it can, and ends the run
 * after the last.
 * @returns {Turns}
 */
export function* continueCancellation() {
  if (!execution.isCancellationThrown) {
    blockNewWaits()
    if (series.size > 0 || !pending.values().every(survivesCancellation)) return
    yield* throwCancellation()
  }
  if (!(yield* unwind()) || execution.end) return
  // `ending` is how the function has ended, if it has. A failure of cleanup overrides a result and
  // the cancellation itself. `hiddenFailure` is such a failure that the function did not throw.
  const { ending = { thrown: cancelled() }, hiddenFailure } = execution
  if (!('thrown' in ending) || isOwnCancellation(ending.thrown))
    return finish(hiddenFailure ?? ending)
  if (isCleanupFailure(ending.thrown)) return finish(ending)
  const { code, message } = errorOf(ending.thrown)
  log(`the cancelled function has thrown ${code}: ${message}`)
  finish(hiddenFailure ?? { thrown: cancelled() })
}
