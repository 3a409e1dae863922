// Tests the queue that limits the bytes of large writes in flight.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LargeWrites } from '../src/request/large-writes.ts'

const LARGE = { op: 'put', key: 'k', value: new Uint8Array(1024 * 1024) } as const

test('four writes of 1 MiB run at a time, 64 queue in order, and small ones pass', () => {
  const refused: string[] = []
  const begun: number[] = []
  const writes = new LargeWrites((id, { code }) => refused.push(`${id} ${code}`))
  for (let id = 0; id < 70; id++) writes.enter(id, LARGE, () => begun.push(id))
  writes.enter(99, { ...LARGE, value: new Uint8Array(1) }, () => begun.push(99))
  writes.ended(99)
  assert.deepEqual(begun.splice(0), [0, 1, 2, 3, 99])
  writes.abandon(0)
  writes.abandon(5)
  assert.deepEqual(refused, ['68 BUSY', '69 BUSY', '5 TIMEOUT'])
  writes.ended(0)
  writes.ended(1)
  assert.deepEqual(begun, [4, 6])
  for (let id = 2; id < 70; id++) writes.ended(id)
  // All 64 that were queued, except the abandoned write 5.
  assert.equal(begun.length, 63)
})
