// A helper for checkers: what the wall clocks of a simulated run showed.
import type { Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { type ClockOptions, readingOf } from '../world/clock.ts'
import type { TraceEvent } from '../world/trace.ts'

/**
 * A node does not notice that its clock is wrong by less than a minute (docs/build/timers.md). The
 * extra 5 s allow for delays in measuring.
 */
const UNNOTICED_MS = 65_000

/** Those delays may also make it notice a little less. */
const NOTICED_MS = 55_000

/** A period in which no clock is set. It lasts until the next period begins. */
interface Period {
  readonly from: Millis
  readonly clocks: ReadonlyMap<NodeId, ClockOptions>
}

export class Clocks {
  readonly #periods: Period[] = []

  constructor(events: readonly (TraceEvent & { type: 'started' | 'clock' })[]) {
    for (const { at, node, clock } of events)
      this.#periods.push({
        from: at,
        clocks: new Map(this.#periods.at(-1)?.clocks).set(node, clock)
      })
  }

  /** The latest time that any clock has shown until `at`. */
  latest(at: Millis): Millis {
    return Math.max(...this.#readingsUntil(at).flat())
  }

  /**
   * The latest clock reading until `at` by which a node may have expired a value. A node whose
   * clock is far ahead of the others' notices that, and expires nothing (docs/build/timers.md,
   * "Wrong clocks").
   */
  latestTrusted(at: Millis): Millis {
    const trusted = this.#readingsUntil(at).flatMap((readings) => {
      const median = medianOf(readings)
      return readings.filter((reading) => reading < median + UNNOTICED_MS)
    })
    return Math.max(...trusted)
  }

  /**
   * Whether the node's clock differs so much from most others at `at` that it may run no handlers
   * (docs/build/timers.md, "Wrong clocks").
   */
  mayBeWrong(node: NodeId, at: Millis): boolean {
    const median = medianOf(this.#readingsUntil(at).at(-1) ?? [])
    return Math.abs(this.earliest(node, at, at) - median) > NOTICED_MS
  }

  /** The earliest time that the node's clock showed between the two moments. */
  earliest(node: NodeId, from: Millis, to: Millis): Millis {
    const readings = this.#periods.flatMap((period, index) => {
      const clock = period.clocks.get(node)
      const overlaps = period.from <= to && this.#endOf(index) >= from
      return clock !== undefined && overlaps ? [readingOf(clock, Math.max(period.from, from))] : []
    })
    return Math.min(...readings)
  }

  /** What all clocks showed at the end of each period before `at`, and at `at`. */
  #readingsUntil(at: Millis): Millis[][] {
    return this.#periods
      .filter(({ from }) => from <= at)
      .map(({ clocks }, index) =>
        [...clocks.values()].map((clock) => readingOf(clock, Math.min(at, this.#endOf(index))))
      )
  }

  #endOf(index: number): Millis {
    return this.#periods[index + 1]?.from ?? Number.POSITIVE_INFINITY
  }
}

function medianOf(readings: readonly Millis[]): Millis {
  return readings.toSorted((a, b) => a - b)[readings.length >> 1] as Millis
}
