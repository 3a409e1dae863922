// Two nodes with only IPv4, two with only IPv6, and nodes with both, which relay between them. With
// N = 3, most objects have homes of both kinds.
import assert from 'node:assert/strict'
import type { CreateNodeOptions, Status } from 'halley'
import { type Internet, type IpVersion, ip4, ip6 } from '../../support/internet.ts'
import { eventually, until } from '../../support/wait.ts'
import { TestNode } from './test-node.ts'

const LISTEN = { 4: '/ip4/0.0.0.0/tcp/4001', 6: '/ip6/::/tcp/4001' }
const KEYS = 10
const FIRST_HOST = 200

type Start = (versions: readonly IpVersion[], options?: CreateNodeOptions) => Promise<TestNode>

/** @param common options of all nodes */
function starterOf(internet: Internet, common: CreateNodeOptions = {}): Start {
  let host = FIRST_HOST
  return async (versions, options) => {
    const machine = await internet.server(`IPv${versions.join(' and ')} ${host}`, host++, versions)
    const listen = versions.map((version) => LISTEN[version])
    return new TestNode(internet, machine, { listen, ...common, ...options }).started()
  }
}

/** @throws Error if a request keeps failing, or a warning is missing */
export async function formOneNetwork(internet: Internet, placement: 'xor' | 'ring'): Promise<void> {
  const start = starterOf(internet, { placement, insecure: placement === 'ring' })
  const first = await start([4, 6])
  // If all peers dial a name, the first node has no connection on which it could be dialled back.
  internet.name('first.example', ip4(FIRST_HOST), ip6(FIRST_HOST))
  const bootstrap = placement === 'xor' ? ['/dns/first.example/tcp/4001'] : first.addresses
  const nodes = await Promise.all(([4, 4, 6, 6] as const).map((one) => start([one], { bootstrap })))
  const [ipv4, , ipv6] = nodes as [TestNode, TestNode, TestNode]
  for (const node of nodes)
    await until(async () => (await statusOf(node)).peers === nodes.length, 'all peers')
  await writeAndRead(ipv4, ipv6, 'from IPv4')
  await writeAndRead(ipv6, ipv4, 'from IPv6')
  for (const node of nodes) assert.equal((await statusOf(node)).reach?.cutOffFrom, undefined)

  const second = await start([4, 6], { bootstrap })
  await until(
    async () => (await statusOf(second)).peers === nodes.length + 1,
    'the peers of the second relay'
  )
  first.kill()
  const relayed = async () => (await statusOf(second)).reach?.relaying.relayed ?? 0
  await until(async () => (await relayed()) >= 4, 'all pairs at the second relay')

  second.kill()
  await Promise.all([warns(ipv4, 6), warns(ipv6, 4)])
  console.log('all objects were found, and the nodes warned when their last relay was gone')
}

/** @throws Error if a warning is missing */
export async function warnWithoutRelay(internet: Internet): Promise<void> {
  const start = starterOf(internet)
  const { addresses: bootstrap } = await start([4, 6], { relay: 0 })
  const [ipv4, ipv6] = await Promise.all([start([4], { bootstrap }), start([6], { bootstrap })])
  const alone = await start([4], {
    bootstrap: ipv6.addresses.map((one) => one.replace(/\/p2p\/.*/, ''))
  })
  await Promise.all([warns(ipv4, 6), warns(ipv6, 4), warns(alone, 6)])
  console.log('the nodes warned')
}

/**
 * A request may fail while the groups of ordered objects are created, or because the machine is
 * busy. A lost write may not.
 */
async function writeAndRead(writer: TestNode, reader: TestNode, value: string): Promise<void> {
  for (const isOrdered of [false, true])
    for (let at = 0; at < KEYS; at++) {
      const key = `${value} ${at}`
      await eventually(() => writer.ask('put', { key, isOrdered, put: { value } }))
      const got = await eventually(() => reader.ask<{ value?: unknown }>('get', { key, isOrdered }))
      assert.equal(got.value, value)
    }
}

async function warns(node: TestNode, missing: IpVersion): Promise<void> {
  const isWarning = (text: string): boolean => text.includes(`nodes that have only IPv${missing}`)
  await until(
    async () => (await statusOf(node)).warnings.some(isWarning),
    `a warning of ${node.machine.name}`
  )
}

function statusOf(node: TestNode): Promise<Status> {
  return node.ask<Status>('status')
}
