// An import reads its input no faster than it can store it.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'node:test'
import type { Terminal } from '@halley/cli-kit'
import { storeObjects } from '../src/import/store-objects.ts'

test('few large objects are in flight at a time', async (t) => {
  let stored = 0
  const server = createServer((request, response) =>
    request.resume().on('end', () => {
      stored++
      response.end('{"versions": ["a:1"]}')
    })
  ).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const value = 'x'.repeat(1_000_000)
  let ahead = 0
  async function* objects() {
    for (let at = 0; at < 40; at++) {
      ahead = Math.max(ahead, at - stored)
      yield { key: `k${at}`, object: { key: `k${at}`, value } }
    }
  }
  const node = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const out = t.mock.fn()
  await storeObjects(objects(), { node, keys: [] }, { out } as unknown as Terminal)
  assert.deepEqual([out.mock.calls[0]?.arguments, ahead], [['imported 40 objects'], 16])
})
