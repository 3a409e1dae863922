// The life of a workflow's run. Every input is appended to its journal, and shown to the function
// (replay.js), whose new steps go into the outbox in the same transaction (dispatch.js). The run
// then waits, restarts or ends. `real` is the `comet` of the run's own instance (values.js).
//
// An event that fails through the author's code runs once more, with the failure in the field
// `stopped`, and then records it (packages/ordered/classes/src/workflows/events.ts). So a run can
// also fail by a limit, which no code can catch. `rules` is the run's revision of the rules
// (policy.js). formats.d.ts explains the fields of `run`.
//
//   entry    one input in the run's journal: the start, the outcome of a step, a signal, a
//            cancellation, or the passing of time
//   heap     the interpreter's memory, with the suspended function. The node caches it between
//            events, and a replay of the journal rebuilds it
//   round    the part of a run between two restarts. Each has a journal of its own
//   cleanup  code that may still begin steps after a cancellation, such as a refund
//   behind   of a run whose next event continues a replay, or sends more steps, without waiting for
//            an input
//
// Entries are numbered across rounds. Those below `run.removed` are deleted, the current round
// begins at `first`, the function has seen those below `done`, and the next one gets the number
// `entries`.
/** @import { Arguments, Entry, Input, Run } from './formats.js' */
import { host, log, rules } from '../host.js'
import { hasCleanups } from './cleanups.js'
import { workflow } from './definition.js'
import { dispatch, notify } from './dispatch.js'
import { execution } from './execution.js'
import { asInherited, inheritedFailure, unlessInherited } from './inheritance.js'
import { amendEntry, append, removeEntry } from './journal.js'
import { beginMutedReplay, continueMutedReplay } from './listeners.js'
import { catchUp } from './replay.js'
import { currentProgress } from './reports.js'
import { isStillAwaited, pending, unsent } from './steps.js'
import { earliestDue } from './timers.js'
import {
  cleanupStep,
  failedCleanup,
  failureOfCleanup,
  hasFailedEarlier,
  noteAbandoned,
  requestsInFlight,
  undone
} from './undone.js'
import { coded, errorOf, real, shortened } from './values.js'
import { signals } from './waits.js'

/**
 * A run that waits keeps its heap only if a replay would take more than this many entries, and only
 * for this time.
 */
const WARM = { entries: 32, ms: 60_000 }
/**
 * A timer that is `ms` late suggests an outage. It then waits `graceMs` more, so that delayed
 * outcomes and signals come first.
 */
const LATE = { ms: 1_000, graceMs: 2_000 }
/**
 * The timeout of a step may have run out long before an operator retries it. The step then gets
 * this long.
 */
const RETRY_GRACE_MS = 60_000
/**
 * The least time between restarts. The size of the journal does not bound a loop of restarts, so it
 * must not run at full speed.
 */
const RESTART_MS = 1_000
/**
 * The time that cleanup has, once the earlier steps have ended, before a second cancellation ends
 * it.
 */
const CLEANUP_MS = 10_000
const FURTHEST_MS = 365 * 86_400_000
const NEVER = Number.POSITIVE_INFINITY

const ABANDONED = {
  code: 'CLEANUP_ABANDONED',
  message: 'the run was ended before its cleanup had finished'
}

/** @param {Run} run */
export const hasEnded = ({ endedAt }) => endedAt !== undefined

/** @param {Run} run */
export const hasExpired = ({ endedAt, expiredEnd }) =>
  endedAt !== undefined && endedAt === expiredEnd

/**
 * Whether the run has failed, or is cancelled and its cleanup has failed.
 * @param {Run} run
 */
export const isResumable = ({ state, cleanupError }) =>
  state === 'failed' || (state === 'cancelled' && cleanupError !== undefined)

/**
 * Sets the instance's only timer, unless it is already set to fire earlier. So a timeout that is
 * cleared in time costs nothing.
 * @param {Run} run
 * @param {number} time
 */
const wake = (run, time) => {
  const at = Math.min(time, Date.now() + FURTHEST_MS)
  if (run.wakeAt !== undefined && run.wakeAt <= at) return
  run.wakeAt = at
  real.setTimer('wake', { at })
}

/**
 * When the function's timers may fire.
 * @param {Run} run
 */
const dueOf = ({ due, graceUntil }) => (due === undefined ? NEVER : Math.max(due, graceUntil ?? 0))

/**
 * The time at which a second cancellation ends the run. One that comes early, as in a double click,
 * waits until `abandonAt`. It also waits for the steps in flight, though under revisions 1 and 2
 * not for those of the cleanup.
 * @param {Run} run
 */
const abandonmentOf = ({ abandonAt = NEVER, isSettling, state }) =>
  isSettling || (rules >= 3 && state === 'running') ? NEVER : abandonAt

/**
 * Sets the timer for the earliest of the run's deadlines, or for now if work is left.
 * @param {Run} run
 */
const schedule = (run) => {
  // The entries of earlier rounds that have yet to be deleted are work too (`wakeUp`).
  if (run.isBehind || run.removed < run.first) return wake(run, Date.now())
  const time = Math.min(dueOf(run), run.warmUntil ?? NEVER, abandonmentOf(run))
  if (time !== NEVER) wake(run, time)
}

/**
 * Begins a new journal, and returns its first entry.
 * @param {Run} run
 * @param {Arguments} args
 */
export const appendStart = (run, args) => {
  run.first = run.done = run.entries
  run.bytes = 0
  const seed = real.hash(host('random', 32, 0))
  return append(run, {
    type: 'start',
    ...args,
    caller: run.caller,
    seed,
    origin: run.startedAt,
    lastStep: run.steps,
    rules: run.rules
  })
}

/**
 * Begins the next round: a new journal with these arguments, and with the signals that were not
 * received.
 * @param {Run} run
 * @param {Arguments} args
 */
const restart = (run, args) => {
  const earliest = run.restartedAt === undefined ? 0 : run.restartedAt + RESTART_MS
  run.restartedAt = Math.max(Date.now(), earliest)
  // The next event sets the rules of the new round (`beginRound`).
  delete run.rules
  // A cleanup that has failed in this round cannot be resumed once its journal is gone, so the
  // failure is kept in `earlierCleanupError`. An inherited failure there makes room for it, but an
  // earlier one of this run stays.
  if (run.firstCleanupError && !unlessInherited(run.earlierCleanupError)) {
    run.inheritedCleanupError = run.earlierCleanupError
    run.earlierCleanupError = run.firstCleanupError
  }
  appendStart(run, args)
  for (const { type, name, value, caller } of signals) append(run, { type, name, value, caller })
  // The next event gives the run the latest code (packages/dht/objects/src/classes/runs.ts), and a
  // fresh heap.
  Object.assign(run, {
    state: 'running',
    isRestarting: true,
    isBehind: true,
    due: undefined,
    inFlight: undefined
  })
  real.dropCached('run')
  wake(run, run.restartedAt)
}

/**
 * Begins a new run in place of an expired one, because programs reuse ids after the retention. The
 * id stays listed for the failed cleanup (inheritance.js). Like a restart, it leaves the old
 * journal to later events.
 * @param {Run} run
 * @param {Run} initial
 * @param {Arguments} args
 */
export const replaceExpired = (run, initial, args) => {
  const { entries, removed, steps, version, endedAt = 0 } = run
  const failure = run.cleanupError ?? ABANDONED
  log(`a new run replaces the expired one, whose cleanup had failed with ${failure.code}`)
  const inherited =
    inheritedFailure(run) ?? asInherited(run.earlierCleanupError ?? failure, endedAt)
  for (const field of Object.keys(run)) Reflect.deleteProperty(run, field)
  Object.assign(run, initial, { entries, removed, steps, sent: steps, version })
  run.cleanupError = run.earlierCleanupError = inherited
  restart(run, args)
}

/**
 * Completes a restart in the next event, which is the first with the new code, and so knows the
 * rules of the new journal. It also sets the time of the start entry, because an input may cause
 * that event earlier than planned.
 * @param {Run} run
 */
const beginRound = (run) => {
  run.rules = rules
  run.restartedAt = run.updatedAt = Math.max(run.updatedAt ?? 0, Date.now())
  amendEntry(run.first, { rules, at: run.updatedAt })
}

/**
 * Tells the subscribers of a run that has ended, and then waits out its retention.
 * @param {Run} run
 * @param {number} endedAt
 */
const linger = (run, endedAt) => {
  notify(run)
  wake(run, run.subscribers?.length ? Date.now() : endedAt + workflow.retentionMs)
}

/**
 * The fields that a run loses when it ends.
 * @type {(keyof Run)[]}
 */
const WHILE_LIVE = [
  'wakeAt',
  'due',
  'isBehind',
  'isRestarting',
  'warmUntil',
  'waitsFor',
  'inFlight',
  'isSettling',
  'mutedReplay',
  'abandonAt',
  'firstCleanupError',
  'isInCleanup'
]

/**
 * Ends the run. A run that was cancelled ends as cancelled, whatever `ending.state` says.
 * @param {Run} run
 * @param {Pick<Run, 'state' | 'result' | 'error'>} [ending] for a cancelled run, its `error` is
 *   that of the cleanup
 */
export const endRun = (run, ending) => {
  // A run that was not cancelled reports the first failure of a cleanup, or that one had yet to
  // finish. `cancelled` is undefined for such a run.
  const unfinished = run.firstCleanupError ?? (run.isInCleanup && { ...ABANDONED })
  const cancelled = run.cancellation && {
    state: 'cancelled',
    error: { code: 'RUN_CANCELLED', message: run.cancellation },
    cleanupError: ending?.error ?? run.firstCleanupError
  }
  const endedAt = Date.now()
  Object.assign(run, cancelled || { ...ending, cleanupError: unfinished }, {
    endedAt,
    updatedAt: endedAt
  })
  run.cleanupError ??= run.earlierCleanupError
  for (const field of WHILE_LIVE) delete run[field]
  real.dropCached('run')
  linger(run, endedAt)
}

/**
 * Ends a cancelled run without running any more of its code.
 * @param {Run} run
 */
export const abandon = (run) => {
  log(`${ABANDONED.code}: ${ABANDONED.message}`)
  noteAbandoned(run)
  endRun(run, { state: 'cancelled', error: { ...ABANDONED } })
}

/**
 * A further cancellation: abandons the run as soon as its cleanup has had its time.
 * @param {Run} run
 */
export const abandonSoon = (run) => {
  run.abandonAt = (run.cleanupAt ?? run.cancelledAt ?? 0) + CLEANUP_MS
  if (!run.isSettling && run.abandonAt <= Date.now()) abandon(run)
  else schedule(run)
}

/**
 * Starts the time that the cleanup has.
 * @param {Run} run
 */
const beginCleanup = (run) => {
  delete run.isSettling
  run.cleanupAt = Date.now()
  run.abandonAt &&= run.cleanupAt + CLEANUP_MS
}

/**
 * Notes what the run waits for, and decides whether it keeps its heap meanwhile.
 * @param {Run} run
 */
const rest = (run) => {
  const waits = [...pending.values()].filter(isStillAwaited)
  run.waitsFor = waits
    .slice(0, 8)
    .map(({ kind, name, until }) => ({ kind, name: shortened(name), until }))
  // A run that waits only for a `setTimeout` is shown as sleeping.
  if (rules >= 3 && waits.length === 0 && run.due !== undefined)
    run.waitsFor = [{ kind: 'sleep', name: '', until: run.due }]
  const warmUntil = Date.now() + WARM.ms
  // Any wait but a sleep may end at any moment.
  const mayContinueSoon =
    (run.due ?? NEVER) < warmUntil || waits.some(({ kind }) => kind !== 'sleep')
  if (mayContinueSoon && run.entries - run.first > WARM.entries) run.warmUntil = warmUntil
  else real.dropCached('run')
}

/** @param {Run} run */
const continueInNextEvent = (run) => {
  Object.assign(run, { state: 'running', isBehind: true })
  schedule(run)
}

/**
 * Catches up with the journal, sends new steps, and ends, restarts or suspends the run. Throws the
 * run's failure.
 * @param {Run} run
 * @param {Entry} [fresh]
 */
const execute = (run, fresh) => {
  delete run.isRestarting
  delete run.warmUntil
  if (!catchUp(run, fresh)) return continueInNextEvent(run)
  // An overdue timer may be the timeout of the step that is retried (RETRY_GRACE_MS).
  if (run.retry !== undefined && (earliestDue() ?? NEVER) <= Date.now())
    run.graceUntil = Date.now() + RETRY_GRACE_MS
  const { count, hasMore } = dispatch(run)
  const { end } = execution
  const progress = currentProgress()
  if (progress !== undefined) run.progress = progress
  run.signals = { count: signals.size, bytes: 0 }
  for (const { bytes } of signals) run.signals.bytes += bytes
  Object.assign(run, undone())
  // These are stored, because a limit or a restart ends the function's heap.
  run.firstCleanupError ??= failedCleanup && errorOf(failedCleanup.thrown)
  run.isInCleanup = hasCleanups() || undefined
  run.hasFailedEarlier = hasFailedEarlier() || undefined
  run.cleanupStep = failedCleanup ? undefined : cleanupStep
  // The time of the cleanup begins when the cancellation is thrown, and under revision 1 at once.
  if (run.isSettling && (rules === 1 || execution.isCancellationThrown)) beginCleanup(run)
  // `end` is set once all of the code is over, and has its `result`, `restart` or `thrown`. After a
  // cancellation only a failure of the cleanup is thrown, and `endRun` records the run as
  // cancelled. But `isComplete` says that the cancellation came too late, so the run ends as if
  // without it.
  if (end && unsent.size === 0) {
    const failed = execution.cancellation && !end.isComplete ? failureOfCleanup(end) : end
    if (failed && 'thrown' in failed) throw failed.thrown
    if ('result' in end && execution.heardAt !== undefined) {
      beginMutedReplay(run, execution.heardAt, end.result)
      return continueInNextEvent(run)
    }
    if (end.isComplete) delete run.cancellation
    return end.restart && !run.cancellation
      ? restart(run, end.restart)
      : endRun(run, { state: 'completed', result: end.result })
  }
  run.state = count > 0 || hasMore ? 'running' : 'waiting'
  run.isBehind = hasMore || undefined
  run.due = end ? undefined : earliestDue()
  run.waitsFor = []
  run.inFlight = count > 0 ? requestsInFlight(run, pending) : undefined
  if (run.state === 'waiting') rest(run)
  schedule(run)
}

/**
 * Lets the function run as far as the journal allows.
 * @param {Run} run
 * @param {Entry} [fresh] the entry that this event has appended
 * @param isTrial whether a replay that differs refuses the event, instead of failing the run
 */
export const advance = (run, fresh, isTrial = false) => {
  if (run.isRestarting) beginRound(run)
  const { stopped } = run
  const place = stopped && { file: stopped.file, line: stopped.line, column: stopped.column }
  try {
    if (run.mutedReplay) {
      const ending = continueMutedReplay(run, run.mutedReplay)
      if (ending) endRun(run, ending)
      else continueInNextEvent(run)
    }
    // If the event's first attempt has thrown an error, the function runs again up to that error,
    // which records the steps before it. Any other failure, such as an exceeded limit, would stop
    // this attempt too, so the run fails without running.
    else if (stopped === undefined || stopped.isThrown) execute(run, fresh)
    else endRun(run, { state: 'failed', error: { ...errorOf(stopped), ...place } })
  } catch (thrown) {
    const error = errorOf(thrown)
    if (isTrial && error.code === 'REPLAY_DIFFERS') throw thrown
    // The first attempt throws RUN_FAILED. The node logs this message, finds the place in the
    // author's files, and runs the event again with `stopped`.
    const message = run.cancellation
      ? `the cleanup has failed with ${error.code}: ${error.message}`
      : error.message
    if (!stopped)
      throw Object.assign(coded('RUN_FAILED', message), { stack: Object(thrown).stack ?? '' })
    endRun(run, { state: 'failed', error: { ...error, ...place } })
  }
  delete run.stopped
}

/**
 * Appends an input to the journal, and lets the function see it. A run that has ended only records
 * the input, and only if it may be resumed.
 * @param {Run} run
 * @param {Input} input
 */
export const takeInput = (run, input) => {
  if (hasEnded(run) && !isResumable(run)) return
  const entry = append(run, input)
  if (input.type === 'signal')
    run.signals = { count: run.signals.count + 1, bytes: run.signals.bytes + entry.bytes }
  if (!hasEnded(run)) advance(run, entry)
}

/**
 * The instance's timer has fired.
 * @param {Run} run
 */
export const wakeUp = (run) => {
  const time = Date.now()
  const { endedAt, due } = run
  delete run.wakeAt
  if (endedAt !== undefined) {
    if (time < endedAt + workflow.retentionMs || run.subscribers?.length)
      return linger(run, endedAt)
    // A refund may be missing, so the run stays until somebody resumes or deletes it.
    if (run.cleanupError) run.expiredEnd = endedAt
    else real.deleteSelf()
    return
  }
  if (time >= abandonmentOf(run)) return abandon(run)
  // Deletes the journal of earlier rounds, about 100 rows in each event.
  for (let count = 0; run.removed < run.first && count < 100;) count += removeEntry(run.removed++)
  const isLate = due !== undefined && time - due > LATE.ms
  const expectsInput = run.state === 'running' || run.waitsFor?.some(({ kind }) => kind !== 'sleep')
  // A late timer waits for inputs that an outage may have delayed (LATE). It gets that grace only
  // once: afterwards `dueOf` is later than `due`.
  if (isLate && expectsInput && dueOf(run) === due) run.graceUntil = time + LATE.graceMs
  if (run.isBehind) return advance(run)
  if (dueOf(run) <= time) return takeInput(run, { type: 'timer' })
  if (run.warmUntil !== undefined && run.warmUntil <= time) {
    delete run.warmUntil
    real.dropCached('run')
  }
  schedule(run)
}
