// What a request costs if its key is far from the node that asks, as nearly every key is in a large
// network.
//
// Each network runs in a process of its own (joins/swarm.ts), so the CPU time is that of all its
// nodes.
import { figure, meaningOfSpread, showRounds, sum, table } from '../figures.ts'
import type { Swarm } from '../joins/swarm.ts'
import { type Child, startSwarm } from './joins.ts'

const SYSTEMS = ['halley', 'hyperdht']
const SIZES = '50,200'
const ROUNDS = 3

/** `keys` are those of one round. The first of the `warmUpRounds` gives the cold figures. */
const FULL = {
  limitMs: 1_800_000,
  stepMs: 600_000,
  settleMs: 20_000,
  restMs: 10_000,
  keys: 35,
  warmUpRounds: 3,
  visits: 50
}
const SHORT = { ...FULL, settleMs: 100, restMs: 100, keys: 2, warmUpRounds: 1, visits: 2 }

const LABELS = {
  getDials: 'a get: new connections',
  getCpuMs: 'its CPU of all nodes, ms',
  coldGetCpuMs: 'the same, cold',
  putDials: 'a put: new connections',
  putCpuMs: 'its CPU of all nodes, ms',
  coldPutCpuMs: 'the same, cold',
  restCpuMs: 'at rest: CPU of a young node, ms a second'
} as const

/** The figures of each round. */
type Rounds = Record<keyof typeof LABELS, readonly number[]>
type Counts = Record<'size' | 'visitorConnections' | 'failures', number>
type Costs = Awaited<ReturnType<Swarm['costOf']>>[]
export type UnseenResult = readonly (Rounds & Counts & { readonly system: string })[]

export async function bench(input = SIZES, isShort = false): Promise<UnseenResult> {
  const sizes = input.split(',').map(Number)
  if (!sizes.every((size) => Number.isInteger(size) && size > 1))
    throw new RangeError(`${input} is not a list of numbers of nodes, such as ${SIZES}`)
  const result = []
  for (const size of sizes) result.push(...(await measure(size, isShort ? SHORT : FULL)))
  return result
}

/** The systems rest at the same time, and do all else in turn. */
async function measure(size: number, plan: typeof FULL): Promise<UnseenResult> {
  using children = new DisposableStack()
  const networks = []
  for (const system of SYSTEMS) {
    const swarm = children.use(await startSwarm(system, plan))
    const bootstrap = await swarm.call('found')
    const { nodes } = await swarm.call('grow', bootstrap, size, plan.limitMs)
    networks.push({
      system,
      nodes,
      swarm,
      bootstrap,
      costs: { put: [] as Costs, get: [] as Costs }
    })
  }
  const rest = async (swarm: Child) => {
    await swarm.call('wait', plan.settleMs)
    return Array.fromAsync({ length: ROUNDS }, () => swarm.call('wait', plan.restMs))
  }
  const rests = await Promise.all(networks.map(({ swarm }) => rest(swarm)))
  for (let round = 0; round < plan.warmUpRounds + ROUNDS; round++)
    for (const op of ['put', 'get'] as const)
      for (const { swarm, costs } of networks)
        costs[op].push(await swarm.call('costOf', op, round * plan.keys, plan.keys))
  const result = []
  for (const [at, { system, nodes, swarm, bootstrap, costs }] of networks.entries()) {
    const visitor = await swarm.call('browse', bootstrap, plan.visits)
    const each = (rounds: Costs, name: 'dials' | 'cpuMs') =>
      rounds.map((cost) => figure(cost[name] / plan.keys))
    result.push({
      system,
      size: nodes,
      getDials: each(costs.get.slice(-ROUNDS), 'dials'),
      getCpuMs: each(costs.get.slice(-ROUNDS), 'cpuMs'),
      coldGetCpuMs: each(costs.get.slice(0, 1), 'cpuMs'),
      putDials: each(costs.put.slice(-ROUNDS), 'dials'),
      putCpuMs: each(costs.put.slice(-ROUNDS), 'cpuMs'),
      coldPutCpuMs: each(costs.put.slice(0, 1), 'cpuMs'),
      restCpuMs: rests[at]!.map(({ cpuMs, ms }) => figure((1_000 * cpuMs) / ms / nodes)),
      visitorConnections: visitor.connections,
      failures: sum([...costs.put, ...costs.get, visitor].map(({ failures }) => failures))
    })
    process.stderr.write(`${JSON.stringify(result.at(-1))}\n`)
  }
  return result
}

export function show(result: UnseenResult): string {
  const networks = SYSTEMS.flatMap((name) => result.filter(({ system }) => system === name))
  const rows = Object.entries(LABELS).map(([name, label]) => [
    label,
    ...networks.map((one) => showRounds(one[name as keyof Rounds]))
  ])
  const counts = [
    [
      `connections of a visiting node after ${FULL.visits} gets`,
      ...networks.map((one) => one.visitorConnections)
    ],
    ['failed requests', ...networks.map(({ failures }) => failures)]
  ]
  return [
    `Each network runs in one process, keeps its data in memory, and settles for ${FULL.settleMs / 1_000} s. In a round it rests for ${FULL.restMs / 1_000} s, or ${FULL.keys} keys are put or read, each through another node. The systems take turns. They warm up for ${FULL.warmUpRounds} rounds, of which the first gives the cold figures. ${meaningOfSpread(ROUNDS)} The CPU of a request includes what all nodes use meanwhile. In both systems, a get compares several copies and returns the latest.`,
    table(['', ...networks.map(({ system, size }) => `${system}, ${size}`)], [...rows, ...counts])
  ].join('\n\n')
}
