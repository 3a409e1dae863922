// The JSON that is written straight from an encoded value means the same as that of the decoded
// value.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { VALUE_DEPTH } from '../src/settings/limits.ts'
import { encodedToJson } from '../src/values/encoded-json.ts'
import { toJson, toPlainJson } from '../src/values/json.ts'
import { decodeValue, encodeValue, type Value } from '../src/values/value.ts'
import { values } from './arbitraries.ts'

function assertSame(value: Value): void {
  const bytes = encodeValue(value, 'the value', Infinity)
  assert.equal(encodedToJson(bytes, true)?.text, JSON.stringify(toJson(value)))
  // Parsing sorts the integer keys of a Map that has become an object.
  const plain = JSON.parse(encodedToJson(bytes, false)?.text ?? '')
  assert.equal(JSON.stringify(plain), JSON.stringify(toPlainJson(value)))
}

it('gives the text of the decoded value', async () => {
  await fc.assert(fc.property(values, assertSame), { seed: 51, numRuns: 2_000 })
})

it('turns the same Maps into objects', async () => {
  const key = fc.constantFrom<Value>(
    1,
    '1',
    -1,
    1.5,
    '1.5',
    Number.NaN,
    'NaN',
    1e21,
    '$bytes',
    '__proto__',
    1n
  )
  const { map } = fc.letrec<{ map: Value }>((tie) => ({
    map: fc
      .array(fc.tuple(key, fc.oneof({ maxDepth: 3 }, key, tie('map'))), { maxLength: 3 })
      .map((entries) => new Map(entries))
  }))
  await fc.assert(fc.property(map, assertSame), { seed: 52, numRuns: 1_000 })
})

it('writes the days at which the calendar turns', () => {
  const days = [
    '0000-01-01',
    '1900-03-01',
    '1970-01-01',
    '2000-03-01',
    '2024-03-01',
    '+010000-01-01'
  ]
  for (const time of days.map(Date.parse)) assertSame([new Date(time - 1), new Date(time)])
  assertSame([new Date(-8.64e15), new Date(8.64e15)])
})

it('has room for values that grow the most, at any depth', () => {
  const items = [
    '\u0000'.repeat(500),
    new Uint8Array(),
    new Set<Value>(),
    -0,
    1n,
    -(2n ** 4_000n),
    new Date(0)
  ]
  const wrappers: ((inner: Value) => Value)[] = [
    (inner) => new Map([[null, inner]]),
    (inner) => new Map([[inner, null]]),
    (inner) => new Set([inner]),
    (inner) => ({ $object: inner })
  ]
  for (const item of items) {
    for (const length of [1, 30, 300]) assertSame(Array(Math.ceil(length / 3)).fill(item))
    for (const wrap of wrappers)
      assertSame(
        Array(VALUE_DEPTH - 1)
          .fill(0)
          .reduce(wrap, item)
      )
  }
})

it('writes long texts and bytes, and values that fill its buffer several times', () => {
  const texts = ['a', 'ä€😀', '"\\\n\u0001', '\ufeff'].flatMap((part) =>
    [60, 256, 257, 70_000].map((count) => part.repeat(count))
  )
  const bytes = [192, 193, 70_000].map((length) => Uint8Array.from({ length }, (_, at) => at))
  for (const item of [...texts, ...bytes, 7n ** 100_000n])
    assertSame({ before: 'é', item, after: [item] })
  assertSame(Object.fromEntries(texts.map((text) => [text, 1])))
  for (const item of ['\u0001'.repeat(256), '€'.repeat(85), new Uint8Array(192), 2n ** 800n, 1.5])
    assertSame(Array(1_000).fill([[item]]))
  assertSame(Array(70_000).fill([]))
})

it('writes damaged bytes as the decoder reads them, or leaves them to it', async () => {
  let written = 0
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(values, damage, fc.boolean(), (value, places, hasTypes) => {
      const bytes = encodeValue(value)
      for (const [at, byte] of places) bytes[at % bytes.length] = byte
      const text = encodedToJson(bytes, hasTypes)?.text
      if (text === undefined) return
      written++
      const json = JSON.parse(text)
      let decoded: Value
      try {
        decoded = decodeValue(bytes)
      } catch (error) {
        return assert.match((error as Error).message, /repeat/)
      }
      assert.deepEqual(json, (hasTypes ? toJson : toPlainJson)(decoded))
    }),
    { seed: 53, numRuns: 3_000 }
  )
  assert.ok(written > 300, `${written}`)
})
