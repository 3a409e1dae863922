// A page of an export is passed on byte for byte, and reads like parsed JSON.
import assert from 'node:assert/strict'
import test from 'node:test'
import { jsonBytesOf, parseLazily } from '../src/input/lazy-json.ts'

test('a lazy page equals the parsed one, and its large lines keep their bytes', () => {
  const value = { text: 'é€😀"],\\'.repeat(1_000), value: null }
  const objects = [
    { key: 'small', value: 1 },
    { key: '€', versions: [{ value, w: 1 }, { value: [] }] }
  ]
  const page = { objects, unread: [], next: 'a' }
  const bytes = Buffer.from(JSON.stringify(page))
  const lazy = parseLazily(bytes) as typeof page
  assert.deepEqual(lazy, page)
  const lines = lazy.objects.map(jsonBytesOf)
  assert.deepEqual(
    lines.map(String),
    objects.map((object) => JSON.stringify(object))
  )
  assert.equal(lines[1]?.buffer, bytes.buffer)
})
