// Halley nodes beside libp2p nodes that know nothing of Halley.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { identify, identifyPush } from '@libp2p/identify'
import type { Libp2p } from '@libp2p/interface'
import { kadDHT, passthroughMapper, type QueryEvent } from '@libp2p/kad-dht'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { ping } from '@libp2p/ping'
import { eventually, until } from '../../support/wait.ts'
import { ECHO, echo, say, startNode, startPlain } from './nodes.ts'

const SECRET = 'a'.repeat(64)

const usual = () => ({ identify: identify(), push: identifyPush(), ping: ping() })

function startKad(t: TestContext) {
  const dht = kadDHT({
    protocol: '/halley/kad/1.0.0',
    peerInfoMapper: passthroughMapper,
    validators: { any: async () => {} },
    selectors: { any: () => 0 },
    clientMode: false,
    initialQuerySelfInterval: 0
  })
  return startPlain(t, { services: { ...usual(), dht } })
}

function tableSize({ services }: Libp2p): number {
  return (services.dht as { routingTable: { size: number } }).routingTable.size
}

for (const [kind, services] of [
  ['the usual services', usual],
  ['no service at all', () => ({})]
] as const)
  test(`a peer with ${kind} shares a protocol with a node, and is no home`, async (t) => {
    const node = await startNode(t, { n: 1 })
    const plain = await startPlain(t, {
      services: services(),
      privateKey: await generateKeyPair('secp256k1')
    })
    for (const libp2p of [node.libp2p, plain]) await libp2p.handle(ECHO, echo)
    assert.equal(await say(plain, node.libp2p.getMultiaddrs(), 'in'), 'in')
    assert.equal(await say(node.libp2p, plain.peerId, 'out'), 'out')
    // A ping waits for admission, without which the connection would soon be closed.
    assert.equal(await say(plain, node.libp2p.peerId, 'ping', '/ipfs/ping/1.0.0'), 'ping')
    await node.set('key', 1)
    assert.deepEqual([await node.lookup('key'), node.peers()], [[node.id], []])
  })

test('a topology of a peer learns of a handler that is added later', async (t) => {
  const [node, plain] = [await startNode(t), await startPlain(t, { services: usual() })]
  const seen: string[] = []
  await plain.register(ECHO, { onConnect: (peer) => void seen.push(peer.toString()) })
  await plain.services.ping.ping(node.libp2p.getMultiaddrs())
  await node.libp2p.handle(ECHO, echo)
  await until(() => seen.includes(node.id))
})

test('a handler that throws is logged, and its peer stays connected', async (t) => {
  const [node, plain] = [await startNode(t), await startPlain(t, { services: usual() })]
  await node.libp2p.handle('/broken/1.0.0', () => Promise.reject(new TypeError('a bug')))
  await node.libp2p.handle(ECHO, echo)
  const connection = await plain.dial(node.libp2p.getMultiaddrs())
  await assert.rejects(say(plain, node.libp2p.peerId, 'one', '/broken/1.0.0'))
  assert.equal(await say(plain, node.libp2p.peerId, 'two'), 'two')
  assert.deepEqual(
    node.logged('libp2p-handler-failed').map(({ message }) => message),
    ['the handler of /broken/1.0.0 failed: a bug']
  )
  assert.deepEqual([connection.status, node.logged('peer-fault')], ['open', []])
})

test("a secret keeps strangers from the program's protocols, in both directions", async (t) => {
  const node = await startNode(t, { secrets: [SECRET] })
  const [served, seen] = [[] as string[], [] as string[]]
  await node.libp2p.handle(ECHO, (stream, { remotePeer }) => {
    served.push(remotePeer.toString())
    return echo(stream)
  })
  await node.libp2p.register(ECHO, { onConnect: (peer) => void seen.push(peer.toString()) })
  // This replaces the middleware of the protocol.
  node.libp2p.use(ECHO, (stream, connection, next) => next(stream, connection))
  for (const stranger of [
    await startPlain(t, { services: usual() }),
    await startPlain(t),
    (await startNode(t)).libp2p,
    (await startNode(t, { secrets: ['b'.repeat(64)] })).libp2p
  ]) {
    await stranger.handle(ECHO, echo)
    await assert.rejects(say(stranger, node.libp2p.getMultiaddrs(), 'in'))
    await assert.rejects(say(node.libp2p, stranger.getMultiaddrs(), 'out'))
  }
  const member = await startNode(t, { secrets: [SECRET], bootstrap: node.addresses() })
  await member.libp2p.handle(ECHO, echo)
  assert.equal(await say(member.libp2p, node.libp2p.peerId, 'in'), 'in')
  await until(() => seen.length > 0)
  assert.deepEqual([served, [...new Set(seen)]], [[member.id], [member.id]])
})

test('a kad-dht node finds peers through Halley, stores nothing there, and is not cut off', async (t) => {
  const first = await startNode(t)
  const others = [
    await startNode(t, { bootstrap: first.addresses() }),
    await startNode(t, { bootstrap: first.addresses() })
  ]
  const nodes = [first, ...others]
  const [kad, reader] = [await startKad(t), await startKad(t)]
  const connection = await kad.dial(first.libp2p.getMultiaddrs())
  for (const { libp2p } of others) {
    const { multiaddrs } = await eventually(() => kad.peerRouting.findPeer(libp2p.peerId))
    assert.ok(libp2p.getMultiaddrs()[0]?.toString().startsWith(String(multiaddrs[0])))
  }

  await until(() => tableSize(kad) === 3)
  const key = Buffer.from('/any/key')
  for (const bytes of [10, 100_000]) {
    const events: QueryEvent[] = await Array.fromAsync(
      kad.services.dht.put(key, new Uint8Array(bytes))
    )
    assert.equal(events.filter(({ name }) => name === 'QUERY_ERROR').length, 3)
  }
  // Its hash is not SHA-256, for which Halley answers a search as it does a lookup.
  const cid = peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toCID()
  await kad.contentRouting.provide(cid)
  assert.equal(connection.status, 'open')
  await kad.stop()
  await until(() => nodes.every(({ libp2p }) => tableSize(libp2p) === 2), 'the nodes to forget it')

  await reader.dial(first.libp2p.getMultiaddrs())
  await until(() => tableSize(reader) === 3)
  for (const search of [reader.services.dht.get(key), reader.services.dht.findProviders(cid)]) {
    const names = (await Array.fromAsync(search)).map(({ name }) => name)
    assert.ok(names.includes('PEER_RESPONSE'))
    assert.doesNotMatch(names.join(), /VALUE|PROVIDER|ERROR/)
  }
  await first.set('key', 1)
  for (const node of nodes) {
    assert.deepEqual(node.logged('peer-fault'), [])
    assert.deepEqual((await node.lookup('key')).sort(), nodes.map(({ id }) => id).sort())
  }
  await assert.rejects(first.libp2p.contentRouting.provide(cid), { name: 'NoContentRoutersError' })
})
