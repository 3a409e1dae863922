// Every legal key and text comes back unchanged from each form in which it is stored or sent.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { Message } from '../src/peers/message.ts'
import { keyBytes, keyFromBytes, parseKey } from '../src/record/key.ts'
import { indexKey, indexValue, readIndexEntry } from '../src/stored/index-entry.ts'
import { packLocal, unpackTicks } from '../src/stored/local-state.ts'
import { readTimerEntry, timerEntryKey } from '../src/stored/timer-entry.ts'
import { parseJson, toJson } from '../src/values/json.ts'
import { decodeValue, encodeValue } from '../src/values/value.ts'
import { decodeMessage, encodeMessage } from '../src/wire/codec.ts'
import { ODD_KEYS, oddKeys, oddTexts } from './odd-texts.ts'
import { life } from './words.ts'

const EVERY_KEY = { seed: 32, numRuns: 500, examples: ODD_KEYS.map((key): [string] => [key]) }

test('a key survives the records, the index and the timers of the disk', async () => {
  const mark = indexValue({ n: 3, digest: { high: 1, low: 2 }, epoch: 0, goneAt: 0, held: [] })
  await fc.assert(
    fc.property(oddKeys, (key) => {
      assert.equal(keyFromBytes(keyBytes(parseKey(key))), key)
      assert.equal(readIndexEntry(indexKey(3, key), mark)?.key, key)
      assert.deepEqual(readTimerEntry(timerEntryKey({ due: 7, key })), { due: 7, key })
    }),
    EVERY_KEY
  )
})

test('a key survives the wire', async () => {
  await fc.assert(
    fc.property(oddKeys, (key) => {
      const messages: Message[] = [
        { type: 'list', id: 1, n: 3, regions: [1], after: key },
        { type: 'listing', id: 1, keys: [key], digests: new Uint8Array(8), more: true }
      ]
      for (const message of messages)
        assert.deepEqual(decodeMessage(encodeMessage(message)), message)
    }),
    EVERY_KEY
  )
})

test('a text survives as a value, as the name of a property, and as the name of a timer', async () => {
  await fc.assert(
    fc.property(oddTexts, (text) => {
      for (const value of [text, { [text]: [text.repeat(40)] }]) {
        assert.deepEqual(decodeValue(encodeValue(value)), value)
        assert.deepEqual(parseJson(JSON.stringify(toJson(value)), 'it'), value)
      }
      const ticks = new Map([[text, 7]])
      assert.deepEqual(unpackTicks([life('1')], packLocal(life('1'), null, ticks)), ticks)
    }),
    { seed: 32, numRuns: 500 }
  )
})
