// Stores the retry of a repeating timer in a form that every release reads. Its entry has no room for one, so it gets a second entry: a
// timer that runs once, thousands of years after the retry is due. An earlier release never runs that one, and sees the first as overdue.
import { sha256 } from '../key.ts'
import { TIMERS } from '../limits.ts'
import type { Timer } from '../record/timer.ts'

const NEVER = 2 ** 46

/** Retries for which there is no room are left out. Their timers are then due at once. */
export function entriesOf(timers: readonly Timer[]): readonly Timer[] {
  if (timers.every(({ scheduled }) => scheduled === undefined)) return timers
  const retries: Timer[] = []
  const entries = timers.map((timer): Timer => {
    const { scheduled, failures = 1, ...rest } = timer
    if (scheduled === undefined) return timer
    retries.push({ name: nameOfRetry(timer), due: NEVER + timer.due, on: timer.on, failures })
    return { ...rest, due: scheduled }
  })
  return [...retries.slice(0, Math.max(0, TIMERS - entries.length)), ...entries]
}

/** A retry is dropped if an earlier release has moved or cleared its timer since. */
export function timersOf(entries: readonly Timer[]): readonly Timer[] {
  if (!entries.some(isRetry)) return entries
  return entries.flatMap((timer) => {
    if (isRetry(timer)) return []
    const name = timer.every === undefined ? undefined : nameOfRetry(timer)
    const retry = entries.find((entry) => entry.name === name && isRetry(entry))
    if (retry === undefined) return timer
    return { ...timer, due: retry.due - NEVER, failures: retry.failures as number, scheduled: timer.due }
  })
}

function isRetry({ name, due, failures }: Timer): boolean {
  return failures !== undefined && due >= NEVER && name.startsWith('\0')
}

function nameOfRetry({ name, due, scheduled = due }: Timer): string {
  return `\0${sha256(`${scheduled} ${name}`).slice(0, 8)}`
}
