// The clock by which endings.ts destroys expired data. A wall clock that is ahead by mistake must
// not destroy values that are alive. So this file tracks "leaps": forward jumps of a clock that the
// monotonic clock does not explain.
//
// - If the node has peers, it uses the time that they confirm.
// - Without peers, it cannot tell a wrong clock from a restart or a sleep. So it subtracts each
//   leap of its clock, until a peer confirms the time or the grace time has passed.
// - A leap that the peers make too may come from a common source, such as their host. It is
//   subtracted as well, until the grace time has passed.

import type { Millis } from '@halley/basics'
import { CLOCK_SKEW_MS } from '@halley/model'

/**
 * The wall clock has moved by `ms` more than this node can account for, and has arrived at `to`.
 */
interface Leap {
  readonly to: Millis
  readonly ms: Millis
}

export interface StoredClock {
  /** The wall clock when the leaps were last checked. */
  readonly checkedAt: Millis
  /** The oldest first. */
  readonly leaps: readonly Leap[]
  /** The leaps that the peers have made too. */
  readonly shared?: readonly Leap[]
}

export interface CautiousClockInit {
  readonly graceMs: Millis
  /** What the last run has stored. */
  readonly uptime: { readonly seenAt: Millis; readonly clock?: StoredClock | undefined } | undefined
  readonly confirmedTime: () => Millis | undefined
  /** By how much that time has leapt since the start. */
  readonly leaptMs: () => Millis
  readonly now: () => Millis
  readonly wall: () => Millis
}

/**
 * The grace time is divided into this many periods. All leaps in one period count as one, which
 * bounds their number.
 */
const PERIODS = 16

const NO_LEAPS: readonly Leap[] = []

export class CautiousClock {
  readonly #init: CautiousClockInit
  #leaps: readonly Leap[]
  #shared: readonly Leap[]
  #leaptMs = 0
  #isSharedStored = true
  /** The wall clock minus the monotonic one, at the last check. */
  #offset: Millis | undefined
  #storedAt = Number.NEGATIVE_INFINITY

  constructor(init: CautiousClockInit) {
    this.#init = init
    this.#leaps = init.uptime?.clock?.leaps ?? NO_LEAPS
    this.#shared = init.uptime?.clock?.shared ?? NO_LEAPS
  }

  /** The time that peers confirm, or else this node's own. */
  get time(): Millis {
    return this.#init.confirmedTime() ?? this.#init.wall()
  }

  /**
   * The time that has certainly been reached, if this node's clock was right at `since`, and the
   * peers' clocks are.
   */
  certainTime(since: Millis): Millis {
    const { confirmedTime, wall } = this.#init
    this.check()
    return confirmedTime() ?? wall() - sumSince(this.#leaps, since)
  }

  /** By how much all clocks may be ahead, if they were right at `since`. */
  sharedLeapSince(since: Millis): Millis {
    return sumSince(this.#shared, since)
  }

  /**
   * Whether `toStore` should be called. Otherwise the next start would forget a shared leap, or
   * mistake the time since the last call for a leap.
   */
  get isStoreDue(): boolean {
    const { confirmedTime, now } = this.#init
    return (
      !this.#isSharedStored ||
      (now() >= this.#storedAt + CLOCK_SKEW_MS && confirmedTime() === undefined)
    )
  }

  toStore(): StoredClock {
    this.check()
    this.#storedAt = this.#init.now()
    this.#isSharedStored = true
    return { checkedAt: this.#init.wall(), leaps: this.#leaps, shared: this.#shared }
  }

  /** Notices leaps. To be called often, because a leap is dated by the call that notices it. */
  check(): void {
    const { uptime, confirmedTime, leaptMs, now } = this.#init
    const wall = this.#init.wall()
    // What the wall clock would show without a leap. At the first check, that is its last stored
    // time, so the time for which the node was off counts as a leap.
    const expected =
      this.#offset === undefined
        ? (uptime?.clock?.checkedAt ?? uptime?.seenAt)
        : now() + this.#offset
    this.#offset = wall - now()
    const confirmed = confirmedTime()
    // What the peers have said of this clock replaces all guesses, and still holds when they are
    // gone.
    if (confirmed !== undefined) this.#leaps = NO_LEAPS
    this.#leaps = this.#updated(this.#leaps, {
      to: wall,
      ms: wall - (confirmed ?? expected ?? wall)
    })

    // The shared leaps: how far the confirmed time itself has jumped since the last check.
    const ms = Math.max(0, leaptMs() - this.#leaptMs)
    this.#leaptMs += ms
    this.#shared = this.#updated(this.#shared, { to: wall, ms })
    if (ms > 0) this.#isSharedStored = false
  }

  /**
   * Adds the latest move of the clock if it is a leap, and drops the leaps that are old or have
   * been undone.
   */
  #updated(leaps: readonly Leap[], { to: wall, ms }: Leap): readonly Leap[] {
    const { graceMs } = this.#init
    const counts = ({ to }: Leap): boolean => wall - graceMs < to && to <= wall + CLOCK_SKEW_MS
    const kept = leaps.every(counts) ? leaps : leaps.filter(counts)
    if (ms < CLOCK_SKEW_MS) return kept
    const periodOf = (time: Millis): number => Math.floor((time * PERIODS) / graceMs)
    const last = kept.at(-1)
    if (last === undefined || periodOf(last.to) !== periodOf(wall))
      return [...kept, { to: wall, ms }]
    return kept.with(-1, { to: wall, ms: last.ms + ms })
  }
}

function sumSince(leaps: readonly Leap[], since: Millis): Millis {
  return leaps.reduce((sum, { to, ms }) => (since < to ? sum + ms : sum), 0)
}
