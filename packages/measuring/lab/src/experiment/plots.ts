// Reads two sections of an experiment file: `plots`, which chooses the plots of the results and the
// variants in each, and `labels`, which gives names in the plots other texts. ../results/figures.ts
// makes the plots.
import { isMap, isScalar } from 'yaml'
import type { Entry } from './document.ts'
import { joinWithOr } from './quantities.ts'
import { type Scope, selectVariants } from './variants.ts'

/**
 * The plots that have a name. Any other plot shows one metric against another, or against a swept
 * field.
 */
export const NAMED_PLOTS = [
  'lifetimes',
  'latency',
  'hops',
  'latency-over-time',
  'success-over-time',
  'load',
  'stale-by-bucket'
] as const
export type NamedPlot = (typeof NAMED_PLOTS)[number]

/** The texts that replace the names of metrics, swept fields and variants. */
export type Labels = ReadonlyMap<string, string>

export interface Plot {
  /** A metric, a column, or one of NAMED_PLOTS. */
  readonly of: string
  /** The path of a swept field, or `variant`. For a column: another column. */
  readonly x?: string | undefined
  /** The metric on the x axis, in place of `x`. */
  readonly against?: string
  /** The variants that it shows, in the order of the legend. */
  readonly variants?: readonly string[] | undefined
  readonly labels?: Labels
  readonly name?: string | undefined
  readonly title?: string | undefined
  readonly xLabel?: string | undefined
  readonly yLabel?: string | undefined
  readonly xScale?: 'linear' | 'log' | undefined
  readonly yScale?: 'linear' | 'log' | undefined
}

/**
 * Matches a metric such as `rows.lifetimeMs.p50`, and captures the column of the objects' rows,
 * whose name may have dots, and the statistic.
 */
export const OF_A_COLUMN = /^(rows\..+)\.(mean|min|max|sd|p\d+(?:\.\d+)?|share\d+)$/s

const OPTIONS = ['plot', 'x', 'series', 'name', 'title', 'xLabel', 'yLabel', 'xScale', 'yScale']

export function isNamedPlot(name: string): name is NamedPlot {
  return NAMED_PLOTS.some((one) => one === name)
}

/**
 * Whether the name is that of a column of the objects' rows, such as `rows.silent`. With a
 * statistic, it would be a metric.
 */
export function isColumn(name: string): boolean {
  return /^rows\../s.test(name) && !OF_A_COLUMN.test(name)
}

export function readPlots(section: Entry, scope: Scope): Plot[] {
  const { document } = scope
  return document.oneOrMore(section, 'a list of plots').flatMap((item) => {
    const entries = isScalar(item.value)
      ? [{ ...item, name: 'plot' }]
      : document.below(item, OPTIONS)
    for (const { name, line } of entries)
      if (!OPTIONS.includes(name))
        document.addFault(line, `a plot has no field '${name}'; there are ${joinWithOr(OPTIONS)}`)
    const field = (name: string) => entries.find((one) => one.name === name)
    // The text of a field. If `faultOf` finds a fault in it, that is recorded, and the result is
    // undefined.
    const checked = (name: string, faultOf: (text: string) => string | undefined) => {
      const text = document.text(field(name))
      const fault = text === undefined ? undefined : faultOf(text)
      return fault === undefined ? text : document.addFault(field(name)?.line ?? item.line, fault)
    }
    const scale = (name: string) =>
      checked(name, (text) =>
        text === 'linear' || text === 'log'
          ? undefined
          : `${name} is '${text}'; allowed: linear or log`
      ) as Plot['xScale']
    if (field('plot') === undefined)
      document.addFault(item.line, 'a plot needs to say what it shows, such as plot: hops.mean')
    const of = checked('plot', (text) => {
      const fault = isNamedPlot(text) || isColumn(text) ? undefined : scope.metricFault(text)
      return fault && `${fault} (a plot shows a metric, or is one of ${joinWithOr(NAMED_PLOTS)})`
    })
    const axes = [...sweptPaths(scope), 'variant']
    const x = checked('x', (text) => {
      if (of !== undefined && isNamedPlot(of)) return `the plot ${of} has its own x axis`
      if (of !== undefined && isColumn(of))
        return isColumn(text)
          ? undefined
          : `x is '${text}'; allowed: another column, such as rows.at. For a swept field, plot ${of}.mean`
      if (axes.includes(text)) return undefined
      if (text === of) return `x is '${text}', like the plot; name another metric`
      const isMetric = !isColumn(text) && scope.metricFault(text) === undefined
      return isMetric
        ? undefined
        : `x is '${text}'; allowed: ${joinWithOr(axes)}, or a metric such as bandwidth.mean`
    })
    const isAgainstMetric = x !== undefined && !axes.includes(x) && !isColumn(x)
    const series = field('series')
    const plot = {
      ...(isAgainstMetric ? { against: x } : { x }),
      ...(series && readSeries(series, scope)),
      name: checked('name', (text) =>
        /^[\p{L}\d][\p{L}\d._-]{0,99}$/u.test(text)
          ? undefined
          : `name is '${text}'; allowed: a file name of letters, digits, '.', '_' and '-'`
      )?.replace(/\.svg$/, ''),
      title: document.text(field('title')),
      xLabel: document.text(field('xLabel')),
      yLabel: document.text(field('yLabel')),
      xScale: scale('xScale'),
      yScale: scale('yScale')
    }
    return of === undefined ? [] : { of, ...plot }
  })
}

export function readLabels(section: Entry, scope: Scope): Labels {
  const entries = scope.document.below(section, ['a variant, swept field or metric, and its label'])
  const swept = sweptPaths(scope)
  const hint = `. A label can also be for ${joinWithOr([...swept, 'a metric'])}`
  // Any other name has to select a variant. `selectVariants` is called for the fault that it
  // records.
  for (const { name, line } of entries)
    if (!swept.includes(name) && !isColumn(name) && scope.metricFault(name) !== undefined)
      selectVariants(scope, name, line, hint)
  return labelsOf(entries, scope)
}

/** A list of variants, or a mapping from variants to their labels. */
function readSeries(entry: Entry, scope: Scope): Pick<Plot, 'variants' | 'labels'> {
  const { document } = scope
  const labelled = isMap(entry.value) ? document.below(entry, []) : []
  const chosen = isMap(entry.value)
    ? labelled.flatMap(({ name, line }) => selectVariants(scope, name, line))
    : document.oneOrMore(entry, 'a list of variants').flatMap((item) => {
        const words = document.text(item)
        return words === undefined ? [] : selectVariants(scope, words, item.line)
      })
  const withLabels = labelled.filter(({ value }) => value !== null)
  return { variants: [...new Set(chosen)], labels: labelsOf(withLabels, scope) }
}

function labelsOf(entries: readonly Entry[], scope: Scope): Labels {
  return new Map(entries.map((entry) => [entry.name, scope.document.text(entry) ?? '']))
}

function sweptPaths({ variants }: Scope): string[] {
  return [...new Set(variants.flatMap(({ swept }) => Object.keys(swept)))]
}
