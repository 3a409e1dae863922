// Changes that a merge makes to a version in memory, before the write that stores them has a dot. The history (history.ts) names them UNSTORED until then.
import { defined } from '../defined.ts'
import { UNSTORED } from '../instance.ts'
import {
  advancedTimer,
  type History,
  historyOf,
  type TimerHistory,
  timerHistoryOf,
  timerNamed
} from './history.ts'
import { mergeTimers } from './object-timers.ts'
import type { Sibling } from './record.ts'
import type { Timer } from './timer.ts'

type Timers = readonly Timer[] | undefined

/** The merged version with the timers that onMerge has left. Those in `names` count as set or cleared by a client. */
export function withTimersOfMerge(merged: Sibling, timers: Timers, names: readonly string[]): Sibling {
  const set = [...new Set(names)].map((name): TimerHistory => ({ name, set: [UNSTORED] }))
  const { timers: _, ...rest } = merged
  return { ...rest, ...defined({ timers }), history: withTimerHistories(historyOf(merged), set) }
}

/** The merged version with the lifetime that its state asks for. @param expiresAt undefined if it never expires */
export function withLifetimeOfMerge(merged: Sibling, expiresAt: number | undefined): Sibling {
  if (expiresAt === merged.expiresAt) return merged
  const { expiresAt: _, ...rest } = merged
  return { ...rest, ...defined({ expiresAt }), history: { ...historyOf(merged), lifetime: [UNSTORED] } }
}

/** A timer that is due on one side, and has run on another. */
export interface MissedTimer {
  readonly timer: Timer
  /** The side on which it has run. */
  readonly ahead: Sibling
  /** The side on which it is due. */
  readonly behind: Sibling
}

/** The missed timers that `merged` has ended or postponed. One that still repeats is not among them, because its next tick sees the merged state. */
export function missedTimers(merged: Sibling, members: readonly Sibling[], now: number): MissedTimer[] {
  const missed = new Map<string, MissedTimer>()
  const waiting = members.flatMap((behind) => (behind.timers ?? []).map((timer) => ({ timer, behind })))
  for (const { timer, behind } of waiting) {
    const { name, due, on } = timer
    const next = timerNamed(merged, name)
    const willRun = next !== undefined && (next.every !== undefined || next.due <= now)
    if (on !== 'primary' || due > now || willRun) continue
    const ahead = members.findLast(
      (member) =>
        timerHistoryOf(historyOf(member), name).advanced !== undefined && timerNamed(member, name) !== timer
    )
    if (ahead !== undefined) missed.set(name, { timer, ahead, behind })
  }
  return [...missed.values()]
}

/** The merged version, on which the timer is due again. It counts as further than every side that has run it. */
export function withTimerDue(merged: Sibling, timer: Timer): Sibling {
  const history = historyOf(merged)
  const advanced = advancedTimer(timerHistoryOf(history, timer.name), UNSTORED, timer)
  const others = (merged.timers ?? []).filter(({ name }) => name !== timer.name)
  return {
    ...merged,
    timers: mergeTimers([...others, timer]),
    history: withTimerHistories(history, [advanced])
  }
}

function withTimerHistories(history: History, changed: readonly TimerHistory[]): History {
  const others = history.timers.filter(({ name }) => !changed.some((one) => one.name === name))
  return { ...history, timers: [...changed, ...others] }
}
