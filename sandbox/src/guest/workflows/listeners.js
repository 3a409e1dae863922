// Decides how a cancelled run ends in one special case: its function has returned a result, and
// only listeners of `comet.signal` have learnt of the cancellation.
//
// Such a listener may have stopped the work early, so that the result is incomplete. Or it may be
// irrelevant, like one that a package has forgotten to remove. To find out, the journal is replayed
// once more in a new heap, "muted": with a signal that does not abort. If the function then takes
// the same steps and returns the same result, the run completes. Otherwise it ends as cancelled.
// This replay sends nothing.
/** @import { Run } from './formats.js' */
import { log } from '../host.js'
import { execution } from './execution.js'
import { amendEntry } from './journal.js'
import { catchUp } from './replay.js'
import { errorOf, measure, real } from './values.js'

/** @param {unknown} result */
const digestOf = (result) => measure(result, 'the result').digest

/**
 * Prepares the replay, which begins in the next event.
 * @param {Run} run
 * @param {number} index of the cancellation
 * @param {unknown} result
 */
export const beginMutedReplay = (run, index, result) => {
  run.mutedReplay = { index, digest: digestOf(result) }
  real.dropCached('run')
}

/**
 * Returns how the run ends, or undefined if the replay needs another event.
 * @param {Run} run
 * @param {NonNullable<Run['mutedReplay']>} expected
 * @returns {Pick<Run, 'state' | 'result'> | undefined}
 */
export const continueMutedReplay = (run, { index, digest }) => {
  execution.isMuted = true
  try {
    // `stopped` means that the replay has exceeded a limit, as in a loop that only a listener ends.
    if (!run.stopped && !catchUp(run)) return undefined
  } catch (thrown) {
    if (errorOf(thrown).code !== 'REPLAY_DIFFERS') throw thrown
    execution.end = undefined
  }
  const { end } = execution
  if (run.stopped || !end?.isComplete || digestOf(end.result) !== digest) {
    log(
      'the function has returned, but a listener of comet.signal has changed its steps or its result'
    )
    return { state: 'cancelled' }
  }
  // An exported journal then replays to the same end.
  amendEntry(index, { isMuted: true })
  delete run.cancellation
  return { state: 'completed', result: end.result }
}
