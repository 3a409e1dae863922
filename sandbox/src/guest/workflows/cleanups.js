// `comet.cleanup`, which runs a task that continues when the run is cancelled (declared-rules.js).
// This file decides when a cleanup begins, which code belongs to it, and when it is over.
//
//   deferred ──► running ──► leftovers ──► over
//
//   turn       one stretch of the workflow's function, until it waits again (inputs.js)
//   deferred   of a cleanup that waits to begin, because earlier steps are in flight
//   leftovers  the steps and timers that a cleanup's task has begun, but has not awaited
//   stray      a step or timer that cleanup code has begun in the turn in which the last running
//              cleanup ended. It does not count as cleanup
//   series     several requests with one Idempotency-Key, which count as one call in flight
//   blocked    of a step that throws RUN_CANCELLED later (steps.js)
//
// Strays come from task queues. Suppose that a cleanup passes its refund to a package's queue, in
// which ordinary work also waits. When the refund ends, the queue begins its next task, which
// inherits the cleanup's context. That task must not run after a cancellation. If another cleanup
// is still running, nothing becomes a stray, because the queued task may belong to that cleanup.
/** @import { TimerContext } from './policy.js' */
/** @import { PendingStep } from './steps.js' */
/** @import { Timeout } from './timers.js' */
import { host, log } from '../host.js'
import { execution, needRunning } from './execution.js'
import {
  blockStep,
  drop,
  NativePromise,
  pending,
  rejectBlockedSteps,
  series,
  then
} from './steps.js'
import { lastTimer, timers } from './timers.js'
import { noteFailedCleanup } from './undone.js'
import { coded, isOwnCancellation } from './values.js'

/**
 * The cleanups that wait to begin. `after` is the latest step of the turn in which each was asked
 * for.
 * @type {{ begin(): void, after?: number }[]}
 */
const deferred = []
/** The number of cleanups that have begun and not ended. */
let running = 0

/** Whether the host may have jobs that it counts as cleanup. */
let hasContext = false
/** Whether a cleanup runs, or had leftovers after the last turn. Otherwise no code is cleanup. */
let isOpen = false
/** Whether `isOpen` was true in any turn of the current entry of the journal. */
let wasOpenInEntry = false

/**
 * Tasks that each get a turn of their own, straight after this one.
 * @type {(() => void)[]}
 */
const nextTurns = []

/**
 * What has happened in the current turn. `hasBegun` and `hasEnded` are about cleanups, and
 * `isOfStray` says that a stray timer has fired.
 */
const newTurn = () => ({
  stepsBefore: execution.lastStep,
  timersBefore: lastTimer,
  hasBegun: false,
  hasEnded: false,
  /** Whether other code has called `fetch`, whose step begins some promise jobs later. */
  hasRequest: false,
  isOfStray: false
})
let turn = newTurn()

/**
 * Runs the task as cleanup, or as ordinary code. The host passes that on to the promise jobs that
 * the task leads to (../../machine/cleanup-context.ts).
 * @type {(isCleanup: boolean, task: () => unknown) => unknown}
 */
const runAs = (isCleanup, task) => {
  const outer = host('cleanup', isCleanup)
  try {
    return task()
  } finally {
    host('cleanup', outer)
  }
}

/** Whether the code that is running belongs to a cleanup, or to its leftovers. */
export const isInCleanup = () => {
  if (isOpen) return host('cleanup')
  // A job of a cleanup that is over must not pass its context on, or the next cleanup would adopt
  // it.
  if (hasContext) host('cleanup', false)
  return false
}

export const isInRunningCleanup = () => running > 0 && isInCleanup()

export const hasCleanups = () => running + deferred.length > 0

/**
 * Whether any step outside of cleanup is pending. A cancellation waits for such steps before it
 * throws.
 */
export const isSettling = () =>
  series.size > 0 || pending.values().some(({ isCleanup }) => !isCleanup)

/**
 * The number of the oldest call or request outside of cleanup that has no response, or Infinity.
 * Waits and streamed bodies may take days, so they do not count.
 */
const oldestInFlight = () => {
  const step = pending
    .values()
    .find(({ isCleanup, isWait, hasOutcome }) => !isCleanup && !isWait && !hasOutcome)
  let oldest = step?.id ?? Number.POSITIVE_INFINITY
  // A series counts from its first step. That is undefined if it has begun none yet.
  for (const first of series.values()) oldest = Math.min(oldest, first ?? oldest)
  return oldest
}

/**
 * Whether a new cleanup is deferred, so that it overtakes neither earlier steps nor earlier
 * cleanups. After a cancellation, it waits only during phase 1 (declared-rules.js). Otherwise it
 * waits for a deferred cleanup, for a `fetch` whose step is about to begin, and for any call or
 * request in flight.
 */
const hasToWait = () =>
  execution.cancellation
    ? !execution.isCancellationThrown && isSettling()
    : deferred.length > 0 || turn.hasRequest || oldestInFlight() <= execution.lastStep

export const noteRequest = () => {
  turn.hasRequest = true
}

/** @param {string} message */
const abandoned = (message, stack = '') =>
  Object.assign(coded('CLEANUP_ABANDONED', message), { stack })

/**
 * Records the error of a cleanup, which becomes the run's `cleanupError`.
 * @param {unknown} thrown by a cleanup
 */
const noteThrown = (thrown) => {
  if (!execution.cancellation) return noteFailedCleanup(thrown)
  const message =
    'a cleanup has ended with RUN_CANCELLED; it has used a comet.signal, a wait or a queue from outside of comet.cleanup'
  execution.hiddenFailure ??= {
    thrown: isOwnCancellation(thrown) ? abandoned(message, Object(thrown).stack) : thrown
  }
}

/**
 * Reports a failed cleanup if a step that the cancellation refuses is a stray.
 * @param {PendingStep} step
 */
export const noteIfStray = (step) => {
  if (!step.isStray && !turn.isOfStray) return
  execution.hasPreventedWork = true
  const label = `${step.kind} ${step.name}`.trim()
  noteFailedCleanup(
    abandoned(
      `${label} was refused, because it was begun at the end of a cleanup, which has not awaited it`
    )
  )
}

/**
 * Records an unhandled rejection as a failure of cleanup, if a cleanup was open during this entry.
 * @param {string[]} messages of the promises that were rejected in this entry, and that nothing has
 *   handled
 */
export const noteRejections = ([message]) => {
  if (wasOpenInEntry && message !== undefined)
    noteFailedCleanup(
      abandoned(
        `during a cleanup, nothing has awaited a promise, which was rejected with "${message}"`
      )
    )
  wasOpenInEntry = false
}

/** @param {unknown} task */
export const cleanup = (task) =>
  new NativePromise((resolve, reject) => {
    needRunning('comet.cleanup()')
    if (typeof task !== 'function') throw new TypeError('comet.cleanup() needs a function')
    // The outer cleanup may handle the error of an inner one.
    const isNested = isInRunningCleanup()
    /** @param {() => void} settle */
    const end = (settle) => {
      turn.hasEnded = true
      // The promise is settled in a turn of its own. Otherwise the caller's next cleanup would hide
      // the strays of this one.
      if (--running === 0 && !turn.hasBegun) nextTurns.push(settle)
      else settle()
    }
    /** @param {unknown} thrown */
    const fail = (thrown) => {
      if (!isNested) noteThrown(thrown)
      end(() => reject(thrown))
    }
    /** @param {unknown} result */
    const succeed = (result) => end(() => resolve(result))
    const begin = () => {
      running++
      hasContext = isOpen = turn.hasBegun = true
      runAs(true, () => then.call(new NativePromise((adopt) => adopt(task())), succeed, fail))
    }
    execution.hasCleanedUp = execution.cancellation !== undefined
    if (!isNested && hasToWait()) deferred.push({ begin })
    else begin()
  })

/** Begins the oldest `count` deferred cleanups. */
export const beginDeferred = (count = deferred.length) => {
  for (const { begin } of deferred.splice(0, count)) begin()
}

/**
 * A timer's callback is cleanup if the code that has set the timer was.
 * @returns {TimerContext}
 */
export const timerContext = () => ({
  isCleanup: isInCleanup(),
  run(task, { isCleanup, isStray }) {
    turn.isOfStray = isStray === true
    return isCleanup ? runAs(true, task) : task()
  }
})

/**
 * The last cleanup has ended in this turn, so the steps and timers that cleanup has begun in it
 * become strays.
 */
const dismissStrays = () => {
  const stray = { isCleanup: false, isStray: true }
  for (const [id, timer] of timers)
    if (id > turn.timersBefore && timer.isCleanup) Object.assign(timer, stray)
  const steps = [...pending.values()].filter(
    ({ id, isCleanup }) => id > turn.stepsBefore && isCleanup
  )
  for (const step of steps) Object.assign(step, stray)
  // After a cancellation, strays are refused like any other step outside of cleanup.
  if (!execution.cancellation || steps.length === 0) return
  for (const step of steps) {
    noteIfStray(step)
    drop(step)
    blockStep(step)
  }
  if (execution.isCancellationThrown) nextTurns.unshift(rejectBlockedSteps)
}

/** @returns {(PendingStep | Timeout)[]} strays too */
const leftovers = () =>
  hasContext
    ? [
        ...pending.values(),
        ...timers.values().filter(({ isUnreferenced }) => !isUnreferenced)
      ].filter(({ isCleanup, isStray }) => isCleanup || isStray)
    : []

/**
 * Whether a leftover may never end: a `receive` without a timeout, or an interval.
 * @param {PendingStep | Timeout} left
 */
const isEndless = (left) =>
  'kind' in left ? left.kind === 'receive' && left.until === undefined : left.every !== undefined

/** Runs after each turn. Returns the task of the next turn, if one has to follow at once. */
export const continueCleanups = () => {
  wasOpenInEntry ||= isOpen
  // No cleanup runs any more. If the last has ended in this turn, and none has begun in it, the
  // turn's new steps and timers are strays. Any other leftovers keep `isOpen` set.
  if (isOpen && running === 0) {
    if (turn.hasEnded && !turn.hasBegun) dismissStrays()
    isOpen = leftovers().some(({ isCleanup }) => isCleanup)
  }
  turn = newTurn()
  // The cleanups that were deferred in this turn wait for all steps up to the turn's last.
  for (let at = deferred.length - 1; at >= 0 && deferred[at].after === undefined; at--)
    deferred[at].after = execution.lastStep
  // Queued tasks go first. After a cancellation, phase 2 begins the deferred cleanups instead
  // (declared-rules.js).
  if (nextTurns.length > 0 || deferred.length === 0 || execution.cancellation)
    return nextTurns.shift()
  // A deferred cleanup is ready once none of the steps that it waits for is in flight.
  const oldest = oldestInFlight()
  const ready = deferred.findLastIndex(({ after = 0 }) => after < oldest) + 1
  return ready > 0 ? () => beginDeferred(ready) : undefined
}

/**
 * Whether the run may end. It waits for the leftovers that end by themselves, and reports the
 * others.
 */
export const haveCleanupsEnded = () => {
  if (hasCleanups()) return false
  const left = leftovers()
  if (!left.every(isEndless)) return false
  if (left.length === 0) return true
  const message =
    'a cleanup has left an interval, or a comet.receive without a timeout, which ends with the run'
  log(message)
  noteFailedCleanup(abandoned(message))
  return true
}
