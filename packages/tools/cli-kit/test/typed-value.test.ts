// A typed value is stored as it was typed, or refused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { toJson } from '@halley/model'
import * as fc from 'fast-check'
import { values } from '../../../dht/model/test/arbitraries.ts'
import { oddTexts } from '../../../dht/model/test/odd-texts.ts'
import { typedValue } from '../src/input/typed-value.ts'

test('any value is read from its JSON', async () => {
  await fc.assert(
    fc.property(fc.oneof(values, oddTexts), (value) => {
      assert.deepEqual(typedValue(JSON.stringify(toJson(value))), value)
    }),
    { seed: 32, numRuns: 500 }
  )
})

test('literals are read as JavaScript prints them', async () => {
  const leaf = fc.oneof(
    fc.integer(),
    fc.bigInt(),
    fc.boolean(),
    fc.string(),
    fc.constantFrom('\u0001\n\u2028', `'"`)
  )
  const object = fc.dictionary(fc.stringMatching(/^[a-z][\w :']*$/), fc.array(leaf), {
    noNullPrototype: true
  })
  await fc.assert(
    fc.property(object, (value) => {
      assert.deepEqual(typedValue(inspect(value)), value)
    }),
    { seed: 32, numRuns: 500 }
  )
  assert.deepEqual(typedValue('{größe: [.5, 0x10, 1_000,], 7: 0.10000000000000001}'), {
    größe: [0.5, 16, 1000],
    7: 0.1
  })
  assert.deepEqual(typedValue('\ufeff {"a": 1}\n'), { a: 1 })
})

test('dates, maps and sets are read as JavaScript writes them', () => {
  assert.deepEqual(typedValue('new Date("2026-01-31")'), new Date('2026-01-31'))
  assert.deepEqual(typedValue("{a: new Map([[')', new Set()], [2n, new Set([1])]])}"), {
    a: new Map<unknown, unknown>().set(')', new Set()).set(2n, new Set([1]))
  })
  for (const text of ['new Date()', 'new Date("soon")', 'new Set([1]', '[1)'])
    assert.throws(() => typedValue(text), { code: 'VALUE_INVALID' }, text)
})

test('what would change is refused', () => {
  const id = '248480010225057793'
  const refused: readonly (readonly [typed: string, why: RegExp])[] = [
    ...[`{"id": ${id}}`, `[${id}]`, `{id: ${id}}`, ` [-${id}]`, '[0x372c7a5c4840001]'].map(
      (typed) => [typed, /\$bigint/] as const
    ),
    [`[${id}.0]`, /would become/],
    ['{price: 12345678901234567.89}', /would become/],
    ['[1e400]', /larger than/],
    ['[1e-400]', /would become 0/],
    ['{a: 1, "a": 2}', /repeats the name/],
    ['{__proto__: 1}', /__proto__/],
    ['{"$bytes": "?"}', /base64/],
    ...[
      '{day: 2026-01-01}',
      '[1 + 1]',
      '[010]',
      '[,]',
      '[1,,]',
      '{a: undefined}',
      '"a" + "b"',
      `\`\${1}\``,
      "'C:\\dir'",
      '[1], b: 2'
    ].map((typed) => [typed, /is not JSON/] as const)
  ]
  for (const [typed, message] of refused)
    assert.throws(() => typedValue(typed), { code: 'VALUE_INVALID', message }, typed)
})

test('other text stays text, with all its digits', () => {
  for (const text of [
    '248480010225057793',
    '0.1234567890123456789012',
    '1e400',
    '+49',
    '0x10',
    '5n',
    ' [note] a'
  ])
    assert.equal(typedValue(text), text)
})
