// Measures announcements by UDP at a BitTorrent gateway, beside opentracker if that is installed,
// and `get_peers` of the Mainline DHT. All trackers run at once and take turns, so that a busy
// machine slows them alike. This process is the client.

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
import { ask } from '../nodes.ts'
import { Client, peerQueries, portOf, type Swarms } from './bittorrent-client.ts'
import {
  IN_FLIGHT,
  joinAll,
  OPENTRACKER,
  startTrackers,
  swarmsOf,
  type Trial,
  WANTED_PEERS
} from './bittorrent-trackers.ts'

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
  readonly memory: {
    readonly peers: number
    readonly residentMb: number
    readonly anonymousMb: number
  }
}

export async function bench(_input?: string, isShort = false): Promise<BittorrentResult> {
  const [rounds, seconds, many] = isShort ? [1, 1, 1_000] : [3, 4, 100_000]
  const [few, small] = [swarmsOf(4, 400), swarmsOf(many, 10)]
  await using stack = new AsyncDisposableStack()
  const client = stack.use(await Client.open())
  const { durable, contenders } = await startTrackers(stack, [few, small])

  const measure = async (what: string, all: readonly Trial[]): Promise<BittorrentCase[]> => {
    const measured = all.map((): Round[] => [])
    for (let round = 0; round < rounds; round++)
      for (const [at, contender] of all.entries())
        measured[at]!.push(await runRound(client, contender, seconds))
    return all.map(({ system }, at) => summary(what, system, measured[at]!))
  }
  const announce = async (swarms: Swarms) => {
    const all = []
    // The joins also warm the trackers up.
    for (const contender of contenders) all.push(await joinAll(client, contender, swarms, seconds))
    return measure(`${count(swarms.hashes.length)} swarms of ${swarms.peers}`, all)
  }
  const cases = [...(await announce(few)), ...(await announce(small))]
  const api = `${durable.gateway.http}/v1/tracker`
  const { seeds, leechers } = await ask<{ seeds: number; leechers: number }>(api)
  const memory = { peers: seeds + leechers, ...memoryOf([durable.gateway.pid]) }
  await ask(`${api}/settings`, 'POST', { joinDht: true })
  const kind = peerQueries(portOf(durable.gateway.bittorrent?.mainline[0]), few)
  await client.flood(kind, 100, 1)
  cases.push(
    ...(await measure('`get_peers`, joined', [{ ...durable, kind, inFlight: IN_FLIGHT.queries }]))
  )
  return { rounds, seconds, cases, memory }
}

type Round = Awaited<ReturnType<typeof runRound>>

async function runRound(client: Client, { kind, inFlight, pids }: Trial, seconds: number) {
  const cpu = () => [pids.slice(0, 1), pids.slice(1)].map((some) => usageOf(some).cpuSeconds)
  const before = cpu()
  const answered = await client.flood(kind, inFlight, seconds)
  const { length } = answered.latencies
  const [gateway = 0, others = 0] = cpu().map((after, at) => (1e6 * (after - before[at]!)) / length)
  return {
    ...answered,
    perSecond: length / answered.seconds,
    failures: answered.faults,
    gateway,
    others
  }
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
