// A cluster creates its groups by itself, and once, whichever nodes are asked and whichever are
// away.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { encodeValue, type NodeId, orderedKey } from '@halley/model'
import { GROUP_SET_KEY, PLEDGE_KEY } from '../src/disk/layout.ts'
import { nextElectorate } from '../src/groups/electorate.ts'
import { Cluster } from './cluster.ts'

const FIVE = [...'abcde']
const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue(1) } as const

function groupSets(cluster: Cluster): number {
  const records = [...cluster.disks.values()].flatMap(
    (disk) => disk.read(GROUP_SET_KEY)?.join() ?? []
  )
  return new Set(records).size
}

function put(cluster: Cluster, node: NodeId): string {
  const response = cluster.request(node, PUT)
  return response.ok ? 'stored' : response.failure.code
}

const apart = (side: string) => (from: NodeId, to: NodeId) =>
  side.includes(from) !== side.includes(to)

test('the groups are created although the first node has gone, which finds them when it returns', () => {
  const cluster = new Cluster()
  cluster.stop('a')
  assert.equal(put(cluster, 'c'), 'stored')
  cluster.start('a')
  assert.equal(put(cluster, 'a'), 'stored')
  assert.equal(groupSets(cluster), 1)
})

test('the smaller side of a partition creates nothing, even with the first node, and names the missing ones', () => {
  const cluster = new Cluster({}, FIVE)
  cluster.isCut = apart('ab')
  const refused = cluster.request('a', PUT)
  assert.match(refused.ok ? '' : refused.failure.message, /c, d, e did not/)
  assert.deepEqual([put(cluster, 'b'), put(cluster, 'd')], ['FOUNDER_UNREACHABLE', 'stored'])
  cluster.isCut = () => false
  assert.deepEqual([put(cluster, 'b'), groupSets(cluster)], ['stored', 1])
})

test('the first node breaks a tie', () => {
  const cluster = new Cluster({}, [...'abcd'])
  cluster.isCut = apart('ab')
  assert.deepEqual([put(cluster, 'c'), put(cluster, 'b')], ['FOUNDER_UNREACHABLE', 'stored'])
})

test('pledges to a candidate that has failed are released', () => {
  const cluster = new Cluster({}, FIVE)
  cluster.isCut = apart('bc')
  assert.equal(put(cluster, 'b'), 'FOUNDER_UNREACHABLE')
  for (const node of 'ae') cluster.stop(node)
  cluster.isCut = () => false
  assert.equal(put(cluster, 'd'), 'stored')
})

test('a node that has lost its disk completes no majority, unless all nodes answer', () => {
  const cluster = new Cluster()
  cluster.stop('c')
  assert.equal(put(cluster, 'a'), 'stored')
  cluster.stop('a')
  cluster.disks.get('b')?.values.clear()
  cluster.forgetful.add('b')
  for (const node of 'bc') cluster.start(node)
  assert.deepEqual([put(cluster, 'c'), groupSets(cluster)], ['FOUNDER_UNREACHABLE', 1])

  const restored = new Cluster()
  for (const node of 'abc') restored.forgetful.add(node)
  assert.equal(put(restored, 'b'), 'stored')
})

test('a node with a damaged pledge abstains', () => {
  const cluster = new Cluster()
  cluster.disks.get('b')?.values.set(PLEDGE_KEY, new Uint8Array(0))
  cluster.stop('c')
  assert.equal(put(cluster, 'a'), 'FOUNDER_UNREACHABLE')
  assert.ok(!cluster.sent.some(({ from, message }) => from === 'b' && message.type === 'pledge'))
  cluster.start('c')
  assert.equal(put(cluster, 'a'), 'stored')
})

test('rival candidates create one set of groups, under lost messages and restarts', () => {
  for (let seed = 0; seed < 60; seed++) {
    const prng = createPrng(`rivals ${seed}`)
    const cluster = new Cluster({}, FIVE)
    const loss = prng.pick([0, 0.3, 0.6, 0.8])
    cluster.isCut = (from, to) => [from, to].includes('a') || prng.chance(loss)
    for (let step = 0; step < 12; step++) {
      for (const node of FIVE) cluster.at(node, (core) => core.request(PUT, { id: node }, () => {}))
      cluster.pass(prng.below(1_500))
      cluster.start(prng.pick(FIVE))
    }
    cluster.isCut = () => false
    assert.deepEqual(
      [put(cluster, prng.pick(FIVE)), groupSets(cluster)],
      ['stored', 1],
      `seed ${seed}`
    )
  }
})

test('an electorate follows machines that are replaced one by one, and does not shrink to a minority', () => {
  const peers = (connected: string, silent = '') =>
    [...(connected + silent)].map((id) => ({ id, connected: connected.includes(id) }))
  assert.deepEqual(nextElectorate([...'bc'], peers('cd', 'b')), [...'bcd'])
  assert.deepEqual(nextElectorate([...'bcd'], peers('cd')), [...'cd'])
  // The overlay forgets the other side of a partition node by node.
  for (const silent of ['de', 'e', ''])
    assert.deepEqual(nextElectorate([...'bcde'], peers('b', silent)), [...'bcde'])
})
