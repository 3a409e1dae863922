// A node whose disk or sandbox hangs leaves its work to the others, and takes it back afterwards
// (dht/request-path/src/stalls.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, type Key, type NodeId, orderedKey } from '@halley/model'
import {
  type Call,
  createSimulation,
  type Program,
  type SimulationOptions,
  sourceOf
} from '../src/index.ts'

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'].flatMap((key) => [key, orderedKey(key)])

/** A cluster that stores a set under each key. `sick` coordinates the key `a`. */
function start({ nodes = 3, options }: SimulationOptions = {}) {
  const simulation = createSimulation({
    nodes,
    options: { orderedGroups: 3, timerEveryMs: 2_000, ...options }
  })
  const create = (key: Key, program: Program): void => {
    const code = sourceOf(program)
    assert.ok(
      simulation.answer(simulation.put('n0', { key, code, value: encodeValue({ items: [] }) })).ok
    )
  }
  simulation.advance(3_000)
  for (const key of KEYS) create(key, 'set')
  simulation.advance(8_000)
  const addToAll = (node: NodeId, item: string): Call[] =>
    KEYS.map((key) =>
      simulation.put(node, { key, update: true, value: encodeValue({ items: [item] }) })
    )
  /** The node that serves each call. All have to succeed within `ms`. */
  const serversOf = (calls: readonly Call[], ms = 1_000): NodeId[] => {
    simulation.advance(ms)
    return calls.map(({ response }, at) => {
      assert.ok(
        response?.ok && 'coordinator' in response,
        `${KEYS[at]}: ${JSON.stringify(response)}`
      )
      return response.coordinator
    })
  }
  const keepWriting = (node: NodeId, seconds: number): void => {
    for (let left = seconds; left > 0; left--) {
      addToAll(node, 'meanwhile')
      simulation.advance(1_000)
    }
  }
  const [sick, healthy] = simulation.lookup('n0', 'a') as [NodeId, NodeId]
  return { simulation, sick, healthy, create, addToAll, serversOf, keepWriting }
}

for (const part of ['disk', 'sandbox'] as const) {
  test(`ten seconds after a ${part} began to hang, other nodes serve every key, until it works again`, () => {
    const { simulation, sick, healthy, addToAll, serversOf, keepWriting } = start()
    const usual = serversOf(addToAll(healthy, 'before'))
    assert.ok(
      usual.some((node, at) => node === sick && at % 2 === 1),
      'the node leads a group'
    )
    simulation.machine(sick).hangs[part].begin()
    keepWriting(healthy, 10)
    const leaderships = simulation.cores(sick)?.counts.leaderships
    for (const node of [...simulation.nodes, ...simulation.nodes]) {
      assert.ok(!serversOf(addToAll(node, 'during')).includes(sick))
      assert.ok(!serversOf(KEYS.map((key) => simulation.get(node, { key }))).includes(sick))
    }
    assert.equal(
      simulation.cores(sick)?.counts.leaderships,
      leaderships,
      'no group is handed back early'
    )
    simulation.machine(sick).hangs[part].end()
    simulation.advance(15_000)
    assert.deepEqual(serversOf(addToAll(healthy, 'after')), usual)
    for (const key of KEYS) {
      const response = simulation.answer(simulation.get(sick, { key }))
      assert.ok(response.ok && response.op === 'get')
      const state = JSON.stringify(
        response.replies.map(({ value }) => decodeValue(value, 'the state'))
      )
      assert.match(state, /during/, 'what completes late replaces nothing')
    }
  })

  test(`a timer keeps its pace while the ${part} of its first home hangs`, () => {
    const { simulation, create } = start()
    create('timer', 'clock')
    const [first, second] = simulation.lookup('n0', 'timer') as [NodeId, NodeId]
    simulation.machine(first).hangs[part].begin()
    simulation.advance(17_000)
    const from = simulation.events.length
    simulation.advance(9_000)
    const ticks = simulation.events
      .slice(from)
      .filter((event) => event.type === 'invoking' && event.tick?.on === 'primary')
    assert.deepEqual(
      ticks.map(({ node }) => node),
      [second, second, second]
    )
  })
}

test('a stalled node gives up its quiescent groups before a client needs them', () => {
  const { simulation, sick, healthy, addToAll, serversOf } = start()
  simulation.advance(22_000)
  simulation.machine(sick).hangs.disk.onStalled(true)
  simulation.advance(1_500)
  assert.ok(!serversOf(addToAll(healthy, 'during')).includes(sick))
})

test('a cluster keeps serving while one disk crawls', () => {
  const { simulation, sick, healthy, addToAll, serversOf } = start()
  simulation.machine(sick).disk.addMs = 700
  for (const item of ['one', 'two', 'three'])
    assert.equal(serversOf(addToAll(healthy, item), 4_000).length, KEYS.length)
})

test('a lone node keeps serving although each write takes five seconds', () => {
  const { simulation } = start({ nodes: 1, options: { quorum: { n: 1, r: 1, w: 1 } } })
  simulation.machine('n0').disk.addMs = 5_000
  simulation.machine('n0').hangs.disk.onStalled(true)
  const value = encodeValue({ items: ['late'] })
  for (const key of ['a', orderedKey('a')])
    assert.ok(simulation.answer(simulation.put('n0', { key, update: true, value })).ok)
})

test('no work moves if all nodes are stalled', () => {
  const { simulation, healthy, addToAll, serversOf, keepWriting } = start()
  const usual = serversOf(addToAll(healthy, 'before'))
  for (const node of simulation.nodes) simulation.machine(node).hangs.disk.onStalled(true)
  keepWriting(healthy, 3)
  assert.deepEqual(serversOf(addToAll(healthy, 'during')), usual)
})

test('a node that restarts no longer counts as stalled', () => {
  const { simulation, sick, healthy, keepWriting } = start()
  simulation.machine(sick).hangs.disk.onStalled(true)
  keepWriting(healthy, 1)
  assert.equal(simulation.cores(healthy)?.stalls.of(sick), 'disk')
  simulation.crash(sick)
  simulation.restart(sick)
  keepWriting(healthy, 3)
  assert.equal(simulation.cores(healthy)?.stalls.of(sick), undefined)
})
