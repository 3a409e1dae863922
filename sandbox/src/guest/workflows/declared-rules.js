// Races and cancellation of workflows, where the author declares cleanup
// (docs/internals/ordered.md#races-and-cancellation). policy.js says when the engine calls each
// hook of `declaredPolicy`.
//
// A cancellation has two phases, so that cleanup knows the outcomes of all earlier steps, and
// cannot overtake any of them:
//
//   1. Settle.   `comet.signal` aborts. The steps in flight deliver their outcomes. Waits, new
//                steps and new cleanups are blocked.
//   2. Refuse.   The cleanups begin. What was blocked throws RUN_CANCELLED, and so does every
//                later step outside of cleanup.
//
//   cleanup  a task of `comet.cleanup`, which continues after a cancellation (cleanups.js)
//   wait     a sleep or a `receive`
//   turn     one task, such as delivering an outcome, with all promise jobs that follow. So the
//            function runs until it waits again
//   branch   one of several async functions that run concurrently, as in a `Promise.all`
//   series   requests with one Idempotency-Key (a step's `ownKey`), which a cancellation treats as
//            one call in flight (steps.js)
//   stray    a step that was begun as a cleanup ended, and so does not count as cleanup
//   ending   how the function has ended. The run ends later, with `finish` (execution.js)
//
// The flags of `execution` that decide how a cancelled run ends:
//
//   isCancellationThrown  phase 2 has begun
//   isTold                a step has thrown RUN_CANCELLED
//   hasPreventedWork      the cancellation has kept the code from doing something, so even a
//                         returned result does not complete the run
//   hiddenFailure         a failure after the cancellation that the function's own end does not
//                         show. The run ends with it
/** @import { End } from './execution.js' */
/** @import { Cancel, Entry } from './formats.js' */
/** @import { Turns } from './inputs.js' */
/** @import { Context, Policy } from './policy.js' */
/** @import { PendingStep } from './steps.js' */
import { events, followsDom, log, rules } from '../host.js'
import {
  beginDeferred,
  continueCleanups,
  hasCleanups,
  haveCleanupsEnded,
  isInCleanup,
  isInRunningCleanup,
  isSettling,
  noteIfStray,
  noteRejections,
  noteRequest,
  timerContext
} from './cleanups.js'
import { cancelled, execution, finish } from './execution.js'
import {
  blockedSteps,
  blockStep,
  drop,
  inSeries,
  keepBegunSeries,
  NativePromise,
  pending,
  rejectBlockedSteps,
  series,
  then
} from './steps.js'
import { noteAdmitted, noteCleanupOutcome, noteRefused, refusalOf } from './undone.js'
import { coded, errorOf, isOwnCancellation } from './values.js'
import { startTimer } from './waits.js'

/**
 * Further refusals in one turn are blocked, so that a loop which swallows them leaves room for
 * the cleanup of other branches.
 */
const REFUSALS_IN_TURN = 100

/** The signal that `comet.signal` returns outside of cleanup. */
const cancellation = new AbortController().signal

let refusalsInTurn = 0
/**
 * Whether `comet.signal` aborts in this turn. If the function ends or begins a cleanup in this
 * turn, it has reacted to the abort.
 */
let isAborting = false

/**
 * After a cancellation, records an error as a failure of cleanup, unless it is the cancellation
 * itself.
 * @param {unknown} thrown
 */
export const noteFailure = (thrown) => {
  if (execution.cancellation && !isOwnCancellation(thrown)) execution.hiddenFailure ??= { thrown }
}

const neverAborted = new AbortController().signal

/**
 * `comet.signal`. Inside a cleanup it never aborts, so that a helper which passes it to `fetch`
 * works there too.
 */
export const currentSignal = () => (isInCleanup() ? neverAborted : cancellation)

/**
 * Aborts `comet.signal`. If code later reads the signal's `aborted` or `reason`, it may stop early.
 * The run then ends as cancelled, even if the function returns a result. If only listeners have
 * run, listeners.js decides at the end whether they have made a difference.
 * @param {Entry<Cancel>} entry
 */
const abortSignal = ({ value, index, isMuted }) => {
  if (isMuted || execution.isMuted) return
  let isDispatching = true
  try {
    events.abort(cancellation, coded('RUN_CANCELLED', value), (listener) => {
      if (listener && execution.ending === undefined) execution.heardAt = index
      if (!isDispatching) execution.hasPreventedWork = true
    })
  } finally {
    isDispatching = false
  }
}

/**
 * Like `abortSignal`, for an older stored bundle, which lacks `followsDom` (../web/dom.js). There,
 * only a read of the signal's own `aborted` counts, even in a listener.
 * @param {Entry<Cancel>} entry
 */
const abortEarlierSignal = ({ value }) => {
  let isAborted = false
  Object.defineProperty(cancellation, 'aborted', {
    get() {
      execution.hasPreventedWork ||= isAborted
      return isAborted
    },
    set(given) {
      isAborted = given
    }
  })
  events.abort(cancellation, coded('RUN_CANCELLED', value))
}

/**
 * Decides on a new step (`admit`, in policy.js). After a cancellation, only the steps of cleanup
 * and of a begun series may begin. Any other is blocked in phase 1, and throws in phase 2.
 * @param {PendingStep} step
 * @param {Context} context
 */
const admitDeclared = (step, { isCleanup }) => {
  step.isCleanup = isCleanup
  if (!execution.cancellation) return true
  if (isCleanup || series.has(step.ownKey)) {
    noteAdmitted()
    return true
  }
  noteIfStray(step)
  if (execution.isCancellationThrown && ++refusalsInTurn <= REFUSALS_IN_TURN) throw refusalOf(step)
  noteRefused(step)
  blockStep(step)
  return false
}

/**
 * Refuses a restart in a cleanup or after a cancellation. It throws, so that
 * `return comet.restart()` reaches a `catch` without an `await`.
 */
const admitRestart = () => {
  if (isInRunningCleanup())
    throw new TypeError(
      'comet.restart() never returns, so it cannot be part of a cleanup; call it after comet.cleanup()'
    )
  if (execution.cancellation) throw cancelled()
}

/**
 * The waits that have lost a race in this turn.
 * @type {Set<PendingStep>}
 */
const outrun = new Set()

/**
 * While a race is set up: collects the waits that take part in it.
 * @type {PendingStep[] | undefined}
 */
let entrants

/**
 * Counts one more waiter of a sleep or a `receive`. A wait that has lost a race is "parked": it
 * takes no signal and has no timer. A new waiter makes it pending again.
 * @param {PendingStep} step
 */
const addWaiter = (step) => {
  step.waiters = (step.waiters ?? 0) + 1
  entrants?.push(step)
  if (!step.isParked) return
  step.isParked = false
  if (execution.cancellation && !step.isCleanup) return blockStep(step)
  pending.set(step.id, step)
  startTimer(step)
}

/**
 * Counts a wait's waiters by a getter: `await`, `then` and the combinators all read the
 * `constructor` of a promise.
 * @type {Policy['wait']}
 */
const countedWait = (begin) => {
  const [promise, step] = begin(NativePromise)
  if (step === undefined) return promise
  const get = () => {
    addWaiter(step)
    return NativePromise
  }
  return Object.defineProperty(promise, 'constructor', { get })
}

// Wraps `Promise.race` and `Promise.any`, so that a decided race releases the waits in it.
// This file also loads under revisions 1 and 2, and must not wrap them there.
for (const name of rules < 3 ? [] : /** @type {const} */ (['race', 'any'])) {
  /** @type {(items: unknown[]) => Promise<unknown>} */
  const native = Promise[name]
  /**
   * @this {PromiseConstructor}
   * @param {Iterable<unknown>} items
   */
  function race(items) {
    let all
    try {
      // What a generator awaits is not in the race.
      all = [...items]
    } catch (error) {
      return this.reject(error)
    }
    const outer = entrants
    /** @type {PendingStep[]} */
    const steps = []
    entrants = steps
    const result = native.call(this, all)
    entrants = outer
    const release = () => {
      for (const step of steps) {
        step.waiters = (step.waiters ?? 0) - 1
        outrun.add(step)
      }
    }
    if (steps.length > 0) then.call(result, release, release)
    return result
  }
  Object.defineProperty(Promise, name, { value: race })
}

/**
 * Phase 1. Blocks the waits, and the steps that were not sent in time. Cleanup and begun series
 * continue.
 * @param {Entry<Cancel>} entry
 * @returns {Turns}
 */
function* beginSettling(entry) {
  keepBegunSeries()
  for (const step of [...pending.values()])
    if (
      !step.isCleanup &&
      !series.has(step.ownKey) &&
      (step.isWait || step.id > execution.sentBeforeCancellation)
    ) {
      noteIfStray(step)
      drop(step)
      blockStep(step)
    }
  isAborting = execution.ending === undefined
  yield () => (followsDom ? abortSignal(entry) : abortEarlierSignal(entry))
  isAborting = false
  execution.hasCleanedUp ||= hasCleanups()
}

const hasFinished = () => execution.ending !== undefined && !hasCleanups()

/**
 * Phase 2. It begins once the steps in flight have settled. Code that catches RUN_CANCELLED may get
 * further steps blocked (REFUSALS_IN_TURN). If no step is pending then, no outcome would continue
 * the run, so these get their errors in further turns.
 * @returns {Turns}
 */
function* refuseBlocked() {
  if (!execution.cancellation || (!execution.isCancellationThrown && isSettling())) return
  execution.isCancellationThrown = true
  do
    yield () => {
      rejectBlockedSteps()
      beginDeferred()
    }
  while (blockedSteps.length > 0 && pending.size === 0 && !hasFinished() && !execution.end)
}

/**
 * Records how the function has ended. `called` is its promise, which is absent for a restart, or if
 * a callback has thrown.
 * @param {End} end
 */
const endDeclared = (end, /** @type {unknown} */ called) => {
  const isOfCallback = called === undefined && 'thrown' in end
  if (!execution.cancellation || !('thrown' in end)) execution.ending ??= end
  // After a cancellation, a callback's error does not end the function, which may be cleaning up.
  else if (isOfCallback) noteFailure(end.thrown)
  else if (isOwnCancellation(end.thrown)) execution.ending ??= end
  else {
    const { code, message } = errorOf(end.thrown)
    log(`the cancelled function has thrown ${code}: ${message}`)
    // Another error counts as a failed cleanup if a step has thrown the cancellation, and no
    // declared cleanup has run since. But it may be the cancellation itself, of which a library has
    // kept only the message.
    if (execution.isTold && !execution.hasCleanedUp && !message.includes(execution.cancellation))
      noteFailure(end.thrown)
    execution.ending ??= end
  }
}

/**
 * Parks the waits that have lost a race and have no other waiter. Then returns the task of a
 * further turn, if a cleanup needs one, or else ends the run if it is over.
 */
const afterDeclaredTurn = () => {
  refusalsInTurn = 0
  for (const step of outrun)
    if (step.waiters === 0 && pending.has(step.id)) {
      drop(step)
      step.isParked = true
    }
  outrun.clear()
  if (isAborting && (execution.ending || execution.hasCleanedUp)) execution.hasPreventedWork = true
  const next = continueCleanups()
  if (next === undefined) finishIfOver()
  return next
}

/**
 * Ends the run once the function and its cleanups have ended. A cancelled run also waits for its
 * calls and requests in flight. It then ends in one of four ways:
 *
 * - It completes, if the function has returned and the cancellation has not affected it.
 * - It keeps the result for now, if only listeners have heard of the cancellation (listeners.js).
 * - It ends with `hiddenFailure`, if a cleanup has failed.
 * - Otherwise it ends with RUN_CANCELLED: the function's own error if that is one, or a new one.
 */
const finishIfOver = () => {
  const { ending, hiddenFailure, heardAt } = execution
  if (ending === undefined || !haveCleanupsEnded()) return
  if (!execution.cancellation) return finish(ending)
  if (series.size > 0 || pending.values().some(({ send, isWait }) => send && !isWait)) return
  // A function that has returned without being affected by the cancellation completes the run.
  const hasResult = 'result' in ending && !execution.hasPreventedWork && !hiddenFailure
  if (hasResult && heardAt === undefined) finish({ ...ending, isComplete: true })
  // Other branches may have yet to hear of the cancellation, and to clean up.
  else if (execution.isCancellationThrown)
    finish(
      hiddenFailure ??
        (hasResult || isOwnCancellation(ending.thrown) ? ending : { thrown: cancelled() })
    )
}

/** @returns {Context} */
const context = () => {
  const isCleanup = isInCleanup()
  return { isCleanup, isOver: !isCleanup && execution.ending?.restart !== undefined }
}

/** @type {Policy} */
export const declaredPolicy = {
  context,
  requestContext() {
    const own = context()
    if (!own.isCleanup) noteRequest()
    return own
  },
  timerContext,
  apart: (task) => task(),
  admit: admitDeclared,
  admitRestart,
  noteOutcome: noteCleanupOutcome,
  noteRejections,
  wait: countedWait,
  end: endDeclared,
  cancel: beginSettling,
  afterTurn: afterDeclaredTurn,
  afterInput: refuseBlocked,
  whenStuck: refuseBlocked,
  uninterrupted: (key, task) => (isInCleanup() ? task() : inSeries(key, task))
}
