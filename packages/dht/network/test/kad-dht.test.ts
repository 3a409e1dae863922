// The private parts of kad-dht that Halley uses, in the library that the nodes run.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, it } from 'node:test'
import { sharedPrefixBits } from '@halley/membership'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import type { PeerId } from '@libp2p/interface'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import { eventually, until } from '../../../../test/support/wait.ts'
import type { Host } from '../src/libp2p/host.ts'
import { askNearestBy, boundRoutingTable, routingTableOf } from '../src/overlay/kad-dht.ts'
import { nodePosition } from '../src/overlay/nearest.ts'
import { BUCKET_SIZE } from '../src/protocol.ts'
import { plainHost } from './world.ts'

const hosts: Host[] = []
after(() => Promise.all(hosts.map((host) => host.stop())))

async function start(): Promise<Host> {
  const host = await plainHost()
  hosts.push(host)
  host.addEventListener('connection:open', ({ detail }) => {
    // A host that stops meanwhile does not answer.
    host.services.identify.identify(detail).catch(() => {})
  })
  await host.start()
  return host
}

it('a node answers whom it knows near a key, without itself and the asker', async () => {
  const [asker, asked, third] = [await start(), await start(), await start()]
  for (const host of [asker, third]) await host.dial(asked.getMultiaddrs())
  const ask = askNearestBy(asker.services.dht)
  const signal = AbortSignal.timeout(60_000)
  let answer: string[] | undefined = []
  // Until identify has told the node which protocols the third one speaks.
  while (answer?.length === 0) answer = await ask(asked.peerId.toString(), Buffer.from('key'), signal)
  assert.deepEqual(answer, [third.peerId.toString()])
})

it('a bound keeps peers out of the routing table, and learns when one has left it', async () => {
  const [host, welcome, unwelcome] = [await start(), await start(), await start()]
  const released: string[] = []
  const bound = {
    admit: (id: string) => id === welcome.peerId.toString(),
    release: (id: string) => released.push(id)
  }
  boundRoutingTable(host.services.dht, bound, () => 'an address')
  const table = routingTableOf(host.services.dht)
  for (const peer of [welcome, unwelcome]) await host.dial(peer.getMultiaddrs())
  await eventually(() => table.add(welcome.peerId))
  await assert.rejects(table.add(unwelcome.peerId))
  released.length = 0
  await table.remove(welcome.peerId)
  await until(() => released.includes(welcome.peerId.toString()))
})

it('there is no answer from a node that is gone', async () => {
  const [asker, gone] = [await start(), await start()]
  await asker.dial(gone.getMultiaddrs())
  await gone.stop()
  const ask = askNearestBy(asker.services.dht)
  assert.equal(await ask(gone.peerId.toString(), Buffer.from('key'), AbortSignal.timeout(2_000)), undefined)
})

it('the routing table holds more neighbours than a bucket, even if they share seven bits with the node', async () => {
  const host = await start()
  const { kb } = (host.services.dht as unknown as { routingTable: Table }).routingTable
  // These peers do not exist, so they cannot be pinged.
  kb.verify = async () => true
  const own = nodePosition(host.peerId.toString())
  for (let found = 0; found < 2 * BUCKET_SIZE; ) {
    const peer = peerIdFromPublicKey(publicKeyFromRaw(randomBytes(32)))
    if (sharedPrefixBits(own, nodePosition(peer.toString())) < 7) continue
    await kb.add(peer)
    found++
  }
  assert.equal(kb.count(), 2 * BUCKET_SIZE)
})

interface Table {
  readonly kb: { add(peer: PeerId): Promise<void>; count(): number; verify: unknown }
}
