// The time by which expired data is destroyed. A clock that is ahead by mistake must not destroy values that are alive.
//
// If the node has peers, it goes by the time that they confirm. Without peers, it cannot tell a wrong clock from a restart or a sleep. So such a leap
// of its clock does not count, until a peer confirms it or the grace time has passed.
import { CLOCK_SKEW_MS, type Millis } from '@halley/model'

/** The wall clock has moved by `ms` more than this node can account for, and has arrived at `to`. */
interface Leap {
  readonly to: Millis
  readonly ms: Millis
}

export interface StoredClock {
  /** The wall clock when the leaps were last checked. */
  readonly checkedAt: Millis
  /** The oldest first. */
  readonly leaps: readonly Leap[]
}

export interface CautiousClockInit {
  readonly graceMs: Millis
  /** What the last run has stored. */
  readonly uptime: { readonly seenAt: Millis; readonly clock?: StoredClock | undefined } | undefined
  readonly confirmedTime: () => Millis | undefined
  readonly now: () => Millis
  readonly wall: () => Millis
}

/** The grace time is divided into this many periods. All leaps in one period count as one, which bounds their number. */
const PERIODS = 16

const NO_LEAPS: readonly Leap[] = []

export class CautiousClock {
  readonly #init: CautiousClockInit
  #leaps: readonly Leap[]
  /** The wall clock minus the monotonic one, at the last check. */
  #offset: Millis | undefined
  #storedAt = Number.NEGATIVE_INFINITY

  constructor(init: CautiousClockInit) {
    this.#init = init
    this.#leaps = init.uptime?.clock?.leaps ?? NO_LEAPS
  }

  /** The time that peers confirm, or else this node's own. */
  get time(): Millis {
    return this.#init.confirmedTime() ?? this.#init.wall()
  }

  /** The time that has certainly been reached, if the clock was right at `since`. */
  certainTime(since: Millis): Millis {
    const { confirmedTime, wall } = this.#init
    this.check()
    return (
      confirmedTime() ?? this.#leaps.reduce((time, { to, ms }) => (since < to ? time - ms : time), wall())
    )
  }

  /** Whether `toStore` should be called, because the next start would take the time since the last call for a leap. */
  get isStoreDue(): boolean {
    const { confirmedTime, now } = this.#init
    return now() >= this.#storedAt + CLOCK_SKEW_MS && confirmedTime() === undefined
  }

  toStore(): StoredClock {
    this.check()
    this.#storedAt = this.#init.now()
    return { checkedAt: this.#init.wall(), leaps: this.#leaps }
  }

  /** Notices leaps. To be called often, because a leap is dated by the call that notices it. */
  check(): void {
    const { graceMs, uptime, confirmedTime, now } = this.#init
    const wall = this.#init.wall()
    const expected =
      this.#offset === undefined ? (uptime?.clock?.checkedAt ?? uptime?.seenAt) : now() + this.#offset
    this.#offset = wall - now()
    const confirmed = confirmedTime()
    // What the peers have said of this clock replaces all guesses, and still holds when they are gone.
    if (confirmed !== undefined) this.#leaps = NO_LEAPS
    const ms = wall - (confirmed ?? expected ?? wall)
    if (ms >= CLOCK_SKEW_MS) this.#add({ to: wall, ms })
    // A leap into the future has been undone.
    const counts = ({ to }: Leap): boolean => wall - graceMs < to && to <= wall + CLOCK_SKEW_MS
    if (!this.#leaps.every(counts)) this.#leaps = this.#leaps.filter(counts)
  }

  #add({ to, ms }: Leap): void {
    const periodOf = (time: Millis): number => Math.floor((time * PERIODS) / this.#init.graceMs)
    const last = this.#leaps.at(-1)
    if (last === undefined || periodOf(last.to) !== periodOf(to)) this.#leaps = [...this.#leaps, { to, ms }]
    else this.#leaps = this.#leaps.with(-1, { to, ms: last.ms + ms })
  }
}
