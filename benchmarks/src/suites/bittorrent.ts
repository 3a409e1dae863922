// Measures how many requests one BitTorrent gateway answers: announcements to its UDP tracker, which are durable before the answer, and
// `get_peers` of the Mainline DHT. Three nodes run as programs, and one of them is the gateway. This process is the client.
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { count, failed, figure, median, percent, quantile, sum, table } from '../figures.ts'
import { failuresOf } from '../network/network.ts'
import { usageOf } from '../network/usage.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import { announcements, Client, connections, peerQueries, type RequestKind } from './bittorrent-client.ts'

const NODES = 3
const SWARMS = 4
const PEERS = 400
/** The time for all nodes to find each other. */
const SETTLE_MS = 4_000

export interface BittorrentCase {
  readonly what: string
  readonly inFlight: number
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  /** Share of the requests that were not answered in time. */
  readonly lostShare: number
  readonly faults: Readonly<Record<string, number>>
  /** Microseconds of the gateway's CPU for each answer. */
  readonly cpuUs: { readonly gateway: number }
}

export interface BittorrentResult {
  readonly rounds: number
  readonly seconds: number
  readonly cases: readonly BittorrentCase[]
  /** Of the gateway, at the end. */
  readonly residentMb: number
}

export async function bench(_input?: string, isShort = false): Promise<BittorrentResult> {
  const [rounds, seconds, inFlight] = isShort ? [1, 2, 100] : [5, 6, 1_000]
  const folder = await mkdtemp(join(tmpdir(), 'halley-bench-bittorrent-'))
  const nodes: HalleyProgram[] = []
  const client = await Client.open()
  try {
    for (let at = 0; at < NODES; at++) {
      const options = at < NODES - 1 ? [] : ['--tracker', '127.0.0.1:0', '--bittorrent', '127.0.0.1:0']
      nodes.push(await startHalley(join(folder, String(at)), nodes[0]?.addresses ?? [], options))
    }
    await setTimeout(SETTLE_MS)
    const { pid, bittorrent } = nodes.at(-1)!
    const portOf = (address = ''): number => Number(address.split(':').at(-1))
    const port = portOf(bittorrent?.tracker)
    const swarms = { hashes: Array.from({ length: SWARMS }, () => randomBytes(20)), peers: PEERS }
    const announce = (wanted: number) => async (): Promise<RequestKind> => {
      const answers = await client.askAll(connections(port))
      return announcements(
        port,
        answers.map((answer) => answer.subarray(8, 16)),
        swarms,
        wanted
      )
    }
    const measure = async (
      what: string,
      kind: () => Promise<RequestKind>,
      inFlight: number
    ): Promise<BittorrentCase> => {
      const all = []
      // The first round warms up.
      for (let round = 0; round <= rounds; round++) {
        const asked = await kind()
        const before = usageOf([pid]).cpuSeconds
        const answered = await client.flood(asked, inFlight, seconds)
        all.push({ ...answered, failures: answered.faults, cpuSeconds: usageOf([pid]).cpuSeconds - before })
      }
      const measured = all.slice(1)
      const latencies = measured.flatMap((round) => round.latencies)
      const lost = sum(measured.map((round) => round.lost))
      return {
        what,
        inFlight,
        perSecond: figure(median(measured.map((round) => round.latencies.length / round.seconds))),
        p50Ms: figure(quantile(latencies, 0.5)),
        p99Ms: figure(quantile(latencies, 0.99)),
        lostShare: figure(lost / (latencies.length + lost)),
        faults: failuresOf(measured),
        cpuUs: {
          gateway: figure(median(measured.map((round) => (1e6 * round.cpuSeconds) / round.latencies.length)))
        }
      }
    }
    const cases = [
      await measure('announce', announce(0), 4 * inFlight),
      await measure('announce, 50 peers', announce(50), 4 * inFlight),
      await measure('get_peers', async () => peerQueries(portOf(bittorrent?.mainline[0]), swarms), inFlight)
    ]
    return { rounds, seconds, cases, residentMb: figure(usageOf([pid]).residentBytes / 1e6) }
  } finally {
    client.close()
    await Promise.all(nodes.map((node) => node.stop()))
    await rm(folder, { recursive: true, force: true })
  }
}

export function show({ rounds, seconds, cases, residentMb }: BittorrentResult): string {
  return [
    `What one gateway of a network of ${NODES} nodes answers, for ${SWARMS} swarms of ${PEERS} peers. UDP announcements are answered once they are on two disks; \`get_peers\` uses the Mainline DHT. ${rounds} rounds of ${seconds} s; the gateway had ${count(residentMb)} MB at the end.`,
    table(
      ['', 'in flight', 'a second', 'p50 ms', 'p99 ms', 'lost', 'refused', 'CPU µs'],
      cases.map(({ what, inFlight, perSecond, p50Ms, p99Ms, lostShare, faults, cpuUs }) => [
        what,
        inFlight,
        perSecond,
        p50Ms,
        p99Ms,
        percent(lostShare),
        failed(faults),
        cpuUs.gateway
      ])
    )
  ].join('\n\n')
}
