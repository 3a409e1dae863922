// Tests which connections a node keeps, and when two nodes close an idle one (they "part").
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import type { ClusterOptions } from '../src/cluster/greeting.ts'
import type { NodeLibp2p } from '../src/libp2p/types.ts'
import { tuned } from '../src/options.ts'
import { nodePosition } from '../src/overlay/nearest.ts'
import { IdleConnections, neighboursOf } from '../src/peers/idle.ts'
import { Presence } from '../src/peers/presence.ts'
import type { Network } from '../src/port.ts'
import { INTRODUCTION_PROTOCOL, PARTING_PROTOCOL, SWARM_PROTOCOL } from '../src/protocol.ts'
import { JsonChannel } from '../src/reach/json-channel.ts'
import { bytes, Recorder } from './recorder.ts'
import { addressOf, startHost, startNode, stopAll, type Tuning } from './world.ts'

after(stopAll)

const XOR: ClusterOptions = {
  kept: { id: 'own', former: [], isShared: true },
  placement: 'xor',
  known: new Set(),
  isEmpty: () => true,
  keep: () => {}
}
const VISITOR = { stores: false, isNewcomer: () => false, isEstablished: () => false }

/**
 * A node whose connections are idle after 100 ms. `parted` lists the peers that it has parted from.
 */
async function start(options: Tuning = {}) {
  const recorder = new Recorder()
  const parted: string[] = []
  const events = Object.assign(recorder, { onParted: (peer: string) => void parted.push(peer) })
  const network = await startNode(events, {
    cluster: XOR,
    idleMs: 100,
    keptConnections: 0,
    ...options
  })
  return { network, recorder, parted, libp2p: (network as Network & { libp2p: NodeLibp2p }).libp2p }
}

it('a node keeps its 20 nearest neighbours, and two nodes at each greater distance', () => {
  const nodes = Array.from({ length: 4_000 }, (_, at) => `node ${at}`)
  const [few, many] = [250, 4_000].map(
    (count) => neighboursOf(nodePosition('own'), nodes.slice(0, count)).size
  )
  assert.ok(few! > 20 && many! > few! && many! <= 20 + 2 * 8, `${few}, ${many}`)
})

it('a visiting node with a swarm asks another in a lookup only if it has no home', async (t) => {
  const options = { role: VISITOR, keptConnections: 48 }
  const [home, ann, ben] = [await start(), await start(options), await start(options)]
  await ben.libp2p.handle(SWARM_PROTOCOL, () => {})
  for (const { network } of [home, ann]) {
    await ben.libp2p.dial(addressOf(network))
    await until(() => ben.recorder.connected.has(network.self))
  }
  const { mock } = t.mock.method(Presence.prototype, 'reach')
  const timesAsked = ({ network }: typeof home) =>
    mock.calls.filter(({ arguments: [peer] }) => `${peer}` === network.self).length
  const lookUpUntil = (isDone: () => boolean) =>
    until(() => {
      ben.network.explore!()
      return isDone()
    })
  await lookUpUntil(() => timesAsked(home) >= 5)
  assert.equal(timesAsked(ann), 0)
  await home.network.stop()
  await lookUpUntil(() => timesAsked(ann) > 0)
})

it('a node parts from all but its neighbours, counts none as down, and notices later that one is gone', async () => {
  const node = await start({ role: VISITOR, forgetAfterMs: 100 })
  const homes = new Map<string, Awaited<ReturnType<typeof start>>>()
  // The homes that are not the node's neighbours, so that it need not stay connected to them.
  const spare = (): string[] => {
    const neighbours = neighboursOf(nodePosition(node.network.self), [...homes.keys()])
    return [...homes.keys()].filter((id) => !neighbours.has(id)).sort()
  }
  while (spare().length < 2) {
    const home = await start()
    homes.set(home.network.self, home)
    await node.libp2p.dial(addressOf(home.network))
  }
  const idle = () => node.network.peers().filter((peer) => peer.idle && peer.connected)
  await until(() => idle().length === spare().length, 'the partings')
  assert.deepEqual(node.parted.toSorted(), spare())
  assert.equal(node.libp2p.getPeers().length, homes.size - spare().length)
  assert.equal(node.recorder.connected.size, homes.size, 'no peer was reported as lost')
  assert.equal(node.network.neighbours().length, homes.size, 'all are still homes')

  const [back, gone] = [homes.get(spare()[0]!)!, homes.get(spare()[1]!)!]
  const streams: string[] = []
  back.libp2p.use((stream, connection, next) => {
    streams.push(stream.protocol)
    next(stream, connection)
  })
  // The recorder refuses a peer that connects twice.
  node.recorder.connected.delete(back.network.self)
  back.recorder.connected.clear()
  node.network.send(back.network.self, bytes('again'))
  await back.recorder.until('the frame', () => back.recorder.texts().includes('again'))
  assert.equal(streams[0], INTRODUCTION_PROTOCOL)
  assert.ok(!streams.includes('/ipfs/id/1.0.0'))

  await gone.network.stop()
  node.network.send(gone.network.self, bytes('anybody?'))
  await until(
    () => !node.network.peers().some(({ id }) => id === gone.network.self),
    'the node is forgotten'
  )

  const brief = await start({ role: VISITOR, abandonAfterMs: 100 })
  const others = [...homes.values()].filter((home) => home !== gone)
  const isAllNeeded = (): boolean =>
    neighboursOf(
      nodePosition(brief.network.self),
      others.map(({ network }) => network.self)
    ).size === others.length
  while (isAllNeeded()) others.push(await start())
  for (const { network } of others) await brief.libp2p.dial(addressOf(network))
  const parted = await until(() => brief.parted[0], 'a parting')
  await until(() => !brief.network.neighbours().some(({ id }) => id === parted), 'its expiry')
})

it('a connection is not idle if the program has used it, or has tagged its peer', async (t) => {
  const host = await startHost(t)
  const [unused, used, tagged] = [await startHost(t), await startHost(t), await startHost(t)]
  for (const peer of [unused, used, tagged]) await host.dial(peer.getMultiaddrs())
  const idle = new IdleConnections(host, tuned({ idleMs: 600_000 }), {
    homes: () => [],
    mayPart: () => true
  })
  t.after(idle.stop)
  await host.handle(PARTING_PROTOCOL, (...from) => idle.accept(...from))
  await host.peerStore.merge(tagged.peerId, { tags: { friend: {} } })
  await used.handle('/request/1.0.0', (stream) => stream.close())
  await (await host.dialProtocol(used.peerId, '/request/1.0.0')).close()
  await until(
    () => host.getConnections().every(({ streams }) => streams.length === 0),
    'the end of the request'
  )
  const refusals = [unused, used, tagged].map(async (peer) =>
    new JsonChannel(await peer.dialProtocol(host.peerId, PARTING_PROTOCOL), 60_000).request({})
  )
  assert.deepEqual(await Promise.all(refusals), [undefined, 'in use', 'in use'])
})
