// Records what the cancellation of a workflow's run has left undone or uncertain, for the run's
// status: refused steps, unanswered requests and failed cleanup. The function sees none of it, so
// it is the same under all revisions of the rules.
//
//   cleanup  code that may still begin steps after a cancellation, such as a refund
//   refused  of a step that the cancellation keeps from beginning
//   told     of code that has got the error RUN_CANCELLED
//   stray    a step that was begun as a cleanup ended, and so does not count as cleanup
//            (cleanups.js)
//   request  a step of `fetch`. Only these have `abort`, and only they and calls have `send`
/** @import { Effects, Outcome, Run, Step } from './formats.js' */
import { cancelled, effects, execution } from './execution.js'
import { coded, isOwnCancellation, shortened, shortName, wraps } from './values.js'

/**
 * What this file reads of a pending step. steps.js explains the fields.
 * @typedef {object} NotedStep
 * @property {number} id
 * @property {Step['kind']} kind
 * @property {string} name
 * @property {string} digest
 * @property {unknown} [send]
 * @property {unknown} [abort]
 * @property {boolean} isCleanup
 * @property {boolean} [isStray]
 * @property {boolean} [hasOutcome]
 */

/** The most steps in each list of the status. */
const LISTED = 8

/** After these errors, the destination may have acted. */
const NO_RESPONSE = ['FETCH_FAILED', 'TIMEOUT']

/** A response with such a status tells nothing about an earlier attempt. */
const NOT_YET = [408, 409, 429, 502, 503, 504]

/**
 * The steps that were not begun, by their names.
 * @type {Map<string, NotedStep>}
 */
const refused = new Map()

/**
 * The requests that were sent and got no response, by their digests.
 * @type {Map<string, NotedStep>}
 */
const unanswered = new Map()

/**
 * Set if the code has caught the cancellation, and its latest step has been refused too: the error
 * of that step. Such a step may have been an undeclared cleanup.
 * @type {Error | undefined}
 */
let lateRefusal

/**
 * The first failure of a cleanup that the function may have caught, with the effects of its
 * entry.
 * @type {{ thrown: unknown, effects: Effects } | undefined}
 */
export let failedCleanup

/** @param {unknown} thrown */
export const noteFailedCleanup = (thrown) => {
  failedCleanup ??= { thrown, effects }
}

/** Whether a cleanup has failed before the function's latest entry. */
export const hasFailedEarlier = () =>
  failedCleanup !== undefined && failedCleanup.effects !== effects

/**
 * The latest step of a cleanup whose outcome the function has seen.
 * @type {number | undefined}
 */
export let cleanupStep

/** @param {NotedStep} step */
export const noteCleanupOutcome = ({ id, isCleanup }) => {
  if (isCleanup) cleanupStep = id
}

/** @param {NotedStep} step */
export const noteRefused = (step) => {
  if (step.send && refused.size < LISTED) refused.set(step.name, step)
}

/**
 * Returns the error for a step that is refused now. A retry of an earlier step is expected, and no
 * sign of cleanup.
 * @param {NotedStep} step
 */
export const refusalOf = (step) => {
  const isRetry = refused.has(step.name) || unanswered.has(step.digest)
  const isLate = execution.isTold && step.send !== undefined && !isRetry
  const error = cancelled()
  if (isLate) lateRefusal = error
  noteRefused(step)
  return error
}

export const noteAdmitted = () => {
  lateRefusal = undefined
}

/**
 * Records a step that ends after a cancellation without an outcome: as refused if it was not sent,
 * or as an unanswered request.
 * @param {NotedStep} step
 */
export const noteInterrupted = (step) => {
  // Steps are numbered in order. Those after `sentBeforeCancellation`, up to
  // `lastStepBeforeCancellation`, had begun but were unsent when it came. A later step has been
  // admitted in spite of the cancellation.
  const wasSent =
    step.isCleanup ||
    step.id <= execution.sentBeforeCancellation ||
    (step.id > execution.lastStepBeforeCancellation && !step.isStray)
  if (!execution.cancellation || step.hasOutcome) return
  if (!wasSent) noteRefused(step)
  else if (step.abort) unanswered.set(step.digest, step)
}

/**
 * Whether a request with this outcome may or may not have taken effect.
 * @param {Outcome} outcome
 */
export const isUnknown = ({ error, isInDoubt }) =>
  isInDoubt || NO_RESPONSE.includes(error?.code ?? '')

/**
 * Records whether a request counts as unanswered. A conclusive response also settles the earlier
 * attempts of the same request.
 * @param {NotedStep} step a request
 * @param {Outcome} outcome the request's first outcome
 */
export const noteAnswer = (step, outcome) => {
  if (outcome.isInDoubt) unanswered.set(step.digest, step)
  else if (isUnknown(outcome)) noteInterrupted(step)
  else if (!outcome.error && !NOT_YET.includes(Object(outcome.value).status))
    unanswered.delete(step.digest)
}

/** @param {Map<string, NotedStep>} steps */
const listOf = (steps) =>
  steps.size === 0
    ? undefined
    : [...steps.values()]
        .slice(0, LISTED)
        .map(({ kind, name }) => ({ kind, name: shortened(name) }))

/** @returns {Pick<Run, 'refused' | 'unanswered'>} */
export const undone = () => ({ refused: listOf(refused), unanswered: listOf(unanswered) })

/**
 * The first few requests without a response, with short names, because each event stores
 * them.
 * @param {Run} run
 * @param {Map<number, NotedStep>} pending
 */
export const requestsInFlight = ({ sent }, pending) => {
  const steps = pending
    .values()
    .filter(({ id, abort, hasOutcome }) => id <= sent && abort && !hasOutcome)
  const listed = [...steps.take(LISTED)].map(({ kind, name }) => ({ kind, name: shortName(name) }))
  return listed.length === 0 ? undefined : listed
}

/**
 * The run ends without its function, so the requests in flight get no response.
 * @param {Run} run
 */
export const noteAbandoned = (run) => {
  if (run.inFlight === undefined) return
  const earlier = run.unanswered?.filter(
    ({ name }) => !run.inFlight?.some((step) => step.name === name)
  )
  run.unanswered = [...(earlier ?? []), ...run.inFlight].slice(0, LISTED)
}

/**
 * The `cleanupError` of a cancelled function that has ended in this way, or undefined if its
 * cleanup has succeeded.
 * @param {{ thrown?: unknown }} end
 */
export const failureOfCleanup = (end) => {
  if ('thrown' in end && !isOwnCancellation(end.thrown)) return { thrown: end.thrown }
  if (failedCleanup) return failedCleanup
  if (lateRefusal && wraps(end.thrown, (error) => error === lateRefusal)) {
    const message =
      'the code has caught the cancellation, and has ended at a further step, which was refused'
    return {
      thrown: Object.assign(coded('CLEANUP_ABANDONED', message), { stack: lateRefusal.stack })
    }
  }
  // An unanswered request matters only if its method may have changed something.
  if (unanswered.values().every(({ name }) => /^(?:GET|HEAD|OPTIONS) /.test(name))) return undefined
  const message = 'a request has got no response, and may have taken effect'
  return { thrown: Object.assign(coded('REQUEST_UNANSWERED', message), { stack: '' }) }
}
