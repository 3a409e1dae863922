// An ordered request that its group has not answered in time may still take effect.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Asked, Client } from '@halley/local-client'
import { orderedKey } from '@halley/model'

test('a late ordered write has an unknown outcome, unless its id allows a retry', async () => {
  const failure = { code: 'TIMEOUT', message: 'late', details: { group: 3 } }
  const node: Asked = { request: async () => ({ ok: false, failure }), now: () => 0 }
  const client = new Client(
    node,
    'self',
    { n: 1, r: 1, w: 1 },
    { add: () => {} },
    undefined,
    orderedKey
  )
  await assert.rejects(client.set('k', 1), {
    code: 'TIMEOUT',
    details: { group: 3, outcome: 'unknown' }
  })
  await assert.rejects(client.set('k', 1, { idempotencyKey: 'id' }), { details: { group: 3 } })
})
