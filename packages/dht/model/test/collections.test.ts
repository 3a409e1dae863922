// Tests Maps and Sets whose numeric keys are boxed, as in `Object(5n)`. A node decodes them so,
// because chosen numbers could collide in V8's hash tables (src/values/collections.ts). Such a
// collection is written like any other.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  boxedFromJson,
  decodeBoxed,
  decodeValue,
  encodeValue,
  fromJson,
  toJson,
  toPlainJson
} from '../src/index.ts'

const NUMBERS = Array.from({ length: 200 }, (_, at) => 1_000 + at)

function resultOf(work: () => unknown): unknown {
  try {
    return work()
  } catch (error) {
    return (error as Error).message
  }
}

test('a collection with boxed keys is written and refused like a real one', async () => {
  const key = fc.constantFrom<unknown>(
    0,
    -0,
    0n,
    1,
    1n,
    -1n,
    0.5,
    NaN,
    1_000,
    2n ** 64n,
    '1000',
    '1n',
    null,
    [],
    [[1]]
  )
  await fc.assert(
    fc.property(fc.array(key, { maxLength: 5 }), fc.boolean(), (some, isMap) => {
      const keys = [...some, ...NUMBERS]
      const items = isMap ? keys.map((one, at) => [one, keys.at(-at)]) : keys
      const json = { $object: [isMap ? 'Map' : 'Set', toJson(items as never)] }
      const written = (read: () => never) =>
        resultOf(() => [encodeValue(read()), toJson(read()), toPlainJson(read())])
      assert.deepEqual(
        written(() => boxedFromJson(json) as never),
        written(() => fromJson(json) as never)
      )
      const body = encodeValue(isMap ? items.flat() : items).subarray(isMap ? 3 : 2)
      // The CBOR tag of a Map (259) or a Set (258), and a head with a count of one byte. The bytes
      // are built by hand, so that they can repeat a key.
      const bytes = Uint8Array.of(0xd9, 1, isMap ? 3 : 2, isMap ? 0xb8 : 0x98, keys.length, ...body)
      assert.deepEqual(
        written(() => decodeBoxed(bytes) as never),
        written(() => decodeValue(bytes) as never)
      )
    }),
    { seed: 7, numRuns: 200 }
  )
})

test('an invalid part of a collection with boxed keys is named', () => {
  const boxed = boxedFromJson({ $object: ['Set', [...NUMBERS, '\ud800']] })
  assert.throws(() => encodeValue(boxed), /values\(\)\[200\] is text with a lone surrogate/)
})

test('numeric keys enter no hash table, even in bytes that are malformed', (t) => {
  const values = [
    NUMBERS,
    NUMBERS.map((at) => at + 0.5),
    NUMBERS.map((at) => BigInt(at) << 64n)
  ].flatMap((keys: (number | bigint)[]) => [new Set(keys), new Map(keys.map((key) => [key, null]))])
  const methods = [t.mock.method(Set.prototype, 'add'), t.mock.method(Map.prototype, 'set')]
  for (const value of values) {
    const bytes = encodeValue(boxedFromJson(toJson(value)))
    assert.deepEqual(encodeValue(decodeBoxed(bytes)), encodeValue(value))
    assert.throws(() => decodeBoxed(Uint8Array.of(...bytes, 0)), { code: 'VALUE_INVALID' })
  }
  const keys = methods.flatMap(({ mock }) => mock.calls.map((call) => typeof call.arguments[0]))
  assert.equal(keys.filter((type) => type === 'number' || type === 'bigint').length, 0)
})
