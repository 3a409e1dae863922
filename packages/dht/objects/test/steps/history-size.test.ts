// Histories do not count towards the limit on the size of siblings.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LARGE_SIBLINGS_BYTES } from '@halley/model'
import { record } from '../../../model/test/words.ts'
import { siblingsFull } from '../../src/steps/size-limits.ts'

test('a sibling can shrink although all together are too large, and it gains a history', () => {
  const base = record('{a1 b1} a1=x b1=y')
  const code = { source: ' '.repeat(LARGE_SIBLINGS_BYTES / 2), hash: 'a'.repeat(64), handlers: [] }
  const siblings = base.siblings.map((one) => ({ ...one, code, state: new Uint8Array(50) }))
  const version = siblings[0]!
  const failureAt = (stateBytes: number) => {
    const content = { ...version, state: new Uint8Array(stateBytes) }
    return siblingsFull({ ...base, siblings }, [
      { supersedes: [version.dot], content, basis: { version } }
    ])?.code
  }
  assert.deepEqual([failureAt(49), failureAt(51)], [undefined, 'SIBLINGS_FULL'])
})
