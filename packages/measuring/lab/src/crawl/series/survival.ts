// The distribution of session lengths by Kaplan and Meier's estimator, in which a session whose end
// was not seen counts as lasting at least as long as it was seen. `halley lab crawl` and
// `halley lab watch` both use it.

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
   * The length within which this share of the sessions end. Its interval includes the error of the
   * lengths. Otherwise many sessions would shrink it to a multiple of the time between two visits,
   * whatever the true length is.
   */
  quantile(endedShare: number): Quantile {
    if (this.#byLength.size === 0) return { ms: null, low: null, high: null }
    const levels = this.#levels()
    // The product is rounded, and may miss an exact half.
    const target = 1 - endedShare + 1e-9
    const reachedBy = (curve: (level: Level) => number) =>
      levels.find((level) => curve(level) <= target)?.ms
    // Greenwood's bound moves only when a session ends, however few are still observed. The second
    // bound falls to 0 with the last of them.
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

  /** The intervals are Greenwood's on the log-log scale, as in lifelines. */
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
