// Reads an experiment file: YAML with the fields in settings.ts. All faults are reported together,
// each with its line, the given value and the allowed ones. The steps are:
//
//   document.ts ──► layers.ts ──► variants.ts ──► resolve.ts ──► expectations.ts, plots.ts
//   the YAML        the values    the runs        their settings   what to do with the results
import { defined } from '@halley/basics'
import { type Entry, ExperimentDocument, type Fault } from './document.ts'
import { type Expectation, readExpectations, readMeasure } from './expectations.ts'
import { ALL_FIELDS } from './field-paths.ts'
import { LayerReader } from './layers.ts'
import type { Place } from './limits.ts'
import { OwnProtocols } from './own.ts'
import { isColumn, isNamedPlot, type Labels, type Plot, readLabels, readPlots } from './plots.ts'
import { Resolver } from './resolve.ts'
import type { Settings } from './settings.ts'
import { MAX_PHASES, readPhases, readSeeds, readVariants, type Scope } from './variants.ts'

export interface Experiment {
  readonly title: string
  /** Where the published numbers are from. */
  readonly source?: string
  /** What the experiment shows, and why a number is not reached. */
  readonly about?: string
  /** In file order, with all seeds of a variant together. */
  readonly runs: readonly ExperimentRun[]
  /** Names of metrics, besides those that every run has. */
  readonly measure: readonly string[]
  readonly expect: readonly Expectation[]
  /** Without them, the lab chooses the plots. */
  readonly plots?: readonly Plot[]
  /** The texts that the plots show for variants, swept fields and metrics. */
  readonly labels?: Labels
  /** The absolute paths of the files that it names, by their paths as they are written. */
  readonly files?: ReadonlyMap<string, string>
  /**
   * By variant: the fields that have no effect at its `depth`, in a file that compares the overlay
   * model with whole nodes, or in a running network.
   */
  readonly ignored?: ReadonlyMap<string, readonly string[]>
  /** By variant: the fields that the file sets, although a trace replaces them. */
  readonly replaced?: ReadonlyMap<string, readonly string[]>
}

export interface ExperimentRun {
  /** The variant's name, such as `recursive k=10`, or `all` if there is only one. */
  readonly variant: string
  readonly seed: number
  readonly settings: Settings
  /** The values of the swept fields, as they are written, by path. */
  readonly swept: Readonly<Record<string, string>>
}

export class ExperimentError extends Error {
  /** The mistakes in the experiment's file. */
  readonly faults: readonly Fault[]

  constructor(file: string, faults: readonly Fault[]) {
    super(
      faults.map(({ line, text }) => `${file}${line > 0 ? `:${line}` : ''}: ${text}`).join('\n')
    )
    this.name = 'ExperimentError'
    this.faults = faults
  }
}

/** What the top level of a file can have besides fields. */
const SECTIONS = [
  'title',
  'source',
  'about',
  'seeds',
  'variants',
  'sweep',
  'phases',
  'measure',
  'expect',
  'plots',
  'labels',
  'files'
]

/**
 * @param file the file's path, for errors and for resolving the files that it names
 * @param metricFault returns an error message for an unknown metric
 * @param on where the experiment will run; settings that are unsupported there are errors
 * @throws ExperimentError
 */
export function readExperiment(
  text: string,
  file: string,
  metricFault: Scope['metricFault'] = () => undefined,
  on: Place = 'sim'
): Experiment {
  const document = new ExperimentDocument()
  const failure = (): ExperimentError => {
    const byLine = document.faults.sort((a, b) => a.line - b.line)
    return new ExperimentError(file, byLine)
  }
  const entries = document.parse(text, SECTIONS)
  if (entries === undefined) throw failure()
  const section = (name: string): Entry | undefined => entries.find((entry) => entry.name === name)
  const reader = new LayerReader(document, file, section('files'))
  const fields = entries.filter(({ name }) => !SECTIONS.includes(name))
  const base = reader.layer(fields, ALL_FIELDS, SECTIONS)
  const phases = readPhases(reader, section('phases'), base)
  const seeds = readSeeds(document, section('seeds'))
  const repeats = { count: seeds.length, line: section('seeds')?.line ?? 0 }
  const variants = readVariants(reader, section('variants'), section('sweep'), base, repeats)
  if (variants === undefined) throw failure()
  const allPhases = variants.length * phases.length
  if (allPhases > MAX_PHASES) {
    const text = `the variants have ${allPhases} phases together; allowed are ${MAX_PHASES}`
    document.addFault(section('phases')?.line ?? 0, text)
    throw failure()
  }

  // Resolving loads the users' protocols, which may declare metrics of their own.
  const protocols = new OwnProtocols()
  const resolved = new Resolver(reader, protocols, on).resolve(variants, phases)
  const scope: Scope = {
    document,
    variants,
    metricFault: (name) => protocols.metricFault(name) ?? metricFault(name)
  }

  const [source, about] = [document.text(section('source')), document.text(section('about'))]
  const [plotsSection, labelsSection] = [section('plots'), section('labels')]
  const plots = plotsSection && readPlots(plotsSection, scope)
  const plottedMetrics = (plots ?? []).flatMap(({ of, against = of }) =>
    isNamedPlot(of) || isColumn(of) ? [] : [of, against]
  )
  const experiment: Experiment = {
    title:
      document.text(section('title')) ?? (file.split('/').at(-1) ?? '').replace(/\.ya?ml$/, ''),
    ...defined({ source, about }),
    runs: resolved.flatMap(({ name, swept, settings }) =>
      seeds.map((seed) => ({ variant: name, seed, settings, swept }))
    ),
    measure: [...new Set([...readMeasure(section('measure'), scope), ...plottedMetrics])],
    expect: readExpectations(section('expect'), scope, reader, source !== undefined),
    ...(plots && { plots }),
    ...(labelsSection && { labels: readLabels(labelsSection, scope) }),
    files: reader.files,
    ignored: new Map(resolved.map(({ name, ignored }) => [name, ignored])),
    replaced: new Map(resolved.map(({ name, replaced }) => [name, replaced]))
  }
  if (document.faults.length > 0) throw failure()
  return experiment
}
