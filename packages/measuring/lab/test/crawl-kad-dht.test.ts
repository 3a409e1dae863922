// Tests the crawler's side of kad-dht against a libp2p node on loopback whose answers the test
// writes.
//
// The foreign addresses here are never dialled, even by a faulty crawler: a crawl meets only those
// with QUIC, for which it has no transport.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { it, type TestContext } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { steadyMs } from '@halley/clock'
import { sharedPrefixBits } from '@halley/membership'
import { identify } from '@libp2p/identify'
import { tcp } from '@libp2p/tcp'
import { lpStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { until } from '../../../../test/support/wait.ts'
import { Crawl } from '../src/crawl/crawl.ts'
import { walkKadDht } from '../src/crawl/study.ts'
import type { Link } from '../src/crawl/walker.ts'
import { identityOf, keyOf, positionOf } from '../src/local/identities.ts'

const KAD = '/test/kad/1.0.0'
const { id: OTHER } = await identityOf(1, 0)

/** `varint`, `field` and `peer` encode the protobuf of kad-dht's messages. */
const varint = (n: number): number[] => (n < 128 ? [n] : [128 | (n & 127), ...varint(n >>> 7)])
const field = (number: number, bytes: ArrayLike<number>) => [
  ...varint(8 * number + 2),
  ...varint(bytes.length),
  ...Array.from(bytes)
]
const peer = (id: string, ...addresses: (string | number[])[]) =>
  field(8, [
    ...addresses.flatMap((one) => field(2, typeof one === 'string' ? multiaddr(one).bytes : one)),
    ...field(1, keyOf(id))
  ])

/**
 * Starts a node that replies with the bytes in its `answer`, and records its `requests`. If
 * `answer` is undefined, the node is silent.
 */
async function scriptedNode(t: TestContext, { protocols = [KAD], identifies = true } = {}) {
  const libp2p = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    ...(identifies && { services: { identify: identify() } }),
    nodeInfo: { userAgent: 'scripted' }
  })
  t.after(() => libp2p.stop())
  const script = { answer: [] as number[] | undefined, requests: [] as number[][] }
  await libp2p.handle(protocols, async (stream) => {
    const messages = lpStream(stream)
    script.requests.push([...(await messages.read()).subarray()])
    if (script.answer !== undefined) await messages.write(Uint8Array.from(script.answer))
  })
  return Object.assign(script, {
    libp2p,
    address: `${libp2p.getMultiaddrs()[0]}`,
    id: `${libp2p.peerId}`
  })
}

async function walkerFrom(t: TestContext, bootstrap: string[], protocol?: string) {
  const walker = await walkKadDht({ bootstrap, agent: 'the crawler', protocol })
  t.after(() => walker[Symbol.asyncDispose]())
  return walker
}

/** Opens a link to a node. `ask` then asks that node for the contacts nearest to its own id. */
async function visit(
  t: TestContext,
  { address }: { address: string },
  protocol?: string,
  stop = t.signal
) {
  const walker = await walkerFrom(t, [address], protocol)
  const traffic = { requests: 0, timeouts: 0 }
  const link = (await walker.open(address, traffic, stop)) as Link
  return { walker, traffic, link, ask: () => link.nearest(walker.positionOf(link.id), 256) }
}

it('introduces itself, asks for a node’s own key, and hangs up', async (t) => {
  const node = await scriptedNode(t, { protocols: ['/another/1.0.0', KAD] })
  const introduced = new Promise<{ agentVersion?: string; peerId: object; listenAddrs: unknown[] }>(
    (resolve) => node.libp2p.addEventListener('peer:identify', ({ detail }) => resolve(detail))
  )
  const began = steadyMs()
  const { walker, link, traffic, ask } = await visit(t, node)
  assert.ok(link.ms > 0 && link.ms < steadyMs() - began)
  assert.deepEqual([link.id, link.agent, walker.protocol?.()], [node.id, 'scripted', KAD])
  assert.deepEqual(walker.start, [{ id: node.id, address: node.address }])
  const { agentVersion, peerId, listenAddrs } = await introduced
  assert.deepEqual([agentVersion, listenAddrs], ['the crawler', []])

  node.answer = [...peer(`${peerId}`), ...peer(OTHER)]
  const key = keyOf(node.id)
  assert.deepEqual(await ask(), {
    target: positionOf(key),
    contacts: [{ id: OTHER, addresses: [] }]
  })
  assert.deepEqual(
    [node.requests, traffic],
    [[[8, 4, ...field(2, key)]], { requests: 1, timeouts: 0 }]
  )
  const [connection] = node.libp2p.getConnections()
  await until(() =>
    connection!.streams.every((one) => one.protocol !== KAD || one.remoteWriteStatus === 'closed')
  )

  // Each visit has a connection of its own, so that the end of one does not cut another short.
  const second = (await walker.open(node.address, traffic, t.signal)) as Link
  await link.close?.()
  await until(() => connection!.status === 'closed')
  assert.ok('contacts' in (await second.nearest(positionOf(key), 256)))
  await walker[Symbol.asyncDispose]()
  await until(() => node.libp2p.getConnections().length === 0)
})

it('finds a key for any prefix of up to 20 bits', async (t) => {
  const node = await scriptedNode(t)
  const { link } = await visit(t, node)
  // The first key that the crawler tries is "1", so all 20 bits of its position cost no search.
  const wanted = [
    [positionOf('1'), 20],
    ...[1, 3, 8, 8, 9, 2, 5].map((bits, at) => [positionOf(`far ${at}`), bits] as const)
  ] as const
  for (const [position, bits] of wanted) {
    const { target = new Uint8Array() } = await link.nearest(position, bits)
    assert.ok(sharedPrefixBits(target, position) >= bits)
    assert.deepEqual(target, positionOf(Uint8Array.from(node.requests.at(-1)!.slice(4))))
  }
  assert.deepEqual(await link.nearest(positionOf('1'), 21), { outcome: 'TABLE_TOO_LARGE' })
})

it('reads the peers of an answer, skips what else it has, and refuses a damaged one', async (t) => {
  const node = await scriptedNode(t)
  const { ask, walker } = await visit(t, node)
  const slashed = [53, 3, ...Buffer.from('a/b')]
  node.answer = [
    ...[8, 4, 80, 200, 1],
    ...field(9, field(1, keyOf(node.id))),
    ...field(8, field(2, multiaddr('/ip4/127.0.0.1/tcp/1').bytes)),
    ...peer(
      OTHER,
      `/ip4/127.0.0.1/tcp/1/p2p/${OTHER}`,
      '/dnsaddr/halley.invalid',
      [255, 255, 3],
      slashed
    )
  ]
  const addresses = [
    '/ip4/127.0.0.1/tcp/1',
    `/dnsaddr/halley.invalid/p2p/${OTHER}`,
    'ffff03',
    '3503612f62'
  ]
  assert.deepEqual((await ask()).contacts, [{ id: OTHER, addresses }])
  assert.equal(walker.obstacleTo('ffff03'), 'UNSUPPORTED_TRANSPORT')

  const largest = field(9, new Uint8Array(262_140))
  for (const answer of [largest, [8, ...Array(6).fill(128), 1]]) {
    node.answer = answer
    assert.deepEqual((await ask()).contacts, [])
  }
  const damaged = {
    'ends within a number': [8, 128],
    'has an endless number': [8, ...Array(7).fill(128), 1],
    'ends within a field': field(9, [1, 2]).slice(0, -1),
    'has another wire type': [8 * 9 + 5, 0],
    'has no valid id': field(8, field(1, [0x11, 2, 1, 2])),
    'is too large': [...largest, 8, 4]
  }
  for (const [fault, answer] of Object.entries(damaged)) {
    node.answer = answer
    assert.partialDeepStrictEqual(await ask(), { outcome: 'BAD_ANSWER' }, fault)
  }
})

it('tells a timeout from the end of the crawl', async (t) => {
  const node = await scriptedNode(t)
  node.answer = undefined
  const [clock, stop] = [new AbortController(), new AbortController()]
  const { ask, traffic } = await visit(t, node, undefined, stop.signal)
  t.mock.method(AbortSignal, 'timeout', () => clock.signal, { times: 1 })
  const late = ask()
  await until(() => node.requests.length === 1)
  clock.abort(new Error('late'))
  assert.partialDeepStrictEqual(await late, { outcome: 'TIMEOUT' })
  const stopped = ask()
  await until(() => node.requests.length === 2)
  stop.abort()
  assert.partialDeepStrictEqual(await stopped, { outcome: 'BAD_ANSWER' })
  assert.deepEqual(traffic, { requests: 2, timeouts: 1 })
})

it('waits 13 s in all for the two dials of a silent address', async (t) => {
  const { address } = await scriptedNode(t)
  const walker = await walkerFrom(t, [address])
  let waitedMs = 0
  const expire = (ms: number) => {
    waitedMs += ms
    return AbortSignal.abort()
  }
  for (const isBrief of [false, true]) {
    t.mock.method(AbortSignal, 'timeout', expire, { times: 1 })
    await walker.open(address, { requests: 0, timeouts: 0 }, t.signal, isBrief)
  }
  assert.equal(waitedMs, 13_000)
})

it('speaks the protocol that it is given, also with a node that does not identify itself', async (t) => {
  const [nameless, without] = [
    await scriptedNode(t, { identifies: false }),
    await scriptedNode(t, { protocols: [] })
  ]
  const began = steadyMs()
  const given = await visit(t, nameless, KAD)
  assert.ok(given.link.ms > 0 && given.link.ms < steadyMs() - began)
  assert.deepEqual([given.link.agent, (await given.ask()).contacts], [undefined, []])
  assert.match(JSON.stringify(await (await visit(t, nameless)).ask()), /"NO_PROTOCOL","detail"/)
  assert.deepEqual(await (await visit(t, without)).ask(), { outcome: 'NO_PROTOCOL' })
  assert.partialDeepStrictEqual(
    await (await visit(t, await scriptedNode(t), '/other/kad/1')).ask(),
    {
      outcome: 'NO_PROTOCOL'
    }
  )
})

it('chooses, of several DHTs, the one in which the first node names most nodes that it can dial', async (t) => {
  const [LAN, LAST] = ['/test/lan/kad/1.0.0', '/test/z/kad/1.0.0']
  const node = await scriptedNode(t, { protocols: [KAD, LAST] })
  let inLan: number[] = []
  await node.libp2p.handle(LAN, async (stream) => {
    const messages = lpStream(stream)
    await messages.read()
    await messages.write(Uint8Array.from(inLan))
  })
  node.answer = [...peer(OTHER, '/ip4/127.0.0.1/udp/1/quic-v1'), ...peer(OTHER)]
  const { walker, ask } = await visit(t, node)
  assert.deepEqual([walker.protocol?.(), walker.offered?.()], [undefined, [KAD, LAN, LAST]])
  assert.equal((await ask()).contacts?.length, 2)
  inLan = peer(OTHER, '/ip4/127.0.0.1/tcp/1')
  await walker.open(node.address, { requests: 0, timeouts: 0 }, t.signal)
  assert.equal(walker.protocol?.(), LAN)
})

it('dials more addresses at once than libp2p would queue', async (t) => {
  const servers = Array.from({ length: 510 }, () =>
    createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  )
  t.after(() => {
    for (const server of servers) server.close()
  })
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const addresses = servers.map(
    (server) => `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
  )
  const walker = await walkerFrom(t, [`${addresses[0]}/p2p/${OTHER}`])
  assert.equal(walker.hasSpareSockets?.(), true)
  const failures = await Promise.all(
    addresses.map((one) => walker.open(one, { requests: 0, timeouts: 0 }, t.signal))
  )
  assert.doesNotMatch(JSON.stringify(failures), /queue is full/)
})

it('notices that another node has taken the address of the first one', async (t) => {
  const { address, id } = await scriptedNode(t)
  const { link } = await visit(t, { address: address.replace(id, OTHER) })
  assert.partialDeepStrictEqual(link, { outcome: 'OTHER_ID' })
})

it('stays in the kind of network in which it began', async (t) => {
  const HOSTS = {
    loopback: '/ip4/127.0.0.1',
    private: '/ip4/10.0.0.1',
    public: '/ip6/2a00::1',
    name: '/dns4/halley.invalid'
  }
  const allowed = {
    loopback: ['loopback'],
    private: ['private'],
    public: ['public'],
    name: ['public', 'name']
  }
  for (const [first, host] of Object.entries(HOSTS)) {
    const { obstacleTo } = await walkerFrom(t, [`${host}/tcp/1/p2p/${OTHER}`])
    assert.deepEqual(
      Object.values(HOSTS).map((other) => obstacleTo(`${other}/tcp/1`)),
      Object.keys(HOSTS).map((kind) =>
        allowed[first as keyof typeof HOSTS].includes(kind) ? undefined : 'OUT_OF_RANGE'
      )
    )
  }

  const node = await scriptedNode(t)
  node.answer = peer(OTHER, `${HOSTS.private}/udp/1/quic-v1`)
  const outcomesFrom = async (bootstrap: string) => {
    const walker = { ...(await walkerFrom(t, [bootstrap])), start: [{ address: node.address }] }
    const crawl = new Crawl(walker, { rate: 1_000, limit: 9, stopEarly: t.signal })
    await crawl.run(() => {})
    return crawl.visits.map(({ outcome }) => outcome).sort()
  }
  assert.deepEqual(await outcomesFrom(`${HOSTS.public}/udp/1/quic-v1/p2p/${OTHER}`), [
    'OUT_OF_RANGE'
  ])
  assert.deepEqual(node.requests, [])
  assert.deepEqual(await outcomesFrom(node.address), ['OUT_OF_RANGE', 'READ'])
})

it('refuses a first address without an id, and quotes only its beginning', async () => {
  for (const address of ['/ip4/127.0.0.1/tcp/1', 'x'.repeat(300)]) {
    const quoted = address.slice(0, 200)
    await assert.rejects(walkKadDht({ bootstrap: [address], agent: '' }), {
      code: 'BAD_MULTIADDR',
      message: new RegExp(`"${quoted}"`),
      details: { address: quoted }
    })
  }
})
