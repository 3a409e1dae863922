// Measures announcements by UDP at a BitTorrent gateway, beside opentracker if that is installed, and `get_peers` of the Mainline DHT. All
// trackers run at once and take turns, so that a busy machine slows them alike. This process is the client.

import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { chmod, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { freePort, Programs } from '../../../test/support/program.ts'
import { until } from '../../../test/support/wait.ts'
import {
  count,
  failed,
  figure,
  type Medians,
  median,
  mediansOf,
  percent,
  ratio,
  showMedian,
  sum,
  tableOfRecords
} from '../figures.ts'
import { failuresOf } from '../network/network.ts'
import { memoryOf, usageOf } from '../network/usage.ts'
import { ALONE, ask, temporaryFolder } from '../nodes.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import { isInstalled } from '../systems/program.ts'
import {
  announcements,
  Client,
  connections,
  peerQueries,
  portOf,
  type RequestKind,
  type Swarms
} from './bittorrent-client.ts'

/** The time for all nodes to find each other. */
const SETTLE_MS = 4_000
const WANTED_PEERS = 50
/** An answer waits for its batch, so Halley needs many requests in flight. More would overflow the socket buffers of the others. */
const IN_FLIGHT = { halley: 3_000, queries: 1_000, others: 128 }
const GATEWAY = ['--tracker', '127.0.0.1:0', '--bittorrent', '127.0.0.1:0', '--announce-rate-all', '1000000']
const OPENTRACKER = 'opentracker'
const DURABLE = 'Halley, on 2 of 3 disks'

export interface BittorrentCase extends Medians<'perSecond' | 'p50Ms'> {
  readonly what: string
  readonly system: string
  /** Share of the requests that were not answered in time. */
  readonly lostShare: number
  readonly faults: Readonly<Record<string, number>>
  /** Microseconds of CPU for each answer: of the tracker's process, and of the other nodes. */
  readonly cpuUs: Medians<'gateway' | 'others'>
}

export interface BittorrentResult {
  readonly rounds: number
  readonly seconds: number
  readonly cases: readonly BittorrentCase[]
  /** Of the durable gateway, after the last announcement. */
  readonly memory: { readonly peers: number; readonly residentMb: number; readonly anonymousMb: number }
}

interface Contender {
  readonly system: string
  readonly port: number
  /** The tracker's process first. */
  readonly pids: readonly number[]
  readonly inFlight: number
}

type Trial = Contender & { readonly kind: RequestKind }

export async function bench(_input?: string, isShort = false): Promise<BittorrentResult> {
  const [rounds, seconds, many] = isShort ? [1, 1, 1_000] : [3, 4, 100_000]
  const swarmsOf = (length: number, peers: number): Swarms => ({
    hashes: Array.from({ length }, () => randomBytes(20)),
    peers
  })
  const [few, small] = [swarmsOf(4, 400), swarmsOf(many, 10)]
  await using stack = new AsyncDisposableStack()
  const client = stack.use(await Client.open())
  const folderIn = async (parent: string) => stack.use(await temporaryFolder(parent)).path
  const startNetwork = async (system: string, parent: string, size: number, quorum: readonly string[]) => {
    const nodes: HalleyProgram[] = []
    while (nodes.length < size) {
      const options = [...quorum, ...(nodes.length === 0 ? GATEWAY : [])]
      nodes.push(stack.use(await startHalley(await folderIn(parent), nodes[0]?.addresses ?? [], options)))
    }
    const gateway = nodes[0] as HalleyProgram
    const [port, pids] = [portOf(gateway.bittorrent?.tracker), nodes.map(({ pid }) => pid)]
    return { system, gateway, port, pids, inFlight: IN_FLIGHT.halley }
  }
  const durable = await startNetwork(DURABLE, tmpdir(), 3, [])
  const contenders: Contender[] = [durable]
  if (existsSync('/dev/shm'))
    contenders.push(await startNetwork('Halley, 1 node without a disk', '/dev/shm', 1, ALONE))
  const folder = await folderIn(tmpdir())
  const programs = stack.use(new Programs())
  contenders.push(await startEcho(programs))
  if (isInstalled(OPENTRACKER)) contenders.push(await startOpentracker(programs, folder, [few, small]))
  await setTimeout(SETTLE_MS)

  const measure = async (what: string, all: readonly Trial[]): Promise<BittorrentCase[]> => {
    const measured = all.map((): Round[] => [])
    for (let round = 0; round < rounds; round++)
      for (const [at, contender] of all.entries())
        measured[at]!.push(await runRound(client, contender, seconds))
    return all.map(({ system }, at) => summary(what, system, measured[at]!))
  }
  const announce = async (swarms: Swarms) => {
    const all = []
    for (const contender of contenders) {
      const ids = (await client.askAll(connections(contender.port))).map((answer) => answer.subarray(8, 16))
      const kind = announcements(contender.port, ids, swarms, WANTED_PEERS)
      await joinAll(client, { ...contender, kind }, swarms, seconds)
      all.push({ ...contender, kind })
    }
    return measure(`${count(swarms.hashes.length)} swarms of ${swarms.peers}`, all)
  }
  const cases = [...(await announce(few)), ...(await announce(small))]
  const api = `${durable.gateway.http}/v1/tracker`
  const { seeds, leechers } = await ask<{ seeds: number; leechers: number }>(api)
  const memory = { peers: seeds + leechers, ...memoryOf([durable.gateway.pid]) }
  await ask(`${api}/settings`, 'POST', { joinDht: true })
  const kind = peerQueries(portOf(durable.gateway.bittorrent?.mainline[0]), few)
  await client.flood(kind, 100, 1)
  cases.push(...(await measure('`get_peers`, joined', [{ ...durable, kind, inFlight: IN_FLIGHT.queries }])))
  return { rounds, seconds, cases, memory }
}

/** What Node.js takes to receive a packet and send an answer of the same size as a tracker's, without any work in between. */
async function startEcho(programs: Programs): Promise<Contender> {
  const source = `
    const socket = require('node:dgram').createSocket({ type: 'udp4', lookup: (at, _, done) => done(null, at, 4) })
    socket.on('message', (request, { address, port }) => {
      const answer = Buffer.allocUnsafe(${20 + 6 * WANTED_PEERS})
      request.copy(answer, 0, 8, 16)
      socket.send(answer, port, address)
    })
    socket.bind(0, '127.0.0.1', () => console.log('port', socket.address().port))`
  const program = programs.start(process.execPath, ['--input-type=commonjs', '--eval', source], {
    stderr: 'inherit'
  })
  const port = Number(/\d+$/.exec(await program.says('port'))?.[0])
  return {
    system: 'Node.js, only an echo',
    port,
    pids: [program.child.pid as number],
    inFlight: IN_FLIGHT.others
  }
}

/** Debian's build serves only the torrents of its list. */
async function startOpentracker(
  programs: Programs,
  folder: string,
  all: readonly Swarms[]
): Promise<Contender> {
  await chmod(folder, 0o755)
  const lines = all.flatMap(({ hashes }) => hashes.map((hash) => `${hash.toString('hex')}\n`))
  await writeFile(join(folder, 'list'), lines.join(''))
  const port = await freePort()
  const place = ['-i', '127.0.0.1', '-p', `${port}`, '-P', `${port}`]
  const words = [...place, '-d', folder, '-u', 'nobody', '-w', 'list']
  const program = programs.start(OPENTRACKER, words, { stderr: 'inherit' })
  return { system: OPENTRACKER, port, pids: [program.child.pid as number], inFlight: IN_FLIGHT.others }
}

/** All peers join before the measurement, which also warms up. On a busy machine, a new gateway may answer nothing for a whole round. */
async function joinAll(client: Client, { system, kind, inFlight }: Trial, swarms: Swarms, seconds: number) {
  let refused = ''
  const announce = async (): Promise<number> => {
    const { latencies, faults } = await client.flood(kind, inFlight, seconds)
    refused = failed(faults)
    return latencies.length
  }
  for (let joined = 0; joined < swarms.hashes.length * swarms.peers; )
    joined += await until(announce, () => `${system} to take announcements; refused: ${refused}`)
}

type Round = Awaited<ReturnType<typeof runRound>>

async function runRound(client: Client, { kind, inFlight, pids }: Trial, seconds: number) {
  const cpu = () => [pids.slice(0, 1), pids.slice(1)].map((some) => usageOf(some).cpuSeconds)
  const before = cpu()
  const answered = await client.flood(kind, inFlight, seconds)
  const { length } = answered.latencies
  const [gateway = 0, others = 0] = cpu().map((after, at) => (1e6 * (after - before[at]!)) / length)
  return { ...answered, perSecond: length / answered.seconds, failures: answered.faults, gateway, others }
}

function summary(what: string, system: string, rounds: readonly Round[]): BittorrentCase {
  const answered = sum(rounds.map((round) => round.latencies.length))
  const lost = sum(rounds.map((round) => round.lost))
  return {
    what,
    system,
    ...mediansOf(
      rounds.map((round) => ({ ...round, p50Ms: median(round.latencies) })),
      'perSecond',
      'p50Ms'
    ),
    lostShare: figure(lost / (answered + lost)),
    faults: failuresOf(rounds),
    cpuUs: mediansOf(rounds, 'gateway', 'others')
  }
}

export function show({ rounds, seconds, cases, memory }: BittorrentResult): string {
  const ratioOf = ({ what, cpuUs }: BittorrentCase) => {
    const rival = cases.find((one) => one.what === what && one.system === OPENTRACKER)
    return rival === undefined ? '' : ratio(rival.cpuUs.gateway, cpuUs.gateway)
  }
  return [
    `The gateway answers announcements by UDP that ask for ${WANTED_PEERS} peers, and \`get_peers\` of the Mainline DHT. Each figure is the median of ${rounds} rounds of ${seconds} s. Halley answers in batches, so it gets ${count(IN_FLIGHT.halley)} announcements or ${count(IN_FLIGHT.queries)} queries in flight, and its p50 is mostly time in that queue. The others get up to ${IN_FLIGHT.others}. The client shares the cores and limits the rates, so the ratio compares answers per second of the tracker's CPU. opentracker keeps its peers only in memory. The echo is a program that answers each packet without reading it, which is the least that any tracker can cost in Node.js.`,
    tableOfRecords(
      cases.map((one) => ({
        '': one.what,
        tracker: one.system,
        'a second': showMedian(one, 'perSecond'),
        'p50 ms': showMedian(one, 'p50Ms'),
        lost: percent(one.lostShare),
        refused: failed(one.faults),
        'CPU µs': showMedian(one.cpuUs, 'gateway'),
        'other nodes µs': showMedian(one.cpuUs, 'others'),
        'ratio to opentracker': ratioOf(one)
      }))
    ),
    `With ${count(memory.peers)} peers the gateway had ${count(memory.anonymousMb)} MB, or ${count(memory.residentMb)} MB with the mapped files of its program and database.`
  ].join('\n\n')
}
