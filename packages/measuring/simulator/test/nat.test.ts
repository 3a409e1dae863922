// Nodes behind NAT, and worlds in which the latency depends on the two nodes.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createPrng } from '@halley/basics'
import { encodeValue } from '@halley/model'
import { drawPlan } from '../src/plan/draw/plan.ts'
import { createSimulation } from '../src/scenario.ts'
import { Nat } from '../src/world/network/nat.ts'

describe('simulator: NAT', () => {
  it('lets a node in that was dialled from behind it, until either of the two goes down', () => {
    const nat = new Nat()
    nat.hide('hidden')
    assert.equal(nat.passes('a', 'hidden'), false)
    assert.equal(nat.isOpen('a', 'hidden'), false, 'a failed dial does not connect the nodes')
    assert.equal(nat.passes('hidden', 'a'), true)
    assert.equal(nat.passes('a', 'hidden'), true)
    assert.equal(nat.passes('b', 'hidden'), false)
    nat.ended('a')
    assert.equal(nat.passes('a', 'hidden'), false)
    nat.passes('hidden', 'a')
    nat.ended('hidden')
    assert.equal(nat.passes('a', 'hidden'), false)
  })

  it('never connects two nodes that are both behind NAT, if no node relays', () => {
    const nat = new Nat()
    for (const node of ['one', 'other']) nat.hide(node)
    assert.equal(nat.passes('one', 'other'), false)
    assert.equal(nat.passes('other', 'one'), false)
  })

  it('lets no message pass between two such nodes in a whole simulation', () => {
    const simulation = createSimulation({
      nodes: 3,
      behindNat: ['n1', 'n2'],
      options: { quorum: { n: 3, r: 1, w: 1 } }
    })
    simulation.answer(simulation.put('n1', { key: 'k', value: encodeValue('v') }))
    simulation.advance(60_000)
    const received = simulation.events.filter(
      (event) =>
        event.type === 'received' && [event.node, event.from].every((node) => node !== 'n0')
    )
    assert.deepEqual(received, [])
  })
})

describe('simulator: relays', () => {
  /**
   * Nodes a and b are behind NAT, the others are not. All is well until a test says what is down.
   */
  const surrounded = ({ punches }: { punches: number }) => {
    const world = { now: 0, down: new Set<string>() }
    const nat = new Nat({
      connects: 1,
      punches,
      prng: createPrng('relays'),
      now: () => world.now,
      nodes: () => ['a', 'b', 'r1', 'r2'],
      areJoined: (one, other) => !world.down.has(one) && !world.down.has(other)
    })
    for (const node of ['a', 'b']) nat.hide(node)
    return { nat, world }
  }

  it('connect two nodes behind NAT, and the next relay follows one that is gone', () => {
    const { nat, world } = surrounded({ punches: 0 })
    assert.equal(nat.isOpen('a', 'b'), false)
    assert.equal(nat.passes('a', 'b'), true)
    assert.deepEqual([nat.relayBetween('a', 'b'), nat.relayBetween('b', 'a')], ['r1', 'r1'])
    assert.deepEqual(nat.endWithoutRelay(), [])
    world.down.add('r1')
    assert.deepEqual(nat.endWithoutRelay(), [['a', 'b']])
    assert.equal(nat.passes('b', 'a'), true)
    assert.equal(nat.relayBetween('a', 'b'), 'r2')
    world.down.add('r2')
    nat.endWithoutRelay()
    assert.equal(nat.passes('a', 'b'), false)
  })

  it('are not needed any more once a direct link has replaced the relayed one', () => {
    const { nat, world } = surrounded({ punches: 1 })
    nat.passes('a', 'b')
    assert.equal(nat.relayBetween('a', 'b'), 'r1')
    world.now = 10_000
    assert.equal(nat.relayBetween('a', 'b'), undefined)
    world.down.add('r1').add('r2')
    assert.deepEqual(nat.endWithoutRelay(), [])
    assert.equal(nat.passes('a', 'b'), true)
  })

  it('have up to 80 % of the nodes of some plans behind them, and always a node to run on', () => {
    const shares = Array.from({ length: 300 }, (_, seed) => {
      const { behindNat, nodes, founders, faults } = drawPlan(String(seed))
      const leaving = faults.flatMap((step) =>
        step.do === 'die' || step.do === 'leave' || step.do === 'remove' ? [step.node] : []
      )
      const relays = nodes
        .slice(0, founders)
        .filter((node) => ![...behindNat, ...leaving].includes(node))
      assert.ok(behindNat.length === 0 || relays.length > 0, `seed ${seed}`)
      return behindNat.length / nodes.length
    })
    assert.ok(shares.filter((share) => share === 0).length > 200)
    assert.ok(Math.max(...shares) > 0.6 && Math.max(...shares) <= 0.8)
  })
})

describe('simulator: options', () => {
  it('latencyMs may be a function, which decides for each direction', () => {
    const latencyMs = (from: string, to: string) => (from < to ? 10 : 30)
    const simulation = createSimulation({
      nodes: 2,
      latencyMs,
      coordinates: false,
      options: { quorum: { n: 2, r: 2, w: 2 } }
    })
    const before = simulation.now
    simulation.answer(simulation.put('n0', { key: 'k', value: encodeValue('v') }))
    const ways = new Map<string, number>()
    const sent = new Map<object, number>()
    for (const event of simulation.events)
      if (event.type === 'sent') sent.set(event.message, event.at)
      else if (event.type === 'received' && event.at >= before)
        for (const [message, at] of sent)
          if (JSON.stringify(message) === JSON.stringify(event.message))
            ways.set(`${event.from} ${event.node}`, Math.round(event.at - at))
    assert.equal(ways.get('n0 n1'), 10)
    assert.equal(ways.get('n1 n0'), 30)
  })

  it('a simulation without a story keeps no events', () => {
    const simulation = createSimulation({ nodes: 2, story: false })
    simulation.answer(simulation.put('n0', { key: 'k', value: encodeValue('v') }))
    assert.deepEqual([simulation.events, simulation.lines()], [[], []])
  })
})
