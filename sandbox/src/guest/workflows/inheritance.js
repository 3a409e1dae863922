// Distinguishes a run's own failed cleanup from one that it has inherited.
//
// A run whose cleanup has failed stays after its retention, so that operators find it. If a new run
// then starts with the same id, it inherits the failure, which keeps the id in the list of failed
// cleanups. But a program that sees a `cleanupError` in a run's status may refund by hand, so the
// status must show only the run's own failure there.
//
// The indexes of deployed workflows read the stored field `cleanupError`. So that field has the
// run's own failure, or else the inherited one. An inherited failure is recognised by the beginning
// of its message.
/** @import { Run } from './formats.js' */
import { shortened } from './values.js'

/**
 * The beginning of an inherited failure's message. The metrics look for it too
 * (packages/ordered/classes/src/workflows/counts.ts).
 */
const MARK = 'in an earlier run with this id, which ended at '

/**
 * The failure, unless it is an expired run's.
 * @param {Run['cleanupError']} failure
 */
export const unlessInherited = (failure) =>
  failure?.message.startsWith(MARK) ? undefined : failure

/**
 * The first failed cleanup among the expired runs with this id. It is in `earlierCleanupError`,
 * until a failure of this run before a restart takes that field (`restart` in run.js).
 * @param {Run} run
 */
export const inheritedFailure = (run) =>
  unlessInherited(run.earlierCleanupError) ? run.inheritedCleanupError : run.earlierCleanupError

/**
 * Converts the failure of an expired run into the form in which later runs with its id inherit it.
 * @param {NonNullable<Run['cleanupError']>} failure
 * @param {number} endedAt
 */
export const asInherited = ({ code, message }, endedAt) => ({
  code,
  message: shortened(`${MARK}${new Date(endedAt).toISOString()}: ${message}`)
})
