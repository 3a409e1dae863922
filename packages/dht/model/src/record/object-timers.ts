// When the timers of an object with concurrent versions are due, and on which version they run:
//
//   - A repeating timer runs once for the object, on the last version that has it. It is due at the
//     latest of the due times, because a tick that has run in one version need not run for another.
//   - A timer that runs only once runs on each version, at that version's own time. At a replica it
//     runs only on the version in which it is due first, because the versions share the `local`
//     that it changes.
//
// The result depends only on the versions, so all nodes with the same versions agree.

import type { Millis } from '@halley/basics'
import { CLOCK_SKEW_MS } from '../peers/neighbour-times.ts'
import type { NodeId } from '../requests/request.ts'
import { type Ticks, unpackTicks } from '../stored/local-state.ts'
import type { Key } from './key.ts'
import type { Sibling } from './record.ts'
import { dueAtReplica, type Timer } from './timer.ts'

export interface ScheduledTimer {
  readonly timer: Timer
  readonly version: Sibling
}

/**
 * The timers that will run, in the order of their names, and for one name with the last version
 * first.
 */
export function scheduleOf(versions: readonly Sibling[]): readonly ScheduledTimer[] {
  const all = versions.flatMap(
    (version) => version.timers?.map((timer) => ({ timer, version })) ?? []
  )
  // `once` has the timers that run on each version. Those in `common` run on one version only: a
  // repeating one on the last, and a replica's one-shot timer on that in which it is due first.
  const isOwn = ({ timer }: ScheduledTimer): boolean =>
    timer.every === undefined && timer.on === 'primary'
  const once = all.filter(isOwn)
  const common = all.filter((one) => !isOwn(one))
  const shared = mergeTimers(common.map(({ timer }) => timer)).map((timer) => {
    const named = common.filter((one) => one.timer.name === timer.name)
    const due =
      timer.every === undefined ? named.findLast((one) => one.timer.due === timer.due) : undefined
    const { version } = due ?? (named.at(-1) as ScheduledTimer)
    return { timer, version }
  })
  return [...once.reverse(), ...shared].sort((a, b) => byName(a.timer, b.timer))
}

/**
 * One timer for each name, in the order of the names. The last timer of a name decides how often
 * and where it runs. If it repeats, it takes the latest due time, and otherwise the earliest.
 */
export function mergeTimers(timers: readonly Timer[]): readonly Timer[] {
  const named = Map.groupBy(timers, ({ name }) => name)
  return Array.from(named.values(), (same) => same.reduce(merged)).sort(byName)
}

function byName(a: Timer, b: Timer): number {
  return Number(a.name > b.name) - Number(a.name < b.name)
}

function merged(earlier: Timer, later: Timer): Timer {
  if (later.every === undefined) return { ...later, due: Math.min(earlier.due, later.due) }
  // After a failed tick, `due` is the time of the retry, and `scheduled` that of the tick. If the
  // earlier version's schedule is further on, the later one's failure no longer counts.
  const [before, after] = [earlier.scheduled ?? earlier.due, later.scheduled ?? later.due]
  if (before <= after) return later
  const { failures: _, scheduled: __, ...timer } = later
  return { ...timer, due: before }
}

/**
 * Corrects timers after the clocks were set back. Versions from before that seem to come from the
 * future, and their repeating timers would not tick until the clocks have caught up. So if the next
 * tick of such a timer is further away than its interval, it becomes due now.
 *
 * That holds only for a timer that was ticking by the writer's clock. Any other waits for a time
 * that its object has chosen, and must not run early because a node with a fast clock has written
 * the object since.
 */
export function correctForClockRollback(
  versions: readonly Sibling[],
  now: Millis
): readonly Sibling[] {
  if (
    !versions.some(
      ({ writtenAt, timers }) => timers !== undefined && writtenAt > now + CLOCK_SKEW_MS
    )
  )
    return versions
  return versions.map((version) => {
    const { writtenAt, timers } = version
    if (timers === undefined || writtenAt <= now + CLOCK_SKEW_MS) return version
    const isTooFarAway = ({ due, every, on }: Timer): boolean => {
      if (every === undefined || on !== 'primary') return false
      // The interval, plus the largest jitter (timer.ts).
      const longest = every + every / 10
      const wasTicking = due >= writtenAt - CLOCK_SKEW_MS && due <= writtenAt + longest
      return wasTicking && due - now > longest
    }
    return {
      ...version,
      timers: timers.map((timer) => (isTooFarAway(timer) ? { ...timer, due: now } : timer))
    }
  })
}

/**
 * When the next timers of a copy are due: those that run once for the object (`primary`), and those
 * that run at every replica.
 */
export interface DueTimes {
  readonly primary?: Millis
  readonly replica?: Millis
}

/** When a node has to load its copy next to run the object's timers. */
export function dueTimesOf(
  node: NodeId,
  key: Key,
  { siblings, local }: { readonly siblings: readonly Sibling[]; readonly local: Uint8Array | null }
): DueTimes {
  if (!siblings.some(({ timers }) => timers !== undefined)) return NONE
  const values = siblings.filter(({ kind }) => kind === 'value')
  // A replica notes in its local state which ticks it has run itself.
  const ticksRun = unpackTicks(
    values.map(({ born }) => born),
    local
  )
  let [primary, replica] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY]
  for (const { timer } of scheduleOf(values)) {
    if (timer.on === 'primary') primary = Math.min(primary, timer.due)
    else
      replica = Math.min(
        replica,
        nextAtReplica(`${node}\n${key}`, values, timer, ticksRun) ?? replica
      )
  }
  return {
    ...(primary < Number.POSITIVE_INFINITY ? { primary } : {}),
    ...(replica < Number.POSITIVE_INFINITY ? { replica } : {})
  }
}

/**
 * When a timer with on: 'replica' runs next at a node: when it is due, or when its failed tick is
 * tried again.
 * @param id as for `dueAtReplica`
 */
export function nextAtReplica(
  id: string,
  versions: readonly Sibling[],
  timer: Timer,
  ticks: Ticks
): Millis | undefined {
  const due = dueAtReplica(id, timer, ticks.get(timer.name))
  return due === undefined
    ? undefined
    : Math.max(due, ticks.get(retryName(versions, timer.name)) ?? 0)
}

/**
 * The name under which a replica stores, among its ticks, when to retry a failed tick. It has the
 * code's hash, so that new code retries at once.
 */
export function retryName(versions: readonly Sibling[], name: string): string {
  return `\0${versions.at(-1)?.code?.hash.slice(0, 8)}${name}`
}

/** The earlier of the two times. */
export function earliestDue({ primary, replica }: DueTimes): Millis | undefined {
  if (primary === undefined || replica === undefined) return primary ?? replica
  return Math.min(primary, replica)
}

const NONE: DueTimes = Object.freeze({})
