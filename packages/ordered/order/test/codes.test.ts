// Tests how a group stores the code of its objects: once for each code, with a count of its uses.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Code, sha256 } from '@halley/model'
import { LOST } from '../src/disk/layout.ts'
import { KEYS } from '../src/objects/format.ts'
import { Codes } from '../src/objects/sources.ts'

const codeOf = (source: string): Code => ({ source, hash: sha256(source), handlers: ['onGet'] })
const [A, B] = [codeOf('a'.repeat(65_536)), codeOf('b')]

function group() {
  const state = new Map<string, Uint8Array>()
  const leader = () => new Codes({ read: (key) => state.get(key) })
  const codes = leader()
  /** Returns the bytes that the change adds to the log. */
  const change = (before: Code | undefined, after: Code | undefined): number => {
    const changes = codes.changes(before, after)
    for (const [key, value] of changes) value === null ? state.delete(key) : state.set(key, value)
    return changes.reduce((sum, [, value]) => sum + (value?.length ?? 0), 0)
  }
  return {
    state,
    change,
    id: codes.idOf(A),
    stored: (code: Code) => leader().read(codes.idOf(code))
  }
}

test('a group stores a code for its first object, and removes it with its last', () => {
  const { state, change, stored } = group()
  assert.ok(change(undefined, A) > 65_536)
  assert.equal(change(undefined, { ...A }), 1)
  assert.equal(change(A, { ...A }), 0)
  change(A, B)
  assert.deepEqual([stored(A), stored(B)], [A, B])
  const signed = { ...A, signature: 's' }
  change(A, signed)
  assert.deepEqual(stored(signed), signed)
  for (const code of [signed, B]) change(code, undefined)
  assert.equal(state.size, 0)
})

test('a damaged count never removes code, and a new object replaces damaged code', () => {
  const { state, change, stored, id } = group()
  for (let objects = 0; objects < 3; objects++) change(undefined, A)
  for (const kind of [KEYS.uses, KEYS.code]) state.set(kind + id, LOST)
  change(undefined, A)
  for (let objects = 0; objects < 3; objects++) change(A, undefined)
  assert.deepEqual(stored(A), A)
})
