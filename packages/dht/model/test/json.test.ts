// Values as JSON: those that JSON lacks have a form of their own, and nothing else can be mistaken
// for it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { fromJson, parseJson, toJson, toPlainJson } from '../src/values/json.ts'
import { encodeValue, type Value } from '../src/values/value.ts'
import { values } from './arbitraries.ts'

describe('toJson and parseJson', () => {
  it('a value is the same after it was written and read', async () => {
    await fc.assert(
      fc.property(values, (value) => {
        const text = JSON.stringify(toJson(value))
        assert.deepStrictEqual(parseJson(text, 'the value'), value)
      }),
      { seed: 31, numRuns: 500 }
    )
  })

  const table: [string, Value, string][] = [
    ['a bigint', -5n, '{"$bigint":"-5"}'],
    ['bytes', Uint8Array.of(104, 105), '{"$bytes":"aGk="}'],
    ['no bytes', Uint8Array.of(), '{"$bytes":""}'],
    ['not a number', Number.NaN, '{"$number":"NaN"}'],
    ['infinity', Number.NEGATIVE_INFINITY, '{"$number":"-Infinity"}'],
    ['a negative zero', -0, '{"$number":"-0"}'],
    ['zeros in a list', [0, -0], '[0,{"$number":"-0"}]'],
    ['an object that looks like bytes', { $bytes: 'aGk=' }, '{"$object":{"$bytes":"aGk="}}'],
    [
      'an object that looks wrapped',
      { $object: { $bytes: '' } },
      '{"$object":{"$object":{"$object":{"$bytes":""}}}}'
    ],
    ['an object with such a name and another', { $bytes: 1, a: 2 }, '{"$bytes":1,"a":2}'],
    ['a date', new Date(5), '{"$object":["Date","1970-01-01T00:00:00.005Z"]}'],
    [
      'a map',
      new Map<Value, Value>().set('b', 1n).set(2, []),
      '{"$object":["Map",[["b",{"$bigint":"1"}],[2,[]]]]}'
    ],
    ['a set', new Set([2, 1]), '{"$object":["Set",[2,1]]}'],
    [
      'an object that looks like a set',
      { $object: ['Set', []] },
      '{"$object":{"$object":["Set",[]]}}'
    ],
    ['the forms of other programs', [{ $date: 1 }, { $set: [] }], '[{"$date":1},{"$set":[]}]'],
    ['another name with a dollar', { $price: 1 }, '{"$price":1}'],
    ['nothing special', { a: [null, true, 'x', 0.5] }, '{"a":[null,true,"x",0.5]}']
  ]
  for (const [what, value, text] of table) {
    it(what, () => {
      assert.equal(JSON.stringify(toJson(value)), text)
      assert.deepStrictEqual(parseJson(text, 'the value'), value)
    })
  }
})

it('toPlainJson writes dates, maps and sets as most programs do', () => {
  const table: [Value, string][] = [
    [
      { at: new Date(0), seen: new Set([1n]) },
      '{"at":"1970-01-01T00:00:00.000Z","seen":[{"$bigint":"1"}]}'
    ],
    [new Map<Value, Value>().set('a', new Set()).set(0.5, 1), '{"a":[],"0.5":1}'],
    [new Map<Value, Value>().set('1', 1).set(1, 2), '[["1",1],[1,2]]'],
    [new Map([[new Date(0), 1]]), '[["1970-01-01T00:00:00.000Z",1]]'],
    [new Map([['__proto__', 1]]), '[["__proto__",1]]'],
    [new Map([['$bigint', '1']]), '{"$object":{"$bigint":"1"}}']
  ]
  for (const [value, text] of table) assert.equal(JSON.stringify(toPlainJson(value)), text)
})

describe('fromJson: malformed forms', () => {
  const table: [string, unknown][] = [
    ['a bigint that is a number', { $bigint: 5 }],
    ['a day that does not exist', { $object: ['Date', '2026-02-30'] }],
    ['a time without a zone', { $object: ['Date', '2026-02-03T12:00'] }],
    ['a date in words', { $object: ['Date', 'March 1, 2026'] }],
    ['a map without pairs', { $object: ['Map', [1, 2]] }],
    ['a set that repeats a member', { $object: ['Set', [1, 1]] }],
    ['an unknown type', { $object: ['RegExp', 'a'] }],
    ['a bigint with a fraction', { $bigint: '5.5' }],
    ['a bigint in hex', { $bigint: '0x10' }],
    ['an empty bigint', { $bigint: '' }],
    ['a bigint of too many digits', { $bigint: '9'.repeat(20_001) }],
    ['bytes without padding', { $bytes: 'aGk' }],
    ['bytes in base64url', { $bytes: '_-8=' }],
    ['bytes with a line break', { $bytes: 'aG\nk=' }],
    ['padding in the middle', { $bytes: 'aG=k' }],
    ['bytes that are a list', { $bytes: [104] }],
    ['a number that is one', { $number: 5 }],
    ['a number by another name', { $number: 'nan' }],
    ['a number that JSON has', { $number: '0' }],
    ['an object that is a list', { $object: [] }],
    ['an object that is nothing', { $object: null }],
    ['deeper than any value', JSON.parse(`${'['.repeat(1_002)}${']'.repeat(1_002)}`)]
  ]
  for (const [what, json] of table) {
    it(what, () => assert.throws(() => fromJson([json]), { code: 'VALUE_INVALID' }))
  }

  it('the message says where the form is, unless it is the whole value', () => {
    const why = '$bytes must be text in base64, with padding'
    const bad = { $bytes: 'aGk' }
    assert.throws(() => fromJson(bad), { message: why })
    assert.throws(() => fromJson([1, { photos: [null, bad] }]), {
      message: `${why} (at [1].photos[1])`
    })
    assert.throws(() => fromJson({ $object: { $bytes: bad } }), { message: `${why} (at .$bytes)` })
    assert.throws(() => fromJson({ '\ud800': bad }), { message: `${why} (at .\ufffd)` })
    assert.throws(() => fromJson({ ['n'.repeat(10_000)]: bad }), { message: /^.{1,300}$/ })
  })

  it('text that is not JSON is refused with the message of the parser and the name of the text', () => {
    assert.throws(() => parseJson('{', 'the payload'), {
      code: 'VALUE_INVALID',
      message: /^the payload is not JSON: /
    })
  })

  it('ill-formed Unicode is refused by the encoder, not by the reader', () => {
    assert.throws(() => encodeValue(parseJson('"\\ud800"', 'the value')), { code: 'VALUE_INVALID' })
  })

  it('so is a property named __proto__, and it never changes a prototype', () => {
    const value = fromJson(JSON.parse('{"__proto__":{"a":1}}'))
    assert.equal(Object.getPrototypeOf(value), Object.prototype)
    assert.throws(() => encodeValue(value), { code: 'VALUE_INVALID' })
  })
})
