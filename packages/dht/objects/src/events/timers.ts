// Timers of an object's versions: setting them as handlers ask, and their next due times after a
// tick (one run of a timer, see tick.ts). Timers are part of the version, so they are replicated,
// superseded and deleted with it.

import type { Millis } from '@halley/basics'
import {
  CONNECTIONS_TABLE,
  type Code,
  type Content,
  type Failure,
  jitterOf,
  type Key,
  missedBy,
  parseStub,
  type Sibling,
  TIMER_EVERY_MS,
  TIMER_NAME_BYTES,
  TIMERS,
  type Tick,
  type Timer
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import { hasOwner } from '../access/owners.ts'
import type { Failed, Invocation, Outcome, Succeeded, TimerAction } from '../handlers/invocation.ts'
import type { ObjectsOptions } from '../options.ts'
import { type EventFacts, handles, invoke, type Step } from '../steps/step.ts'
import { stateParts } from './crdt.ts'

/** What the due time of a new timer depends on. */
export interface TimerFacts {
  readonly key: Key
  readonly now: Millis
  readonly options: ObjectsOptions
}

/** Delay before the second attempt. It doubles with each further one. */
const RETRY_MS = 5_000
const LONGEST_RETRY_MS = 300_000

/**
 * Applies the timers that a handler has set and cleared. The first timer that an object sets itself
 * replaces its default timer.
 */
export function applyTimerActions(
  timers: readonly Timer[] | undefined,
  actions: readonly TimerAction[] | undefined,
  timerContext: TimerFacts
): Pick<Content, 'timers'> {
  const setsOwn =
    actions?.some(({ type, name }) => type === 'set' && name !== SELECT_TIMER) === true
  const kept = (timers ?? []).filter(({ given: isDefault }) => !(setsOwn && isDefault))
  const byName = new Map(kept.map((timer) => [timer.name, timer]))
  for (const action of actions ?? []) {
    if (action.type === 'clear') byName.delete(action.name)
    else byName.set(action.name, timerOf(action, timerContext))
  }
  return sorted([...byName.values()])
}

type Program = Pick<Code, 'source' | 'handlers'>

/**
 * Whether the code gets the default timer `tick`, which is Comet's periodic call of onTimer. Code
 * that names setTimer outside its comments chooses its own times, and so does every instance of a
 * class.
 */
export function getsDefaultTimer({ source, handlers }: Program): boolean {
  return handlers.includes('onTimer') && !namesSetTimer(source) && parseStub(source) === undefined
}

/** These bound the work, because the code may be a stranger's. */
const MAX_MENTIONS = 16
const LINE_CHARACTERS = 256

/**
 * The beginning of a line that ends within a comment. A tick that nobody expects can do harm, so
 * `//` after a quote or a slash does not count: it may be in a string or a regular expression.
 */
const COMMENT_SO_FAR = /\n(?:[^\n'"`/]*\/\/.*|[ \t]*(?:\/\*|\* )(?:(?!\*\/).)*)$/

function namesSetTimer(source: string): boolean {
  return source.matchAll(/\bsetTimer\b/g).some(({ index }, count) => {
    const start = index - LINE_CHARACTERS
    const before = start < 0 ? `\n${source.slice(0, index)}` : source.slice(start, index)
    return count >= MAX_MENTIONS || !COMMENT_SO_FAR.test(before)
  })
}

/** The timers of a new object. @param actions what its onPut has set and cleared */
export function firstTimers(
  code: Program,
  actions: Succeeded['timers'],
  timerContext: TimerFacts
): Pick<Content, 'timers'> {
  return upgradedTimers(code, actions, {}, timerContext)
}

/**
 * The timers of a version that gets new code. It keeps those that the code can run, and those that
 * have failed are due at once. It gets the default timer `tick` or the timer `replicas` only if the
 * former code did not qualify for that timer. So a timer that the object has cleared stays cleared.
 *
 * An instance of a class keeps its timers even if the new code has no onTimer. They fail until a
 * later version has one.
 * @param actions what the onUpgrade has set and cleared
 */
export function upgradedTimers(
  code: Program,
  actions: Succeeded['timers'],
  former: { readonly code?: Program | undefined; readonly timers?: readonly Timer[] | undefined },
  timerContext: TimerFacts
): Pick<Content, 'timers'> {
  const { now, options } = timerContext
  const selects = code.handlers.includes(SELECT_HANDLER)
  const ticks = getsDefaultTimer(code)
  const canRun = ({ name, given: isDefault }: Timer): boolean => {
    if (name === SELECT_TIMER) return selects
    return isDefault
      ? ticks
      : code.handlers.includes('onTimer') || parseStub(code.source) !== undefined
  }
  const timers = (former.timers ?? [])
    .filter(canRun)
    .map((timer) =>
      timer.failures ? { ...timer, due: Math.min(timer.due, Math.floor(now)) } : timer
    )
  const periodic = (name: string, every: Millis, on: Timer['on']): Timer =>
    timerOf({ type: 'set', name, every, on }, timerContext)
  const hasTimers = timers.some(({ name }) => name !== SELECT_TIMER)
  if (ticks && !hasTimers && !(former.code && getsDefaultTimer(former.code)))
    timers.push({ ...periodic('tick', options.timerEveryMs, 'primary'), given: true })
  if (selects && !former.code?.handlers.includes(SELECT_HANDLER))
    timers.push(periodic(SELECT_TIMER, options.selectEveryMs, 'replica'))
  return applyTimerActions(timers, actions, timerContext)
}

/** The timers after a tick of one of them has run. */
export function advance(
  timers: readonly Timer[] | undefined,
  { name, due, missed }: Tick
): readonly Timer[] {
  return (timers ?? []).flatMap((timer): Timer[] => {
    if (timer.name !== name) return [timer]
    const { failures: _, scheduled: __, ...rest } = timer
    const { every } = timer
    return every === undefined ? [] : [{ ...rest, due: due + every * (missed + 1) }]
  })
}

/**
 * The timers after a tick of one of them has failed. It is retried until it succeeds, because a
 * deploy may fix the code.
 */
export function afterFailure(
  timers: readonly Timer[] = [],
  tick: Tick,
  now: Millis
): readonly Timer[] {
  const timer = timers.find(({ name }) => name === tick.name) as Timer
  const { every, failures = 0 } = timer
  const due = Math.round(now + retryPauseMs(backoffMs(failures, RETRY_MS)))
  const withRetry = (retry: Partial<Timer>): Timer[] =>
    timers.map((one) => (one === timer ? { ...timer, due, failures: failures + 1, ...retry } : one))
  if (every === undefined) return withRetry({})
  // `due` becomes the time of the retry, at the latest that of the next tick. `scheduled` keeps the
  // failed tick's time, from which the schedule continues.
  const scheduled = tick.due
  return withRetry({ due: Math.min(due, scheduled + every * (tick.missed + 1)), scheduled })
}

/** The pause before a retry, kept between RETRY_MS and LONGEST_RETRY_MS. */
export function retryPauseMs(wantedMs: Millis): Millis {
  return Math.min(Math.max(wantedMs, RETRY_MS), LONGEST_RETRY_MS)
}

export function invokeTick(facts: EventFacts, version: Sibling, timer: Tick): Step {
  // An error message could reveal what onGet hides. The owner gets it from an inspection.
  const isConfidential = hasOwner(version) && handles(version, 'onGet')
  return invoke(facts, version.code as NonNullable<Sibling['code']>, 'timer', {
    ...stateParts(facts.key, version),
    timer,
    ...(isConfidential && { isConfidential })
  })
}

/** The tick of a timer that is due. */
export function tickOf({ name, due, scheduled = due, every, on }: Timer, now: Millis): Tick {
  return { name, due: scheduled, missed: missedBy(scheduled, every, now), on }
}

/** A failure if the handler set timers that are not allowed. */
export function checkTimers(
  invocation: Invocation,
  outcome: Outcome,
  { timerLeastMs }: ObjectsOptions
): Outcome {
  if (!outcome.ok || outcome.timers === undefined || outcome.timers.length === 0) return outcome
  const isInRoom = hasConnections(invocation, outcome)
  const min = isInRoom ? TIMER_EVERY_MS : Math.max(TIMER_EVERY_MS, timerLeastMs)
  for (const action of outcome.timers) {
    const { name } = action
    const bytes = Buffer.byteLength(name)
    if (bytes < 1 || bytes > TIMER_NAME_BYTES)
      return failed(outcome, `the name of a timer has 1 to ${TIMER_NAME_BYTES} bytes, not ${bytes}`)
    if (action.type === 'set' && action.every !== undefined && action.every < min)
      return failed(
        outcome,
        `the timer "${name}" is to run every ${action.every} ms; at least ${min} ms are allowed`
      )
  }
  return isInRoom ? { ...outcome, timers: outcome.timers.map(asInRoom) } : outcome
}

/**
 * Whether the object is a room with connections: it had some before the handler ran, or the handler
 * has added one.
 */
function hasConnections({ attachments }: Invocation, { attached = [] }: Succeeded): boolean {
  const hasJoined = attached.some(
    ([name, value]) => value !== null && name.startsWith(CONNECTIONS_TABLE)
  )
  return hasJoined || (attachments?.totals(CONNECTIONS_TABLE).count ?? 0) > 0
}

/**
 * Lets a room's timer be due after TIMER_EVERY_MS, because the loop of a game needs more than one
 * tick a second.
 */
function asInRoom(action: TimerAction): TimerAction {
  if (action.type !== 'set' || action.at !== undefined) return action
  return {
    ...action,
    after: Math.max(action.after ?? action.every ?? 0, TIMER_EVERY_MS),
    isExact: true
  }
}

/** A failure if these are too many timers for one version. */
export function timersFull(timers: readonly unknown[] | undefined): Failure | undefined {
  if (timers === undefined || timers.length <= TIMERS) return undefined
  const message = `the object would have ${timers.length} timers; at most ${TIMERS} are allowed`
  return { code: 'TIMER_INVALID', message, details: { used: timers.length, allowed: TIMERS } }
}

export function sorted(timers: readonly Timer[]): Pick<Content, 'timers'> {
  return timers.length === 0
    ? {}
    : { timers: timers.toSorted((a, b) => (a.name < b.name ? -1 : 1)) }
}

// The timer that an action sets. Its jitter grows with `span`, which is its interval or its delay.
// A repeating timer with on: 'replica' gets no jitter here: each replica adds its own.
function timerOf(
  { name, after, at, every, on, isExact }: TimerAction & { type: 'set' },
  { key, now, options }: TimerFacts
): Timer {
  const span = on === 'replica' && every !== undefined ? 0 : (every ?? after ?? 0)
  const wanted = (at ?? now + (after ?? every ?? 0)) + jitterOf(`${name}\n${key}`, span)
  // A timer is due in the future: after the node's minimum delay, or 1 ms if it is exempt
  // (`asInRoom`).
  const due = Math.round(Math.max(wanted, now + (isExact ? 1 : options.timerLeastMs)))
  return { name, due, ...(every === undefined ? {} : { every }), on }
}

function failed({ usage }: Succeeded, message: string): Failed {
  return { ok: false, failure: { code: 'TIMER_INVALID', message }, usage }
}

/** The name of the handler that chooses the holders of extra copies (select.ts). */
export const SELECT_HANDLER = 'selectReplicas'

/** The timer that runs SELECT_HANDLER. The object may set or clear it like its other timers. */
export const SELECT_TIMER = 'replicas'
