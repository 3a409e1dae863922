// The execution of a workflow's function: what the heap knows of a run. None of it is stored,
// because a replay of the journal builds it again. A heap holds one execution, because the
// variables of the author's modules are part of it.
//
//   entry    one input in the run's journal: the start, the outcome of a step, a signal, a
//            cancellation, or the passing of time
//   turn     one task, such as delivering an outcome, with all promise jobs that follow. So the
//            function runs until it waits again
//   heap     the interpreter's memory, with the suspended function. The node caches it between
//            events, and a replay of the journal rebuilds it
//   cleanup  code that may still begin steps after a cancellation, such as a refund
/** @import { Arguments, Effects, Entry, Start } from './formats.js' */
import { coded } from './values.js'

/**
 * How the function has ended: with a `result`, a `restart`, or a `thrown` error. `isComplete` says
 * that a cancellation has come too late to change anything.
 * @typedef {{ result?: unknown, restart?: Arguments, thrown?: unknown, isComplete?: true }} End
 */

export const execution = {
  /** The number of the latest step. */
  lastStep: 0,
  /** @type {unknown} */
  progress: undefined,
  /**
   * How the function has ended, while other parts of the code still run.
   * @type {End | undefined}
   */
  ending: undefined,
  /**
   * Set once all of the code is over.
   * @type {End | undefined}
   */
  end: undefined,
  /**
   * The message of the cancellation.
   * @type {string | undefined}
   */
  cancellation: undefined,
  /** The steps up to this number had been sent when the cancellation came. */
  sentBeforeCancellation: Number.POSITIVE_INFINITY,
  lastStepBeforeCancellation: 0,
  /** Whether the steps that were in flight have settled, and the cancellation has been thrown. */
  isCancellationThrown: false,
  /** Whether the cancellation has kept the code from doing something. */
  hasPreventedWork: false,
  /**
   * The index of the cancellation's entry in the journal. It is set only if a listener of
   * `comet.signal` was called before the function had ended (listeners.js).
   * @type {number | undefined}
   */
  heardAt: undefined,
  /** Whether `comet.signal` does not abort in this replay (listeners.js). */
  isMuted: false,
  /** Whether a step has thrown RUN_CANCELLED. */
  isTold: false,
  /** Whether a declared cleanup has run since the cancellation. */
  hasCleanedUp: false,
  /**
   * A failure of cleanup that the function's own end does not show.
   * @type {End | undefined}
   */
  hiddenFailure: undefined,
  /**
   * The sandbox steps that this event has left for further entries, after the function's latest
   * turn (REPLAY in ../../limits.ts).
   */
  stepsLeft: 0
}

/**
 * The entry with which the run has started, or last restarted.
 * @type {Entry<Start>}
 */
export let start
/**
 * What the function has done since it saw the current entry.
 * @type {Effects}
 */
export let effects
/** The function's clock. */
export let now = 0
/** Whether the current entry is shown again, so that its log lines have been written before. */
export let isSilent = false
let isRunning = false

/**
 * Called before the function sees an entry, as `leave` is afterwards (inputs.js).
 * @param {Entry} entry
 * @param {boolean} isRepeated
 * @param {boolean} wasPaused whether an earlier event has begun this entry
 */
export const enter = (entry, isRepeated, wasPaused) => {
  isRunning = true
  isSilent = isRepeated
  if (wasPaused) return
  if (entry.type === 'start') {
    start = entry
    execution.lastStep = entry.lastStep
  }
  now = Math.max(now, entry.at)
  effects = { began: [], ended: [] }
}

export const leave = () => {
  isRunning = isSilent = false
}

/**
 * Throws unless the function is being shown an entry. `what` names the call in the error.
 * @param {string} what
 */
export const needRunning = (what) => {
  if (!isRunning)
    throw coded('IMPURE', `${what} is only available while the workflow's function runs`)
}

/**
 * Records that all of the code is over. Only the first call counts.
 * @param {End} end
 */
export const finish = (end) => {
  execution.end ??= end
}

/** The error that tells the code of the cancellation. */
export const cancelled = () => {
  execution.hasPreventedWork = execution.isTold = true
  return coded('RUN_CANCELLED', `${execution.cancellation}`)
}

/** Whether the function has failed. What it throws after a cancellation is no failure. */
export const hasThrown = () =>
  execution.end !== undefined && 'thrown' in execution.end && !execution.cancellation
