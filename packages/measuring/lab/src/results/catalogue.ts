// Lists the experiments that are bundled with the lab.
import { readdir, readFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Basis } from '../experiment/expectations.ts'
import { type Experiment, readExperiment } from '../experiment/read.ts'
import { metricFault } from './metrics.ts'
import { sizeOf } from './progress.ts'
import { sum } from './statistics.ts'

export const BUNDLED = fileURLToPath(new URL('../../experiments', import.meta.url))

export interface Listed {
  readonly name: string
  readonly file: string
  readonly experiment: Experiment
  /** The estimated running time on an idle machine. */
  readonly seconds: number
  /** The published results that it expects. `missed` says why the lab does not meet one. */
  readonly published: readonly {
    readonly metric: string
    readonly expected: string
    readonly basis: Basis | undefined
    readonly missed: string | undefined
  }[]
}

/** Lookups that one core simulates in a second, roughly averaged over the bundled experiments. */
const LOOKUPS_PER_SECOND = 5_000

/** The bundled experiments, sorted by name. */
export async function listExperiments(): Promise<Listed[]> {
  const files = (await readdir(BUNDLED)).filter((file) => file.endsWith('.yaml')).sort()
  return Promise.all(
    files.map(async (name) => {
      const file = join(BUNDLED, name)
      const experiment = readExperiment(await readFile(file, 'utf8'), file, metricFault)
      const sizes = experiment.runs.map(({ settings }) => sizeOf(settings) / LOOKUPS_PER_SECOND)
      return {
        name: basename(name, '.yaml'),
        file,
        experiment,
        seconds: Math.max(sum(sizes) / availableParallelism(), ...sizes),
        published: experiment.expect
          .filter(({ isPublished }) => isPublished)
          .map(({ metric, text, basis, missed }) => ({ metric, expected: text, basis, missed }))
      }
    })
  )
}
