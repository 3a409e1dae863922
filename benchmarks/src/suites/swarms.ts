// Finds the peak rate of BitTorrent gateways, offers them twice as much, and checks that they are well afterwards. This process is the client.
import { writeFile } from 'node:fs/promises'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { eventually, until } from '../../../test/support/wait.ts'
import { count, figure, percent, tableOfRecords } from '../figures.ts'
import { ALONE, ask, temporaryFolder } from '../nodes.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import { portOf } from './bittorrent-client.ts'
import { type Clients, dhtClients, httpClients, udpClients } from './swarm-clients.ts'

const FLAGS = ['--bittorrent', '127.0.0.1:0', '--tracker', '127.0.0.1:0', '--announce-rate-all', '1000000']
/** It adds a peer, so that a lookup which it has served can be told from a refused one. */
const POLICY = `export default { perClient: { sample: 30 }, onGet: ({ payload }) => [...payload.peers, { ip: '127.0.0.1', port: 2 }] }`
const CHOICES = { size: ['one', 'three'], policy: ['plain', 'policy'], way: ['udp', 'http', 'dht'] } as const
const PHASES_MS = { full: { peak: 2_500, overload: 6_000 }, short: { peak: 1_000, overload: 4_000 } }
const PROMPT_MS = 2_000
const RECOVERY_MS = 3_000
/** Clients of each gateway while its peak is measured. The plain UDP tracker answers in batches, and so needs more. */
const IN_FLIGHT = { batched: 2_000, other: 200 }
/** Clients that start in one round of this process's event loop, which reads 32 packets of a socket. More would overflow its own buffer. */
const STARTS_IN_A_ROW = 16

type Join = Clients['join']

interface Row extends Awaited<ReturnType<typeof overload>> {
  readonly name: string
  readonly peak: number
  /** Of the clients that came RECOVERY_MS after the load. Null if one was not served promptly. */
  readonly slowestAfterMs: number | null
}

export async function bench(input = '', isShort = false): Promise<Row[]> {
  const words: string[] = input.toLowerCase().match(/[^,\s]+/g) ?? []
  const known: string[] = Object.values(CHOICES).flat()
  if (words.some((word) => !known.includes(word))) throw new RangeError(`Choose among ${known.join(', ')}.`)
  const chosen = (all: readonly string[]) => {
    const named = all.filter((one) => words.includes(one))
    return named.length > 0 ? named : all
  }
  const rows: Row[] = []
  for (const size of chosen(CHOICES.size))
    for (const policy of chosen(CHOICES.policy))
      rows.push(...(await measure(size === 'one' ? 1 : 3, policy === 'policy', chosen(CHOICES.way), isShort)))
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
  const rows: Row[] = []
  for (const way of ways) {
    const clients: Clients[] = []
    for (const gateway of gateways) clients.push(stack.use(await clientsOf(gateway, way, hasPolicy)))
    let turn = 0
    const join: Join = (done) => clients[turn++ % size]!.join(done)
    const inFlight = size * IN_FLIGHT[way === 'udp' && !hasPolicy ? 'batched' : 'other']
    const peak = await peakOf(join, inFlight, phasesMs.peak)
    const loaded = await overload(join, 2 * peak, phasesMs.overload)
    const name = `${size}, ${way.toUpperCase()}${hasPolicy ? ', tracker object' : ''}`
    rows.push({ name, peak, ...loaded, slowestAfterMs: await slowestOfFew(join) })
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
  return all
}

async function clientsOf({ bittorrent }: HalleyProgram, way: string, hasPolicy: boolean): Promise<Clients> {
  if (way === 'dht') return dhtClients(portOf(bittorrent?.mainline[0]), hasPolicy)
  const port = portOf(bittorrent?.tracker)
  return way === 'udp' ? udpClients(port) : httpClients(port)
}

/** Clients a second, if each answer starts the next. The warm-up lasts until the first clients, who meet a gateway that takes no shortcuts yet, are served. */
async function peakOf(join: Join, inFlight: number, ms: number): Promise<number> {
  let served = 0
  let isOver = false
  const next = (): void =>
    join((outcome) => {
      if (outcome === 'served') served++
      if (!isOver) next()
    })
  for (let started = 0; started < inFlight; started++) next()
  await Promise.all([setTimeout(ms), until(() => served > 3 * inFlight, 'the warm-up')])
  served = 0
  const begun = performance.now()
  await setTimeout(ms)
  isOver = true
  return figure((1_000 * served) / (performance.now() - begun))
}

/** Resolves RECOVERY_MS after the load. `prompt` is the rate of the second half, when the queues have filled, and leaves out what is served after the end. */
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
        if (outcome === 'served' && now - sentAt <= PROMPT_MS && now >= ms / 2 && now < ms) counts.prompt++
      })
    }
    await (due > STARTS_IN_A_ROW ? setImmediate() : setTimeout(1))
  }
  await setTimeout(RECOVERY_MS)
  const { sent, prompt, served, refused } = counts
  return {
    offered: figure((1_000 * sent) / ms),
    prompt: figure((1_000 * prompt) / (ms / 2)),
    refusedShare: figure(refused / sent),
    lostShare: figure((sent - served - refused) / sent),
    slowestMs: figure(slowestMs)
  }
}

async function slowestOfFew(join: Join): Promise<number | null> {
  const begun = performance.now()
  const all = Promise.all(Array.from({ length: 12 }, () => new Promise(join)))
  const outcomes = await Promise.race([all, setTimeout(PROMPT_MS, undefined, { ref: false })])
  return outcomes?.every((outcome) => outcome === 'served') ? figure(performance.now() - begun) : null
}

export function show(rows: readonly Row[]): string {
  const records = rows.map((row) => ({
    gateways: row.name,
    'peak, a second': count(row.peak),
    offered: percent(row.offered / row.peak),
    'served within 2 s': percent(row.prompt / row.peak),
    refused: percent(row.refusedShare),
    lost: percent(row.lostShare),
    'slowest, ms': count(row.slowestMs),
    '3 s later, ms': row.slowestAfterMs === null ? 'failed' : count(row.slowestAfterMs)
  }))
  return [
    `Each client joins a new swarm: by DHT with a lookup and an announcement, and by HTTP on a new connection. Clients then [arrive at twice the peak](bittorrent.md#overload) for ${PHASES_MS.full.overload / 1_000} s, or as fast as the shared cores allow. "Offered" and "served" are shares of the peak, the latter in the second half of that time. "Refused" and "lost" are shares of the clients.`,
    tableOfRecords(records)
  ].join('\n\n')
}
