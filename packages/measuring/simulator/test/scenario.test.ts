// Simulations written by hand, as packages/measuring/testing uses them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, type Value } from '@halley/model'
import { createSimulation, type Simulation, sourceOf } from '../src/index.ts'

test('another node answers with the value that was put', () => {
  const simulation = createSimulation({ nodes: 5 })
  const put = simulation.put('n0', { key: 'greeting', value: encodeValue('hello') })
  const told = (): boolean | undefined => put.response?.ok
  assert.equal(told(), undefined)
  simulation.advance(1_000)
  assert.equal(told(), true)
  assert.deepEqual(read(simulation, 'n3', 'greeting'), ['hello'])
})

test('a node that was down during a put answers with the value after its restart', () => {
  const simulation = createSimulation({ nodes: 4 })
  simulation.crash('n1')
  simulation.answer(simulation.put('n0', { key: 'k', value: encodeValue(1) }))
  simulation.restart('n1')
  simulation.advance(5_000)
  assert.deepEqual(read(simulation, 'n1', 'k'), [1])
})

test('both sides of a partition accept a put, and both versions exist afterwards', () => {
  const simulation = createSimulation({ nodes: 6, options: { quorum: { n: 3, r: 1, w: 1 } } })
  simulation.partition(['n0', 'n1', 'n2'])
  simulation.answer(simulation.put('n0', { key: 'k', value: encodeValue('here') }))
  simulation.answer(simulation.put('n5', { key: 'k', value: encodeValue('there') }))
  simulation.heal()
  simulation.advance(60_000)
  read(simulation, 'n0', 'k')
  simulation.advance(5_000)
  assert.deepEqual(read(simulation, 'n4', 'k').sort(), ['here', 'there'])
})

test('an active object runs its handler', () => {
  const simulation = createSimulation()
  const code = sourceOf('counter')
  simulation.answer(simulation.put('n0', { key: 'visits', code, value: encodeValue({ tag: 'x' }) }))
  read(simulation, 'n1', 'visits')
  assert.deepEqual(read(simulation, 'n2', 'visits'), [{ tag: 'x', count: 2, gets: 2 }])
})

test('watchers see a write with the notice of its coordinator, and read nothing', () => {
  const simulation = createSimulation({ nodes: 8, latencyMs: 10 })
  const put = (value: number, context = {}) =>
    simulation.put('n0', { key: 'k', value: encodeValue(value), context })
  const first = simulation.answer(put(1))
  assert.ok(first.ok)
  const watch = (node: string, seen?: unknown) =>
    simulation.watch(node, { op: 'get', key: 'k' }, { id: node }, seen)
  const before = simulation.nodes.map((node) => watch(node))
  simulation.advance(2_000)
  const watches = simulation.nodes.map((node, at) => watch(node, before[at]?.seen))
  const [since, from] = [simulation.now, simulation.events.length]
  put(2, first.context)
  simulation.advance(1_000, () => watches.every(({ seen }) => seen !== undefined))
  // The coordinator reads the object from another home (20 ms), stores the write (1), and tells of
  // it (10).
  assert.equal(Math.round(simulation.now - since), 31)
  const reads = simulation.events
    .slice(from)
    .filter(
      (event) => event.type === 'sent' && event.message.type === 'read' && event.node !== 'n0'
    )
  assert.deepEqual(reads, [])
})

test('a request to a node that is down fails at once', () => {
  const simulation = createSimulation()
  simulation.crash('n0')
  const call = simulation.get('n0', { key: 'k' })
  assert.equal(call.broken, true)
  assert.throws(() => simulation.answer(call), /crashed/)
})

function read(simulation: Simulation, node: string, key: string): Value[] {
  const response = simulation.answer(simulation.get(node, { key }))
  assert.ok(response.ok && response.op === 'get', JSON.stringify(response))
  return response.replies.map(({ value }) => decodeValue(value))
}
