// Rooms in the test network: presence, broadcasts, the hooks, and bad input. faults.test.ts
// adds random faults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { sessionOf } from '@halley/class-model'
import { warningsIn } from '@halley/model'
import type { ExportedObject, RoomHandle, RoomUpdate } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import type Board from '../../support/board.ts'
import { classCode, counterCode } from '../../support/class-code.ts'
import { forReleaseIf } from '../../support/release.ts'

const code = await readObject(`${import.meta.dirname}/../../support/board.ts`)

/**
 * Starts a network with the class of support/board.ts. `join` enters its instance `b`, and collects
 * the events in `heard`. The first is "welcome N", where N things have been said so far.
 */
async function start(nodes = 5) {
  const network = await createTestNetwork({ nodes, story: false })
  const [a, b, c] = network.nodes as [TestNode, TestNode, TestNode]
  await a.classes.deploy('board', { code })
  // New groups hand their leadership over, after which clients would be told that they have missed
  // events.
  await network.advance('20s')
  const join = async (node: Pick<TestNode, 'room'>, name?: string) => {
    const room = node.room<Board>('board', 'b', { presence: { x: 0 }, args: [name] })
    const heard: unknown[] = []
    room.on('welcome', (said) => heard.push(`welcome ${said}`))
    room.on('said', ({ text }) => heard.push(text))
    room.on('ping', (ping) => heard.push(ping))
    room.on('tick', () => heard.push('tick'))
    room.onMissed(() => heard.push('missed'))
    await room.ready
    return Object.assign(room, { heard })
  }
  const leader = async (): Promise<TestNode> => {
    const { coordinator } = await a.classes.call('board', 'b', 'present')
    return network.nodes.find(({ id }) => id === coordinator)!
  }
  const board = (node = a) => node.object<Board>('board', 'b')
  return { network, a, b, c, join, leader, board, [Symbol.asyncDispose]: network.close }
}

/** Each peer as "name x", where x is from its presence. */
const cursors = ({ peers }: RoomHandle<Board>) =>
  peers.map(({ info, presence }) => `${info?.name} ${presence.x}`).sort()

test('peers see each other at any gateway, and their values are not written', async () => {
  await using world = await start()
  const { network, a, b, c, join } = world
  const [ann, bob] = [await join(a.as('ann'), 'ann'), await join(b, 'bob')]
  await network.advance(100)
  const { revision } = await a.classes.call('board', 'b', 'present')
  for (let x = 1; x <= 100; x++) ann.setPresence({ x })
  await network.advance(100)
  assert.deepEqual(bob.peers, [
    { id: ann.id, user: 'ann', info: { name: 'ann' }, presence: { x: 100 } }
  ])
  assert.equal((await a.classes.call('board', 'b', 'present')).revision, revision)

  const cyd = await join(c, 'cyd')
  assert.deepEqual(cursors(cyd), ['ann 100', 'bob 0'])
  const { count, connections } = await b.classes.connections('board', 'b')
  assert.deepEqual(
    [count, connections.map(({ gateway }) => gateway).sort()],
    [3, ['n0', 'n1', 'n2']]
  )

  const id = bob.id!
  await bob.leave()
  assert.deepEqual((await world.board().history())[id], ['left'])
  await network.advance(100)
  assert.deepEqual(
    [cursors(ann), bob.status, bob.peers, bob.error],
    [['cyd 0'], 'left', [], undefined]
  )
  await assert.rejects(bob.call.say('late'), { code: 'NOT_JOINED' })
})

test('a broadcast reaches all or some, in order, and never comes from a call that has failed', async () => {
  await using world = await start()
  const { network, a, b, join, board } = world
  const [ann, bob, cyd] = [await join(a), await join(b), await join(b)]
  await assert.rejects(ann.call.sayAndFail('never'), { code: 'CHANGED_MY_MIND' })
  await Promise.all([
    ann.call.say('all'),
    ann.call.say('to', { to: [bob.id!, 'nobody'] }),
    ann.call.say('except', { except: [bob.id!] }),
    ann.call.tickSoon()
  ])
  await network.advance('2s')
  assert.deepEqual(ann.heard, ['welcome 0', 'all', 'except', 'tick'])
  assert.deepEqual(bob.heard, ['welcome 0', 'all', 'to', 'tick'])
  assert.deepEqual(cyd.heard, ann.heard)
  await assert.rejects(board().ping.watch(1).next(), { code: 'METHOD_WRITES' })
})

test('an emitted call runs as its connection, and may broadcast but not write', async () => {
  await using world = await start()
  const { network, a, b, join, board } = world
  const [ann, bob] = [await join(a.as('ann')), await join(b)]
  ann.emit.ping(1)
  ann.emit.say('written')
  ann.emit.ping(new Date(2))
  await network.advance(100)
  const ping = { from: ann.id, user: 'ann' }
  assert.deepEqual(bob.heard.slice(1), [
    { ...ping, value: 1 },
    { ...ping, value: new Date(2) }
  ])
  assert.deepEqual(await board().texts(), [])
  assert.match(JSON.stringify(network.ordered.logs('board/b')), /must be called, not emitted/)
})

test('the class decides who joins, and a client cannot run its hooks', async () => {
  await using world = await start()
  const { a, join, board } = world
  await assert.rejects(join(a, 'banned'), { code: 'BANNED', message: 'you are banned' })
  await assert.rejects(join(a, 'unwanted'), { code: 'REFUSED' })
  await assert.rejects(join(a, 7 as never), { code: 'ARGUMENTS_INVALID' })
  await assert.rejects(join(a, 'huge'), { code: 'VALUE_TOO_LARGE' })
  assert.deepEqual(await board().present(), { size: 0, ids: [] })

  const ann = await join(a)
  for (const method of ['onJoin', 'onLeave', '#onJoin', '#onLeave', 'room']) {
    await assert.rejects(a.classes.call('board', 'b', method, ['left']), { code: 'METHOD_UNKNOWN' })
    await assert.rejects((ann.call as RoomHandle['call'])[method]!('left'), {
      code: 'METHOD_UNKNOWN'
    })
  }
  assert.deepEqual(await board().history(), { [ann.id!]: [] })
})

test('only a class that extends the imported Room is one', async () => {
  await using world = await start(3)
  const { a } = world
  await a.classes.deploy('counter', { code: await counterCode(1, 'onJoin() { this.count++ }') })
  await assert.rejects(a.room('counter', 'c').ready, { code: 'NOT_A_ROOM' })
  await assert.rejects(a.room('unknown', 'c').ready, { code: 'CLASS_UNKNOWN' })
  await a.classes.call('counter', 'c', 'onJoin')
  assert.equal((await a.classes.call('counter', 'c', 'read')).value, 1)
  assert.doesNotMatch(
    await classCode(
      "import { comet } from 'halley-dht/object'\nexport default class Room { a() { return comet.caller } }"
    ),
    /Room2|halley\.room/
  )
  await assert.rejects(
    a.classes.deploy('merging', { code: await roomCode('onMerge() {}') }),
    /a room is ordered/
  )
  await assert.rejects(
    a.classes.deploy('typo', { code: await roomCode('static roomOptions = { max: 1 }') }),
    /roomOptions has/
  )
})

function roomCode(members: string): Promise<string> {
  return classCode(
    `import { comet, Room } from 'halley-dht/object'\nexport default class Hall extends Room { ${members} }`
  )
}

test('a class can limit its connections, and hide them from each other', async () => {
  await using world = await start(3)
  const { network, a, b } = world
  await a.classes.deploy('hall', {
    code: await roomCode('static roomOptions = { maxConnections: 2, presence: false }')
  })
  const [first, second] = [a.room('hall', 'h'), b.room('hall', 'h')]
  await Promise.all([first.ready, second.ready])
  await assert.rejects(a.room('hall', 'h').ready, { code: 'ROOM_FULL' })
  await network.advance('1s')
  assert.deepEqual([first.peers, second.peers], [[], []])
  await second.leave()
  await a.room('hall', 'h').ready
})

test('a connection that the class ends, or whose instance it deletes, hears the last event and stays away', async () => {
  await using world = await start()
  const { network, a, b, join, board } = world
  const [ann, bob] = [await join(a), await join(b)]
  const id = bob.id!
  assert.deepEqual([await ann.call.kick(id), await ann.call.kick(id)], [true, false])
  await network.advance('5s')
  assert.deepEqual(
    [bob.status, bob.error?.code, bob.error?.message],
    ['left', 'DISCONNECTED', 'be nice']
  )
  assert.deepEqual(
    [bob.heard[1], (await board().history())[id], ann.peers],
    // The class sends "welcome -1" as its last event before a kick or a deletion.
    ['welcome -1', ['disconnected'], []]
  )

  await board().close()
  await network.advance('5s')
  assert.deepEqual(
    [ann.heard, ann.status, ann.error?.code],
    [['welcome 0', 'welcome -1'], 'left', 'DISCONNECTED']
  )
})

test('a connection leaves although onLeave throws, and the log says why', async () => {
  await using world = await start()
  const { network, a, join, board } = world
  await (await join(a, 'faulty')).leave()
  await network.advance('5s')
  assert.equal((await board().present()).size, 0)
  assert.equal(
    network.ordered
      .logs('board/b')
      .filter((line) => /a mistake in onLeave/.test(JSON.stringify(line))).length,
    1
  )
})

test('a dropped connection leaves, joins again with its latest value, and is told that it has missed events', async () => {
  await using world = await start()
  const { network, a, b, join, board } = world
  const [ann, bob] = [await join(a, 'ann'), await join(b, 'bob')]
  const first = ann.id!
  network.dropConnection(ann)
  ann.setPresence({ x: 5 })
  await network.advance('1s')
  assert.deepEqual(await board().history(), { [first]: ['lost'], [bob.id!]: [], [ann.id!]: [] })
  assert.equal(sessionOf(ann.id!), sessionOf(first))
  assert.deepEqual(
    [ann.heard, cursors(bob), cursors(ann)],
    [['welcome 0', 'missed', 'welcome 0'], ['ann 5'], ['bob 0']]
  )
})

test('a change of leader makes nobody leave, and no peer flickers', async () => {
  await using world = await start()
  const { network, join, board } = world
  await board().say('first')
  const leader = await world.leader()
  const [one, other] = network.nodes.filter((node) => node !== leader) as [TestNode, TestNode]
  const [ann, bob] = [await join(one, 'ann'), await join(other, 'bob')]
  await network.advance(100)
  const left: string[] = []
  bob.onPeers((_, changes) => left.push(...changes.left))
  leader.crash()
  ann.setPresence({ x: 1 })
  await network.advance('5s')
  assert.deepEqual(cursors(bob), ['ann 1'])
  await ann.call.say('second')
  await network.advance('1m')
  assert.deepEqual([[...new Set(bob.heard)], left], [['welcome 1', 'missed', 'second'], []])
  assert.deepEqual(await board(one).history(), { [ann.id!]: [], [bob.id!]: [] })
})

test('the peers of a dead gateway vanish within 5 seconds, and leave after 15', async () => {
  await using world = await start()
  const { network, join, board } = world
  const leader = await world.leader()
  const gateway = network.nodes.find((node) => node !== leader)!
  const [ann, bob] = [await join(leader, 'ann'), await join(gateway, 'bob')]
  const id = bob.id!
  await network.advance(100)
  gateway.crash()
  await network.advance('5s')
  assert.deepEqual([ann.peers, (await board(leader).history())[id]], [[], []])
  await network.advance('11s')
  assert.deepEqual((await board(leader).history())[id], ['lost'])
})

test('after a restart of all nodes each connection leaves once, also in a room that nobody asks for', async () => {
  await using world = await start()
  const { network, a, b } = world
  const ids = [a, b].map((node) => node.classes.join('board', 'b', {}, () => {}).id)
  await network.advance('1s')
  for (const node of network.nodes) node.crash()
  await network.advance('1s')
  for (const node of network.nodes) node.restart()
  await network.advance('30s')
  const [copy] = network.ordered.replicas<Board>('board/b')
  assert.deepEqual(copy?.versions[0]?.state?.visits, { [ids[0]!]: ['lost'], [ids[1]!]: ['lost'] })
})

test('a deploy keeps the connections, and one that is no room any more lets them leave', async () => {
  await using world = await start()
  const { network, a, join } = world
  const ann = await join(a)
  await a.classes.deploy('board', {
    code: await roomCode("edition() { this.room.broadcast('tick', null) }")
  })
  await a.classes.call('board', 'b', 'edition')
  await network.advance(100)
  assert.deepEqual(ann.heard, ['welcome 0', 'tick'])
  await a.classes.deploy('board', { code: await counterCode(3) })
  await a.classes.call('board', 'b', 'edition')
  await ann.leave()
  assert.equal((await a.classes.connections('board', 'b')).count, 0)
})

test('values that are too large are refused, and the room goes on', async () => {
  await using world = await start()
  const { network, a, b, join } = world
  const [ann, bob] = [await join(a, 'ann'), await join(b)]
  const large = { x: 1, text: 'x'.repeat(5_000) }
  assert.throws(() => ann.setPresence(large), { code: 'VALUE_TOO_LARGE' })
  assert.throws(() => ann.setPresence({ x: Symbol() as never }), { code: 'VALUE_INVALID' })
  assert.throws(() => a.room('board', 'b', { presence: large }), { code: 'VALUE_TOO_LARGE' })
  await assert.rejects(ann.call.ping('x', 70_000), {
    code: 'VALUE_TOO_LARGE',
    message: /the event ping/
  })
  await ann.call.say('fine')
  await network.advance(100)
  assert.deepEqual(
    [bob.heard, cursors(bob), ann.presence],
    [['welcome 0', 'fine'], ['ann 0'], { x: 0 }]
  )
})

test('a flood of emits is dropped at its gateway', async () => {
  await using world = await start()
  const { network, a, b, join } = world
  const [ann, bob] = [await join(a), await join(b)]
  for (let round = 0; round < 20; round++) {
    for (let sent = 0; sent < 1_000; sent++) ann.emit.ping(sent)
    await network.advance(50)
  }
  // The flood lasts a second. A connection may emit 240 times at once, and then 120 times a second.
  assert.ok(bob.heard.length > 200 && bob.heard.length < 400, `${bob.heard.length} events`)
  assert.equal(await bob.call.say('still here'), 1)
})

for (const flood of [2_000, 100_000])
  test(
    forReleaseIf(
      flood > 2_000,
      `of ${flood} joins from one address 1000 succeed, and another visitor does not wait for them`
    ),
    async () => {
      await using world = await start(3)
      const { network, a } = world
      await a.classes.deploy('hall', {
        code: await roomCode('static roomOptions = { presence: false }')
      })
      const ends: Record<string, number> = {}
      const count = (update: RoomUpdate): void => {
        const end = update.type === 'left' ? String(update.error?.code) : update.type
        ends[end] = (ends[end] ?? 0) + 1
      }
      for (let joins = 0; joins < flood; joins++)
        a.classes.join('hall', 'h', { isVisitor: true, address: '10.1.1.1' }, count)
      await a.room('hall', 'h', { isVisitor: true, address: '10.2.2.2' }).ready
      assert.ok((ends.joined ?? 0) < 300, `${ends.joined} have joined first`)
      await network.advance('5s')
      assert.deepEqual(ends, { joined: 1_000, BUSY: flood - 1_000 })
    }
  )

test('a paused connection hears nothing, and then all peers and that it has missed events', async () => {
  await using world = await start()
  const { network, a, b, join } = world
  const ann = await join(a, 'ann')
  const heard: RoomUpdate[] = []
  const slow = b.classes.join('board', 'b', {}, (update) => heard.push(update))
  await network.advance(200)
  slow.pause()
  heard.length = 0
  ann.setPresence({ x: 9 })
  await ann.call.say('unheard')
  await network.advance(100)
  assert.equal(heard.length, 0)
  slow.resume()
  assert.deepEqual(
    heard.map(({ type }) => type),
    ['peers', 'missed']
  )
  assert.match(JSON.stringify(heard[0]), /"x":9/)
})

test('a gateway that falls far behind is told so, and the leader keeps nothing more for it', async () => {
  await using world = await start()
  const { network, join } = world
  const leader = await world.leader()
  const gateway = network.nodes.find((node) => node !== leader)!
  const [ann, bob] = [await join(leader), await join(gateway)]
  gateway.pause(2_000)
  for (let calls = 0; calls < 12; calls++) {
    await ann.call.flood(15)
    await network.advance(20)
  }
  await network.advance('3s')
  await ann.call.say('after')
  await network.advance(100)
  assert.deepEqual([ann.heard.length, bob.heard.slice(-2)], [2 + 12 * 15, ['missed', 'after']])
  assert.ok(bob.heard.length < 20)
})

test('a gateway that cannot reach the leader is served through a follower, and nobody leaves', async () => {
  await using world = await start()
  const { network, join, board } = world
  const leader = await world.leader()
  const gateway = network.nodes.findLast((node) => node !== leader)!
  const [ann, bob] = [await join(leader, 'ann'), await join(gateway, 'bob')]
  const history = { [ann.id!]: [], [bob.id!]: [] }
  network.cut(leader, gateway)
  await network.advance('30s')
  bob.setPresence({ x: 3 })
  await ann.call.say('around')
  await network.advance('2s')
  assert.deepEqual(
    [cursors(ann), bob.heard.at(-1), await board(leader).history()],
    [['bob 3'], 'around', history]
  )
})

test('a burst of emits arrives in order, and before the leave that follows it', async () => {
  await using world = await start()
  const [ann, bob] = [await world.join(world.a), await world.join(world.b)]
  const ping = { from: ann.id, user: null }
  const values = Array.from({ length: 200 }, (_, at) => at)
  for (const value of values) ann.emit.ping(value)
  await ann.leave()
  await world.network.advance(100)
  assert.deepEqual(
    bob.heard.slice(1),
    values.map((value) => ({ ...ping, value }))
  )
})

test('a room may have a cache, async hooks, a base class, and messages that broadcast', async () => {
  await using world = await start(3)
  const { network, a, b } = world
  const code = await classCode(`import { comet, Room } from 'halley-dht/object'
    class Base extends Room {
      protected async onJoin(connection) { await null; return this.room.connection === connection && 'admitted' }
    }
    export default class Hall extends Base {
      static senders = { tell: ['hall'] }
      who() { return [comet.cached('one', () => 1), this.room.connection?.info ?? null] }
      relay(to: string) { comet.send(to).tell('hello') }
      tell(text: string) { this.room.broadcast('told', [text, this.room.connection ?? null]) }
    }`)
  assert.deepEqual(
    (await a.classes.deploy('hall', { code })).methods.map(({ name }) => name),
    ['who', 'relay']
  )
  const room = b.room('hall', 'h')
  const told: unknown[] = []
  room.on('told', (value) => told.push(value))
  for (let round = 0; round < 3; round++) {
    assert.deepEqual(await room.call.who!(), [1, 'admitted'])
    assert.deepEqual((await a.classes.call('hall', 'h', 'who')).value, [1, null])
  }
  await a.classes.call('hall', 'other', 'relay', ['hall/h'])
  await network.advance('1s')
  assert.deepEqual(told, [['hello', null]])
})

test('an import over a room brings its state back, and its clients join again', async () => {
  await using world = await start(3)
  const { network, a, b, join, board } = world
  await board().say('kept')
  const { objects } = await a.ordered.exportOne('board/b')
  const ann = await join(b)
  await ann.call.say('undone')
  for (const entry of objects)
    await a.ordered.import(entry.key, entry.versions, { ...entry, keepRevisions: true })
  await network.advance('2s')
  assert.deepEqual(ann.heard, ['welcome 1', 'undone', 'missed', 'welcome 1'])
  assert.deepEqual([await board().history(), await board().texts()], [{ [ann.id!]: [] }, ['kept']])
})

test('the connections of an imported room leave once, also if the room is new', async () => {
  await using world = await start(3)
  const { network, a, b, join } = world
  const [ann, bob] = [await join(a), await join(b)]
  const former = { [ann.id!]: ['lost'], [bob.id!]: ['lost'] }
  await ann.call.say('kept')
  const [entry] = (await a.ordered.exportOne('board/b')).objects as [ExportedObject]
  const [connection] = entry.rows!.filter((row) => row.connection)
  await bob.leave()
  for (const id of ['b', 'new']) await a.ordered.import(`board/${id}`, entry.versions, entry)
  await network.advance('3s')
  assert.deepEqual(await world.board().history(), { ...former, [ann.id!]: [] })
  assert.deepEqual(await world.board().present(), { size: 1, ids: [ann.id] })
  const fresh = a.object<Board>('board', 'new')
  assert.deepEqual([await fresh.history(), await fresh.texts()], [former, ['kept']])

  const wrong = { ...entry, rows: [{ ...connection!, key: 'row' }] }
  await assert.rejects(a.ordered.import('board/b', entry.versions, wrong), {
    code: 'REQUEST_INVALID'
  })
})

test('an export of a crowded room has each connection and each row once', async () => {
  await using world = await start(3)
  const { network, a } = world
  await a.classes.deploy('hall', { code: await roomCode('note() { comet.rows.put("a", 1) }') })
  const rooms = Array.from({ length: 1_010 }, () => a.room('hall', 'h'))
  await Promise.all(rooms.map(({ ready }) => ready))
  await a.classes.call('hall', 'h', 'note')
  const entries: ExportedObject[] = []
  let next: string | undefined
  do {
    const page = await a.ordered.exportOne('hall/h', { next })
    entries.push(...page.objects)
    next = page.next
  } while (next !== undefined)
  const keys = entries.flatMap(({ rows = [] }) => rows.map(({ key }) => key))
  assert.deepEqual(keys, [...rooms.map(({ id }) => `c${id}`).sort(), 'a'])
  for (const entry of entries) await a.ordered.import('hall/copy', entry.versions, entry)
  await network.advance('5s')
  assert.equal((await a.classes.connections('hall', 'copy')).count, 0)
  assert.equal((await a.ordered.rows('hall/copy')).count, 1)
})

test('a client that joins again replaces its earlier connection, also in a full room and at a dead gateway', async () => {
  await using world = await start(3)
  const { network, a } = world
  const code = await roomCode(`static roomOptions = { maxConnections: 1 }
    hooks = []
    onJoin() { this.hooks.push('join') }
    onLeave(_, reason) { this.hooks.push(reason) }
    read() { return this.hooks }`)
  await a.classes.deploy('hall', { code })
  const { coordinator } = await a.classes.call('hall', 'h', 'read')
  const [dying, other] = network.nodes.filter(({ id }) => id !== coordinator) as [
    TestNode,
    TestNode
  ]
  const { id } = dying.classes.join('hall', 'h', {}, () => {})
  await network.advance('1s')
  dying.crash()
  await assert.rejects(other.room('hall', 'h').ready, { code: 'ROOM_FULL' })
  const heard: string[] = []
  other.classes.join('hall', 'h', { replaces: id }, ({ type }) => heard.push(type))
  await network.advance('1s')
  assert.equal(heard[0], 'joined')
  await network.advance('30s')
  assert.deepEqual((await other.classes.call('hall', 'h', 'read')).value, ['join', 'lost', 'join'])
})

test('of two simultaneous joins of a session, one has to be repeated', async () => {
  await using world = await start(3)
  const { network, a, board } = world
  const ends: unknown[] = []
  for (const _ of [1, 2])
    a.classes.join('board', 'b', { replaces: 'x'.repeat(16) }, (update) => {
      if (update.type === 'left') ends.push(update.reason)
    })
  await network.advance('1s')
  assert.deepEqual([ends, (await board().present()).size], [['lost'], 1])
})

test('comet.id names the instance, however comet is reached', async () => {
  await using world = await start(3)
  const { a } = world
  const imported = "import { comet } from 'halley-dht/object'\n"
  const sources = {
    global: 'export default class { read() { return comet.id } }',
    imported: `${imported}export default class { own = comet.id; read() { return comet.caller && this.own } }`,
    unpacked: `${imported}export default class { read() { const { id } = comet; return id } }`
  }
  for (const [name, source] of Object.entries(sources)) {
    const code = await classCode(source)
    await a.classes.deploy(name, { code })
    assert.equal((await a.classes.call(name, 'a/é', 'read')).value, 'a/é', name)
  }
})

/**
 * The members of a room with one seat and a grace period of 20 s. `read` lists the hooks that ran.
 */
const PATIENT = `static roomOptions = { graceMs: 20_000, maxConnections: 1 }
  hooks = []
  onJoin({ user }, name = '') {
    if (name === 'banned') return false
    this.hooks.push(['join', user ?? null, comet.caller.user ?? null])
  }
  async onLeave({ user }, reason, successor) {
    this.hooks.push([reason, user ?? null, comet.caller.user ?? null, successor?.id ?? null])
  }
  kickAll() { for (const connection of this.room.connections()) this.room.disconnect(connection) }
  read() { return this.hooks }`

test('a grace period keeps the seat, and ends with a return, a disconnect or its time', async () => {
  await using world = await start(3)
  const { network, a, b } = world
  await a.classes.deploy('hall', { code: await roomCode(PATIENT) })
  let seen = 0
  /** The hooks that have run since the last call. */
  const news = async () => {
    const hooks = ((await a.classes.call('hall', 'h', 'read')).value as unknown[]).slice(seen)
    seen += hooks.length
    return hooks
  }
  /** The user joins, and loses the connection. Returns its id 2 s before the grace period ends. */
  const vanish = async (user: string) => {
    const connection = b.classes.join('hall', 'h', { actAs: { user } }, () => {})
    await network.advance('1s')
    connection.leave('lost')
    await network.advance('18s')
    assert.deepEqual(await news(), [['join', user, user]])
    return connection.id
  }

  // The same user returns with another client, as after a reload.
  await vanish('ann')
  await assert.rejects(a.as('bob').room('hall', 'h').ready, { code: 'ROOM_FULL' })
  await assert.rejects(a.as('ann').room('hall', 'h', { args: ['banned'] }).ready, {
    code: 'REFUSED'
  })
  const ann = a.as('ann').room('hall', 'h')
  await ann.ready
  assert.deepEqual(await news(), [
    ['lost', 'ann', 'ann', ann.id],
    ['join', 'ann', 'ann']
  ])
  await ann.leave()
  assert.deepEqual(await news(), [['left', 'ann', 'ann', null]])

  // A client without a user is known by its session.
  const guest = a.room('hall', 'h')
  await guest.ready
  network.dropConnection(guest)
  await network.advance('1s')
  assert.deepEqual((await news())[1], ['lost', null, null, guest.id])
  await guest.leave()
  await news()

  // Another caller who joins at the same client does not count as the successor of the lost user.
  const next = a.classes.join('hall', 'h', { replaces: await vanish('cyd') }, () => {})
  await network.advance('1s')
  assert.deepEqual(await news(), [
    ['lost', 'cyd', 'cyd', null],
    ['join', null, null]
  ])
  next.leave()
  await network.advance('1s')
  await news()

  await vanish('dan')
  await a.classes.call('hall', 'h', 'kickAll')
  await network.advance('30s')
  assert.deepEqual(await news(), [['disconnected', 'dan', 'dan', null]])

  await vanish('eve')
  await network.advance('3s')
  assert.deepEqual(await news(), [['lost', 'eve', 'eve', null]])

  // A restart of all nodes begins the period again.
  await vanish('fay')
  for (const node of network.nodes) node.crash()
  for (const node of network.nodes) node.restart()
  await network.advance('15s')
  assert.deepEqual(await news(), [])
  await network.advance('1m')
  assert.deepEqual(await news(), [['lost', 'fay', 'fay', null]])

  for (const wrong of ["graceMs: '5s'", 'graceMs: 600_001', 'graceMs: 1, maxConnections: 1_001'])
    await assert.rejects(
      a.classes.deploy('wrong', { code: await roomCode(`static roomOptions = { ${wrong} }`) }),
      /roomOptions has/
    )
})

test('an event for a connection that is gone reaches nobody', async () => {
  await using world = await start(3)
  const { network, a } = world
  const code = await roomCode(
    `whisper(id) { this.room.broadcast('told', id, { to: this.room.get(id) }) }`
  )
  await a.classes.deploy('hall', { code })
  const [room, told] = [a.room('hall', 'h'), [] as unknown[]]
  room.on('told', (value) => told.push(value))
  await room.call.whisper!('gone')
  await room.call.whisper!(room.id)
  await network.advance(100)
  assert.deepEqual(told, [room.id])
})

test('a room with connections may tick ten times a second', async () => {
  await using world = await start(3)
  const { network, a } = world
  const code = await classCode(`import { comet, Room } from 'halley-dht/object'
    export default class Hall extends Room {
      onJoin() { this.start(100); comet.setTimer('chain', { after: 1 }) }
      start(every) { comet.setTimer('loop', { every }) }
      onTimer({ name }) {
        this.room.broadcast(name)
        if (name === 'chain') comet.setTimer(name, { after: 1 })
      }
    }`)
  await a.classes.deploy('hall', { code })
  await assert.rejects(a.classes.call('hall', 'h', 'start', [100]), { code: 'TIMER_INVALID' })
  const [room, ticks] = [a.room('hall', 'h'), { loop: 0, chain: 0 }]
  for (const name of ['loop', 'chain'] as const) room.on(name, () => ticks[name]++)
  await room.ready
  await network.advance(3_050)
  assert.ok(ticks.loop === 30 && ticks.chain >= 25 && ticks.chain <= 30, JSON.stringify(ticks))
  await assert.rejects(room.call.start!(99), { code: 'TIMER_INVALID' })
})

test('a deploy names a member that hides this.room, and hooks of a class that is no room', async () => {
  await assert.rejects(roomCode("room = 'lobby'"), /would hide this.room/)
  const warningsOf = async (members: string) => warningsIn(await counterCode(1, members))
  assert.match(String(await warningsOf('onJoin(connection) {}')), /does not extend Room/)
  assert.doesNotMatch(String(await warningsOf('room = 1; onJoin(name) {}')), /Room/)
})

test('a call with `user: false` keeps the user of its connection', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  const source =
    'export default class Hall { onJoin() {} who() { return comet.caller.user ?? null } }'
  await node.classes.deploy('hall', { code: await classCode(source) })
  const connection = node.classes.join('hall', 'h', { actAs: { user: 'ann' } }, () => {})
  await network.advance('1s')
  const answer = connection.call('who', [], { user: false as never })
  await network.advance('1s')
  assert.equal((await answer).value, 'ann')
})
