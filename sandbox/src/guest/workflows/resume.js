// Prepares the journal of a run that an operator resumes: a failed run, or a cancelled run whose
// cleanup has failed. The function then sees the entries from `run.done` on as new ones, so that
// fixed code may do more there (replay.js).
//
//   entry    one input in the run's journal: the start, the outcome of a step, a signal, a
//            cancellation, or the passing of time
//   effects  the steps that the function began and ended when it saw an entry
//   retry    discards the outcome of a step, which is then sent again (dispatch.js)
/** @import { Entry, OutcomeOfStep, Run } from './formats.js' */
import { rules } from '../host.js'
import { amendEntry, readEffects, readEntry, writeEffects } from './journal.js'
import { refuse } from './values.js'

/**
 * The most steps that one resume retries. Each takes up to three of the 1,000 rows that an event
 * may write. A further resume retries the rest.
 */
const RETRIES = 200

/** @type {(why: string) => never} */
const refuseRetry = (why) => refuse('REPLAY_DIFFERS', `there is no step to retry: ${why}`)

/**
 * Sets the time of the entry on which the run has failed to the present. Otherwise a sleep that
 * corrected code begins there might be over at once. The entry keeps its time in three cases:
 *
 * - It began steps, whose content may include the time.
 * - It is a timer, and other entries follow it. A later time could fire a timeout ahead of a signal
 *   that came in time.
 * - The run follows revision 1.
 * @param {Run} run
 * @param {number} index
 */
const moveToPresent = (run, index) => {
  run.updatedAt = Math.max(run.updatedAt ?? 0, Date.now())
  if (rules === 1 || index === run.entries || readEffects(index).began.length > 0) return
  if (index === run.entries - 1 || readEntry(index).type !== 'timer')
    amendEntry(index, { at: run.updatedAt })
}

/**
 * Whether a step has failed, or has got an HTTP response with a status of 400 or more.
 * @param {OutcomeOfStep} outcome
 */
const isError = ({ error, value }) => {
  const { status, headers } = Object(value)
  return error !== undefined || (Array.isArray(headers) && status >= 400)
}

/**
 * Prepares a failed run to continue at the entry on which it has failed.
 * @param {Run} run
 * @param {boolean} isRetry discards the outcome on which the run has failed
 */
export const reopenFailed = (run, isRetry) => {
  moveToPresent(run, run.done)
  if (!isRetry) return
  const entry = run.done < run.entries ? readEntry(run.done) : undefined
  if (entry?.type !== 'outcome' || entry.more || readEffects(run.done).began.length > 0)
    refuseRetry('the run did not fail directly on the whole outcome of one')
  // A function that refunds and then throws its earlier error has not failed because of the refund.
  if (entry.step === run.cleanupStep && !isError(entry))
    refuseRetry('the last one belongs to a cleanup that has succeeded. Resume without --retry')
  amendEntry(run.done, { isRetried: true })
  run.retry = entry.step
}

/**
 * @param {Entry} entry
 * @returns {entry is Entry<OutcomeOfStep>}
 */
const isFailure = (entry) =>
  entry.type === 'outcome' && !entry.more && !entry.isRetried && isError(entry)

/**
 * Prepares a run whose cleanup has failed. It moves `run.done` back to the last entry that began a
 * step which may have taken effect. That step may be a substitute for one that failed earlier, so
 * earlier failures are never retried.
 * @param {Run} run
 * @param {boolean} isRetry discards the failures that follow that entry
 */
export const reopenCleanup = (run, isRetry) => {
  // A cancelled run without `sentAtCancellation` has recorded no input after its end
  // (formats.d.ts). Its journal is complete only if the function itself has ended at the last
  // entry.
  const hasFunctionEnded =
    !run.cancellation || (readEffects(run.entries - 1).isEnd && run.done === run.entries)
  if (run.sentAtCancellation === undefined && !hasFunctionEnded)
    refuse(
      'REPLAY_DIFFERS',
      'the stored journal of this run is incomplete, so it cannot be resumed'
    )
  moveToPresent(run, Math.min(run.done, run.entries - 1))
  /**
   * The index of each discarded outcome, by its step.
   * @type {Map<number, number>}
   */
  const retried = new Map()
  // Walks back from the last entry. With `isRetry`, each failure on the way is discarded, so that
  // its step is sent again. The walk stops at the first entry that has begun steps, or at a
  // cancellation that the function has seen. It passes a failure of cleanup that has begun only
  // calls which have failed too: those calls are taken out of the journal, and their numbers are
  // used again.
  let index = run.entries - 1
  for (let count = 0; index > run.first && count < RETRIES; index--) {
    const [entry, { began }] = [readEntry(index), readEffects(index)]
    if (!isRetry || !isFailure(entry)) {
      if (began.length > 0 || (entry.type === 'cancel' && index < run.done)) break
      continue
    }
    if (began.length > 0) {
      // A call that has thrown has changed nothing. So if a failure of the cleanup has led only to
      // such calls, they are forgotten.
      const isOfCleanup = entry.step > (run.sentAtCancellation ?? run.steps)
      if (!isOfCleanup || !began.every(({ kind, step }) => kind === 'call' && retried.has(step)))
        break
      for (const { step } of began) {
        // Another step may get this number.
        amendEntry(Number(retried.get(step)), { step: 0 })
        retried.delete(step)
      }
      writeEffects(index, { began: [], ended: [] })
      run.sent = began[0].step - 1
    }
    amendEntry(index, { isRetried: true })
    retried.set(entry.step, index)
    count++
  }
  if (isRetry && retried.size === 0 && hasFunctionEnded)
    refuseRetry(
      'no step has failed since the last one that may have taken effect. To repeat an earlier one, deploy code that catches its error inside the cleanup and repeats it after the last step, and resume without --retry'
    )
  if (retried.size > 0) run.retry = [...retried.keys()].sort((a, b) => a - b)
  run.done = Math.min(run.done, index)
}
