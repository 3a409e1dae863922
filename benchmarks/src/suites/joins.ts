// What real nodes cost as their network grows: a join, a visitor's first get, a lookup, a connection, and rest.
//
// All nodes of a network run in one process (joins/swarm.ts), so its CPU time is that of both ends of every exchange. Visitors run in a
// second process.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { count, figure, mean, median, table } from '../figures.ts'
import type { Swarm } from '../joins/swarm.ts'
import { watch } from '../network/usage.ts'

const SYSTEMS = ['halley', 'hyperdht', 'kad-dht']
const SIZES = [20, 50, 200]
/** The rows besides those of the joins, which every run has. */
const ROWS = ['rest', 'visitors', 'burst']

const FULL = { limitMs: 150_000, aftermathMs: 20_000, settleMs: 50_000, restMs: 20_000, keys: 20, burst: 100 }
const SHORT = { limitMs: 150_000, aftermathMs: 200, settleMs: 0, restMs: 200, keys: 2, burst: 2 }
type Plan = typeof FULL

const LABELS = {
  startSeconds: 'start of all, one after the other, s',
  joinCpuMs: 'CPU of all nodes for a join, ms',
  connections: 'connections of a node after the joins',
  heapMb: 'heap of a node, MB',
  residentMb: 'resident memory of a node, MB',
  peerMb: 'the same, divided by its connections',
  restConnections: 'at rest: connections of a node',
  restCpuMs: 'at rest: CPU of a node, ms a second',
  restMb: 'at rest: sent by a node, MB an hour',
  visitMs: 'a visitor’s start and first get, ms',
  visitConnections: 'its connections',
  lookupsPerSecond: 'such gets a second of its CPU',
  burstSeconds: 'start of 100 more within a second, s',
  burstGetMs: 'slowest get meanwhile, ms',
  failures: 'failed requests'
} as const

type Figures = Partial<Record<keyof typeof LABELS, number>>

export interface JoinsResult {
  readonly bareConnectionMs: number
  /** A network that did not reach its size in time has no figures. */
  readonly networks: readonly {
    readonly system: string
    readonly size: number
    readonly started: number
    readonly figures: Figures
  }[]
}

export async function bench(input = '', isShort = false): Promise<JoinsResult> {
  const { sizes, systems, rows } = chosen(input)
  const networks = []
  for (const system of systems)
    for (const size of sizes) {
      process.stderr.write(`${size} nodes of ${system}\n`)
      networks.push({ system, size, ...(await measure(system, size, rows, isShort ? SHORT : FULL)) })
    }
  using bare = await startSwarm('kad-dht')
  return { bareConnectionMs: figure(await bare.call('bareConnection', isShort ? 2 : 50)), networks }
}

function chosen(input: string) {
  const words = input.split(',').flatMap((word) => word.trim().toLowerCase() || [])
  const sizes = words.filter((word) => !SYSTEMS.includes(word) && !ROWS.includes(word)).map(Number)
  if (!sizes.every((size) => Number.isInteger(size) && size > 1))
    throw new RangeError(
      `${input} is not a list of numbers of nodes, systems and rows, such as 20,halley,visitors (${[...SYSTEMS, ...ROWS].join(', ')})`
    )
  const among = (all: string[]): string[] =>
    all.some((one) => words.includes(one)) ? all.filter((one) => words.includes(one)) : all
  return { sizes: sizes.length === 0 ? SIZES : sizes, systems: among(SYSTEMS), rows: among(ROWS) }
}

async function measure(system: string, size: number, rows: readonly string[], plan: Plan) {
  using swarm = await startSwarm(system)
  const bootstrap = await swarm.call('found')
  const empty = await swarm.call('memory')
  const grown = await swarm.call('grow', bootstrap, size, plan.limitMs)
  if (grown.nodes < size) return { started: grown.nodes, figures: {} }
  const aftermath = await swarm.call('wait', plan.aftermathMs)
  const full = await swarm.call('memory')
  const residentMb = (full.residentBytes - empty.residentBytes) / 1e6
  const figures: Figures = {
    startSeconds: grown.ms / 1_000,
    joinCpuMs: (grown.cpuMs + aftermath.cpuMs) / (size - 1),
    connections: full.connections / size,
    heapMb: (full.heapBytes - empty.heapBytes) / 1e6 / (size - 1),
    residentMb: residentMb / (size - 1),
    peerMb: residentMb / full.connections,
    ...(rows.includes('rest') && (await rest(swarm, size, plan)))
  }
  let failures = await swarm.call('request', 'put', 0, plan.keys)
  for (const [row, run] of Object.entries({ visitors, burst })) {
    if (!rows.includes(row)) continue
    using others = await startSwarm(system)
    const found = await run({ swarm, others, bootstrap, plan })
    failures += found.failures
    Object.assign(figures, found, { failures })
  }
  const rounded = Object.entries(figures).map(([name, value]) => [name, figure(value)])
  return { started: size, figures: Object.fromEntries(rounded) as Figures }
}

async function rest(swarm: Child, size: number, { settleMs, restMs }: Plan): Promise<Figures> {
  await swarm.call('wait', settleMs)
  const { result, seconds, sentBytes } = await watch([], () => swarm.call('wait', restMs))
  return {
    restConnections: (await swarm.call('memory')).connections / size,
    restCpuMs: result.cpuMs / seconds / size,
    restMb: (3_600 * sentBytes) / seconds / size / 1e6
  }
}

interface Scene {
  /** The process of the network, and one for further nodes. */
  readonly swarm: Child
  readonly others: Child
  readonly bootstrap: readonly string[]
  readonly plan: Plan
}

async function visitors({ others, bootstrap, plan }: Scene) {
  const all = []
  for (let key = 0; key < plan.keys; key++) all.push(await others.call('visit', bootstrap, key))
  // The first half warms the process up.
  const visits = all.slice(plan.keys / 2)
  return {
    visitMs: median(visits.map(({ ms }) => ms)),
    visitConnections: mean(visits.map(({ connections }) => connections)),
    lookupsPerSecond: 1_000 / mean(visits.map(({ cpuMs }) => cpuMs)),
    failures: all.filter(({ isFound }) => !isFound).length
  }
}

/** The network serves gets, one at a time, while many nodes join it. */
async function burst({ swarm, others, bootstrap, plan }: Scene) {
  let burstSeconds: number | undefined
  const joining = others.call('burst', bootstrap, plan.burst).then(({ ms }) => (burstSeconds = ms / 1_000))
  const gets = async () => {
    let [failures, burstGetMs] = [0, 0]
    for (let at = 0; burstSeconds === undefined; at++) {
      const begun = performance.now()
      failures += await swarm.call('request', 'get', at % plan.keys, 1)
      burstGetMs = Math.max(burstGetMs, performance.now() - begun)
      await swarm.call('wait', 50)
    }
    return { burstSeconds, burstGetMs, failures }
  }
  return (await Promise.all([gets(), joining]))[0]
}

type Child = Awaited<ReturnType<typeof startSwarm>>

async function startSwarm(system: string) {
  const child = fork(new URL('../joins/swarm.ts', import.meta.url), [system], {
    execArgv: [...process.execArgv, '--expose-gc'],
    serialization: 'advanced'
  })
  const ended = new AbortController()
  child.once('exit', (code, signal) => ended.abort(`the process of ${system} has ended: ${code ?? signal}`))
  const answer = async () => (await once(child, 'message', { signal: ended.signal }))[0]
  await answer()
  return {
    call<Name extends keyof Swarm>(name: Name, ...args: Parameters<Swarm[Name]>) {
      child.send([name, ...args])
      return answer() as ReturnType<Swarm[Name]>
    },
    [Symbol.dispose]: () => void child.kill()
  }
}

export function show({ bareConnectionMs, networks }: JoinsResult): string {
  const rows = (Object.entries(LABELS) as [keyof Figures, string][])
    .filter(([name]) => networks.some(({ figures }) => name in figures))
    .map(([name, label]) => [label, ...networks.map(({ figures }) => figures[name])])
  const unfinished = networks
    .filter(({ size, started }) => started < size)
    .map(
      ({ system, size, started }) =>
        ` Only ${started} of ${size} nodes of ${system} started in ${FULL.limitMs / 1_000} s.`
    )
  return [
    `All nodes of a network run in one process, without data folders, and visitors in a second one. A join includes its share of the ${FULL.aftermathMs / 1_000} s after the last. Rest begins ${FULL.settleMs / 1_000} s later. hyperdht asks by unencrypted UDP, and has no connections. A connection in bare libp2p costs both ends ${count(bareConnectionMs)} ms of CPU on this machine.${unfinished.join('')}`,
    table(['', ...networks.map(({ system, size }) => `${system}, ${size}`)], rows)
  ].join('\n\n')
}
