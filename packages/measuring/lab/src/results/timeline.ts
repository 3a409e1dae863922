// The course of a run over time: the means of its lookups in 30 equal parts of each measured phase.
// Plots show it, and warnings.ts looks for drift in it.
import type { Phase } from '../experiment/settings.ts'
import type { LookupRow } from '../rows.ts'
import { mean } from './statistics.ts'

export type Phases = readonly Pick<Phase, 'name' | 'duration' | 'measured'>[]

/** The metrics that are followed over time. Undefined or NaN if a row does not count. */
const FOLLOWED = {
  success: ({ ok }: LookupRow) => Number(ok),
  'latency.mean': ({ ok, ms }: LookupRow) => (ok ? ms : undefined),
  'hops.mean': ({ ok, hops }: LookupRow) => (ok ? hops : undefined),
  'requests.mean': ({ requests }: LookupRow) => requests
}

export type Followed = keyof typeof FOLLOWED
export const FOLLOWED_METRICS = Object.keys(FOLLOWED) as Followed[]

/** One measured phase. Times are milliseconds since the start of the run. */
export interface Period {
  /** The phase's place among all phases. */
  readonly phase: number
  readonly from: number
  readonly to: number
  /** For each part. Null if it has no lookup that counts. */
  readonly means: Readonly<Record<Followed, readonly (number | null)[]>>
}

const PARTS = 30

export class Timeline {
  readonly #phases: Phases
  /** The lookups by column: when they began, and each followed metric. */
  readonly #at: number[] = []
  readonly #values = FOLLOWED_METRICS.map((): number[] => [])

  constructor(phases: Phases) {
    this.#phases = phases
  }

  add(row: LookupRow): void {
    this.#at.push(row.at)
    for (const [column, metric] of FOLLOWED_METRICS.entries())
      this.#values[column]?.push(FOLLOWED[metric](row) ?? Number.NaN)
  }

  periods(): Period[] {
    // A crawl lasts until its last visit.
    const last = this.#at.reduce((latest, at) => Math.max(latest, at), 0)
    const phases = this.#phases.length > 0 ? this.#phases : [{ duration: last + 1, measured: true }]
    let to = 0
    return phases.flatMap(({ duration, measured }, phase) => {
      const from = to
      to += duration
      if (!measured) return []
      const means = FOLLOWED_METRICS.map((metric, column) => [
        metric,
        this.#means(column, from, duration)
      ])
      return [{ phase, from, to, means: Object.fromEntries(means) }]
    })
  }

  #means(column: number, from: number, duration: number): (number | null)[] {
    const parts = Array.from({ length: PARTS }, (): number[] => [])
    for (const [row, value] of (this.#values[column] as number[]).entries())
      if (Number.isFinite(value))
        parts[Math.floor((((this.#at[row] as number) - from) / duration) * PARTS)]?.push(value)
    return parts.map((values) => (values.length === 0 ? null : Number(mean(values).toPrecision(6))))
  }
}

/** The periods of several runs of one variant, averaged part by part. */
export function meanTimeline(runs: readonly { readonly timeline: readonly Period[] }[]): Period[] {
  return (runs[0]?.timeline ?? []).map((period, at) => {
    const means = FOLLOWED_METRICS.map((metric) => [
      metric,
      period.means[metric].map((_, part) => {
        const values = runs.flatMap(({ timeline }) => timeline[at]?.means[metric][part] ?? [])
        return values.length === 0 ? null : mean(values)
      })
    ])
    return { ...period, means: Object.fromEntries(means) }
  })
}
