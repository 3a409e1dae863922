// Tests that real local nodes match the assumptions of the simulation: they form an open network,
// and their datagrams are delayed. A busy machine only makes packets later, so no test has an upper
// bound on time.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { channel } from 'node:diagnostics_channel'
import { once } from 'node:events'
import test, { type TestContext } from 'node:test'
import { formatPeerVersion, ownPeerVersion } from '@halley/membership'
import { createIdentity } from '@halley/network'
import { createNode } from 'halley'
import { until } from '../../../../test/support/wait.ts'
import { Recorder } from '../../../dht/network/test/recorder.ts'
import { startNode, stopAll } from '../../../dht/network/test/world.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { delayDatagrams } from '../src/local/datagrams.ts'
import { differencesFromSimulation, slowStartWarning } from '../src/local/differences.ts'
import { Distances } from '../src/local/distances.ts'
import { networkOf } from '../src/local/halley.ts'

const HALLEY = 'depth: nodes\nworkload.objects: 1\nlatency: { model: constant, roundTrip: 80 ms }\n'
const settingsOf = (text: string) => readExperiment(text, '/one.yaml').runs[0]!.settings

/** Starts delaying datagrams. `place` registers a node and its port with the emulation. */
function emulate(t: TestContext, more = '') {
  const distances = new Distances(settingsOf(HALLEY + more), 1)
  distances.hasLatency = true
  t.after(delayDatagrams(distances))
  const place = (id: string, port: number) => {
    const number = distances.online.size
    distances.latency.place(number)
    distances.online.set(id, { number, incarnation: 0, isOpen: true })
    distances.ports.set(port, id)
  }
  return { distances, place }
}

test('the datagrams of real nodes take the emulated time in both directions', async (t) => {
  const { distances, place } = emulate(t)
  t.after(stopAll)
  const cluster = {
    kept: { id: 'one', former: [], isShared: true },
    placement: 'xor',
    known: new Set<string>(),
    isEmpty: () => true,
    keep: () => {}
  }
  const options = { agent: formatPeerVersion(ownPeerVersion('test')), cluster, smallNetwork: 0 }
  const first = await startNode(new Recorder(), options)
  place(first.self, Number(/tcp\/(\d+)/.exec(first.addresses()[0]!)![1]))
  const { id, privateKey } = await createIdentity()
  place(id, 0)
  await startNode(new Recorder(), { ...options, privateKey, bootstrap: first.addresses() })
  // TCP is not emulated here, so all that is counted is datagrams.
  await until(() => distances.traffic.get(id)?.received && distances.delays.packets >= 2)
  assert.ok(Math.abs(distances.delays.delayMs / distances.delays.packets - 40) < 1e-6)
})

test('a datagram arrives after its delay, but not if it is lost or its node has left', async (t) => {
  const { distances, place } = emulate(t)
  const [echo, socket] = [createSocket('udp4'), createSocket('udp4')]
  t.after(() => [echo.close(), socket.close()])
  echo.on('message', (packet, from) => echo.send(packet, from.port))
  await once(echo.bind(0, '127.0.0.1'), 'listening')
  const { port } = echo.address()
  place('asker', 0)
  place('echo', port)
  channel('halley.datagram.socket').publish({ socket, self: 'asker', port })
  const online = distances.online.get('echo')!
  distances.online.delete('echo')
  socket.send('to nobody', port)
  distances.online.set('echo', online)
  const began = performance.now()
  socket.send('hello', port)
  const [packet] = await once(socket, 'message', { signal: t.signal })
  assert.deepEqual([String(packet), performance.now() - began > 75], ['hello', true])

  const lossy = new Distances(settingsOf(`${HALLEY}loss: 25 %`), 1)
  Object.assign(lossy, { hasLatency: true, online: distances.online, latency: distances.latency })
  let arrived = 0
  for (let sent = 0; sent < 200; sent++) lossy.carryDatagram('asker', 'echo', () => arrived++)
  assert.equal(arrived, 0)
  await until(() => arrived > 125)
  assert.ok(arrived < 175)
})

test('local nodes are an open network unless they form a ring, as in the simulation', async (t) => {
  for (const [protocol, isOpen] of [
    ['kademlia', true],
    ['ring', false]
  ] as const) {
    const settings = settingsOf(`${HALLEY}overlay.protocol: ${protocol}`)
    const node = await createNode(networkOf(settings))
    t.after(() => node.stop())
    assert.equal(node.status().deployedLimits === undefined, isOpen)
  }
})

test('a start that outlasts the youth of an open network is warned of', () => {
  assert.match(slowStartWarning(settingsOf(HALLEY), 180_000)!, /took 3 min to join/)
  assert.equal(slowStartWarning(settingsOf(HALLEY), 119_000), undefined)
  assert.equal(slowStartWarning(settingsOf('nodes: 9'), 180_000), undefined)
})

test('the lab names the reasons for a difference that apply to the file', () => {
  const reasons = (text: string) =>
    differencesFromSimulation(settingsOf(text)).map(
      (one) => /open network|bytes|kad-dht|connect,|relays|lost|join|probation/.exec(one)?.[0]
    )
  assert.deepEqual(reasons(`${HALLEY}nodes: 20\noverlay.protocol: ring`), ['bytes'])
  assert.deepEqual(
    reasons('nodes: 50\noverlay: { protocol: kad-dht, handshake: 3 }\nchurn.rate: 1 /s'),
    []
  )
  assert.deepEqual(reasons('nodes: 50'), ['kad-dht', 'connect,'])
  assert.deepEqual(
    reasons(`${HALLEY}nodes: 9\nnat.share: 5 %\nloss: 1 %\nchurn.sessions.mean: 1 h`),
    ['open network', 'bytes', 'relays', 'lost', 'join', 'probation']
  )
})
