// The program of the suite `round-trips-nat`. It runs in a simulated Internet
// (test/support/internet.ts), and prints its samples as JSON.
import { setTimeout } from 'node:timers/promises'
import { enterInternet, Internet, isInside, type Machine } from '../../../test/support/internet.ts'
import type { Plan } from '../suites/round-trips-nat.ts'
import type { Steps } from './laptops.ts'
import { addServer, ipOf, PORTS, startAt } from './processes.ts'

/** The time for the servers to meet, and to end their probation. */
const SETTLE_MS = 3_000

if (!isInside()) process.exit(enterInternet())
const plan = JSON.parse(process.argv[2]!) as Plan
const from = process.argv[3]!
const internet = new Internet()
const servers: Machine[] = []
for (let at = 0; at < plan.servers; at++) servers.push(await addServer(internet, at))
const ann = await internet.home(
  'ann',
  await internet.router('router of ann', 'port-restricted', 101),
  10
)
const ben = await internet.home(
  'ben',
  await internet.router('router of ben', 'port-restricted', 102),
  11
)

/** Resolves to a function that takes the samples. */
async function startNetwork(system: 'halley' | 'hyperdht') {
  const processes = servers.map((server) => startAt(internet, server, system, from))
  const listener = startAt(internet, ann, system, from)
  const caller = startAt(internet, ben, system, from)
  for (const [at, call] of processes.entries())
    await call('serve', { host: ipOf(at), port: PORTS[system] }, at === 0)
  await setTimeout(SETTLE_MS)
  const sample = async (topic: string): Promise<Steps | null> => {
    await listener('offerEcho', topic)
    const steps = await caller('callEcho', topic)
    await Promise.all([listener('closeLaptop'), caller('closeLaptop')])
    process.stderr.write(`${system}, ${topic}: ${JSON.stringify(steps)}\n`)
    return steps
  }
  // Loading the code takes no round trips, and is not measured.
  await sample('warm-up')
  return async () => {
    const samples: (Steps | null)[] = []
    while (samples.length < plan.samples) samples.push(await sample(`sample ${samples.length}`))
    return samples
  }
}

const networks = await Promise.all([startNetwork('halley'), startNetwork('hyperdht')])
internet.delay(plan.roundTripMs)
// The systems are measured at the same time. Both mostly wait.
const [halley, hyperswarm] = await Promise.all(networks.map((measure) => measure()))
await internet.close()
console.log(JSON.stringify({ halley, hyperswarm }))
process.exit(0)
