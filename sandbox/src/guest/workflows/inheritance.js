// Tells a run's own failed cleanup from that of an expired run with the same id. Programs refund by
// hand if a run has a `cleanupError`, so they must get only its own. The expired run's failure has
// to keep the id listed, though.
//
// Deployed indexes look for both in the stored `cleanupError`. So that field has the run's own
// failure, or else the inherited one, which is known by the beginning of its message.
/** @import { Run } from './formats.js' */
import { shortened } from './values.js'

/** The metrics look for this too (packages/ordered/classes/src/workflows/counts.ts). */
const MARK = 'in an earlier run with this id, which ended at '

/**
 * The failure, unless it is an expired run's.
 * @param {Run['cleanupError']} failure
 */
export const unlessInherited = (failure) =>
  failure?.message.startsWith(MARK) ? undefined : failure

/**
 * The first failed cleanup among the expired runs with this id.
 * @param {Run} run
 */
export const inheritedFailure = (run) =>
  unlessInherited(run.earlierCleanupError) ? run.inheritedCleanupError : run.earlierCleanupError

/**
 * A failure of a run that has ended, as later runs with its id keep it.
 * @param {NonNullable<Run['cleanupError']>} failure
 * @param {number} endedAt
 */
export const asInherited = ({ code, message }, endedAt) => ({
  code,
  message: shortened(`${MARK}${new Date(endedAt).toISOString()}: ${message}`)
})
