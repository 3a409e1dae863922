// What stays in libp2p's peer store when strangers come and go.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { PeerData } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { until } from '../../../../test/support/wait.ts'
import { createIdentity } from '../src/identity.ts'
import { startHost } from './world.ts'

const newId = async () => peerIdFromString((await createIdentity()).id)

it('only strangers that are gone, and that the program has not marked, make room', async (t) => {
  const [host, connected, gone, used] = [
    await startHost(t),
    await startHost(t),
    await startHost(t),
    await startHost(t)
  ]
  const { peerStore } = host
  for (const peer of [connected, gone]) await peer.services.ping.ping(host.getMultiaddrs())
  await used.handle('/program/1.0.0', (stream) => stream.close())
  await host.dialProtocol(used.getMultiaddrs(), '/program/1.0.0')
  await Promise.all([gone.stop(), used.stop()])
  await until(() => host.getPeers().length === 1)
  const dialled = async (data: PeerData) => {
    const id = await newId()
    await assert.rejects(host.dial(id))
    return (await peerStore.merge(id, data)).id
  }
  const discovered = await peerStore.merge(await newId(), {})
  const marked = [
    await dialled({ tags: { friend: {} } }),
    await dialled({ metadata: { note: Uint8Array.of(1) } })
  ]
  for (let count = 0; count < 40; count++)
    await dialled({ metadata: { AgentVersion: new Uint8Array(2 ** 20) } })
  for (const id of [connected.peerId, used.peerId, discovered.id, ...marked])
    assert.ok(await peerStore.has(id))
  assert.equal(await peerStore.has(gone.peerId), false)
  await until(async () => (await peerStore.all()).length === 5 + 31)
})

it('the address of a Unix socket is not stored', async (t) => {
  const { peerStore } = await startHost(t)
  assert.deepEqual(
    (await peerStore.merge(await newId(), { multiaddrs: [multiaddr('/unix/socket')] })).addresses,
    []
  )
})
