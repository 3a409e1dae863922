// The sections `plots` and `labels` of an experiment file: which plots its results have, of which variants, and in which words. read.ts
// parses the YAML, and ../results/figures.ts makes the plots.
import { isMap, isScalar, type Node } from 'yaml'
import { joinWithOr } from './quantities.ts'

/** The plots that are not of one metric against a swept field. */
export const NAMED_PLOTS = [
  'lifetimes',
  'latency',
  'hops',
  'latency-over-time',
  'success-over-time',
  'load',
  'stale-by-bucket'
] as const

/** The texts that replace the names of metrics, swept fields and variants. */
export type Labels = ReadonlyMap<string, string>

export interface Plot {
  /** A metric, or one of NAMED_PLOTS. */
  readonly of: string
  /** The path of a swept field, or `variant`. */
  readonly x?: string | undefined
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

/** One key of a YAML mapping, with its value. */
export interface Entry {
  readonly name: string
  /** The name before aliases such as α are replaced. */
  readonly written?: string
  readonly line: number
  readonly value: Node | null
}

/** What read.ts knows of the file. Its methods report the faults that they find. */
export interface Source {
  readonly variants: readonly { readonly name: string; readonly swept: Readonly<Record<string, string>> }[]
  entries(entry: Entry, allowed: readonly string[]): Entry[]
  /** The items of a list, each with the name of the list. A single value is a list of one. */
  items(entry: Entry, what: string): Entry[]
  text(entry: Entry | undefined): string | undefined
  /** The variants whose names have all these words. If there is none, `hint` ends the fault. */
  select(words: string, line: number, hint?: string): string[]
  metricFault(name: string): string | undefined
  addFault(line: number, text: string): undefined
}

const OPTIONS = ['plot', 'x', 'series', 'name', 'title', 'xLabel', 'yLabel', 'xScale', 'yScale']

export function isNamedPlot(name: string): name is (typeof NAMED_PLOTS)[number] {
  return NAMED_PLOTS.some((one) => one === name)
}

export function readPlots(section: Entry, source: Source): Plot[] {
  return source.items(section, 'a list of plots').flatMap((item) => {
    const entries = isScalar(item.value) ? [{ ...item, name: 'plot' }] : source.entries(item, OPTIONS)
    for (const { name, line } of entries)
      if (!OPTIONS.includes(name))
        source.addFault(line, `a plot has no field '${name}'; there are ${joinWithOr(OPTIONS)}`)
    const field = (name: string) => entries.find((one) => one.name === name)
    const checked = (name: string, faultOf: (text: string) => string | undefined) => {
      const text = source.text(field(name))
      const fault = text === undefined ? undefined : faultOf(text)
      return fault === undefined ? text : source.addFault(field(name)?.line ?? item.line, fault)
    }
    const scale = (name: string) =>
      checked(name, (text) =>
        text === 'linear' || text === 'log' ? undefined : `${name} is '${text}'; allowed: linear or log`
      ) as Plot['xScale']
    if (field('plot') === undefined)
      source.addFault(item.line, 'a plot needs to say what it shows, such as plot: hops.mean')
    const of = checked('plot', (text) => {
      const fault = isNamedPlot(text) ? undefined : source.metricFault(text)
      return fault && `${fault} (a plot shows a metric, or is one of ${joinWithOr(NAMED_PLOTS)})`
    })
    const axes = [...sweptPaths(source), 'variant']
    const x = checked('x', (text) => {
      if (of !== undefined && isNamedPlot(of)) return `the plot ${of} has its own x axis`
      return axes.includes(text) ? undefined : `x is '${text}'; allowed: ${joinWithOr(axes)}`
    })
    const series = field('series')
    const plot = {
      x,
      ...(series && readSeries(series, source)),
      name: checked('name', (text) =>
        /^[\p{L}\d][\p{L}\d._-]{0,99}$/u.test(text)
          ? undefined
          : `name is '${text}'; allowed: a file name of letters, digits, '.', '_' and '-'`
      )?.replace(/\.svg$/, ''),
      title: source.text(field('title')),
      xLabel: source.text(field('xLabel')),
      yLabel: source.text(field('yLabel')),
      xScale: scale('xScale'),
      yScale: scale('yScale')
    }
    return of === undefined ? [] : { of, ...plot }
  })
}

export function readLabels(section: Entry, source: Source): Labels {
  const entries = source.entries(section, ['a variant, swept field or metric, and its label'])
  const swept = sweptPaths(source)
  const hint = `. A label can also be for ${joinWithOr([...swept, 'a metric'])}`
  for (const { name, line } of entries)
    if (!swept.includes(name) && source.metricFault(name) !== undefined) source.select(name, line, hint)
  return labelsOf(entries, source)
}

/** A list of variants, or a mapping from variants to their labels. */
function readSeries(entry: Entry, source: Source): Pick<Plot, 'variants' | 'labels'> {
  const labelled = isMap(entry.value) ? source.entries(entry, []) : []
  const chosen = isMap(entry.value)
    ? labelled.flatMap(({ name, line }) => source.select(name, line))
    : source.items(entry, 'a list of variants').flatMap((item) => {
        const words = source.text(item)
        return words === undefined ? [] : source.select(words, item.line)
      })
  const labels = labelsOf(
    labelled.filter(({ value }) => value !== null),
    source
  )
  return { variants: [...new Set(chosen)], labels }
}

function labelsOf(entries: readonly Entry[], source: Source): Labels {
  return new Map(entries.map((entry) => [entry.name, source.text(entry) ?? '']))
}

function sweptPaths({ variants }: Source): string[] {
  return [...new Set(variants.flatMap(({ swept }) => Object.keys(swept)))]
}
