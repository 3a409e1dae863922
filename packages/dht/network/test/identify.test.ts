// Tests what a peer learns from libp2p's identify protocol, and from its pushes of later changes.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import type { Host, HostSettings } from '../src/libp2p/host.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'
import { startHost } from './world.ts'

/**
 * A host that identifies each peer, as a node does. `told` has the number of addresses in each
 * answer or push that it got.
 */
async function start(t: TestContext, settings: Partial<HostSettings>) {
  const host = await startHost(t, settings)
  await host.handle(HALLEY_PROTOCOL, () => {})
  const told: number[] = []
  host.addEventListener('peer:identify', ({ detail }) => told.push(detail.listenAddrs.length))
  return { host, told }
}

async function meet(one: Host, other: Host): Promise<void> {
  const outbound = await one.dial(other.getMultiaddrs())
  const inbound = await until(() => other.getConnections(one.peerId)[0], 'the connection')
  await Promise.all([
    one.services.identify.identify(outbound),
    other.services.identify.identify(inbound)
  ])
}

it('a visiting node tells its addresses, also in a push', async (t) => {
  const [{ host }, peer] = [await start(t, { isVisitor: () => true }), await start(t, {})]
  await meet(peer.host, host)
  assert.equal(peer.told[0], 1)
  peer.told.length = 0
  await host.services.push.push()
  await until(() => peer.told.includes(1), 'the push')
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
