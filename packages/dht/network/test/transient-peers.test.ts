// What stays in libp2p's peer store when strangers come and go, and when time passes.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { it, type TestContext } from 'node:test'
import { type PeerData, type PeerId, peerRoutingSymbol } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { until } from '../../../../test/support/wait.ts'
import { createIdentity } from '../src/identity.ts'
import type { Host } from '../src/libp2p/host.ts'
import { ProgramServices } from '../src/libp2p/services.ts'
import { Directory } from '../src/peers/directory.ts'
import { startHost } from './world.ts'

const HOUR_MS = 3_600_000
const newId = async () => peerIdFromString((await createIdentity()).id)
/** No transport dials it. */
const at = (port: number) => multiaddr(`/ip4/127.0.0.1/udp/${port}`)
const addressesOf = async ({ peerStore }: Host, id: PeerId) =>
  (await peerStore.getInfo(id)).multiaddrs.map(String)

function skipAhead(t: TestContext, ms: number): void {
  const { now } = Date
  t.mock.method(Date, 'now', () => now() + ms)
}

it('only strangers that are gone, and that the program has not marked, make room', async (t) => {
  const directory = new Directory()
  const host = await startHost(t, { directory })
  const start = () => startHost(t)
  const [connected, gone, left, used, noted] = await Promise.all([
    start(),
    start(),
    start(),
    start(),
    start()
  ])
  const { peerStore, services } = host
  for (const peer of [connected, gone, noted]) await peer.services.ping.ping(host.getMultiaddrs())
  await services.identify.identify(await host.dial(gone.peerId))
  await peerStore.merge(noted.peerId, { multiaddrs: [at(1)] })
  await host.dial(left.getMultiaddrs())
  await used.handle('/program/1.0.0', (stream) => stream.close())
  await host.dialProtocol(used.getMultiaddrs(), '/program/1.0.0')
  await Promise.all([gone, left, used, noted].map((peer) => peer.stop()))
  await until(() => host.getPeers().length === 1)
  // A new peer that the host has dialled in vain, and then stored with `data`.
  const dialled = async (data: PeerData) => {
    const id = await newId()
    await assert.rejects(host.dial(id))
    return (await peerStore.merge(id, data)).id
  }
  const discovered = await peerStore.merge(await newId(), {})
  const marked = [
    await dialled({ tags: { friend: {} } }),
    await dialled({ metadata: { note: Uint8Array.of(1) } }),
    await dialled({ multiaddrs: [at(1)] })
  ]
  const found = await newId()
  directory.sighted(`${found}`, [`${at(1)}`])
  await host.peerRouting.findPeer(found)
  assert.ok(await peerStore.has(found))
  for (let count = 0; count < 40; count++)
    await dialled({ metadata: { AgentVersion: new Uint8Array(2 ** 20) } })
  for (const id of [connected.peerId, used.peerId, noted.peerId, discovered.id, ...marked])
    assert.ok(await peerStore.has(id))
  // The seven above, and as many of the forty large strangers as fit into 32 MiB.
  await until(async () => (await peerStore.all()).length === 7 + 31)
})

it('what the program has stored is there a year later', async (t) => {
  const [host, friend, other] = [await startHost(t), await startHost(t), await newId()]
  await host.peerStore.merge(friend.peerId, { multiaddrs: friend.getMultiaddrs() })
  await host.peerStore.merge(other, {
    tags: { lasting: {}, brief: { ttl: HOUR_MS } },
    protocols: ['/a']
  })
  skipAhead(t, 365 * 24 * HOUR_MS)
  const { tags, protocols } = await host.peerStore.get(other)
  assert.deepEqual([...tags.keys(), ...protocols], ['lasting', '/a'])
  await host.dial(friend.peerId)
})

it('a peer is looked up if a dial fails at addresses that are an hour old, unless it is a node', async (t) => {
  const [moved, node, nowhere] = [await startHost(t), await newId(), await newId()]
  const asked: string[] = []
  const findPeer = async (id: PeerId) => {
    asked.push(`${id}`)
    return id.equals(moved.peerId) ? { id, multiaddrs: moved.getMultiaddrs() } : assert.fail()
  }
  const directory = new Directory()
  const services = new ProgramServices({ router: () => ({ [peerRoutingSymbol]: { findPeer } }) })
  const host = await startHost(t, { services, directory })
  directory.learn(`${node}`, [`${at(1)}`])
  const ids = [moved.peerId, node, nowhere]
  for (const id of ids) await host.peerStore.merge(id, { multiaddrs: [at(1)] })
  for (const id of ids) await assert.rejects(host.dial(id))
  assert.deepEqual(asked, [])
  skipAhead(t, HOUR_MS)
  await host.dial(moved.peerId)
  const unknown = await newId()
  for (const id of [node, nowhere, nowhere, unknown])
    await assert.rejects(host.dial(id), { name: 'NoValidAddressesError' })
  assert.deepEqual(asked, [moved.peerId, nowhere, unknown].map(String))
})

it('what others say of a node replaces what they said before, and leaves the program’s address', async (t) => {
  const directory = new Directory()
  const [host, id] = [await startHost(t, { directory }), await newId()]
  await host.peerStore.merge(id, { multiaddrs: [at(1)] })
  const said = (round: number) =>
    Array.from({ length: 16 }, (_, index) => `${at(16 * round + index + 1)}`)
  for (let round = 0; round < 8; round++) {
    directory.learn(`${id}`, said(round))
    await assert.rejects(host.dial(id))
  }
  assert.deepEqual(
    (await addressesOf(host, id)).sort(),
    [`${at(1)}`, ...said(6), ...said(7)].sort()
  )
})

it('an address that the store could not read back, or of a Unix socket, is not stored', async (t) => {
  const [host, id] = [await startHost(t), await newId()]
  const kept = `/p2p/${host.peerId}/p2p-circuit`
  const multiaddrs = ['/unix/socket', '/ip4/127.0.0.1/ipcidr/999', kept].map((text) =>
    multiaddr(text)
  )
  await host.peerStore.merge(id, { multiaddrs })
  assert.deepEqual(await addressesOf(host, id), [kept])
})

it('identify and its push pass on only usable addresses, and undo no write of the program', async (t) => {
  const odd = ['/unix/socket', '/dns/a\nb/tcp/1'].map((text) => multiaddr(text))
  let usable = at(1)
  const [host, peer] = [
    await startHost(t),
    await startHost(t, { announced: () => [usable, ...odd] })
  ]
  const told: Multiaddr[][] = []
  host.addEventListener('peer:identify', ({ detail }) =>
    told.push(detail.listenAddrs, detail.signedPeerRecord!.addresses)
  )
  const outbound = await host.dial(peer.services.transportManager.getAddrs())
  // The program writes between identify's read of the entry and its write.
  const get = host.peerStore.get.bind(host.peerStore)
  t.mock.method(host.peerStore, 'get').mock.mockImplementationOnce(async (id) => {
    const entry = await get(id)
    await host.peerStore.merge(id, { metadata: { note: randomBytes(1) } })
    return entry
  })
  await host.services.identify.identify(outbound)
  assert.deepEqual(await addressesOf(host, peer.peerId), [`${at(1)}`])
  assert.ok((await get(peer.peerId)).metadata.has('note'))
  await peer.services.identify.identify(await peer.dial(host.peerId))
  usable = at(2)
  await peer.services.push.push()
  await until(() => told.join().includes(`${at(2)}`))
  assert.deepEqual(new Set(told.flat().map(String)), new Set([`${at(1)}`, `${at(2)}`]))
})
