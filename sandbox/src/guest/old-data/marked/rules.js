// Races and cancellation of workflows as release 0.4.0 had them. The author declares nothing, so
// this folder infers what is cleanup, and what has lost a race. This file connects the folder to
// the engine, which calls the hooks below (../../workflows/policy.js). The folder is frozen:
// journals depend on every promise job here, and deployed workflows on every heuristic. Add no
// further ones.
//
//   cleanup  code that may still begin steps after a cancellation, such as a refund
//   mark     a call that the bundler inserts into the workflow's code, to report what it does
//   frame    one call of an async function or of a callback. It knows whether its code is cleanup,
//            and passes that on to the frames that it creates (frames.js)
//   link     the record of a promise: what it waits for, and how many wait for it (links.js)
//   loser    a sleep or a `receive` that has lost a race. It is parked: it takes no signal and has
//            no timer, until it is awaited again (losers.js)
//   turn     one task, such as delivering an outcome, with all promise jobs that follow. So the
//            function runs until it waits again
/** @import { Policy } from '../../workflows/policy.js' */
import { execution, finish } from '../../workflows/execution.js'
import { inSeries, NativePromise } from '../../workflows/steps.js'
import { admitMarked, beginCancellation, continueCancellation } from './cancellation.js'
import { noteOutcome } from './cleanup.js'
import { current, endFrame, Frame, within } from './frames.js'
import { linked, linkOf } from './links.js'
import { parkLosers, reviveLosers, WaitLink } from './losers.js'

/** @type {Policy} */
export const markedPolicy = {
  // The context of a step is the frame that is running. A `fetch` and a timer act later, so each
  // gets a new frame, which inherits from that one now.
  context: () => current,
  requestContext: () => new Frame(current),
  timerContext() {
    const frame = new Frame(current)
    // A repeating frame retries after it has caught the cancellation. Its steps will be refused, so
    // its backoff is "hurried": it has no delay.
    const isHurried = frame.isRepeating
    return {
      run: (task) => within(frame, task),
      isCleanup: frame.isCleanup || isHurried,
      isHurried
    }
  },
  // The engine's own tasks run in a frame without a parent, which is not cleanup.
  apart: (task) => within(new Frame(undefined), task),
  // Decides whether a step may begin. After a cancellation, as a rule, only those of cleanup may.
  admit: admitMarked,
  // Begins a sleep or a `receive`. Its link notices when nothing awaits it any more.
  wait(begin) {
    const [promise, step] = begin(NativePromise)
    return step ? linked(promise, new WaitLink(step)) : promise
  },
  noteOutcome(step, outcome) {
    // A response may come in parts. The first tells whether a step of cleanup has failed.
    if (!step.hasOutcome) noteOutcome(step, outcome)
    // Cleanup has repeated a request that the cancellation interrupted, and so has learnt the
    // outcome of that one too.
    if (step.repeated && !outcome.error) step.repeated.isResolved = true
  },
  // The function has returned, thrown or restarted, or a callback has thrown. `called` is the
  // function's promise, if that has settled.
  end(end, called) {
    // Records whether the error has come from cleanup, unless a frame has done so. An error of
    // other code does not become a cancelled run's `cleanupError`. The new frame is blank, so the
    // function's own frame decides, which is the link of `called`.
    if (called && 'thrown' in end) new Frame(undefined).threw(end.thrown, linkOf(called))
    // The end is only noted, and `afterTurn` finishes the run. Until then steps may still begin,
    // such as that of a `fetch` which nothing awaits.
    execution.ending ??= end
    // The code that follows `comet.restart()` must begin none.
    if (end.restart) endFrame()
  },
  cancel: beginCancellation,
  afterTurn() {
    parkLosers()
    const { ending, cancellation, hasPreventedWork } = execution
    if (ending === undefined) return
    if (cancellation === undefined) finish(ending)
    // A cancelled function completes if it has returned, and the cancellation has kept it from
    // nothing. Otherwise `continueCancellation` ends it.
    else if ('result' in ending && !hasPreventedWork) finish({ ...ending, isComplete: true })
  },
  // Runs after each input of a cancelled run.
  afterInput: continueCancellation,
  // No step and no timer is left, so the function can only be waiting for a loser.
  whenStuck: reviveLosers,
  // Runs a task whose requests a cancellation treats as one call in flight.
  uninterrupted: inSeries
}
