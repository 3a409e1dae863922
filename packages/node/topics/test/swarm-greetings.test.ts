// Tests the greetings of a swarm: which peers get a socket, and how two simultaneous dials become
// one socket.
// A greeting proves that its sender knows the topic's name (src/swarm/greeting.ts). swarm-world.ts
// has the set-up.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { type Greeting, readGreeting, Secret, sendGreeting } from '../src/swarm/greeting.ts'
import { FRAME, Wire } from '../src/swarm/wire.ts'
import { greetingOf, SECRET, SwarmWorld, stateOf } from './swarm-world.ts'
import { fail, MINUTE, SECOND } from './world.ts'

test('a dialler without a valid proof gets no answer and no socket', async () => {
  const world = new SwarmWorld()
  const ben = await world.join('ben')
  const proofs = [
    ...['', SECRET.topic, 7 as never],
    new Secret(SECRET.topic).prove('dialler', 'eve', 'ben'),
    new Secret('music').prove('dialler', 'eve', 'ben'),
    // What others have sent to this dialler, and to the acceptor.
    ...[
      SECRET.prove('dialler', 'ben', 'eve'),
      SECRET.prove('dialler', 'ann', 'eve'),
      SECRET.prove('dialler', 'ann', 'ben')
    ],
    ...[SECRET.prove('dialler', 'eve', 'ann'), SECRET.prove('acceptor', 'eve', 'ben')]
  ]
  for (const changed of [...proofs.map((proof) => ({ proof })), { topic: 'another' }]) {
    await world.greet('eve', 'ben', changed)
    const { sentBytes, isClosed } = world.ends.at(-1)!
    assert.deepEqual([sentBytes, isClosed, ben.sockets], [0, true, []])
  }
  assert.ok((await world.greet('eve', 'ben')).answer)
  assert.equal(ben.sockets.length, 1)
})

test('a node that has announced the hash gets no socket by an echo or a replay, and sees neither name nor key', async () => {
  const answers = [
    (heard: Greeting) => heard,
    () => greetingOf('acceptor', 'ben', 'ann'),
    () => greetingOf('dialler', 'eve', 'ann')
  ]
  for (const answer of answers) {
    const world = new SwarmWorld()
    await (await world.peer('eve')).announce(SECRET.topic)
    world.listeners.set('eve', {
      onChange() {},
      async onChannel(channel) {
        const wire = new Wire(channel, 1_000)
        const heard = (await readGreeting(wire, world.timer))!
        assert.doesNotMatch(JSON.stringify([heard, world.requests]), /photos/)
        sendGreeting(wire, answer(heard))
      }
    })
    const ann = await world.join('ann')
    await world.outcome(ann.ready())
    assert.deepEqual([world.dials.length, world.ends[0]!.isClosed, ann.sockets], [1, true, []])
  }
})

test('a channel without a greeting is given up: at once if it sends something else, and otherwise after 20 s', async () => {
  const world = new SwarmWorld()
  const ben = await world.join('ben')
  const valid = JSON.stringify(greetingOf('dialler', 'eve', 'ben'))
  const frames = [
    [FRAME.data, valid],
    [FRAME.greeting, '{'],
    [FRAME.greeting, 'null'],
    // With its header of 4 bytes, this exceeds the 1,024 that a greeting may take.
    [FRAME.greeting, valid.padEnd(1_021)]
  ] as const
  for (const [type, text] of frames)
    new Wire(world.open('eve', 'ben'), 1).send(type, Buffer.from(text))
  world.open('eve', 'ben')
  const waiting = () => world.openEnds.filter(({ owner }) => owner === 'ben').length
  await world.pass(19 * SECOND)
  assert.equal(waiting(), 1)
  await world.pass(2 * SECOND)
  assert.deepEqual([waiting(), ben.sockets], [0, []])

  world.open('eve', 'ben')
  await world.outcome(ben.node.end('stop'))
  world.open('eve', 'ben')
  assert.deepEqual([waiting(), world.timers.size], [0, 0])
  await assert.rejects(ben.node.join('music'), { code: 'STOPPING' })
})

test('silent channels are limited, and crowd out neither a newcomer nor a socket', async () => {
  const world = new SwarmWorld()
  const { ben, far } = await world.pair()
  for (let count = 0; count < 2_000; count++) world.open('eve', 'ben')
  assert.equal(world.openEnds.filter(({ peer }) => peer === 'eve').length, 1_024)
  assert.ok((await world.greet('joe', 'ben')).answer)
  assert.deepEqual([ben.peers.size, stateOf(far)], [2, 'open'])
})

test('a node that only dials accepts nobody, and is not announced', async () => {
  const world = new SwarmWorld()
  const ann = await world.join('ann', { accept: false })
  assert.equal((await world.greet('ben', 'ann')).answer, undefined)
  await world.outcome(ann.leave())
  assert.deepEqual(world.takePuts('ann'), [])
})

test('a later greeting replaces the socket, and an earlier one does not', async () => {
  const world = new SwarmWorld()
  const ben = await world.join('ben', { maxPeers: 1 })
  const states: string[][] = []
  ben.on('peer', () => states.push(ben.sockets.map(stateOf)))
  const isAnswered = async (said: Partial<Greeting>) =>
    (await world.greet('ann', 'ben', said)).answer !== undefined
  assert.equal(await isAnswered({ count: 5 }), true)
  for (const said of [{ count: 4 }, { count: 5 }, { moves: 4 }, { session: 2, moves: 5 }])
    assert.equal(await isAnswered(said), false)
  assert.equal(await isAnswered({ count: 6 }), true)
  assert.equal(await isAnswered({ session: 2, count: 1 }), true)
  const replaced = 'the peer has restarted, or has lost this socket'
  assert.deepEqual(states, [['open'], [replaced, 'open'], [replaced, replaced, 'open']])
})

test('two peers that dial each other get one socket, whichever message is faster', async () => {
  let crossings = 0
  for (let seed = 0; seed < 150; seed++) {
    const [world, prng] = [new SwarmWorld(`${seed}`), createPrng(`${seed}`)]
    world.routeMs = world.dialMs = () => 1 + prng.below(100)
    for (const name of ['ann', 'ben']) await (await world.peer(name)).announce(SECRET.topic)
    const swarms = [await world.join('ann'), await world.join('ben')]
    await world.pass(450)
    assert.deepEqual(
      swarms.map(({ sockets }) => sockets.map(stateOf)),
      [['open'], ['open']],
      `seed ${seed}`
    )
    await world.pass(3 * SECOND)
    assert.deepEqual([world.dials.length, world.openEnds.length], [2, 2], `seed ${seed}`)
    crossings += Number(
      world.ends.filter(({ isDialler, sentBytes }) => isDialler && sentBytes > 0).length === 2
    )
  }
  assert.ok(crossings > 30)
})

test('a dial that hangs is given up and repeated, and leave ends it at once', async () => {
  const world = new SwarmWorld()
  world.dialMs = () => 10 * MINUTE
  await world.outcome((await world.join('ben', { dial: false })).ready())
  const ann = await world.join('ann', { accept: false })
  assert.deepEqual(await world.outcome(ann.ready()), ['done', 40 * SECOND])
  await world.pass(2 * SECOND)
  assert.equal(world.dials.length, 2)
  assert.deepEqual(await world.outcome(ann.leave()), ['done', 0])
  assert.equal(world.timers.size, 0)
})

test('a node that leaves in the middle of a dial, a search or an announcement gets no socket and no warning', async () => {
  for (let ms = 0; ms < 100; ms += 5) {
    const world = new SwarmWorld()
    const ben = await world.join('ben', { dial: false })
    await world.outcome(ben.ready())
    world.latencyMs = 20
    const ann = await world.join('ann')
    await world.pass(ms)
    const [sockets, left] = [ann.sockets.length, ann.leave()]
    assert.equal((await world.outcome(Promise.all([left, ann.ready()])))[0], 'done')
    await world.pass(SECOND)
    world.latencyMs = 0
    assert.deepEqual(
      [ann.sockets.length, world.warnings, world.openEnds, world.timers.size],
      [sockets, [], [], 0]
    )
    assert.deepEqual(await world.found(SECRET.topic), ['ben'])
  }
})

test('a search that partly fails is reported, and its peers are dialled', async () => {
  const world = new SwarmWorld()
  const ben = await world.join('ben', { dial: false })
  await world.outcome(ben.ready())
  for (const bucket of world.buckets.values()) bucket.spillsUntil = world.now + 60 * MINUTE
  world.before = ({ key }) => key.endsWith('/3') && fail('TIMEOUT')
  const ann = await world.join('ann', { accept: false })
  assert.equal((await world.outcome(ann.ready()))[0], 'TIMEOUT')
  await world.pass(100)
  assert.deepEqual([ann.sockets.length, world.warnings], [1, ['failed with TIMEOUT']])

  // The peer stays known while no search succeeds.
  world.before = () => fail('TIMEOUT')
  await world.pass(MINUTE)
  ann.sockets[0]!.destroy()
  await world.pass(2 * SECOND)
  assert.equal(ann.sockets.length, 2)
  await world.outcome(ben.leave())
  assert.ok(world.warnings.length > 3)
})

test('searches are frequent only while a node lacks sockets and nodes have time for them', async () => {
  const world = new SwarmWorld()
  const searchesIn = async (ms: number): Promise<number> => {
    world.requests.length = 0
    await world.pass(ms)
    return world.requests.filter(({ op, peer }) => op === 'get' && peer === 'ann').length
  }
  const ann = await world.join('ann', { accept: false, maxPeers: 1 })
  await world.pass(MINUTE)
  assert.ok((await searchesIn(MINUTE)) >= 12)
  world.before = () => fail('BUSY')
  assert.ok((await searchesIn(MINUTE)) <= 5)
  world.before = () => {}
  await world.join('ben', { dial: false })
  await world.pass(MINUTE)
  const searches = await searchesIn(2 * MINUTE)
  assert.ok(ann.peers.size === 1 && searches >= 4 && searches <= 8)
  world.ends[1]!.abort()
  assert.ok((await searchesIn(1_100)) >= 1)
})

test('a full node drops its quietest socket for a neighbour on the ring, but never another neighbour', async () => {
  const world = new SwarmWorld()
  const hub = await world.join('m', { maxPeers: 4 })
  const wires = new Map<string, Wire>()
  const isAdmitted = async (id: string, isOnRing = true): Promise<boolean> => {
    const { wire, answer } = await world.greet(id, 'm', { isOnRing })
    wires.set(id, wire)
    return answer !== undefined
  }
  for (const id of ['k', 'a', 'z', 'p']) await isAdmitted(id)
  wires.get('a')!.send(FRAME.data, Buffer.of(1))
  assert.deepEqual(
    [await isAdmitted('c'), await isAdmitted('q'), await isAdmitted('n', false)],
    [false, false, false]
  )
  assert.equal(await isAdmitted('o'), true)
  assert.deepEqual([...hub.peers.keys()], ['k', 'a', 'p', 'o'])
  assert.equal(stateOf(hub.sockets[2]!), 'this node has dropped the socket for another peer')
  hub.peers.get('p')!.write('x')
  await world.pass(10)
  assert.equal(await isAdmitted('l'), true)
  assert.deepEqual([...hub.peers.keys()], ['a', 'p', 'o', 'l'])
})

test('a peer that falls silent is searched and dialled, and keeps its socket meanwhile', async () => {
  const world = new SwarmWorld()
  const { near, far } = await world.pair()
  await world.pass(MINUTE)
  assert.equal(world.dials.length, 1)
  world.ends[0]!.isSilent = true
  world.listeners.get('ann')!.onChange()
  await world.pass(1_100)
  assert.ok(world.dials.length > 1)
  await world.pass(MINUTE)
  assert.deepEqual([stateOf(near), stateOf(far), world.openEnds.length], ['open', 'open', 2])
  assert.ok(world.dials.length < 12)
})

test('frames may arrive in pieces of any size', async () => {
  const world = new SwarmWorld()
  const ben = await world.join('ben', { dial: false })
  const end = world.open('ann', 'ben')
  const sent: Uint8Array[] = []
  const wire = new Wire({ ...end, send: (bytes) => sent.push(bytes) }, 1_000)
  sendGreeting(wire, greetingOf('dialler', 'ann', 'ben'))
  for (const text of ['one ', 'two ', 'three']) wire.send(FRAME.data, Buffer.from(text))
  const bytes = Buffer.concat(sent)
  for (let at = 0; at < bytes.length; at += 3) end.send(bytes.subarray(at, at + 3))
  await world.pass(100)
  assert.equal(`${ben.sockets[0]!.read(13)}`, 'one two three')
})

test('ready waits for a slow announcement, and one that has failed is repeated', async () => {
  const world = new SwarmWorld()
  world.before = ({ op }) => op === 'put' && world.sleep(3 * SECOND)
  assert.deepEqual(await world.outcome((await world.join('ann')).ready()), ['done', 3 * SECOND])
  world.before = ({ op }) => op === 'put' && fail('REFUSED')
  assert.equal((await world.outcome((await world.join('ben')).ready()))[0], 'REFUSED')
  world.before = () => {}
  await world.pass(SECOND)
  assert.deepEqual(await world.found(SECRET.topic), ['ann', 'ben'])
})

test('a search finds more peers than `find` does by default, whatever the limit of sockets', async () => {
  const world = new SwarmWorld()
  for (let at = 0; at < 25; at++) await (await world.peer(`gone ${at}`)).announce(SECRET.topic)
  await world.outcome((await world.join('ann', { accept: false, maxPeers: 1 })).ready())
  assert.equal(new Set(world.dials.map(({ to }) => to)).size, 25)
})

test('a node with other sockets searches at once after a cut, but not after a goodbye', async () => {
  for (const isCut of [true, false]) {
    const world = new SwarmWorld()
    const { far } = await world.pair()
    await world.join('eve', { dial: false })
    await world.pass(2 * MINUTE)
    const searches = () =>
      world.requests.filter(({ op, peer }) => op === 'get' && peer === 'ann').length
    world.requests.length = 0
    await world.pass(MINUTE, () => searches() > 0)
    if (isCut) world.ends[1]!.abort()
    else far.destroy()
    await world.pass(1_100)
    assert.deepEqual([searches() > 1, world.dials.length], [isCut, 3])
  }
})

test('a crash cuts the sockets without a goodbye, and a socket that has closed is not kept for a late listener', async () => {
  const world = new SwarmWorld()
  const late = await (await world.node('ben')).join('photos', { dial: false })
  const ann = await world.join('ann')
  await world.outcome(ann.ready())
  const socket = late.peers.get('ann')!
  await ann.node.end('crash')
  await world.pass(100)
  assert.equal(stateOf(socket), 'the connection to the peer is lost')
  late.on('peer', () => assert.fail('this socket has closed'))
  await world.pass(100)
})
