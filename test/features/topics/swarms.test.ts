// `topics.join` in the test network: who gets a socket to whom, and when.
// test/networks/libp2p/swarms.test.ts has the sockets of real nodes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import type { Swarm, SwarmOptions, SwarmSocket } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

async function start(t: TestContext, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({
    nodes: 5,
    open: true,
    story: false,
    latencyMs: 20,
    ...options
  })
  t.after(() => network.close())
  /** Joins, and records each socket and how it has closed. */
  const join = async (node: TestNode, options?: SwarmOptions, topic = 'photos') => {
    const swarm = await node.topics.join(topic, options)
    const [events, times, sockets] = [[] as string[], [] as number[], [] as SwarmSocket[]]
    swarm.on('peer', (socket, { id }) => {
      events.push(`open ${id}`)
      times.push(network.now)
      sockets.push(socket)
      socket.on('close', () => events.push(`close ${id}: ${socket.errored?.message ?? 'no error'}`))
    })
    return Object.assign(swarm, { id: node.id, events, times, sockets })
  }
  const visitors = async (count: number): Promise<TestNode[]> =>
    Promise.all(Array.from({ length: count }, () => network.join({ visitor: true })))
  const [ann, ben, eve] = network.nodes as [TestNode, TestNode, TestNode]
  return { network, join, visitors, ann, ben, eve }
}

type Member = Swarm & { readonly id: string }

const idsOf = ({ peers }: Swarm): string[] => [...peers.keys()].sort()

/** Whether each member can reach all others, and has sockets only to them. */
function isOneSwarm(members: readonly Member[]): boolean {
  const byId = new Map(members.map((member) => [member.id, member]))
  const reached = new Set([members[0]!.id])
  for (const id of reached) {
    if (!byId.has(id)) return false
    for (const peer of byId.get(id)!.peers.keys())
      if (byId.get(peer)?.peers.has(id) !== false) reached.add(peer)
  }
  return reached.size === members.length
}

test('peers that join at once get one socket for each pair, with one initiator', async (t) => {
  for (const latencyMs of [
    1,
    (from: string, to: string) => 3 + 37 * Math.abs(+from[1]! - +to[1]!)
  ]) {
    const { network, join } = await start(t, { latencyMs })
    const swarms = await Promise.all(network.nodes.map((node) => join(node)))
    let initiators = 0
    for (const swarm of swarms)
      swarm.on('peer', (_, { isInitiator }) => (initiators += Number(isInitiator)))
    await network.advance('2m')
    for (const { id, events } of swarms) {
      const others = swarms.filter((other) => other.id !== id)
      assert.deepEqual(
        events.sort(),
        others.map((other) => `open ${other.id}`)
      )
    }
    // Five peers make ten pairs.
    assert.equal(initiators, 10)
  }
})

test('a test can await a socket and its bytes, and a late listener gets the sockets that it has missed', async (t) => {
  const { network, ann, ben } = await start(t)
  const [first, second] = [
    await ann.topics.join('photos'),
    await ben.topics.join(Buffer.from('photos'))
  ]
  const [near] = await once(first, 'peer')
  near.end('hello')
  await network.advance('5s')
  const [far, peer] = await once(second, 'peer')
  assert.equal(peer.id, ann.id)
  assert.equal(await text(far), 'hello')
  far.end('hello back')
  assert.equal(await text(near), 'hello back')
})

test('ready waits for the announcement, the search and its dials', async (t) => {
  const { network, join, ann, ben, eve } = await start(t)
  await (await join(ann, { dial: false })).ready()
  await (await join(ben, { dial: false })).ready()
  const swarm = await join(eve, { accept: false })
  const begun = network.now
  await swarm.ready()
  assert.deepEqual(idsOf(swarm), [ann.id, ben.id])
  assert.ok(network.now - begun < 500)
  assert.deepEqual(await eve.topics.find('photos'), [])
})

test('nodes that only accept, or only dial, get no sockets among themselves, and a dialler finds a later peer', async (t) => {
  const { network, join } = await start(t)
  const [a, b, c, d] = network.nodes as [TestNode, TestNode, TestNode, TestNode]
  const clients = [await join(a, { accept: false }), await join(b, { accept: false })]
  await network.advance('3m')
  const servers = [await join(c, { dial: false })]
  await network.until(() => servers[0]!.peers.size === 2, '6s')
  await network.advance('3m')
  servers.push(await join(d, { dial: false }))
  await network.advance('31s')
  for (const client of clients) assert.deepEqual(idsOf(client), [c.id, d.id])
  for (const server of servers) assert.deepEqual(idsOf(server), [a.id, b.id])
})

test('two topics of one pair have separate sockets, and leaving one keeps the other', async (t) => {
  const { network, join, ann, ben } = await start(t)
  const [photos, music] = [await join(ann), await join(ann, {}, 'music')]
  const [theirPhotos, theirMusic] = [await join(ben), await join(ben, {}, 'music')]
  await network.advance('2s')
  photos.sockets[0]!.write('a photo')
  await photos.leave()
  music.sockets[0]!.end('a song')
  assert.equal(await text(theirMusic.sockets[0]!), 'a song')
  await assert.rejects(text(theirPhotos.sockets[0]!), {
    code: 'ECONNRESET',
    message: /has left the topic/
  })
  await network.advance('1m')
  assert.deepEqual([idsOf(theirPhotos), idsOf(theirMusic)], [[], [ann.id]])
  const again = await join(ann)
  await again.ready()
  assert.deepEqual(idsOf(again), [ben.id])
})

test('a peer that restarts replaces its half-dead socket, which closes first', async (t) => {
  const { network, join, ann, ben, eve } = await start(t)
  // Of the two peers that restart, one has a smaller id than the peer that stays, and one a larger.
  const [stays, restarting] = [await join(ben), [ann, eve]]
  for (const node of restarting) {
    await join(node, { refuse: (id) => id !== ben.id })
    await network.advance('5s')
    stays.events.length = 0
    // The reset of the crash does not arrive.
    network.cut(node, ben)
    node.pause(100)
    node.crash()
    node.restart()
    await network.advance('1s')
    network.heal()
    await join(node, { refuse: (id) => id !== ben.id })
    await network.advance('1m')
    assert.match(stays.events.join(), new RegExp(`^close ${node.id}: the [^,]*,open ${node.id}$`))
  }
})

test('refuse keeps a peer out whichever side dials, and is asked again later', async (t) => {
  for (const options of [{ dial: false }, { accept: false }, {}]) {
    const { network, join, ann, ben, eve } = await start(t)
    let refused = eve.id
    const swarm = await join(ann, { ...options, refuse: (id) => id === refused })
    const [, other] = [await join(ben), await join(eve)]
    await network.advance('1m')
    assert.deepEqual([swarm.events, other.events], [[`open ${ben.id}`], [`open ${ben.id}`]])
    refused = ''
    await network.until(() => swarm.peers.has(eve.id), '31s')
  }
})

test('a refuse that throws refuses, with a warning', async (t) => {
  const { join, ann, ben } = await start(t)
  const swarm = await join(ann, { dial: false, refuse: () => assert.fail('no list') })
  const warned = once(swarm, 'warning')
  await swarm.ready()
  await (await join(ben)).ready()
  assert.equal((await warned)[0].message, 'no list')
  assert.deepEqual(swarm.events, [])
})

test('a refuse that returns a promise refuses, with a warning', async (t) => {
  const { join, ann, ben } = await start(t)
  await (await join(ben)).ready()
  const swarm = await join(ann, { refuse: (async () => false) as never })
  assert.match((await once(swarm, 'warning'))[0].message, /not with a promise/)
})

test('a peer that closes each socket is dialled ever more rarely', async (t) => {
  const { network, join, ann, ben } = await start(t)
  const [closing, other] = [await join(ann), await join(ben)]
  closing.on('peer', (socket) => socket.destroy())
  await network.advance('5m')
  const gaps = closing.times.slice(1).map((at, index) => at - closing.times[index]!)
  assert.ok(gaps[0]! >= 500 && gaps[0]! < 1_200, `${gaps}`)
  assert.ok(gaps.length > 10 && gaps.slice(5).every((ms) => ms >= 15_000 && ms < 31_000), `${gaps}`)
  assert.ok(new Set(gaps).size > gaps.length - 2, 'the pauses have jitter')
  assert.ok(other.events.includes(`close ${ann.id}: the peer has closed the socket`))
})

test('a full node that only accepts refuses further peers until one has left', async (t) => {
  const { network, join } = await start(t)
  const [hub, ...others] = network.nodes as [TestNode, ...TestNode[]]
  const server = await join(hub, { dial: false, maxPeers: 2 })
  const clients = await Promise.all(others.map((node) => join(node, { accept: false })))
  await network.advance('2m')
  assert.equal(server.events.length, 2)
  await clients.find(({ peers }) => peers.size > 0)!.leave()
  await network.until(() => server.peers.size === 2 && server.sockets.length === 3, '6s')
})

test('each latecomer gets into a swarm of full peers', async (t) => {
  for (const maxPeers of [2, 3]) {
    const { network, join, visitors } = await start(t, { nodes: 3 })
    const members: Member[] = []
    for (const node of await visitors(10)) {
      const swarm = await join(node, { maxPeers })
      swarm.on('peer', () => assert.ok(swarm.peers.size <= maxPeers))
      members.push(swarm)
      await network.until(() => isOneSwarm(members), '1m')
      await network.advance('10s')
    }
    await network.advance('2m')
    const sockets = members.map(({ peers }) => [...peers.values()])
    await network.advance('2m')
    assert.ok(isOneSwarm(members))
    assert.ok(
      sockets.flat().every(({ destroyed }) => !destroyed),
      'the swarm has come to rest'
    )
  }
})

test('a socket outlasts a short partition, and a long one cuts it with an error until the network heals', async (t) => {
  const { network, join, ann, ben } = await start(t)
  const [near, far] = [await join(ann), await join(ben)]
  await network.advance('2s')
  let received = ''
  far.sockets[0]!.on('data', (chunk) => (received += chunk))
  network.partition([ann])
  near.sockets[0]!.write('one')
  await network.advance('20s')
  assert.equal(received, '')
  network.heal()
  await network.until(() => received === 'one', '1s')

  network.partition([ann])
  await network.advance('5m')
  assert.deepEqual(far.events, [
    `open ${ann.id}`,
    `close ${ann.id}: the connection to the peer is lost`
  ])
  assert.equal(far.sockets[0]!.readableEnded, false)
  network.heal()
  await network.until(() => near.peers.size === 1 && far.peers.size === 1, '10s')
})

test('a node that joins while it is cut off warns, rejects ready, and connects later', async (t) => {
  const { network, join, visitors, ben } = await start(t)
  const [laptop] = (await visitors(1)) as [TestNode]
  const other = await join(ben, { accept: false })
  network.partition([laptop])
  const swarm = await join(laptop)
  const warnings: Error[] = []
  swarm.on('warning', (error) => warnings.push(error))
  await assert.rejects(swarm.ready(), (error: Error) => error.name === 'HalleyError')
  await network.advance('1m')
  assert.ok(warnings.length > 2 && warnings.length < 30, `${warnings.length} warnings`)
  network.heal()
  await network.until(() => other.peers.has(laptop.id), '1m')
})

test('the announcements of crashed peers do not hold up the dial of a live one', async (t) => {
  const { network, join, visitors, ann, ben } = await start(t)
  await (await join(ann, { dial: false })).ready()
  for (const node of await visitors(4)) {
    await (await join(node, { dial: false })).ready()
    node.crash()
  }
  const swarm = await join(ben, { accept: false, maxPeers: 1 })
  await network.until(() => swarm.peers.has(ann.id), 4_500)
})

test('fifty peers form one swarm, which heals after a third has crashed and after a partition', async (t) => {
  const { network, join, visitors } = await start(t)
  const nodes = await visitors(50)
  let members = await Promise.all(nodes.map((node) => join(node, { maxPeers: 6 })))
  for (const swarm of members) swarm.on('peer', () => assert.ok(swarm.peers.size <= 6))
  await network.until(() => isOneSwarm(members), '30s')

  const crashed = nodes.filter((_, at) => at % 3 === 0)
  for (const node of crashed) node.crash()
  members = members.filter((_, at) => at % 3 !== 0)
  await network.until(
    () => isOneSwarm(members) && members.every(({ peers }) => peers.size >= 3),
    '1m'
  )

  // Each side keeps homes, and fills up with its own peers.
  const sides = [
    members.filter((_, at) => at % 2 === 0),
    members.filter((_, at) => at % 2 === 1)
  ] as const
  const isInFirst = ({ id }: TestNode): boolean => sides[0].some((member) => member.id === id)
  network.partition([...nodes.filter(isInFirst), ...network.nodes.slice(0, 2)])
  await network.until(() => sides.every(isOneSwarm), '3m')
  await network.advance('30s')
  network.heal()
  await network.until(() => isOneSwarm(members), '1m')
})

test('wrong options, a second join and a join of a stopped node are refused', async (t) => {
  const { ann } = await start(t)
  const wrong = [
    { maxPeers: 0 },
    { maxPeers: 1.5 },
    { maxPeers: '3' },
    { dial: 'no' },
    { accept: 0 },
    { refuse: ['n1'] }
  ]
  for (const options of [...wrong, { dial: false, accept: false }])
    await assert.rejects(ann.topics.join('photos', options as SwarmOptions), {
      code: 'REQUEST_INVALID'
    })
  await assert.rejects(ann.topics.join(''), { code: 'REQUEST_INVALID' })
  {
    await using _ = await ann.topics.join('photos', { maxPeers: Infinity })
    await assert.rejects(ann.topics.join('photos'), { message: /has joined the topic already/ })
  }
  await ann.topics.join('photos', null as never)
  await assert.rejects(
    ann.topics.join('music', { client: false } as SwarmOptions),
    /"client"; write "dial"/
  )
  await ann.stop()
  await assert.rejects(ann.topics.join('films'), { code: 'STOPPING' })
})
