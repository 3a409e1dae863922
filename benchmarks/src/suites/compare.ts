// Compares versions of Halley: what a call costs, and how much memory a node takes. A machine's speed drifts by a quarter within minutes,
// so all versions run at once and are loaded in turn, in short slices. Each slice is compared with the baseline's slice of the same round.
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { checkOut } from '../../../test/upgrade/checkout.ts'
import { type Contender, untilServing } from '../counters/contender.ts'
import { startHalley } from '../counters/halley.ts'
import { CASES, type Case, type Load } from '../counters/loads.ts'
import { measure } from '../counters/measure.ts'
import { figure, median, quantile, sum, table } from '../figures.ts'
import { usageOf } from '../network/usage.ts'
import { isInstalled } from '../systems/program.ts'
import type { Figures } from './counters.ts'

const LAUNCHER = 'packages/cli/bin/halley.js'

/** V8 compiles by the number of calls. A lone client would need minutes for these, so the time is limited too. */
const WARM = { calls: 40_000, seconds: 60, sliceSeconds: 3 }
const ROUNDS = 12

/** By then an idle node has freed the memory of its start. */
const SETTLED_MS = 6_000

/** One version under one load. */
export interface Line {
  readonly version: string
  /** The CPU time of all nodes for one call, during the warm-up. */
  readonly coldUs: number
  readonly slices: readonly Figures[]
  /** The resident memory of a node, before the first call and after the last. */
  readonly idleMb: number
  readonly loadedMb: number
}

/** By the titles of cases. The first line of each is the baseline. */
export type CompareResult = Readonly<Record<string, readonly Line[]>>

interface Trial {
  readonly version: string
  readonly contender: Contender
  readonly load: Load
  readonly script: string
}

export async function bench(input = 'HEAD,.', isShort = false): Promise<CompareResult> {
  const words = input.split(',')
  const names = words.filter((word) => Object.hasOwn(CASES, word))
  const versions = words.filter((word) => !names.includes(word))
  if (versions.length < 2) throw new RangeError(`${input} does not name two versions.`)
  if (!isInstalled('wrk')) throw new RangeError('This suite needs wrk. Debian has it in the package wrk.')
  const folder = await mkdtemp(join(tmpdir(), 'halley-compare-'))
  try {
    const launchers: string[] = []
    for (const [at, version] of versions.entries())
      launchers.push(await launcherOf(version, join(folder, `${at}`)))
    const result: Record<string, Line[]> = {}
    for (const name of names.length === 0 ? ['one'] : names) {
      const { title, nodes, load } = CASES[name] as Case
      const trials: Trial[] = []
      try {
        for (const [at, version] of versions.entries()) {
          const contender = await startHalley(
            { nodes, rttMs: 0 },
            [load.className ?? 'counter'],
            launchers[at]
          )
          trials.push({ version, contender, load, script: join(folder, `${at}.lua`) })
        }
        result[title] = await compare(trials, isShort)
      } finally {
        await Promise.all(trials.map(({ contender }) => contender.stop()))
      }
    }
    return result
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** @param folder where a commit is checked out */
async function launcherOf(version: string, folder: string): Promise<string> {
  if (existsSync(resolve(version, LAUNCHER))) return resolve(version, LAUNCHER)
  await checkOut(version, folder)
  return join(folder, LAUNCHER)
}

async function compare(trials: readonly Trial[], isShort: boolean): Promise<Line[]> {
  await setTimeout(SETTLED_MS)
  const runs = trials.map((trial) => ({ trial, idleMb: memoryOf(trial), coldUs: 0, slices: [] as Figures[] }))
  await Promise.all(
    runs.map(async (run) => {
      run.coldUs = await warm(run.trial, isShort ? 0 : WARM.calls)
    })
  )
  // The order is reversed in every other round, so that a steady drift favours no version.
  for (let round = 0; round < (isShort ? 1 : ROUNDS); round++)
    for (const { trial, slices } of round % 2 === 0 ? runs : runs.toReversed())
      slices.push(await measure(trial, 1, trial.script))
  return runs.map(({ trial, ...run }) => ({ version: trial.version, ...run, loadedMb: memoryOf(trial) }))
}

/** Returns the CPU time of a call meanwhile. */
async function warm(trial: Trial, wanted: number): Promise<number> {
  await untilServing(trial.contender)
  const end = performance.now() + 1_000 * WARM.seconds
  let [calls, cpuUs] = [0, 0]
  do {
    const slice = await measure(trial, WARM.sliceSeconds, trial.script)
    calls += slice.succeeded
    cpuUs += slice.succeeded * slice.cpuUs
  } while (calls < wanted && performance.now() < end)
  return cpuUs / calls
}

function memoryOf({ contender: { pids } }: Trial): number {
  return usageOf(pids).residentBytes / 1e6 / pids.length
}

export function show(result: CompareResult): string {
  const heads = [
    'CPU, µs',
    'ratio',
    'quartiles',
    'warm-up, µs',
    'calls a second',
    'idle, MB',
    'loaded, MB',
    'failed'
  ]
  const tables = Object.entries(result).map(([title, lines]) =>
    table(
      [title, ...heads],
      lines.map((line) => cellsOf(line, lines[0] as Line))
    )
  )
  return [
    'The CPU time is that of all nodes for one call, and the memory is that of one node. The ratio is the median of the slices’ CPU times, each divided by the baseline’s in the same round. Half of these quotients lie between the quartiles.',
    ...tables
  ].join('\n\n')
}

function cellsOf({ version, coldUs, slices, idleMb, loadedMb }: Line, baseline: Line): (string | number)[] {
  const ratios = slices.map(({ cpuUs }, round) => cpuUs / (baseline.slices[round] as Figures).cpuUs)
  const ratioAt = (share: number): string => quantile(ratios, share).toFixed(2)
  const middle = (name: 'cpuUs' | 'perSecond'): number => figure(median(slices.map((slice) => slice[name])))
  return [
    ...[version, middle('cpuUs'), ratioAt(0.5), `${ratioAt(0.25)} to ${ratioAt(0.75)}`, figure(coldUs)],
    ...[middle('perSecond'), figure(idleMb), figure(loadedMb), sum(slices.map(({ failed }) => failed))]
  ]
}
