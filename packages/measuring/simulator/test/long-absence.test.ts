// A node that runs without a network for longer than the grace time brings no deleted object back,
// and loses no write. Nor does a side of a partition that lasts as long.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeValue, encodeValue, type Quorum } from '@halley/model'
import { createSimulation, type Simulation } from '../src/index.ts'

const GRACE_MS = 5 * 60_000

/** What happens to n0 while it is away, and right after the network is back. */
const ABSENCES: Record<string, { away?: Step; back?: Step }> = {
  'runs without a network': {},
  'is restarted without a network': { away: restart },
  'is read without a network': {
    away: (simulation) => void simulation.answer(simulation.get('n0', { key: 'deleted' }))
  },
  'is restarted as soon as the network is back': { back: restart },
  'is switched off, and starts twice before it has a network': {
    away(simulation) {
      simulation.crash('n0')
      simulation.advance(2 * GRACE_MS)
      simulation.restart('n0')
      simulation.advance(GRACE_MS / 2)
      restart(simulation)
    }
  }
}

/** What happens to n0 after it has acknowledged writes without a network. */
const ALONE: Record<string, Step> = {
  'is switched off at once': switchOff,
  'is switched off much later'(simulation) {
    simulation.advance(GRACE_MS / 2)
    switchOff(simulation)
  },
  'has a network for a moment in between'(simulation) {
    simulation.advance(0.7 * GRACE_MS)
    simulation.heal()
    restart(simulation)
    simulation.advance(3_000)
    simulation.partition(['n0'])
    simulation.advance(0.7 * GRACE_MS)
  }
}

const KEYS = Array.from({ length: 12 }, (_, at) => `k${at}`)

type Step = (simulation: Simulation) => void

for (const placement of ['xor', 'ring'] as const)
  describe(placement, () => {
    const begin = (quorum: Quorum, nodes = 3): Simulation => {
      const simulation = createSimulation({
        nodes,
        options: { placement, quorum, graceMs: GRACE_MS, partitions: 16 },
        story: false
      })
      simulation.advance(2 * GRACE_MS)
      return simulation
    }

    // A ring keeps its tombstones for as long as a member is missing.
    for (const [what, { away, back }] of placement === 'xor' ? Object.entries(ABSENCES) : [])
      it(`a deleted object stays deleted when a home ${what}`, () => {
        const simulation = begin({ n: 3, r: 1, w: 2 })
        for (const key of ['deleted', 'kept']) put(simulation, 'n1', key)
        simulation.advance(1_000)
        simulation.partition(['n0'])
        simulation.advance(20_000)
        assert.ok(simulation.answer(simulation.delete('n1', { key: 'deleted' })).ok)
        simulation.advance(3 * GRACE_MS)
        assert.deepEqual(versions(simulation, 'deleted'), [1, 0, 0], 'the tombstones are purged')
        away?.(simulation)
        simulation.heal()
        back?.(simulation)
        simulation.advance(GRACE_MS)
        assert.deepEqual(versions(simulation, 'deleted'), [0, 0, 0])
        assert.deepEqual(versions(simulation, 'kept'), [1, 1, 1])
      })

    it('a node that is cut off serves its copies, and keeps what it acknowledged alone', () => {
      const simulation = begin({ n: 3, r: 1, w: 1 })
      put(simulation, 'n0', 'shared', { n: 3, r: 1, w: 2 })
      simulation.partition(['n0'])
      simulation.advance(20_000)
      put(simulation, 'n0', 'alone')
      simulation.advance(3 * GRACE_MS)
      for (const key of ['shared', 'alone']) {
        const response = simulation.answer(simulation.get('n0', { key }))
        assert.ok(response.ok && response.op === 'get', JSON.stringify(response))
        assert.deepEqual(
          response.replies.map(({ value }) => decodeValue(value)),
          [key]
        )
      }
      simulation.heal()
      simulation.advance(GRACE_MS)
      assert.deepEqual(versions(simulation, 'alone'), [1, 1, 1])
    })

    for (const [what, away] of Object.entries(ALONE))
      it(`a node keeps what it acknowledged alone when it ${what}`, () => {
        const simulation = begin({ n: 3, r: 1, w: 1 }, 6)
        simulation.partition(['n0'])
        simulation.advance(20_000)
        for (const key of KEYS) put(simulation, 'n0', key)
        away(simulation)
        simulation.heal()
        simulation.advance(GRACE_MS)
        assert.deepEqual(
          KEYS.filter((key) => copies(simulation, key) !== 3),
          []
        )
      })

    for (const restarts of [false, true])
      it(`the writes of a side survive a long partition${restarts ? ' that ends with a restart' : ''}`, () => {
        const simulation = begin({ n: 3, r: 2, w: 2 }, 7)
        simulation.partition(['n0', 'n1'])
        simulation.advance(20_000)
        for (const key of KEYS) put(simulation, 'n0', key)
        simulation.advance(2 * GRACE_MS)
        if (restarts) for (const node of ['n0', 'n1']) simulation.crash(node)
        simulation.heal()
        if (restarts) for (const node of ['n0', 'n1']) simulation.restart(node)
        simulation.advance(GRACE_MS)
        assert.deepEqual(
          KEYS.filter((key) => copies(simulation, key) !== 3),
          []
        )
      })

    for (const waitMs of [0, 20_000, 100_000])
      it(`the writes of a side survive if it is switched off for long, ${waitMs} ms into a partition`, () => {
        const simulation = begin({ n: 3, r: 2, w: 2 }, 7)
        const side = ['n0', 'n1']
        simulation.partition(side)
        simulation.advance(waitMs)
        const acknowledged = KEYS.filter(
          (key) => simulation.answer(simulation.put('n0', { key, value: encodeValue(key) })).ok
        )
        assert.ok(acknowledged.length > KEYS.length / 2)
        for (const node of side) simulation.crash(node)
        simulation.advance(2 * GRACE_MS)
        simulation.heal()
        for (const node of side) {
          simulation.restart(node)
          simulation.advance(GRACE_MS / 2)
        }
        assert.deepEqual(
          acknowledged.filter((key) => copies(simulation, key) < 3),
          []
        )
      })

    it('homes that were away themselves do not testify that an object was deleted', () => {
      const simulation = begin({ n: 3, r: 1, w: 1 })
      simulation.crash('n2')
      simulation.crash('n1')
      put(simulation, 'n0', 'last copy')
      simulation.advance(GRACE_MS / 2)
      simulation.crash('n0')
      simulation.advance(3 * GRACE_MS)
      for (const node of simulation.nodes) simulation.restart(node)
      simulation.advance(GRACE_MS)
      assert.deepEqual(versions(simulation, 'last copy'), [1, 1, 1])
    })
  })

it('a deleted object stays deleted when a new home crashes soon after its first contact, and starts without a network', () => {
  const options = { quorum: { n: 3, r: 1, w: 2 }, graceMs: GRACE_MS }
  const simulation = createSimulation({ nodes: 3, options, story: false })
  for (const key of ['deleted', 'kept']) put(simulation, 'n1', key)
  simulation.advance(1_000)
  simulation.partition(['n0'])
  restart(simulation)
  simulation.advance(20_000)
  assert.ok(simulation.answer(simulation.delete('n1', { key: 'deleted' })).ok)
  simulation.advance(3 * GRACE_MS)
  assert.deepEqual(versions(simulation, 'deleted'), [1, 0, 0], 'the tombstones are purged')
  simulation.heal()
  simulation.advance(GRACE_MS)
  assert.deepEqual([copies(simulation, 'deleted'), copies(simulation, 'kept')], [0, 3])
})

it('two homes that return together catch up at once, although each has to ask the other about every copy', () => {
  const options = { quorum: { n: 3, r: 1, w: 1 }, graceMs: GRACE_MS, transfersAtOnce: 1 }
  const simulation = createSimulation({ nodes: 3, options, story: false })
  const away = ['n0', 'n1']
  simulation.advance(GRACE_MS)
  for (const key of KEYS) put(simulation, 'n2', key)
  simulation.advance(1_000)
  for (const node of away) simulation.crash(node)
  simulation.advance(20_000)
  for (const key of KEYS) put(simulation, 'n2', key)
  simulation.advance(2 * GRACE_MS)
  for (const node of away) simulation.restart(node)
  simulation.advance(5_000)
  for (const key of KEYS) {
    const [first, ...others] = simulation.nodes.map(
      (node) => simulation.copy(node, key).record.context
    )
    assert.deepEqual(others, [first, first], key)
  }
})

it('the ticks of a node that is cut off keep no deleted object, and lose none that it has acknowledged alone', () => {
  const options = { quorum: { n: 3, r: 1, w: 1 }, graceMs: GRACE_MS, timerEveryMs: 10_000 }
  const simulation = createSimulation({ nodes: 3, options, story: false })
  const create = (node: string, key: string): void =>
    assert.ok(
      simulation.answer(
        simulation.put(node, { key, code: JSON.stringify({ program: 'metronome' }) })
      ).ok
    )
  simulation.advance(GRACE_MS)
  for (const key of ['deleted', 'kept']) create('n1', key)
  simulation.advance(30_000)
  simulation.partition(['n0'])
  simulation.advance(20_000)
  create('n0', 'alone')
  assert.ok(simulation.answer(simulation.delete('n1', { key: 'deleted' })).ok)
  simulation.advance(3 * GRACE_MS)
  assert.deepEqual(versions(simulation, 'deleted'), [1, 0, 0], 'the tombstones are purged')
  simulation.heal()
  simulation.advance(GRACE_MS)
  assert.deepEqual(
    ['deleted', 'kept', 'alone'].map((key) => copies(simulation, key)),
    [0, 3, 3]
  )
})

it('a fallback that is cut off hands over what it acknowledged alone, but not its older leftovers', () => {
  const options = { quorum: { n: 2, r: 1, w: 1 }, graceMs: GRACE_MS }
  const probe = createSimulation({ nodes: 4, options, story: false })
  const [deleted, alone] = Array.from({ length: 20 }, (_, at) => `k${at}`).filter((key) => {
    put(probe, 'n1', key)
    probe.advance(1_000)
    return versions(probe, key)[0] === 0
  }) as [string, string]
  const simulation = createSimulation({ nodes: 4, options, story: false })
  simulation.advance(2 * GRACE_MS)
  // n0 stands in for both homes, hands the copy over, and is cut off before it drops it.
  simulation.partition(['n0'])
  put(simulation, 'n0', deleted)
  simulation.heal()
  simulation.advance(3_000)
  assert.ok(simulation.answer(simulation.get('n0', { key: deleted })).ok)
  simulation.partition(['n0'])
  simulation.advance(20_000)
  assert.equal(copies(simulation, deleted), 3)
  put(simulation, 'n0', alone)
  assert.ok(simulation.answer(simulation.delete('n1', { key: deleted })).ok)
  simulation.advance(3 * GRACE_MS)
  assert.deepEqual([copies(simulation, deleted), copies(simulation, alone)], [1, 1])
  simulation.heal()
  simulation.advance(GRACE_MS)
  assert.deepEqual([copies(simulation, deleted), copies(simulation, alone)], [0, 2])
})

it('a former stand-in on an open network drops only its superseded copies while a home is away', () => {
  const simulation = createSimulation({
    nodes: 6,
    options: { placement: 'ring', partitions: 1, graceMs: GRACE_MS, isOpenNetwork: true },
    story: false
  })
  simulation.advance(20_000)
  const [first = '', , away = '', next = '', standIn = ''] = simulation.lookup('n0', 'deleted')
  const keys = ['deleted', 'kept']
  const held = () => keys.filter((key) => simulation.keys(standIn).includes(key))
  for (const node of [away, next]) simulation.crash(node)
  simulation.advance(1_000)
  for (const key of keys) put(simulation, first, key)
  simulation.advance(1_000)
  for (const node of [away, next]) simulation.restart(node)
  simulation.advance(60_000, () => keys.every((key) => simulation.keys(away).includes(key)))
  simulation.advance(100)
  simulation.crash(away)
  assert.ok(simulation.answer(simulation.delete(first, { key: 'deleted' })).ok)
  simulation.advance(GRACE_MS / 2)
  assert.deepEqual(held(), keys)
  // Once the home is back, the tombstones are purged, and a get would find the stand-in's copy.
  simulation.advance(GRACE_MS)
  assert.deepEqual(held(), ['kept'])
})

function copies(simulation: Simulation, key: string): number {
  return versions(simulation, key).filter((count) => count > 0).length
}

function put(simulation: Simulation, node: string, key: string, quorum?: Quorum): void {
  const response = simulation.answer(
    simulation.put(node, { key, value: encodeValue(key), ...(quorum && { quorum }) })
  )
  assert.ok(response.ok, JSON.stringify(response))
}

function switchOff(simulation: Simulation): void {
  simulation.crash('n0')
  simulation.advance(2 * GRACE_MS)
  simulation.heal()
  simulation.restart('n0')
}

function restart(simulation: Simulation): void {
  simulation.crash('n0')
  simulation.restart('n0')
}

/** How many versions each node has on its disk. */
function versions(simulation: Simulation, key: string): number[] {
  return simulation.nodes.map((node) => simulation.copy(node, key).record.siblings.length)
}
