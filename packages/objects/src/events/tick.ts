// Runs a timer of an object that is due. One such run is called a tick. If several timers are due, this event runs the most overdue one;
// the others get their own events. A timer runs either once for the object (`primary`) or at each of its replicas (homes):
//
//   primary   The object is read from a quorum. If the timer is still due, onTimer runs on the latest version that has it. Its changes and the
//             timer's next due time are one write. So a committed tick never runs again, and another home runs a tick that was not
//             committed.
//   replica   onTimer runs on this node's copy and may change `local` only. The tick is stored with `local`.
//
// A tick whose onTimer fails still counts as run, so that an error does not stop the object's timers.
import {
  type Content,
  dueAtReplica,
  encodeValue,
  type Failure,
  mergeTimers,
  NOT_THE_HANDLERS_FAULT,
  type NodeId,
  type Sibling,
  type Tick,
  type Ticks,
  type Timer
} from '@halley/model'
import type { ObjectsCounts } from '../counts.ts'
import { dotsOf, tombstone } from '../edits.ts'
import type { Invocation, Outcome, Succeeded } from '../invocation.ts'
import { siblingsFull } from '../size-limits.ts'
import { type EventContext, handles, invoke, localChange, type Step } from '../step.ts'
import type { TickRequest } from '../turn-request.ts'
import { storeMergedStep } from './merge.ts'
import {
  advance,
  applyTimerActions,
  SELECT_HANDLER,
  SELECT_TIMER,
  sorted,
  tickOf,
  timersFull
} from './timers.ts'

export function tickStep(ctx: EventContext<TickRequest>): Step {
  // A tick that failed through no fault of its handler is retried.
  const notRun = ctx.outcomes.find(
    (outcome) => !outcome.ok && NOT_THE_HANDLERS_FAULT.has(outcome.failure.code)
  )
  if (notRun !== undefined && !notRun.ok) return { do: 'fail', failure: notRun.failure }
  return ctx.request.on === 'primary' ? primaryStep(ctx) : replicaStep(ctx)
}

/** Counts a tick that has run. */
export function countTick(counts: ObjectsCounts, outcomes: readonly Outcome[]): void {
  const last = outcomes.at(-1)
  if (last !== undefined) counts.add(last.ok ? 'ticks' : 'ticksFailed')
}

function primaryStep(ctx: EventContext<TickRequest>): Step {
  const { live, now, outcomes } = ctx
  const timer = earliest(mergeTimers(live), ({ on, due }) => (on === 'primary' ? due : undefined), now)
  const version = timer === undefined ? undefined : versionWithTimer(live, timer.name)
  if (timer === undefined || version === undefined) return storeMergedStep(ctx)
  const tick = tickOf(timer, now)
  const [outcome] = outcomes
  if (outcome === undefined && handles(version, 'onTimer')) return invokeTick(ctx, version, tick)
  const after = contentAfter(ctx, version, tick, outcome)
  const isDeleted = outcome?.ok === true && outcome.deleteSelf
  const edit = {
    supersedes: dotsOf(ctx, version),
    content: isDeleted ? tombstone(now, version) : after.content
  }
  const failure = siblingsFull(ctx.record, [edit])
  if (failure !== undefined) return { do: 'fail', failure }
  const local = outcome?.ok === true ? localChange(ctx) : {}
  return {
    do: 'commit',
    edits: [edit],
    ...local,
    quorum: ctx.quorum,
    violation: isDeleted ? undefined : after.violation,
    answer: ({ context }) => ({ context })
  }
}

// Without an onTimer the timer is removed, because it could never do anything.
function contentAfter(
  ctx: EventContext,
  version: Sibling,
  tick: Tick,
  outcome: Outcome | undefined
): { readonly content: Content; readonly violation?: Failure | undefined } {
  const { dot: _, timers, ...content } = version
  const { now } = ctx
  if (outcome === undefined)
    return { content: { ...content, ...sorted((timers ?? []).filter(({ name }) => name !== tick.name)) } }
  const withoutChanges = { ...content, ...sorted(advance(timers, tick, true, now)) }
  if (!outcome.ok) return { content: withoutChanges }
  const after = applyTimerActions(advance(timers, tick, false, now), outcome.timers, ctx.timerContext)
  const state = outcome.stateChanged ? { state: outcome.state, writtenAt: now } : {}
  const violation = timersFull(after.timers)
  return { content: violation === undefined ? { ...content, ...after, ...state } : withoutChanges, violation }
}

function replicaStep(ctx: EventContext<TickRequest>): Step {
  const { live, now, ticks, outcomes, local, caller } = ctx
  const dueTime = (timer: Timer) => dueAt(caller.id, ctx, timer)
  const timer = earliest(mergeTimers(live), dueTime, now)
  const version = timer === undefined ? undefined : versionWithTimer(live, timer.name)
  const answer: (Step & { do: 'commit' })['answer'] = ({ context }) => ({ context })
  if (timer === undefined || version === undefined)
    return { do: 'commit', edits: [], quorum: ctx.quorum, answer }
  const due = dueTime(timer) as number
  const fullTick = tickOf({ ...timer, due }, now)
  // Before its first tick of this timer, the node does not know how long it has had the object. So no tick counts as missed.
  const tick = ticks.has(timer.name) ? fullTick : { ...fullTick, missed: 0 }
  const [outcome] = outcomes
  const selects = timer.name === SELECT_TIMER && handles(version, SELECT_HANDLER)
  if (outcome === undefined && !selects && handles(version, 'onTimer')) return invokeTick(ctx, version, tick)
  const after = outcome?.ok === true && outcome.localChanged ? outcome.local : (local ?? NO_STATE)
  const lastDue = due + (timer.every ?? 0) * fullTick.missed
  return {
    do: 'commit',
    edits: [],
    local: after,
    ticks: ticksAfter(ctx, timer.name, lastDue),
    quorum: ctx.quorum,
    ...(selects ? { selects } : {}),
    answer
  }
}

/** A failure if a tick at a replica changed more than `local`. */
export function checkReplicaTick({ timer }: Invocation, outcome: Outcome): Outcome {
  if (timer?.on !== 'replica' || !outcome.ok) return outcome
  const what = changedBy(outcome)
  if (what === undefined) return outcome
  const message = `onTimer of a timer with on: 'replica' ${what}; it may change only local, because every replica runs it for itself`
  const failure: Failure = { code: 'STATE_NOT_REPLICAS', message }
  return { ok: false, failure, usage: outcome.usage }
}

function changedBy({ stateChanged, deleteSelf, timers }: Succeeded): string | undefined {
  if (stateChanged) return 'changed the state of the object'
  if (deleteSelf) return 'asked for the object to be deleted'
  return timers === undefined ? undefined : 'set or cleared a timer of the object'
}

function invokeTick(ctx: EventContext, { code, state }: Sibling, timer: Tick): Step {
  return invoke(ctx, code as NonNullable<Sibling['code']>, 'timer', { state, timer })
}

/** The latest version that has the timer. */
function versionWithTimer(live: readonly Sibling[], name: string): Sibling | undefined {
  return live.findLast(({ timers = [] }) => timers.some((timer) => timer.name === name))
}

function earliest(
  timers: readonly Timer[],
  dueTime: (timer: Timer) => number | undefined,
  now: number
): Timer | undefined {
  let [found, at]: [Timer | undefined, number] = [undefined, Number.POSITIVE_INFINITY]
  for (const timer of timers) {
    const due = dueTime(timer)
    if (due === undefined || due > now || due >= at) continue
    found = timer
    at = due
  }
  return found
}

function dueAt(self: NodeId, { request, ticks }: EventContext, timer: Timer): number | undefined {
  return timer.on === 'replica'
    ? dueAtReplica(`${self}\n${request.key}`, timer, ticks.get(timer.name))
    : undefined
}

/** The ticks with the new one, without those of timers that no longer exist. */
function ticksAfter({ live, ticks }: EventContext, name: string, lastDue: number): Ticks {
  const names = new Set(mergeTimers(live).map((timer) => timer.name))
  return new Map([...ticks, [name, lastDue] as const].filter(([known]) => names.has(known)))
}

const NO_STATE = encodeValue({})
