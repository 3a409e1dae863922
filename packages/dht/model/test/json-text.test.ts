// JSON text is read like JSON.parse reads it, or refused if that would lose something.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { parseJsonText } from '../src/values/json-text.ts'

const parse = (text: string): unknown => parseJsonText(text, 'it')

describe('parseJsonText', () => {
  it('reads everything that JSON.stringify writes, with any spaces', async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), fc.nat(3), (value, spaces) => {
        const text = JSON.stringify(value, null, spaces)
        if (text.includes('"__proto__"')) return
        assert.deepEqual(parse(text), JSON.parse(text))
      }),
      { seed: 1, numRuns: 500 }
    )
  })

  it('returns integers exactly, or refuses them and suggests a bigint', async () => {
    const digits = fc.tuple(fc.bigInt(-(10n ** 25n), 10n ** 25n), fc.nat(25))
    await fc.assert(
      fc.property(digits, ([number, zeros]) => {
        const text = String(number / 10n ** BigInt(zeros))
        try {
          const read = JSON.stringify(parse(`[${text}]`)).slice(1, -1)
          const [whole = '', exponent = '0'] = read.split('e+')
          const [before = '', after = ''] = whole.split('.')
          assert.equal(before + after.padEnd(Number(exponent), '0'), text)
        } catch (error) {
          assert.match(
            (error as Error).message,
            new RegExp(`has the number ${text}, .* write {"\\$bigint": "${text}"}$`)
          )
          assert(!Number.isSafeInteger(Number(text)))
        }
      }),
      { seed: 2, numRuns: 1_000 }
    )
  })

  it('reads every number that a double can hold', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (number) => {
        for (const text of [JSON.stringify(number), number.toExponential(), number.toPrecision(17)])
          if (!/^-?\d{16,}$/.test(text) || text === String(number))
            assert.equal(parse(text), JSON.parse(text))
      }),
      { seed: 3, numRuns: 1_000 }
    )
  })

  it('refuses a name that occurs twice in one object, at any depth', async () => {
    await fc.assert(
      fc.property(
        fc.string(),
        fc.jsonValue(),
        fc.jsonValue(),
        fc.nat(3),
        (name, first, last, depth) => {
          const [a, b, key] = [first, last, name].map((part) => JSON.stringify(part))
          const twice = `${'[{"x":'.repeat(depth)}{${key}:${a},"y${name.length}":1, ${key} :${b}}${'}]'.repeat(depth)}`
          assert.throws(() => parse(twice), { code: 'VALUE_INVALID' })
        }
      ),
      { seed: 4, numRuns: 300 }
    )
  })

  const refused: [string, RegExp][] = [
    ['9007199254740993', /would become 9007199254740992; write {"\$bigint": "9007199254740993"}$/],
    ['{"id": -15947634569000323}', /"-15947634569000323"/],
    ['[653247040368672768001]', /"653247040368672768001"/],
    ['1152921504606846976', /would become 1152921504606847000/],
    ['1e400', /1e400, which is larger than .*\$bigint/],
    [`-${'9'.repeat(400)}`, /9…, which is larger/],
    ['{"a": 1e-400}', /1e-400, which would become 0/],
    ['{"a": {"b": 1, "\\u0062": 2}}', /repeats the name "b"/],
    ['{"__proto__": 1}', /__proto__/],
    ['[{"\\u005f_proto__": 1}]', /named __proto__/],
    ['{"a": {"b": ":"}, "c": {"b": 1}, "a": 2}', /repeats the name "a"/],
    [`${'['.repeat(20_000)}{"a": 1, "a": 2}${']'.repeat(20_000)}`, /repeats the name "a"/],
    ['[1,1E400 ]', /1E400, which is larger/],
    ['{“a”: 1}', /typographic quotes/],
    ["{'a': 1}", /the quote '/],
    ['{"a": [1, 2, ]}', /comma after the last item/],
    ['{"a": 1} // one', /no comments/],
    ['```json\n{}\n```', /copied from/],
    ['\n', /it is empty$/],
    ['{"a": −5}', /not the plain -/],
    ['[NaN]', /"\$number": "NaN"/],
    ['{"a": True}', /true, false and null/],
    ['{"a":\u00a01}', /no-break/],
    ['"“', /^it is not JSON: [^;]*$/]
  ]
  for (const [text, says] of refused)
    it(`refuses ${text.slice(0, 40)}, and says why`, () =>
      assert.throws(() => parse(text), { code: 'VALUE_INVALID', message: says }))

  const taken = [
    '0.1000000000000000055',
    '1e23',
    '100000000000000000000000',
    '0e-5',
    '-0',
    '0.0',
    '1152921504606847000'
  ]
  for (const text of taken) it(`takes ${text}`, () => assert.equal(parse(text), Number(text)))

  it('takes equal names in different objects, at any depth', () => {
    const text = `${'{"a":{"b":1},"b":'.repeat(200)}"{"${'}'.repeat(200)}`
    assert.deepEqual(parse(text), JSON.parse(text))
  })

  it('is fast also for text that is made to be slow', () => {
    for (const part of ['\n', ',', ' , ', '"\\', '/', '0', '“'])
      assert.throws(() => parse(`1${part.repeat(300_000)}1`), { code: 'VALUE_INVALID' })
    assert.throws(() => parse(`[0.${'0'.repeat(500_000)}1]`), { code: 'VALUE_INVALID' })
  })
})
