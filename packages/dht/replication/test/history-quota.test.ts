// The history of a version must not keep its object from shrinking at a node that is full.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyEdits, bytesByOwner, Counts, NO_OWNER } from '@halley/model'
import { actor, record } from '../../model/test/words.ts'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import { StoredBytes } from '../src/replica/stored-bytes.ts'

const LIMIT = 10_000
const STATE_BYTES = 50

for (const limit of ['storageBytes', 'ownerStorageBytes'])
  for (const kind of ['write', 'copy'])
    test(`a ${kind} that adds only a history may overdraw ${limit} by a tenth`, () => {
      const first = record('{a1} a1=x')
      const version = { ...first.siblings[0]!, owner: 'A', state: new Uint8Array(STATE_BYTES) }
      const before = { record: { ...first, siblings: [version] }, local: null }
      const isAdmitted = (usedBytes: number, stateBytes: number): boolean => {
        const options = { ...REPLICATION_DEFAULTS, limitsCopies: true, [limit]: LIMIT }
        const stored = new StoredBytes(options, new Counts(REPLICATION_COUNTS))
        stored.add(bytesByOwner(before.record, null).map(({ owner }) => ({ owner, bytes: usedBytes })))
        const content = { ...version, state: new Uint8Array(stateBytes) }
        const edits = [{ supersedes: [version.dot], content, basis: { version } }]
        const after = { record: applyEdits(before.record, actor('a'), edits), local: null }
        const change = kind === 'write' ? { edits } : { record: after.record, from: 'B' }
        return !('code' in stored.admit(change, before, after))
      }
      assert.equal(isAdmitted(LIMIT, STATE_BYTES - 1), true)
      assert.equal(isAdmitted(LIMIT, STATE_BYTES), true)
      assert.equal(isAdmitted(LIMIT, STATE_BYTES + 1), false)
      assert.equal(isAdmitted(1.1 * LIMIT, STATE_BYTES), false)
    })

test('one peer cannot fill a node with histories', () => {
  const before = { record: record('{a1} a1=x'), local: null }
  const version = before.record.siblings[0]!
  const edits = [{ supersedes: [version.dot], content: version, basis: { version } }]
  const after = { record: applyEdits(before.record, actor('a'), edits), local: null }
  const options = { ...REPLICATION_DEFAULTS, limitsCopies: true, storageBytes: LIMIT }
  const stored = new StoredBytes(options, new Counts(REPLICATION_COUNTS))
  const offer = (from: string) => stored.admit({ record: after.record, from }, before, after)
  for (let copies = 0; copies < 1_000; copies++) offer('B')
  assert.deepEqual(['code' in offer('B'), 'code' in offer('C')], [true, false])
})

test('a visitor who has used up its share may still add a history', () => {
  const before = { record: record('{a1} a1=x'), local: null }
  const version = before.record.siblings[0]!
  const stored = new StoredBytes(
    { ...REPLICATION_DEFAULTS, storageBytes: LIMIT },
    new Counts(REPLICATION_COUNTS)
  )
  const share = 0.8 * LIMIT
  assert.equal(stored.chargeVisitor('V', new Map([[NO_OWNER, share]])), undefined)
  stored.add([{ owner: NO_OWNER, bytes: share }])
  const isAdmitted = (state: Uint8Array): boolean => {
    const edits = [{ supersedes: [version.dot], content: { ...version, state }, basis: { version } }]
    const after = { record: applyEdits(before.record, actor('a'), edits), local: null }
    return !('code' in stored.admit({ edits, visitor: 'V' }, before, after))
  }
  assert.deepEqual([isAdmitted(new Uint8Array(STATE_BYTES)), isAdmitted(version.state)], [false, true])
})
