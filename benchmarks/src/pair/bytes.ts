// The program of the suite `swarm-bytes`. It runs in a simulated Internet
// (test/support/internet.ts), and prints its samples as JSON.
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import {
  enterInternet,
  Internet,
  ip4,
  isInside,
  type Machine
} from '../../../test/support/internet.ts'
import { LAUNCHER } from '../../../test/support/program.ts'
import { PORTS, startAt } from '../round-trips/processes.ts'
import type { Plan, Samples, SystemName } from '../suites/swarm-bytes.ts'

/** The time for the servers to meet, and for a pair to finish its start. */
const SETTLE_MS = 3_000
const SERVERS = [11, 12, 13]
const PORT_OF = { mainline: 6_881, network: PORTS.halley, hyperswarm: PORTS.hyperdht }

if (!isInside()) process.exit(enterInternet())
const plan = JSON.parse(process.argv[2]!) as Plan
const internet = new Internet()
const [data = '', halley = '', hyperswarm = ''] = process.argv.slice(3)
const first = ip4(SERVERS[0]!)

for (const host of SERVERS) {
  const server = await internet.server(`server ${host}`, host)
  for (const dht of ['halley', 'hyperdht'] as const)
    await startAt(
      internet,
      server,
      dht,
      'halley',
      first
    )('serve', { host: ip4(host), port: PORTS[dht] }, host === SERVERS[0])
  const gateway = `start --n 1 --r 1 --w 1 --bittorrent ${first}:${PORT_OF.mainline}`
  if (host === SERVERS[0]) internet.start(server, [LAUNCHER, ...gateway.split(' '), '--data', data])
}
const homes: Machine[] = []
for (const host of [101, 102])
  homes.push(
    await internet.home(
      `home ${host}`,
      await internet.router(`router ${host}`, 'port-restricted', host),
      host
    )
  )
await setTimeout(SETTLE_MS)

function startPeer(system: SystemName, home: Machine, topic: string) {
  const child = internet.start(home, [
    system === 'hyperswarm' ? hyperswarm : halley,
    system,
    first,
    `${PORT_OF[system]}`,
    topic
  ])
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
  const read = async (): Promise<number> => {
    const { value, done } = await lines.next()
    if (done) throw new Error(`${system} has ended`)
    return Number(value)
  }
  return { child, read }
}

const systems = Object.keys(PORT_OF) as SystemName[]
const samples: Samples = { mainline: [], network: [], hyperswarm: [] }
for (let round = 0; round < plan.rounds; round++)
  for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
    const peers = homes.map((home) => startPeer(system, home, `${system} ${round}`))
    await Promise.all(peers.map(({ read }) => read()))
    await setTimeout(SETTLE_MS)
    const seconds: number[] = []
    for (const { writes, size } of plan.transfers) {
      for (const [at, { child }] of peers.entries())
        child.stdin!.write(`${JSON.stringify([at === 0 ? 'send' : 'receive', writes, size])}\n`)
      const [sender = 0, receiver = 0] = await Promise.all(peers.map(({ read }) => read()))
      process.stderr.write(`${system}, ${writes} × ${size} bytes: ${sender} s + ${receiver} s\n`)
      seconds.push(sender + receiver)
    }
    samples[system].push(seconds)
    for (const { child } of peers) child.kill()
  }
await internet.close()
console.log(JSON.stringify(samples))
process.exit(0)
