// Text of clients and peers cannot begin a line of its own in a node's log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LOG_FORMATS, logLine } from '../src/node/log-line.ts'

const message = 'request a\nb\rc\u0085d\u2028e\u2029f'
const EVENT = { at: 0, level: 'warn', event: 'request', message } as const

test('an event is one line, whatever a reader takes for a line end', () => {
  for (const form of LOG_FORMATS)
    assert.doesNotMatch(logLine(EVENT, form), /[\n\r\u0085\u2028\u2029]/, form)
})

test('a line of JSON has the text unchanged', () => {
  assert.equal(JSON.parse(logLine(EVENT, 'json')).message, message)
})
