// Records, messages and contexts as bytes: they are decoded as they were encoded.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { EMPTY_RECORD } from '../src/record/record.ts'
import { KEY_BYTES, VECTOR_ENTRIES } from '../src/settings/limits.ts'
import {
  decodeContext,
  decodeMessage,
  decodeRecord,
  encodeContext,
  encodeMessage,
  encodeRecord
} from '../src/wire/codec.ts'
import { histories, snapshots } from './arbitraries.ts'
import { MESSAGES } from './messages.ts'
import { record, vector } from './words.ts'

describe('records as bytes', () => {
  it('a record is decoded as it was encoded', async () => {
    await fc.assert(
      fc.property(histories, (history) => {
        const last = snapshots(history).at(-1)?.record ?? EMPTY_RECORD
        assert.deepEqual(decodeRecord(encodeRecord(last)), last)
      }),
      { seed: 41, numRuns: 200 }
    )
  })
})

describe('messages as bytes', () => {
  for (const [what, message] of MESSAGES) {
    it(what, () => assert.deepEqual(decodeMessage(encodeMessage(message)), message))
  }

  it('the longest key can be sent', () => {
    const message = { type: 'read', id: 1, key: '€'.repeat(KEY_BYTES / 3) } as const
    assert.deepEqual(decodeMessage(encodeMessage(message)), message)
  })

  it('fields that are undefined are not sent', () => {
    const message = { type: 'write', id: 1, key: 'k', record: record('{} '), hint: undefined }
    const { hint: _, ...expected } = message
    assert.deepEqual(decodeMessage(encodeMessage(message as never)), expected)
  })
})

describe('contexts as text', () => {
  it('are decoded as they were encoded, and can be used in a header and a shell', async () => {
    const letter = fc.constantFrom(...'abcdef')
    const vectors = fc.dictionary(letter, fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }), {
      noNullPrototype: true
    })
    await fc.assert(
      fc.property(vectors, (counters) => {
        const words = Object.entries(counters).map(([name, counter]) => `${name}${counter}`)
        const token = encodeContext('k', vector(words.join(' ')))
        assert.match(token, /^[A-Za-z0-9_.-]+$/)
        assert.deepEqual(decodeContext('k', token), vector(words.join(' ')))
      }),
      { seed: 42, numRuns: 200 }
    )
  })

  it('can have the largest vector', () => {
    const entries = Array.from({ length: VECTOR_ENTRIES }, (_, at) => [
      at.toString(16).padStart(16, '0'),
      Number.MAX_SAFE_INTEGER
    ])
    const largest = Object.fromEntries(entries)
    assert.deepEqual(decodeContext('k', encodeContext('k', largest)), largest)
  })

  it('are refused for another key', () => {
    const token = encodeContext('k', vector('a7 b3'))
    assert.throws(() => decodeContext('l', token), { code: 'CONTEXT_INVALID' })
  })

  it('are refused if one character is wrong, missing or added', () => {
    const token = encodeContext('k', vector('a7 b3'))
    for (let at = 0; at < token.length; at++) {
      const other = token.charAt(at) === 'A' ? 'B' : 'A'
      for (const wrong of [
        token.slice(0, at) + other + token.slice(at + 1),
        token.slice(0, at) + token.slice(at + 1),
        `${token.slice(0, at)}${other}${token.slice(at)}`
      ])
        assert.throws(() => decodeContext('k', wrong), { code: 'CONTEXT_INVALID' }, wrong)
    }
  })

  for (const token of ['', '.', '..', 'a', 'a.b', 'a.b.c', 'x'.repeat(100_000)]) {
    it(`${JSON.stringify(token.slice(0, 10))} is none`, () =>
      assert.throws(() => decodeContext('k', token), { code: 'CONTEXT_INVALID' }))
  }
})
