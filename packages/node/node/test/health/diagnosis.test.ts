// Whether requests fail, and what to do, for each state of a cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { remedyOf, whyAlone, whyRequestsFail } from '../../src/health/diagnosis.ts'
import type { Snapshot } from '../../src/health/snapshot.ts'

/** `bC`: a letter for each peer. Capitals are up. */
function cluster(peers: string, rest: Partial<Snapshot> = {}): Snapshot {
  return {
    peers: [...peers].map((id) => ({ id, up: id < 'a', connected: id < 'a' })),
    quorum: { n: 3, r: 2, w: 2 },
    ...rest
  } as Snapshot
}

test('requests fail without a quorum, without room, and without enough homes of a key', () => {
  // The second argument is the number of nodes that refuse writes.
  assert.equal(whyRequestsFail(cluster('bC'), 0), undefined)
  assert.equal(whyRequestsFail(cluster('BC'), 1), undefined)
  assert.match(whyRequestsFail(cluster('bc'), 0)!, /need 2 nodes, and 1 is up/)
  assert.match(whyRequestsFail(cluster('bC'), 1)!, /room for writes/)
  assert.match(whyRequestsFail(cluster('bcDE'), 0)!, /too few homes without b, c/)
  assert.equal(whyRequestsFail(cluster(`bc${'D'.repeat(70)}`), 0), undefined)
  const quorum = { n: 3, r: 1, w: 3 }
  assert.equal(whyRequestsFail(cluster('bCD', { quorum }), 0), undefined)
  assert.match(whyRequestsFail(cluster('bCD', { quorum, isStrict: true }), 0)!, /too few homes/)
})

test('waiting is advised only if the nodes can make the missing copies', () => {
  const copies = { objects: 1, short: [1], unknown: 0 }
  assert.equal(remedyOf(cluster('BC', { copies: { ...copies, short: [] } })), undefined)
  assert.equal(remedyOf(cluster('BC')), undefined)
  assert.match(remedyOf(cluster('BC', { copies }))!, /^Wait/)
  assert.match(remedyOf(cluster('bC', { copies }))!, /^Start the missing node again, or add/)
  assert.match(remedyOf(cluster('C', { copies }))!, /^Start more nodes/)
  const refusing = [{ node: 'B', cause: 'its disk is full' }]
  assert.match(remedyOf(cluster('BC', { copies: { ...copies, refusing } }))!, /^Make room/)
})

test('a node that has lost its peers names them', () => {
  assert.match(
    whyAlone(cluster('bc'), { refusal: undefined, bootstrap: new Map() })!,
    /cannot reach b, c/
  )
})

test('the other nodes are said to have all copies only if a count can show it', () => {
  const copies = { objects: 1, short: [], unknown: 0 }
  const isReplaced = (peers: string, rest: Partial<Snapshot> = {}) =>
    /have all copies/.test(remedyOf(cluster(peers, { copies, ...rest }))!)
  assert.equal(isReplaced('bCD'), true)
  assert.equal(isReplaced('bCD', { copies: { ...copies, short: [1] } }), false)
  assert.equal(isReplaced('bCD', { copies: undefined }), false)
  assert.equal(isReplaced('bCD', { isRing: true }), false)
  for (const peers of ['bC', 'bcDE', `bcd${'E'.repeat(70)}`])
    assert.equal(isReplaced(peers), false, peers)
})
