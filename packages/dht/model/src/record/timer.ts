// A timer of an object: when its handler onTimer runs next. Timers belong to a version, like its
// state, and are replicated and superseded with it. Each run of onTimer is called a tick.
//
// Jitter. The first tick of a repeating timer is delayed, by up to a tenth of its interval and at
// most SPREAD_MS. The key of the object and the name of the timer decide how much. So objects that
// were put at the same time do not tick at the same time. A timer that runs at every replica is
// delayed once more, depending on the node, so that the replicas do not tick at the same time
// either.
//
// Late ticks. If several ticks were missed, onTimer runs once for all of them. `due` is the time of
// the first one, and `missed` says how many followed it.

import type { Millis } from '@halley/basics'
import { TIMER_NAME_BYTES, TIMERS } from '../settings/limits.ts'
import { FLAG, flagged, list, optional, PRESENCE, text, utf8, whole } from '../wire/codecs.ts'
import { type Extensible, TaggedFields } from '../wire/fields.ts'
import { sha256 } from './key.ts'

/**
 * Where a timer runs. `primary`: once for the object, at the first of its homes that is up.
 * `replica`: at each home, to change its replica-local state.
 */
export type TimerPlace = 'primary' | 'replica'

export interface Timer extends Extensible {
  /** The name of the timer. */
  readonly name: string
  /**
   * When it runs next. For a timer at every replica: when its first tick is due. Later ticks are
   * counted from there.
   */
  readonly due: Millis
  /** The interval between ticks in milliseconds. Absent if the timer runs only once. */
  readonly every?: Millis
  /** `primary`: it runs once for the object. `replica`: it runs at each home. */
  readonly on: TimerPlace
  /** How often its tick has failed in a row. `due` is then the time of the retry. */
  readonly failures?: number
  /**
   * With the `failures` of a repeating timer: when the tick that fails was due. The schedule
   * continues from there.
   */
  readonly scheduled?: Millis
  /**
   * This is the default timer of an object whose code has `onTimer`, and never names `setTimer`.
   */
  readonly given?: true
}

export const TIMER_FIELDS = new TaggedFields<Timer>({
  scheduled: { tag: 1, codec: whole() },
  given: { tag: 2, codec: PRESENCE }
})

/** Whether the lists have the same timers, with the same schedules. */
export function sameTimers(a: readonly Timer[] = [], b: readonly Timer[] = []): boolean {
  const isInBoth = ({ name, due, every, on }: Timer): boolean =>
    b.some(
      (other) =>
        other.name === name && other.due === due && other.every === every && other.on === on
    )
  return a.length === b.length && a.every(isInBoth)
}

/**
 * Why a tick has failed. The version keeps it, because the node that ran the tick may be a
 * stranger's.
 */
export interface TimerFailure {
  /** The name of the timer. */
  readonly timer: string
  /** When the tick failed, in milliseconds since 1970. */
  readonly at: Millis
  /** The code of the error. */
  readonly code: string
  /** It may quote the state, so an inspection shows it only to those who could see that. */
  readonly message?: string | undefined
  /** The line of the code that has thrown. */
  readonly line?: number | undefined
  /** The timer is gone, and is not tried again. Only old data has this. */
  readonly isDropped?: true | undefined
}

export const TIMER_FAILURE_CHARACTERS = 400

const TIMER_FAILURE = flagged({
  timer: utf8(TIMER_NAME_BYTES),
  at: whole(),
  code: text(64),
  message: optional(text(TIMER_FAILURE_CHARACTERS)),
  line: optional(whole()),
  isDropped: FLAG
})

export const TIMER_FAILURES = list(TIMER_FAILURE, TIMERS)

/** What onTimer is told about a tick. */
export interface Tick {
  readonly name: string
  /** When the tick was due; if several were missed, the first of them. */
  readonly due: Millis
  /** How many further ticks were missed. */
  readonly missed: number
  readonly on: TimerPlace
}

/** The maximum jitter, in milliseconds. */
const SPREAD_MS = 30_000

/** The deterministic jitter of `name`, for an interval of `everyMs`. */
export function jitterOf(name: string, everyMs: Millis): Millis {
  const share = Number.parseInt(sha256(name).slice(0, 8), 16) / 2 ** 32
  return Math.floor(share * Math.min(SPREAD_MS, everyMs / 10))
}

/** How many ticks after the one at `due` have been missed at `now`. */
export function missedBy(due: Millis, every: Millis | undefined, now: Millis): number {
  return every === undefined ? 0 : Math.max(0, Math.floor((now - due) / every))
}

/**
 * When the next tick of a timer is due at this node, for a timer that runs at every replica.
 * @param id the node's id and the object's key, with a line feed between them. It decides the
 *   jitter
 * @param done when the last tick that this node has run was due; undefined if it has run none
 * @returns undefined if there is no further tick
 */
export function dueAtReplica(
  id: string,
  timer: Timer,
  done: Millis | undefined
): Millis | undefined {
  const { due, every } = timer
  const first = every === undefined ? due : due + jitterOf(`${timer.name}\n${id}`, every)
  if (done === undefined || done < first) return first
  return every === undefined ? undefined : first + every * (missedBy(first, every, done) + 1)
}
