// The driver's timer, which wakes the node at its next deadline, and detectors for clock jumps and
// for process pauses. The clocks themselves are in packages/dht/clock.

import type { Millis } from '@halley/basics'
import { every, steadyMs, wallMs } from '@halley/clock'

/**
 * The zero of the cores' clock, chosen so that its readings start at 2²⁷. That is low, because V8
 * allocates each number above 2³¹ on the heap. It is also well above 0, which the cores use for
 * "never".
 */
const ORIGIN_MS = Math.floor(steadyMs()) - 2 ** 27

/**
 * The monotonic clock in whole milliseconds, as the cores take it. Its readings cannot be compared
 * with those of `steadyMs`.
 */
export function steadyNow(): Millis {
  return Math.floor(steadyMs() - ORIGIN_MS)
}

interface Timed {
  /** The next deadline by the monotonic clock, if there is one. */
  deadline(): { readonly at: Millis } | undefined
}

/**
 * Fires at the node's next deadline.
 *
 * Every message may change the deadline, and finding it means asking all cores. So it is looked up
 * once per iteration of the event loop. Usually it has moved later. Then the running timer is left
 * alone, and is set again for the remainder when it fires.
 */
export class Alarm {
  readonly #timed: Timed
  readonly #fire: () => void
  readonly #beforeLookup: () => void
  #lookup: NodeJS.Immediate | undefined
  /**
   * When the pending lookup of the deadline was scheduled. That was in this iteration of the event
   * loop.
   */
  #lookupSince = 0
  /** The deadline as of the last lookup. Undefined if there is none. */
  #at: Millis | undefined
  #handle: NodeJS.Timeout | undefined
  /** When the running timer fires. */
  #firesAt = 0

  /**
   * @param beforeLookup is called at the end of each iteration of the event loop in which `check`
   *   was called
   */
  constructor(timed: Timed, fire: () => void, beforeLookup = (): void => {}) {
    this.#beforeLookup = beforeLookup
    this.#timed = timed
    this.#fire = fire
  }

  /** The next deadline may have changed. */
  check(): void {
    if (this.#lookup !== undefined) return
    this.#lookupSince = steadyNow()
    this.#lookup = setImmediate(this.#lookUp)
  }

  readonly #lookUp = (): void => {
    this.#beforeLookup()
    this.#lookup = undefined
    this.#set(this.#timed.deadline()?.at)
  }

  /** This iteration of the event loop has lasted so long that timers and sockets are starved. */
  get isLate(): boolean {
    return this.#lookup !== undefined && steadyNow() - this.#lookupSince > LATE_MS
  }

  stop(): void {
    clearImmediate(this.#lookup)
    this.#lookup = undefined
    this.#set(undefined)
  }

  #set(at: Millis | undefined): void {
    this.#at = at
    if (at === undefined) return this.#cancelTimer()
    if (this.#handle !== undefined && this.#firesAt <= at) return
    this.#cancelTimer()
    this.#start(at)
  }

  #start(at: Millis): void {
    const wait = Math.min(Math.max(0, at - steadyNow()), LONGEST_WAIT_MS)
    this.#firesAt = steadyNow() + wait
    this.#handle = setTimeout(() => this.#elapsed(), wait)
  }

  #elapsed(): void {
    this.#handle = undefined
    if (this.#at === undefined) return
    if (steadyNow() < this.#at) return this.#start(this.#at)
    this.#at = undefined
    this.#fire()
  }

  #cancelTimer(): void {
    clearTimeout(this.#handle)
    this.#handle = undefined
  }
}

/** An iteration of the event loop that lasts longer than this starves timers and sockets. */
const LATE_MS = 20

/**
 * Detects that the process was paused: it was stopped or swapped out, or its machine was paused.
 *
 * When the process resumes, the first event may be a message and not the timer. So `check` is
 * called before each input as well.
 */
export class PauseDetector {
  readonly #resumed: () => void
  readonly stop: () => void
  #steadyAt = steadyMs()
  #wallAt = wallMs()

  constructor(resumed: () => void) {
    this.#resumed = resumed
    this.stop = every(HEARTBEAT_MS, () => this.check())
  }

  check(): void {
    const steady = steadyMs()
    const wall = wallMs()
    // While a machine sleeps, the monotonic clock may stop, too.
    const passed = Math.max(steady - this.#steadyAt, wall - this.#wallAt)
    this.#steadyAt = steady
    this.#wallAt = wall
    if (passed >= PAUSE_MS) this.#resumed()
  }
}

/**
 * Half of PAUSE_MS, so that a late heartbeat does not count as a pause. More frequent ones would
 * only wake an idle node.
 */
const HEARTBEAT_MS = 500

/** Other nodes give up on a silent one after a second (`replicaTimeoutMs`). */
const PAUSE_MS = 1_000

/** The longest delay that setTimeout takes. */
const LONGEST_WAIT_MS = 2 ** 31 - 1

/**
 * Calls back shortly after the wall clock was set or the machine has slept, because timers of
 * objects may be due.
 *
 * @returns a function that stops watching
 */
export function watchWallClock(moved: () => void): () => void {
  let ahead = wallMs() - steadyMs()
  return every(CHECK_MS, () => {
    const now = wallMs() - steadyMs()
    if (Math.abs(now - ahead) < JUMP_MS) return
    ahead = now
    moved()
  })
}

/** Milliseconds between two checks of the wall clock. */
const CHECK_MS = 2_000

/**
 * A larger jump means that the clock was set. Time synchronisation moves it by less between two
 * checks.
 */
const JUMP_MS = 100
