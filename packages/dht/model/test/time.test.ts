// Durations as people write them.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { TTL_MS } from '../src/settings/limits.ts'
import { checkDuration, parseDuration } from '../src/values/duration.ts'

describe('parseDuration', () => {
  const good: [string, number][] = [
    ['1ms', 1],
    ['500ms', 500],
    ['90s', 90_000],
    ['15m', 900_000],
    ['8h', 28_800_000],
    ['30d', 2_592_000_000],
    ['2w', 1_209_600_000],
    ['1.5s', 1_500],
    ['0.25h', 900_000],
    ['007s', 7_000],
    ['3650d', TTL_MS],
    ['1h30m', 5_400_000],
    ['1h 30m', 5_400_000],
    ['1 hour', 3_600_000],
    ['1 hour, 30 minutes', 5_400_000],
    ['2 days and 12 hours', 216_000_000],
    ['1h ', 3_600_000],
    ['\u00a05\u202fs\r\n', 5_000],
    ['“8h”', 28_800_000],
    ['8h.', 28_800_000],
    ['5S', 5_000],
    ['10 Min', 600_000],
    ['1,5 h', 5_400_000]
  ]
  for (const [text, ms] of good)
    it(`${JSON.stringify(text)} is ${ms} ms`, () => assert.equal(parseDuration(text), ms))

  const bad: [string, RegExp][] = [
    ['', /write 500ms/],
    ['5', /no unit: write 5s or 5m/],
    ['s', /write 500ms/],
    ['0s', /from 1 to/],
    ['0.4ms', /from 1 to/],
    ['-5s', /write 500ms/],
    ['+5s', /write 500ms/],
    ['1e3s', /write 500ms/],
    ['.5s', /write 500ms/],
    ['5.s', /write 500ms/],
    ['1.2345s', /write 500ms/],
    ['1,500ms', /write 500ms/],
    ['1h30', /write 500ms/],
    ['1h-30m', /write 500ms/],
    ['5M', /minutes are m/],
    ['1 month', /count days/],
    ['1y', /count days/],
    ['3651d', /from 1 to/],
    ['521w 4d', /from 1 to/],
    ['9'.repeat(16).concat('ms'), /write 500ms/],
    ['1s'.repeat(1_000_000), /write 500ms/],
    ['٥s', /write 500ms/]
  ]
  for (const [text, says] of bad) {
    it(`${JSON.stringify(text.slice(0, 40))} is none`, () =>
      assert.throws(() => parseDuration(text), { code: 'DURATION_INVALID', message: says }))
  }

  it('a number with one unit is that many of the unit', async () => {
    const units: Record<string, number> = {
      ms: 1,
      s: 1_000,
      m: 60_000,
      h: 3_600_000,
      d: 86_400_000
    }
    const written = fc.tuple(
      fc.stringMatching(/^\d{1,9}(\.\d{1,3})?$/),
      fc.constantFrom(...Object.keys(units))
    )
    await fc.assert(
      fc.property(written, ([count, unit]) => {
        const ms = Math.round(Number(count) * (units[unit] as number))
        if (ms >= 1 && ms <= TTL_MS) assert.equal(parseDuration(count + unit), ms)
        else assert.throws(() => parseDuration(count + unit), { code: 'DURATION_INVALID' })
      }),
      { seed: 5, numRuns: 1_000 }
    )
  })

  it('several parts are added, however they are written', async () => {
    const units = [
      [1_000, ['s', ' sec', 'Seconds']],
      [60_000, ['m', ' min', '\u00a0minutes']],
      [3_600_000, ['h', 'H', ' hour']],
      [604_800_000, ['w', ' Weeks']]
    ] as const
    const part = fc
      .constantFrom(...units)
      .chain(([ms, names]) =>
        fc
          .tuple(
            fc.integer({ min: 1, max: 99 }),
            fc.constantFrom(...names),
            fc.constantFrom(' ', ', ', ' and ')
          )
          .map(([count, name, after]) => ({ ms: count * ms, text: `${count}${name}${after}` }))
      )
    await fc.assert(
      fc.property(fc.array(part, { minLength: 1, maxLength: 5 }), (parts) => {
        const text = parts
          .map((one) => one.text)
          .join('')
          .replace(/ and $/, '')
        assert.equal(
          parseDuration(text),
          parts.reduce((sum, one) => sum + one.ms, 0)
        )
      }),
      { seed: 6, numRuns: 500 }
    )
  })

  it('a text without a digit is refused by its code', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'grapheme', maxLength: 120 }), (text) => {
        assert.throws(() => parseDuration(text.replace(/\d/g, '')), { code: 'DURATION_INVALID' })
      }),
      { seed: 7, numRuns: 500 }
    )
  })

  it('any text is a duration within the limits, or is refused by its code', async () => {
    const outcomes = new Set<unknown>()
    const piece = fc.constantFrom('0', '1', '99999', '.', ',', ' ', 'ms', 'h', 'M', 'w', ' and ')
    const texts = fc.array(piece, { maxLength: 4 }).map((pieces) => pieces.join(''))
    await fc.assert(
      fc.property(fc.oneof(texts, fc.string({ unit: 'grapheme', maxLength: 120 })), (text) => {
        let ms: number
        try {
          ms = parseDuration(text)
        } catch (error) {
          return void outcomes.add((error as { code?: string }).code)
        }
        outcomes.add(checkDuration(ms) === ms)
      }),
      { seed: 7, numRuns: 2_000 }
    )
    assert.deepEqual(outcomes, new Set([true, 'DURATION_INVALID']))
  })

  it('a duration as a number has the same bounds', () => {
    assert.equal(checkDuration(1), 1)
    assert.equal(checkDuration(TTL_MS), TTL_MS)
    for (const ms of [0, -1, 1.5, TTL_MS + 1, Number.NaN, Number.POSITIVE_INFINITY])
      assert.throws(() => checkDuration(ms), { code: 'DURATION_INVALID' })
  })
})
