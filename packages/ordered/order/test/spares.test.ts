// A lone client's writes reach a majority at once, and the other follower in batches
// (raft/leader.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from './cluster.ts'
import { PUT } from './odd-messages.ts'

/** Three members, whose leader `a` has committed an entry. */
function settled(): Cluster {
  const cluster = new Cluster()
  cluster.request('a', PUT)
  cluster.pass(1_000)
  return cluster
}

test('writes that are 2 ms apart take fewer than three messages each, and all members get them', () => {
  const cluster = settled()
  const before = cluster.sent.length
  for (let count = 0; count < 100; count++) {
    assert.ok(cluster.request('a', PUT).ok)
    cluster.now += 2
  }
  assert.ok(cluster.sent.length - before < 300, `${cluster.sent.length - before} messages`)
  cluster.pass(100)
  const lastEntry = (node: string) =>
    cluster.disks.get(node)?.scan({ after: 'G\0l', before: 'G\0m', reverse: true })[0]
  assert.deepEqual([lastEntry('b'), lastEntry('c')], [lastEntry('a'), lastEntry('a')])
})

for (const dead of ['b', 'c'])
  test(`a write waits at most 12 ms for the follower ${dead} when it has died`, () => {
    const cluster = settled()
    cluster.request('a', PUT)
    cluster.stop(dead)
    let isAnswered = false
    cluster.at('a', (core) => core.request(PUT, { id: 'a' }, ({ ok }) => (isAnswered = ok)))
    cluster.now += 12
    cluster.at('a', (core) => core.tick(cluster.now))
    assert.ok(isAnswered)
  })
