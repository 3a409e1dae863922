// Converts timers to and from the form in which releases up to 0.3.0 store them. That form has no
// fields for the retry of a repeating timer (`Timer.scheduled`), or for the default timer
// (`Timer.given`). So it encodes them in other fields (README.md in this folder):
//
//   the default timer   has an interval and `failures: 1`
//   a retry             is a second entry: a timer that runs once, thousands of years after the
//                       retry is due
//   a packed retry      is a part of the timer's own due time, if the object has too many timers
//                       for a second entry. Ten bits are left for the time of the retry, so it is
//                       moved back to one of RUNGS

import type { Millis } from '@halley/basics'
import { sha256 } from '../record/key.ts'
import type { Timer } from '../record/timer.ts'
import { TIMERS } from '../settings/limits.ts'

/**
 * Added to the due time of a retry's entry, so that a release which knows no retries never runs it.
 */
const NEVER = 2 ** 46

/**
 * Packed due times, for ticks until the year 2096. They end below the latest Date, which a program
 * may use for "never".
 */
const PACKED = { from: 2 ** 52, rungs: 1_024, latest: 4e12 }

/**
 * The times at which a packed retry can be due, in ms after the failed tick. The gap doubles from
 * 5 s to five minutes. After three days it grows by 10 % each time, so that the list reaches
 * centuries ahead.
 */
const RUNGS: Millis[] = [0]
for (let pause = 5_000; RUNGS.length < PACKED.rungs;) {
  const last = (RUNGS.at(-1) as Millis) + pause
  RUNGS.push(last)
  pause = last < 3 * 86_400_000 ? Math.min(2 * pause, 300_000) : Math.round(1.1 * pause)
}

/**
 * The entries that stand for the timers. In a packed retry, the number of the rung replaces the
 * failures.
 */
export function toLegacyTimers(timers: readonly Timer[]): readonly Timer[] {
  const retries: Timer[] = []
  const entries = timers.map((timer): Timer => {
    const { given, scheduled, failures = 1, ...rest } = timer
    const entry = given ? { ...rest, failures: 1 } : rest
    if (scheduled === undefined) return given ? entry : timer
    // The timer has a retry. That gets a second entry if there is room, and is packed otherwise.
    if (retries.length + timers.length < TIMERS) {
      const due = Math.min(NEVER + timer.due, Number.MAX_SAFE_INTEGER)
      retries.push({ name: nameOfRetry(timer), due, on: timer.on, failures })
    } else if (scheduled < PACKED.latest) {
      const rung = RUNGS.findLastIndex((ms) => scheduled + ms <= timer.due)
      return { ...entry, due: PACKED.from + scheduled * PACKED.rungs + Math.max(1, rung) }
    }
    return { ...entry, due: scheduled }
  })
  return [...retries, ...entries]
}

/**
 * The timers that the entries stand for. A retry is dropped if a release before 0.3.0 has moved or
 * cleared its timer since.
 */
export function fromLegacyTimers(entries: readonly Timer[]): readonly Timer[] {
  if (entries.every((entry) => entry.due < NEVER && !isDefault(entry))) return entries
  return entries.flatMap((entry) => {
    if (isRetry(entry)) return []
    if (entry.every === undefined || entry.scheduled !== undefined) return entry
    const { failures: _, ...rest } = entry
    const timer: Timer = isDefault(entry) ? { ...rest, given: true } : entry
    const name = nameOfRetry(timer)
    const retry = entries.find((other) => other.name === name && isRetry(other))
    if (retry === undefined) return unpacked(timer)
    return {
      ...timer,
      due: retry.due - NEVER,
      failures: retry.failures as number,
      scheduled: timer.due
    }
  })
}

function unpacked(timer: Timer): Timer {
  const packed = timer.due - PACKED.from
  const [scheduled, rung] = [Math.floor(packed / PACKED.rungs), packed % PACKED.rungs]
  if (rung <= 0 || scheduled >= PACKED.latest) return timer
  return { ...timer, due: scheduled + (RUNGS[rung] as Millis), failures: rung, scheduled }
}

function isDefault({ every, failures, scheduled }: Timer): boolean {
  return every !== undefined && failures !== undefined && scheduled === undefined
}

function isRetry({ name, due, failures, scheduled }: Timer): boolean {
  return failures !== undefined && scheduled === undefined && due >= NEVER && name.startsWith('\0')
}

function nameOfRetry({ name, due, scheduled = due }: Timer): string {
  return `\0${sha256(`${scheduled} ${name}`).slice(0, 8)}`
}
