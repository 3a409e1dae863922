// Races and cancellation of workflows as release 0.4.0 had them (../policy.js). This folder infers what is cleanup, and what has lost a race, from marks:
// calls that the bundler inserts (packages/ordered/aso/src/workflows/marked/marks.ts).
// The folder is frozen: journals depend on every promise job here, and deployed workflows on every heuristic. Add no further ones.
/** @import { Policy } from '../policy.js' */
import { execution, finish } from '../execution.js'
import { inSeries, NativePromise } from '../steps.js'
import { admitMarked, beginCancellation, continueCancellation } from './cancellation.js'
import { noteOutcome } from './cleanup.js'
import { current, endFrame, Frame, within } from './frames.js'
import { linked, linkOf } from './links.js'
import { parkLosers, reviveLosers, WaitLink } from './losers.js'

/** @type {Policy} */
export const markedPolicy = {
  context: () => current,
  requestContext: () => new Frame(current),
  timerContext() {
    const frame = new Frame(current)
    // The retries of a cancelled run are refused, so they need no pauses.
    const isHurried = frame.isRepeating
    return { run: (task) => within(frame, task), isCleanup: frame.isCleanup || isHurried, isHurried }
  },
  apart: (task) => within(new Frame(undefined), task),
  admit: admitMarked,
  wait(begin) {
    const [promise, step] = begin(NativePromise)
    return step ? linked(promise, new WaitLink(step)) : promise
  },
  noteOutcome(step, outcome) {
    if (!step.hasOutcome) noteOutcome(step, outcome)
    if (step.repeated && !outcome.error) step.repeated.isResolved = true
  },
  // The rest of the turn may still begin steps, as a `fetch` does that nothing awaits.
  end(end, called) {
    if (called && 'thrown' in end) new Frame(undefined).threw(end.thrown, linkOf(called))
    execution.ending ??= end
    if (end.restart) endFrame()
  },
  cancel: beginCancellation,
  afterTurn() {
    parkLosers()
    const { ending, cancellation, isCutShort } = execution
    if (ending === undefined) return
    if (cancellation === undefined) finish(ending)
    else if ('result' in ending && !isCutShort) finish({ ...ending, isComplete: true })
  },
  afterInput: continueCancellation,
  whenStuck: reviveLosers,
  uninterrupted: inSeries
}
