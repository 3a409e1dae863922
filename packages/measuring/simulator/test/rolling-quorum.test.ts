// An operator changes N in a private cluster by restarting one node after the other. Every node
// that is up serves throughout.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, type Key, type NodeId, orderedKey } from '@halley/model'
import { createSimulation } from '../src/scenario.ts'

const PLAIN = Array.from({ length: 8 }, (_, at) => `key ${at}`)
const KEYS = [...PLAIN, orderedKey('ordered')]
const THREE = { n: 3, r: 2, w: 2 }
const FIVE = { n: 5, r: 3, w: 3 }

for (const [placement, from, to] of [
  ['xor', THREE, FIVE],
  ['ring', FIVE, THREE]
] as const)
  test(`no request fails and no write is missed while N goes from ${from.n} to ${to.n}, with ${placement} placement`, () => {
    const options = { placement, quorum: from, isPrivate: true, orderedGroups: 1 }
    const simulation = createSimulation({ nodes: 5, story: false, options })
    simulation.advance(5_000)
    const written = new Map<Key, number>()
    let count = 0
    const readAndWrite = (nodes: readonly NodeId[]): void => {
      const next = (): NodeId => nodes[count++ % nodes.length]!
      for (const key of KEYS) {
        const got = simulation.answer(simulation.get(next(), { key }))
        assert.ok(got.ok && got.op === 'get', JSON.stringify(got))
        const values = got.replies.map(({ value }) => decodeValue(value))
        assert.deepEqual(values, written.has(key) ? [written.get(key)] : [])
        written.set(key, count)
        const request = { key, value: encodeValue(count), context: got.context }
        const put = simulation.answer(simulation.put(next(), request))
        assert.ok(put.ok, JSON.stringify(put))
      }
    }

    readAndWrite(simulation.nodes)
    for (const node of simulation.nodes) {
      simulation.stop(node)
      readAndWrite(simulation.nodes.filter((other) => other !== node))
      simulation.restart(node, { quorum: to })
      simulation.advance(2_000)
      readAndWrite(simulation.nodes)
    }
    simulation.advance(120_000)
    for (const key of PLAIN)
      assert.equal(
        simulation.nodes.filter((node) => simulation.keys(node).includes(key)).length,
        to.n
      )
  })
