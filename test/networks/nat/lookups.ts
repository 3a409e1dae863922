// Measures and checks the first get of visiting nodes, in a network that is too large to connect
// everybody: with UDP and without, behind NAT, and with loss.
//
//   npm run nat -- lookups [ipv6] [100ms] [FOLDER]
//
// `100ms` sets the round trip between all machines, which needs vde-switch and vde-wirefilter.
// FOLDER is another checkout to measure.
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { type Internet, type Machine, publicIp } from '../../support/internet.ts'
import type { Done, Job } from './crowd.ts'

const SERVERS = 3
/** The number of nodes on each server, and of visiting nodes in each scene. */
const NODES = 9

export async function runLookups(internet: Internet, words: readonly string[]): Promise<void> {
  const [isIPv6, checkout] = [words.includes('ipv6'), words.find((word) => word.startsWith('/'))]
  const from = checkout === undefined ? 'halley' : `${checkout}/dist/index.js`
  let bootstrap: string[] = []
  const run = async (machine: Machine, does: Job['does'], ip: string): Promise<Done> => {
    const options = {
      listen: [`/ip${isIPv6 ? 6 : 4}/${ip}/tcp/0`],
      bootstrap,
      workers: 1,
      // Without UDP a lookup needs several connections, which can take a busy machine longer than
      // the usual timeout.
      tuning: { requestTimeoutMs: 60_000 }
    }
    const job: Job = { does, nodes: NODES, options, from }
    const child = internet.start(machine, [`${import.meta.dirname}/crowd.ts`, JSON.stringify(job)])
    for await (const line of createInterface({ input: child.stdout! })) return JSON.parse(line)
    throw new Error(`the nodes at ${machine.name} have failed`)
  }
  const serverAt = async (host: number): Promise<[Machine, string]> => {
    const version = isIPv6 ? 6 : 4
    return [await internet.server(`server ${host}`, host, [version]), publicIp(version, host)]
  }
  for (let at = 1; at <= SERVERS; at++) {
    const [machine, ip] = await serverAt(10 + at)
    bootstrap = (await run(machine, at === SERVERS ? 'put' : 'store', ip)).addresses
  }
  const [visitor, ip] = isIPv6
    ? await serverAt(20)
    : [
        await internet.home('home', await internet.router('router', 'symmetric', 101), 10),
        '0.0.0.0'
      ]
  const roundTrip = words.find((word) => /^\d+ms$/.test(word))
  if (roundTrip !== undefined) internet.delay(Number.parseInt(roundTrip, 10))

  const scenes = {
    'as it is': 'accept',
    '5 % of loss': 'numgen random mod 100 < 5 drop',
    'no UDP': 'meta l4proto udp drop'
  }
  for (const [scene, rule] of Object.entries(scenes)) {
    internet.filter(rule)
    const { gets } = await run(visitor, 'visit', ip)
    const median = (of: 'ms' | 'dials' | 'idle') =>
      Math.round(gets.map((get) => get[of]).sort((a, b) => a - b)[NODES >> 1]!)
    console.log(`${scene}: a first get takes ${median('ms')} ms and ${median('dials')} connections`)
    assert.deepEqual(
      gets.map(({ value }) => value),
      [...gets.keys()]
    )
    if (checkout === undefined) assert.equal(median('idle') > 0, scene !== 'no UDP')
  }
}
