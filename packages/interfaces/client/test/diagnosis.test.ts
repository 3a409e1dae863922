// The error of a node that cannot be reached names the cause.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { eventually } from '../../../../test/support/wait.ts'
import { createClient } from '../src/index.ts'

test('an untrusted certificate does not look like a node that is down', {
  skip: NO_OPENSSL
}, async (t) => {
  const { cert, key } = certify(t)
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }).listen(
    0,
    '127.0.0.1'
  )
  t.after(() => server.close())
  await once(server, 'listening')
  const nodes = [`https://127.0.0.1:${(server.address() as AddressInfo).port}`]
  const failsWith = async (cause: string, message: RegExp) => {
    const client = createClient({ nodes, timeoutMs: 500 })
    t.after(() => client.close())
    // The cause is found in the background, which may take longer than these short requests.
    for (const space of [client, client.ordered])
      await eventually(async () => {
        const error = await space.set('colour', 'blue').catch((thrown) => thrown)
        assert.deepEqual([error.code, error.cause?.code], ['NODE_UNREACHABLE', cause])
        assert.match(error.message, message)
      })
    // A program that makes one call has no second chance.
    await eventually(async () => {
      const fresh = createClient({ nodes, timeoutMs: 2_000 })
      t.after(() => fresh.close())
      await assert.rejects(fresh.object<{ add(): void }>('counter', 'a').add(), { message })
    })
  }
  await failsWith('DEPTH_ZERO_SELF_SIGNED_CERT', /certificate.*NODE_EXTRA_CA_CERTS/)
  server.close()
  await failsWith('ECONNREFUSED', /ECONNREFUSED/)
})
