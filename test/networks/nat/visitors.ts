// Visiting nodes without `listen`, as the manual starts them, connect directly: across two routers,
// and behind the same one. Their server has two addresses, and they know it by a name for the
// second one. So the server has to answer from that address when it tells them their public
// address. Another program occupies one of the server's UDP ports. Meanwhile, in a network without
// relays, laptops still announce themselves, for peers on their machines and in their LAN.
//
//   npm run nat -- visitors [100ms]
import assert from 'node:assert/strict'
import type { Status } from 'halley'
import { type Internet, ip4, type Machine } from '../../support/internet.ts'
import { until } from '../../support/wait.ts'
import { TestNode } from './test-node.ts'

const FLOATING = ip4(12)

export async function runVisitors(internet: Internet, words: readonly string[]): Promise<void> {
  const machine = await internet.server('server', 11)
  internet.addAddress(machine, FLOATING)
  internet.start(machine, [`${import.meta.dirname}/datagrams.ts`, 'echo', '4002'])
  await until(() => internet.run(machine, 'ss -Hlun').includes(':4002'), 'the other program')
  internet.name('node.example', FLOATING)
  const bootstrap = ['/dns4/node.example/tcp/4001']
  const listen = [4001, 4002].map((port) => `/ip4/0.0.0.0/tcp/${port}`)
  const server = await new TestNode(internet, machine, { listen, announce: bootstrap }).started()
  const { warnings = [] } = await server.ask<Status>('status')
  assert.deepEqual(warnings.join().match(/UDP port \d+/g), ['UDP port 4002'])
  assert.ok((await server.ask<string[]>('logged')).includes('udp-port-taken'))

  const routers = [
    await internet.router('one', 'port-restricted', 101),
    await internet.router('other', 'port-restricted', 102)
  ] as const
  const roundTrip = words.find((word) => /^\d+ms$/.test(word))
  if (roundTrip !== undefined) internet.delay(Number.parseInt(roundTrip, 10))
  internet.filter('meta l4proto udp numgen random mod 100 < 5 drop')
  const visit = async (name: string, router: Machine, host: number) =>
    new TestNode(internet, await internet.home(name, router, host), {
      listen: undefined!,
      bootstrap,
      visitor: true
    }).started()
  const withoutRelay = announceWithoutRelay(internet, routers[1])
  const [ann, ...others] = await Promise.all([
    visit('ann', routers[0], 10),
    visit('ben', routers[1], 11),
    visit('eve', routers[0], 12)
  ])
  const addresses = await until(async () => {
    const relayed = (await ann.ask<Status>('status')).addresses.filter((one) =>
      one.includes('/p2p-circuit')
    )
    return relayed.length > 0 && relayed
  }, 'an address at a relay')
  for (const other of others) {
    const from = performance.now()
    const address = await other.ask<string>('dial', { addresses })
    console.log(
      `${other.machine.name} reaches ann after ${Math.round(performance.now() - from)} ms, at ${address}`
    )
    assert.match(address, /^\/ip4\/[\d.]+\/udp\//)
  }
  await withoutRelay
}

async function announceWithoutRelay(internet: Internet, router: Machine): Promise<void> {
  const machine = await internet.server('server without a relay', 20)
  const server = await new TestNode(internet, machine, { n: 1, r: 1, w: 1, relay: 0 }).started()
  const visit = async (name: string, host: number, ip: string) => {
    const options = { listen: [`/ip4/${ip}/tcp/4001`], bootstrap: server.addresses, visitor: true }
    const node = await new TestNode(
      internet,
      await internet.home(name, router, host),
      options
    ).started()
    await until(async () => (await node.ask<Status>('status')).peers === 1, 'the server')
    return node
  }
  const joe = await visit('joe', 20, '127.0.0.1')
  const kim = await visit('kim', 21, '0.0.0.0')
  await Promise.all([joe.ask('announce', { key: 'chat' }), kim.ask('announce', { key: 'chat' })])
  assert.match(await joe.ask<string>('dial', { addresses: kim.addresses }), /\.21\/tcp\/4001\//)
}
