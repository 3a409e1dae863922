// Tests how peers behind NATs meet through a Mainline in memory (world.ts): with dead nodes, lost
// packets, new addresses and forged entries.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seal, unseal } from '../src/meetings/packets.ts'
import { idOf, KEY, MINUTE, SECOND, World } from './world.ts'

const [ANN, BEN] = ['30.0.0.1', '31.0.0.1']

async function pair(world = new World()) {
  const [ann, ben] = [world.peer('ann', ANN), world.peer('ben', BEN)]
  await world.pass(MINUTE, () => ann.reaches('ben') && ben.reaches('ann'))
  assert.ok(ann.reaches('ben') && ben.reaches('ann'))
  return { world, ann, ben }
}

const knocksAt = (world: World, ip: string) => world.sent.filter(({ to }) => to.ip === ip)

test('among dead nodes and with loss, a latecomer usually meets a peer within 15 s, and always in the end', async () => {
  const times = await Array.fromAsync({ length: 20 }, async (_, seed) => {
    const world = new World(60, `${seed}`)
    world.loss = 0.1
    for (const [at, node] of world.nodes.entries()) node.isDead = at % 3 === 1
    const ann = world.peer('ann', ANN)
    await world.pass(seed * 7 * SECOND)
    const ben = world.peer('ben', BEN)
    return world.pass(2 * MINUTE, () => ann.reaches('ben') && ben.reaches('ann'))
  })
  assert.ok(
    times.filter((ms) => ms <= 15 * SECOND).length >= 18 && Math.max(...times) < MINUTE,
    `${times}`
  )
})

test('a path stays open, at a small cost, and a peer that leaves ends all timers', async () => {
  const { world, ann, ben } = await pair()
  await world.pass(10 * MINUTE)
  world.sent.length = 0
  await world.pass(10 * MINUTE, () => !ann.reaches('ben'))
  const queries = world.sent.filter(({ from, query }) => from.ip === ANN && query).length
  assert.deepEqual(
    [ann.reaches('ben'), queries < 300, knocksAt(world, BEN).length < 90],
    [true, true, true]
  )
  assert.deepEqual([ann.rendezvous.state, ann.warnings], ['searched', []])
  for (const peer of [ann, ben]) peer.leave()
  await world.pass(100)
  await Promise.all([ann.running, ben.running])
  assert.equal(world.timers, 0)
})

test('a peer returns soon after a new address, also to a peer that it had not met', async () => {
  const { world, ann, ben } = await pair()
  await world.pass(10 * MINUTE)
  ben.socket.ip = '32.0.0.1'
  assert.ok((await world.pass(MINUTE, () => ann.reaches('ben', '32.0.0.1'))) < 10 * SECOND)
  // Eve's knocks at Joe have become rare, and her NAT lets none of his in until she moves.
  const other = new World()
  const [eve, joe] = [other.peer('eve', ANN, { isSymmetric: true }), other.peer('joe', BEN)]
  await other.pass(10 * MINUTE)
  other.sent.length = 0
  joe.socket.ip = '32.0.0.1'
  await other.pass(20 * SECOND)
  assert.ok(knocksAt(other, ANN).length >= 8 * 4)
  assert.equal(eve.reaches('joe'), false)
})

test('a peer that has slept is met again within half a minute, however long that was', async () => {
  for (const minutes of [1, 30, 50, 70]) {
    const { world, ann, ben } = await pair()
    ben.socket.isOffline = true
    await world.pass(minutes * MINUTE)
    assert.deepEqual([ann.reaches('ben'), ben.warnings.length], [false, 1])
    assert.match(ben.warnings[0]!, /^MAINLINE_UNREACHABLE/)
    assert.ok(knocksAt(world, BEN).length < 200)
    ben.socket.isOffline = false
    const ms = await world.pass(5 * MINUTE, () => ann.reaches('ben') && ben.reaches('ann'))
    assert.ok(ms <= 30 * SECOND, `${ms} ms after ${minutes} minutes`)
  }
})

test('two peers whose first knocks were all lost still knock together', async () => {
  const world = new World()
  const { transmit } = world
  world.transmit = (packet, from, to) =>
    from.port !== 6_881 && to.port !== 6_881 ? undefined : transmit.call(world, packet, from, to)
  const ann = world.peer('ann', ANN)
  await world.pass(100 * SECOND)
  world.peer('ben', BEN)
  await world.pass(5 * MINUTE)
  world.transmit = transmit
  await world.pass(5 * MINUTE, () => ann.reaches('ben'))
  assert.ok(ann.reaches('ben'))
})

test('a forged entry gets 8 small packets in a minute and 14 in an hour, and a low port none', async () => {
  const world = new World()
  world.forge({ ip: '50.0.0.1', port: 5_000 })
  world.forge({ ip: '51.0.0.1', port: 53 })
  const ann = world.peer('ann', ANN)
  await world.pass(5 * SECOND)
  assert.equal(ann.rendezvous.state, 'searching')
  await world.pass(55 * SECOND)
  assert.ok(knocksAt(world, '50.0.0.1').length <= 8)
  await world.pass(59 * MINUTE)
  const knocks = knocksAt(world, '50.0.0.1')
  assert.ok(
    knocks.length >= 12 &&
      knocks.length <= 14 &&
      knocks.every(({ packet }) => packet.length === 103)
  )
  assert.deepEqual(
    [knocksAt(world, '51.0.0.1'), knocksAt(world, ANN), ann.warnings, ann.rendezvous.state],
    [[], [], [], 'searched']
  )
})

test('a flood of entries is limited in number and in rate', async () => {
  const world = new World(10)
  for (let port = 2_000; port < 3_000; port++) world.forge({ ip: '50.0.0.1', port })
  world.peer('ann', ANN)
  await world.pass(MINUTE)
  const knocks = knocksAt(world, '50.0.0.1')
  const ports = new Set(knocks.map(({ to }) => to.port)).size
  assert.ok(
    knocks.length <= 100 + 60 * 20 && ports > 200 && ports <= 256,
    `${knocks.length} to ${ports}`
  )
})

test('who knows only the hash gets no answer, and a replayed knock gets one answer and no path', async () => {
  const { world, ann } = await pair()
  const eve = world.peer('eve', '50.0.0.1', { key: Buffer.alloc(32, 2) })
  await world.pass(MINUTE)
  assert.deepEqual([eve.rendezvous.paths.working, ann.reaches('eve')], [[], false])
  assert.ok(world.sent.every(({ packet }) => !Buffer.from(packet).includes('12D3KooW')))
  const replayed = world.sent.filter(({ from, to }) => from.ip === BEN && to.ip === ANN)
  for (const { packet } of replayed) ann.rendezvous.receive(packet, { ip: '52.0.0.1', port: 5_000 })
  await world.pass(MINUTE)
  assert.ok(knocksAt(world, '52.0.0.1').length <= replayed.length)
  assert.equal(ann.reaches('ben', '52.0.0.1'), false)
})

test('a goodbye ends the knocks of a path', async () => {
  const { world, ann, ben } = await pair()
  await world.pass(10 * MINUTE)
  ben.leave()
  ben.rendezvous.paths.send('bye', ben.rendezvous.paths.working[0]!)
  world.sent.length = 0
  await world.pass(SECOND)
  assert.equal(ann.reaches('ben'), false)
  await world.pass(10 * MINUTE)
  assert.ok(knocksAt(world, BEN).length <= 2)
})

test('both sides of a symmetric NAT warn once, and a lone peer does not', async () => {
  const world = new World()
  const ann = world.peer('ann', ANN, { isSymmetric: true })
  await world.pass(MINUTE)
  assert.deepEqual(ann.warnings, [])
  const ben = world.peer('ben', BEN)
  await world.pass(2 * MINUTE)
  assert.match(
    ann.warnings.join('\n'),
    /^NO_DIRECT_PATH: .*this machine is behind a symmetric NAT.*bootstrap.*$/
  )
  assert.match(ben.warnings.join('\n'), /^NO_DIRECT_PATH: .*that peer is behind a symmetric NAT.*$/)
})

test('a packet survives sealing, and no other bytes pass for one', () => {
  const [cookie, stream] = [
    fc.integer({ min: 0, max: 2 ** 48 - 1 }),
    fc.integer({ min: 0, max: 2 ** 32 - 1 })
  ]
  const packets = fc.record({
    kind: fc.constantFrom('knock', 'answer', 'open', 'opened', 'bye'),
    id: fc.constant(idOf('ann')),
    accepts: fc.boolean(),
    ...{ cookie, echo: cookie, stream, peerStream: stream }
  })
  const holds = fc.property(
    packets,
    fc.nat(102),
    fc.uint8Array({ maxLength: 120 }),
    (packet, at, noise) => {
      const sealed = seal(packet, KEY)
      assert.deepEqual(unseal(sealed, KEY), { ...packet })
      assert.equal(unseal(seal({ ...packet, id: '\n'.repeat(52) }, KEY), KEY), undefined)
      sealed[at]! ^= 1
      for (const bytes of [sealed, sealed.subarray(0, at), noise])
        assert.equal(unseal(bytes, KEY), undefined)
    }
  )
  fc.assert(holds, { seed: 1 })
})

test('the ports of a peer that has restarted show no symmetric NAT, and a live peer ends the search', async () => {
  const world = new World()
  for (const port of [2_000, 2_001, 2_002, 2_003]) world.forge({ ip: '50.0.0.1', port })
  const { ann, ben } = await pair(world)
  await world.pass(SECOND / 2)
  assert.deepEqual([ann.rendezvous.state, ben.rendezvous.state], ['searched', 'searched'])
  await world.pass(MINUTE)
  assert.deepEqual(ann.warnings, [])
})

test('a peer behind a symmetric NAT waits for an answer before it warns, and one without Mainline fails', async () => {
  const world = new World()
  world.forge({ ip: '50.0.0.1', port: 2_000 })
  const [ann, ben] = [world.peer('ann', ANN, { isSymmetric: true }), world.peer('ben', BEN)]
  ben.socket.isOffline = true
  await world.pass(14 * SECOND)
  assert.deepEqual([ann.warnings, Object(ben.rendezvous.state).code], [[], 'MAINLINE_UNREACHABLE'])
})
