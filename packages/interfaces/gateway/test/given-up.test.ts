// The gateway drops a write whose client has disconnected while the node's process was paused.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import test from 'node:test'
import { connected, served } from './served.ts'

function putOf(value: string): string {
  const body = JSON.stringify({ value })
  const head = 'PUT /v1/objects/k HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json'
  return `${head}\r\nContent-Length: ${body.length}\r\n\r\n${body}`
}

/** A client that sends a put and hangs up without waiting for the answer. */
const CLIENT = `
  const socket = require('node:net').connect(process.argv[1], '127.0.0.1', () => {
    socket.write(${JSON.stringify(putOf('given up'))}, () => socket.destroy())
  })`

test('a write whose client went while the node was paused is not carried out', async (t) => {
  const { node, gateway } = await served(t)
  // This process, and the gateway with it, is paused until the client has ended.
  assert.equal(spawnSync(process.execPath, ['-e', CLIENT, new URL(gateway.url).port]).status, 0)
  // This client only closes its sending side. Once it has its answer, the first one is settled too.
  const { socket, closed } = await connected(gateway.url)
  socket.end(putOf('wanted'))
  assert.match(await closed, /^HTTP\/1.1 200 /)
  assert.equal(node.asked.length, 1)
  assert.match(JSON.stringify(node.asked), /wanted/)
})
