// How many requests a node runs at a time while others wait in its queue (request-queue.ts).
//
// The window shrinks only if two signs agree: work waits for the CPU, and requests take longer than
// usual. A wait for the CPU alone may be due to other programs, and a longer latency alone to a
// disk or a distant node. Running fewer requests would help in neither case, so the window then
// grows. The latency is the median, because a lack of CPU delays all requests, whereas a failed
// peer delays only those for its keys.
import type { Millis } from '@halley/basics'

/**
 * The lag of the event loop, and the latency beyond the usual one, at which the window keeps its
 * size.
 */
const TARGET_LAG_MS = 8
const TARGET_DELAY_MS = 100

/**
 * A running request counts against the window for one to two such periods. If it takes longer, it
 * is waiting for something other than the CPU.
 */
const PERIOD_MS = 500

/**
 * The weight of a sample in the moving average of the usual latency. The average falls quickly and
 * rises slowly, so that the start of a surge does not become usual.
 */
const WEIGHT = { falling: 0.1, rising: 0.01 }

/** With ten samples a second, a sum that decays by this factor covers 250 ms. */
const ENDED_DECAY = 0.6

/** The requests that started in one period, and are still running. */
interface Period {
  readonly since: Millis
  running: number
}

export class RequestWindow {
  /** Infinite while no request has to wait. */
  size = Number.POSITIVE_INFINITY
  /** All running requests, including those that no longer count against the window. */
  running = 0
  /** About how many requests have ended in the last quarter of a second. */
  endedLately = 0
  #period: Period = { since: 0, running: 0 }
  #lastPeriod: Period = { since: 0, running: 0 }
  /** The latencies of the requests that have ended since the last sample. */
  #latencies: Millis[] = []
  /** The median of the latest sample that had any latencies. */
  #latencyMs = 0
  #usualMs: number | undefined
  /** Above 1, too many requests are running. */
  #pressure = 0

  get hasRoom(): boolean {
    return this.#period.running + this.#lastPeriod.running + 1 <= this.size
  }

  get isTooLarge(): boolean {
    return this.#pressure > 1
  }

  /** A request starts. Returns the function to call at its end. */
  enter(startedAt: Millis): (now: Millis) => void {
    const period = this.#period
    period.running++
    this.running++
    return (now) => {
      period.running--
      this.running--
      this.#latencies.push(Math.min(now - startedAt, 2 * PERIOD_MS))
    }
  }

  /** Updates the pressure from the event loop's lag and the latencies since the last call. */
  sampled(lagMs: Millis, now: Millis): void {
    if (now - this.#period.since >= PERIOD_MS) {
      this.#lastPeriod = this.#period
      this.#period = { since: now, running: 0 }
    }
    const sorted = Float64Array.from(this.#latencies).sort()
    this.#latencies = []
    const median = sorted[Math.floor(sorted.length / 2)]
    if (median !== undefined) this.#noteLatency(median)
    this.endedLately = ENDED_DECAY * this.endedLately + sorted.length
    const delayMs = Math.max(0, this.#latencyMs - (this.#usualMs ?? 0))
    this.#pressure = Math.min(lagMs / TARGET_LAG_MS, delayMs / TARGET_DELAY_MS)
  }

  /**
   * Changes the size by up to a quarter.
   * @param wasFull whether the window has held a request back since the last sample
   */
  adapt(wasFull: boolean, least: number): void {
    const size = Number.isFinite(this.size) ? this.size : this.running
    // A pressure of 0 gives 1.25, one of 1 keeps the size, and 2 or more give 0.75. A window grows
    // only if it has held a request back.
    const factor = 1.25 - 0.25 * Math.min(2, this.#pressure)
    this.size = Math.max(least, factor < 1 || wasFull ? size * factor : size)
  }

  #noteLatency(ms: number): void {
    const usualMs = this.#usualMs ?? ms
    this.#latencyMs = ms
    // While the window is limited, the usual latency may only fall, or the overload would become
    // usual. The exception is a window of one request: requests then cannot delay each other.
    const mayRise = !Number.isFinite(this.size) || this.size < 2
    const weight = ms < usualMs ? WEIGHT.falling : WEIGHT.rising
    this.#usualMs = ms < usualMs || mayRise ? usualMs + weight * (ms - usualMs) : usualMs
  }
}
