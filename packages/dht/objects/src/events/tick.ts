// Runs a timer of an object that is due. One such run is called a tick. If several timers are due,
// this event runs the most overdue one; the others get their own events. A timer runs either once
// for the object (`primary`) or at each of its replicas (homes):
//
//   primary   The object is read from a quorum. If the timer is still due, onTimer runs on a
//             version in which it is. Its changes and the timer's next due time are one write. So a
//             committed tick never runs again, and another home runs a tick that was not committed.
//             That write yields to the concurrent writes of clients (model/src/record/lineage.ts).
//   replica   onTimer runs on this node's copy and may change `local` only. The tick is stored with
//             `local`.
//
// Invariants:
// 1. A tick whose onTimer fails changes no state. Its timer is postponed, so that it holds up none
//    of the object's other timers.
// 2. A failed tick is retried until it succeeds. A single object also keeps the reason, for its
//    author. If the tick ran at a replica, that node keeps it (../inspection/replica-failures.ts).
// 3. A tick that fails through no fault of its handler commits nothing, so its timer stays due.
import {
  areSameBytes,
  type Content,
  digestOfRequests,
  dueAtReplica,
  type Edit,
  encodeValue,
  type Failure,
  isOrdered,
  NOT_THE_HANDLERS_FAULT,
  nextAtReplica,
  retryName,
  type ScheduledTimer,
  type Sibling,
  scheduleOf,
  TIMER_FAILURE_CHARACTERS,
  type Tick,
  type Ticks,
  type Timer,
  type TimerFailure
} from '@halley/model'
import { isInstance } from '../classes/instance.ts'
import { MIGRATION_TIMER } from '../classes/migration-progress.ts'
import type { ObjectsCounts } from '../counts.ts'
import type { Invocation, Outcome, Succeeded } from '../handlers/invocation.ts'
import { withFailure } from '../inspection/replica-failures.ts'
import { deletion, dotsOf } from '../steps/edits.ts'
import {
  type CommitStep,
  contextOnly,
  type EventFacts,
  handles,
  localChange,
  type Step,
  unlessSiblingsFull
} from '../steps/step.ts'
import type { TickRequest } from '../turns/turn-request.ts'
import { storeMergedStep } from './merge.ts'
import {
  advance,
  afterFailure,
  applyTimerActions,
  getsDefaultTimer,
  invokeTick,
  retryPauseMs,
  SELECT_HANDLER,
  SELECT_TIMER,
  sorted,
  tickOf,
  timersFull
} from './timers.ts'

/**
 * The next step of a tick. next-step.ts calls it before onTimer runs, with no `outcomes`, and again
 * with the outcome of onTimer (../steps/step.ts).
 */
export function tickStep(facts: EventFacts<TickRequest>): Step {
  // Invariant 3.
  for (const outcome of facts.outcomes)
    if (!outcome.ok && NOT_THE_HANDLERS_FAULT.has(outcome.failure.code))
      return { do: 'fail', failure: outcome.failure }
  return facts.request.on === 'primary' ? primaryStep(facts) : replicaStep(facts)
}

export function countTick(counts: ObjectsCounts, outcomes: readonly Outcome[]): void {
  const last = outcomes.at(-1)
  if (last !== undefined) counts.add(last.ok ? 'ticks' : 'ticksFailed')
}

// ── once for the object ──

function primaryStep(facts: EventFacts<TickRequest>): Step {
  const { now, outcomes } = facts
  const overdue = mostOverdue(facts, ({ on, due }) => (on === 'primary' ? due : undefined))
  // Another home may have run the tick already.
  if (overdue === undefined) return storeMergedStep(facts)
  const { timer, version } = overdue
  const tick = tickOf(timer, now)
  const [outcome] = outcomes
  if (outcome === undefined && takesTick(version, timer)) return invokeTick(facts, version, tick)

  const after = contentAfter(facts, version, tick, outcome)
  const isDeleted = outcome?.ok === true && outcome.deleteSelf
  const supersedes = dotsOf(facts, version)
  const { content } = after
  // No client has asked for this write. `derived` says so, and whether the state has changed.
  const derived = areSameBytes(content.state, version.state) ? 'unchanged' : 'changed'
  const actions = outcome?.ok ? outcome.timers : undefined
  const clears = actions?.filter(
    ({ type, name }) => type === 'clear' && version.timers?.some((one) => one.name === name)
  )
  // The basis tells the record which version the write continues, and which of that version's
  // timers onTimer has cleared, so that they do not return from a sibling.
  const basis = { version, siblings: facts.record.siblings, clears: clears ?? [] }
  const edit: Edit = isDeleted
    ? deletion(facts, version, supersedes)
    : { supersedes, content, basis, derived }
  const local = outcome?.ok === true ? localChange(facts) : {}
  return unlessSiblingsFull(facts, {
    do: 'commit',
    edits: [edit],
    ...local,
    quorum: facts.quorum,
    violation: isDeleted ? undefined : after.violation,
    answer: contextOnly
  })
}

/**
 * Whether the due timer invokes the code. It does so even without an onTimer: the tick then fails
 * (`checkTick`), so that it is logged and retried. The exception is a default timer in a stored
 * version whose code does not get one (`getsDefaultTimer`). `contentAfter` removes such a timer.
 */
function takesTick({ code }: Sibling, { given: isDefault }: Timer): boolean {
  return code !== undefined && (!isDefault || getsDefaultTimer(code))
}

interface AfterTick {
  readonly content: Content
  /** A problem to report in the object's log. */
  readonly violation?: Failure | undefined
}

/** The version after a tick. @param outcome undefined if the timer is removed without a run */
function contentAfter(
  facts: EventFacts,
  version: Sibling,
  tick: Tick,
  outcome: Outcome | undefined
): AfterTick {
  const { now } = facts
  if (outcome === undefined) {
    const others = (version.timers ?? []).filter(({ name }) => name !== tick.name)
    return { content: { ...contentWithoutTimers(version, tick), ...sorted(others) } }
  }
  if (!outcome.ok) return { content: afterFailedTick(version, tick, outcome.failure, now) }

  const schedule = scheduleAfter(facts, version, tick, outcome)
  const tooManyTimers = timersFull(schedule.timers)
  if (tooManyTimers !== undefined)
    return { content: afterFailedTick(version, tick, tooManyTimers, now), violation: tooManyTimers }
  // Siblings with equal states count as one only if their digests `requests` are equal too. So the
  // tick of a one-shot timer is added to that digest, like a client's request. The tick of a
  // repeating timer is not: during a partition, one coordinator may make up in a single tick for
  // several that the other has run. An ordered object has no siblings, and needs no digest.
  const isOneShot = version.timers?.some(
    ({ name, every }) => name === tick.name && every === undefined
  )
  const needsDigest = isOneShot === true && !isOrdered(facts.key)
  const digest = needsDigest
    ? { requests: digestOfRequests([version.requests, `${tick.due} ${tick.name}`]) }
    : {}
  const state = outcome.stateChanged ? { state: outcome.state, writtenAt: now, ...digest } : {}
  return { content: { ...contentWithoutTimers(version, tick), ...schedule, ...state } }
}

function afterFailedTick(version: Sibling, tick: Tick, failure: Failure, now: number): Content {
  const recorded = failureToKeep(version, tick, failure, now)
  return {
    ...contentWithoutTimers(version, tick, recorded),
    ...sorted(afterFailure(version.timers, tick, now))
  }
}

/**
 * The timers after a successful tick: its own has advanced, and the handler may have set or cleared
 * any.
 */
function scheduleAfter(
  facts: EventFacts,
  version: Sibling,
  tick: Tick,
  outcome: Succeeded
): Pick<Content, 'timers'> {
  const actions = outcome.timers ?? []
  const { timers } = applyTimerActions(advance(version.timers, tick), actions, facts)
  // The migration timer is exempt from the minimum delay, so its actions are applied a second time,
  // without that delay. With a second between its batches, a migration of many rows would take
  // hours.
  const isMigrating = tick.name === MIGRATION_TIMER && isInstance(version)
  const exempt = actions.filter(({ name }) => isMigrating && name === tick.name)
  const withoutMinimum = { ...facts, options: { ...facts.options, timerLeastMs: 0 } }
  return applyTimerActions(timers, exempt, withoutMinimum)
}

/**
 * The version's content, to which the caller adds the new timers. It records the tick's failure, or
 * else forgets that timer's last one.
 */
function contentWithoutTimers(version: Sibling, tick: Tick, failure?: TimerFailure): Content {
  const { dot: _dot, timers: _timers, timerFailures: before = [], ...content } = version
  const timerFailures = withFailure(before, tick.name, failure)
  return timerFailures.length === 0 ? content : { ...content, timerFailures }
}

/**
 * A failure in the form in which it is stored. Undefined for an instance, whose failures are in the
 * log of its class instead.
 */
function failureToKeep(
  version: Sibling,
  { name }: Tick,
  { code, message, details }: Failure,
  now: number
): TimerFailure | undefined {
  if (isInstance(version)) return undefined
  const line = details?.line
  return {
    timer: name,
    at: Math.floor(now),
    code,
    message: message.slice(0, TIMER_FAILURE_CHARACTERS).toWellFormed(),
    ...(typeof line === 'number' && Number.isSafeInteger(line) && line > 0 && { line })
  }
}

// ── at each replica ──

// A replica cannot advance the timer, which is part of the replicated version. It derives its next
// tick from its own `ticks`: under a timer's name, when the last tick that it has run was due, and
// under its `retryName`, when to repeat a failed one. `id` gives each replica its own jitter.
function replicaStep(facts: EventFacts<TickRequest>): Step {
  const { live, now, ticks, outcomes, local, caller } = facts
  const id = `${caller.id}\n${facts.request.key}`
  const next = (timer: Timer) =>
    timer.on === 'replica' ? nextAtReplica(id, live, timer, ticks) : undefined
  const overdue = mostOverdue(facts, next)
  if (overdue === undefined)
    return { do: 'commit', edits: [], quorum: facts.quorum, answer: contextOnly }
  const { timer, version } = overdue
  const due = dueAtReplica(id, timer, ticks.get(timer.name)) as number
  const fullTick = tickOf({ ...timer, due }, now)
  // Before its first tick of this timer, the node does not know how long it has had the object. So
  // no tick counts as missed.
  const tick = ticks.has(timer.name) ? fullTick : { ...fullTick, missed: 0 }

  const [outcome] = outcomes
  // The timer of selectReplicas runs no onTimer. Its tick is committed, and `selects` makes
  // selectReplicas run afterwards.
  const selects = timer.name === SELECT_TIMER && handles(version, SELECT_HANDLER)
  if (outcome === undefined && !selects && takesTick(version, timer))
    return invokeTick(facts, version, tick)

  const step: CommitStep = {
    do: 'commit',
    edits: [],
    local: outcome?.ok === true && outcome.localChanged ? outcome.local : (local ?? NO_STATE),
    quorum: facts.quorum,
    ...(selects ? { selects } : {}),
    answer: contextOnly
  }
  if (outcome?.ok === false) {
    // A replica keeps no count of failures. So the pause is as long as the tick is overdue, within
    // the limits of `retryPauseMs`, and never longer than the timer's interval.
    const pauseMs = Math.min(retryPauseMs(now - due), timer.every ?? Number.POSITIVE_INFINITY)
    const withRetry = ticksAfter(facts, retryName(live, timer.name), Math.round(now + pauseMs))
    const failure = failureToKeep(version, tick, outcome.failure, now)
    return { ...step, ticks: withRetry, ticked: { version, timer: timer.name, failure } }
  }

  // The tick counts as done, together with those that were missed.
  const lastDue = due + (timer.every ?? 0) * fullTick.missed
  return {
    ...step,
    ticks: ticksAfter(facts, timer.name, lastDue),
    ticked: { version, timer: timer.name, failure: undefined }
  }
}

/** A failure if a tick found no onTimer, or if one at a replica changed more than `local`. */
export function checkTick({ timer }: Invocation, outcome: Outcome): Outcome {
  if (timer === undefined || !outcome.ok) return outcome
  if (!outcome.handlers.includes('onTimer')) {
    const message = `the timer "${timer.name}" is due, but this version of the code has no onTimer. Deploy one that has, or clear the timer in onUpgrade`
    return { ok: false, failure: { code: 'METHOD_UNKNOWN', message }, usage: outcome.usage }
  }
  const what = timer.on === 'replica' ? changedBy(outcome) : undefined
  if (what === undefined) return outcome
  const message = `onTimer of a timer with on: 'replica' ${what}; it may change only local, because every replica runs it for itself`
  return { ok: false, failure: { code: 'STATE_NOT_REPLICAS', message }, usage: outcome.usage }
}

/** What a handler that may change only `local` has changed besides. */
export function changedBy({ stateChanged, deleteSelf, timers }: Succeeded): string | undefined {
  if (stateChanged) return 'changed the state of the object'
  if (deleteSelf) return 'asked for the object to be deleted'
  return timers === undefined ? undefined : 'set or cleared a timer of the object'
}

// ── for both kinds ──

/** The most overdue timer, if one is due. */
function mostOverdue(
  { live, now }: EventFacts,
  dueTime: (timer: Timer) => number | undefined
): ScheduledTimer | undefined {
  let found: (ScheduledTimer & { readonly due: number }) | undefined
  for (const { timer, version } of scheduleOf(live)) {
    const due = dueTime(timer)
    if (due !== undefined && due <= now && (found === undefined || due < found.due))
      found = { timer, version, due }
  }
  return found
}

/**
 * This replica's record of the ticks that it has run, with the new entry, and without the entries
 * of timers that no longer exist.
 */
function ticksAfter({ live, ticks }: EventFacts, entry: string, time: number): Ticks {
  const names = new Set(
    scheduleOf(live).flatMap(({ timer }) => [timer.name, retryName(live, timer.name)])
  )
  return new Map([...ticks, [entry, time] as const].filter(([known]) => names.has(known)))
}

const NO_STATE = encodeValue({})
