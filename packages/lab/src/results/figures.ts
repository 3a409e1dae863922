// Chooses the plots for an experiment's report: the ones usual in DHT papers, skipping any that would show nothing. A variant is one
// configuration of the experiment, and a swept field is a setting that the variants vary. plot.ts draws the plots.
import { readAny, readCount } from '../experiment/quantities.ts'
import { readable, unitOf } from './metrics.ts'
import type { Axis, Figure, Point, Series } from './plot.ts'
import { estimate } from './statistics.ts'
import { estimateOf, type Study, type Variant } from './summary.ts'

/** More lines than this cannot be told apart. */
const MAX_LINES = 8
const MAX_BARS = 4

/** An axis is logarithmic if its largest value exceeds its smallest by more than this factor. */
const LOG_SCALE_RATIO = 40

/** The metrics plotted against the swept field, unless the experiment names its own. */
const DEFAULT_METRICS = ['latency.p50', 'hops.mean', 'success', 'requests.mean']

export function figuresOf({ experiment, variants }: Pick<Study, 'experiment' | 'variants'>): Figure[] {
  const named = [...new Set([...experiment.expect.map(({ metric }) => metric), ...experiment.measure])]
  const varied = variants.length < 2 ? [] : (named.length > 0 ? named : DEFAULT_METRICS).slice(0, 6)
  return [
    ...varied.flatMap((metric) => againstSweep(variants, metric)),
    ...lifetimes(variants),
    ...latency(variants),
    ...hops(variants),
    ...success(variants),
    ...load(variants),
    ...stale(variants)
  ]
}

/** Plots a metric against the swept field that has the most values, or by variant if no swept field is numeric. */
function againstSweep(variants: readonly Variant[], metric: string): Figure[] {
  const isShare = unitOf(metric) === '%'
  const estimates = variants.map((variant) => estimateOf(variant, metric))
  const largest = Math.max(...estimates.map((one) => Math.abs(one?.mean ?? 0)))
  const { unit, factor } = isShare ? { unit: '', factor: 1 } : readable(metric, largest)
  if (estimates.every((one) => one === undefined || one.mean === estimates[0]?.mean)) return []
  const point = (x: number, at: number): Point[] => {
    const found = estimates[at]
    if (found === undefined) return []
    return [{ x, y: found.mean * factor, within: (found.within ?? 0) * factor }]
  }
  const common = {
    name: metric,
    title: metric,
    y: { label: unit === '' ? metric : `${metric} in ${unit}`, isShare }
  }
  const across = sweptAxis(variants)
  if (across === undefined) {
    const names = variants.map(({ name }) => name)
    const series = [{ name: metric, points: variants.flatMap((_, at) => point(at, at)) }]
    return [{ ...common, note: meansOf(variants), kind: 'points', x: { label: 'variant', names }, series }]
  }
  const { axis, placeOf, restOf } = across
  const groups = Map.groupBy(variants.keys(), (at) => restOf(variants[at] as Variant))
  const series = [...groups].map(([name, own]) => ({
    name,
    points: own
      .flatMap((at) => point(placeOf(variants[at] as Variant), at))
      .sort((one, other) => one.x - other.x)
  }))
  return [{ ...common, note: meansOf(variants), kind: 'marked lines', x: axis, series }]
}

/** The caption that says how the values were aggregated. */
export function meansOf(variants: readonly Variant[]): string {
  return variants.some(({ results }) => results.length > 1)
    ? 'Means over the seeds, with 95 % confidence intervals.'
    : 'From one run each: several seeds would show what is chance.'
}

/** A swept value, in milliseconds, bytes or the like, and the unit in which it is written. Undefined if it is not numeric. */
function quantityOf(written = ''): { readonly value: number; readonly unit: string } | undefined {
  const count = readCount(written)
  if ('value' in count) return { value: count.value, unit: '' }
  const other = readAny(written)
  return 'value' in other ? { value: other.value, unit: written.replace(/^[\d._e+-]*\s*/i, '') } : undefined
}

interface XAxis {
  readonly axis: Axis
  placeOf(variant: Variant): number
  /** The name of the variant without its value of this field. */
  restOf(variant: Variant): string
}

function sweptAxis(variants: readonly Variant[]): XAxis | undefined {
  const paths = [...new Set(variants.flatMap(({ swept }) => Object.keys(swept)))]
  const candidates = paths.flatMap((path) => {
    const read = variants.map(({ swept }) => quantityOf(swept[path]))
    const values = new Set(read.map((one) => one?.value))
    if (values.size < 2 || values.has(undefined)) return []
    // With 5 min and 1 h, the axis has minutes.
    const min = read.reduce((low, one) => (one && low && one.value < low.value ? one : low))
    return [{ path, unit: min?.unit ?? '', values: [...values] as number[] }]
  })
  const [widest] = candidates.sort((one, other) => other.values.length - one.values.length)
  if (widest === undefined) return undefined
  const { path, unit, values } = widest
  const isWide = Math.min(...values) > 0 && Math.max(...values) / Math.min(...values) >= LOG_SCALE_RATIO
  // A variant's name contains only the end of the path: `k=20`, or `nat.share=20%`.
  const isValue = (word: string) => word.includes('=') && `.${path}`.endsWith(`.${word.split('=')[0]}`)
  return {
    axis: { label: unit === '' ? path : `${path} in ${unit}`, scale: isWide ? 'log' : 'linear' },
    placeOf: ({ swept }) => (quantityOf(swept[path])?.value ?? 0) / (quantityOf(`1 ${unit}`)?.value ?? 1),
    restOf: ({ name }) =>
      name
        .split(' ')
        .filter((word) => !isValue(word))
        .join(' ')
  }
}

/** At most `max` variants, evenly spaced from the first to the last. */
function sampleEvenly(variants: readonly Variant[], max: number): readonly Variant[] {
  if (variants.length <= max) return variants
  return Array.from(
    { length: max },
    (_, at) => variants[Math.round((at * (variants.length - 1)) / (max - 1))] as Variant
  )
}

type Curve = 'latency' | 'lifetime' | 'load' | 'hops' | 'stale' | 'success'

/** One curve per variant, averaged point by point over its seeds. Intervals are omitted if there are too many lines to tell them apart. */
function curves(variants: readonly Variant[], curve: Curve, max = MAX_LINES): Series[] {
  return sampleEvenly(variants, max).flatMap(({ name, results }) => {
    const all = results.map((one) => one.curves[curve]).filter((one) => one.length > 0)
    const points = Array.from({ length: Math.max(0, ...all.map((one) => one.length)) }, (_, x) => {
      // A missing hop count means a share of 0. Other curves have no value there.
      const values = all.flatMap((one) => one[x] ?? (curve === 'hops' ? 0 : []))
      if (values.length === 0) return []
      const { mean, within } = estimate(values)
      return [{ x, y: mean, within: variants.length > MAX_BARS ? undefined : within }]
    }).flat()
    return points.length === 0 ? [] : [{ name, points }]
  })
}

/** The cumulative distribution up to p99. The tail would take most of the space. */
function distribution(series: readonly Series[]): Series[] {
  return series.map(({ name, points }) => {
    const last = points.length - 1
    return {
      name,
      points: points.slice(0, Math.ceil(0.99 * last) + 1).map(({ x, y }) => ({ x: y, y: x / last }))
    }
  })
}

function scaleOf(series: readonly Series[]): 'linear' | 'log' {
  const values = series.flatMap(({ points }) => points.slice(5).map(({ x }) => x))
  return Math.min(...values) > 0 && Math.max(...values) / Math.min(...values) > LOG_SCALE_RATIO
    ? 'log'
    : 'linear'
}

const TO_99 = 'The slowest 1 % are left out.'

function latency(variants: readonly Variant[]): Figure[] {
  const series = distribution(curves(variants, 'latency'))
  if (series.length === 0) return []
  const x: Axis = { label: 'latency in ms', scale: scaleOf(series) }
  const y: Axis = { label: 'share of lookups', isShare: true, from: 0, to: 1 }
  const note = `How many of the successful lookups took at most this long. ${TO_99}`
  return [{ name: 'latency', title: 'Latency', note, kind: 'lines', x, y, series }]
}

function lifetimes(variants: readonly Variant[]): Figure[] {
  const series = distribution(curves(variants, 'lifetime'))
  if (series.length === 0) return []
  const { unit, factor } = readable(
    'lifetime.max',
    Math.max(...series.flatMap(({ points }) => points.map(({ x }) => x)))
  )
  const scaled = series.map(({ name, points }) => ({
    name,
    points: points.map((point) => ({ ...point, x: point.x * factor }))
  }))
  const x: Axis = { label: `lifetime in ${unit}`, scale: scaleOf(scaled) }
  const y: Axis = { label: 'share of lifetimes', isShare: true, from: 0, to: 1 }
  const note =
    'How many of the lifetimes that the observer saw were at most this long. The longest 1 % are left out.'
  return [{ name: 'lifetimes', title: 'Lifetimes of nodes', note, kind: 'lines', x, y, series: scaled }]
}

function hops(variants: readonly Variant[]): Figure[] {
  const series = curves(variants, 'hops')
  // Skip the plot if nearly all lookups have the same hop count.
  if (series.every(({ points }) => points.some(({ y }) => y > 0.99))) return []
  const max = Math.max(...series.map(({ points }) => points.length))
  const isBars = series.length <= MAX_BARS
  const x: Axis = isBars
    ? { label: 'hops', names: Array.from({ length: max }, (_, at) => String(at)) }
    : { label: 'hops', isWhole: true }
  const y: Axis = { label: 'share of lookups', isShare: true, from: 0 }
  const kind = isBars ? 'bars' : 'marked lines'
  return [{ name: 'hops', title: 'Hops', note: meansOf(variants), kind, x, y, series }]
}

function success(variants: readonly Variant[]): Figure[] {
  const series = curves(variants, 'success')
  if (series.every(({ points }) => points.every(({ y }) => y === 1))) return []
  const lasted = Math.max(...variants.flatMap(({ results }) => results.map((one) => one.curves.lastedMs)))
  const [unit, ms] =
    lasted > 10_800_000 ? ['hours', 3_600_000] : lasted > 180_000 ? ['minutes', 60_000] : ['s', 1_000]
  const parts = Math.max(...series.map(({ points }) => (points.at(-1)?.x ?? 0) + 1))
  const timed = series.map(({ name, points }) => ({
    name,
    points: points.map(({ x, y }) => ({ x: ((x + 0.5) / parts) * (lasted / ms), y }))
  }))
  const x: Axis = { label: `time in ${unit}`, from: 0 }
  const y: Axis = { label: 'share of lookups that succeeded', isShare: true, to: 1 }
  const note = 'In each thirtieth of the run.'
  return [{ name: 'success-over-time', title: 'Success over time', note, kind: 'lines', x, y, series: timed }]
}

function load(variants: readonly Variant[]): Figure[] {
  const series = distribution(curves(variants, 'load'))
  if (series.every(({ points }) => points.every(({ x }) => x <= 1))) return []
  const x: Axis = { label: 'requests that a node answered', scale: scaleOf(series), isWhole: true }
  const y: Axis = { label: 'share of nodes', isShare: true, from: 0, to: 1 }
  const note = 'How many of the nodes answered at most this many requests. The busiest 1 % are left out.'
  return [{ name: 'load', title: 'Load of the nodes', note, kind: 'lines', x, y, series }]
}

function stale(variants: readonly Variant[]): Figure[] {
  const series = curves(variants, 'stale')
  if (series.every(({ points }) => points.length < 2 || points.every(({ y }) => y === 0))) return []
  const x: Axis = { label: 'bucket: 0 holds the farthest nodes', isWhole: true }
  const y: Axis = { label: 'share of stale entries', isShare: true, from: 0 }
  const note = 'Entries in routing tables whose node is gone, at the end of the run.'
  return [{ name: 'stale-by-bucket', title: 'Stale entries', note, kind: 'marked lines', x, y, series }]
}
