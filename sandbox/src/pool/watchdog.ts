// A watchdog that polls a worker's progress. It counts polls instead of reading a clock, so time in
// which the process was suspended, or the caller's thread was busy, does not count against the
// worker.
//
// A timeout has to be long enough for a worker that lacks CPU. A worker that is blocked uses none
// at all, so it can be told from that one much sooner.
import { processMicros, threadMicros } from '@halley/clock'

/** The longest interval between polls, in milliseconds. */
const INTERVAL = 100

/**
 * A worker is blocked if the threads beside the caller's are idle in this many windows in a row.
 */
const IDLE_WINDOWS = 3
const WINDOW_MS = 1_000

/**
 * A thread that can run gets more of a window than this, even beside a hundred others on its core.
 */
const IDLE_MICROS = 10_000

/**
 * Microseconds of CPU time that the caller's thread has used, and all other threads of the process.
 */
export interface CpuTimes {
  readonly own: number
  readonly others: number
}

export function cpuTimes(): CpuTimes {
  const own = threadMicros() ?? 0
  return { own, others: processMicros() - own }
}

export interface ProgressSample {
  /** Changes whenever the worker makes progress. */
  readonly progress: number
  /** The running job's timeout in milliseconds. Undefined if the worker is idle. */
  readonly timeoutMs: number | undefined
}

export class Watchdog {
  readonly #sample: () => ProgressSample
  readonly #stuck: (afterMs: number) => void
  #timer: NodeJS.Timeout | undefined
  #progress: number | undefined
  #waited = 0
  readonly #cpuTimes: (() => CpuTimes) | undefined
  /** The CPU times at the start of the current window, and the value of `#waited` at its end. */
  #window: (CpuTimes & { readonly until: number }) | undefined
  #idleWindows = 0

  /**
   * @param stuck called when there was no progress for the running job's timeout, or the worker is
   *   blocked
   * @param cpuTimes without it, no worker counts as blocked
   */
  constructor(
    sample: () => ProgressSample,
    stuck: (afterMs: number) => void,
    cpuTimes?: () => CpuTimes
  ) {
    this.#cpuTimes = cpuTimes
    this.#sample = sample
    this.#stuck = stuck
  }

  /**
   * Starts polling for a job with this timeout in milliseconds. Polling continues until the worker
   * is idle.
   */
  begin(timeoutMs: number): void {
    if (this.#timer === undefined) this.#schedule(timeoutMs)
  }

  end(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#progress = undefined
  }

  #schedule(timeoutMs: number): void {
    const interval = Math.min(INTERVAL, timeoutMs / 4)
    this.#timer = setTimeout(() => this.#tick(interval), interval).unref()
  }

  #tick(interval: number): void {
    const { progress, timeoutMs } = this.#sample()
    this.#waited = progress === this.#progress ? this.#waited + interval : 0
    this.#progress = progress
    this.#countIdleWindows()
    if (timeoutMs === undefined) this.end()
    else if (this.#waited < timeoutMs && this.#idleWindows < IDLE_WINDOWS) this.#schedule(timeoutMs)
    else {
      this.end()
      this.#stuck(Math.min(this.#waited, timeoutMs))
    }
  }

  #countIdleWindows(): void {
    if (this.#waited === 0 || this.#cpuTimes === undefined) {
      this.#window = undefined
      this.#idleWindows = 0
      return
    }
    const start = this.#window
    if (start !== undefined && this.#waited < start.until) return
    const times = this.#cpuTimes()
    this.#window = { ...times, until: this.#waited + WINDOW_MS }
    if (start === undefined) return
    // The scheduler gives a worker that can run about as much as the caller's thread, or more. Far
    // less than that is the work of V8's and libuv's helpers.
    const isIdle = times.others - start.others < IDLE_MICROS + (times.own - start.own) / 4
    this.#idleWindows = isIdle ? this.#idleWindows + 1 : 0
  }
}
