// Finds the peak rate of BitTorrent gateways, offers them twice as much, and checks that they are
// well afterwards. This process is the client.
import { writeFile } from 'node:fs/promises'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { Program } from '../../../test/support/program.ts'
import { eventually, until } from '../../../test/support/wait.ts'
import { count, figure, percent, tableOfRecords } from '../figures.ts'
import { ALONE, ask, temporaryFolder } from '../nodes.ts'
import { divide, ownAffinity, pin } from '../storm/cores.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import { portOf } from './bittorrent-client.ts'
import { type Clients, dhtClients, httpClients, type Outcome, udpClients } from './swarm-clients.ts'

const FLAGS = [
  '--bittorrent',
  '127.0.0.1:0',
  '--tracker',
  '127.0.0.1:0',
  '--announce-rate-all',
  '1000000'
]
/**
 * A tracker object. It adds a peer, so that a lookup which it has served can be told from a refused
 * one.
 */
const POLICY = `export default { perClient: { sample: 30 }, onGet: ({ payload }) => [...payload.peers, { ip: '127.0.0.1', port: 2 }] }`
const CHOICES = {
  size: ['one', 'three'],
  policy: ['plain', 'policy'],
  way: ['udp', 'http', 'dht']
} as const
const PHASES_MS = {
  full: { warmUp: 7_000, peak: 3_000, overload: 10_000 },
  short: { warmUp: 1_000, peak: 1_000, overload: 4_000 }
}
const PROMPT_MS = 2_000
const RECOVERY_MS = 3_000
/**
 * The peak is measured with two pools of clients, and the higher rate counts. These are their sizes
 * for each gateway. The plain UDP tracker answers in batches, and so needs more clients.
 */
const POOLS = { batched: [1_000, 2_000], other: [100, 300] } as const
/** How long a refused client of a pool waits, so that refusals do not lower the peak. */
const RETRY_MS = 200
/**
 * A new gateway discards its compiled code in its first quiet second after the third. That has to
 * happen before the warm-up.
 */
const SETTLE_MS = 5_000
/**
 * Clients that start in one round of this process's event loop, which reads 32 packets of a socket.
 * More would overflow its own buffer.
 */
const STARTS_IN_A_ROW = 16

type Join = Clients['join']

interface Row extends Awaited<ReturnType<typeof overload>> {
  readonly name: string
  /** Clients a second, before and after the overload. */
  readonly peaks: readonly [number, number]
  /** Of the clients that came RECOVERY_MS after the load. Null if one was not served promptly. */
  readonly slowestAfterMs: number | null
}

export async function bench(input = '', isShort = false): Promise<Row[]> {
  const words: string[] = input.toLowerCase().match(/[^,\s]+/g) ?? []
  const known: string[] = Object.values(CHOICES).flat()
  if (words.some((word) => !known.includes(word)))
    throw new RangeError(`Choose among ${known.join(', ')}.`)
  const chosen = (all: readonly string[]) => {
    const named = all.filter((one) => words.includes(one))
    return named.length > 0 ? named : all
  }
  const rows: Row[] = []
  for (const size of chosen(CHOICES.size))
    for (const policy of chosen(CHOICES.policy))
      rows.push(
        ...(await measure(
          size === 'one' ? 1 : 3,
          policy === 'policy',
          chosen(CHOICES.way),
          isShort
        ))
      )
  return rows
}

async function measure(
  size: number,
  hasPolicy: boolean,
  ways: readonly string[],
  isShort: boolean
): Promise<Row[]> {
  const phasesMs = PHASES_MS[isShort ? 'short' : 'full']
  await using stack = new AsyncDisposableStack()
  const gateways = await startGateways(stack, size, hasPolicy)
  const cores = divide(ownAffinity())
  const move = async (nodes?: string, clients?: string) => {
    await Promise.all([pin(process.pid, clients), ...gateways.map(({ pid }) => pin(pid, nodes))])
  }
  const rows: Row[] = []
  for (const way of ways) {
    const clients: Clients[] = []
    for (const gateway of gateways)
      clients.push(stack.use(await clientsOf(gateway, way, hasPolicy)))
    let turn = 0
    const join: Join = (done) => clients[turn++ % size]!.join(done)
    const pools = POOLS[way === 'udp' && !hasPolicy ? 'batched' : 'other']
    // The first clients meet a cold sandbox, and a gateway that takes no shortcuts yet.
    await until(async () => (await rateOfPool(join, size * pools[0], 0)) > 0, 'the first answer')
    await rateOfPool(join, size * pools[1], phasesMs.warmUp)
    await using row = new AsyncDisposableStack()
    row.defer(() => move(cores?.all, cores?.all))
    await move(cores?.nodes, cores?.clients)
    // A client costs nearly as much as a plain tracker's answer, so one core of clients cannot
    // overload a whole core. A busy loop therefore takes half of the gateway's core.
    const isHalved = size === 1 && !hasPolicy && way !== 'dht' && cores !== undefined
    if (isHalved) {
      const spinner = new Program('taskset', ['-c', cores.nodes, 'sh', '-c', 'while :; do :; done'])
      row.defer(async () => void (await spinner.stop()))
    }
    const rates: number[] = []
    for (const clients of pools) rates.push(await rateOfPool(join, size * clients, phasesMs.peak))
    const before = Math.max(...rates)
    const loaded = await overload(join, 2 * before, phasesMs.overload)
    const slowestAfterMs = await slowestOfFew(join)
    const after = await rateOfPool(join, size * pools[rates.indexOf(before)]!, phasesMs.peak)
    const name = `${size}, ${way.toUpperCase()}${hasPolicy ? ', tracker object' : ''}${isHalved ? ', half a core' : ''}`
    rows.push({ name, peaks: [before, after], ...loaded, slowestAfterMs })
    process.stderr.write(`${JSON.stringify(rows.at(-1))}\n`)
  }
  return rows
}

async function startGateways(
  stack: AsyncDisposableStack,
  size: number,
  hasPolicy: boolean
): Promise<HalleyProgram[]> {
  const { path } = stack.use(await temporaryFolder())
  await writeFile(`${path}/policy.aso.js`, POLICY)
  const flags = [
    ...FLAGS,
    ...(size === 1 ? ALONE : []),
    ...(hasPolicy ? ['--tracker-object', `${path}/policy.aso.js`] : [])
  ]
  const all: HalleyProgram[] = []
  while (all.length < size)
    all.push(stack.use(await startHalley(`${path}/${all.length}`, all[0]?.addresses ?? [], flags)))
  for (const { http } of all) await eventually(() => ask(`${http}/v1/tracker`))
  await setTimeout(SETTLE_MS)
  return all
}

async function clientsOf(
  { bittorrent }: HalleyProgram,
  way: string,
  hasPolicy: boolean
): Promise<Clients> {
  if (way === 'dht') return dhtClients(portOf(bittorrent?.mainline[0]), hasPolicy)
  const port = portOf(bittorrent?.tracker)
  return way === 'udp' ? udpClients(port) : httpClients(port)
}

/**
 * The rate at which a pool is served. Each answer starts the next client, which keeps a gateway
 * busy without overloading it.
 */
async function rateOfPool(join: Join, size: number, ms: number): Promise<number> {
  const begun = performance.now()
  let served = 0
  let lastServedAt = Number.POSITIVE_INFINITY
  const keepJoining = async () => {
    do {
      if ((await new Promise<Outcome>(join)) === 'refused') await setTimeout(RETRY_MS)
      else {
        served++
        lastServedAt = performance.now()
      }
    } while (performance.now() - begun < ms)
  }
  // The time runs until the last answer, because answers come in batches. A client whose packet was
  // lost never ends.
  const all = Promise.all(Array.from({ length: size }, keepJoining))
  await Promise.race([all, setTimeout(ms + PROMPT_MS, undefined, { ref: false })])
  return figure((1_000 * served) / (lastServedAt - begun))
}

/**
 * Starts clients at a fixed rate for `ms`, and resolves `RECOVERY_MS` later. `prompt` is the rate
 * of clients that were served within `PROMPT_MS`. It covers the whole overload, including its
 * onset, and leaves out what is served after its end.
 */
async function overload(join: Join, rate: number, ms: number) {
  const counts = { sent: 0, prompt: 0, served: 0, refused: 0 }
  let slowestMs = 0
  const begun = performance.now()
  const elapsed = () => performance.now() - begun
  while (elapsed() < ms) {
    const sentAt = elapsed()
    const due = Math.floor((rate * sentAt) / 1_000) - counts.sent
    for (let started = 0; started < Math.min(due, STARTS_IN_A_ROW); started++) {
      counts.sent++
      join((outcome) => {
        const now = elapsed()
        counts[outcome]++
        slowestMs = Math.max(slowestMs, now - sentAt)
        if (outcome === 'served' && now - sentAt <= PROMPT_MS && now < ms) counts.prompt++
      })
    }
    await (due > STARTS_IN_A_ROW ? setImmediate() : setTimeout(1))
  }
  await setTimeout(RECOVERY_MS)
  const { sent, prompt, served, refused } = counts
  return {
    offered: figure((1_000 * sent) / ms),
    prompt: figure((1_000 * prompt) / ms),
    refusedShare: figure(refused / sent),
    lostShare: figure((sent - served - refused) / sent),
    slowestMs: figure(slowestMs)
  }
}

async function slowestOfFew(join: Join): Promise<number | null> {
  const begun = performance.now()
  const all = Promise.all(Array.from({ length: 12 }, () => new Promise(join)))
  const outcomes = await Promise.race([all, setTimeout(PROMPT_MS, undefined, { ref: false })])
  return outcomes?.every((outcome) => outcome === 'served')
    ? figure(performance.now() - begun)
    : null
}

export function show(rows: readonly Row[]): string {
  const records = rows.map((row) => ({
    gateways: row.name,
    'peak before': count(row.peaks[0]),
    'peak after': count(row.peaks[1]),
    offered: count(row.offered),
    'served within 2 s': count(row.prompt),
    refused: percent(row.refusedShare),
    lost: percent(row.lostShare),
    'slowest, ms': count(row.slowestMs),
    '3 s later, ms': row.slowestAfterMs === null ? 'failed' : count(row.slowestAfterMs)
  }))
  return [
    `Each client joins a new swarm: by DHT with a lookup and an announcement, and by HTTP on a new connection. The gateways share one core, and the clients have another. The peak is the number of clients a second that warm gateways serve in ${PHASES_MS.full.peak / 1_000} s, with the better of two pools of clients that wait for their answers. Clients then [arrive at twice the peak](../../docs/reference/bittorrent.md#overload) for ${PHASES_MS.full.overload / 1_000} s, or as fast as their core allows, and the peak is measured again. "Offered" and "served" are clients a second over the whole overload. A peak is a short measurement on a noisy machine, so a gateway may serve more than it. "Refused" and "lost" are shares of the clients. Each row is a single run.`,
    tableOfRecords(records)
  ].join('\n\n')
}
