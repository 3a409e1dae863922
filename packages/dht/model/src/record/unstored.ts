// Changes that a merge makes to a version in memory, before the write that stores them has a dot.
// The history (history.ts) names them UNSTORED until then.
import { defined } from '@halley/basics'
import { historyOf, type TimerHistory } from './history.ts'
import { UNSTORED } from './instance.ts'
import type { Sibling } from './record.ts'
import type { Timer } from './timer.ts'

type Timers = readonly Timer[] | undefined

/**
 * The merged version with the timers that onMerge has left. Those in `names` count as set or
 * cleared by a client.
 */
export function withTimersOfMerge(
  merged: Sibling,
  timers: Timers,
  names: readonly string[]
): Sibling {
  const set = [...new Set(names)].map((name): TimerHistory => ({ name, set: [UNSTORED] }))
  const { timers: _, ...rest } = merged
  const history = historyOf(merged)
  const others = history.timers.filter(({ name }) => !names.includes(name))
  return { ...rest, ...defined({ timers }), history: { ...history, timers: [...set, ...others] } }
}

/**
 * The merged version with the lifetime that its state asks for.
 * @param expiresAt undefined if it never expires
 */
export function withLifetimeOfMerge(merged: Sibling, expiresAt: number | undefined): Sibling {
  if (expiresAt === merged.expiresAt) return merged
  const { expiresAt: _, ...rest } = merged
  return {
    ...rest,
    ...defined({ expiresAt }),
    history: { ...historyOf(merged), lifetime: [UNSTORED] }
  }
}
