// Aggregates the runs of an experiment: the table of all runs, each variant's means over its seeds,
// and the check of expectations. A variant is one configuration, and an expectation is a value that
// the experiment file predicts for a metric.
import type { Expectation } from '../experiment/expectations.ts'
import type { Place } from '../experiment/limits.ts'
import type { Experiment, ExperimentRun } from '../experiment/read.ts'
import type { Settings } from '../experiment/settings.ts'
import { MAX_RUNS } from '../experiment/variants.ts'
import type { DataSummary } from '../overlay/data-file.ts'
import type { ObjectResults } from '../rows.ts'
import { boundsOf, type Digest, intervalOf } from './metrics.ts'
import type { Scene } from './replay.ts'
import {
  type Difference,
  type Estimate,
  estimate,
  pairedDifference,
  runsNeeded
} from './statistics.ts'

/** One run, and what was measured in it. */
export interface Result extends Digest {
  readonly seed: number
  readonly scene: Scene
  readonly objects?: ObjectResults | undefined
  /** What the runner has warned of. */
  readonly warnings: readonly string[]
  /** What the run has taken from its data files. */
  readonly data?: readonly DataSummary[]
}

/** All runs with the same settings. */
export interface Variant {
  readonly name: string
  readonly settings: Settings
  readonly swept: Readonly<Record<string, string>>
  readonly results: readonly Result[]
}

/** An experiment with all its results: what reports, plots and warnings are made from. */
export interface Study {
  readonly experiment: Experiment
  /** Where the runs took place. A crawl has `network` too. */
  readonly on: Place
  readonly version: string
  /** A line for each data file, which says what the runs have taken from it. */
  readonly data?: readonly string[]
  /**
   * Set if a measurement in a running network was interrupted: the date. `variants` has the runs
   * until then.
   */
  readonly interrupted?: string
  /** Notes on results that come from earlier commands, and on runs that are missing. */
  readonly caveats?: readonly string[]
  readonly variants: readonly Variant[]
}

/** @param finished the runs, in the same order */
export function variantsOf(
  runs: readonly ExperimentRun[],
  finished: readonly Omit<Result, 'seed'>[]
): Variant[] {
  const all = runs.map((run, at) => ({
    ...run,
    result: { ...finished[at], seed: run.seed } as Result
  }))
  return [...Map.groupBy(all, ({ variant }) => variant)].map(([name, own]) => {
    const { settings, swept } = own[0] as ExperimentRun
    // The results state the size of the network that ran, which a trace decides.
    const nodes = own[0]?.result.data?.find(({ of }) => of === 'churn')?.online ?? settings.nodes
    return {
      name,
      settings: { ...settings, nodes },
      swept,
      results: own.map(({ result }) => result)
    }
  })
}

/** The metrics that any of the runs has, in the order of their table. */
export function metricsOf(results: readonly Pick<Result, 'metrics'>[]): string[] {
  return [...new Set(results.flatMap(({ metrics }) => Object.keys(metrics)))]
}

/** The mean over the seeds that have the metric. Undefined if none has it. */
export function estimateOf(
  { results }: { readonly results: readonly Pick<Result, 'metrics'>[] },
  metric: string
): Estimate | undefined {
  const values = results.flatMap(({ metrics }) => metrics[metric] ?? [])
  return values.length === 0 ? undefined : estimate(values)
}

/** The paired difference over common seeds. Undefined if no seed was measured in both. */
export function differenceOf(
  ours: readonly Pick<Result, 'seed' | 'metrics'>[],
  theirs: readonly Pick<Result, 'seed' | 'metrics'>[],
  metric: string
): Difference | undefined {
  const pairs = ours.flatMap(({ seed, metrics }) => {
    const own = metrics[metric]
    const other = theirs.find((one) => one.seed === seed)?.metrics[metric]
    return own === undefined || other === undefined ? [] : [[own, other] as const]
  })
  if (pairs.length === 0) return undefined
  return pairedDifference(
    pairs.map(([own]) => own),
    pairs.map(([, other]) => other)
  )
}

/**
 * The metrics that the tables show, those of the experiment first. There are at most eight, because
 * more would not fit on paper.
 */
export function columnsOf({ experiment, variants }: Study): string[] {
  const present = metricsOf(variants.flatMap(({ results }) => results))
  const wanted = [
    ...experiment.expect.map(({ metric }) => metric),
    ...experiment.measure,
    ...(present.includes('rows') ? OF_OBJECTS : []),
    ...USUAL
  ]
  return [...new Set(wanted)].filter((name) => present.includes(name)).slice(0, 8)
}

const OF_OBJECTS = ['rows', 'collected', 'errors']
const USUAL = [
  'success',
  'latency.p50',
  'latency.p99',
  'hops.mean',
  'requests.mean',
  'found',
  'load.max',
  'bytes.mean'
]

export interface Verdict {
  /** What the experiment expects. */
  readonly expectation: Expectation
  /** The name of the variant. */
  readonly variant: string
  /** What was measured. Undefined if the metric has no value. */
  readonly found: Estimate | undefined
  /** `undecided`: the confidence interval reaches across a bound, or there is no interval. */
  readonly outcome: 'met' | 'missed' | 'undecided'
  /** Whether the whole interval is within the bounds. With one seed: whether its value is. */
  readonly isMet: boolean
  /**
   * If it is undecided: how many seeds in all would decide it, if mean and deviation stay as they
   * are. After one seed: how many give an interval at all. Undefined if the mean is too near to a
   * bound for any number of seeds that the lab runs.
   */
  readonly seedsNeeded?: number
}

export function verdictsOf({
  experiment,
  variants
}: Pick<Study, 'experiment' | 'variants'>): Verdict[] {
  return experiment.expect.flatMap((expectation) =>
    variants
      .filter(({ name }) => expectation.variants.includes(name))
      .map(({ name, results }) => ({ expectation, variant: name, ...judge(expectation, results) }))
  )
}

function judge(
  { metric, low, high }: Expectation,
  results: readonly Result[]
): Omit<Verdict, 'expectation' | 'variant'> {
  const values = results.flatMap(({ metrics }) => metrics[metric] ?? [])
  if (values.length === 0) return { found: undefined, outcome: 'missed', isMet: false }
  const found = estimate(values)
  const { mean, within } = found
  const [from, to] = intervalOf(metric, found)
  const isMet = from >= low && to <= high
  // Some seeds may not have measured the metric.
  const seedsPerValue = results.length / values.length
  if (within === undefined)
    return { found, outcome: 'undecided', isMet, seedsNeeded: 2 * seedsPerValue }
  if (isMet) return { found, outcome: 'met', isMet }
  if (to <= low || from >= high) return { found, outcome: 'missed', isMet }
  // A bound that the metric cannot cross needs no margin.
  const [least, most] = boundsOf(metric, mean)
  const margins = [low, high]
    .filter((one) => one > least && one < most)
    .map((one) => Math.abs(mean - one))
  const runs = runsNeeded(values, Math.min(...margins), MAX_RUNS)
  return {
    found,
    outcome: 'undecided',
    isMet,
    ...(runs && { seedsNeeded: Math.ceil(runs * seedsPerValue) })
  }
}

/** What an undecided verdict needs. Empty for the others. */
export function seedsAdvice({ outcome, found, seedsNeeded }: Verdict): string {
  if (outcome !== 'undecided') return ''
  if (found?.within === undefined) return `one seed gives no interval: run at least ${seedsNeeded}`
  return seedsNeeded === undefined
    ? `too near to the bound for ${MAX_RUNS.toLocaleString('en-US')} seeds`
    : `about ${seedsNeeded} seeds would decide it`
}

/**
 * summary.csv: a row for each run, with the swept values as they are written, and an empty cell for
 * what was not measured.
 */
export function csvOf(variants: readonly Variant[]): string {
  const results = variants.flatMap((one) => one.results)
  const swept = [...new Set(variants.flatMap((one) => Object.keys(one.swept)))]
  const metrics = metricsOf(results)
  const rows = variants.flatMap((variant) =>
    variant.results.map(({ seed, metrics: measured }) => [
      variant.name,
      seed,
      ...swept.map((path) => variant.swept[path]),
      ...metrics.map((name) => measured[name])
    ])
  )
  return tableOf([['variant', 'seed', ...swept, ...metrics], ...rows])
}

/** Rows as CSV. Every CSV file of the lab is written by this function, so none holds a formula. */
export function tableOf(rows: readonly (readonly (string | number | undefined)[])[]): string {
  const written = (cell: string | number = '') =>
    typeof cell === 'number' ? cell : quoted(inert(cell))
  return rows.map((row) => `${row.map(written).join(',')}\n`).join('')
}

/**
 * Matches the places where a spreadsheet could see the start of a formula. That is not only the
 * start of a cell: in many countries a spreadsheet splits at semicolons, ignores the quotes around
 * the cell, and so starts a new cell in the middle of it.
 */
const FORMULA_START = /(?<=^|[;\t\r\n])(?=[^\S\t\r\n]*"*[=+\-@＝＋－＠])|^(?=[\t\r])/g
const NEGATIVE_NUMBER = /^-\d+(\.\d+)?(e[+-]?\d+)?$/

/** An apostrophe keeps a spreadsheet from running text as a formula. */
function inert(text: string): string {
  return NEGATIVE_NUMBER.test(text) ? text : text.replace(FORMULA_START, "'")
}

function quoted(cell: string): string {
  return /[",\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell
}
