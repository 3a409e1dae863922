// A node that is no home gets a value from one home, and only its versions from another. A, B and C
// are the homes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Cluster } from '../../../../test/support/cluster.ts'
import { values } from './words.ts'

const SET = { over: 'set', conditions: {} } as const

function clusterWithValue(): Cluster {
  const cluster = new Cluster('ABCDE')
  cluster.put('A', 'k', 'old')
  cluster.rest(2_000)
  return cluster
}

/** The values of a get through E, and the answers to its reads. */
function get(cluster: Cluster, key = 'k') {
  cluster.traffic.length = 0
  const found = values(cluster.get('E', key))
  return {
    found,
    answers: cluster.traffic.filter((line) => /^.>E (history|record)$/.test(line)).sort()
  }
}

/** Writes a new value, which the home never receives. */
function writePast(cluster: Cluster, missed: string): void {
  const writer = missed === 'A' ? 'B' : 'A'
  for (const other of 'ABCD'.replace(missed, '')) cluster.mute(other, missed)
  cluster.put(writer, 'k', 'new', { context: cluster.held(writer, 'k').context })
  cluster.rest(1_100)
}

it('transfers the value once', () => {
  assert.deepEqual(get(clusterWithValue()), {
    found: ['old'],
    answers: ['A>E record', 'B>E history']
  })
})

it('transfers a recent value twice, so that a write in flight costs no second round trip', () => {
  const cluster = clusterWithValue()
  cluster.put('A', 'k', 'new', SET)
  cluster.settle()
  assert.deepEqual(get(cluster), { found: ['new'], answers: ['A>E record', 'B>E record'] })
})

it('asks again for the value of a home that is ahead, and repairs the other', () => {
  const cluster = clusterWithValue()
  writePast(cluster, 'A')
  const { found, answers } = get(cluster)
  assert.deepEqual(found, ['new'])
  assert.deepEqual(answers.slice(0, 3), ['A>E record', 'B>E history', 'B>E record'])
  cluster.settle()
  assert.deepEqual(cluster.held('A', 'k'), cluster.held('B', 'k'))
})

it('repairs a home that is behind, without asking for its value', () => {
  const cluster = clusterWithValue()
  writePast(cluster, 'B')
  const { found, answers } = get(cluster)
  assert.deepEqual([found, answers.includes('B>E record')], [['new'], false])
  cluster.settle()
  assert.deepEqual(cluster.held('B', 'k'), cluster.held('A', 'k'))
})

it('asks each home only once for an absent key', () => {
  const { found, answers } = get(clusterWithValue(), 'absent')
  assert.deepEqual([found, answers], [[], [...new Set(answers)]])
})

for (const paused of 'AB')
  it(`hedges if ${paused} is late, and avoids it afterwards`, () => {
    const cluster = clusterWithValue()
    cluster.pause(paused, 5_000)
    const began = cluster.now
    assert.deepEqual(get(cluster).found, ['old'])
    assert.ok(cluster.now - began < 250, `${cluster.now - began} ms`)
    get(cluster)
    assert.ok(!cluster.traffic.includes(`E>${paused} read`))
  })

it('does not count a full home', () => {
  const cluster = clusterWithValue()
  cluster.breakDisk('B')
  cluster.put('A', 'another key', 1)
  cluster.settle()
  assert.deepEqual(get(cluster).answers, ['A>E record', 'B>E record', 'C>E record'])
})

it('follows the quorum of an object that has its own', () => {
  const cluster = new Cluster('ABCDE')
  cluster.put('A', 'k', 'old', { quorum: { n: 3, r: 3, w: 1 } })
  cluster.rest(2_000)
  assert.deepEqual(get(cluster).answers, ['A>E record', 'B>E history', 'C>E record'])
})
