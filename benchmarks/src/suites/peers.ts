// Compares Halley with other distributed stores: latency, throughput and memory of equally large
// networks on this machine.
//
// The systems run in alternating rounds, so that noise affects all alike. The processes of the
// other systems are suspended meanwhile, because their idle nodes together would use most of a
// core.
import { existsSync, readFileSync } from 'node:fs'
import { count, failed, figure, showMedian, sum, table } from '../figures.ts'
import type { Pace, SampleSize } from '../network/load.ts'
import { combined, type Measured, measure, Network, settle } from '../network/network.ts'
import { usageOf } from '../network/usage.ts'
import { isInstalled } from '../systems/program.ts'

export interface Peer {
  /** The system's name in worker.ts. */
  readonly name: string
  /** The guarantee of an acknowledged put. */
  readonly acknowledged: string
  /** How else the system differs from Halley, or how it is asked. */
  readonly differs: string
  readonly hasHandlers?: true
  /** A system that is always one server. */
  readonly isSingle?: true
  /** The npm package, or the program, that has to be installed. */
  readonly package?: string
  readonly program?: string
}

export const PEERS: readonly Peer[] = [
  {
    name: 'halley',
    acknowledged: 'on 2 disks',
    differs:
      'Three copies with versions. A get asks two of them. Connections are encrypted. Used as a library.',
    hasHandlers: true
  },
  {
    name: 'halley-http',
    acknowledged: 'on 2 disks',
    differs: 'The same, as `halley start`, with an HTTP client in another process.'
  },
  {
    name: 'halley-owned',
    acknowledged: 'on 2 disks',
    differs:
      'Owned keys, as a library: signed, and verified by every replica. A node checks the signature of a version once.'
  },
  {
    name: 'kad-dht',
    acknowledged: 'in memory',
    differs:
      'Up to 20 copies without versions. Each request walks the network. Same libp2p connections as Halley.',
    package: '@libp2p/kad-dht'
  },
  {
    name: 'hyperdht',
    acknowledged: 'in memory',
    differs:
      'Up to 20 copies of at most 1 KB, signed and not encrypted. Of concurrent puts one wins.',
    package: 'hyperdht'
  },
  {
    name: 'bittorrent-dht',
    acknowledged: 'in memory',
    differs:
      'Copies of at most 1 KB at the nearest nodes, signed and not encrypted. Of concurrent puts one wins.',
    package: 'bittorrent-dht'
  },
  {
    name: 'opendht',
    acknowledged: 'in memory',
    differs: 'Up to 8 copies, kept for minutes. Asked like `halley-http`.',
    program: 'dhtnode'
  },
  {
    name: 'redis',
    acknowledged: 'on 1 disk',
    differs: 'One server without copies, which trusts its clients.',
    isSingle: true,
    program: 'redis-server'
  }
]

export const HANDLERS = {
  'null handler': 'export default { onGet () { return null } }',
  greeting: `export default {
  value: 'Hello world!',
  onGet (caller) {
    local.gets = (local.gets ?? 0) + 1
    return { value: this.value, gets: local.gets }
  }
}`
} as const

const SIZES = [3]
const OBJECTS = { count: 50, valueBytes: 128 }
export const IN_FLIGHT = [1, 32] as const
const STEPS = [
  { step: 'get', kind: 'passive', gets: 1 },
  { step: 'put', kind: 'passive', gets: 0 },
  { step: 'get null handler', kind: 'null handler', gets: 1 },
  { step: 'get greeting', kind: 'greeting', gets: 1 }
] as const

/**
 * A slow machine takes fewer rounds, so that the suite ends in time. `NEXT_SIZE_MS` of it is
 * reserved for each further size of network.
 */
const MAX_MS = 22 * 60_000
const NEXT_SIZE_MS = 7 * 60_000
/** A node that takes longer for one step counts as failed. */
const CALL_MS = 120_000

interface Plan {
  readonly rounds: number
  /** Load before the first round. V8 needs many seconds of it to optimise the code of all nodes. */
  readonly warmUpSeconds: number
  /** Load before each step. */
  readonly leadInSeconds: number
  readonly seconds: number
  /** Prolongs the rounds whose p99 is shown. */
  readonly atLeast?: SampleSize
}

const FULL: Plan = {
  rounds: 3,
  warmUpSeconds: 21,
  leadInSeconds: 0.5,
  seconds: 3,
  atLeast: { requests: 500, maxSeconds: 30 }
}
const SHORT: Plan = { rounds: 1, warmUpSeconds: 0.1, leadInSeconds: 0.1, seconds: 0.3 }

/** One system in one step, such as `get greeting, 32 in flight`. */
export interface Row extends Measured {
  readonly peer: string
  readonly step: string
}

export interface PeersResult {
  readonly rounds: number
  readonly seconds: number
  readonly warmUpSeconds: number
  /** Of the npm packages that were measured, by system. */
  readonly versions: Readonly<Record<string, string>>
  readonly networks: readonly OneSize[]
}

/** The networks of all systems, with one number of nodes. */
export interface OneSize {
  readonly nodes: number
  readonly rows: readonly Row[]
  /** Megabytes of one node's processes, by system. */
  readonly residentMb: Readonly<Record<string, number>>
  /** Why a system has no rows. */
  readonly failures?: Readonly<Record<string, string>>
}

export async function bench(input = '', isShort = false): Promise<PeersResult> {
  const { sizes, peers } = chosen(input)
  const plan = isShort ? SHORT : FULL
  const there = peers.filter(isAvailable)
  const networks = []
  let rounds = plan.rounds
  const begun = performance.now()
  for (const [at, nodes] of sizes.entries()) {
    const endMs = begun + MAX_MS - NEXT_SIZE_MS * (sizes.length - 1 - at)
    await using opened = new AsyncDisposableStack()
    const entries: Entry[] = []
    for (const peer of there) {
      process.stderr.write(`${nodes} nodes: starting ${peer.name}\n`)
      const entry = opened.use(new Entry(peer))
      entries.push(entry)
      await entry.start(peer.isSingle ? 1 : nodes, plan)
    }
    for (let round = 0, tookMs = 0; round < plan.rounds; round++) {
      const roundBegun = performance.now()
      if (round > 0 && roundBegun + tookMs > endMs) {
        rounds = Math.min(rounds, round)
        break
      }
      for (const entry of entries) {
        process.stderr.write(
          `${nodes} nodes, round ${round + 1} of ${plan.rounds}: ${entry.peer.name}\n`
        )
        await entry.takeRound(round, plan)
      }
      tookMs = performance.now() - roundBegun
    }
    networks.push(resultOf(nodes, entries))
  }
  const versions = there.flatMap(({ name, package: of }) =>
    of === undefined ? [] : [[name, versionOf(of)]]
  )
  const { seconds, warmUpSeconds } = plan
  return { rounds, seconds, warmUpSeconds, versions: Object.fromEntries(versions), networks }
}

/**
 * The network of one system, and what was measured of it. Its failure is a result too, and leaves
 * the other systems to be measured.
 */
export class Entry implements AsyncDisposable {
  readonly peer: Peer
  readonly steps = new Map<string, Measured[]>()
  residentMb = Number.NaN
  failure: string | undefined
  network: Network | undefined

  constructor(peer: Peer) {
    this.peer = peer
  }

  start(nodes: number, plan = SHORT): Promise<void> {
    return this.#attempt(async () => {
      const network = await Network.start(this.peer.name, nodes, {}, undefined, CALL_MS)
      this.network = network
      if (plan !== SHORT) await settle(network)
      this.residentMb = figure(usageOf(network.pids).residentBytes / nodes / 1e6)
      for (const kind of kindsOf(this.peer)) await network.call(0, 'fill', objectsOf(kind))
      await warmUp(network, plan)
      network.pause()
    })
  }

  takeRound(round: number, plan = SHORT): Promise<void> {
    return this.#attempt(async () => {
      const network = this.network!
      await network.resume()
      await takeSteps(this.peer, network, round, plan, this.steps)
      network.pause()
    })
  }

  async #attempt(act: () => Promise<void>): Promise<void> {
    if (this.failure !== undefined) return
    try {
      await act()
    } catch (error) {
      console.error(error)
      this.failure = (error as Error).message.split('\n', 1)[0]
      this.steps.clear()
      await this[Symbol.asyncDispose]()
    }
  }

  /** A node that fails to stop spoils no figure. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { network } = this
    this.network = undefined
    await network?.[Symbol.asyncDispose]().catch(console.error)
  }
}

export function resultOf(nodes: number, entries: readonly Entry[]): OneSize {
  const failures = entries.flatMap(({ peer, failure }) =>
    failure === undefined ? [] : [[peer.name, failure]]
  )
  return {
    nodes,
    rows: entries.flatMap(({ peer, steps }) =>
      [...steps].map(([step, rounds]): Row => ({ peer: peer.name, step, ...combined(rounds) }))
    ),
    residentMb: Object.fromEntries(entries.map(({ peer, residentMb }) => [peer.name, residentMb])),
    ...(failures.length > 0 && { failures: Object.fromEntries(failures) })
  }
}

/** @param input such as `20,3,halley,redis` */
function chosen(input: string): {
  readonly sizes: readonly number[]
  readonly peers: readonly Peer[]
} {
  const words = input.split(',').flatMap((word) => word.trim().toLowerCase() || [])
  const names = words.filter((word) => PEERS.some(({ name }) => name === word))
  const sizes = words.filter((word) => !names.includes(word)).map(Number)
  if (!sizes.every((size) => Number.isInteger(size) && size > 0)) {
    const all = PEERS.map(({ name }) => name).join(', ')
    throw new RangeError(
      `${input} is not a list of numbers of nodes and of systems, such as 20,3,halley,redis (${all})`
    )
  }
  return {
    sizes: sizes.length === 0 ? SIZES : sizes,
    peers: names.length === 0 ? PEERS : PEERS.filter(({ name }) => names.includes(name))
  }
}

function isAvailable({ name, package: needed, program }: Peer): boolean {
  if (program === undefined || isInstalled(program))
    return needed === undefined || existsSync(manifestOf(needed))
  process.stderr.write(`${name} is left out: ${program} is not installed\n`)
  return false
}

/** Sends gets and puts through each node that a round will ask. */
async function warmUp(network: Network, { rounds, warmUpSeconds }: Plan): Promise<void> {
  const pace = { inFlight: Math.max(...IN_FLIGHT), seconds: warmUpSeconds / rounds }
  for (let round = 0; round < rounds; round++) {
    const seed = `warm-up-${round}`
    const load = { objects: objectsOf('passive'), gets: 0.5, fresh: seed, seed, pace }
    await measure(network, load, round % network.size)
  }
}

/**
 * Takes a network through all steps, and adds what was measured to `found`. In each round, requests
 * go through another node.
 */
async function takeSteps(
  peer: Peer,
  network: Network,
  round: number,
  { leadInSeconds, seconds, atLeast }: Plan,
  found: Map<string, Measured[]>
): Promise<void> {
  for (const { step, kind, gets } of STEPS.filter(({ kind }) => kindsOf(peer).includes(kind))) {
    const load = { objects: objectsOf(kind), gets }
    const ask = (pace: Pace, seed: string) =>
      measure(network, { ...load, fresh: `${seed}-${round}`, seed, pace }, round % network.size)
    await ask({ inFlight: Math.max(...IN_FLIGHT), seconds: leadInSeconds }, 'lead-in')
    for (const inFlight of IN_FLIGHT) {
      const name = `${step}, ${inFlight} in flight`
      const pace =
        atLeast && inFlight === IN_FLIGHT[0]
          ? { inFlight, seconds, atLeast }
          : { inFlight, seconds }
      found.set(name, [...(found.get(name) ?? []), await ask(pace, `with-${inFlight}`)])
    }
  }
}

type Kind = 'passive' | keyof typeof HANDLERS

function objectsOf(kind: Kind) {
  return {
    ...OBJECTS,
    prefix: kind.replace(' ', '-'),
    code: kind === 'passive' ? undefined : HANDLERS[kind]
  }
}

/** The kinds of object that a system can store. */
function kindsOf({ hasHandlers }: Peer): readonly Kind[] {
  return hasHandlers ? ['passive', 'null handler', 'greeting'] : ['passive']
}

export function show({ networks, rounds, seconds, warmUpSeconds, versions }: PeersResult): string {
  const [first] = networks
  const there = PEERS.filter(({ name }) => first?.rows.some(({ peer }) => peer === name))
  return [
    `This section compares Halley’s always-writable objects with other distributed hash tables, and with Redis. The networks consist of ${networks.map(({ nodes }) => nodes).join(' and of ')} nodes, the values have ${OBJECTS.valueBytes} bytes, and each put creates an object. Latencies are measured with one request at a time, and throughput with ${IN_FLIGHT[1]} in flight, through one node. Each system warms up with ${warmUpSeconds} s of plain gets and puts, and is then measured in at least ${rounds} rounds of ${seconds} s or longer. Each figure is the median of the rounds. The puts are not the same work, because only some systems wait for a disk.`,
    ...networks.flatMap((network) => [
      ...(networks.length > 1 ? [`### ${network.nodes} nodes`] : []),
      tableOf(network)
    ]),
    'The systems differ:',
    there
      .map(
        ({ name, differs }) => `- **${[name, versions[name] ?? []].flat().join(' ')}**: ${differs}`
      )
      .join('\n')
  ].join('\n\n')
}

export function tableOf({ rows, residentMb, failures }: OneSize): string {
  const linesOf = ({ name, acknowledged, hasHandlers }: Peer): string[][] => {
    if (failures?.[name] !== undefined)
      return [[`${name} (failed: ${failures[name]})`, ...Array(8).fill('–')]]
    const cell = (step: string, inFlight: number, of: 'p50Ms' | 'perSecond') => {
      const found = rowOf(rows, name, step, inFlight)
      if (found === undefined) return '–'
      const shown = showMedian(found, of)
      return sum(Object.values(found.failures)) > 0
        ? `${shown} (failed: ${failed(found.failures)})`
        : shown
    }
    const latency = (step: string) => [
      cell(step, IN_FLIGHT[0], 'p50Ms'),
      showP99(rowOf(rows, name, step, IN_FLIGHT[0]))
    ]
    const rate = (step: string) => cell(step, IN_FLIGHT[1], 'perSecond')
    const timings = [...latency('get'), ...latency('put'), rate('get'), rate('put')]
    const line = [name, ...timings, acknowledged, count(residentMb[name])]
    const active = Object.keys(HANDLERS).map((kind) => {
      const step = `get ${kind}`
      return [`${name}, ${kind}`, ...latency(step), '–', '–', rate(step), '–', '–', '–']
    })
    return hasHandlers ? [line, ...active] : [line]
  }
  const lines = PEERS.filter(({ name }) => name in residentMb).flatMap(linesOf)
  const latencies = ['get', 'put'].flatMap((step) => [`${step} p50, ms`, `${step} p99, ms`])
  return [
    table(['', ...latencies, 'gets a second', 'puts a second', 'a put is', 'MB a node'], lines),
    'Beside each p99, n is the number of requests in one round. Up to n = 100, the p99 is the slowest of them.'
  ].join('\n\n')
}

/** Such as `14 ± 4.3, n = 1,250`. */
function showP99(row: Row | undefined): string {
  return row === undefined ? '–' : `${showMedian(row, 'p99Ms')}, n = ${count(row.requests)}`
}

export function rowOf(
  rows: readonly Row[],
  peer: string,
  step: string,
  inFlight: number
): Row | undefined {
  return rows.find((row) => row.peer === peer && row.step === `${step}, ${inFlight} in flight`)
}

function versionOf(name: string): string {
  return (JSON.parse(readFileSync(manifestOf(name), 'utf8')) as { version: string }).version
}

function manifestOf(name: string): URL {
  return new URL(`../../../node_modules/${name}/package.json`, import.meta.url)
}
