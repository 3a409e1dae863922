// Tests the UDP ports of the applications, on a machine with several addresses.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { test } from 'node:test'
import { LIMIT_MS } from '../../../../test/support/wait.ts'
import { serveUdp } from '../src/common/udp.ts'

const skip = process.platform === 'darwin' && 'this machine has only 127.0.0.1'

test('a server with two addresses answers from the one that was asked', { skip }, async (t) => {
  const { mock } = t.mock.method(os, 'networkInterfaces', () => ({
    lo: [{ address: '127.0.0.2' }]
  }))
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  const server = await serveUdp(
    { address: '0.0.0.0', port: 0 },
    (packet, { address, port }): void => server.send(packet, { ip: address, port }),
    t.signal
  )
  await using client = createSocket('udp4').bind(0, '127.0.0.1')
  client.send('x', server.local.port, '127.0.0.2')
  const [, from] = await once(client, 'message', { signal: AbortSignal.timeout(LIMIT_MS) })
  assert.equal(from.address, '127.0.0.2')
})
