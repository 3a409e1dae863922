// Tests the time-release value in simulated time, with nodes failing around its deadlines.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { codeOf } from '../support/local-network.ts'

const code = await readFile(new URL('./time-release.aso.js', import.meta.url), 'utf8')
const HOUR = 3_600_000

const CLOCK = `export default { onGet() { return comet.getSystemTime() } }`

/** Puts a value that opens in an hour and ends in two. */
async function seal(node: TestNode): Promise<void> {
  await node.put('clock', { code: CLOCK })
  const now = (await node.get('clock')).value as number
  await node.put('bid', { code, value: { value: 1200, from: now + HOUR, until: now + 2 * HOUR } })
}

test('the value is sealed, open and then gone at every node, also from the disks', async () => {
  await using network = await createTestNetwork()
  const { nodes, advance } = network
  await seal(nodes[0]!)
  const values = () => Promise.all(nodes.map(async (node) => (await node.get('bid')).value))
  for (const value of (await values()) as { value?: number }[]) assert.equal(value.value, undefined)
  await advance('59m')
  assert.equal(await codeOf(nodes[1]!.delete('bid')), 'REFUSED')
  await advance('2m')
  for (const value of await values()) assert.deepEqual(value, { value: 1200 })
  await advance('61m')
  const states = network
    .replicas('bid')
    .flatMap(({ versions }) => versions.map(({ state }) => state))
  assert.ok(
    states.every((state) => state === undefined),
    JSON.stringify(states)
  )
  for (const node of nodes) assert.equal((await node.get('bid')).found, false)
})

test('the value is deleted in time even if a node is down', async () => {
  await using network = await createTestNetwork()
  const { nodes, advance } = network
  await seal(nodes[0]!)
  await advance('119m')
  const { coordinator } = await nodes[0]!.get('bid')
  nodes.find(({ id }) => id === coordinator)!.crash()
  await advance('5m')
  const left = network
    .replicas('bid')
    .filter(({ versions }) => versions.some(({ state }) => state !== undefined))
  assert.deepEqual(
    left.map(({ node }) => node),
    [coordinator]
  )
  nodes.find(({ id }) => id === coordinator)!.restart()
  await advance('5m')
  for (const node of nodes) assert.equal((await node.get('bid')).found, false)
})

test('of two bids that the sides of a partition have put under one key, an auditor sees both', async () => {
  await using network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1 })
  const { nodes, advance } = network
  network.partition([nodes[0]!])
  await advance('20s')
  for (const [value, node] of nodes.entries())
    await node.put('bid', { code, value: { value, until: network.time + HOUR } })
  network.heal()
  await advance('2m')
  const result = await nodes[0]!.get<{ value: number }>('bid')
  assert.throws(() => result.value, { code: 'CONFLICT' })
  assert.deepEqual(result.siblings?.map(({ value }) => value.value).sort(), [0, 1])
})

test('a value whose time is over is refused', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  for (const times of [{}, { from: 2, until: 1 }, { until: 1 }])
    assert.equal(await codeOf(network.nodes[0]!.put('bid', { code, value: times })), 'REFUSED')
})
