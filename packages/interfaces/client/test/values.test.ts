// The client converts values to and from JSON exactly as nodes do. It has to, because a user's
// signature covers that JSON.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromJson as read, toJson as write } from '@halley/model'
import * as fc from 'fast-check'
import { values } from '../../../dht/model/test/arbitraries.ts'
import { fromJson, toJson } from '../src/values.ts'

test('values have the same JSON at clients and nodes', async () => {
  await fc.assert(
    fc.property(values, (value) => {
      const text = JSON.stringify(toJson(value, 'the value'))
      assert.equal(text, JSON.stringify(write(value)))
      assert.deepEqual(fromJson(JSON.parse(text)), read(JSON.parse(text)))
    }),
    { seed: 1, numRuns: 2_000 }
  )
})

test('bytes have the same JSON in a browser without native base64', (t) => {
  const bytes = Uint8Array.from({ length: 10_000 }, (_, at) => at)
  const { fromBase64 } = Uint8Array
  t.mock.property(Uint8Array.prototype, 'toBase64', undefined as never)
  t.after(() => Object.assign(Uint8Array, { fromBase64 }))
  Object.assign(Uint8Array, { fromBase64: undefined })
  assert.deepEqual(toJson(bytes, 'the value'), write(bytes))
  assert.deepEqual(fromJson(write(bytes)), bytes)
})

test('what cannot be stored is named', () => {
  const loop: unknown[] = []
  loop.push(loop)
  const cyclic = new Map<number, unknown>()
  cyclic.set(1, cyclic)
  for (const [value, message] of [
    [
      { a: [1, { due: new Date(Number.NaN) }] },
      /^the value\.a\[1\]\.due is an invalid Date; allowed are/
    ],
    [new Map([[1, /a/]]), /^the value\.values\(\)\[0\] is an instance of RegExp/],
    [
      { a: [1], b: new Map([[new Set([1, () => 1]), 1]]) },
      /^the value\.b\.keys\(\)\[0\]\.values\(\)\[1\] is/
    ],
    [() => 1, /^the value is function/],
    [[undefined], /^the value\[0\] is undefined/],
    ['\ud800', /^the value is text with half of a surrogate pair/],
    [cyclic, /^the value\.values\(\)\[0\]… is nested too deeply, or contains itself/],
    [loop, /is nested too deeply, or contains itself/]
  ] as const)
    assert.throws(() => toJson(value, 'the value'), { code: 'VALUE_INVALID', message })
  assert.deepEqual(toJson({ a: undefined, b: Object.create(null) }, 'the value'), { b: {} })
})

test('a client reads loose forms and deep nesting, which a node refuses', () => {
  for (const [$object, value] of [
    [5, {}],
    [['Set'], new Set()],
    [['Set', [1], 'more'], new Set([1])],
    [['Map', [[1, 2, 3]]], new Map([[1, 2]])]
  ]) {
    assert.deepEqual(fromJson({ $object }), value)
    assert.throws(() => read({ $object }), { code: 'VALUE_INVALID' })
  }
  assert.throws(() => fromJson({ $object: ['List', []] }), TypeError)
  const deep = '['.repeat(1_010) + ']'.repeat(1_010)
  assert.equal(JSON.stringify(fromJson(JSON.parse(deep))), deep)
  assert.throws(() => read(JSON.parse(deep)), { code: 'VALUE_INVALID' })
})
