// Tests the built-in object that stores a swarm, in a simulated network, and the keeper through
// which each gateway uses it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import type { HalleyError, HalleyNode, Value } from 'halley'
import { forReleaseIf } from '../../../../../test/support/release.ts'
import { SwarmKeeper } from '../../src/swarm/keeper.ts'
import { knownPeer, recordOf } from '../../src/swarm/record.ts'
import { upgrading } from '../../src/swarm/upgrading.ts'
import type { SwarmPeer } from '../../src/swarms.ts'
import {
  checkCrowdedSwarm,
  code,
  gateways,
  HASH,
  KEY,
  keeperOf,
  names,
  peer,
  REQUESTER
} from './keepers.ts'

test('swarm object: a peer announced at one gateway is offered by another until it stops', async () => {
  await using network = await createTestNetwork()
  const [here, there] = gateways(network)
  await here!.announce(HASH, peer(1), { event: 'started', seed: true })
  await there!.announce(HASH, peer(2), {})
  const seen = await gateways(network)[2]!.peers(HASH, REQUESTER, { max: 10, family: 4 })
  assert.deepEqual(
    seen.map(({ ip, seed }) => [ip, seed]),
    [
      ['10.0.0.1', true],
      ['10.0.0.2', false]
    ]
  )
  assert.deepEqual(await there!.peers(HASH, peer(2), { max: 10, family: 6 }), [])
  await there!.announce(HASH, peer(2), { event: 'completed' })
  await network.advance('2s')
  assert.deepEqual(await here!.scrape(HASH), { seeds: 2, leechers: 0, completed: 1 })
  await here!.announce(HASH, peer(2), { event: 'stopped' })
  const left = await gateways(network)[3]!.peers(HASH, REQUESTER, { max: 10, family: 4 })
  assert.deepEqual(names(left), names([peer(1)]))
})

test('swarm object: a request for all peers gets more than a client is offered', async () => {
  await using network = await createTestNetwork()
  const [here, there] = gateways(network)
  await Promise.all(
    Array.from({ length: 400 }, (_, at) => here!.announce(HASH, peer(at), { seed: at < 300 }))
  )
  const all = await there!.allPeers(HASH, 4, 6_000)
  assert.deepEqual([all.length, all.filter(({ seed }) => seed).length], [400, 300])
  assert.deepEqual(await there!.allPeers(HASH, 6, 6_000), [])
})

test('swarm object: the gateway that took an announcement offers the peer at once', async () => {
  await using network = await createTestNetwork()
  const [here] = gateways(network)
  assert.deepEqual(await here!.peers(HASH, REQUESTER, { max: 10, family: 4 }), [])
  await here!.announce(HASH, peer(1), {})
  const cached = here!.peers(HASH, REQUESTER, { max: 10, family: 4 })
  assert.ok(Array.isArray(cached), 'answered from the cache')
  assert.deepEqual(names(cached), names([peer(1)]))
  assert.deepEqual(
    await here!.peers(HASH, peer(1), { max: 10, family: 4 }),
    [],
    'nobody is offered itself'
  )
})

test('swarm object: concurrent announcements at several gateways are all kept', async () => {
  await using network = await createTestNetwork()
  const keepers = gateways(network)
  await Promise.all(
    Array.from({ length: 300 }, (_, at) => keepers[at % 5]!.announce(HASH, peer(at), {}))
  )
  assert.deepEqual(await gateways(network)[0]!.scrape(HASH), {
    seeds: 0,
    leechers: 300,
    completed: 0
  })
})

for (const secrets of [['ours'], []])
  test(`swarm object: deployed code reaches another gateway's swarm ${secrets.length > 0 ? 'with a secret' : 'only through that gateway without a secret'}`, async () => {
    await using network = await createTestNetwork(secrets.length > 0 ? { secrets } : { open: true })
    await gateways(network)[0]!.announce(HASH, peer(1), {})
    const newer = code.replace('  bytes: 4,', '  isNewer: true,\n$&')
    const reports: string[] = []
    const announceAt = async (at: number) => {
      const node = network.nodes[at] as unknown as HalleyNode
      const store = upgrading(node, newer, (line) => reports.push(line))
      await new SwarmKeeper(store, { code: newer, now: () => network.time }).announce(
        HASH,
        peer(at + 2),
        {}
      )
      await network.advance('5s')
      return network
        .replicas(KEY)
        .some(({ versions }) => 'isNewer' in (versions[0]!.state as object))
    }
    assert.equal(await announceAt(1), secrets.length > 0)
    if (secrets.length > 0) assert.deepEqual(reports, [])
    else assert.match(reports.join(), /only its creator may deploy/)
    assert.equal(await announceAt(0), true)
    assert.equal((await gateways(network)[2]!.scrape(HASH)).leechers, 3)
  })

test('swarm object: announcements on both sides of a split are all kept', async () => {
  await using network = await createTestNetwork({ nodes: 6 })
  const keepers = gateways(network)
  await keepers[0]!.announce(HASH, peer(1_000), { seed: true })
  network.partition(network.nodes.slice(0, 3))
  await network.advance('10s')
  await Promise.all(
    Array.from({ length: 400 }, (_, at) =>
      keepers[at % 6]!.announce(HASH, peer(at), { event: 'completed' })
    )
  )
  network.heal()
  await network.advance('3m')
  const counts = await gateways(network)[1]!.scrape(HASH)
  assert.deepEqual(counts, { seeds: 401, leechers: 0, completed: 400 })
  assert.deepEqual(
    network.replicas(KEY).filter(({ versions }) => versions.length !== 1),
    []
  )
})

test('swarm object: offers the nearest peers, seeds first if wanted, and some random ones', async (t) => {
  // Four gateways on a line, 30 ms apart.
  const latencyMs = (from: string, to: string) =>
    1 + 15 * Math.abs(Number(from.slice(1)) - Number(to.slice(1)))
  await using network = await createTestNetwork({ nodes: 4, latencyMs })
  await network.advance('10m')
  const keepers = gateways(network)
  // A hundred at each, of which every fifth is a seed.
  const all = Array.from({ length: 400 }, (_, at) => at)
  await Promise.all(
    all.map((at) =>
      keepers[at % 4]!.announce(HASH, peer(at), { seed: Math.floor(at / 4) % 5 === 0 })
    )
  )
  const gatewayOf = ({ ip }: SwarmPeer) => Number(ip.split('.')[3]) % 4
  for (const [at, keeper] of gateways(network).entries()) {
    const offered = await keeper.peers(HASH, REQUESTER, { max: 20, family: 4, seedsFirst: true })
    assert.equal(offered.length, 20)
    assert.ok(offered.every(({ seed }) => seed))
    // Three quarters of an answer are the nearest peers, and the others are random.
    assert.deepEqual(new Set(offered.slice(0, 15).map(gatewayOf)), new Set([at]))
    for (const draw of [0, 0.5, 0.999]) {
      const random = t.mock.method(Math, 'random', () => draw)
      const leechers = await keeper.peers(HASH, REQUESTER, {
        max: 60,
        family: 4,
        seedsFirst: false
      })
      random.mock.restore()
      assert.ok(leechers.every(({ seed }) => !seed))
      assert.deepEqual(new Set(leechers.slice(0, 45).map(gatewayOf)), new Set([at]))
      const others = leechers.slice(45).filter((one) => gatewayOf(one) !== at).length
      assert.ok(
        others >= 5,
        `only ${others} of the 15 random peers are no neighbours, with the draw ${draw}`
      )
    }
  }
})

test('swarm object: offers different peers each time if several are equally near', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes
  const here = keeperOf(node!, network)
  await Promise.all(Array.from({ length: 40 }, (_, at) => here.announce(HASH, peer(at), {})))
  const near = new Set<string>()
  for (let looks = 0; looks < 20; looks++) {
    const { value } = await node!.get(KEY, { payload: { most: 8 } })
    const { leechers } = value as { readonly leechers: Uint8Array }
    assert.equal(leechers.length, 8 * 6)
    for (let at = 0; at < 6; at++)
      near.add(Buffer.from(leechers.subarray(at * 6, at * 6 + 6)).toString('hex'))
  }
  assert.ok(near.size > 30, `${near.size} of 40 were ever among the nearest`)
})

for (const bytes of [4, 16])
  test(`swarm object: one that is as full as it gets still answers, with addresses of ${bytes} bytes`, async () => {
    await using network = await createTestNetwork({ nodes: 3 })
    const [node] = network.nodes
    const place = { vector: [10, -20, 30], height: 2, error: 0.2 } as const
    const address = (at: number) =>
      bytes === 4 ? peer(at) : { ip: `2001:db8::${at + 1}`, port: 6881 }
    for (let from = 0; from < 900; from += 150) {
      const records = Array.from({ length: 150 }, (_, at) =>
        recordOf(knownPeer(address(from + at), at % 3 === 0), network.time, place)
      )
      const news = { peers: Uint8Array.from(Buffer.concat(records)) }
      if (from === 0) await node!.put(KEY, { code, value: { bytes, news } })
      else await node!.put(KEY, { value: { news }, update: true })
    }
    const payload = { most: 100, coordinates: { ...place, vector: [0, 0, 0] } }
    const { value } = await node!.get(KEY, { payload: payload as unknown as Value })
    const said = value as { readonly [name: string]: Value }
    assert.deepEqual(said.counts, [300, 600])
    for (const kind of ['seeds', 'leechers'])
      assert.equal((said[kind] as Uint8Array).length, 100 * (bytes + 2), kind)
  })

test('swarm object: drops a peer after 45 minutes without an announcement, and deletes itself when it is empty', async () => {
  await using network = await createTestNetwork()
  const [here] = gateways(network)
  await here!.announce(HASH, peer(1), {})
  await network.advance('40m')
  await here!.announce(HASH, peer(2), {})
  await network.advance('30m')
  assert.deepEqual(
    names(await here!.peers(HASH, REQUESTER, { max: 10, family: 4 })),
    names([peer(2)])
  )
  await network.advance('2h')
  assert.equal((await network.nodes[0]!.get(KEY)).found, false)
})

test('swarm object: accepts announcements from a gateway with a wrong clock', async () => {
  await using network = await createTestNetwork()
  const [node] = network.nodes
  const hours = [-8, 0, 8].map((ahead) => ahead * 3_600_000)
  for (const [at, ms] of hours.entries())
    await new SwarmKeeper(node!, { code, now: () => network.time + ms }).announce(
      HASH,
      peer(at),
      {}
    )
  await network.advance('40m')
  assert.deepEqual(await keeperOf(node!, network).scrape(HASH), {
    seeds: 0,
    leechers: 3,
    completed: 0
  })
  await network.advance('30m')
  assert.deepEqual(await keeperOf(node!, network).scrape(HASH), {
    seeds: 0,
    leechers: 0,
    completed: 0
  })
})

test('swarm object: counts a completed download once, however often it is reported', async () => {
  await using network = await createTestNetwork()
  for (const keeper of gateways(network)) {
    await keeper.announce(HASH, peer(1), { event: 'completed', seed: true })
    await keeper.announce(HASH, peer(1), { event: 'completed', seed: true })
    await keeper.announce(HASH, peer(1), { seed: true })
  }
  await gateways(network)[1]!.announce(HASH, peer(2), { event: 'completed' })
  assert.deepEqual(await gateways(network)[0]!.scrape(HASH), {
    seeds: 2,
    leechers: 0,
    completed: 2
  })
})

test('swarm object: a seed stays one if a later announcement does not say what it is', async () => {
  await using network = await createTestNetwork()
  const [here, there] = gateways(network)
  await here!.announce(HASH, peer(1), { event: 'started', seed: true })
  await there!.announce(HASH, peer(1), {})
  await there!.announce(HASH, peer(2), {})
  assert.deepEqual(await there!.scrape(HASH), { seeds: 1, leechers: 1, completed: 0 })
  await here!.announce(HASH, peer(1), { seed: false })
  await network.advance('2s')
  assert.deepEqual(await there!.scrape(HASH), { seeds: 0, leechers: 2, completed: 0 })
})

test('swarm object: counts one completed download for a client with two addresses', async () => {
  await using network = await createTestNetwork()
  const [here] = gateways(network)
  const what = { event: 'completed', client: 'its id and key' } as const
  await here!.announce(HASH, peer(1), what)
  await here!.announce(HASH, { ip: '2001:db8::1', port: 6881 }, what)
  assert.deepEqual(await here!.scrape(HASH), { seeds: 2, leechers: 0, completed: 1 })
})

test('swarm object: refuses malformed announcements', async () => {
  await using network = await createTestNetwork()
  const [node] = network.nodes
  await keeperOf(node!, network).announce(HASH, peer(1), {})
  const odd: Value[] = [null, 7, {}, { news: null }, { news: { peers: 'all' } }]
  odd.push({ news: { peers: new Uint8Array(15) } })
  odd.push({ news: { peers: new Uint8Array(), gone: new Uint8Array(5) } })
  odd.push({ news: { peers: new Uint8Array(), completed: -1 } })
  for (const value of odd)
    await assert.rejects(node!.put(KEY, { value, update: true }), (error: HalleyError) =>
      ['REFUSED', 'HANDLER_THREW'].includes(error.code)
    )
  assert.deepEqual(await keeperOf(node!, network).scrape(HASH), {
    seeds: 0,
    leechers: 1,
    completed: 0
  })
})

for (const family of [4, 6] as const)
  test(
    forReleaseIf(
      family === 4,
      `swarm object: 10,000 peers of IPv${family} are shared by several objects, and none is missing`
    ),
    () => checkCrowdedSwarm(family, 10_000, '/0')
  )

test('swarm object: a public address keeps only its latest ports', async () => {
  await using network = await createTestNetwork()
  const here = new SwarmKeeper(network.nodes[0]!, {
    code,
    now: () => network.time,
    peersPerAddress: 2
  })
  const ports = Array.from({ length: 400 }, (_, at) => ({ ip: '198.18.0.1', port: 1 + at }))
  await Promise.all([peer(1), ...ports].map((one) => here.announce(HASH, one, {})))
  for (const keeper of [here, gateways(network)[1]!])
    assert.deepEqual(
      names(await keeper.peers(HASH, REQUESTER, { max: 50, family: 4 })),
      names([peer(1), ...ports.slice(-2)])
    )
})
