// After a long absence, a node "sets aside" the records that no other home knows: it no longer
// serves them, but an operator can export them. Tests that each is stored with its whole code,
// beside any earlier one of its key.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordOf } from '@halley/local-client'
import { EMPTY_RECORD, type ObjectRecord } from '@halley/model'
import { createMemoryStorage } from '@halley/storage'
import { setAsideOf } from '../../../packages/node/backups/src/set-aside.ts'
import { load, store } from '../../../packages/node/node/src/driver/disk/disk.ts'
import { asideRecords } from '../../../packages/node/node/src/driver/disk/set-aside.ts'

const CODE = `export default { onGet() { return '${'x'.repeat(5_000)}' } }`

function writtenBy(actor: string, value: string): ObjectRecord {
  const { siblings } = recordOf(
    [{ value, code: CODE, handlers: ['onGet'] }],
    { n: 3, r: 2, w: 2 },
    1
  )
  return {
    context: { [actor]: 1 },
    siblings: siblings.map((one) => ({ ...one, dot: { actor, counter: 1 } }))
  }
}

test('a key that is set aside twice keeps both records, and is no copy', async () => {
  const storage = createMemoryStorage({ actor: '0'.repeat(16) })
  for (const aside of [writtenBy('1'.repeat(16), 'first'), writtenBy('2'.repeat(16), 'second')]) {
    const stored = await store(storage, 1, {
      key: 'k',
      hints: [],
      unhints: [],
      forgotten: true,
      aside
    })
    assert.equal(stored.type, 'storage.written')
  }
  assert.partialDeepStrictEqual(load(storage, 'k'), { copy: { record: EMPTY_RECORD } })
  const { objects } = await setAsideOf(asideRecords(storage), () => 2).export()
  assert.deepEqual(
    objects.map(({ key, versions }) => [
      key,
      versions.map(({ value, code }) => [value, code === CODE]).sort()
    ]),
    [
      [
        'k',
        [
          ['first', true],
          ['second', true]
        ]
      ]
    ]
  )
})
