// Measures whether the gateways name nearby peers to libtorrent. Three regions are network
// namespaces 100 ms apart, each with a gateway. Clients join a swarm in turn, and the first five
// peers that each dials may be at most half as far as random ones. The gateways measure the round
// trips to their clients, so the test needs a quiet machine.
//
//   node test/networks/proximity/main.ts [WAY …]
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { enterInternet, Internet, ip4, isInside } from '../../support/internet.ts'
import { until } from '../../support/wait.ts'

if (!isInside()) process.exit(enterInternet())

const REGIONS = [0, 1, 2]
/**
 * The first clients, the `founders`, are not measured, since they find fewer than five neighbours.
 */
const CLIENTS = { founders: 24, all: 54, gapMs: 300 }
/**
 * Time for a client to join the DHT and announce itself, which it repeats only after 15 minutes.
 */
const ANNOUNCE_MS = 6_000
const DIALS = 5
const ORDINARY_NODES = 12
/**
 * Hosts are numbered across the regions: the clients, the ordinary nodes, four more clients, and
 * the gateways.
 */
const FIRST = { ordinary: CLIENTS.all, spare: CLIENTS.all + ORDINARY_NODES, gateway: 90 }

/** Each host has a /24 of its own, as libtorrent's routing table demands. */
const ipOf = (host: number) => `10.${host % 3}.${host}.1`
const hostOf = (ip: string) => Number(ip.split('.')[2])
const gatewayNear = (host: number) => ipOf(FIRST.gateway + (host % 3))
const range = (length: number, from = 0) => Array.from({ length }, (_, at) => from + at)
const newMagnet = () => `magnet:?xt=urn:btih:${randomBytes(20).toString('hex')}`
const trackers = (scheme: string, near: number[]) =>
  near.map((host) => `&tr=${scheme}://${gatewayNear(host)}:6969/announce`).join('')
const byDht = (magnet: string, host: number) => ({ magnet, dht: `${gatewayNear(host)}:6881` })

const WAYS: Record<string, (magnet: string, host: number) => object> = {
  'udp-all': (magnet) => ({ magnet: magnet + trackers('udp', REGIONS) }),
  'http-all': (magnet) => ({ magnet: magnet + trackers('http', REGIONS) }),
  'udp-nearest': (magnet, host) => ({ magnet: magnet + trackers('udp', [host]) }),
  dht: byDht,
  // Among ordinary nodes, which the gateways have joined.
  mainline: byDht
}
const asked = process.argv.slice(2)
for (const way of asked) assert.ok(way in WAYS, `the ways are ${Object.keys(WAYS).join(', ')}`)

const internet = new Internet()
const machines = await Promise.all(
  REGIONS.map((region) => internet.server(`region ${region}`, 10 + region))
)
internet.delay(100)
/** The hosts that each client has dialled, in order. */
const dials = new Map<number, Set<number>>()
const regions = machines.map((machine, region) => {
  const hosts = range(FIRST.gateway + 3).filter((host) => host % 3 === region)
  for (const host of hosts) internet.addAddress(machine, ipOf(host), 8)
  const addresses = range(region + 1).map((at) => `/ip4/${ip4(10 + region - at)}/tcp/4001`)
  const gateway = internet.start(machine, [join(import.meta.dirname, 'gateway.ts'), ...addresses])
  gateway.on('exit', (code) => assert.equal(code, null, 'a gateway has failed'))
  const clients = internet.start(
    machine,
    [join(import.meta.dirname, 'clients.py')],
    '/usr/bin/python3'
  )
  createInterface(clients.stdout!).on('line', (line) => {
    const [from, to] = line.split(' ').map(hostOf) as [number, number]
    if (from !== to) dials.getOrInsertComputed(from, () => new Set<number>()).add(to)
  })
  return { gateway, clients }
})

await startGateways([])
for (const [way, clientOf] of Object.entries(WAYS)) {
  if (asked.length > 0 && !asked.includes(way)) continue
  if (way === 'mainline') await joinMainline()
  const ratio = await measure(clientOf)
  console.log(
    `${way}: the first ${DIALS} peers are ${ratio.toFixed(2)} times as far as random ones`
  )
  if (ratio > 0.5) process.exitCode = 1
  for (const { clients } of regions) clients.stdin!.write('\n')
}
await internet.close()
process.exit()

function startClient(host: number, options: object): void {
  dials.delete(host)
  regions[host % 3]!.clients.stdin!.write(`${JSON.stringify({ ip: ipOf(host), ...options })}\n`)
}

async function startGateways(bootstrap: string[]): Promise<void> {
  const starts = regions.map(({ gateway }, region) => {
    const ip = gatewayNear(region)
    const options = {
      mainline: [`${ip}:6881`],
      tracker: `${ip}:6969`,
      bootstrap,
      proximity: true,
      trackerProximity: true
    }
    gateway.stdin!.write(`${JSON.stringify(options)}\n`)
    return once(gateway.stdout!, 'data')
  })
  await Promise.all(starts)
}

/**
 * A peer is either in the client's region or 100 ms away, so the ratio of distances is that of the
 * shares of far peers.
 */
async function measure(clientOf: (magnet: string, host: number) => object): Promise<number> {
  const magnet = newMagnet()
  for (const host of range(CLIENTS.all)) {
    startClient(host, clientOf(magnet, host))
    // Founders may find nobody to dial, so they are given a fixed time to announce themselves.
    await setTimeout(host === 2 || host === CLIENTS.founders - 1 ? ANNOUNCE_MS : CLIENTS.gapMs)
    // A slow machine is given time, or its queues would look like distance.
    if (host - 6 >= CLIENTS.founders)
      await until(() => dials.has(host - 6), `client ${host - 6} to dial`)
  }
  const measured = range(CLIENTS.all).slice(CLIENTS.founders)
  await until(() => measured.every((host) => dials.has(host)), 'all clients to dial')
  // The far gateways answer late, and their peers count too.
  await setTimeout(3_000)
  const areFar = measured.flatMap((host) =>
    [...dials.get(host)!].slice(0, DIALS).map((to) => to % 3 !== host % 3)
  )
  return areFar.filter(Boolean).length / areFar.length / (2 / 3)
}

/**
 * Lets the gateways join ordinary nodes, and checks that their clients and those of an ordinary
 * node find each other, whoever comes first.
 */
async function joinMainline(): Promise<void> {
  const entry = ipOf(FIRST.ordinary)
  for (const host of range(ORDINARY_NODES, FIRST.ordinary)) {
    startClient(host, { node: entry })
    await setTimeout(CLIENTS.gapMs)
  }
  const [outside, inside, { spare }] = [newMagnet(), newMagnet(), FIRST]
  startClient(spare, { magnet: outside, dht: `${entry}:6881` })
  await setTimeout(ANNOUNCE_MS)
  await startGateways([`${entry}:6881`])
  startClient(spare + 1, byDht(outside, spare + 1))
  startClient(spare + 2, byDht(inside, spare + 2))
  await setTimeout(ANNOUNCE_MS)
  startClient(spare + 3, { magnet: inside, dht: `${entry}:6881` })
  await until(() => dials.get(spare + 1)?.has(spare), 'a client of a gateway to find an outsider')
  await until(
    () => dials.get(spare + 3)?.has(spare + 2),
    'an outsider to find a client of a gateway'
  )
  console.log('mainline: clients of gateways and of other nodes find each other')
}
