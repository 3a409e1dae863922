// A read transfers another home's copy only if it differs from the reader's own.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { decodeValue, type NodeId } from '@halley/model'
import { Cluster, type ClusterOptions } from '../../../../test/support/cluster.ts'
import { record } from '../../model/test/words.ts'
import { Homes } from '../../replication/test/homes.ts'

function clusterWithValue(options: ClusterOptions = {}): Cluster {
  const cluster = new Cluster('ABCDE', options)
  cluster.put('A', 'k', 'old')
  cluster.settle()
  return cluster
}

/** The values that a get at the node returns, and the kinds of the answers to its reads. */
function get(cluster: Cluster, origin: NodeId) {
  cluster.traffic.length = 0
  const response = cluster.get(origin, 'k')
  assert.ok(response.ok && response.op === 'get')
  const answers = cluster.traffic.flatMap((line) => /^.>. (same|record)$/.exec(line)?.[1] ?? [])
  return {
    values: response.replies.map(({ value }) => decodeValue(value)),
    answers: [...new Set(answers)]
  }
}

it("confirms a home's own copy without sending it", () => {
  assert.deepEqual(get(clusterWithValue(), 'B'), { values: ['old'], answers: ['same'] })
})

it('sends the copy to a node that has none', () => {
  assert.deepEqual(get(clusterWithValue(), 'E'), { values: ['old'], answers: ['record'] })
})

for (const [reader, stale] of ['CC', 'AB', 'AC'])
  it(`gives ${reader} the latest version if ${stale} has missed it`, () => {
    const cluster = clusterWithValue()
    cluster.breakDisk(stale!)
    cluster.put('A', 'k', 'new', { over: 'set', conditions: {} })
    cluster.settle()
    cluster.breakDisk(stale!, false)
    assert.deepEqual(get(cluster, reader!).values, ['new'])
  })

it('finds and repairs a home that is behind the reader', () => {
  const cluster = clusterWithValue()
  for (const other of 'CDE') cluster.mute('A', other)
  cluster.put('A', 'k', 'new', { over: 'set', conditions: {} })
  cluster.kill('A')
  assert.deepEqual(get(cluster, 'B'), { values: ['new'], answers: ['record'] })
  cluster.settle()
  assert.deepEqual(cluster.held('C', 'k'), cluster.held('B', 'k'))
})

it('gets the copy of a full home, because only that answer says that it may have missed writes', () => {
  const cluster = clusterWithValue()
  cluster.breakDisk('C')
  cluster.put('A', 'another key', 1)
  cluster.kill('A')
  assert.deepEqual(get(cluster, 'B'), { values: ['old'], answers: ['record'] })
})

it('compares no absent copies, because only a record says that a home is early', () => {
  assert.deepEqual(get(new Cluster('ABCDE'), 'B'), { values: [], answers: ['record'] })
})

it('does not count a confirmation if the reader has named no versions', () => {
  const homes = new Homes('ABC')
  for (const name of 'BC') homes.hold(name, 'k', record('{b1} b1=x'))
  homes.start()
  const ends: string[] = []
  homes.bend = (_, message) =>
    message.type === 'record' ? { type: 'same', id: message.id } : message
  homes.heard = (_, name, { type }) => void (name === 'A' && ends.push(type))
  homes.core('A').read(1, 'k', { everyone: false, maybeNew: false }, homes.now)
  homes.pass(100)
  assert.deepEqual(ends, ['unread'])
})

it('asks for the copy on an open network', () => {
  assert.deepEqual(get(clusterWithValue({ isOpenNetwork: true }), 'B'), {
    values: ['old'],
    answers: ['record']
  })
})
