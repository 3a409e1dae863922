// Tests announcing, finding and withdrawing peers under a topic, also with hostile peers and
// faults. A topic's entries are stored in objects called buckets. The tests run on a simulated open
// network, with the real bucket in the real sandbox, under the default limits and budgets.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { sha256, type Value } from '@halley/model'
import { NodeTopics, type TopicParts } from '@halley/topics'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

/** Programs of all releases must agree on this key, so the bucket's code can never change. */
const pin = 'f8d405b5bfedc1406abdc7049b4c98deac21dc9d5a80de549b75655d17676e8e'
/**
 * The key of the first bucket of the topic "chat". The keys of further buckets add digits to it.
 */
const ROOT = `halley:topic/${pin}/${sha256(Buffer.from('chat').toString('hex'))}/`

const OTHER_ID = '12D3KooWLoSG7mFMvkiUuRQDPaTWQCUmQG6bkzuXXLTwV4yyFr99'

async function start(t: TestContext, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 3, open: true, story: false, ...options })
  t.after(() => network.close())
  const [ann, ben, eve] = network.nodes as [TestNode, TestNode, TestNode]
  return { network, ann, ben, eve }
}

/** The ids of all other peers that a node finds under "chat". */
async function found({ topics }: { topics: Pick<NodeTopics, 'find'> }): Promise<string[]> {
  return (await topics.find('chat', { limit: Infinity })).map(({ id }) => id).sort()
}

async function entriesAt(node: TestNode) {
  return (await node.get<{ entries: Record<string, Value>[] }>(ROOT)).value!.entries
}

const keyOf = (name: string) => generateKeyPairFromSeed('Ed25519', Buffer.from(sha256(name), 'hex'))

/**
 * A peer that borrows a node for its requests, so that there can be thousands. It renews only when
 * it is told to.
 */
async function peerAt(network: TestNetwork, number: number, parts: Partial<TopicParts> = {}) {
  const vector = [...Buffer.from(sha256(`place ${number}`), 'hex').subarray(0, 3)].map(
    (byte) => (byte - 128) * 0.6
  )
  return new NodeTopics({
    client: network.nodes[number % network.nodes.length]!,
    key: await keyOf(`peer ${number}`),
    idOf: (peer) => peer,
    addresses: () => [`/ip4/192.0.2.1/tcp/${number + 1}`],
    coordinates: () => ({ vector, height: 1, error: 0.1 }),
    now: () => network.time,
    sleep: () => new Promise(() => {}),
    warn: (_, error) => assert.fail(error),
    ...parts
  })
}

test('an announcement is renewed until a stop, expires after a crash, and leaves no object', async (t) => {
  const { network, ann } = await start(t)
  const [stopping, crashing] = [
    await network.join({ visitor: true }),
    await network.join({ visitor: true })
  ]
  assert.deepEqual(await found(ann), [])
  await Promise.all([
    stopping.topics.announce('chat'),
    crashing.topics.announce(Buffer.from('chat'))
  ])
  assert.deepEqual(await found(stopping), [crashing.id])
  crashing.crash()
  // The first renewal fails.
  network.partition([stopping])
  await network.advance('6m')
  network.heal()
  await network.advance('10m')
  assert.deepEqual(await found(ann), [stopping.id])
  await stopping.stop()
  assert.deepEqual(await found(ann), [])
  await network.advance('31m')
  assert.equal((await ann.get(ROOT)).found, false)
})

test('calls take effect in their order, and a node can withdraw after a restart', async (t) => {
  const { network, ann, ben } = await start(t, { placement: 'ring' })
  await Promise.all([ann.topics.announce('chat'), ann.topics.withdraw('chat')])
  await network.advance('6m')
  assert.deepEqual(await found(ben), [])
  await Promise.all([ann.topics.withdraw('chat'), ann.topics.announce('chat')])
  ann.crash()
  ann.restart()
  await network.advance('10s')
  assert.deepEqual(await found(ben), [ann.id])
  await ann.topics.withdraw('chat')
  assert.deepEqual(await found(ben), [])
})

test('nobody can announce or withdraw another peer, or replay its announcement', async (t) => {
  const { network, ann, ben, eve } = await start(t)
  await ann.topics.announce('chat')
  const [entry = {}] = await entriesAt(eve)
  const at = Number(entry.at) + 1
  const respelt = { ...entry, peer: String(entry.peer).toUpperCase() }
  for (const value of [{ ...entry, at }, { ...entry, at, body: '' }, respelt, null, 'text', { at }])
    await assert.rejects(eve.put(ROOT, { value, pin, update: true }), { code: 'REFUSED' })
  assert.deepEqual(await found(ben), [ann.id])

  const code = (await eve.source(ROOT))[0]!.source
  await eve.put(`${ROOT}0`, { code, value: { entries: [entry] } })
  assert.deepEqual((await eve.get<{ entries: [] }>(`${ROOT}0`)).value?.entries, [])
  await assert.rejects(eve.put(`${ROOT}0`, { value: entry, pin, update: true }), {
    code: 'REFUSED'
  })

  await ann.topics.withdraw('chat')
  await eve.topics.announce('chat')
  for (const wait of ['1s', '14m', '7m']) {
    await network.advance(wait)
    assert.equal((await eve.put(ROOT, { value: entry, pin, update: true })).value, 'untimely')
    assert.deepEqual(await found(ben), [eve.id])
  }
})

test('whoever comes first cannot take a topic over', async (t) => {
  const { ann, ben, eve } = await start(t)
  const other = 'export default { onUpdate: () => null }'
  for (const options of [{ code: other }, { value: 1 }, { value: 1, update: true }])
    await assert.rejects(eve.put(ROOT, options), { code: 'REFUSED' })
  await eve.topics.announce('chat')
  await ann.topics.announce('chat')
  await assert.rejects(eve.deploy(ROOT, { code: other, pin }), { code: 'REFUSED' })
  await assert.rejects(eve.delete(ROOT), { code: 'REFUSED' })
  const code = (await eve.source(ROOT))[0]!.source
  for (const options of [{ ttl: '1s' }, { n: 1 }])
    await assert.rejects(eve.put(`${ROOT}0`, { code, ...options }), { code: 'REFUSED' })
  assert.deepEqual(await found(ben), [ann.id, eve.id])
})

test('a bucket with other code or forged entries is passed over', async (t) => {
  const { network, ann, eve } = await start(t)
  await ann.topics.announce('chat')
  const [[entry], code] = [await entriesAt(eve), (await eve.source(ROOT))[0]!.source]
  const forged = { entries: [{ ...entry, at: network.time }, null], spillsUntil: 0 }
  await eve.put('foreign', { code: 'export default {}' })
  await eve.put('forged', { code: 'export default {}', value: forged })
  await eve.deploy('forged', { code })
  for (const root of ['foreign', 'forged']) {
    const client: TopicParts['client'] = {
      get: (key, options) => eve.get(key === ROOT ? root : key, options),
      put: (key, options) => eve.put(key === ROOT ? root : key, options)
    }
    const [peer, topics] = [
      await peerAt(network, 0, { client }),
      await peerAt(network, 1, { client })
    ]
    await peer.announce('chat')
    assert.equal((await found({ topics })).length, 1)
    await peer.withdraw('chat')
    assert.deepEqual(await found({ topics }), [])
  }
})

test('a peer that signs nonsense harms only itself', async (t) => {
  const { network, ann, eve } = await start(t)
  await ann.topics.announce('chat')
  const odd = {
    addresses: [`/ip4/192.0.2.1/tcp/1/p2p/${OTHER_ID}`],
    coordinates: { vector: [0, 0, 0], height: -9 }
  }
  for (const body of [
    '{',
    'null',
    '{"addresses":["/nowhere"]}',
    '{"addresses":7}',
    JSON.stringify(odd)
  ]) {
    const [key, at] = [await keyOf(body), Math.floor(network.time)]
    const signature = Buffer.from(await key.sign(Buffer.from(`${ROOT} ${at} ${body}`))).toString(
      'hex'
    )
    const value = { peer: Buffer.from(key.publicKey.raw).toString('hex'), at, body, signature }
    assert.equal((await eve.put(ROOT, { value, pin, update: true })).value, 'stored')
  }
  const [peer, ...others] = await (await peerAt(network, 0, { key: await keyOf(ann.id) })).find(
    'chat'
  )
  assert.deepEqual([others, peer?.estimatedRttMs], [[], undefined])
  assert.equal(String(peer?.multiaddrs), `/ip4/192.0.2.1/tcp/1/p2p/${peer?.id}`)
  await assert.rejects(ann.topics.announce(''), { code: 'REQUEST_INVALID' })
  await assert.rejects(ann.topics.find('chat', { limit: 0.5 }), { code: 'REQUEST_INVALID' })
  await assert.rejects(ann.topics.find('chat', { limt: 5 } as never), /no option "limt".*"limit"/)
})

test('buckets that both sides of a partition have filled with the largest entries are merged', async (t) => {
  const { network, ann, ben } = await start(t, { nodes: 2, n: 2, r: 1, w: 1 })
  const addresses = () => [
    ...Array.from({ length: 80 }, (_, at) => `/ip4/10.0.0.${at}/tcp/1`),
    '/dns4/bücher.example/tcp/1'
  ]
  await ann.topics.announce('chat')
  await network.advance('1s')
  network.partition([ann])
  await network.advance('30s')
  await ann.topics.withdraw('chat')
  for (let at = 0; at < 62; at++) await (await peerAt(network, at, { addresses })).announce('chat')
  network.heal()
  await network.advance('3m')
  // The 62 peers, and Ann's withdrawal.
  assert.equal((await entriesAt(ben)).length, 63)
  await (await peerAt(network, 0, { addresses })).withdraw('chat')
  assert.equal((await found(ben)).length, 61)
  assert.match(String((await ben.topics.find('chat'))[0]?.multiaddrs[0]), /bücher/)
})

test('nodes with a wrong clock or another quorum take part, also as homes', async (t) => {
  const { network, ann } = await start(t)
  for (const options of [
    { clockAheadMs: 3_600_000 },
    { clockAheadMs: -3_600_000 },
    { n: 5, w: 3 },
    { n: 1 }
  ])
    await network.join(options)
  await network.advance('1m')
  for (const [at, node] of [...network.nodes, ...network.nodes].entries()) {
    await node.topics.announce(`topic ${at}`)
    await ann.topics.announce(`topic ${at}`)
    assert.equal(
      (await node.topics.find(`topic ${at}`, { includeSelf: true })).length,
      node === ann ? 1 : 2
    )
  }
})

test('a new address is announced at the next check', async (t) => {
  const { network, ann } = await start(t)
  let [address, wake] = ['/ip4/192.0.2.1/tcp/1', () => {}]
  const sleep = () =>
    new Promise<void>((resolve) => {
      wake = resolve
    })
  await (await peerAt(network, 0, { addresses: () => [address], sleep })).announce('chat')
  address = `/ip4/192.0.2.2/tcp/1/p2p/${OTHER_ID}/p2p-circuit`
  wake()
  await network.advance('1s')
  const [peer] = await ann.topics.find('chat')
  assert.equal(String(peer?.multiaddrs), `${address}/p2p/${peer?.id}`)
})

test('a peer below the root is still found when the crowd above it is long gone', async (t) => {
  const { network, ann, ben } = await start(t)
  for (let at = 0; at < 32; at++) await (await peerAt(network, at)).announce('chat')
  await ann.topics.announce('chat')
  for (const wait of ['20m', '55m']) {
    await network.advance(wait)
    assert.deepEqual(await found(ben), [ann.id])
  }
})

test('a new topic takes one request, and as many round trips as a put with a context', async (t) => {
  const { network } = await start(t, { latencyMs: 100 })
  const visitor = await network.join({ visitor: true })
  const roundTrips = async (request: () => Promise<unknown>) => {
    const begun = network.now
    await request()
    return Math.round((network.now - begun) / 200)
  }
  await visitor.put('first', { value: 1 })
  const { context } = await visitor.get('second')
  assert.equal(await roundTrips(() => visitor.put('second', { value: 1, context })), 3)
  // A put without a context replaces what it has not seen, so its coordinator asks for permission
  // first.
  assert.equal(await roundTrips(() => visitor.put('third', { value: 1 })), 4)
  assert.equal(await roundTrips(() => visitor.topics.announce('chat')), 3)
  assert.equal(await roundTrips(() => visitor.topics.withdraw('chat')), 3)
})

test('a put that creates a bucket is checked like any other', async (t) => {
  const { ann, eve } = await start(t)
  await ann.topics.announce('chat')
  const [[value = {}], code] = [await entriesAt(eve), (await eve.source(ROOT))[0]!.source]
  await assert.rejects(eve.put(`${ROOT}0`, { code, pin, value }), { code: 'REFUSED' })
  await assert.rejects(eve.put(`${ROOT}0`, { code: `${code} `, pin, value }), { code: 'REFUSED' })
  await assert.rejects(eve.put(`${ROOT}0`, { pin, value }), { code: 'PIN_MISMATCH' })
  assert.equal((await eve.get(`${ROOT}0`)).found, false)
  await assert.rejects(eve.put('other', { code, pin, value }), { code: 'PIN_MISMATCH' })
  await eve.put(`${ROOT}0`, { code, pin })
  assert.equal((await eve.get(`${ROOT}0`)).found, true)
})

test('a topic does not wait for homes that have all crashed', async (t) => {
  const { network } = await start(t, { nodes: 7 })
  await network.advance('11m')
  const [ann, ben] = [await network.join({ visitor: true }), await network.join({ visitor: true })]
  await ann.topics.announce('chat')
  await network.advance('5s')
  const homes = network.replicas(ROOT).map(({ node }) => node)
  for (const node of network.nodes) if (homes.includes(node.id)) node.crash({ forGood: true })
  await network.advance('2m')
  assert.deepEqual(await found(ben), [])
  await ben.topics.announce('chat')
  assert.deepEqual(await found(ann), [ben.id])
  await network.advance('3m')
  assert.deepEqual(await found(ben), [ann.id])
})

test('a topic is found while newcomers have displaced its homes', async (t) => {
  const { network, ann } = await start(t)
  await network.advance('11m')
  await ann.topics.announce('chat')
  const newcomers = await Promise.all(Array.from({ length: 14 }, () => network.join()))
  for (const node of newcomers) assert.deepEqual(await found(node), [ann.id])
})

test('a topic works with one home, but not at a node that is cut off', async (t) => {
  const { network, ann, ben, eve } = await start(t)
  const visitor = await network.join({ visitor: true })
  network.partition([ann])
  await network.advance('1m')
  await assert.rejects(found(ann), { code: 'READ_QUORUM_UNMET' })
  await assert.rejects(ann.topics.announce('chat'), { code: 'READ_QUORUM_UNMET' })
  network.heal()
  await network.advance('2m')

  for (const home of [ben, eve]) home.crash()
  await visitor.topics.announce('chat')
  await ann.topics.announce('chat')
  assert.deepEqual([await found(ann), await found(visitor)], [[visitor.id], [ann.id]])
  await assert.rejects(visitor.put('value', { value: 1 }), { code: 'READ_QUORUM_UNMET' })
  for (const home of [ben, eve]) home.restart()
  await network.advance('2m')
  assert.deepEqual((await ben.inspect(ROOT)).quorum, { n: 3, r: 2, w: 2 })
  assert.deepEqual(await found(ben), [ann.id, visitor.id].sort())
})

test('a visiting node with a wrong clock announces and finds, although it has only one peer', async (t) => {
  const { network, ann } = await start(t, { nodes: 1, n: 1 })
  // A home doubts its own clock if its first peer shows another time.
  await network.join({ visitor: true })
  await ann.topics.announce('chat')
  const visitor = await network.join({ visitor: true, clockAheadMs: 3_600_000 })
  assert.deepEqual(await found(visitor), [ann.id])
  await visitor.topics.announce('chat')
  assert.deepEqual(await found(ann), [visitor.id])
})

// The median round trip to the 20 peers that a search finds must be below this `share` of the
// median to all peers.
for (const [count, tag, share] of [
  [150, '', 0.7],
  [10_000, ' [release]', 0.3]
] as const)
  test(`${count} peers all announce themselves, and find near ones${tag}`, async (t) => {
    const { network, ann } = await start(t, { nodes: 8, latencyMs: 20 })
    const peers = await Promise.all(Array.from({ length: count }, (_, at) => peerAt(network, at)))
    for (let at = 0; at < count; at += 50)
      await Promise.all(peers.slice(at, at + 50).map((peer) => peer.announce('chat')))
    const rtts = async (limit: number) =>
      (await peers[0]!.find('chat', { limit })).map((peer) => peer.estimatedRttMs!)
    const [near, all] = [await rtts(20), await rtts(Infinity)]
    t.diagnostic(
      `announced in ${Math.round(network.now / 1000)} s; median RTT ${near[10]} ms, of all ${all[count / 2]} ms`
    )
    assert.deepEqual([near.length, all.length], [20, count - 1])
    assert.deepEqual(
      near,
      near.toSorted((a, b) => a - b)
    )
    assert.ok(near[10]! < share * all[count / 2]!)
    await peers.at(-1)!.withdraw('chat')
    assert.equal((await found(ann)).length, count - 1)
  })
