// The time by which expired data is destroyed. A clock that is ahead by mistake must not destroy values that are alive.
//
// If the node has peers, it goes by the time that they confirm. Without peers, it cannot tell a wrong clock from a restart or a sleep. So for what was
// written before such a leap of its clock, the leap does not count, until a peer confirms it or the grace time has passed.
import { CLOCK_SKEW_MS, type Millis } from '@halley/model'

/** The wall clock has moved by `ms` more than this node can account for, and has arrived at `to`. */
export interface Leap {
  readonly to: Millis
  readonly ms: Millis
}

export interface CautiousClockInit {
  readonly graceMs: Millis
  /** What the last run has stored: when it was last running, and its leaps. */
  readonly uptime: { readonly seenAt: Millis; readonly leaps?: readonly Leap[] | undefined } | undefined
  readonly confirmedTime: () => Millis | undefined
  readonly now: () => Millis
  readonly wall: () => Millis
}

/** Beyond this number, the two oldest leaps count as one. */
const LEAPS = 16

export class CautiousClock {
  readonly #init: CautiousClockInit
  /** The oldest first. */
  #leaps: readonly Leap[]
  /** The wall clock minus the monotonic one, at the last check. */
  #offset: Millis | undefined

  constructor(init: CautiousClockInit) {
    this.#init = init
    this.#leaps = init.uptime?.leaps ?? []
  }

  /** The time that has certainly been reached, for data that was written at `writtenAt`. */
  timeFor(writtenAt: Millis): Millis {
    const { confirmedTime, wall } = this.#init
    const leaps = this.check()
    return confirmedTime() ?? leaps.reduce((time, { to, ms }) => (writtenAt < to ? time - ms : time), wall())
  }

  /** Notices leaps, and returns those that count. To be called often, because a leap is dated by the call that notices it. */
  check(): readonly Leap[] {
    const { graceMs, uptime, confirmedTime, now } = this.#init
    const wall = this.#init.wall()
    const expected = this.#offset === undefined ? (uptime?.seenAt ?? wall) : now() + this.#offset
    this.#offset = wall - now()
    const confirmed = confirmedTime()
    // What the peers have said of this clock still holds when they are gone.
    if (confirmed !== undefined) this.#leaps = NO_LEAPS
    const ms = wall - (confirmed ?? expected)
    if (ms >= CLOCK_SKEW_MS) this.#add({ to: wall, ms })
    // A leap into the future has been undone.
    const counts = ({ to }: Leap): boolean => wall - graceMs < to && to <= wall + CLOCK_SKEW_MS
    if (!this.#leaps.every(counts)) this.#leaps = this.#leaps.filter(counts)
    return this.#leaps
  }

  #add(leap: Leap): void {
    const leaps = [...this.#leaps, leap]
    if (leaps.length > LEAPS) {
      const [first, second] = leaps as [Leap, Leap]
      leaps.splice(0, 2, { to: second.to, ms: first.ms + second.ms })
    }
    this.#leaps = leaps
  }
}

const NO_LEAPS: readonly Leap[] = []
