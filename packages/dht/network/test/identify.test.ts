// Whom a visitor tells its addresses.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import type { Host, HostSettings } from '../src/libp2p/host.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'
import { startHost } from './world.ts'

const [OLD, NEW] = ['halley/0.3.0 forms/35', 'halley/0.4.0 forms/36']

/** A host that identifies each peer, as a node does. `told` has the number of addresses in each answer or push that it got. */
async function start(t: TestContext, settings: Partial<HostSettings>, protocol = HALLEY_PROTOCOL) {
  const host = await startHost(t, settings)
  await host.handle(protocol, () => {})
  const told: number[] = []
  host.addEventListener('peer:identify', ({ detail }) => told.push(detail.listenAddrs.length))
  return { host, told }
}

async function meet(one: Host, other: Host): Promise<void> {
  const outbound = await one.dial(other.getMultiaddrs())
  const inbound = await until(() => other.getConnections(one.peerId)[0], 'the connection')
  await Promise.all([one.services.identify.identify(outbound), other.services.identify.identify(inbound)])
}

it('a visitor tells its addresses to nodes, visitors and plain peers, and to a node of 0.3.0 only once it is a home', async (t) => {
  let isVisitor = true
  const { host } = await start(t, { agent: NEW, isVisitor: () => isVisitor })
  const old = await start(t, { agent: OLD })
  const others = [
    await start(t, { agent: NEW }),
    await start(t, { agent: NEW, isVisitor: () => true }),
    await start(t, { agent: 'js-libp2p' }, '/other/1.0.0')
  ]
  for (const peer of [old, ...others]) await meet(peer.host, host)
  for (const { told } of others) await until(() => told.includes(1), 'the address')

  for (const { told } of others) told.length = 0
  await host.services.push.push()
  for (const { told } of others) await until(() => told.includes(1), 'the push')
  await old.host.services.identify.identify(await old.host.dial(host.peerId))
  assert.deepEqual(old.told, [0, 0])

  isVisitor = false
  await host.services.push.push()
  await until(() => old.told.includes(1), 'the address of the home')
})

it('a peer that is identified late is then told of a new handler, and nobody is told twice', async (t) => {
  const [{ host }, early, late] = [await start(t, {}), await start(t, {}), await start(t, {})]
  await meet(early.host, host)
  const connection = await host.dial(late.host.getMultiaddrs())
  await host.handle('/new/1.0.0', () => {})
  const knows = async ({ peerStore }: Host) =>
    (await peerStore.get(host.peerId)).protocols.includes('/new/1.0.0')
  await until(() => knows(early.host), 'the push')
  const pushed: string[] = []
  host.use('/ipfs/id/push/1.0.0', (stream, to, next) => {
    if (stream.direction === 'outbound') pushed.push(to.id)
    next(stream, to)
  })
  await host.services.identify.identify(connection)
  await until(() => knows(late.host), 'the late push')
  assert.deepEqual(pushed, [connection.id])
})
