// Plots one metric against another, with a point for each variant. A point is a best trade-off if
// no other is at least as good in both metrics, and better in one: the Pareto front. A variant
// whose lookups fail more often than those of the others does not compete, because a lookup that
// gives up is fast and cheap.
import type { Labels } from '../experiment/plots.ts'
import type { Axis } from './axes.ts'
import { metricLabel, variantLabels } from './labels.ts'
import { intervalOf, parts, unitFor } from './metrics.ts'
import type { Figure, Point, Series } from './plot.ts'
import { estimateOf, type Variant } from './summary.ts'

/** The metrics of which more is better. Of all others, less is better. */
const MORE_IS_BETTER = /^(?:success|found|found\.all|collected|lookups|(?:near|holders)\.(?!sd).*)$/

/** A variant competes if its `success` is at most this far below the highest of the plot. */
const SUCCESS_MARGIN = 0.02
/** An axis is logarithmic if its values span this factor. The best points would crowd at zero. */
const LOG_SCALE_RATIO = 10

interface Metrics {
  readonly x: string
  readonly y: string
}

type Place = Pick<Point, 'x' | 'y'>

/**
 * Undefined if no variant has both metrics.
 * @param tuned the swept fields whose values are the points of a series. The others divide the
 *   series
 */
export function tradeOffs(
  variants: readonly Variant[],
  labels: Labels,
  metrics: Metrics,
  tuned: readonly string[]
): Figure | undefined {
  const measured = variants.filter(
    (one) => estimateOf(one, metrics.x) && estimateOf(one, metrics.y)
  )
  if (measured.length === 0) return undefined
  const [x, y] = [axisOf(metrics.x, measured, labels), axisOf(metrics.y, measured, labels)]
  const beats = (one: Place, other: Place): boolean => {
    const gains = [x.sign * (one.x - other.x), y.sign * (one.y - other.y)]
    return Math.min(...gains) >= 0 && Math.max(...gains) > 0
  }
  const pointOf = (variant: Variant): Point => {
    const [across, up] = [x.of(variant), y.of(variant)]
    // The point's `setting` is its label without the words that its whole series shares.
    const others = Object.keys(variant.swept).filter((path) => !tuned.includes(path))
    const shared = variantLabels(variant, labels, tuned)
    const setting = variantLabels(variant, labels, others).filter((word) => !shared.includes(word))
    return {
      ...{ x: across.mean, y: up.mean, ...up.interval, xInterval: across.interval },
      ...{ variant: variant.name, setting: setting.join(', '), success: successOf(variant) }
    }
  }
  const all = measured.map(pointOf)
  const least = leastSuccess(measured, metrics)
  const competes = ({ success = 1 }: Point) => success >= least
  // Grouped without the experiment's own labels, because those may be the same for two series.
  const groups = Map.groupBy(measured, (one) => variantLabels(one, new Map(), tuned).join())
  const series = [...groups.values()].map((members): Series => {
    const own = members.map(pointOf).sort((one, other) => one.x - other.x)
    const rankOf = (point: Point): NonNullable<Point['rank']> => {
      if (!competes(point)) return 'fails more'
      const isBetter = (other: Point) => competes(other) && beats(other, point)
      if (own.some(isBetter)) return 'beaten'
      return all.some(isBetter) ? 'best of its series' : 'best of all'
    }
    const words = variantLabels(members[0] as Variant, labels, tuned)
    return {
      name: words.join(', '),
      parts: words,
      points: own.map((one) => ({ ...one, rank: rankOf(one) }))
    }
  })
  return {
    name: `${metrics.y}-against-${metrics.x}`,
    title: `${metricLabel(metrics.y, '', labels)} against ${metricLabel(metrics.x, '', labels).replace(/^[A-Z](?=[a-z])/, (letter) => letter.toLowerCase())}`,
    kind: 'marked lines',
    note: noteOf(metrics, all.every(competes) ? undefined : least),
    x: x.axis,
    y: y.axis,
    series,
    settings: [...new Set(all.flatMap(({ setting }) => setting || []))]
  }
}

function successOf(variant: Variant): number | undefined {
  return estimateOf(variant, 'success')?.mean
}

/**
 * The `success` that a variant needs to compete. It is 0 if a metric on an axis already counts
 * failures against the variant.
 */
function leastSuccess(variants: readonly Variant[], { x, y }: Metrics): number {
  const hasPenalty = variants.every(({ settings }) =>
    settings.phases.every(({ measured, workload }) => !measured || workload.failed !== undefined)
  )
  const chargesFailures = (metric: string) => {
    const { bare } = parts(metric)
    return bare === 'success' || bare === 'failed' || (bare === 'wait.mean' && hasPenalty)
  }
  if ([x, y].some(chargesFailures)) return 0
  return Math.max(...variants.map((variant) => successOf(variant) ?? 0)) - SUCCESS_MARGIN
}

/** The caption that says what the marks mean. @param least the success that some variants lack */
function noteOf({ x, y }: Metrics, least: number | undefined): string {
  const failing =
    least === undefined
      ? ''
      : ` A cross does not compete, because fewer than ${(100 * least).toFixed(1)} % of its lookups succeed.`
  const better = (metric: string) => `${isMoreBetter(metric) ? 'higher' : 'lower'} ${metric}`
  return `Each point is a variant. A line joins those that no other of the series beats, with ${better(y)} and ${better(x)}. A ring marks those that none at all beats.${failing}`
}

function isMoreBetter(metric: string): boolean {
  return MORE_IS_BETTER.test(parts(metric).bare)
}

function axisOf(metric: string, variants: readonly Variant[], labels: Labels) {
  const means = variants.map((one) => estimateOf(one, metric)!.mean)
  const [smallest, largest] = [Math.min(...means), Math.max(...means.map(Math.abs))]
  const scale = smallest > 0 && largest >= LOG_SCALE_RATIO * smallest ? 'log' : 'linear'
  const { unit, factor } = unitFor(metric, largest)
  const of = (variant: Variant) => {
    const found = estimateOf(variant, metric)!
    const [low, high] = intervalOf(metric, found)
    const interval =
      found.within === undefined ? undefined : { low: low * factor, high: high * factor }
    return { mean: found.mean * factor, interval }
  }
  const axis: Axis = { label: metricLabel(metric, unit, labels), scale }
  return { axis, sign: isMoreBetter(metric) ? 1 : -1, of }
}
