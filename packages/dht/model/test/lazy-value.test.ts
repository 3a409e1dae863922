// Tests lazy values, which stay encoded until somebody reads them.
import assert from 'node:assert/strict'
import test from 'node:test'
import {
  besidesValue,
  decodeValue,
  encodeJson,
  encodeValue,
  encodeValueOf,
  toJson,
  unreadBytesOf,
  type Value,
  withLazyValue
} from '../src/index.ts'

const LONG = 'x'.repeat(1_000)

test('a lazy value stays encoded until it is read, and later changes count', () => {
  const bytes = encodeValue([LONG])
  const lazy = () => withLazyValue(bytes, 'it', { n: 3 })
  const holder = lazy()
  assert.deepEqual(besidesValue(holder), { n: 3 })
  assert.equal(encodeValueOf(holder, 'it'), bytes)
  assert.throws(() => encodeValueOf(holder, 'it', 100), { code: 'VALUE_TOO_LARGE' })
  assert.equal(unreadBytesOf(holder), bytes)
  assert.deepEqual(holder, { value: [LONG], n: 3 })
  const list = holder.value as Value[]
  list.push(1)
  assert.deepEqual(decodeValue(encodeValueOf(holder, 'it')), [LONG, 1])
  assert.deepEqual(encodeValueOf(Object.assign(lazy(), { value: 2 }), 'it'), encodeValue(2))
})

test('JSON is encoded as its value is, also with equal byte arrays as keys', () => {
  const bytes = (length: number) => new Uint8Array(length).fill(7)
  const keys = (count: number) => Array.from({ length: count }, (_, at) => bytes(at % 5))
  for (const value of [
    keys(10),
    new Set(keys(10)),
    new Set<Value>([...keys(200), ...keys(200).keys()]),
    new Map(keys(10).map((key) => [key, bytes(1)]))
  ])
    assert.deepEqual(encodeJson(toJson(value), 'it', 10_000), encodeValue(value))
  assert.throws(() => encodeJson({ $object: ['Set', [1, 1]] }, 'it', 100), /repeats a member/)
})

test('the empty byte arrays of a value differ, but share their buffer', () => {
  const [one, other] = decodeValue(
    encodeValue([new Uint8Array(), new Uint8Array()])
  ) as Uint8Array[]
  assert.notEqual(one, other)
  assert.equal(one?.buffer, other?.buffer)
})
