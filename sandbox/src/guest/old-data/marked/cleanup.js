// Under the rules of 0.4.0 (rules.js): decides which sleeps of a cancelled run's cleanup continue,
// and whether that cleanup has failed. A failure becomes the run's `cleanupError`.
//
//   cleanup  code that may still begin steps after a cancellation, as inferred from marks: calls
//            that the bundler inserts. Other code is "new work"
//   frame    one call of an async function or of a callback. It knows whether its code is cleanup
//            (frames.js)
//   scope    an outermost `catch` or `finally`, with all that it calls. `hasStep` says that it has
//            begun a call or a request
//   pause    its last `await` in front of a retry. Nothing is lost if a cancellation ends that
//            early
//   origins  says for each error whether cleanup has thrown it
/** @import { Outcome } from '../../workflows/formats.js' */
/** @import { Frame, Scope } from './frames.js' */
import { log } from '../../host.js'
import { execution, now } from '../../workflows/execution.js'
import { coded, isOwnCancellation } from '../../workflows/values.js'
import { origins } from './frames.js'

/**
 * A sleep or a `receive` of cleanup.
 * @typedef {object} CleanupWait
 * @property {Scope | undefined} scope
 * @property {boolean} isShort
 * @property {boolean} followsFailure whether a step of cleanup had failed, so that it is likely the
 *   backoff of a refund
 * @property {Error} site has the author's line
 */

/**
 * The longest sleep that cleanup may continue. What follows a longer one in a `catch` block is more
 * likely a retry of a payment than its refund.
 */
const LONGEST_SLEEP_MS = 3_600_000

/** Whether a step of cleanup has failed: the latest step, or any since the cancellation. */
let hasStepFailed = false

/**
 * @param {{ isCleanup: boolean, kind: string }} step
 * @param {Outcome} outcome the step's first outcome
 */
export const noteOutcome = ({ isCleanup, kind }, { error, value }) => {
  const isFailure = error !== undefined || (kind === 'fetch' && Object(value).status >= 400)
  hasStepFailed =
    (isCleanup && isFailure) || (hasStepFailed && execution.cancellation !== undefined)
}

/**
 * Undefined unless the frame is cleanup.
 * @param {Frame} frame
 * @param {number | undefined} until of a sleep
 * @returns {CleanupWait | undefined}
 */
export const cleanupWait = ({ isCleanup, scope }, until = Number.POSITIVE_INFINITY) =>
  isCleanup && (scope || hasStepFailed)
    ? {
        scope,
        isShort: until - now <= LONGEST_SLEEP_MS,
        followsFailure: hasStepFailed,
        site: new Error()
      }
    : undefined

/**
 * Whether the cleanup that waits has begun a call or a request, or follows a failed step of
 * cleanup.
 * @param {CleanupWait} wait
 */
const isCleanupInProgress = ({ scope, followsFailure }) => followsFailure || scope?.hasStep === true

/** @param {CleanupWait | undefined} wait */
export const maySleep = (wait) => wait?.isShort === true && isCleanupInProgress(wait)

/**
 * Records that a cleanup could not finish. The code only gets RUN_CANCELLED, which would look like
 * an orderly end.
 * @param {string} what
 * @param {Error} [site]
 */
export const noteAbandonedCleanup = (what, site = Object.assign(new Error(), { stack: '' })) => {
  execution.hiddenFailure ??= {
    thrown: coded('CLEANUP_ABANDONED', `the cleanup was cut short: ${what}`, site)
  }
}

/**
 * Records a cleanup as abandoned because its wait was refused, unless that was only a pause.
 * @param {CleanupWait | undefined} wait
 * @param {string} kind
 */
export const noteRefusedWait = (wait, kind) => {
  if (wait === undefined || (wait.scope?.isPause && !isCleanupInProgress(wait))) return
  const rule =
    kind === 'sleep'
      ? 'sleep only after a step of its own, and for an hour at most'
      : 'not receive signals'
  noteAbandonedCleanup(`it may ${rule}`, wait.site)
}

/**
 * Only this many refusals are logged, because a loop over many items may be refused a thousand
 * times.
 */
const LOGGED_REFUSALS = 10

let refusals = 0

/**
 * Logs a call or a request that was refused. The code may have meant it as cleanup, in a form that
 * the marks do not reveal.
 * @param {string} name
 */
export const noteRefusedStep = (name) => {
  if (++refusals <= LOGGED_REFUSALS)
    log(`the cancelled run did not begin ${name}, which is not in its cleanup`)
}

/**
 * Whether new work has thrown the error, or one that it wraps.
 * @type {(thrown: unknown, depth?: number) => boolean}
 */
const isFromNewWork = (thrown, depth = 3) =>
  origins.get(Object(thrown)) === false ||
  (depth > 0 && !hasStepFailed && thrown instanceof Error && isFromNewWork(thrown.cause, depth - 1))

/**
 * Whether an error counts as a failure of cleanup. The cancellation itself does not. Nor does an
 * error of new work that cleanup throws again, such as that of a declined payment.
 * @param {unknown} thrown
 */
export const isCleanupFailure = (thrown) => !isOwnCancellation(thrown) && !isFromNewWork(thrown)
