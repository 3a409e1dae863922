// Measures the CPU that gateways take for queries of the Mainline DHT, beside a node of libtorrent. This process is the client.
import { randomBytes } from 'node:crypto'
import { tmpdir } from 'node:os'
import { Programs } from '../../../test/support/program.ts'
import { eventually, until } from '../../../test/support/wait.ts'
import { count, figure, percent, sum, tableOfRecords } from '../figures.ts'
import { watch } from '../network/usage.ts'
import { ALONE, ask, temporaryFolder } from '../nodes.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import { Client, dhtAnnouncements, peerQueries, portOf, type RequestKind } from './bittorrent-client.ts'

/** For all gateways together. */
const IN_FLIGHT = 48
const SMALL_SWARMS = 500
/** Answers of each node before a measurement, so that its code is compiled and the swarms have their peers. */
const WARM_UP = 10_000

/** It joins nobody, and its rate limits are lifted. */
const LIBTORRENT = `
import sys, time, libtorrent as lt
session = lt.session({'listen_interfaces': '127.0.0.1:0', 'dht_bootstrap_nodes': '', 'enable_lsd': False, 'enable_upnp': False,
                      'enable_natpmp': False, 'dht_upload_rate_limit': 100000000, 'dht_block_ratelimit': 10000000})
while not session.is_dht_running(): time.sleep(0.1)
print('port', session.listen_port(), flush=True)
sys.stdin.read()
`

const ROWS = {
  hot: '`get_peers`, hot swarm',
  unknown: '`get_peers`, unknown hash',
  small: '`get_peers` and `announce_peer`, small swarm'
} as const

interface Cost {
  /** Microseconds of CPU of all nodes. */
  readonly cpuUs: number
  /** Share of the queries that were refused or lost. */
  readonly failedShare: number
}

type Costs = Record<keyof typeof ROWS, Cost>

export interface MainlineResult {
  readonly seconds: number
  readonly libtorrent: Costs
  readonly halley: Readonly<Record<string, Costs>>
}

export async function bench(_input?: string, isShort = false): Promise<MainlineResult> {
  const seconds = isShort ? 1 : 3
  await using programs = new Programs()
  const rival = programs.start('/usr/bin/python3', ['-c', LIBTORRENT])
  const port = Number((await rival.says('port')).split(' ')[1])
  const libtorrent = await measure([port], [rival.child.pid as number], seconds)
  const halley: Record<string, Costs> = {}
  for (const size of [1, 3]) {
    await using stack = new AsyncDisposableStack()
    const nodes: HalleyProgram[] = []
    while (nodes.length < size) {
      const { path } = stack.use(await temporaryFolder(tmpdir()))
      const options = [
        '--bittorrent',
        '127.0.0.1:0',
        '--announce-rate-all',
        '1000000',
        ...(size === 1 ? ALONE : [])
      ]
      nodes.push(stack.use(await startHalley(path, nodes[0]?.addresses ?? [], options)))
    }
    const ports = nodes.map(({ bittorrent }) => portOf(bittorrent?.mainline[0]))
    for (const { http } of nodes) await eventually(() => ask(`${http}/v1/tracker`))
    halley[size === 1 ? 'one gateway' : 'three gateways'] = await measure(
      ports,
      nodes.map(({ pid }) => pid),
      seconds
    )
  }
  return { seconds, libtorrent, halley }
}

async function measure(ports: readonly number[], pids: readonly number[], seconds: number): Promise<Costs> {
  using stack = new DisposableStack()
  const clients = await Promise.all(ports.map(async () => stack.use(await Client.open())))
  const flood = async (kindAt: (port: number) => RequestKind) => {
    const all = await Promise.all(
      clients.map((client, at) => client.flood(kindAt(ports[at]!), IN_FLIGHT / ports.length, seconds))
    )
    const failed = sum(all.flatMap(({ lost, faults }) => [lost, ...Object.values(faults)]))
    return { answers: sum(all.map(({ latencies }) => latencies.length)), failed }
  }
  // On a busy machine, a new gateway may answer nothing for a whole round.
  const round = (kindAt: (port: number) => RequestKind) =>
    until(async () => {
      const { result, cpuSeconds } = await watch(pids, () => flood(kindAt))
      return result.answers > 0 && { ...result, cpuSeconds }
    }, 'the node to answer')
  const warmUp = async (kindAt: (port: number) => RequestKind, answers: number) => {
    while (answers > 0) answers -= (await round(kindAt)).answers
  }
  const costOf = async (kindAt: (port: number) => RequestKind, queries = 1): Promise<Cost> => {
    await warmUp(kindAt, WARM_UP * ports.length)
    const { answers, failed, cpuSeconds } = await round(kindAt)
    return {
      cpuUs: figure((1e6 * cpuSeconds * queries) / answers),
      failedShare: figure(failed / (answers + failed))
    }
  }
  const hot = { hashes: [randomBytes(20)], peers: 400 }
  const small = { hashes: Array.from({ length: SMALL_SWARMS }, () => randomBytes(20)), peers: 10 }
  await warmUp((port) => dhtAnnouncements(port, hot), 2 * hot.peers)
  return {
    hot: await costOf((port) => peerQueries(port, hot)),
    unknown: await costOf((port) => peerQueries(port)),
    small: await costOf((port) => dhtAnnouncements(port, small), 2)
  }
}

export function show({ seconds, libtorrent, halley }: MainlineResult): string {
  const rows = (Object.keys(ROWS) as (keyof Costs)[]).map((row) => {
    const cellOf = ({ cpuUs, failedShare }: Cost) =>
      `${count(cpuUs)} (${(cpuUs / libtorrent[row].cpuUs).toFixed(1)})${failedShare > 0 ? `, ${percent(failedShare)} failed` : ''}`
    const cells = Object.entries({ libtorrent, ...halley }).map(([name, costs]) => [name, cellOf(costs[row])])
    return { '': ROWS[row], ...Object.fromEntries(cells) }
  })
  return [
    `Microseconds of CPU of all nodes, and in brackets the multiple of libtorrent's, over ${seconds} s with ${IN_FLIGHT} queries in flight. The gateways are [busy](../more/bittorrent-dht.md#a-busy-gateway), so announcements are logged to disk, and those of each of the ${SMALL_SWARMS} small swarms share puts.`,
    tableOfRecords(rows)
  ].join('\n\n')
}
