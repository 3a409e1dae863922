// The private parts of kad-dht that Halley uses, in the library that the nodes run.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, it } from 'node:test'
import { sharedPrefixBits } from '@halley/membership'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import type { Host } from '../src/libp2p/host.ts'
import { askNearestBy, routingTableOf } from '../src/overlay/kad-dht.ts'
import { nodePosition } from '../src/overlay/nearest.ts'
import { BUCKET_SIZE } from '../src/protocol.ts'
import { addTo, plainHost } from './world.ts'

const ADDRESS = '/ip4/127.0.0.1/tcp/1'

const hosts: Host[] = []
after(() => Promise.all(hosts.map((host) => host.stop())))

async function start(): Promise<Host> {
  const host = await plainHost()
  hosts.push(host)
  await host.start()
  return host
}

it('a node answers whom it knows near a key, without itself and the asker', async () => {
  const [asker, asked, third] = [await start(), await start(), await start()]
  await asker.dial(asked.getMultiaddrs())
  for (const host of [asker, third]) await addTo(asked, host)
  const ask = (key: string) =>
    askNearestBy(asker.services.dht)(
      asked.peerId.toString(),
      Buffer.from(key),
      AbortSignal.timeout(60_000)
    )
  const named = [third.peerId.toString()]
  assert.deepEqual(await Promise.all(['a', 'b', 'c'].map(ask)), [named, named, named])
  const [stream, ...others] = asker.getConnections().flatMap(({ streams }) => streams)
  assert.deepEqual(
    [others, asker.getPeers().length],
    [[], 1],
    'one stream, and no dial of the named node'
  )

  // As kad-dht does with an idle stream.
  asked.getConnections()[0]?.streams[0]?.abort(new Error('idle'))
  assert.deepEqual([await ask('d'), stream?.status], [named, 'reset'])
  await asker.dial(third.peerId)
})

it('a bound keeps peers out of the routing table, and learns when one has left it', async () => {
  const [host, welcome, unwelcome] = [await start(), await start(), await start()]
  const released: string[] = []
  const table = routingTableOf(host.services.dht)
  table.bound = {
    admit: (id) => id === welcome.peerId.toString(),
    release: (id) => released.push(id)
  }
  await addTo(host, welcome)
  await assert.rejects(addTo(host, unwelcome))
  await table.remove(welcome.peerId)
  assert.equal(released.at(-1), welcome.peerId.toString())
})

it('there is no answer from a node that is gone', async () => {
  const [asker, gone] = [await start(), await start()]
  await asker.dial(gone.getMultiaddrs())
  await gone.stop()
  const ask = askNearestBy(asker.services.dht)
  assert.equal(
    await ask(gone.peerId.toString(), Buffer.from('key'), AbortSignal.timeout(2_000)),
    undefined
  )
})

it('the routing table holds more neighbours than a bucket, even if they share seven bits with the node', async () => {
  const host = await start()
  const table = routingTableOf(host.services.dht)
  const own = nodePosition(host.peerId.toString())
  for (let found = 0; found < 2 * BUCKET_SIZE;) {
    const peer = peerIdFromPublicKey(publicKeyFromRaw(randomBytes(32)))
    if (sharedPrefixBits(own, nodePosition(peer.toString())) < 7) continue
    await table.add(peer, [ADDRESS], ADDRESS)
    found++
  }
  assert.equal(table.nearest(own, 100).length, 2 * BUCKET_SIZE)
})

it('nodes that are added at once all enter the table, without a dial or an entry in the peer store', async () => {
  const host = await start()
  const table = routingTableOf(host.services.dht)
  const peers = Array.from({ length: 200 }, () =>
    peerIdFromPublicKey(publicKeyFromRaw(randomBytes(32)))
  )
  await Promise.all([
    ...peers.map((peer) => table.add(peer, [ADDRESS], ADDRESS)),
    table.remove(peers[0]!)
  ])
  assert.deepEqual(table.nearest(randomBytes(32), 999).sort(), peers.slice(1).map(String).sort())
  assert.deepEqual([host.getDialQueue(), await host.peerStore.all()], [[], []])
})

it('a search that finds nobody lets the event loop turn, because a random walk repeats it at once', async () => {
  const [host, other] = [await start(), await start()]
  const search = async () => {
    const found: string[] = []
    for await (const { id } of host.peerRouting.getClosestPeers(randomBytes(32)))
      found.push(id.toString())
    return found
  }
  let turned = false
  setTimeout(() => {
    turned = true
  })
  assert.deepEqual([await search(), turned], [[], true])

  await host.dial(other.getMultiaddrs())
  await addTo(host, other)
  assert.deepEqual(await search(), [other.peerId.toString()])
})
