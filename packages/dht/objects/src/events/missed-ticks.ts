// Decides whether a timer that has run on only one side of a partition has to run again on the merged state. Dropping it could strand the other side's
// work, and running it could repeat the first side's tick. So onTimer is tried on both states, without effect:
//
//   [trial on the merged state] [trial on the state that has had the tick] ──► the timer stays due if only the first has work to do
//
// A queue then finds the other side's job. A tick that charges a fee or draws an id would do so twice, so it does not run again, whatever else it would do.
import {
  areSameBytes,
  type Millis,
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
}

/** The next trial, or the merged version with the timers that have work left. @param at the index of the first trial's outcome */
export function withMissedTicks(
  facts: EventFacts,
  { merged, members, outcome }: Combined,
  at: number
): { readonly next: Step } | { readonly merged: Sibling; readonly runs: number } {
  const isDecided = (name: string): boolean => outcome.timers?.some((action) => action.name === name) === true
  const missed = (handles(merged, 'onTimer') ? missedTimers(merged, members, facts.now) : [])
    .filter(({ timer, ahead }) => !isDecided(timer.name) && !areSameBytes(ahead.state, merged.state))
    .slice(0, TIMERS)
  let result = merged
  let runs = 0
  for (const { timer, ahead } of missed) {
    const trials: Outcome[] = []
    for (const version of [merged, ahead]) {
      const trial = facts.outcomes[at + runs++]
      // Both get the same randomness.
      const parts = { isTrial: true, seed: facts.seed } as const
      if (trial === undefined) return { next: invokeTick(facts, version, tickOf(timer, facts.now), parts) }
      if (!trial.ok && isTransient(trial.failure)) return { next: { do: 'fail', failure: trial.failure } }
      trials.push(trial)
    }
    const [onMerged, again] = trials as [Outcome, Outcome]
    if (!isIdle(ahead, again, timer.name, facts.now)) continue
    const repeated = new Set(effectsOf(ahead, again))
    const hasWork = effectsOf(merged, onMerged).some((effect) => !repeated.has(effect))
    // Several homes may be merging because the timer is overdue. With the minimum delay, they take turns again, and only one ticks.
    const { failures: _, scheduled: __, ...schedule } = timer
    const due = withTimerDue(result, { ...schedule, due: Math.floor(facts.now) + facts.options.timerLeastMs })
    if (hasWork && timersFull(due.timers) === undefined) result = due
  }
  return { merged: result, runs }
}

/** Whether a tick does no more than note the time, and set its own timer again. */
function isIdle(version: Sibling, trial: Outcome, name: string, now: Millis): boolean {
  if (!trial.ok || trial.deleteSelf) return false
  if (trial.timers?.some((action) => action.type === 'set' && action.name !== name)) return false
  const state = propertiesOf(trial)
  const values = changedPaths(version, trial).map((path) => valueAt(state, path))
  return values.every((value) => (timeOfDate(value) ?? value) === Math.floor(now))
}

/** What a tick does, without the values that it stores. A trial that would call other nodes fails. */
function effectsOf(version: Sibling, trial: Outcome): string[] {
  if (!trial.ok) return ['fails']
  const timers = (trial.timers ?? []).filter(({ type }) => type === 'set')
  return [
    ...(trial.deleteSelf ? ['deletes'] : []),
    ...timers.map((action) => JSON.stringify(action)),
    ...changedPaths(version, trial).map((path) => JSON.stringify(path))
  ]
}
