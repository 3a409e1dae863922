// Measures the lag of the event loop: how late a timer fires. Node's own monitor reports the whole time between two samples, so an idle
// process would show the sampling interval as its lag.
import { createHistogram } from 'node:perf_hooks'
import { steadyMs } from '@halley/clock'

/** Node's default of 10 ms would cost an idle node 0.25 % of a core. */
const SAMPLE_MS = 200

/** In seconds. */
export type LagSummary = Readonly<Record<'min' | 'max' | 'mean' | 'stddev' | 'p50' | 'p90' | 'p99', number>>

export class Lag {
  readonly #micros = createHistogram()

  /** @returns a function that stops the sampling */
  begin(): () => void {
    let dueMs = steadyMs() + SAMPLE_MS
    const timer = setInterval(() => {
      const nowMs = steadyMs()
      // The histogram takes only positive integers.
      this.#micros.record(Math.max(1, Math.round((nowMs - dueMs) * 1_000)))
      dueMs = nowMs + SAMPLE_MS
    }, SAMPLE_MS).unref()
    return () => clearInterval(timer)
  }

  /** Summarises the samples since the last call. */
  take(): LagSummary {
    const micros = this.#micros
    const seconds = (value: number): number => (micros.count === 0 ? 0 : value / 1e6)
    const summary = {
      min: seconds(micros.min),
      max: seconds(micros.max),
      mean: seconds(micros.mean),
      stddev: seconds(micros.stddev),
      p50: seconds(micros.percentile(50)),
      p90: seconds(micros.percentile(90)),
      p99: seconds(micros.percentile(99))
    }
    micros.reset()
    return summary
  }
}
