// `halley-dht/lab`: the interface for protocols (protocols/api.ts), and what a program needs to run
// experiments and read their results.

import { existsSync } from 'node:fs'
import { basename, extname, resolve } from 'node:path'
import { unknownName } from '@halley/basics/spelling'
import { FileTooLarge, readWhole } from '@halley/clock/files'
import { decodeText, NOT_UTF8 } from '@halley/model'
import { stringify } from 'yaml'
import { LabError } from './errors.ts'
import { MAX_CHARACTERS, TOO_LONG } from './experiment/document.ts'
import { ExperimentError, readExperiment } from './experiment/read.ts'
import type { Settings } from './experiment/settings.ts'
import { listExperiments } from './results/catalogue.ts'
import { runExperiment as runInFolder } from './results/folder.ts'
import { readManifest } from './results/manifest.ts'
import { metricFault } from './results/metrics.ts'
import { readResultRows } from './results/runs.ts'
import type { Estimate } from './results/statistics.ts'
import { estimateOf, type Verdict, verdictsOf } from './results/summary.ts'
import type { Warning } from './results/warnings.ts'
import type { LookupRow, NodeRow } from './rows.ts'

export * from './protocols/api.ts'
export type { Estimate, LookupRow, NodeRow, Settings, Verdict, Warning }

export interface ExperimentOptions {
  /**
   * The folder for the results. By default the name of the experiment, and `-results` or
   * `-local-results`.
   */
  readonly out?: string
  /** Whether results of another experiment in that folder may be replaced. */
  readonly replace?: boolean
  /** `sim`, the default: in virtual time. `local`: with real nodes on this machine. */
  readonly on?: 'sim' | 'local'
  /** By default the number of cores. */
  readonly threads?: number
  /** Stops it. Finished runs are kept, and the same call resumes. */
  readonly signal?: AbortSignal
  /** Is told the share that is done, from 0 to 1. */
  readonly onProgress?: (share: number) => void
}

export interface Results {
  /** The folder that has the files of the results. */
  readonly folder: string
  /** The title of the experiment. */
  readonly title: string
  /** The results of each variant. */
  readonly variants: readonly VariantResults[]
  /** Why the results cannot be trusted. */
  readonly warnings: readonly Warning[]
  /** The rows of lookups.jsonl, read as they are needed. */
  lookups(): AsyncIterable<LookupRow & OfRun>
  /** The rows of nodes.jsonl, read as they are needed. */
  nodes(): AsyncIterable<NodeRow & OfRun>
}

export interface VariantResults {
  /** The name of the variant. */
  readonly name: string
  /** The settings with which the variant ran. */
  readonly settings: Settings
  /** One run for each seed. */
  readonly runs: readonly {
    /** The seed of the run. */
    readonly seed: number
    /** What the run has measured, by the names of the metrics. */
    readonly metrics: Readonly<Record<string, number>>
  }[]
  /**
   * The mean over the seeds, and half the width of its 95 % confidence interval. Undefined if the
   * metric was not measured.
   * @throws RangeError if there is no such metric
   */
  readonly estimate: (metric: string) => Estimate | undefined
}

interface OfRun {
  /** The name of the variant. */
  readonly variant: string
  /** The seed of the run. */
  readonly seed: number
}

/**
 * Does what `halley lab run` does. A missed expectation is no error.
 * @param experiment the path of a file, the name of a bundled experiment, or the content of a file
 *   as an object
 * @throws ExperimentError, LabError, the signal's reason, or TypeError or RangeError for a wrong
 *   option
 */
export async function runExperiment(
  experiment: string | Readonly<Record<string, unknown>>,
  {
    out,
    replace = false,
    on = 'sim',
    threads,
    signal = new AbortController().signal,
    onProgress,
    ...unknown
  }: ExperimentOptions = {}
): Promise<
  Results & {
    /** How the results compare with the experiment's expectations. */
    readonly verdicts: readonly Verdict[]
  }
> {
  const [misspelt] = Object.keys(unknown)
  if (misspelt !== undefined)
    throw new TypeError(
      unknownName('runExperiment', misspelt, [
        'out',
        'replace',
        'on',
        'threads',
        'signal',
        'onProgress'
      ])
    )
  if (threads !== undefined && !(Number.isInteger(threads) && threads > 0))
    throw new RangeError(`threads is ${threads}; allowed: a whole number from 1`)
  if (on !== 'sim' && on !== 'local') throw new RangeError(`on is ${on}; allowed: sim or local`)
  // Checked first, so that `replace` deletes nothing if the call is already aborted.
  signal.throwIfAborted()
  const { file, text } =
    typeof experiment === 'string'
      ? await load(experiment)
      : { file: 'experiment.yaml', text: stringify(experiment) }
  const folder = out ?? `${basename(file, extname(file))}${on === 'local' ? '-local' : ''}-results`
  const progress = ({ share }: { share: number }) => onProgress?.(share)
  const options = { folder, on, replace, threads, text, signal, progress }
  const read = () => readExperiment(text, file, metricFault, on)
  const study = await runInFolder(
    typeof experiment === 'string' ? read() : withoutLines(read),
    options
  )
  return { ...(await readResults(folder)), verdicts: verdictsOf(study) }
}

/**
 * Removes the line numbers from errors. They refer to YAML that was generated from the caller's
 * object, and would mean nothing to the caller.
 */
function withoutLines<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof ExperimentError)) throw error
    const faults = error.faults.map((fault) => ({ ...fault, line: 0 }))
    throw new ExperimentError('the experiment', faults)
  }
}

async function load(name: string): Promise<{ readonly file: string; readonly text: string }> {
  const file = existsSync(name)
    ? name
    : ((await listExperiments()).find((one) => one.name === name)?.file ?? name)
  // A character has at most three bytes, and a byte order mark may precede them.
  const maxBytes = 3 * (MAX_CHARACTERS + 1)
  const bytes = await readWhole(file, maxBytes).catch((error: Error) => {
    if (error instanceof FileTooLarge)
      throw new ExperimentError(file, [{ line: 0, text: TOO_LONG }])
    throw new LabError('DATA_UNREADABLE', `cannot read ${file}: ${error.message}`, { file }, error)
  })
  const text = decodeText(bytes)
  if (text === undefined)
    throw new ExperimentError(file, [{ line: 0, text: `the file ${NOT_UTF8}` }])
  return { file, text }
}

/**
 * Reads the folder that an experiment has written.
 * @throws LabError RESULTS_INVALID
 */
export async function readResults(path: string): Promise<Results> {
  const folder = resolve(path)
  const { title, variants, warnings = [] } = await readManifest(path)
  return {
    folder,
    title,
    variants: variants.map((variant) => ({
      ...variant,
      estimate: (metric) => {
        const found = estimateOf({ results: variant.runs }, metric)
        const fault = found === undefined ? metricFault(metric) : undefined
        if (fault !== undefined) throw new RangeError(fault)
        return found
      }
    })),
    warnings,
    lookups: () => readResultRows(folder, 'lookups'),
    nodes: () => readResultRows(folder, 'nodes')
  }
}
