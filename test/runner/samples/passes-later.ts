import assert from 'node:assert/strict'
import { appendFileSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

test('would pass at a second try', () => {
  const tries = process.env.TRIES as string
  appendFileSync(tries, 'x')
  assert.ok(readFileSync(tries).length > 1, 'the first try')
})
