// Stores the retry of a repeating timer in a form that every release reads. Its entry has no room for one, so it gets a second entry: a
// timer that runs once, thousands of years after the retry is due. An earlier release never runs that one, and sees the first as overdue.
//
// If the object has too many timers for that, the retry is packed into the due time of the timer's own entry. An earlier release passes that
// on, and leaves the timer to a later one. Ten bits are left for the time of the retry, so it has to be one of RUNGS.
import { sha256 } from '../key.ts'
import { TIMERS } from '../limits.ts'
import type { Timer } from '../record/timer.ts'
import type { Millis } from '../time.ts'

const NEVER = 2 ** 46

/** Packed due times, for ticks until the year 2096. They end below the latest Date, which a program may use for "never". */
const PACKED = { from: 2 ** 52, rungs: 1_024, latest: 4e12 }

/** Times after the failed tick. The pause doubles from 5 s to five minutes. After three days it grows, so that they last for centuries. */
const RUNGS: Millis[] = [0]
for (let pause = 5_000; RUNGS.length < PACKED.rungs; ) {
  const last = (RUNGS.at(-1) as Millis) + pause
  RUNGS.push(last)
  pause = last < 3 * 86_400_000 ? Math.min(2 * pause, 300_000) : Math.round(1.1 * pause)
}

/** Whether some retry has no room for an entry of its own. */
export function isCrowded(timers: readonly Timer[]): boolean {
  return timers.length + timers.filter(({ scheduled }) => scheduled !== undefined).length > TIMERS
}

/** The next retry that can be packed, for the tick that was due at `scheduled`. */
export function packedRetryAfter(scheduled: Millis, now: Millis): Millis {
  return scheduled + (RUNGS.find((ms) => scheduled + ms > now) ?? (RUNGS.at(-1) as Millis))
}

/** A packed retry is moved back to a rung, whose number then stands for its failures. */
export function entriesOf(timers: readonly Timer[]): readonly Timer[] {
  if (timers.every(({ scheduled }) => scheduled === undefined)) return timers
  const retries: Timer[] = []
  const entries = timers.map((timer): Timer => {
    const { scheduled, failures = 1, ...rest } = timer
    if (scheduled === undefined) return timer
    if (retries.length + timers.length < TIMERS)
      retries.push({ name: nameOfRetry(timer), due: NEVER + timer.due, on: timer.on, failures })
    else if (scheduled < PACKED.latest) {
      const rung = RUNGS.findLastIndex((ms) => scheduled + ms <= timer.due)
      return { ...rest, due: PACKED.from + scheduled * PACKED.rungs + Math.max(1, rung) }
    }
    return { ...rest, due: scheduled }
  })
  return [...retries, ...entries]
}

/** A retry is dropped if an earlier release has moved or cleared its timer since. */
export function timersOf(entries: readonly Timer[]): readonly Timer[] {
  if (entries.every(({ due }) => due < NEVER)) return entries
  return entries.flatMap((timer) => {
    if (isRetry(timer)) return []
    if (timer.every === undefined) return timer
    const name = nameOfRetry(timer)
    const retry = entries.find((entry) => entry.name === name && isRetry(entry))
    if (retry === undefined) return unpacked(timer)
    return { ...timer, due: retry.due - NEVER, failures: retry.failures as number, scheduled: timer.due }
  })
}

function unpacked(timer: Timer): Timer {
  const packed = timer.due - PACKED.from
  const [scheduled, rung] = [Math.floor(packed / PACKED.rungs), packed % PACKED.rungs]
  if (rung <= 0 || scheduled >= PACKED.latest) return timer
  return { ...timer, due: scheduled + (RUNGS[rung] as Millis), failures: rung, scheduled }
}

/** The timers as they come back from the disk. */
export function asStored(timers: readonly Timer[]): readonly Timer[] {
  return isCrowded(timers) ? timersOf(entriesOf(timers)) : timers
}

function isRetry({ name, due, failures }: Timer): boolean {
  return failures !== undefined && due >= NEVER && name.startsWith('\0')
}

function nameOfRetry({ name, due, scheduled = due }: Timer): string {
  return `\0${sha256(`${scheduled} ${name}`).slice(0, 8)}`
}
