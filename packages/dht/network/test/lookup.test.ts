// When a lookup is over.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { LookupProgress } from '../src/overlay/lookup.ts'
import { keyPosition, nearest } from '../src/overlay/nearest.ts'
import { BUCKET_SIZE } from '../src/protocol.ts'

const ALL = Array.from({ length: 60 }, (_, at) => `node ${at}`)
const BY_DISTANCE = nearest(ALL, 'key', ALL.length)

function progressOf(nodes: readonly string[]): LookupProgress {
  const progress = new LookupProgress(keyPosition('key'), 'self')
  for (const node of nodes) progress.discovered(node)
  return progress
}

it('a lookup is over when the k nearest nodes that it has heard of have answered', () => {
  const progress = progressOf(ALL)
  const near = BY_DISTANCE.slice(0, BUCKET_SIZE)
  for (const node of near.slice(1)) progress.answered(node)
  for (const node of BY_DISTANCE.slice(BUCKET_SIZE, BUCKET_SIZE + 5)) progress.answered(node)
  assert.equal(progress.isOver(), false)
  progress.answered(near[0]!)
  assert.equal(progress.isOver(), true)
  assert.deepEqual(progress.nearest(), near)
})

it('a lookup continues when it hears of a nearer node', () => {
  const progress = progressOf(BY_DISTANCE.slice(1, 40))
  for (const node of BY_DISTANCE.slice(1, BUCKET_SIZE + 1)) progress.answered(node)
  assert.equal(progress.isOver(), true)
  progress.discovered(BY_DISTANCE[0]!)
  assert.equal(progress.isOver(), false)
})

it('a lookup does not wait for a node that failed, but for the next nearest one', () => {
  const progress = progressOf(ALL)
  for (const node of BY_DISTANCE.slice(1, BUCKET_SIZE)) progress.answered(node)
  progress.failed(BY_DISTANCE[0]!)
  assert.equal(progress.isOver(), false)
  progress.answered(BY_DISTANCE[BUCKET_SIZE]!)
  assert.equal(progress.isOver(), true)
})

it('in a network smaller than a bucket all nodes have to answer, except the one that makes the lookup', () => {
  const progress = progressOf(['node 0', 'node 1', 'self'])
  progress.answered('node 0')
  assert.equal(progress.isOver(), false)
  progress.answered('node 1')
  assert.equal(progress.isOver(), true)
  assert.deepEqual(progress.nearest().sort(), ['node 0', 'node 1'])
})
