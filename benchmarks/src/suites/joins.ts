// What real nodes cost as their network grows: a join, a visitor's first get, a lookup, a
// connection, and rest.
//
// The network of each system grows from one size to the next. All its nodes run in one process
// (joins/swarm.ts), so the CPU time is that of both ends of every exchange. Visitors run in a
// second process.
import { figure, mean, meaningOfSpread, median, showRounds, sum, table } from '../figures.ts'
import type { Swarm } from '../joins/swarm.ts'
import { type Failure, startChild } from '../network/child.ts'
import { watch } from '../network/usage.ts'

const SYSTEMS = ['halley', 'hyperdht', 'kad-dht']
const SIZES = [50]
const ROUNDS = 3
/** With this word, many further nodes join the last network at once. */
const BURST = 'burst'

/** `limitMs` is for starting all nodes of a system, and `stepMs` for any other step. */
const FULL = { limitMs: 240_000, stepMs: 60_000, aftermathMs: 20_000, keys: 12, burst: 100 }
export const SHORT = { ...FULL, aftermathMs: 200, keys: 2, burst: 2 }
type Plan = typeof FULL
/** A slow network gets fewer visitors. */
const VISITS_MS = 12_000

const LABELS = {
  startSeconds: 'time to start the nodes in turn, s',
  joinCpuMs: 'CPU of all nodes for a join, ms',
  connections: 'connections of a node',
  heapMb: 'heap of a node, MB',
  residentMb: 'resident memory of a node, MB',
  peerMb: 'resident memory for each connection, MB',
  restMb: 'sent by a young, idle node, MB an hour',
  visitMs: 'visiting node: start and first get, ms',
  visitConnections: 'visiting node: connections',
  lookupsPerSecond: 'visiting node: lookups per second of its CPU',
  burstSeconds: 'start of 100 more within a second, s',
  burstGetMs: 'slowest get meanwhile, ms',
  failures: 'failed requests'
} as const

type Figures = Partial<Record<keyof typeof LABELS, number>>

/**
 * A network that has failed, or did not reach its size in time, has no figures. It is the last one
 * of its system.
 */
interface Measured {
  readonly system: string
  readonly size: number
  readonly started: number
  readonly seconds: number
  readonly figures: Figures
  readonly failure?: Failure
}

export interface JoinsResult {
  /** Of all rounds. */
  readonly networks: readonly Measured[]
}

export async function bench(input = '', isShort = false): Promise<JoinsResult> {
  const { sizes, systems, hasBurst } = chosen(input)
  const networks = []
  for (let round = 0; round < (isShort ? 1 : ROUNDS); round++)
    for (const system of systems)
      for await (const network of measure(system, sizes, hasBurst, isShort ? SHORT : FULL)) {
        process.stderr.write(`${JSON.stringify(network)}\n`)
        networks.push(network)
      }
  return { networks }
}

function chosen(input: string) {
  const words = input.split(',').flatMap((word) => word.trim().toLowerCase() || [])
  const sizes = words.filter((word) => !SYSTEMS.includes(word) && word !== BURST).map(Number)
  if (!sizes.every((size) => Number.isInteger(size) && size > 1))
    throw new RangeError(
      `${input} is not a list of numbers of nodes and systems, such as 20,halley,${BURST} (${SYSTEMS.join(', ')})`
    )
  const systems = SYSTEMS.filter((one) => words.includes(one))
  return {
    sizes: sizes.length === 0 ? SIZES : [...new Set(sizes)].sort((a, b) => a - b),
    systems: systems.length === 0 ? SYSTEMS : systems,
    hasBurst: words.includes(BURST)
  }
}

/**
 * Yields the networks of one system. Its failure is a result too, and leaves the other systems to
 * be measured.
 */
export async function* measure(
  system: string,
  sizes: readonly number[],
  hasBurst: boolean,
  plan: Plan
): AsyncGenerator<Measured> {
  let last = { size: 0, started: 0, seconds: 0 }
  try {
    for await (const network of grow(system, sizes, hasBurst, plan)) {
      last = network
      yield network
    }
  } catch (error) {
    const failure = (error as Error).cause
    if (failure !== 'crashed' && failure !== 'hung') throw error
    console.error(error)
    const { started, seconds } = last
    yield {
      system,
      size: sizes.find((size) => size > last.size)!,
      started,
      seconds,
      figures: {},
      failure
    }
  }
}

async function* grow(system: string, sizes: readonly number[], hasBurst: boolean, plan: Plan) {
  using swarm = await startSwarm(system, plan)
  using others = await startSwarm(system, plan)
  const bootstrap = await swarm.call('found')
  const empty = await swarm.call('memory')
  let [before, startMs] = [1, 0]
  for (const [at, size] of sizes.entries()) {
    const grown = await swarm.call('grow', bootstrap, size, plan.limitMs - startMs)
    startMs += grown.ms
    const network = {
      system,
      size,
      started: grown.nodes,
      seconds: figure(startMs / 1_000),
      figures: {}
    }
    if (grown.nodes < size) {
      yield network
      return
    }
    const settling = await swarm.call('wait', plan.aftermathMs / 2)
    const rest = await watch([], () => swarm.call('wait', plan.aftermathMs / 2))
    const full = await swarm.call('memory')
    const residentMb = (full.residentBytes - empty.residentBytes) / 1e6
    const scene = { swarm, others, bootstrap, plan, firstKey: at * plan.keys }
    const { keys, ...visits } = await visitors(scene)
    const crowd = hasBurst && at === sizes.length - 1 ? await burst(scene, keys) : undefined
    const figures: Figures = {
      startSeconds: startMs / 1_000,
      joinCpuMs: (grown.cpuMs + settling.cpuMs + rest.result.cpuMs) / (size - before),
      connections: full.connections / size,
      heapMb: (full.heapBytes - empty.heapBytes) / 1e6 / (size - 1),
      residentMb: residentMb / (size - 1),
      peerMb: residentMb / full.connections,
      restMb: (3_600 * rest.sentBytes) / rest.seconds / size / 1e6,
      ...visits,
      ...crowd,
      failures: visits.failures + (crowd?.failures ?? 0)
    }
    const rounded = Object.entries(figures).map(([name, value]) => [name, figure(value)])
    yield { ...network, figures: Object.fromEntries(rounded) as Figures }
    before = size
  }
}

interface Scene {
  /** The process of the network, and one for further nodes. */
  readonly swarm: Child
  readonly others: Child
  readonly bootstrap: readonly string[]
  readonly plan: Plan
  /** The number of the first of the keys that the visitors read. */
  readonly firstKey: number
}

/** Each visitor reads a key that was just put. */
async function visitors({ swarm, others, bootstrap, plan, firstKey }: Scene) {
  const endMs = performance.now() + VISITS_MS
  const all = []
  let failedPuts = 0
  for (let at = 0; at < plan.keys && (at < 2 || performance.now() < endMs); at++) {
    failedPuts += await swarm.call('request', 'put', firstKey + at, 1)
    all.push(await others.call('visit', bootstrap, firstKey + at))
  }
  // Only the second half counts. The first half warms the process up.
  const visits = all.slice(all.length / 2)
  return {
    visitMs: median(visits.map(({ ms }) => ms)),
    visitConnections: mean(visits.map(({ connections }) => connections)),
    lookupsPerSecond: 1_000 / mean(visits.map(({ cpuMs }) => cpuMs)),
    keys: all.length,
    failures: failedPuts + all.filter(({ isFound }) => !isFound).length
  }
}

/**
 * The network serves gets, one at a time, while many nodes join it. Afterwards some of those read
 * the same keys.
 */
async function burst({ swarm, others, bootstrap, plan, firstKey }: Scene, keys: number) {
  let burstSeconds: number | undefined
  const joining = others
    .call('burst', bootstrap, plan.burst)
    .then(({ ms }) => (burstSeconds = ms / 1_000))
  const gets = async () => {
    let [failures, burstGetMs] = [0, 0]
    for (let at = 0; burstSeconds === undefined; at++) {
      const begun = performance.now()
      failures += await swarm.call('request', 'get', firstKey + (at % keys), 1)
      burstGetMs = Math.max(burstGetMs, performance.now() - begun)
      await swarm.call('wait', 50)
    }
    return { burstSeconds, burstGetMs, failures }
  }
  const [served] = await Promise.all([gets(), joining])
  await others.call('wait', plan.aftermathMs)
  return {
    ...served,
    failures: served.failures + (await others.call('request', 'get', firstKey, keys))
  }
}

export type Child = Awaited<ReturnType<typeof startSwarm>>

export async function startSwarm(
  system: string,
  { limitMs, stepMs }: Pick<Plan, 'limitMs' | 'stepMs'>
) {
  const execArgv = [...process.execArgv, '--expose-gc']
  const child = startChild<Swarm>(new URL('../joins/swarm.ts', import.meta.url), [system], {
    execArgv
  })
  // The start of the process does not count against the limit of the first step.
  await child.call('wait', [0], FULL.stepMs)
  return {
    call<Name extends keyof Swarm>(name: Name, ...args: Parameters<Swarm[Name]>) {
      const growMs = name === 'grow' ? (args[2] as number) : name === 'burst' ? limitMs : 0
      return child.call(name, args, growMs + stepMs)
    },
    [Symbol.dispose]: () => void child.process.kill('SIGKILL')
  }
}

export function show({ networks }: JoinsResult): string {
  const columns = Map.groupBy(networks, ({ system, size }) => `${system}, ${size}`)
  const rowOf = (label: string, cellOf: (rounds: Measured[]) => string | number) => [
    label,
    ...columns.values().map(cellOf)
  ]
  const rows = (Object.entries(LABELS) as [keyof Figures, string][])
    .filter(([name]) => networks.some(({ figures }) => name in figures))
    .map(([name, label]) =>
      rowOf(label, (rounds) => {
        const values = rounds.map(({ figures }) => figures[name] ?? Number.NaN)
        return name === 'failures' ? sum(values) : showRounds(values)
      })
    )
  const whyNot = ({ failure, size, started }: Measured) =>
    failure ?? (started < size ? 'too slow' : [])
  if (networks.flatMap(whyNot).length > 0)
    rows.push(rowOf('not measured', (rounds) => rounds.flatMap(whyNot).join(', ')))
  const seconds = FULL.aftermathMs / 1_000
  return [
    `This table shows what it costs to add a node. Each network grows in one process, without data folders. The CPU of a join includes the ${seconds} s after the last one, and idle traffic is measured in the second half of those. A visiting node stores nothing, and runs in a second process. hyperdht uses unencrypted UDP, and has no connections. ${meaningOfSpread(ROUNDS)}`,
    table(['', ...columns.keys()], rows)
  ].join('\n\n')
}
