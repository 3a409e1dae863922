// Tests which tagged fields of a version an export contains.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyEdits, DEFAULT_QUORUM, EMPTY_RECORD, encodeValue, sha256 } from '@halley/model'
import { exported, recordOf } from '../src/export-format.ts'

const removed = { fields: [{ name: '#n', hadValue: true }] }
const code = {
  source: 's',
  hash: sha256('s'),
  handlers: ['onGet'],
  isDeployed: true,
  removed
} as const

test('an export has the marks of its format, and keeps the fields of a later release, but no lineage', () => {
  const content = {
    kind: 'value',
    code,
    state: encodeValue({}),
    born: '1'.repeat(16),
    writtenAt: 1,
    timers: [{ name: 'beat', due: 1, on: 'primary' }],
    unknownFields: '640107'
  } as const
  const record = applyEdits(EMPTY_RECORD, 'a'.repeat(16), [{ supersedes: [], content }])
  const { versions = [] } = exported('k', record, 0) ?? {}
  assert.deepEqual(versions[0]?.handlers, ['onGet', '(had)+%23n', '(deployed)'])
  assert.equal(versions[0]?.fields, '64010700')
  const [imported] = recordOf(versions, DEFAULT_QUORUM, 0).siblings
  assert.deepEqual([imported?.code, imported?.unknownFields], [code, '640107'])
})

test('an import refuses a plain value that could not be stored', () => {
  const timers = [{ name: 'x'.repeat(100_000), due: 1, on: 'primary' }] as const
  for (const more of [{ owner: 'x'.repeat(1_000) }, { timers }])
    assert.throws(() => recordOf([{ value: 1, ...more }], DEFAULT_QUORUM, 0), {
      code: 'REQUEST_INVALID'
    })
  const tooMany = Array.from({ length: 1_000 }, (_, value) => ({ value }))
  assert.throws(() => recordOf(tooMany, DEFAULT_QUORUM, 0), { code: 'REQUEST_INVALID' })
  const mixed = [
    { value: 1, expiresAt: 1 },
    { value: 1, timers }
  ]
  assert.throws(() => recordOf(mixed, DEFAULT_QUORUM, 2), { code: 'REQUEST_INVALID' })
})

test('an import refuses fields that are malformed, or required and unknown', () => {
  for (const fields of ['', 'no hex', '6401', '65010700'])
    assert.throws(() => recordOf([{ value: 1, fields }], DEFAULT_QUORUM, 0), {
      code: 'REQUEST_INVALID'
    })
})
