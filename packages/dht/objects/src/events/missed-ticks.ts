// Decides whether a timer that has run on only one side of a partition has to run again on the merged state. Dropping it could strand the other side's
// work, and running it could repeat or overturn the first side's tick. So the handlers are tried, without effect:
//
//   [tick] on the state that has had one    must be idle: a tick that always charges a fee or draws an id would do so twice
//   [tick] on the merged state              must have work to do
//   [tick] on the state that has missed it, and [merge] in both orders
//                                           must change the same properties: it is what would have happened had both sides been up
//
// A queue then does the other side's job, while an auction whose onMerge keeps the first winner does not get another.
import {
  areSameBytes,
  hasCrdtFields,
  type Millis,
  type MissedTimer,
  missedTimers,
  type Sibling,
  TIMERS,
  timeOfDate,
  withTimerDue
} from '@halley/model'
import type { Outcome, Succeeded } from '../invocation.ts'
import { type EventFacts, handles, propertiesOf, type Step } from '../step.ts'
import { changedPaths, valueAt } from './changed-paths.ts'
import { isTransient } from './class-upgrade.ts'
import { invokeTick, tickOf, timersFull } from './timers.ts'

export interface Combined {
  readonly merged: Sibling
  readonly members: readonly Sibling[]
  /** That of onMerge. */
  readonly outcome: Succeeded
  /** The step that tries onMerge on these versions in place of the members. */
  readonly tryOn: (members: readonly Sibling[]) => Step
}

/** The next trial, or the merged version with the timers that have work left. @param at the index of the first trial's outcome */
export function withMissedTicks(
  facts: EventFacts,
  combined: Combined,
  at: number
): { readonly next: Step } | { readonly merged: Sibling; readonly runs: number } {
  const { merged, members, outcome } = combined
  const isDecided = (name: string): boolean => outcome.timers?.some((action) => action.name === name) === true
  const all = (handles(merged, 'onTimer') ? missedTimers(merged, members, facts.now) : [])
    .filter(({ timer, ahead }) => !isDecided(timer.name) && !areSameBytes(ahead.state, merged.state))
    .slice(0, TIMERS)
  let result = merged
  let runs = 0
  for (const missed of all) {
    const trials = hasWork(facts, combined, missed)
    let asked = trials.next()
    while (!asked.done) {
      const trial = facts.outcomes[at + runs++]
      if (trial === undefined) return { next: asked.value() }
      if (!trial.ok && isTransient(trial.failure)) return { next: { do: 'fail', failure: trial.failure } }
      asked = trials.next(trial)
    }
    // Several homes may be merging because the timer is overdue. With the minimum delay, they take turns again, and only one ticks.
    const { failures: _, scheduled: __, ...schedule } = missed.timer
    const due = withTimerDue(result, { ...schedule, due: Math.floor(facts.now) + facts.options.timerLeastMs })
    if (asked.value && timersFull(due.timers) === undefined) result = due
  }
  return { merged: result, runs }
}

/** Yields each trial, and is given its outcome. */
function* hasWork(
  facts: EventFacts,
  { merged, members, tryOn }: Combined,
  { timer, ahead, behind }: MissedTimer
): Generator<() => Step, boolean, Outcome> {
  // All get the same randomness.
  const tickOn = (version: Sibling) => () =>
    invokeTick(facts, version, tickOf(timer, facts.now), { isTrial: true, seed: facts.seed })
  const again = yield tickOn(ahead)
  if (!isIdle(ahead, again, timer.name, facts.now)) return false
  const onMerged = yield tickOn(merged)
  // A trial that would call other nodes fails.
  if (!onMerged.ok) return true
  if (without(timersSetBy(onMerged), timersSetBy(again)).length > 0) return true
  const changes = without(changesOf(merged, onMerged), changesOf(ahead, again))
  if (changes.length === 0 && !onMerged.deleteSelf) return false
  // The stored form of a crdt field cannot be taken from a trial.
  if (hasCrdtFields(merged)) return true

  const onBehind = yield tickOn(behind)
  // A tick that does one job at a time would have come back for the next.
  const continues = (trial: Succeeded) => timersSetBy(trial, timer.name).length > 0
  if (!onBehind.ok || onBehind.deleteSelf || (continues(onBehind) && !continues(again))) return true
  if (onMerged.deleteSelf) return false
  const ticked = { ...behind, state: onBehind.state }
  const others = members.filter((member) => member !== behind)
  const results = without(changes, stampsOf(merged, onMerged, facts.now))
  // Stamps count only if there is nothing else, as when a job's entry is the time at which it was done.
  const needed = results.length > 0 ? results : changes
  for (const order of [
    [ticked, ...others],
    [...others, ticked]
  ]) {
    const both = yield () => tryOn(order)
    if (both.ok && without(needed, changesOf(merged, both)).length > 0) return false
  }
  return true
}

/** Whether a tick does no more than note the time, and set its own timer again. */
function isIdle(version: Sibling, trial: Outcome, name: string, now: Millis): trial is Succeeded {
  if (!trial.ok || trial.deleteSelf) return false
  if (timersSetBy(trial).length > timersSetBy(trial, name).length) return false
  return stampsOf(version, trial, now).length === changesOf(version, trial).length
}

/** The properties in which a handler stores the time. */
function stampsOf(version: Sibling, trial: Succeeded, now: Millis): string[] {
  const state = propertiesOf(trial)
  const isNow = (value: unknown): boolean => (timeOfDate(value) ?? value) === Math.floor(now)
  const paths = changedPaths(version, trial).filter((path) => isNow(valueAt(state, path)))
  return paths.map((path) => JSON.stringify(path))
}

/** @param only the name of a timer. Default: all */
function timersSetBy({ timers = [] }: Succeeded, only?: string): string[] {
  const actions = timers.filter(({ type, name }) => type === 'set' && name === (only ?? name))
  return actions.map((action) => JSON.stringify(action))
}

/** The properties that a handler changes, without the values that it stores. */
function changesOf(version: Sibling, trial: Succeeded): string[] {
  return changedPaths(version, trial).map((path) => JSON.stringify(path))
}

function without(all: readonly string[], some: readonly string[]): string[] {
  const unwanted = new Set(some)
  return all.filter((one) => !unwanted.has(one))
}
