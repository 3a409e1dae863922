import assert from 'node:assert/strict'
import { createServer } from 'node:net'
import { test } from 'node:test'

test('fails before it closes its server', () => {
  createServer().listen(0, '127.0.0.1')
  assert.fail('the fault itself')
})
