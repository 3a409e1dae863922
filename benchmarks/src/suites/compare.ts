// Compares versions of Halley: what a call costs, and how much memory a node takes. A machine's
// speed drifts by a quarter within seconds, so all versions run at once and are loaded in turn, in
// short slices. Each round is compared with the baseline's same round.
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { launcherOf } from '../checkout.ts'
import { type Contender, untilServing } from '../counters/contender.ts'
import { startHalley } from '../counters/halley.ts'
import { CASES, type Case, type Load } from '../counters/loads.ts'
import { connectClients } from '../counters/slices.ts'
import { figure, median, quantile, table } from '../figures.ts'
import { usageOf } from '../network/usage.ts'
import { temporaryFolder } from '../nodes.ts'

/**
 * By `settledMs`, an idle node has freed the memory of its start. V8 compiles by the number of
 * calls, but a lone client would need minutes for `warmCalls`, so the warm-up has a time limit too.
 */
const FULL = { settledMs: 6_000, warmCalls: 40_000, warmMs: 60_000, rounds: 24 }
const SHORT: typeof FULL = { settledMs: 0, warmCalls: 1, warmMs: 10_000, rounds: 1 }

const SLICE_MS = 250
const SLICES_IN_ROUND = 4

/** One version under one load. CPU times are those of all nodes for one call. */
export interface Line {
  readonly version: string
  readonly warmingUs: number
  /** For each round. */
  readonly cpuUs: readonly number[]
  /** The resident memory of a node, before the load and after it. */
  readonly idleMb: number
  readonly loadedMb: number
}

/** By the titles of cases. The first line of each is the baseline. */
export type CompareResult = Readonly<Record<string, readonly Line[]>>

export async function bench(input = 'HEAD,.', isShort = false): Promise<CompareResult> {
  const words = input.split(',')
  const names = words.filter((word) => Object.hasOwn(CASES, word))
  const versions = words.filter((word) => !names.includes(word))
  if (versions.length < 2) throw new RangeError(`${input} does not name two versions.`)
  if (names.some((name) => CASES[name]?.load.isSocket))
    throw new RangeError('This suite calls over HTTP only.')
  await using folder = await temporaryFolder()
  const launchers: string[] = []
  for (const [at, version] of versions.entries())
    launchers.push(await launcherOf(version, join(folder.path, `${at}`)))
  const result: Record<string, Line[]> = {}
  for (const name of names.length === 0 ? ['one'] : names) {
    const { title, nodes, load } = CASES[name] as Case
    await using running = new AsyncDisposableStack()
    const contenders: Contender[] = []
    for (const launcher of launchers) {
      const halley = await startHalley({ nodes, rttMs: 0 }, [load.className ?? 'counter'], launcher)
      contenders.push(running.adopt(halley, halley.stop))
    }
    const lines = await compare(contenders, load, isShort ? SHORT : FULL)
    result[title] = lines.map((line, at) => ({ version: versions[at] as string, ...line }))
  }
  return result
}

/** Loads one version in slices, and notes the CPU time of a call in each round. */
async function startTrial(contender: Contender, load: Load) {
  await untilServing(contender, load.className)
  const callFor = await connectClients(contender, load)
  let before = usageOf(contender.pids).cpuSeconds
  return {
    cpuUs: [] as number[],
    calls: 0,
    async takeSlice(): Promise<void> {
      this.calls += await callFor(SLICE_MS)
    },
    /**
     * Ends a round. Its CPU time includes the slices of the other versions, because a node collects
     * garbage and writes to its disk after its own slice.
     */
    endRound(): void {
      const { cpuSeconds } = usageOf(contender.pids)
      this.cpuUs.push((1e6 * (cpuSeconds - before)) / this.calls)
      before = cpuSeconds
      this.calls = 0
    }
  }
}

async function compare(
  contenders: readonly Contender[],
  load: Load,
  plan: typeof FULL
): Promise<Omit<Line, 'version'>[]> {
  const memory = (): number[] =>
    contenders.map(({ pids }) => usageOf(pids).residentBytes / 1e6 / pids.length)
  await setTimeout(plan.settledMs)
  const idle = memory()
  const trials = []
  for (const contender of contenders) trials.push(await startTrial(contender, load))
  const end = performance.now() + plan.warmMs
  while (trials.some(({ calls }) => calls < plan.warmCalls) && performance.now() < end)
    await Promise.all(trials.map((trial) => trial.takeSlice()))
  for (const trial of trials) trial.endRound()
  for (let round = 0; round < plan.rounds; round++) {
    // The order is reversed each time, so that a steady drift favours no version.
    for (let slice = 0; slice < SLICES_IN_ROUND; slice++)
      for (const trial of slice % 2 === 0 ? trials : trials.toReversed()) await trial.takeSlice()
    for (const trial of trials) trial.endRound()
  }
  const loaded = memory()
  return trials.map(({ cpuUs: [warmingUs = 0, ...cpuUs] }, at) => ({
    warmingUs,
    cpuUs,
    idleMb: idle[at] as number,
    loadedMb: loaded[at] as number
  }))
}

export function show(result: CompareResult): string {
  const heads = ['CPU, µs', 'ratio', 'quartiles', 'warm-up, µs', 'idle, MB', 'loaded, MB']
  const tables = Object.entries(result).map(([title, lines]) =>
    table(
      [title, ...heads],
      lines.map((line) => cellsOf(line, lines[0] as Line))
    )
  )
  return [
    'The CPU time is that of all nodes for one call, and the memory is that of one node. The ratio is the median of the rounds’ CPU times, each divided by the baseline’s in the same round. Half of these quotients lie between the quartiles.',
    ...tables
  ].join('\n\n')
}

function cellsOf(
  { version, warmingUs, cpuUs, idleMb, loadedMb }: Line,
  baseline: Line
): (string | number)[] {
  const ratios = cpuUs.map((own, round) => own / (baseline.cpuUs[round] as number))
  const ratioAt = (share: number): string => quantile(ratios, share).toFixed(2)
  return [
    ...[version, figure(median(cpuUs)), ratioAt(0.5), `${ratioAt(0.25)} to ${ratioAt(0.75)}`],
    ...[warmingUs, idleMb, loadedMb].map(figure)
  ]
}
