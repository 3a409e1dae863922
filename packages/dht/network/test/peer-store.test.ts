// The peer store in memory, compared with libp2p's own.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/model'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Libp2p, Peer, PeerData } from '@libp2p/interface'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { PEER_ADDRESSES } from '../src/addresses.ts'
import { plainHost } from './world.ts'

const at = (port: number) => multiaddr(`/ip4/127.0.0.1/tcp/${port}`)
const newPeer = async () => peerIdFromPrivateKey(await generateKeyPair('Ed25519'))

function shown({ id, addresses, protocols, metadata, tags }: Peer) {
  return {
    id: id.toString(),
    addresses: addresses.map(({ multiaddr, isCertified }) => `${multiaddr} ${isCertified}`),
    protocols,
    metadata: [...metadata].map(([name, bytes]) => `${name} ${[...bytes]}`).sort(),
    tags: [...tags].map(([name, { value }]) => `${name} ${value}`).sort()
  }
}

test('random changes give the same peers and the same events as in libp2p', async () => {
  const prng = createPrng('peer store')
  const hosts: Libp2p[] = [await plainHost(), await createLibp2p({ start: false })]
  const events = hosts.map((host) => {
    const seen: unknown[] = []
    host.addEventListener('peer:update', ({ detail: { peer, previous } }) =>
      seen.push([shown(peer), previous && shown(previous)])
    )
    return seen
  })
  const ids = [await newPeer(), await newPeer()]
  const some = <T>(all: T[]): T[] => all.filter(() => prng.chance(0.4))
  for (let step = 0; step < 300; step++) {
    const id = prng.pick(ids)
    const parts: PeerData[] = [
      { multiaddrs: some([at(1), at(2), at(2).encapsulate(`/p2p/${id}`)]) },
      { addresses: some([at(2), at(3)]).map((multiaddr) => ({ multiaddr, isCertified: prng.chance(0.5) })) },
      { protocols: some(['/b', '/a']) },
      { metadata: { [prng.pick(['a', 'b'])]: prng.pick([undefined, Uint8Array.of(1), Uint8Array.of(2)]) } },
      { tags: new Map([[prng.pick(['a', 'b']), prng.pick([undefined, {}, { value: 7 }])]]) }
    ]
    const data: PeerData = Object.assign({}, ...some(parts))
    const method = prng.pick(['merge', 'merge', 'merge', 'patch', 'patch', 'save', 'delete'] as const)
    const states = []
    for (const { peerStore } of hosts) {
      await (method === 'delete' ? peerStore.delete(id) : peerStore[method](id, data))
      const all = await peerStore.all({ filters: [({ protocols }) => protocols.includes('/a')] })
      const peer = await peerStore.get(id).then(shown, (error: Error) => error.name)
      states.push([await peerStore.has(id), peer, all.map((one) => one.id.toString()).sort()])
    }
    assert.deepEqual(states[0], states[1], `step ${step}`)
  }
  assert.deepEqual(events[0], events[1])
})

test('a tag expires, an RSA id gets its key back, and no pooled buffer is kept alive', async (t) => {
  const { peerStore } = await plainHost()
  const key = await generateKeyPair('RSA', 512)
  const id = peerIdFromString(peerIdFromPrivateKey(key).toString())
  const tags = { brief: { ttl: 1_000 }, lasting: {} }
  await peerStore.merge(id, { publicKey: key.publicKey, tags, metadata: { a: Buffer.from('b') } })
  const later = Date.now() + 2_000
  t.mock.method(Date, 'now', () => later)
  const peer = await peerStore.get(id)
  assert.deepEqual([...peer.tags.keys()], ['lasting'])
  assert.ok(key.publicKey.equals(peer.id.publicKey))
  assert.equal(peer.metadata.get('a')?.buffer.byteLength, 1)
  await assert.rejects(peerStore.merge(await newPeer(), { publicKey: key.publicKey }), /does not match/)
})

test('too many addresses from others leave those that the peer has reported, and unusable ones are dropped', async () => {
  const { peerStore } = await plainHost()
  const id = await newPeer()
  await peerStore.merge(id, { addresses: [{ multiaddr: at(1), isCertified: true }] })
  await peerStore.merge(id, { multiaddrs: Array.from({ length: 2 * PEER_ADDRESSES }, (_, n) => at(n + 2)) })
  await peerStore.merge(id, { multiaddrs: [multiaddr('/unix/socket')] })
  assert.deepEqual((await peerStore.getInfo(id)).multiaddrs.map(String), [String(at(1))])
})
