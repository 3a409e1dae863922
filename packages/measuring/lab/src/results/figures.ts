// Chooses the plots of an experiment, and computes their data: those that its file lists, or else
// those usual in DHT papers. A plot that would show nothing is skipped. A variant is one
// configuration of the experiment, and a swept field is a setting that the variants vary. plot.ts
// draws the plots.
import type { Expectation } from '../experiment/expectations.ts'
import {
  isColumn,
  isNamedPlot,
  type Labels,
  NAMED_PLOTS,
  type NamedPlot,
  type Plot
} from '../experiment/plots.ts'
import { readAny, readCount, readSpeed } from '../experiment/quantities.ts'
import type { Experiment } from '../experiment/read.ts'
import type { Axis } from './axes.ts'
import { axisLabel, fieldLabel, metricLabel, variantLabels } from './labels.ts'
import { type Curves, intervalOf, unitFor } from './metrics.ts'
import { columnFigure, usualColumnPlots } from './object-figures.ts'
import type { Expected, Figure, Point, Series } from './plot.ts'
import { type Estimate, estimate } from './statistics.ts'
import { estimateOf, type Study, type Variant } from './summary.ts'
import { type Followed, meanTimeline } from './timeline.ts'
import { tradeOffs } from './trade-offs.ts'

/** More lines than this cannot be told apart. */
const MAX_LINES = 12
const MAX_BARS = 4

/** An axis is logarithmic if its largest value exceeds its smallest by more than this factor. */
const LOG_SCALE_RATIO = 40

/** The metrics plotted against the swept field, unless the experiment names its own. */
const DEFAULT_METRICS = ['latency.p50', 'hops.mean', 'success', 'requests.mean']

/** A variant, and what a legend calls it. */
interface Labelled extends Variant {
  readonly parts: readonly string[]
}

/** A figure that has no file name yet. Undefined if it would show nothing. */
type Draft = Omit<Figure, 'name'> | undefined

const NAMED: Record<NamedPlot, (variants: readonly Labelled[], labels: Labels) => Draft> = {
  lifetimes: (all) =>
    distribution(all, 'lifetime', 'Lifetimes of nodes', 'observed lifetime', 'lifetimes'),
  latency: (all) => distribution(all, 'latency', 'Latency', 'latency', 'successful lookups'),
  hops,
  'latency-over-time': (all, labels) => overTime(all, labels, 'latency.mean', 'Latency over time'),
  'success-over-time': (all, labels) => overTime(all, labels, 'success', 'Success over time'),
  load: (all) => distribution(all, 'load', 'Load of the nodes', 'requests answered', 'nodes'),
  'stale-by-bucket': stale
}

type Plotted = Pick<Study, 'experiment' | 'variants'>

export function figuresOf(study: Plotted): Figure[] {
  const { expect, measure, plots } = study.experiment
  const named = [...new Set([...expect.map(({ metric }) => metric), ...measure])]
  const usual = [...(named.length > 0 ? named : DEFAULT_METRICS), ...NAMED_PLOTS].map((of) => ({
    of
  }))
  const taken = new Set<string>()
  return (plots ?? [...usualColumnPlots(study.variants), ...usual])
    .flatMap((plot) => figureOf(plot, study) ?? [])
    .flatMap(divided)
    .map((figure) => {
      let { name } = figure
      // Some file systems ignore case.
      for (let count = 2; taken.has(name.toLowerCase()); count++) name = `${figure.name}-${count}`
      taken.add(name.toLowerCase())
      return { ...figure, name }
    })
}

/** Undefined if the plot would show nothing. */
export function figureOf(plot: Plot, { experiment, variants: all }: Plotted): Figure | undefined {
  const labels = new Map([...(experiment.labels ?? []), ...(plot.labels ?? [])])
  const chosen = plot.variants?.flatMap((name) => all.filter((one) => one.name === name)) ?? all
  const variants = chosen.map((one) => ({ ...one, parts: variantLabels(one, labels) }))
  const figure = draftOf(plot, variants, labels, experiment)
  if (figure === undefined) return undefined
  const { name = figure.name ?? plot.of, title = figure.title } = plot
  // Bars begin at zero, which a logarithmic axis does not have.
  const kind = figure.kind === 'bars' && plot.yScale === 'log' ? 'marked lines' : figure.kind
  const [x, y] = [
    changed(figure.x, plot.xLabel, plot.xScale),
    changed(figure.y, plot.yLabel, plot.yScale)
  ]
  return { ...figure, name, title, kind, x, y }
}

function draftOf(
  plot: Plot,
  variants: readonly Labelled[],
  labels: Labels,
  experiment: Experiment
): (Draft & { readonly name?: string }) | undefined {
  if (isNamedPlot(plot.of)) return NAMED[plot.of](variants, labels)
  if (isColumn(plot.of)) return columnFigure(variants, labels, plot, experiment.expect)
  if (plot.against === undefined) return againstSweep(variants, labels, plot, experiment)
  const figure = tradeOffs(variants, labels, { x: plot.against, y: plot.of }, tunedFields(variants))
  return figure && { ...figure, note: `${figure.note} ${meansOf(variants)}` }
}

/**
 * The swept fields that count as tuning parameters in a trade-off plot (trade-offs.ts): those whose
 * values are numbers, or groups of values. A field whose values are words, such as the protocol,
 * names the systems that are compared instead.
 */
function tunedFields(variants: readonly Variant[]): string[] {
  const values = variants.flatMap(({ swept }) => Object.entries(swept))
  // The pattern matches a group, such as `n=3,r=2`, and figures that are no quantity, such as `1/2`
  // or `3 rtt`.
  const tuned = values.filter(
    ([, value]) => quantityOf(value) !== undefined || /=|^[\d/. ]+(?:rtt)?$/.test(value)
  )
  return [...new Set(tuned.map(([path]) => path))]
}

/** The axis with the label and the scale that the experiment's plot asks for. */
function changed(axis: Axis, label: string | undefined, scale = axis.scale): Axis {
  // The experiment's own label may name a unit, so the axis must keep the unit of the data.
  const labelled = label === undefined ? axis : { ...axis, label, drawnAs: undefined }
  return { ...labelled, ...(scale && axis.names === undefined && { scale }) }
}

/** Divides too many series evenly among several plots: `latency`, `latency-2` and so on. */
function divided(figure: Figure): Figure[] {
  const { name, title, series } = figure
  const length = Math.ceil(series.length / MAX_LINES)
  if (length < 2) return [figure]
  const start = (part: number) => Math.ceil((part * series.length) / length)
  return Array.from({ length }, (_, part) => ({
    ...figure,
    name: part === 0 ? name : `${name}-${part + 1}`,
    title: `${title} (${part + 1} of ${length})`,
    series: series.slice(start(part), start(part + 1))
  }))
}

/**
 * Plots a metric against a swept field: by default the numeric field with the most values. If there
 * is no such field, the x axis lists the variants.
 */
function againstSweep(
  variants: readonly Labelled[],
  labels: Labels,
  { of: metric, x: path }: Plot,
  experiment: Experiment
): Draft {
  const expect = experiment.expect.filter((one) => one.metric === metric)
  const means = variants.flatMap((variant) => estimateOf(variant, metric)?.mean ?? [])
  // A metric that is the same in all variants is plotted only if the experiment expects a value of
  // it, or lists its plots.
  const isWanted = expect.length > 0 || experiment.plots !== undefined
  if (new Set(means).size < (isWanted ? 1 : 2)) return undefined
  const { unit, factor } = unitFor(metric, Math.max(...means.map(Math.abs)))
  const across = path === 'variant' ? undefined : sweptAxis(variants, labels, path)
  const placeOf = across?.placeOf ?? ((variant: Labelled) => variants.indexOf(variant))
  // Grouped without the experiment's own labels, because those may be the same for two series.
  const groups = Map.groupBy(
    variants,
    (one) => across && variantLabels(one, new Map(), [across.path]).join()
  )
  const series = [...groups.values()].map((unsorted): Series => {
    const parts = across ? variantLabels(unsorted[0] as Variant, labels, [across.path]) : []
    const own = unsorted.toSorted((one, other) => placeOf(one) - placeOf(other))
    const points = own.flatMap((variant) => {
      const found = estimateOf(variant, metric)
      return found === undefined ? [] : [pointOf(placeOf(variant), found, metric, factor)]
    })
    const expected = own.flatMap((variant) =>
      expect
        .filter((one) => one.variants.includes(variant.name))
        .map((one) => expectedAt(placeOf(variant), one, factor))
    )
    return { name: parts.join(', '), parts, points, expected }
  })
  const names = variants.map(({ parts }) => parts.join(', '))
  const x: Axis = across?.axis ?? { label: 'Variant', names }
  const y = { label: metricLabel(metric, unit, labels) }
  const kind = x.names === undefined ? 'marked lines' : 'points'
  return { title: metricLabel(metric, '', labels), note: meansOf(variants), kind, x, y, series }
}

function pointOf(x: number, found: Estimate, metric: string, factor: number): Point {
  const y = found.mean * factor
  if (found.within === undefined) return { x, y }
  const [low, high] = intervalOf(metric, found)
  return { x, y, low: low * factor, high: high * factor }
}

/** An expected value is drawn without its tolerance, because the paper did not publish that. */
function expectedAt(
  x: number,
  { value, low, high, isPublished }: Expectation,
  factor: number
): Expected {
  if (value !== undefined) return { x, y: value * factor, isPublished }
  return {
    x,
    isPublished,
    ...(Number.isFinite(low) && { low: low * factor }),
    ...(Number.isFinite(high) && { high: high * factor })
  }
}

/** The caption that says how the values were aggregated. */
export function meansOf(variants: readonly Variant[]): string {
  return variants.some(({ results }) => results.length > 1)
    ? 'Means over the seeds, with 95 % confidence intervals.'
    : 'From one run each: several seeds would show what is chance.'
}

/**
 * A swept value, in milliseconds, bytes or the like, and the unit in which it is written. Undefined
 * if it is not numeric.
 */
function quantityOf(written = ''): { readonly value: number; readonly unit: string } | undefined {
  const count = readCount(written)
  if ('value' in count) return { value: count.value, unit: '' }
  const other = [readAny(written), readSpeed(written)].find((one) => 'value' in one)
  return other && { value: other.value, unit: written.replace(/^[\d._e+-]*\s*/i, '') }
}

interface SweptAxis {
  readonly path: string
  readonly axis: Axis
  placeOf(variant: Variant): number
}

/** @param chosen the field that the experiment wants on the axis */
function sweptAxis(
  variants: readonly Variant[],
  labels: Labels,
  chosen?: string
): SweptAxis | undefined {
  const paths = chosen
    ? [chosen]
    : [...new Set(variants.flatMap(({ swept }) => Object.keys(swept)))]
  const candidates = paths.flatMap((path) => {
    const read = variants.flatMap(({ swept }) => quantityOf(swept[path]) ?? [])
    const values = [...new Set(read.map(({ value }) => value))]
    if (values.length < 2 || read.length < variants.length) return []
    // With 5 min and 1 h, the axis has minutes. Zero needs no unit.
    const unit = read
      .toSorted((one, other) => one.value - other.value)
      .find((one) => one.unit !== '')?.unit
    return [{ path, unit: unit ?? '', values }]
  })
  const [widest] = candidates.sort((one, other) => other.values.length - one.values.length)
  if (widest === undefined)
    return chosen === undefined ? undefined : namedAxis(variants, labels, chosen)
  const { path, unit, values } = widest
  const isWhole = unit === '' && values.every(Number.isInteger)
  return {
    path,
    axis: { label: fieldLabel(path, unit, labels), scale: scaleFor(values), isWhole },
    placeOf: ({ swept }) =>
      (quantityOf(swept[path])?.value ?? 0) / (quantityOf(`1 ${unit}`)?.value ?? 1)
  }
}

/** The axis for a field whose values are words. */
function namedAxis(variants: readonly Variant[], labels: Labels, path: string): SweptAxis {
  const groups = Map.groupBy(variants, ({ swept }) => swept[path] ?? '')
  const names = [...groups].map(([value, [first]]) => {
    const { name, swept } = first as Variant
    const paths = Object.keys(swept)
    // A variant's name ends with one word for each swept field, such as `routing=recursive`, and
    // the experiment may label that word.
    return labels.get(name.split(' ').at(paths.indexOf(path) - paths.length) ?? '') ?? value
  })
  return {
    path,
    axis: { label: fieldLabel(path, '', labels), names },
    placeOf: ({ swept }) => [...groups.keys()].indexOf(swept[path] ?? '')
  }
}

function scaleFor(values: readonly number[]): 'linear' | 'log' {
  const least = Math.min(...values)
  return least > 0 && Math.max(...values) / least >= LOG_SCALE_RATIO ? 'log' : 'linear'
}

/**
 * One series for each variant. A variant without points, for example because all its lookups have
 * failed, stays in the legend.
 */
function seriesOf(
  variants: readonly Labelled[],
  pointsOf: (variant: Variant) => Point[]
): Series[] {
  return variants.map((variant) => {
    const [name, points] = [variant.parts.join(', '), pointsOf(variant)]
    return points.length > 0
      ? { name, parts: variant.parts, points }
      : { name: `${name} (no values)`, points }
  })
}

/** A variant's curve, averaged point by point over its seeds. */
function curveOf({ results }: Variant, curve: keyof Curves): (Estimate | undefined)[] {
  const all = results.map((one) => one.curves[curve]).filter((one) => one.length > 0)
  return Array.from({ length: Math.max(0, ...all.map((one) => one.length)) }, (_, at) => {
    // A missing hop count means a share of 0. Other curves have no value there.
    const values = all.flatMap((one) => one[at] ?? (curve === 'hops' ? 0 : []))
    return values.length === 0 ? undefined : estimate(values)
  })
}

/**
 * Shares by hop count or bucket. Intervals are omitted if there are too many lines to tell them
 * apart.
 */
function shares(variants: readonly Labelled[], curve: 'hops' | 'stale'): Series[] {
  // `pointOf` is given the metric `success` only for its bounds, 0 and 1.
  return seriesOf(variants, (variant) =>
    curveOf(variant, curve).flatMap((found, x) =>
      found === undefined
        ? []
        : pointOf(x, variants.length > MAX_BARS ? { mean: found.mean } : found, 'success', 100)
    )
  )
}

/** The cumulative distribution up to p99. The tail would take most of the space. */
function distribution(
  variants: readonly Labelled[],
  curve: 'latency' | 'lifetime' | 'load',
  title: string,
  quantity: string,
  counted: string
): Draft {
  const quantiles = (variant: Variant) => {
    const all = curveOf(variant, curve).map((one, at, { length }) => ({
      x: one?.mean ?? 0,
      y: (100 * at) / (length - 1)
    }))
    return all.filter(({ y }) => y <= 99)
  }
  const largest = Math.max(...variants.map((variant) => quantiles(variant).at(-1)?.x ?? 0))
  if (largest <= (curve === 'load' ? 1 : 0)) return undefined
  // The lowest quantiles do not count for the choice of the scale.
  const values = variants.flatMap((variant) =>
    quantiles(variant)
      .slice(5)
      .map(({ x }) => x)
  )
  const least = Math.min(...values)
  // Loads are interpolated, and averaged over the seeds. Those below one stand for nodes without
  // requests, so the axis stays linear.
  const scale = curve === 'load' && least < 1 ? 'linear' : scaleFor(values)
  const { unit, factor } = unitFor(`${curve}.max`, largest)
  const series = seriesOf(variants, (variant) =>
    quantiles(variant).map(({ x, y }) => ({ x: x * factor, y }))
  )
  // A logarithmic axis is drawn in the unit of its middle, or its first ticks would read 0.001 min.
  const drawn = unitFor(`${curve}.max`, scale === 'log' ? Math.sqrt(least * largest) : largest)
  const drawnAs = { label: axisLabel(quantity, drawn.unit), factor: drawn.factor / factor }
  const x: Axis = { label: axisLabel(quantity, unit), scale, isWhole: curve === 'load', drawnAs }
  const y: Axis = { label: `CDF of ${counted} (%)`, from: 0, to: 100 }
  const note = `The share of the ${counted} with at most this value, up to p99.`
  return { title, note, kind: 'lines', x, y, series }
}

function hops(variants: readonly Labelled[]): Draft {
  const series = shares(variants, 'hops')
  // Skip the plot if nearly all lookups have the same hop count.
  if (series.every(({ points }) => points.length === 0 || points.some(({ y }) => y > 99)))
    return undefined
  const length = Math.max(...series.map(({ points }) => points.length))
  const isBars = series.length <= MAX_BARS
  const x: Axis = isBars
    ? { label: 'Hops', names: Array.from({ length }, (_, at) => String(at)) }
    : { label: 'Hops', isWhole: true }
  const y: Axis = { label: 'Successful lookups (%)', from: 0 }
  const kind = isBars ? 'bars' : 'marked lines'
  return { title: 'Hops', note: meansOf(variants), kind, x, y, series }
}

function overTime(
  variants: readonly Labelled[],
  labels: Labels,
  metric: Followed,
  title: string
): Draft {
  // A point in the middle of each part of a measured phase (timeline.ts).
  const course = ({ results }: Variant) =>
    meanTimeline(results).flatMap(({ from, to, means }) =>
      means[metric].flatMap((y, part, { length }) =>
        y === null ? [] : { x: from + ((part + 0.5) / length) * (to - from), y }
      )
    )
  const all = variants.flatMap(course)
  if (all.every(({ y }) => y === all[0]?.y && (metric !== 'success' || y === 1))) return undefined
  const largest = (axis: 'x' | 'y') => all.reduce((max, point) => Math.max(max, point[axis]), 0)
  // Hours beyond three hours, and minutes beyond three minutes.
  const [timeUnit, ms] =
    largest('x') > 10_800_000
      ? ['h', 3_600_000]
      : largest('x') > 180_000
        ? ['min', 60_000]
        : ['s', 1_000]
  const { unit, factor } = unitFor(metric, largest('y'))
  const series = seriesOf(variants, (variant) =>
    course(variant).map(({ x, y }) => ({ x: x / ms, y: y * factor }))
  )
  const x: Axis = { label: axisLabel('time', timeUnit) }
  const y: Axis = {
    label: metricLabel(metric, unit, labels),
    ...(metric === 'success' ? { to: 100 } : { from: 0 })
  }
  return { title, note: 'In each thirtieth of a measured phase.', kind: 'lines', x, y, series }
}

function stale(variants: readonly Labelled[]): Draft {
  const series = shares(variants, 'stale')
  if (series.every(({ points }) => points.length < 2 || points.every(({ y }) => y === 0)))
    return undefined
  const x: Axis = { label: 'Bucket (0: the farthest nodes)', isWhole: true }
  const y: Axis = { label: 'Stale entries (%)', from: 0 }
  const note = 'Entries in routing tables whose node is gone, at the end of the run.'
  return { title: 'Stale entries', note, kind: 'marked lines', x, y, series }
}
