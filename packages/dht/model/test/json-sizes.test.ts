// JSON text is refused unparsed only if its values cannot fit their limit.
import assert from 'node:assert/strict'
import test from 'node:test'
import {
  checkImportText,
  checkValueText,
  encodeValue,
  PLAIN_VALUE_BYTES,
  toJson,
  type Value
} from '../src/index.ts'

const TOO_LARGE = { code: 'VALUE_TOO_LARGE' }
const listOf = (count: number, item = '{}'): string => `[${`${item},`.repeat(count - 1)}${item}]`

test('the largest list of each kind of item passes, and twice as many do not', () => {
  const shortKeys = new Map(Array.from({ length: 48 }, (_, at) => [at - 24, 0]))
  const items: Value[] = [
    {},
    [[[]]],
    new Uint8Array(),
    0n,
    new Date(0),
    new Set(),
    new Map(),
    shortKeys
  ]
  for (const item of items) {
    const count = Math.floor((PLAIN_VALUE_BYTES - 5) / encodeValue(item, 'the item').length)
    const text = JSON.stringify(toJson(item))
    assert.doesNotThrow(() => checkValueText(listOf(count, text), 'it'), text)
  }
  for (const item of ['{}', '[[[]]]', '{"$bytes":""}'])
    assert.throws(() => checkValueText(listOf(2 * PLAIN_VALUE_BYTES, item), 'it'), TOO_LARGE, item)
})

test('an import may have several of the largest values, but no larger one in any place', () => {
  const [largest, larger] = [listOf(PLAIN_VALUE_BYTES - 5), listOf(1_100_000)]
  const versions = (value: string) => `"versions": [{"value": 1}, { "n": 3, "value" : ${value} }]`
  checkImportText(
    `{"objects": [{"rows": ${largest}, "value": ${largest}}, {${versions(largest)}}]}`
  )
  for (const text of [
    `{"key": "k", "value": ${larger}}`,
    `{"key": "k", "value": ${larger.slice(0, -1)}`,
    `{"rows": ${larger}}`,
    `{${versions(larger)}}`,
    `{"objects": [{}, {${versions(larger)}}]}`,
    `{"timers": ${largest}}`,
    `{"objects": ${listOf(300_000, '{"value":0}')}}`,
    largest
  ])
    assert.throws(() => checkImportText(text), TOO_LARGE, text.slice(0, 60))
})
