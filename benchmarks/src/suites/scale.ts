// Measures what one request costs as the network, its clients and its objects grow: CPU time of all
// processes, and bytes sent. A system scales if the cost per request stays the same.
//
// All nodes share this machine, so throughput says little about a network of many machines, whereas
// the cost per request carries over. The usage of idle nodes is subtracted.
import { setTimeout } from 'node:timers/promises'
import {
  count,
  figure,
  meaningOfSpread,
  median,
  spreadOf,
  sum,
  table,
  withSpread
} from '../figures.ts'
import type { Objects } from '../network/load.ts'
import { Network, settle } from '../network/network.ts'
import { watch } from '../network/usage.ts'
import type { StartOptions } from '../systems/system.ts'

const IN_FLIGHT = 32
const ROUNDS = 3
const PLAIN: Objects = { prefix: 'plain', count: 1_000, valueBytes: 128 }
const NODES_FOR_COPIES = 7
const ALONE = { n: 1, r: 1, w: 1 } as const

interface Cost {
  readonly op: 'get' | 'put'
  readonly p50Ms: number
  readonly answered: number
  readonly failed: number
  /** Per request. */
  readonly cpuMs: number
  /** Half the range of the rounds. Results of a single round lack it. */
  readonly cpuPlusMinus?: number
  readonly networkBytes: number
}

interface Row {
  /** The value of the varied parameter, such as the number of nodes. */
  readonly at: number
  readonly costs: readonly Cost[]
}

/** The rows for each varied parameter. */
export type ScaleResult = Readonly<Partial<Record<Varied, readonly Row[]>>>

/** The parameters that can be varied, with their labels, in the order of the page. */
const VARIED = {
  nodes: 'nodes',
  clients: 'requests in flight',
  keys: 'objects on a node',
  versions: 'earlier versions of an object',
  copies: 'copies',
  valueBytes: 'bytes of a value'
} as const
type Varied = keyof typeof VARIED

/**
 * What the page shows. In the other groups, the differences are smaller than the drift of a shared
 * machine between two rows.
 */
const USUAL: readonly Varied[] = ['nodes', 'clients', 'valueBytes']

interface Plan {
  readonly seconds: number
  /** The factor by which a short run reduces the number of objects. */
  readonly fewer: number
  /** The first values of a list, if the run is short. */
  some<Value>(all: readonly Value[]): readonly Value[]
}

const MEASURES: Readonly<Record<Varied, (plan: Plan) => AsyncIterable<Row>>> = {
  // More processes would starve each other on two cores. The suite `unseen` measures larger
  // networks.
  async *nodes(plan) {
    for (const at of plan.some([5, 10, 20])) {
      await using network = await start(at, plan)
      yield { at, costs: await costsOf(network, PLAIN, plan) }
    }
  },
  async *clients(plan) {
    await using network = await start(3, plan)
    for (const at of plan.some([1, 10, 100]))
      yield { at, costs: await costsOf(network, { ...PLAIN, prefix: `for-${at}` }, plan, at) }
  },
  async *keys(plan) {
    await using network = await start(1, plan, ALONE)
    for (const at of plan.some([10_000, 100_000, 1_000_000]))
      yield { at, costs: await costsOf(network, { ...PLAIN, count: at }, plan) }
  },
  async *versions(plan) {
    await using network = await start(3, plan)
    const hot = { ...PLAIN, prefix: 'hot', count: 1 }
    let written = 0
    for (const at of plan.some([10, 3_000, 10_000])) {
      // One client, so that each put replaces the version before it.
      for (; written < at / plan.fewer; written++) await network.call(0, 'fill', hot, 1)
      const costs = await costsOf(network, hot, plan, 1, false)
      yield { at: written, costs }
      written += sum(costs.map(({ op, answered }) => (op === 'put' ? answered : 0)))
    }
  },
  async *copies(plan) {
    for (const n of plan.some([1, 3, 5, 7])) {
      const majority = (n + 1) / 2
      await using network = await start(NODES_FOR_COPIES, plan, { n, r: majority, w: majority })
      yield { at: n, costs: await costsOf(network, PLAIN, plan) }
    }
  },
  async *valueBytes(plan) {
    await using network = await start(3, plan)
    // New nodes are slower, which would make the smallest values seem more expensive than the next
    // ones.
    await costsOf(network, { prefix: 'v100', count: 1_000, valueBytes: 100 }, plan)
    for (const [at, count] of plan.some([
      [1_000, 1_000],
      [10_000, 500],
      [100_000, 100]
    ] as const))
      yield { at, costs: await costsOf(network, { prefix: `v${at}`, count, valueBytes: at }, plan) }
  }
}

/** @param input what to vary, separated by commas */
export async function bench(input = USUAL.join(), isShort = false): Promise<ScaleResult> {
  const plan: Plan = {
    ...(isShort ? { seconds: 0.2, fewer: 100 } : { seconds: 2, fewer: 1 }),
    some: (all) => (isShort ? all.slice(0, 2) : all)
  }
  const result: Partial<Record<Varied, readonly Row[]>> = {}
  const names = input.split(',').map((name) => name.trim())
  const unknown = names.find((name) => !Object.hasOwn(MEASURES, name))
  if (unknown !== undefined)
    throw new RangeError(
      `${unknown} cannot be varied. These can: ${Object.keys(MEASURES).join(', ')}`
    )
  for (const name of names as Varied[]) result[name] = await Array.fromAsync(MEASURES[name](plan))
  return result
}

async function start(
  size: number,
  { seconds }: Plan,
  quorum?: StartOptions['quorum']
): Promise<Network> {
  process.stderr.write(`${size} nodes${quorum === undefined ? '' : `, ${quorum.n} copies`}\n`)
  const network = await Network.start('halley', size, quorum && { quorum })
  if (seconds >= 1) await settle(network)
  return network
}

/**
 * The costs of gets and of puts, through the first node.
 * @param isFresh whether the puts create objects. If not, they replace existing ones, and the
 *   objects are not created first
 */
async function costsOf(
  network: Network,
  all: Objects,
  { seconds, fewer }: Plan,
  inFlight = IN_FLIGHT,
  isFresh = true
): Promise<Cost[]> {
  const objects = { ...all, count: Math.ceil(all.count / fewer) }
  if (isFresh) await network.call(0, 'fill', objects, IN_FLIGHT)
  const idle = await watch(network.pids, () => setTimeout(1_000 * seconds))
  const costs: Cost[] = []
  for (const op of ['get', 'put'] as const) {
    const ask = (seed: string, times = 1) => {
      const fresh = isFresh
        ? { fresh: `${seed}-${objects.prefix}-${objects.count}-${inFlight}` }
        : {}
      const pace = { inFlight, seconds: times * seconds }
      return network.call(0, 'load', { objects, gets: op === 'get' ? 1 : 0, ...fresh, pace, seed })
    }
    // Each node has to have served enough requests for its code to be compiled.
    if (isFresh) await ask('warm-up', Math.ceil(network.size / 3))
    const rounds = []
    for (let round = 0; round < ROUNDS; round++) {
      const taken = await watch(network.pids, () => ask(`measured-${round}`))
      const { latencies, failures } = taken.result
      const each = (of: 'cpuSeconds' | 'sentBytes'): number =>
        Math.max(0, taken[of] - (idle[of] / idle.seconds) * taken.seconds) / latencies.length
      rounds.push({
        latencies,
        failures,
        cpuMs: 1_000 * each('cpuSeconds'),
        bytes: each('sentBytes')
      })
    }
    const cpu = spreadOf(rounds.map(({ cpuMs }) => cpuMs))
    costs.push({
      op,
      p50Ms: figure(median(rounds.map(({ latencies }) => median(latencies)))),
      answered: sum(rounds.map(({ latencies }) => latencies.length)),
      failed: sum(rounds.flatMap(({ failures }) => Object.values(failures))),
      cpuMs: cpu.median,
      cpuPlusMinus: cpu.plusMinus,
      networkBytes: figure(median(rounds.map(({ bytes }) => bytes)))
    })
  }
  return costs
}

export function show(result: ScaleResult): string {
  const lines = (Object.keys(VARIED) as Varied[]).flatMap((name) => {
    const rows = result[name] ?? []
    const cellsOf = (row: Row, op: Cost['op']) => {
      const [cost, first] = [row, rows[0]].map((one) => one?.costs.find((cost) => cost.op === op))
      const factor =
        cost && first?.cpuMs ? `× ${count(Number((cost.cpuMs / first.cpuMs).toPrecision(2)))}` : '–'
      return [withSpread(cost?.cpuMs, cost?.cpuPlusMinus), factor, cost?.networkBytes]
    }
    return rows.map((row) => [
      `${VARIED[name]}: ${count(row.at)}`,
      ...cellsOf(row, 'get'),
      ...cellsOf(row, 'put')
    ])
  })
  return [
    `This table shows what one request costs all nodes together, in milliseconds of CPU and in bytes sent. ${meaningOfSpread(ROUNDS)} Factors are relative to the first row of each group. Unless a row says otherwise, 3 nodes hold ${count(PLAIN.count)} objects of ${PLAIN.valueBytes} bytes, and ${IN_FLIGHT} requests are in flight. A put creates an object. Larger networks need [lookups](../../docs/reference/performance.md#unseen-keys).`,
    table(['', 'get: CPU ms', '', 'sent', 'put: CPU ms', '', 'sent'], lines)
  ].join('\n\n')
}
