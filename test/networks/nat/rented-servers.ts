// Servers whose interfaces have public addresses, set up as the manual says. They listen on
// wildcards, and have to find out which of their addresses work.
//
//   npm run nat -- rented-servers [FOLDER]
//
// With FOLDER, the laptop runs that checkout of the previous release.
import assert from 'node:assert/strict'
import type { Status } from 'halley'
import type { Internet } from '../../support/internet.ts'
import { eventually, until } from '../../support/wait.ts'
import { quote, startHalley } from './commands.ts'
import { ANY, addressOf, cloudMachine, homeOf, meet, startAt, VISITOR } from './scenes.ts'
import type { TestNode } from './test-node.ts'

export async function runRentedServers(
  internet: Internet,
  [checkout]: readonly string[]
): Promise<void> {
  const dual = (host: number) => internet.server(`server ${host}`, host, [4, 6])
  const [first, second, third] = [await dual(11), await dual(12), await dual(13)]
  const command = quote('operate/connecting.md', /^npx halley (start .*\/ip6\/::.*)$/m)
  const founder = await startHalley(internet, first, command, [addressOf(4, 11), addressOf(6, 11)])

  // Both join by IPv4. The firewall of one has no opening for IPv6.
  internet.filter('meta nfproto ipv6 tcp dport 4001 drop', [third])
  const bootstrap = [addressOf(4, 11)]
  const [open, halfOpen] = await Promise.all([
    startAt(internet, second, { bootstrap, listen: [ANY[6], ANY[4]] }),
    startAt(internet, third, { bootstrap, listen: [ANY[4], addressOf(6, 13)] })
  ])
  await advertises(open, [addressOf(4, 12), addressOf(6, 12)])
  await advertises(halfOpen, [
    addressOf(4, 13),
    `${addressOf(6, 11)} relay`,
    `${addressOf(6, 12)} relay`
  ])
  assert.deepEqual((await halfOpen.ask<Status>('status')).reach?.byIpVersion, {
    IPv4: 'yes',
    IPv6: 'no'
  })

  const listen = quote('start/dht.md', /`listen: \['(.*?)'\]`/)
  const { laptop: home } = await homeOf(internet, 101)
  const [seeder, laptop] = await Promise.all([
    startAt(internet, await cloudMachine(internet, 21), {
      bootstrap,
      listen: [listen],
      visitor: true
    }),
    startAt(internet, home, { ...VISITOR, bootstrap }, checkout && `${checkout}/dist/index.js`)
  ])
  await until(
    async () => (await advertisedBy(seeder)).includes(addressOf(4, 21)),
    'the address of the cloud'
  )
  await meet(laptop, seeder, 'direct')
  const toHalfOpen = await meet(laptop, halfOpen, 'direct')
  assert.ok(toHalfOpen.startsWith(addressOf(4, 13)), toHalfOpen)

  await eventually(() => laptop.ask('put', { key: 'colour', put: { value: 'blue' } }))
  founder.kill('SIGKILL')
  await eventually(() => laptop.ask('put', { key: 'shape', put: { value: 'round' } }))
  console.log(
    'the servers advertise what works, and the laptop is served without its bootstrap node'
  )
}

/** What the node tells its peers, without loopback, link-local addresses and ids. */
async function advertisedBy(one: TestNode): Promise<string[]> {
  const addresses = await one.run(({ node }) => node.libp2p.getMultiaddrs().map(String))
  return addresses
    .filter((address) => !/\/(127\.0\.0\.1|::1|fe80:[^/]*)\//.test(address))
    .map((address) => address.replace(/\/p2p\/\w+/g, '').replace('/p2p-circuit', ' relay'))
    .sort()
}

function advertises(node: TestNode, expected: readonly string[]): Promise<void> {
  // A dial-back that a busy machine has missed is repeated after a minute.
  return eventually(
    async () => assert.deepEqual(await advertisedBy(node), expected.toSorted()),
    150_000
  )
}
