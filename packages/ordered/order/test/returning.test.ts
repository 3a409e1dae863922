// A member connects again. Its group elects a leader at once if it has none, and keeps the one that
// it has.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, type NodeId, orderedKey } from '@halley/model'
import { ORDER_DEFAULTS } from '../src/options.ts'
import { Cluster } from './cluster.ts'

const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue(1) } as const

/** The leader is `a`. */
function formed(): Cluster {
  const cluster = new Cluster()
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(5_000)
  return cluster
}

function connect(cluster: Cluster, one: NodeId, other: NodeId): void {
  cluster.at(one, (core) => core.met(other))
  cluster.at(other, (core) => core.met(one))
}

test('a pre-vote that was lost for want of a connection is repeated when the voter connects', () => {
  for (let apartMs = 2_200; apartMs < 6_000; apartMs += 450) {
    const cluster = formed()
    cluster.stop('a')
    cluster.isCut = () => true
    for (const node of 'bc') cluster.start(node)
    cluster.pass(apartMs)
    cluster.isCut = () => false
    connect(cluster, 'b', 'c')
    const since = cluster.now
    assert.ok(cluster.request('c', PUT).ok)
    assert.ok(
      cluster.now - since < ORDER_DEFAULTS.electionMs,
      `${cluster.now - since} ms after ${apartMs} ms`
    )
  }
})

test('a member that connects again does not depose the leader', () => {
  for (const apartMs of [0, 3_000, 12_000]) {
    const cluster = formed()
    cluster.isCut = (from, to) => from === 'c' || to === 'c'
    cluster.start('c')
    cluster.pass(apartMs)
    const before = cluster.sent.length
    cluster.isCut = () => false
    for (const node of 'ab') connect(cluster, 'c', node)
    cluster.pass(5_000)
    const isElection = ({ message }: Cluster['sent'][number]): boolean =>
      message.type === 'raft' && message.rpc.type === 'vote' && message.rpc.ballot !== 'pre'
    assert.deepEqual(cluster.sent.slice(before).filter(isElection), [])
    assert.ok(cluster.request('c', PUT).ok)
  }
})
