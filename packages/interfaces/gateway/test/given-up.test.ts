import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import test from 'node:test'
import { JSON_BODY, served } from './served.ts'

/** A client that sends a put and hangs up without waiting for the answer. */
const CLIENT = `
  const socket = require('node:net').connect(process.argv[1], '127.0.0.1', () => {
    const body = '{"value": "given up"}'
    const head = 'PUT /v1/objects/k HTTP/1.1\\r\\nHost: 127.0.0.1\\r\\nContent-Type: application/json\\r\\nContent-Length: '
    socket.write(head + body.length + '\\r\\n\\r\\n' + body, () => socket.destroy())
  })`

test('a write whose client went while the node was paused is not carried out', async (t) => {
  const { node, ask, gateway } = await served(t)
  // This process, and the gateway with it, is paused until the client has ended.
  assert.equal(spawnSync(process.execPath, ['-e', CLIENT, new URL(gateway.url).port]).status, 0)
  const { status } = await ask('PUT', '/v1/objects/k', { headers: JSON_BODY, body: '{"value": "wanted"}' })
  assert.equal(status, 200)
  assert.equal(node.asked.length, 1)
  assert.match(JSON.stringify(node.asked), /wanted/)
})
