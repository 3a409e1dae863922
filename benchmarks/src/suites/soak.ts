// Runs a network at half of its highest load for a long time. Memory, open files and CPU time must
// not grow, and no request may fail.
//
// Other programs on the machine change its speed. So at the end, the CPU time of the old nodes and
// that of a new network are measured alternately, under the same load: only what differs then is
// due to age.
//
// The first node receives gets and puts of passive objects, and the second one gets that a handler
// answers. Each kind runs at a quarter of its highest rate.
import {
  count,
  failed,
  figure,
  type Latency,
  latencyOf,
  type Medians,
  mean,
  mediansOf,
  percent,
  showMedian,
  showRounds,
  sum,
  table
} from '../figures.ts'
import type { Objects, Pace } from '../network/load.ts'
import { failuresOf, measure, Network } from '../network/network.ts'
import { memoryOf, usageOf, watch } from '../network/usage.ts'
import { HANDLERS } from './peers.ts'

const NODES = 3
const IN_FLIGHT = 32
const SHARE = 0.25
/** The number and length of the rounds in which old and new nodes alternate. */
const TURNS = 5
const TURN_SECONDS = 8

/** The run is measured in slices of a minute, or in six if it is short. */
const SLICE_SECONDS = 60
const MIN_SLICES = 6

const PASSIVE: Objects = { prefix: 'passive', count: 1_000, valueBytes: 1_000 }
const ACTIVE: Objects = { ...PASSIVE, prefix: 'active', code: HANDLERS.greeting }

interface Slice extends Latency {
  readonly minute: number
  readonly answered: number
  readonly failures: Readonly<Record<string, number>>
  /** Of one node. The heap is measured after a garbage collection. */
  readonly heapMb: number
  readonly residentMb: number
  readonly anonymousMb: number
  readonly openFiles: number
}

export interface SoakResult {
  readonly minutes: number
  /** Requests a second for passive objects, and for active ones. */
  readonly perSecond: { readonly passive: number; readonly active: number }
  readonly slices: readonly Slice[]
  /** What the nodes did at the end, and those of a new network beside them. */
  readonly beside: { readonly old: Turn; readonly fresh: Turn }
}

/** CPU time of all nodes for one request. */
type Turn = Medians<'cpuMs'>

export async function bench(input = '30', isShort = false): Promise<SoakResult> {
  const minutes = isShort ? 0.1 : Number(input)
  if (!(minutes > 0)) throw new RangeError(`${input} is not a number of minutes`)
  await using network = await startFilled()
  const highest = async (node: number, objects: Objects): Promise<number> => {
    const pace = { inFlight: IN_FLIGHT, seconds: isShort ? 1 : 8 }
    await measure(network, loadOf(objects, pace, 'warm-up'), node)
    return (await measure(network, loadOf(objects, pace, 'highest'), node)).perSecond
  }
  const passive = figure(SHARE * (await highest(0, PASSIVE)))
  const active = figure(SHARE * (await highest(1, ACTIVE)))
  const perSecond = { passive, active }
  const seconds = Math.min(SLICE_SECONDS, (60 * minutes) / MIN_SLICES)
  const slices: Slice[] = []
  for (let at = 0; at < Math.round((60 * minutes) / seconds); at++) {
    const { latencies, failures } = await ask(network, perSecond, seconds, `slice ${at}`)
    const held = {
      ...memoryOf(network.pids),
      openFiles: figure(usageOf(network.pids).openFiles / NODES)
    }
    const heaps = await Promise.all([0, 1, 2].map((node) => network.call(node, 'heapBytes')))
    slices.push({
      minute: figure(((at + 1) * seconds) / 60),
      answered: latencies.length,
      ...latencyOf(latencies),
      failures,
      heapMb: figure(mean(heaps) / 1e6),
      ...held
    })
    process.stderr.write(`${JSON.stringify(slices.at(-1))}\n`)
  }
  return { minutes, perSecond, slices, beside: await besideNew(network, perSecond, isShort) }
}

async function startFilled(): Promise<Network> {
  const network = await Network.start('halley', NODES)
  for (const objects of [PASSIVE, ACTIVE]) await network.call(0, 'fill', objects, IN_FLIGHT)
  return network
}

/** Both kinds of requests at the same time. */
async function ask(
  network: Network,
  { passive, active }: SoakResult['perSecond'],
  seconds: number,
  seed: string
) {
  const loads = await Promise.all([
    network.call(0, 'load', loadOf(PASSIVE, { perSecond: passive, seconds }, seed)),
    network.call(1, 'load', loadOf(ACTIVE, { perSecond: active, seconds }, seed))
  ])
  return { latencies: loads.flatMap((load) => [...load.latencies]), failures: failuresOf(loads) }
}

async function besideNew(
  old: Network,
  perSecond: SoakResult['perSecond'],
  isShort: boolean
): Promise<{ readonly old: Turn; readonly fresh: Turn }> {
  await using fresh = await startFilled()
  const [turns, seconds] = isShort ? [1, 0.5] : [TURNS, TURN_SECONDS]
  const found: { readonly old: Turn[]; readonly fresh: Turn[] } = { old: [], fresh: [] }
  const networks = { old, fresh }
  const take = async (network: Network, turn: number): Promise<Turn> => {
    const { result, cpuSeconds } = await watch(network.pids, () =>
      ask(network, perSecond, seconds, `turn ${turn}`)
    )
    return { cpuMs: (1_000 * cpuSeconds) / result.latencies.length }
  }
  // Negative turns warm up the new nodes.
  for (let turn = -turns; turn < 0; turn++) await take(fresh, turn)
  for (let turn = 0; turn < turns; turn++)
    for (const name of turn % 2 === 0 ? (['old', 'fresh'] as const) : (['fresh', 'old'] as const))
      found[name].push(await take(networks[name], turn))
  return { old: mediansOf(found.old, 'cpuMs'), fresh: mediansOf(found.fresh, 'cpuMs') }
}

function loadOf(objects: Objects, pace: Pace, seed: string) {
  // An object answers one event at a time, so popular active objects would be the limit.
  const isActive = objects === ACTIVE
  return {
    objects,
    gets: isActive ? 1 : 0.9,
    popularity: isActive ? 'uniform' : 'zipfian',
    pace,
    seed
  } as const
}

const WATCHED = [
  ['heap of a node, MB', 'heapMb'],
  ['memory of a node, MB', 'residentMb'],
  ['open files of a node', 'openFiles']
] as const

export function show({ minutes, perSecond, slices, beside }: SoakResult): string {
  // Caches and pools fill in the first third.
  const late = slices.slice(Math.floor(slices.length / 3))
  const failures = failuresOf(slices)
  return [
    `${NODES} nodes ran at half their peak throughput for ${count(minutes)} minutes: ${count(perSecond.passive)} requests a second for plain values and ${count(perSecond.active)} for active objects. The table has the samples of the last two thirds of that time, after the caches have filled. Growth is the rise of a least-squares line through them. Failed: ${failed(failures)} of ${count(sum(slices.map(({ answered }) => answered)) + sum(Object.values(failures)))} requests.`,
    table(
      ['', 'median', 'growth'],
      WATCHED.map(([what, name]) => {
        const values = late.map((slice) => slice[name])
        return [what, showRounds(values), percent(Number(growthOf(values).toFixed(2)))]
      })
    ),
    `Afterwards, at the same rates, a request took ${showMedian(beside.old, 'cpuMs')} ms of CPU, and ${showMedian(beside.fresh, 'cpuMs')} ms in a new network beside it.`
  ].join('\n\n')
}

/** How much the line of least squares through the values rises, as a share of their mean. */
export function growthOf(values: readonly number[]): number {
  const middle = (values.length - 1) / 2
  const slope =
    sum(values.map((value, at) => value * (at - middle))) /
    sum(values.map((_, at) => (at - middle) ** 2))
  return (slope * (values.length - 1)) / mean(values)
}
