// Estimates the distribution of session lengths by Kaplan and Meier's method. A session whose end
// was not seen is "censored": it counts as lasting at least as long as it was observed.
// `halley lab crawl` and `halley lab watch` both use this.

/**
 * From this length on, only `share` of the sessions are still running. `low` and `high` bound its
 * 95 % confidence interval.
 */
export interface Step {
  readonly ms: number
  readonly share: number
  readonly low: number
  readonly high: number
}

/**
 * A length and its 95 % confidence interval. `ms` and `high` are null if too few sessions have
 * ended, and `low` if there are none.
 */
export interface Quantile {
  readonly ms: number | null
  readonly low: number | null
  readonly high: number | null
}

/** The curve just after a length at which sessions have ended or were censored. */
interface Level extends Step {
  readonly ended: number
  /** The number of longer sessions. */
  readonly atRisk: number
}

const Z_95 = 1.959964
/** The probability that a 95 % interval leaves out on each side. */
const TAIL = 0.025

export class Survival {
  ended = 0
  censored = 0
  longestMs = 0
  /** The most by which any of the lengths can be wrong. */
  #errorMs = 0
  #byLength = new Map<number, { ended: number; censored: number }>()

  /** @param errorMs the most by which this length can be wrong */
  add(ms: number, kind: 'ended' | 'censored', errorMs = 0): void {
    this.#byLength.getOrInsertComputed(ms, () => ({ ended: 0, censored: 0 }))[kind]++
    this[kind]++
    this.longestMs = Math.max(this.longestMs, ms)
    this.#errorMs = Math.max(this.#errorMs, errorMs)
  }

  copy(): Survival {
    const copy: Survival = Object.assign(new Survival(), this)
    copy.#errorMs = this.#errorMs
    copy.#byLength = structuredClone(this.#byLength)
    return copy
  }

  /** The curve of the lengths as they were measured. */
  steps(): Step[] {
    return this.#levels().filter(({ ended }) => ended > 0)
  }

  /**
   * The length within which this share of the sessions end, such as the median for 0.5. The
   * confidence interval is widened by the error of the lengths. Otherwise, with many sessions, it
   * would shrink to a multiple of the time between two visits, whatever the true length is.
   */
  quantile(endedShare: number): Quantile {
    if (this.#byLength.size === 0) return { ms: null, low: null, high: null }
    const levels = this.#levels()
    // The curve is a product of floats, and may end just above an exact half, so 1e-9 is added.
    const target = 1 - endedShare + 1e-9
    const reachedBy = (curve: (level: Level) => number) =>
      levels.find((level) => curve(level) <= target)?.ms
    // The lower of two bounds counts. Greenwood's bound moves only when a session ends, however few
    // sessions are still observed. The second bound falls as those become fewer, to 0 with the
    // last.
    const low = reachedBy((level) =>
      Math.min(level.low, level.share * leastShareIfAll(level.atRisk))
    ) as number
    const high = reachedBy((level) => level.high)
    return {
      ms: reachedBy((level) => level.share) ?? null,
      low: Math.max(0, low - this.#errorMs),
      high: high === undefined ? null : high + this.#errorMs
    }
  }

  /**
   * The points of the curve. Their intervals are Greenwood's on the log-log scale, as in the Python
   * package `lifelines`.
   */
  #levels(): Level[] {
    let atRisk = this.ended + this.censored
    let share = 1
    let low = 1
    let high = 1
    let variance = 0
    const levels: Level[] = [{ ms: 0, share, low, high, ended: 0, atRisk }]
    for (const [ms, { ended, censored }] of [...this.#byLength].sort(([a], [b]) => a - b)) {
      share *= 1 - ended / atRisk
      if (ended === atRisk) {
        // Greenwood's variance is undefined when the last sessions end.
        low = 0
        high *= 1 - leastShareIfAll(ended)
      } else if (ended > 0) {
        variance += ended / (atRisk * (atRisk - ended))
        const spread = Math.exp((Z_95 * Math.sqrt(variance)) / -Math.log(share))
        low = share ** spread
        high = share ** (1 / spread)
      }
      atRisk -= ended + censored
      levels.push({ ms, share, low, high, ended, atRisk })
    }
    return levels
  }
}

/**
 * The lower confidence bound of a share, if all of this many samples belong to it (Clopper and
 * Pearson).
 */
function leastShareIfAll(samples: number): number {
  return TAIL ** (1 / samples)
}
