// Tests the order in which a GroupQueue visits groups, including those added while it drains.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { GroupQueue } from '../src/groups/group-queue.ts'

it('a queue visits each group once, and keeps for the next time those that are added behind its back', () => {
  const queue = new GroupQueue()
  const drained = (meanwhile: Record<number, number[]> = {}): number[] => {
    const visited: number[] = []
    queue.drain((group) => {
      visited.push(group)
      for (const added of meanwhile[group] ?? []) queue.add(added)
    })
    return visited
  }
  for (const group of [5, 0, 5, 2]) queue.add(group)
  assert.deepEqual(drained({ 0: [5, 0, 2, 7] }), [5, 0, 2])
  assert.deepEqual(drained(), [5, 7])
  assert.deepEqual(drained(), [])
})
