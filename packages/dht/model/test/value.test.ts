// The encoded form of values: they are decoded as they were encoded, and anything else is refused
// with a message that says where it is.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encode } from 'cborg'
import * as fc from 'fast-check'
import {
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  VALUE_BYTES,
  VALUE_DEPTH
} from '../src/settings/limits.ts'
import { decodeBoxed, decodeValue, encodeValue } from '../src/values/value.ts'
import { values } from './arbitraries.ts'

describe('encodeValue and decodeValue', () => {
  it('decode what was encoded', async () => {
    await fc.assert(
      fc.property(values, (value) =>
        assert.deepStrictEqual(decodeValue(encodeValue(value)), value)
      ),
      { seed: 21, numRuns: 500 }
    )
  })

  it('a bigint stays a bigint and a number a number, however large', () => {
    for (const value of [
      0n,
      5n,
      -1n,
      -5n,
      2n ** 64n,
      -(2n ** 64n) - 1n,
      2 ** 53,
      -(2 ** 60),
      1e300,
      0.1
    ]) {
      assert.equal(decodeValue(encodeValue(value)), value)
    }
  })

  it('-0 and 0 stay different, at any depth', () => {
    assert.deepStrictEqual(decodeValue(encodeValue([-0, 0, { a: -0 }])), [-0, 0, { a: -0 }])
  })

  it('the smallest half floats keep the bytes that stored checksums cover', () => {
    const bytes = encodeValue(new Set([2 ** -24, 3 * 2 ** -24]))
    assert.equal(Buffer.from(bytes).toString('hex'), 'd9010282f90001fa34400000')
  })

  it('bytes and texts of any length are encoded like another encoder does it', () => {
    for (const length of [0, 1, 23, 24, 63, 64, 65, 255, 256, 1_000, 65_535, 65_536]) {
      for (const value of [
        'x'.repeat(length),
        'ü'.repeat(length),
        new Uint8Array(length).fill(7)
      ]) {
        const bytes = encodeValue(value, 'it', 200_000)
        assert.deepEqual(new Uint8Array(bytes), new Uint8Array(encode(value)))
        assert.deepStrictEqual(decodeValue(bytes, 'it', 200_000), value)
      }
    }
    assert.deepEqual(encodeValue(Buffer.from('abc')), encodeValue(new TextEncoder().encode('abc')))
  })

  it('decoded bytes share no memory with the encoded ones', () => {
    for (const length of [10, 100]) {
      const encoded = encodeValue(new Uint8Array(length))
      const value = decodeValue(encoded)
      encoded.fill(9)
      assert.deepEqual(value, new Uint8Array(length))
    }
  })

  it('a Map of indefinite length is read, unless it is no map or lacks a value', () => {
    const read = (hex: string) => decodeValue(Buffer.from(`d90103${hex}`, 'hex'))
    const keys = [new Uint8Array(), new Uint8Array(), Uint8Array.of(7)]
    assert.deepEqual(read('bf40014002410703ff'), new Map(keys.map((key, at) => [key, at + 1])))
    for (const hex of ['bf010203ff', '8101', '820102', 'bf01020103ff', 'bf01f7ff'])
      assert.throws(() => read(hex), { code: 'VALUE_INVALID' }, hex)
    assert.throws(() => read('810102'), { message: /made of a map/ })
  })

  it('dates, maps and sets have their registered tags', () => {
    const hex = (value: unknown) => Buffer.from(encodeValue(value)).toString('hex')
    // The first two are examples of RFC 8949.
    assert.equal(hex(new Date('2013-03-21T20:04:00Z')), 'c11a514b67b0')
    assert.equal(hex(new Date('2013-03-21T20:04:00.5Z')), 'c1fb41d452d9ec200000')
    assert.equal(hex(new Set([2, 1])), 'd90102820201')
    assert.equal(
      hex(new Map<unknown, unknown>().set(2, 1).set([], 0).set([], 0)),
      'd90103a3020180008000'
    )
  })

  it('every date keeps its millisecond', async () => {
    await fc.assert(
      fc.property(fc.noBias(fc.date({ noInvalidDate: true })), (date) =>
        assert.deepEqual(decodeValue(encodeValue(date)), date)
      ),
      { seed: 22, numRuns: 2_000 }
    )
  })

  it('a tag around the wrong content is refused, and so is a repeated key', () => {
    for (const hex of [
      'c160',
      'c1f97e00',
      'c1fb7e37e43c8800759c',
      'd90102a0',
      'd90102820101',
      'd9010380',
      'd90103a201000100'
    ])
      assert.throws(() => decodeValue(Buffer.from(hex, 'hex')), { code: 'VALUE_INVALID' }, hex)
  })

  it('properties keep their order; those that are undefined are left out', () => {
    const value = decodeValue(encodeValue({ z: 1, a: undefined, b: 2 }))
    assert.deepEqual(Object.keys(value as object), ['z', 'b'])
  })
})

function nested(levels: number): unknown {
  let value: unknown = 0
  for (let level = 0; level < levels; level++) value = level % 2 === 0 ? [value] : { in: value }
  return value
}

describe('encodeValue refuses', () => {
  const circle: unknown[] = []
  circle.push(circle)
  const half = '\ud800'
  const table: [string, unknown, RegExp][] = [
    ['a function', { a: [() => 1] }, /^the value\.a\[0\] is function/],
    ['a symbol', Symbol('s'), /^the value is symbol/],
    ['undefined', undefined, /^the value is undefined/],
    ['a hole in a list', Object.assign([1], { 2: 2 }), /^the value\[1\] is undefined/],
    ['an invalid date', { at: new Date(Number.NaN) }, /^the value\.at is an invalid Date/],
    ['undefined in a map', new Map([[1, undefined]]), /^the value\.values\(\)\[0\] is undefined/],
    ['a function as a key', new Map([[() => 1, 1]]), /^the value\.keys\(\)\[0\] is function/],
    ['a set of a circle', new Set([circle]), /or contains itself/],
    ['an instance of a class', new (class Point {})(), /^the value is not a plain object/],
    ['a lone surrogate', [`a${half}`], /^the value\[0\] is text with a lone surrogate/],
    [
      'a lone surrogate in a name',
      { [half]: 1 },
      /^the value has a property whose name has a lone surrogate/
    ],
    [
      'a property named __proto__',
      JSON.parse('{"__proto__":1}'),
      /^the value has a property named __proto__/
    ],
    ['a circle', circle, /nested deeper than 64 levels/],
    ['one level too many', nested(VALUE_DEPTH + 1), /nested deeper than 64 levels/]
  ]
  for (const [what, value, message] of table) {
    it(what, () => assert.throws(() => encodeValue(value), { code: 'VALUE_INVALID', message }))
  }

  it('the deepest nesting that is allowed is accepted', () => {
    assert.deepStrictEqual(decodeValue(encodeValue(nested(VALUE_DEPTH))), nested(VALUE_DEPTH))
  })

  it('the error names what was encoded', () => {
    assert.throws(() => encodeValue(undefined, 'the payload'), {
      message: /^the payload is undefined/
    })
  })
})

describe('values: the size', () => {
  it('as many bytes as are allowed are accepted, one more is not', () => {
    const largest = new Uint8Array(VALUE_BYTES - 5)
    assert.equal(encodeValue(largest).length, VALUE_BYTES)
    assert.throws(() => encodeValue(new Uint8Array(VALUE_BYTES - 4)), { code: 'VALUE_TOO_LARGE' })
    const bytes = encode(new Uint8Array(VALUE_BYTES - 4))
    assert.throws(() => decodeValue(bytes, 'the value', VALUE_BYTES), {
      code: 'VALUE_TOO_LARGE',
      message: new RegExp(`${VALUE_BYTES + 1}.*${VALUE_BYTES}`)
    })
  })

  it('a decoder has no limit unless its caller gives one', () => {
    const text = 'x'.repeat(20 * VALUE_BYTES)
    for (const read of [decodeValue, decodeBoxed]) assert.ok(read(encode(text)) === text)
  })

  it('bytes of any length are encoded as cborg does, and read again', () => {
    for (const length of [0, 23, 24, 255, 256, 65_535, 65_536, 1_048_576]) {
      const value = new Uint8Array(length).fill(length)
      const bytes = encodeValue(value, 'the value', PLAIN_VALUE_BYTES)
      assert.equal(Buffer.compare(bytes, encode(value)), 0, `${length} bytes`)
      assert.equal(
        Buffer.compare(decodeValue(bytes, 'it', PLAIN_VALUE_BYTES) as Uint8Array, value),
        0
      )
    }
  })

  it('another limit can be given', () => {
    const value = new Uint8Array(PAYLOAD_BYTES)
    assert.throws(() => encodeValue(value, 'the payload', PAYLOAD_BYTES), {
      code: 'VALUE_TOO_LARGE',
      message: /^the payload takes/
    })
  })
})
