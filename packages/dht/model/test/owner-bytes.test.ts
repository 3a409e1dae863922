// Tests how much of a version's merge metadata counts towards its owner's storage. A version with
// code has the first 3,072 bytes free.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesByOwner, type Sibling, siblingBytes } from '../src/index.ts'
import { historyOf } from '../src/record/history.ts'
import { record } from './words.ts'

const plain = record('{a1} a1=x').siblings[0]!
const active = { ...plain, code: { source: '', hash: '', handlers: [] } }
const chargedFor = (version: Sibling) => bytesByOwner({ siblings: [version] }, null)[0]!.bytes

test('a stranger pays for a history that no honest node writes', () => {
  const set = Array.from({ length: 4 }, () => plain.dot)
  const timers = Array.from({ length: 32 }, (_, at) => ({ name: `${at}`.padEnd(64), set }))
  const inflated = { ...active, history: { ...historyOf(active), timers } }
  assert.ok(chargedFor(inflated) > chargedFor(active))
  assert.equal(chargedFor(inflated), siblingBytes(inflated) - 3_072)
  assert.ok(chargedFor({ ...plain, history: historyOf(plain) }) > chargedFor(plain))
})

test('the note of a failed upgrade is free, also among siblings', () => {
  const failure = { codeHash: '0'.repeat(64), code: 'REFUSED', message: '€'.repeat(250) }
  const noted = { ...active, upgradeFailure: { of: '0'.repeat(64), failure } }
  assert.equal(bytesByOwner({ siblings: [noted, active] }, null)[0]!.bytes, 2 * chargedFor(active))
})
