// Which connections a machine gives up when its interfaces change. `npm run nat` has real moves.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { until } from '../../../../test/support/wait.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { isStalled } from '../src/libp2p/stalls.ts'
import { tuned } from '../src/options.ts'
import { MOVED_PROTOCOL } from '../src/protocol.ts'
import { Moves } from '../src/reach/moves.ts'
import { OwnNetworks } from '../src/reach/own-networks.ts'
import { Recorder } from './recorder.ts'
import { startHost, startNode, stopAll } from './world.ts'

/**
 * A laptop whose peer answers no ping, just after its interfaces have changed. A ping then times
 * out after 2.5 s if the route to the peer has changed or is gone, and otherwise after 15 s.
 * `ownAddress` is the laptop's address after the change; without one, it is offline.
 */
async function afterChange(
  t: TestContext,
  route: 'kept' | 'changed' | 'gone',
  ownAddress?: string
) {
  const tuning = { ...tuned({}), heartbeatMs: 2 ** 30 }
  const laptop = await startHost(t, { tuning })
  const peer = await startHost(t, { tuning })
  const connection = await laptop.dial(peer.getMultiaddrs())
  const accepted = await until(() => peer.getConnections()[0], 'the connection')
  if (route === 'gone') {
    await peer.handle('/program/1', () => {})
    await connection.newStream('/program/1')
  }
  const farEnd = byTimeline.get(accepted.timeline)!.below
  farEnd.pause()
  const givenUp: string[] = []
  const moves = new Moves(
    laptop,
    () => {},
    (id) => givenUp.push(id),
    () => []
  )
  // Its polls would undo the change.
  moves.stop()
  moves.onAdmitted(connection, true)
  const own = {
    address: ownAddress!,
    cidr: null,
    family: 'IPv4',
    mac: '',
    netmask: '',
    internal: false
  } as const
  const networks = new OwnNetworks(ownAddress === undefined ? {} : { wlan0: [own] })
  if (route !== 'kept')
    t.mock.method(networks, 'routeTo', async () => (route === 'gone' ? undefined : 'another'))
  t.mock.timers.enable({ apis: ['setInterval'] })
  moves.check(networks)
  const pass = async (ms: number): Promise<void> => {
    await setImmediate()
    t.mock.timers.tick(ms)
    await setImmediate()
  }
  return { laptop, peer, connection, farEnd, moves, givenUp, pass }
}

test('a silent connection whose route has changed is given up soon, and the peer is told later', async (t) => {
  const { laptop, peer, connection, moves, givenUp, pass } = await afterChange(t, 'changed')
  await pass(2_500)
  assert.deepEqual([connection.status, givenUp], ['aborted', [peer.peerId.toString()]])
  t.mock.timers.reset()
  const told = t.mock.fn()
  await peer.handle(MOVED_PROTOCOL, () => told())
  moves.onAdmitted(await laptop.dial(peer.getMultiaddrs()), true)
  await until(() => told.mock.callCount() === 1, 'the notice')
})

test("a program's connection without a route is kept while the machine is offline", async (t) => {
  const { connection, pass } = await afterChange(t, 'gone')
  await pass(2_500)
  assert.deepEqual([connection.status, isStalled(connection)], ['open', true])
})

test('it is given up if the machine has an address in a network without its version of IP', async (t) => {
  const { connection, pass } = await afterChange(t, 'gone', '192.0.2.77')
  await pass(2_500)
  assert.equal(connection.status, 'aborted')
})

test('a connection lives while bytes arrive, even those of an incomplete message', {
  timeout: 60_000
}, async (t) => {
  const { connection, farEnd, pass } = await afterChange(t, 'changed')
  for (let count = 0; count < 5; count++) {
    await pass(900)
    assert.equal(connection.status, 'open')
    farEnd.send(Uint8Array.of(0xff))
    await once(byTimeline.get(connection.timeline)!.below, 'message')
  }
  await pass(2_500)
  assert.equal(connection.status, 'aborted')
})

test('a connection that keeps its route may be silent for as long as a busy one', async (t) => {
  const { connection, pass } = await afterChange(t, 'kept')
  await pass(14_000)
  assert.equal(connection.status, 'open')
  await pass(1_000)
  assert.equal(connection.status, 'aborted')
})

test('a connection that has ended during its check says nothing about the next one', async (t) => {
  const { laptop, peer, connection, givenUp, pass } = await afterChange(t, 'changed')
  await pass(0)
  connection.abort(new Error('reset'))
  await laptop.dial(peer.getMultiaddrs())
  await pass(2_500)
  assert.deepEqual(givenUp, [])
})

test('a laptop whose connection has died during a sleep gets its relay back, even if it is idle', async (t) => {
  t.after(stopAll)
  const relay = await startNode(new Recorder())
  const laptop = await startNode(new Recorder(), {
    listen: [],
    heartbeatMs: 600_000,
    bootstrap: relay.addresses()
  })
  const hasRelay = (): boolean => laptop.addresses().length > 0
  await until(hasRelay, 'an address at the relay')
  // The relay has forgotten the connection, so its system answers the next ping with a reset.
  const [old] = laptop.libp2p.getConnections()
  const { muxer, below } = byTimeline.get(old!.timeline)!
  t.mock.method(muxer as Required<typeof muxer>, 'ping', async () =>
    below.abort(new Error('ECONNRESET'))
  )
  await until(() => old!.status !== 'open', 'the check of the connection')
  await until(
    () => laptop.libp2p.getConnections().length > 0 && hasRelay(),
    'a new address at the relay'
  )
})
