// The fast encoder and decoder give the same result as the general ones, or none.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type EncodeOptions, encode, objectToTokens, Token, Type } from 'cborg'
import * as fc from 'fast-check'
import { VALUE_DEPTH } from '../src/settings/limits.ts'
import { decodeFast, encodeFast } from '../src/values/fast-value.ts'
import { decodeValue, encodeValue } from '../src/values/value.ts'
import { values } from './arbitraries.ts'

function bigNumber(tag: number, magnitude: bigint): Token[] {
  const hex = magnitude.toString(16)
  const bytes = Uint8Array.fromHex(hex.length % 2 === 0 ? hex : `0${hex}`)
  return [new Token(Type.tag, tag), new Token(Type.bytes, bytes)]
}

const tokensOf = (value: unknown): ReturnType<typeof objectToTokens> => objectToTokens(value, CBORG)

/** Makes cborg write the forms that value.ts describes. */
const CBORG: EncodeOptions = {
  ignoreUndefinedProperties: true,
  mapSorter: () => 0,
  typeEncoders: {
    number: (value: number) => (Object.is(value, -0) ? [new Token(Type.float, -0)] : null),
    bigint: (value: bigint) => (value >= 0n ? bigNumber(2, value) : bigNumber(3, -1n - value)),
    Date: (date: Date) => [new Token(Type.tag, 1), tokensOf(date.getTime() / 1000)],
    Set: (set: Set<unknown>) => [new Token(Type.tag, 258), tokensOf([...set])],
    Map: (map: Map<unknown, unknown>) => [
      new Token(Type.tag, 259),
      new Token(Type.map, map.size),
      [...map].flat().map(tokensOf)
    ]
  }
}

/**
 * Whether the value has a subnormal half float other than a power of two, for which cborg takes
 * fewer bytes.
 */
function hasSubnormalHalf(value: unknown): boolean {
  if (typeof value === 'number') {
    const units = Math.abs(value) * 2 ** 24
    return Number.isInteger(units) && units < 1024 && (units & (units - 1)) !== 0
  }
  if (value instanceof Map || value instanceof Set) return [...value].some(hasSubnormalHalf)
  return typeof value === 'object' && value !== null && Object.values(value).some(hasSubnormalHalf)
}

/** Only the general decoder reads an array of indefinite length. */
function decode(bytes: Uint8Array): unknown {
  const items = decodeValue(Uint8Array.of(0x9f, ...bytes, 0xff)) as unknown[]
  assert.equal(items.length, 1)
  return items[0]
}

/** Values near the sizes at which the encoding changes. */
const { small } = fc.letrec<{ small: unknown }>((tie) => ({
  small: fc.oneof(
    { maxDepth: 10, depthSize: 'medium' },
    fc.constantFrom(
      null,
      true,
      false,
      0,
      -1,
      23,
      24,
      255,
      256,
      65_535,
      65_536,
      -24,
      -25,
      -256,
      -257
    ),
    fc.constantFrom(
      2 ** 32 - 1,
      2 ** 32,
      -(2 ** 32),
      1 - 2 ** 32,
      2 ** 31,
      1.5,
      -0,
      1e300,
      2 ** 53
    ),
    fc.integer(),
    fc.float(),
    fc
      .tuple(fc.integer({ min: -2_100, max: 2_100 }), fc.nat(45))
      .map(([whole, shift]) => whole * 2 ** (shift - 36)),
    fc.constantFrom(
      2 ** 53 - 1,
      1 - 2 ** 53,
      -(2 ** 53),
      0n,
      -1n,
      255n,
      256n,
      2n ** 48n,
      2n ** 48n - 1n
    ),
    fc.string({ unit: 'binary', maxLength: 40, size: 'max' }),
    fc.string({ maxLength: 30 }),
    fc.constantFrom('ü', 'x'.repeat(255), 'x'.repeat(256), 'x'.repeat(1_100), '__proto__', ''),
    fc.uint8Array({ maxLength: 30 }),
    fc.array(tie('small'), { maxLength: 25 }),
    fc.dictionary(fc.string({ maxLength: 4 }), fc.oneof(tie('small'), fc.constant(undefined)), {
      maxKeys: 25
    })
  )
}))

describe('the fast encoder and decoder', () => {
  it('encode values like cborg', async () => {
    await fc.assert(
      fc.property(fc.oneof(small, values), (value) => {
        const bytes = encodeFast(value)
        if (bytes === undefined)
          return assert.throws(() => encodeValue(value), { message: /__proto__/ })
        fc.pre(!hasSubnormalHalf(value))
        assert.deepEqual(bytes, new Uint8Array(encode(value, CBORG)))
        assert.equal(bytes.buffer.byteLength, bytes.length)
      }),
      { seed: 31, numRuns: 3_000 }
    )
  })

  it('encode a value whose getter encodes another one, even an invalid one', () => {
    const value = {
      before: 'x'.repeat(100),
      get within() {
        assert.throws(() => encodeValue([1, Symbol()]), { code: 'VALUE_INVALID' })
        return encodeValue({ inner: 3 * 2 ** -24 })
      },
      after: 1
    }
    assert.deepEqual(encodeValue(value), encodeValue({ ...value }))
  })

  it('refuse a value that is invalid only at its first reading', () => {
    const readings = [1, Symbol()]
    const value = {
      get changing() {
        return readings.pop() ?? 1
      }
    }
    assert.throws(() => encodeValue(value), { code: 'VALUE_INVALID', message: /has changed/ })
  })

  it('decode values like the general decoder', async () => {
    await fc.assert(
      fc.property(fc.oneof(small, values), (value) => {
        const bytes = encodeFast(value)
        if (bytes !== undefined) assert.deepStrictEqual(decodeFast(bytes), decode(bytes))
      }),
      { seed: 32, numRuns: 3_000 }
    )
  })

  it('decode damaged bytes like the general decoder, or not at all', async () => {
    let [count, refused] = [0, 0]
    const damage = fc.array(fc.tuple(fc.double({ min: 0, max: 0.999, noNaN: true }), fc.nat(255)), {
      maxLength: 3
    })
    await fc.assert(
      fc.property(fc.oneof(small, values), damage, fc.nat(2), (value, places, cut) => {
        const whole = encodeFast(value)
        if (whole === undefined) return
        const bytes = whole.slice(0, Math.max(0, whole.length - cut))
        for (const [share, byte] of places) bytes[Math.floor(share * bytes.length)] = byte
        const found = decodeFast(bytes)
        if (found === undefined) refused++
        else {
          count++
          assert.deepStrictEqual(found, decode(bytes))
        }
      }),
      { seed: 33, numRuns: 10_000 }
    )
    assert.ok(count > 500 && refused > 500, `${count} and ${refused}`)
  })

  it('decode any bytes like the general decoder, or not at all', async () => {
    let count = 0
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 12 }), (bytes) => {
        const found = decodeFast(bytes)
        if (found === undefined) return
        count++
        assert.deepStrictEqual(found, decode(bytes))
      }),
      { seed: 34, numRuns: 20_000 }
    )
    assert.ok(count > 100, `${count}`)
  })

  it('return values that share no memory with the bytes', () => {
    const bytes = encodeValue({ a: new Uint8Array(3) })
    const value = decodeValue(bytes)
    bytes.fill(9)
    assert.deepEqual(value, { a: new Uint8Array(3) })
  })

  it('encode values whose getters encode other values, or throw', () => {
    const value = {
      before: 1,
      get within() {
        return encodeValue({ other: 'value' }).length
      },
      get after() {
        return 3
      }
    }
    assert.deepEqual(decodeValue(encodeValue(value)), { before: 1, within: 13, after: 3 })
    const throws = {
      get within() {
        throw new Error('no')
      }
    }
    assert.throws(() => encodeValue(throws), /no/)
    assert.deepEqual(decodeValue(encodeValue({ a: 1 })), { a: 1 })
  })

  // The general encoder and decoder take ten times as long, which for a million parts is a second
  // of the main thread.
  it('take large values of every kind of part', () => {
    const parts = [
      new Set([1]),
      new Map([['a', 1]]),
      new Date(1),
      5n,
      new Uint8Array(1),
      {},
      [],
      'ü',
      1.5,
      'x'.repeat(99)
    ]
    for (const part of parts) {
      const value = Array(5_000).fill(part)
      assert.deepEqual(decodeFast(encodeFast(value) as Uint8Array), value)
    }
  })

  it('take values up to the greatest depth, and none beyond it', () => {
    const wraps = [
      (inner: unknown) => [inner],
      (inner: unknown) => ({ inner }),
      (inner: unknown) => new Set([inner]),
      (inner: unknown) => new Map([[1, inner]])
    ]
    for (const wrap of wraps) {
      let deep: unknown = new Date(0)
      for (let level = 0; level < VALUE_DEPTH; level++) deep = wrap(deep)
      const bytes = encodeFast(deep) as Uint8Array
      assert.deepEqual(decodeFast(bytes), deep)
      assert.equal(encodeFast([deep]), undefined)
      assert.equal(decodeFast(Uint8Array.of(0x81, ...bytes)), undefined)
    }
  })
})
