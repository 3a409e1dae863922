// A watchdog that polls a worker's progress. It counts polls instead of reading a clock, so time in
// which the process was suspended, or the caller's thread was busy, does not count against the
// worker.
//
// A timeout has to be long enough for a worker that lacks CPU. A worker that is blocked uses no CPU
// at all, so the watchdog detects it much sooner, by the CPU time of the process.
import { processMicros, threadMicros } from '@halley/clock'

/** The longest interval between polls, in milliseconds. */
const INTERVAL = 100

/**
 * A worker counts as blocked if all threads but the caller's are idle for this many windows of
 * WINDOW_MS in a row.
 */
const IDLE_WINDOWS = 3
const WINDOW_MS = 1_000

/**
 * Less CPU time than this in a window counts as idle. A thread that can run gets more, even if it
 * shares its core with a hundred others.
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
  /** Milliseconds since the last progress, counted in polls. */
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
    // A worker that can run gets at least about as much CPU time as the caller's thread. If the
    // other threads have used far less, that was only V8's and libuv's helper threads.
    const isIdle = times.others - start.others < IDLE_MICROS + (times.own - start.own) / 4
    this.#idleWindows = isIdle ? this.#idleWindows + 1 : 0
  }
}
