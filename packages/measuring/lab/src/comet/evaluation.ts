// `halley lab comet`: repeats the evaluation of the Comet paper. It runs three ordinary
// experiments, each into a result folder of its own, so they resume and can be changed like any
// other. It also measures one real node (one-node.ts). A report then compares all figures with the
// paper's numbers (figures.ts).
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { escaped } from '@halley/drawing'
import { parse, stringify } from 'yaml'
import { LabError } from '../errors.ts'
import { readExperiment } from '../experiment/read.ts'
import { BUNDLED } from '../results/catalogue.ts'
import { type RunOptions, runExperiment } from '../results/folder.ts'
import { metricFault } from '../results/metrics.ts'
import { numbersOf, rowsOf } from '../results/objects.ts'
import { dataOf, draw } from '../results/plot.ts'
import { gallery, head, table } from '../results/report.ts'
import { type Rows, readResultRows } from '../results/runs.ts'
import { type Study, tableOf, type Variant } from '../results/summary.ts'
import { warningsOf } from '../results/warnings.ts'
import {
  lifetimesPart,
  memoryPart,
  type Part,
  type Sample,
  throughputPart,
  trackerPart
} from './figures.ts'

export type CometProgress = (part: string, share: number) => void

export interface CometOptions
  extends Pick<RunOptions, 'folder' | 'replace' | 'threads' | 'signal'> {
  /** Everything is scaled down. */
  readonly quick: boolean
  /** A file of measured round trips for the tracker. */
  readonly latencies?: string
  readonly progress: CometProgress
}

/**
 * The file of each experiment, and what a quick trial changes in it. `inside` and `outside` both
 * measure the lifetimes of nodes: by an object in the DHT, and by a prober outside it.
 */
const EXPERIMENTS = {
  tracker: {
    file: 'comet/tracker.yaml',
    quick: { nodes: 30, warmup: '1 min', sweep: { 'latency.model': ['world'] } }
  },
  inside: {
    file: 'comet/inside.yaml',
    quick: { nodes: 8, duration: '8 h', sweep: { 'churn.sessions.shape': [1] } }
  },
  outside: { file: 'comet.yaml', quick: { nodes: 20, duration: '1 d', 'workload.lookups': 1 } }
}
type Name = keyof typeof EXPERIMENTS

/** The paper stores up to 30,000 objects. */
const ONE_NODE = { full: { objects: 30_000, roundMs: 1_000 }, quick: { objects: 500, roundMs: 30 } }

/** @throws LabError, or the signal's reason */
export async function evaluateComet(options: CometOptions) {
  const { folder, quick, latencies, signal, progress } = options
  const present = await readdir(folder).catch((): string[] => [])
  if (present.length > 0 && !present.includes('tracker'))
    throw new LabError('RESULTS_TAKEN', `${folder} has other files; name a new folder with --out`, {
      folder
    })
  const matrix =
    latencies === undefined
      ? {}
      : { 'latency.file': resolve(latencies), sweep: { 'latency.model': ['matrix'] } }
  const studies = {
    tracker: await run('tracker', options, matrix),
    inside: await run('inside', options),
    outside: await run('outside', options)
  }
  const samplesOf = (name: Name, valuesOf: (variant: Variant) => Iterable<number>): Sample[] =>
    studies[name].variants.map((variant) => {
      const values = Float64Array.from(valuesOf(variant)).sort()
      if (values.length > 0) return { name: variant.name, values }
      const details = { folder: join(folder, name) }
      throw new LabError(
        'ROWS_MISSING',
        `'${variant.name}' has measured nothing; see ${details.folder}`,
        details
      )
    })
  const { measureLatency, measureMemory, measureThroughput } = await import('./one-node.ts')
  const { objects, roundMs } = ONE_NODE[quick ? 'quick' : 'full']
  progress('one node', 0)
  const throughput = await measureThroughput(roundMs, signal)
  progress('one node', 0.5)
  const parts = [
    throughputPart(throughput, await measureLatency(roundMs, signal)),
    memoryPart(await measureMemory(objects, signal)),
    lifetimesPart({
      inside: samplesOf('inside', (variant) => numbersOf(rowsOf(variant), 'rows.lifetimeMs')),
      outside: samplesOf('outside', await columnOf(join(folder, 'outside'), 'nodes', 'seen'))
    }),
    trackerPart(samplesOf('tracker', await columnOf(join(folder, 'tracker'), 'lookups', 'named')))
  ]
  // Only the warnings of the kind `run` are shown. The others are about single runs and their
  // lookups, which the figures do not show.
  const warnings = Object.entries(studies).flatMap(([name, study]) =>
    warningsOf(study).flatMap(({ kind, text }) => (kind === 'run' ? `${name}: ${text}` : []))
  )
  if (quick)
    warnings.unshift('This is a quick trial. It is too small to be compared with the paper.')
  return write(folder, parts, warnings)
}

async function run(name: Name, options: CometOptions, changes: object = {}): Promise<Study> {
  const file = join(BUNDLED, EXPERIMENTS[name].file)
  const smaller = options.quick && { ...EXPERIMENTS[name].quick, seeds: 1 }
  const text = stringify({ ...parse(await readFile(file, 'utf8')), ...smaller, ...changes })
  return runExperiment(readExperiment(text, file, metricFault), {
    ...options,
    folder: join(options.folder, name),
    on: 'sim',
    text,
    progress: ({ share }) => options.progress(name, share)
  })
}

/** Reads a column whose cells are lists, and returns the values by variant. */
async function columnOf(folder: string, rows: Rows, column: 'seen' | 'named') {
  const lists = new Map<string, number[][]>()
  for await (const row of readResultRows<{ variant: string; seen?: number[]; named?: number[] }>(
    folder,
    rows
  ))
    lists.getOrInsertComputed(row.variant, () => []).push(row[column] ?? [])
  return ({ name }: Variant) => lists.get(name)?.flat() ?? []
}

async function write(folder: string, parts: readonly Part[], warnings: readonly string[]) {
  const title = 'Comet’s evaluation, repeated'
  const [figures, results] = [
    parts.map(({ figure }) => figure),
    parts.flatMap(({ compared }) => compared)
  ]
  const short = (value: number) => value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
  const names = ['', 'paper', 'Halley', 'the paper’s number is']
  const rows = results.map(({ what, paper, low, high, source }) => [
    what,
    short(paper),
    [...new Set([low, high].map(short))].join(' to '),
    source
  ])
  await mkdir(join(folder, 'plots'), { recursive: true })
  for (const figure of figures) {
    await writeFile(join(folder, 'plots', `${figure.name}.svg`), draw(figure))
    await writeFile(join(folder, 'plots', `${figure.name}.csv`), dataOf(figure))
  }
  const fields = ['what', 'paper', 'low', 'high', 'basis', 'source'] as const
  await writeFile(
    join(folder, 'summary.csv'),
    tableOf([fields, ...results.map((one) => fields.map((name) => one[name]))])
  )
  const links = Object.keys(EXPERIMENTS).map((name) => `<a href="${name}/report.html">${name}</a>`)
  const page = [
    ...head(title),
    ...warnings.map((text) => `<p class="missed">${escaped(text)}</p>`),
    table(names, rows),
    `<p>A range covers the swept settings, or the rounds. Settings and confidence intervals: ${links.join(', ')}.</p>`,
    ...gallery(figures),
    '</html>\n'
  ]
  await writeFile(join(folder, 'report.html'), page.join('\n'))
  return { title, table: [names, ...rows], results, warnings }
}
