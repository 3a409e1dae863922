// The format of manifest.json, the index of an experiment's result folder (folder.ts).
// `halley lab compare`, `halley lab why` and other programs read it.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readForParsing } from '@halley/clock/files'
import { parsedBytesOf } from '@halley/model'
import { LabError } from '../errors.ts'
import type { Settings } from '../experiment/settings.ts'
import type { Study } from './summary.ts'
import type { Warning } from './warnings.ts'

/** The hashes are SHA-256 of the uncompressed text. */
export interface Manifest {
  /** The version of Halley that has written the results. */
  readonly halley: string
  readonly on: Study['on']
  /**
   * The date at which a measurement in a running network was interrupted. The results are then
   * partial.
   */
  readonly interrupted?: string
  readonly title: string
  readonly source?: string
  /** The hash of experiment.yaml. */
  readonly experiment: string
  /** The hashes of the copied data files, by their names in the folder. */
  readonly data: Readonly<Record<string, string>>
  readonly variants: readonly ManifestVariant[]
  /** Why results cannot be trusted. */
  readonly warnings: readonly Warning[]
  /** The hashes of the result files, by their names. */
  readonly results: Readonly<Record<string, string>>
  /** Files whose content depends on the machine and the time. */
  readonly notCompared: readonly string[]
}

export interface ManifestVariant {
  readonly name: string
  readonly settings: Settings
  readonly runs: readonly {
    readonly seed: number
    readonly metrics: Readonly<Record<string, number>>
  }[]
}

export const MANIFEST = 'manifest.json'
/** What the lab derives from the runs. */
export const RESULT_FILES = [
  'lookups.jsonl',
  'lookups.jsonl.gz',
  'nodes.jsonl',
  'nodes.jsonl.gz',
  'rows.csv',
  'failures.csv',
  'summary.csv',
  'plots',
  'report.html',
  'machine.json'
]
/** The subfolder with the data for resuming an experiment. */
export const RUNS = 'runs'

/** The largest manifest that is read. It has the settings of each variant, and of each phase. */
const MANIFEST_BYTES = 256 * 1024 * 1024

/** @throws LabError RESULTS_INVALID */
export async function readManifest(folder: string): Promise<Manifest> {
  const file = join(folder, MANIFEST)
  if (existsSync(file))
    try {
      return JSON.parse(await readForParsing(file, parsedBytesOf, MANIFEST_BYTES)) as Manifest
    } catch (error) {
      throw new LabError(
        'RESULTS_INVALID',
        `cannot read ${file}: ${(error as Error).message}`,
        { folder },
        error
      )
    }
  const why = !existsSync(folder)
    ? `there is no folder ${folder}`
    : existsSync(join(folder, RUNS))
      ? `the experiment in ${folder} has not finished; run the same command again to resume it`
      : `${folder} has no results of halley lab run: there is no ${MANIFEST} in it`
  throw new LabError('RESULTS_INVALID', why, { folder })
}

/** Nested settings as text, by their paths, such as `churn.sessions.mean`. */
export function flatSettings(value: unknown, path = ''): Map<string, string> {
  if (typeof value !== 'object' || value === null)
    return new Map(value === undefined ? [] : [[path, String(value)]])
  return new Map(
    Object.entries(value).flatMap(([name, inner]) => [
      ...flatSettings(inner, path === '' ? name : `${path}.${name}`)
    ])
  )
}
