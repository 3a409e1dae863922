// Unknown options of startGateway, and values that would lift a protection.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { served } from './served.ts'

test('a mistake that would leave the gateway open is refused', async (t) => {
  for (const name of ['token', 'tokensFile', 'TLS', 'tlsCert', 'httpAdmin'])
    await assert.rejects(served(t, {}, { [name]: 'file' }), { code: 'OPTION_UNKNOWN' })
  await assert.rejects(served(t, {}, { connections: Number.NaN }), { code: 'LISTEN_FAILED' })
  await assert.rejects(served(t, {}, { host: '', port: -1 }), { message: /host is empty/ })
  await assert.rejects(served(t, {}, { tokens: '' }), { code: 'TOKENS_INVALID' })
})

test('any other unknown option is a notice with the nearest name', async (t) => {
  const { notices } = await served(t, {}, { origin: ['https://app.example'] } as never)
  assert.match(notices.join(), /no option "origin".* "origins"/)
})
