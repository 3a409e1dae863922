// A node warns when the only copy of an object is damaged, and stops warning once the object has
// been imported again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SortedMap } from '@halley/basics'
import { createNode } from 'halley'
import type { CopyChecksums } from '../../../packages/interfaces/library/src/api/copy-checksums.ts'
import { eventually, until } from '../../support/wait.ts'

test('the warning about a lost object ends when the object is back', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 0, tuning: { checkEveryMs: 1_000 } })
  t.after(() => node.stop())
  await node.set('only', 1)
  // The storage in memory reads the record from a SortedMap, so this finds its very bytes.
  const { mock } = t.mock.method(SortedMap.prototype, 'get')
  assert.ok((node as typeof node & CopyChecksums).copyChecksum('only'))
  mock.restore()
  const bytes = mock.calls[0]!.result as Uint8Array
  bytes[bytes.length - 1]! ^= 1
  const isLost = () => /only copy of "only"/.test(node.status().warnings.join())
  await until(isLost)
  await eventually(() => node.import('only', [{ value: 1 }]))
  assert.equal(isLost(), false)
})
