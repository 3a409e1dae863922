// The methods of a workflow's run, such as `start` and `cancel`, which clients, operators and other
// objects call, and who may call each (docs/build/workflows.md). `rules` is the run's revision of
// the rules (policy.js).
//
//   entry    one input in the run's journal: the start, the outcome of a step, a signal, a
//            cancellation, or the passing of time
//   round    the part of a run between two restarts, named by the index of its start entry. The
//            first is 0
//   origin   a waiting run's `startedAt`, which tells it from a later run with the same key
//   cleanup  code that may still begin steps after a cancellation, such as a refund
//
// `run` is the instance's state (formats.d.ts), which has no `state` before the start. The current
// round has the entries from `first` to below `entries`, and the workflow's function has seen those
// below `done`. `steps` is the latest step that has begun, and `sent` the latest that the outbox
// has got.
/** @import { NoRun, Outcome, Run, Starter } from './formats.js' */
/** @import { ExportedEntry } from './replay.js' */
import { rules } from '../host.js'
import { RULE_NAMES } from '../old-data/rule-names.js'
import { workflowComet } from './comet.js'
import { workflow } from './definition.js'
import { outcomeOf } from './dispatch.js'
import { inheritedFailure, unlessInherited } from './inheritance.js'
import { readEffects, readEntry } from './journal.js'
import { reopenCleanup, reopenFailed } from './resume.js'
import {
  abandon,
  abandonSoon,
  advance,
  appendStart,
  endRun,
  hasEnded,
  hasExpired,
  isResumable,
  replaceExpired,
  takeInput
} from './run.js'
import { packed, real, refuse, shortened } from './values.js'

/**
 * @typedef {{ method(run: Run | NoRun, caller: Caller, ...args: unknown[]): unknown }['method']}
 *   RunMethod
 */
/**
 * @typedef {{ user?: string, round: number, needsResult: boolean }} Parent the run that starts
 *   another (calls.js)
 */

/** Signals that wait to be received. A restart writes all of them in one event. */
const SIGNALS = { count: 800, bytes: 768 * 1024 }
const SUBSCRIBERS = 1_000
const PAGE = { entries: 500, bytes: 512 * 1024 }

/**
 * @param {Caller} caller
 * @returns {Starter}
 */
const callerOf = ({ user, claims, object, address }) => ({ user, claims, object, address })

/**
 * Refuses the action unless the caller may take it. A caller that is no visitor may do anything,
 * unless it acts for a user and the workflow exports `allow`. For such a user, and for visitors,
 * `allow` decides. Without `allow`, a visitor may only follow a run that the same user has started.
 * @param {Run | NoRun} run
 * @param {Caller} caller
 * @param {'start' | 'signal' | 'follow' | 'cancel'} action
 * @param {object} [details]
 */
const authorize = (run, caller, action, details) => {
  const { isVisitor, user } = caller
  const { allow } = workflow
  if (!isVisitor && (user === undefined || allow === undefined)) return
  const id = workflowComet.runId
  const question = { action, caller: callerOf(caller), id, starter: run.caller, ...details }
  const isOwn = action === 'follow' && user !== undefined && user === run.caller?.user
  if (allow === undefined ? isOwn : allow(question) === true) return
  const why = allow
    ? `the function "allow" of ${workflow.name} has refused it`
    : `${workflow.name} does not export a function "allow"`
  refuse('RUN_FORBIDDEN', `this caller may not ${action} the run, because ${why}`)
}

/** @param {Caller} caller */
const needOperator = (caller) => {
  if (caller.isVisitor || caller.object !== undefined)
    refuse('RUN_FORBIDDEN', 'only an operator may do this')
}

/** @type {(run: Run | NoRun) => asserts run is Run} */
const needRun = (run) => {
  if (run.state === undefined)
    refuse(
      'RUN_UNKNOWN',
      `there is no run ${real.getASOKey()}; it was never started, or has expired`
    )
}

/** @param {Run} run */
const refuseEnded = (run) =>
  refuse(
    'RUN_ENDED',
    `the run ${real.getASOKey()} ${run.state === 'cancelled' ? 'was' : 'has'} ${run.state}`
  )

/** @param {unknown[]} args */
const checkArguments = (args) => {
  const [parameters, fewest, most, check] = workflow.signature
  while (args.length > most && args.at(-1) === undefined) args.pop()
  // The index of a wrong argument, or -1 if their number is wrong.
  const wrong = args.length < fewest || args.length > most ? -1 : check?.(args)
  if (wrong === undefined) return
  const given =
    wrong < 0
      ? `${args.length} argument${args.length === 1 ? '' : 's'}`
      : `a wrong value for ${parameters[wrong]}`
  refuse(
    'ARGUMENTS_INVALID',
    `${workflow.name}(${parameters.join(', ')}) was started with ${given}`
  )
}

/**
 * Starts the run, unless it exists and has not expired. `isNew` in the result says which.
 * @param {Run | NoRun} instance
 * @param {Caller} caller
 * @param {unknown[]} args
 * @param {number} [callerRound]
 */
const startRun = (instance, caller, args, callerRound) => {
  checkArguments(args)
  // Any object may start a run.
  if (caller.object === undefined) authorize(instance, caller, 'start', { args })
  if (instance.state !== undefined && !hasExpired(instance)) return { isNew: false }
  if (instance.state === undefined && workflow.rules === 3 && rules < 3)
    refuse(
      'CODE_INVALID',
      `${workflow.name} is stored under other rules than it names; deploy it again`
    )
  /** @type {Run} */
  const initial = {
    state: 'running',
    caller: callerOf(caller),
    callerRound,
    rules,
    startedAt: Date.now(),
    steps: 0,
    sent: 0,
    entries: 0,
    removed: 0,
    signals: { count: 0, bytes: 0 },
    done: 0,
    first: 0,
    bytes: 0
  }
  if (instance.state === undefined) {
    const run = Object.assign(/** @type {object} */ (instance), initial)
    advance(run, appendStart(run, packed(args)))
  } else replaceExpired(instance, initial, packed(args))
  return { isNew: true }
}

/**
 * The result of the method `status`. A visitor gets no details about steps, callers or source code.
 * @param {Run} run
 * @param {boolean} [isVisitor]
 */
const statusOf = (run, isVisitor) => {
  const { state, progress, result, waitsFor, version, steps, startedAt, updatedAt, endedAt } = run
  /** @param {Run['error']} error */
  const shown = (error) =>
    error && isVisitor ? { code: error.code, message: error.message } : error
  const errors = { error: shown(run.error), cleanupError: shown(unlessInherited(run.cleanupError)) }
  const own = isVisitor
    ? undefined
    : {
        inheritedCleanupError: inheritedFailure(run),
        waitsFor,
        refused: run.refused,
        unanswered: run.unanswered,
        caller: { user: run.caller.user, object: run.caller.object }
      }
  const cancelling = run.cancellation !== undefined && !hasEnded(run) && { isCancelling: true }
  return {
    state,
    ...cancelling,
    progress,
    result,
    ...errors,
    ...own,
    version,
    steps,
    startedAt,
    updatedAt,
    endedAt
  }
}

/** @param {unknown} value */
const integerOrZero = (value) => (typeof value === 'number' && Number.isInteger(value) ? value : 0)

/**
 * The entries from an index on. The first one's body begins at `offset`.
 * @param {Run} run
 * @param {number} index
 * @param {number} offset
 */
const journalPage = (run, index, offset) => {
  const entries = []
  // A page has at least one entry, and at most half of PAGE.bytes of each body. Each step that an
  // entry has begun counts as 256 bytes. A page that continues a body does not repeat the entry's
  // steps.
  for (let bytes = 0; index < run.entries && entries.length < PAGE.entries; index++, offset = 0) {
    /** @type {ExportedEntry} */
    const entry = { ...readEntry(index), ...(offset === 0 ? readEffects(index) : {}) }
    if (index >= run.done) entry.isNew = true
    bytes += entry.bytes - offset + 256 * (entry.began?.length ?? 0)
    if (bytes > PAGE.bytes && entries.length > 0) break
    entries.push(entry)
    if (entry.body === undefined) continue
    // A body may be larger than a result. The next page continues it.
    const isCut = entry.body.length > offset + PAGE.bytes / 2
    entry.body = entry.body.slice(offset, offset + PAGE.bytes / 2)
    if (isCut) return { entries, next: index, offset: offset + PAGE.bytes / 2 }
  }
  return { entries, next: index < run.entries ? index : undefined }
}

/**
 * The methods that any caller may call, subject to each method's own check.
 * @type {Record<string, RunMethod | null>}
 */
const PUBLIC = {
  __proto__: null,
  start: (run, caller, ...args) => startRun(run, caller, args),
  signal(run, caller, signal, value) {
    if (typeof signal !== 'string' || signal.length > 256)
      refuse('ARGUMENTS_INVALID', 'the name of a signal is text of at most 256 characters')
    needRun(run)
    authorize(run, caller, 'signal', { signal, value })
    if (hasEnded(run) && run.state !== 'failed') refuseEnded(run)
    if (run.signals.count >= SIGNALS.count || run.signals.bytes >= SIGNALS.bytes)
      refuse(
        'SIGNALS_FULL',
        `the run has not received its earlier signals; ${SIGNALS.count} may wait, with ${SIGNALS.bytes} bytes`
      )
    const sender = { user: caller.user, object: caller.object }
    // A missing value becomes null, because `comet.receive` returns undefined for a timeout.
    takeInput(run, { type: 'signal', name: signal, value: value ?? null, caller: sender })
  },
  status(run, caller) {
    needRun(run)
    authorize(run, caller, 'follow')
    return statusOf(run, caller.isVisitor)
  },
  cancel(run, caller, reason, /** @type {{ force?: unknown } | undefined} */ options) {
    needRun(run)
    const isForced = options?.force === true
    const isCleaningUp = run.cancellation !== undefined && !hasEnded(run)
    authorize(run, caller, 'cancel', { force: isForced || isCleaningUp })
    if (run.state === 'cancelled') return
    if (run.state === 'completed') refuseEnded(run)
    if (isCleaningUp) return isForced ? abandon(run) : abandonSoon(run)
    run.cancellation = shortened(`the run was cancelled${reason ? `: ${reason}` : ''}`)
    run.cancelledAt = Date.now()
    run.sentAtCancellation = run.sent
    // A failed run runs no cleanup, so its error stays in the status. Revisions 1 and 2 drop it.
    const error = rules < 3 ? undefined : (unlessInherited(run.cleanupError) ?? run.error)
    if (hasEnded(run)) endRun(run, { state: 'cancelled', error })
    else if (isForced) abandon(run)
    else run.isSettling = true
    const sender = { user: caller.user, object: caller.object }
    takeInput(run, { type: 'cancel', value: run.cancellation, caller: sender, sent: run.sent })
  },
  journal(run, caller, /** @type {{ next?: unknown, offset?: unknown } | undefined} */ page) {
    needOperator(caller)
    needRun(run)
    return journalPage(
      run,
      Math.max(run.first, integerOrZero(page?.next)),
      integerOrZero(page?.offset)
    )
  },
  resume(run, caller, /** @type {{ retry?: unknown } | undefined} */ options) {
    needOperator(caller)
    needRun(run)
    if (!isResumable(run))
      refuse(
        'RUN_NOT_FAILED',
        `only a run that has failed can be resumed, or a cancelled one whose cleanup has, and this one is ${run.state}`
      )
    const hasCleanupFailed = unlessInherited(run.cleanupError) !== undefined
    // This run has only inherited a failed cleanup (inheritance.js), so nothing is done: its own
    // cleanup has succeeded, and must not run again. That is no error, because programs resume
    // every run that is listed.
    if (run.state === 'cancelled' && !hasCleanupFailed) return statusOf(run)
    // A stored run of revision 1 may have begun with code for revision 2, which runs under both.
    if (
      workflow.rules !== undefined &&
      workflow.rules !== rules &&
      !(workflow.rules === 2 && rules === 1)
    )
      refuse(
        'REPLAY_DIFFERS',
        `the run has begun under rules = '${RULE_NAMES[rules - 1]}', and the latest code has others, which could skip its cleanup; to resume it, roll back to a version with the run's rules, or deploy a fix that names them with the halley that has compiled that version`
      )
    // `reopenFailed` retries the last outcome. If a cleanup has failed earlier, that outcome may be
    // a refund that has succeeded, so `reopenCleanup` looks for the failed steps instead.
    const reopen = run.cancellation || run.hasFailedEarlier ? reopenCleanup : reopenFailed
    reopen(run, options?.retry === true)
    if (run.cancellation) run.isSettling = true
    // The cleanup counts as unfinished until the replay shows otherwise, because a limit may end
    // the run before that.
    if (hasCleanupFailed) run.isInCleanup = true
    run.cleanupError = run.earlierCleanupError
    delete run.endedAt
    delete run.error
    delete run.wakeAt
    advance(run, undefined, true)
    return statusOf(run)
  }
}

/**
 * For methods of classes, and for other runs.
 * @type {Record<string, RunMethod | null>}
 */
const FOR_OBJECTS = {
  __proto__: null,
  startAs: (run, caller, /** @type {string | null | undefined} */ user, ...args) =>
    startRun(run, { ...caller, user: user ?? undefined }, args),
  /**
   * Like `startAs`, for a parent run that may restart. With `needsResult`, it refuses a run that
   * the parent started before its restart, whose result would be stale.
   */
  startFor(run, caller, /** @type {Parent} */ { user, round, needsResult }, ...args) {
    const isEarlier =
      run.state !== undefined &&
      !hasExpired(run) &&
      run.caller.object === caller.object &&
      run.callerRound !== round
    if (needsResult && round > 0 && isEarlier)
      refuse(
        'RUN_EXISTS',
        `this run has started ${real.getASOKey()} before its restart; choose a new id, such as crypto.randomUUID()`
      )
    return startRun(run, { ...caller, user }, args, round)
  },
  subscribe(run, /** @type {{ object: string }} */ { object }, step, origin) {
    needRun(run)
    if (hasEnded(run)) return outcomeOf(run)
    run.subscribers ??= []
    if (run.subscribers.push([object, step, origin]) > SUBSCRIBERS)
      refuse('STEPS_PENDING', `at most ${SUBSCRIBERS} runs may wait for the result of one`)
  },
  ended(run, _, /** @type {number} */ step, origin, /** @type {Outcome} */ outcome) {
    if (run.state !== undefined && origin === run.startedAt)
      takeInput(run, { type: 'outcome', step, ...outcome })
  }
}

/**
 * @param {Run | NoRun} run
 * @param {Caller} caller
 * @param {string} method
 * @param {unknown[]} args
 */
export const callMethod = (run, caller, method, args) => {
  const found = PUBLIC[method] ?? (caller.object === undefined ? undefined : FOR_OBJECTS[method])
  if (found) return found(run, caller, ...args)
  refuse(
    'METHOD_UNKNOWN',
    `${workflow.name} is a workflow, whose runs have the methods ${Object.keys(PUBLIC).join(', ')}`
  )
}
