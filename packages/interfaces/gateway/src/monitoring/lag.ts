// Summarises the samples of the node's load meter (dht/clock/src/load.ts). Node's own monitor of
// the event loop is not used: it reports the whole time between two samples, so an idle process
// would show the sampling interval as its lag.
import { createHistogram } from 'node:perf_hooks'

/** In seconds. */
export type LagSummary = Readonly<
  Record<'min' | 'max' | 'mean' | 'stddev' | 'p50' | 'p90' | 'p99', number>
>

export class Lag {
  readonly #micros = createHistogram()

  record(lateMs: number): void {
    // The histogram takes only positive integers.
    this.#micros.record(Math.max(1, Math.round(lateMs * 1_000)))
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
