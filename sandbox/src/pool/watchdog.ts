// A watchdog that polls a worker's progress. It counts polls instead of reading a clock, so time in which the process was suspended, or the
// caller's thread was busy, does not count against the worker.

/** The longest interval between polls, in milliseconds. */
const INTERVAL = 100

export interface ProgressSample {
  /** Changes whenever the worker makes progress. */
  readonly progress: number
  /** The running job's timeout in milliseconds. Undefined if the worker is idle. */
  readonly timeoutMs: number | undefined
}

export class Watchdog {
  readonly #sample: () => ProgressSample
  readonly #stuck: () => void
  #timer: NodeJS.Timeout | undefined
  #progress: number | undefined
  #waited = 0

  /** @param stuck called when there was no progress for the running job's timeout */
  constructor(sample: () => ProgressSample, stuck: () => void) {
    this.#sample = sample
    this.#stuck = stuck
  }

  /** Starts polling for a job with this timeout in milliseconds. Polling continues until the worker is idle. */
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
    if (timeoutMs === undefined) this.end()
    else if (this.#waited < timeoutMs) this.#schedule(timeoutMs)
    else {
      this.end()
      this.#stuck()
    }
  }
}
