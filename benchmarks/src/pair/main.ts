// The program of the suite `hyperswarm`. It runs in a simulated Internet
// (test/support/internet.ts), and prints its samples as JSON.
//
// Each round has two homes behind routers of their own. There the systems start in turn: first
// Ann's program, and Ben's once she is announced. All pairs stay connected, and in the end all of
// Ben's routers go offline together.
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import {
  enterInternet,
  Internet,
  ip4,
  isInside,
  type Machine
} from '../../../test/support/internet.ts'
import { usageOf } from '../network/usage.ts'
import { PORTS, startAt } from '../round-trips/processes.ts'
import type { Plan, Sample, SystemName } from '../suites/hyperswarm.ts'

/** The time for the servers to meet, and to end their probation. */
const SETTLE_MS = 3_000
/** The time for a pair to move to a direct connection. */
const PUNCH_MS = 5_000
/** A step that takes longer has failed. */
const LIMIT_MS = 120_000
const SERVERS = [11, 12, 13]
const DHTS = { halley: 'halley', hyperswarm: 'hyperdht' } as const

if (!isInside()) process.exit(enterInternet())
const plan = JSON.parse(process.argv[2]!) as Plan
const programs = JSON.parse(process.argv[3]!) as Record<SystemName, string>
const internet = new Internet()
const firstServer = ip4(SERVERS[0]!)

/**
 * A running program. Its methods resolve to the time at which it printed something, or to NaN if it
 * did not within the limit.
 */
class Peer {
  readonly startedAt = Date.now()
  readonly pid: number
  readonly #lines: { readonly text: string; readonly at: number }[] = []

  constructor(system: SystemName, home: Machine, topic: string) {
    const child = internet.start(home, [
      programs[system],
      firstServer,
      String(PORTS[DHTS[system]]),
      topic
    ])
    this.pid = child.pid as number
    createInterface({ input: child.stdout! }).on('line', (text) =>
      this.#lines.push({ text, at: Date.now() })
    )
  }

  printed(word: string): Promise<number> {
    return this.#first((text) => text === word)
  }

  /** The arrival of the first line that the other peer has written after this time. */
  heardSince(time: number): Promise<number> {
    return this.#first((text) => Number(text) >= time)
  }

  async #first(matches: (text: string) => boolean): Promise<number> {
    for (const end = Date.now() + LIMIT_MS; Date.now() < end; await setTimeout(10)) {
      const line = this.#lines.find(({ text }) => matches(text))
      if (line !== undefined) return line.at
    }
    return Number.NaN
  }
}

async function startPair(
  system: SystemName,
  [annHome, benHome]: readonly Machine[],
  topic: string
) {
  const ann = new Peer(system, annHome!, topic)
  const isAnnounced = !Number.isNaN(await ann.printed('announced'))
  if (!isAnnounced) throw new Error(`${system} was not announced within ${LIMIT_MS} ms`)
  const { cpuSeconds, residentBytes } = usageOf([ann.pid])
  const ben = new Peer(system, benHome!, topic)
  const [importedAt, heardAt] = await Promise.all([ben.printed('imported'), ben.heardSince(0)])
  const start = {
    cpuMs: Math.round(1_000 * cpuSeconds),
    residentMb: residentBytes / 1e6,
    roundTrips: (heardAt - importedAt) / plan.roundTripMs,
    firstByteSeconds: (heardAt - ben.startedAt) / 1_000
  }
  process.stderr.write(`${system}, ${topic}: ${JSON.stringify(start)}\n`)
  return { system, start, peers: [ann, ben] }
}

const servers: Machine[] = []
for (const host of SERVERS) servers.push(await internet.server(`server ${host}`, host))
const rounds: { readonly homes: Machine[]; readonly routers: Machine[] }[] = []
while (rounds.length < plan.rounds) {
  const round = { homes: [] as Machine[], routers: [] as Machine[] }
  for (const host of [101 + rounds.length, 151 + rounds.length]) {
    const router = await internet.router(`router ${host}`, 'port-restricted', host)
    round.routers.push(router)
    round.homes.push(await internet.home(`home ${host}`, router, host))
  }
  rounds.push(round)
}
for (const dht of Object.values(DHTS))
  for (const [at, server] of servers.entries()) {
    const call = startAt(internet, server, dht, 'halley', firstServer)
    await call('serve', { host: ip4(SERVERS[at]!), port: PORTS[dht] }, at === 0)
  }
await setTimeout(SETTLE_MS)
internet.delay(plan.roundTripMs)

const systems = Object.keys(DHTS) as SystemName[]
// Halley's servers load their sandbox for the first topic.
for (const system of systems)
  for (const { pid } of (await startPair(system, rounds[0]!.homes, 'warm-up')).peers)
    process.kill(pid)
const pairs = []
for (const [at, { homes }] of rounds.entries())
  for (const system of at % 2 === 0 ? systems : systems.toReversed())
    pairs.push(await startPair(system, homes, `round ${at + 1}`))

await setTimeout(PUNCH_MS)
const reconnects = rounds.map(({ routers }) => internet.interrupt(routers[1]!))
await setTimeout(plan.offlineMs)
const backAt = reconnects.map((reconnect) => {
  reconnect()
  return Date.now()
})
const samples: Record<SystemName, Sample[]> = { halley: [], hyperswarm: [] }
await Promise.all(
  pairs.map(async ({ system, start, peers }, at) => {
    const since = backAt[Math.floor(at / systems.length)]!
    const heardAt = await Promise.all(peers.map((peer) => peer.heardSince(since)))
    samples[system].push({ ...start, recoverySeconds: (Math.max(...heardAt) - since) / 1_000 })
  })
)
await internet.close()
console.log(JSON.stringify(samples))
process.exit(0)
