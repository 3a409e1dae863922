// The old forms, which release 0.3.0 has stored and hashed. The bytes in this file are from that
// release.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  exportedHandlers,
  fromLegacyCode,
  idOfCode,
  toLegacyHandlers
} from '../../src/old-data/code.ts'
import { toLegacyRecord } from '../../src/old-data/record.ts'
import { mayHave } from '../../src/old-data/removed-filter.ts'
import { fromLegacyTimers, toLegacyTimers } from '../../src/old-data/timers.ts'
import type { Message } from '../../src/peers/message.ts'
import type { Code } from '../../src/record/code.ts'
import { contentDigest, digestOf } from '../../src/record/digests.ts'
import { sha256 } from '../../src/record/key.ts'
import type { ObjectRecord, Sibling } from '../../src/record/record.ts'
import type { Timer } from '../../src/record/timer.ts'
import { digestOfRequest } from '../../src/requests/attempt.ts'
import { HANDLERS } from '../../src/settings/limits.ts'
import { decodeMessage, decodeRecord, encodeMessage, encodeRecord } from '../../src/wire/codec.ts'
import { record } from '../words.ts'

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

const CODE: Code = { source: 's', hash: sha256('s'), handlers: ['onGet'] }

function recordWith(parts: Partial<Sibling>): ObjectRecord {
  const { context, siblings } = record('{a1} a1=x')
  return { context, siblings: [{ ...(siblings[0] as Sibling), code: CODE, ...parts }] }
}

const REMOVED = {
  fields: [
    { name: '#count', hadValue: true },
    { name: 'größe', hadValue: false }
  ]
}

const MARKED = recordWith({
  code: { ...CODE, isDeployed: true, removed: REMOVED },
  timers: [
    { name: 'a', due: 9_000, on: 'primary', every: 60_000, failures: 3, scheduled: 5 },
    { name: 'tick', due: 7, on: 'primary', every: 1_000, given: true }
  ]
})

const ATTEMPT = { id: `5e551015-${'1'.repeat(32)}-2-1`, scope: '', elapsedMs: 40 }

const REQUEST = {
  type: 'request',
  id: 1,
  request: {
    op: 'put',
    key: 'k',
    value: Uint8Array.of(1),
    over: 'set',
    conditions: { match: '*' }
  },
  caller: { id: 'A', login: { user: 'ann' }, attempt: ATTEMPT }
} as const satisfies Message

test('a record has the bytes of 0.3.0 in the old form, and means the same in both', () => {
  const old =
    '01aaaaaaaaaaaaaaaa0100010003aaaaaaaaaaaaaaaa0100000000000000000002617800017303056f6e4765741e28686164' +
    '292b253233636f756e743d6772254333254236254333253946650a286465706c6f79656429030209003136333637346266a8' +
    'c6808080801000030101610500e0d40303047469636b0700e80701'
  assert.equal(hex(encodeRecord(toLegacyRecord(MARKED))), old)
  assert.deepEqual(decodeRecord(Buffer.from(old, 'hex')), MARKED)
  assert.deepEqual(decodeRecord(encodeRecord(MARKED)), MARKED)
  assert.doesNotMatch(Buffer.from(encodeRecord(MARKED)).toString(), /\(had\)|\(deployed\)/)
})

test('a request in the old form is read, as 0.9.0 sends it to a peer whose level it does not know', () => {
  const old =
    '010101016b440505040401016966696669666966696669666966696669666966696669666966696669666966a00141000003' +
    '616e6e012d35653535313031352d31313131313131313131313131313131313131313131313131313131313131312d322d31' +
    '00a880e983b1de16'
  assert.deepEqual(decodeMessage(Buffer.from(old, 'hex')), REQUEST)
  assert.doesNotMatch(Buffer.from(encodeMessage(REQUEST)).toString(), /ifif/)
})

test('an operation that no release has is refused', () => {
  assert.throws(
    () => decodeMessage(Buffer.from('010104016b000141', 'hex')),
    /4 is not an operation/
  )
})

test('what groups store as hashes is the same as in 0.3.0', () => {
  assert.equal(
    digestOfRequest(REQUEST.request, ATTEMPT),
    '2fbd40ea6115bd7b4ac159bc7f22b4efff56e0c0ca78b6cee68d2e9b1b016596'
  )
  assert.equal(
    idOfCode(MARKED.siblings[0]?.code as Code),
    'acf07aa93b703975287de723b96c35990b17725144834d42f41971fa285f55e8'
  )
})

test('the hash of a request to restore a record covers its old form', () => {
  const restored = recordWith({ ...MARKED.siblings[0], createdAt: 5 })
  const request = { op: 'put', key: 'k', restored, conditions: {} } as const
  assert.equal(
    digestOfRequest(request, ATTEMPT),
    '46710f3f3aa4c2b603b2d84dde0f8e54cbe94e0aa984b2e65264741efa16cf74'
  )
})

const time = fc.integer({ min: 1_700_000_000_000, max: 1_900_000_000_000 })
const retries = fc.array(fc.tuple(time, fc.integer({ min: 5_000, max: 1e8 })), {
  minLength: 1,
  maxLength: 16,
  size: 'max'
})

test('a retry survives however many timers there are, at most five minutes early, and replicas see no difference', async () => {
  await fc.assert(
    fc.property(retries, (drawn) => {
      const timers = drawn.map(
        ([scheduled, ms], at): Timer => ({
          name: `t${at}`,
          due: scheduled + ms,
          on: 'primary',
          every: 60_000,
          failures: 1,
          scheduled
        })
      )
      const exact = recordWith({ timers })
      const old = decodeRecord(encodeRecord(toLegacyRecord(exact)))
      for (const [at, { name, due, scheduled }] of timers.entries()) {
        const read = old.siblings[0]?.timers?.[at] as Timer
        assert.deepEqual([read.name, read.scheduled], [name, scheduled])
        assert.ok(read.due <= due && due - read.due <= (timers.length > 8 ? 300_000 : 0))
      }
      assert.deepEqual(
        [digestOf('k', old), contentDigest(old)],
        [digestOf('k', exact), contentDigest(exact)]
      )
      assert.equal(hex(encodeRecord(toLegacyRecord(old))), hex(encodeRecord(toLegacyRecord(exact))))
    }),
    { seed: 3 }
  )
})

test('a retry is dropped if a release before 0.3.0 has moved its timer, and "never" is no retry', () => {
  const timer: Timer = { name: 'a', due: 60_005, on: 'primary', every: 60_000 }
  const [retry] = toLegacyTimers([{ ...timer, failures: 3, scheduled: 5 }])
  assert.deepEqual(fromLegacyTimers([retry as Timer, timer]), [timer])
  const never = [8.64e15, Number.MAX_SAFE_INTEGER].map((due) => ({ ...timer, due }))
  assert.deepEqual(fromLegacyTimers(never), never)
})

const names = fc.uniqueArray(fc.string({ unit: 'binary', minLength: 1, maxLength: 8 }), {
  minLength: 1,
  maxLength: 60,
  size: 'max'
})

test('the old form has every removed field, by its name or in the filter, and the same id', async () => {
  await fc.assert(
    fc.property(names, (drawn) => {
      const fields = drawn.map((name, at) => ({ name, hadValue: at % 3 === 0 }))
      const code: Code = { ...CODE, isDeployed: true, removed: { fields } }
      const handlers = toLegacyHandlers(code)
      const old = fromLegacyCode({ ...CODE, handlers })
      assert.ok(handlers.length <= HANDLERS && old.isDeployed)
      const kept = new Map(old.removed?.fields.map(({ name, hadValue }) => [name, hadValue]))
      for (const { name, hadValue } of fields)
        assert.ok(kept.has(name) ? kept.get(name) === hadValue : mayHave(old.removed?.filter, name))
      assert.equal(idOfCode(old), idOfCode(code))
      assert.deepEqual(fromLegacyCode({ ...CODE, handlers: exportedHandlers(code) }), code)
    }),
    { seed: 4, numRuns: 60 }
  )
})

test('lists that make the same filter still have different ids', () => {
  const fields = Array.from({ length: 200 }, (_, at) => ({
    name: `aRemovedField${at}`,
    hadValue: true
  }))
  const code = { ...CODE, removed: { fields } }
  const other = {
    ...CODE,
    removed: { fields: fields.with(0, { name: '#aRemovedField0', hadValue: true }) }
  }
  assert.notEqual(idOfCode(code), idOfCode(other))
})
