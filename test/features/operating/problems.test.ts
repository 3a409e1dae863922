// A node lists each problem once, and only while it lasts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

type Nodes = [TestNode, TestNode, TestNode]

/** Each problem in the node's health as a line: its kind, the nodes concerned, and its effects. */
async function listed(node: TestNode): Promise<string[]> {
  const { problems = [] } = await node.health()
  return problems.map(({ kind, nodes, effects }) => [kind, ...nodes, ...effects].join(' '))
}

test('the problems of failed nodes are listed once, and end when the nodes return', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node, second, third] = network.nodes as Nodes
  await node.set('plain', 1)
  await node.ordered.set('ordered', 1)
  assert.deepEqual(node.status().problems, [])
  await network.advance('5s')

  second.crash()
  await network.advance('10s')
  assert.deepEqual(await listed(node), [
    'copies-missing n1 degraded stop-unsafe',
    'no-spare-node n1 stop-unsafe',
    'node-down n1',
    'groups-incomplete n1 degraded stop-unsafe'
  ])
  const { problems = [], remedy, warnings } = await node.health()
  assert.equal(problems.filter(({ message }) => message.includes('n1')).length, 1)
  for (const problem of problems) assert.equal(problem.remedy === remedy, problem.level !== 'info')
  assert.deepEqual(warnings, [
    'n1 is down',
    '16 of the 16 groups of ordered objects lack a member (down or behind: n1)'
  ])

  third.crash()
  await assert.rejects(node.set('plain', 2))
  await network.advance('10s')
  const lost = await node.health()
  assert.deepEqual(
    lost.problems?.map(({ kind }) => kind),
    ['copies-missing', 'node-down', 'quorums-lost', 'groups-lost']
  )
  assert.match(lost.warnings.join(), /requests fail/)
  assert.deepEqual(node.readiness().reasons, ['reads and writes need 2 nodes, and 1 is up'])

  second.restart()
  third.restart()
  await network.advance('30s')
  assert.deepEqual(await listed(node), [])
  assert.deepEqual(node.status().warnings, [])
  await node.drain(0)
  assert.deepEqual(await listed(node), ['stopping n0 unready stop-unsafe'])
})

test('copies that were replaced are no longer called missing', async () => {
  await using network = await createTestNetwork({ nodes: 4 })
  const [node, second] = network.nodes as Nodes
  for (const key of 'abcdef') await node.set(key, 1)
  second.crash()
  await network.advance('15s')
  assert.deepEqual(await listed(node), ['node-down n1'])
  assert.match((await node.health()).remedy ?? '', /the other nodes have all copies/)
})
