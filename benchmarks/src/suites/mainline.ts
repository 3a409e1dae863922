// Measures the CPU that gateways take for queries of the Mainline DHT, beside a node of libtorrent.
// All run at once, and take turns under load, so that a busy machine slows them alike. This process
// is the client.
//
// A gateway is calm while it gets few requests, and then stores each announcement at once. A busy
// gateway defers those puts (docs/more/bittorrent-dht.md).
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { Programs } from '../../../test/support/program.ts'
import { eventually, until } from '../../../test/support/wait.ts'
import {
  figure,
  mean,
  percent,
  type Spread,
  showSpread,
  spreadOf,
  sum,
  tableOfRecords
} from '../figures.ts'
import { cpuMicrosOf } from '../network/usage.ts'
import { ALONE, ask, temporaryFolder } from '../nodes.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import {
  Client,
  dhtAnnouncements,
  peerQueries,
  portOf,
  type RequestKind
} from './bittorrent-client.ts'

/** For all gateways together. */
const IN_FLIGHT = 48
const SMALL_SWARMS = 500
/** Lookups or new swarms of each gateway in a round that is not a flood. */
const FEW = 30
/** A calm gateway gets eight requests a second, and a busy one makes ten deferred puts a second. */
const CALM_MS = 125
const DEFERRED_MS = 100
const SETTLE_MS = 35_000
/** A gateway is busy after this many gets, or announcements, in a row. */
const BURST = 250

/** A DHT node of libtorrent, which joins no network and has no effective rate limits. */
const LIBTORRENT = `
import sys, time, libtorrent as lt
session = lt.session({'listen_interfaces': '127.0.0.1:0', 'dht_bootstrap_nodes': '', 'enable_lsd': False, 'enable_upnp': False,
                      'enable_natpmp': False, 'dht_upload_rate_limit': 100000000, 'dht_block_ratelimit': 10000000})
while not session.is_dht_running(): time.sleep(0.1)
print('port', session.listen_port(), flush=True)
sys.stdin.read()
`

const ROWS = {
  calmUnknown: 'light load: lookup of an unknown swarm',
  calmNew: 'light load: new swarm',
  hot: 'busy: lookup of a hot swarm',
  unknown: 'busy: lookup of an unknown swarm',
  busyNew: 'busy: new swarm, with its deferred put',
  small: `busy: one of ${SMALL_SWARMS} small swarms, which share puts`
} as const

type Row = keyof typeof ROWS
type KindAt = (port: number) => RequestKind

interface Round {
  /** Microseconds of CPU of all nodes. */
  readonly cpuUs: number
  /** Share of the queries that were refused or lost. */
  readonly failedShare: number
}

export interface MainlineResult {
  readonly rounds: number
  /** By row, and then by system. The first system is libtorrent. */
  readonly costs: Record<Row, Record<string, Spread & Pick<Round, 'failedShare'>>>
}

interface System {
  readonly name: string
  readonly pids: readonly number[]
  readonly nodes: readonly {
    readonly port: number
    readonly client: Client
    readonly http?: string
  }[]
}

export async function bench(_input?: string, isShort = false): Promise<MainlineResult> {
  const rounds = isShort ? 1 : 3
  await using stack = new AsyncDisposableStack()
  const systems = await startSystems(stack)
  const costs: Partial<MainlineResult['costs']> = {}
  const measure = async (row: Row, round: () => Promise<Round[]>) => {
    const all: Round[][] = []
    while (all.length < rounds) all.push(await round())
    const costOf = (own: Round[]) => ({
      ...spreadOf(own.map(({ cpuUs }) => cpuUs)),
      failedShare: figure(mean(own.map(({ failedShare }) => failedShare)))
    })
    costs[row] = Object.fromEntries(
      systems.map(({ name }, at) => [name, costOf(all.map((one) => one[at]!))])
    )
  }
  const floods = async (kindAt: KindAt, queries = 1) => {
    const all: Round[] = []
    for (const system of systems) all.push(await flood(system, kindAt, queries))
    return all
  }
  const measureFloods = async (row: Row, kindAt: KindAt, queries = 1) => {
    await floods(kindAt)
    await measure(row, () => floods(kindAt, queries))
  }
  const hot = { hashes: [randomBytes(20)], peers: 400 }
  const small = { hashes: Array.from({ length: SMALL_SWARMS }, () => randomBytes(20)), peers: 10 }
  const joinHot: KindAt = (port) => dhtAnnouncements(port, hot)
  // The first puts are not deferred, and have their code compiled.
  await Promise.all(systems.map((system) => inTurn(system, dhtAnnouncements, isShort ? 2 : 300, 0)))
  await floods(joinHot)
  await measureFloods('hot', (port) => peerQueries(port, hot))
  await measureFloods('unknown', peerQueries)

  // After the floods, deferred puts and garbage collection would count as the cost at rest, and
  // make those of calm requests negative.
  if (!isShort) await setTimeout(SETTLE_MS)
  const idle = await Promise.all(systems.map(idleShareOf))
  const together = (
    act: (system: System) => Promise<number>,
    isDone?: (at: number) => Promise<boolean>
  ) =>
    Promise.all(
      systems.map((system, at) =>
        beyondIdle(system, idle[at]!, act, async () => isDone?.(at) ?? true)
      )
    )
  await measure('calmUnknown', () =>
    together((system) => inTurn(system, peerQueries, FEW, CALM_MS))
  )
  await measure('calmNew', () =>
    together((system) => inTurn(system, dhtAnnouncements, 2 * FEW, CALM_MS / 2))
  )
  await measure('busyNew', async () => {
    await Promise.all(systems.map((system) => makeBusy(system, joinHot)))
    const before = await Promise.all(systems.map(putsOf))
    return together(announceAndWait, async (at) => {
      const system = systems[at]!
      return (await putsOf(system)) - before[at]! >= FEW * urlsOf(system).length
    })
  })
  // This comes last, because its deferred puts continue for a minute.
  await measureFloods('small', (port) => dhtAnnouncements(port, small), 2)
  return { rounds, costs: costs as MainlineResult['costs'] }
}

async function startSystems(stack: AsyncDisposableStack): Promise<System[]> {
  const nodeAt = async (port: number) => ({ port, client: stack.use(await Client.open()) })
  const rival = stack.use(new Programs()).start('/usr/bin/python3', ['-c', LIBTORRENT])
  const port = Number((await rival.says('port')).split(' ')[1])
  const systems: System[] = [
    { name: 'libtorrent', pids: [rival.child.pid as number], nodes: [await nodeAt(port)] }
  ]
  for (const [name, size] of [
    ['one gateway', 1],
    ['three gateways', 3]
  ] as const) {
    const flags = [
      '--bittorrent',
      '127.0.0.1:0',
      '--announce-rate-all',
      '1000000',
      ...(size === 1 ? ALONE : [])
    ]
    const all: HalleyProgram[] = []
    while (all.length < size) {
      const { path } = stack.use(await temporaryFolder())
      all.push(stack.use(await startHalley(path, all[0]?.addresses ?? [], flags)))
    }
    for (const { http } of all) await eventually(() => ask(`${http}/v1/tracker`))
    const nodes = all.map(async ({ bittorrent, http }) => ({
      ...(await nodeAt(portOf(bittorrent?.mainline[0]))),
      http
    }))
    systems.push({ name, pids: all.map(({ pid }) => pid), nodes: await Promise.all(nodes) })
  }
  return systems
}

/**
 * Floods all nodes of a system for a round, and returns the cost of one request.
 * @param queries how many answers count as one request
 */
function flood({ pids, nodes }: System, kindAt: KindAt, queries: number): Promise<Round> {
  // On a busy machine, a new gateway may answer nothing for a whole round.
  return until(async () => {
    const before = cpuMicrosOf(pids)
    const all = await Promise.all(
      nodes.map(({ client, port }) =>
        client.flood(kindAt(port), IN_FLIGHT / nodes.length, 1.5, true)
      )
    )
    const answers = sum(all.map(({ latencies }) => latencies.length))
    const failed = sum(all.flatMap(({ lost, faults }) => [lost, ...Object.values(faults)]))
    const cpuUs = ((cpuMicrosOf(pids) - before) * queries) / answers
    return answers > 0 && { cpuUs, failedShare: failed / (answers + failed) }
  }, 'the node to answer')
}

/** Sends each node `count` queries, one after the other. Returns the share that failed. */
async function inTurn(
  { nodes }: System,
  kindAt: KindAt,
  count: number,
  pauseMs: number
): Promise<number> {
  return mean(
    await Promise.all(
      nodes.map(({ client, port }) => client.askInTurn(kindAt(port), count, pauseMs))
    )
  )
}

/**
 * The share of a core that the system takes without requests, once its deferred puts have ended.
 */
async function idleShareOf({ pids }: System): Promise<number> {
  await setTimeout(2_000)
  const [before, begun] = [cpuMicrosOf(pids), performance.now()]
  await setTimeout(6_000)
  return (cpuMicrosOf(pids) - before) / (1_000 * (performance.now() - begun))
}

/**
 * The CPU time of each of the `FEW` requests that `act` sends to every node, without the idle
 * share. The measurement lasts until `isDone` returns true, and leaves out the cost of that last
 * call.
 */
async function beyondIdle(
  system: System,
  idleShare: number,
  act: (system: System) => Promise<number>,
  isDone: () => Promise<boolean>
): Promise<Round> {
  const { pids, nodes } = system
  const [before, begun] = [cpuMicrosOf(pids), performance.now()]
  const failedShare = await act(system)
  return until(async () => {
    const cpuUs = cpuMicrosOf(pids) - before - idleShare * 1_000 * (performance.now() - begun)
    return (await isDone())
      ? { cpuUs: cpuUs / (FEW * nodes.length), failedShare }
      : setTimeout(2_000, undefined)
  }, 'the deferred puts')
}

/**
 * Makes a gateway busy, by using up the gets and puts that it makes without delay. The
 * announcements all go to one swarm, so only one put is left deferred.
 */
async function makeBusy(system: System, joinHot: KindAt): Promise<void> {
  for (const kindAt of [peerQueries, joinHot])
    await Promise.all(
      system.nodes.map(({ client, port }) => client.flood(kindAt(port), BURST, 0.5, true))
    )
}

async function announceAndWait(system: System): Promise<number> {
  const failedShare = await inTurn(system, dhtAnnouncements, 2 * FEW, 0)
  if (urlsOf(system).length > 0) await setTimeout(1.5 * FEW * DEFERRED_MS)
  return failedShare
}

function urlsOf({ nodes }: System): string[] {
  return nodes.flatMap(({ http }) => http ?? [])
}

async function putsOf(system: System): Promise<number> {
  const texts = await Promise.all(
    urlsOf(system).map(async (url) => (await fetch(`${url}/metrics`)).text())
  )
  return sum(
    texts.map((text) => Number(/^halley_bittorrent_swarm_puts_total (\d+)/m.exec(text)?.[1]))
  )
}

export function show({ rounds, costs }: MainlineResult): string {
  const rows = (Object.keys(ROWS) as Row[]).map((row) => {
    const cells = Object.entries(costs[row]).map(([name, cost]) => {
      const failures = cost.failedShare > 0 ? `, ${percent(cost.failedShare)} failed` : ''
      return [name, showSpread(cost, costs[row].libtorrent!) + failures]
    })
    return { '': ROWS[row], ...Object.fromEntries(cells) }
  })
  return [
    `Microseconds of CPU of all nodes: the median of ${rounds} rounds ± half their range, and in brackets the multiple of libtorrent's. A lookup is one \`get_peers\`, and the other rows add an \`announce_peer\`. A lightly loaded gateway gets eight requests a second, and a [busy](../../docs/more/bittorrent-dht.md#a-busy-gateway) one ${IN_FLIGHT} at once, or a burst of ${FEW} new swarms. For light loads and new swarms, the CPU of an idle node is subtracted.`,
    tableOfRecords(rows)
  ].join('\n\n')
}
