// Unknown options of startGateway, and values that would lift a protection.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { served } from './served.ts'

test('a mistake that leaves the gateway open is a notice with the danger', async (t) => {
  const { notices } = await served(t, {}, {
    token: 'file',
    TLS: 'file',
    httpAdmin: 'file',
    connections: 2e6
  } as never)
  assert.match(
    notices.join(),
    /"token", so every client.*"TLS", so it serves plain.*"httpAdmin", so the main.*connections/
  )
  await assert.rejects(served(t, {}, { tokens: '' }), { code: 'TOKENS_INVALID' })
})

test('any other unknown option is a notice with the nearest name', async (t) => {
  const { notices } = await served(t, {}, { origin: ['https://app.example'] } as never)
  assert.match(notices.join(), /no option "origin".* "origins"/)
})
