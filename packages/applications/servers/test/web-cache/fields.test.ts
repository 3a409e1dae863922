// Property tests of the parsers of header fields. FUZZ=1000000 runs that many cases from a new
// seed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { dateOf, directives } from '../../src/web-cache/fields.ts'
import { Policy } from '../../src/web-cache/policy.ts'

const RUNS = process.env.FUZZ ? { numRuns: Number(process.env.FUZZ) } : { numRuns: 500, seed: 9111 }

const WORDS = [
  'max-age',
  'S-MaxAge',
  'public',
  'no-cache',
  '=',
  ',',
  ' ',
  '"',
  '\\',
  '60',
  '-1',
  '1e9',
  'GMT',
  '*'
]
const junk = fc
  .array(fc.oneof(fc.constantFrom(...WORDS), fc.string()))
  .map((words) => words.join(''))

test('an HTTP-date is read in all three forms, and nothing else is', async () => {
  const times = fc.integer({ min: 946_684_800, max: 2 ** 31 }).map((seconds) => 1_000 * seconds)
  await fc.assert(
    fc.property(times, (time) => {
      const usual = new Date(time).toUTCString()
      const [name = '', day = '', month, year = '', clock] = usual.split(/,? /)
      const asctime = `${name} ${month} ${day.replace(/^0/, ' ')} ${clock} ${year}`
      const rfc850 = `${name}day, ${day}-${month}-${year.slice(2)} ${clock} GMT`
      for (const text of [usual, usual.toUpperCase(), asctime, rfc850])
        assert.equal(dateOf(text), time)
      for (const text of [usual.replace('GMT', 'CET'), `${time}`, year])
        assert.equal(dateOf(text), undefined)
    }),
    RUNS
  )
})

test('text between quotes is never a directive', async () => {
  await fc.assert(
    fc.property(junk, (text) => {
      const quoted = `"${text.replaceAll(/["\\]/g, '\\$&')}"`
      assert.deepEqual([...directives(`Note=${quoted} , MAX-AGE=5`).keys()], ['note', 'max-age'])
    }),
    RUNS
  )
})

test('whatever else a response says, `private` and `no-store` keep it from others, and its age is a number', async () => {
  const word = fc.mixedCase(fc.constantFrom('private', 'no-store', 'private="x"', 'private =x'))
  await fc.assert(
    fc.property(word, junk, junk, (word, control, other) => {
      const fields = ['age', 'date', 'expires', 'last-modified', 'etag', 'vary'].flatMap((name) => [
        name,
        other
      ])
      const head = { status: 200, askedAt: 5, answeredAt: 6 }
      const policy = new Policy({
        ...head,
        fields: [...fields, 'Cache-Control', word, 'cache-control', control]
      })
      assert.equal(policy.isStorable([]), false)
      assert.ok(policy.ageMs(7) >= 0)
    }),
    RUNS
  )
})
