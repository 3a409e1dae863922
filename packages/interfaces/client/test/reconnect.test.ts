// How soon a client tries again to connect to a node that is down. Time is mocked.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Connection } from '../src/connection.ts'

test('a request that waits tries to connect every second, however long the node has been down', async (t) => {
  let nowMs = 0
  const attempts: number[] = []
  const sockets: { onclose?: () => void; close(): void }[] = []
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { WebSocket } = globalThis
  t.after(() => Object.assign(globalThis, { WebSocket }))
  class Refused {
    constructor() {
      attempts.push(nowMs)
      sockets.push(this)
    }
    close(): void {}
  }
  Object.assign(globalThis, { WebSocket: Refused })
  const connection = new Connection(['http://127.0.0.1:1'])
  const terms = { isRepeatable: true, timeoutMs: 120_000, signal: undefined }
  const asked = connection.ask({ method: 'GET', path: '/v1/objects/k' }, terms)
  while (nowMs < 60_000) {
    for (const socket of sockets.splice(0)) socket.onclose?.()
    nowMs += 50
    t.mock.timers.tick(50)
  }
  connection.close()
  await assert.rejects(asked)
  const pauses = [...attempts.slice(1), nowMs].map((at, index) => at - (attempts[index] as number))
  assert.ok(Math.max(...pauses) <= 1_000, `the longest pause is ${Math.max(...pauses)} ms`)
})
