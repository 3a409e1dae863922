// `halley watch` against a gateway over a fake node.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Readable } from 'node:stream'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import type { Change } from 'halley'
import { ABSENT, conflictOf, FakeNode, GOT } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured, running } from './captured.ts'
import { badGateway, startProxy } from './proxy.ts'

const STREAM = { 'content-type': 'text/event-stream' }

/** Shows these states, and then nothing until the client goes. */
function showing(...states: readonly Change[]): FakeNode['watching'] {
  return async function* (signal) {
    yield* states
    if (signal?.aborted === false) await once(signal, 'abort')
  }
}

test('watch prints each state, and continues where it was when the node is back', async (t) => {
  const node = new FakeNode()
  node.watching = showing(ABSENT, GOT)
  const first = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => first.stop())
  const program = running(t, ['watch', 'k', '--node', first.url])
  assert.match(await program.says('no object'), /^\d{4}-\S+Z there is no object$/)
  assert.match(await program.says('hello'), /Z "hello"$/)
  await first.stop()
  await program.complains('is lost; trying again')
  // The state that the command has, and another one.
  node.watching = showing(GOT, { ...GOT, context: 'ctx.9', value: 'again' })
  const second = await startGateway(node, {
    host: '127.0.0.1',
    port: Number(new URL(first.url).port)
  })
  t.after(() => second.stop())
  await program.says('again')
  assert.equal(program.lines.length, 3)
  program.child.kill('SIGINT')
  await program.ended
})

test('watch prints a conflict with all its siblings, and continues', async (t) => {
  const node = new FakeNode()
  const siblings = [1, 2].map((value) => ({ value, version: `a:${value}` }))
  node.watching = showing(conflictOf(siblings), { ...GOT, context: 'ctx.9', siblings })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const program = running(t, ['watch', 'k', '--node', gateway.url])
  assert.match(await program.says('conflict'), /Z conflict: 1, 2 \("halley inspect"/)
  assert.match(await program.says('hello'), /Z "hello"$/)
})

test('watch fails if the node does not answer, or refuses', async (t) => {
  const { code, err } = await captured('watch', 'k', '--node', 'http://127.0.0.1:1')
  assert.equal(code, 1)
  assert.match(err, /NODE_UNREACHABLE/)
  const node = new FakeNode()
  node.watching = () => {
    throw Object.assign(new Error('no'), { code: 'KEY_INVALID' })
  }
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, onFault: () => {} })
  t.after(() => gateway.stop())
  assert.match((await captured('watch', 'k', '--node', gateway.url)).err, /INTERNAL/)
})

test('watch outlasts the errors of a proxy, and prints line separators as they are', async (t) => {
  const node = new FakeNode()
  const value = 'one\u2028two\rthree\n\n'
  node.watching = showing({ ...GOT, value })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const proxy = await startProxy(t, gateway.url)
  const cutOff = Buffer.from('id: 1\ndata: "é').subarray(0, -1)
  const faults = [
    badGateway,
    (response: ServerResponse) => response.writeHead(200, STREAM).end(cutOff)
  ]
  proxy.handle = (_path, response, pass) => (faults.shift() ?? pass)(response)
  const program = running(t, ['watch', 'k', '--json', '--node', proxy.url])
  const printed = once(program.child.stdout as Readable, 'data')
  await program.complains('a proxy says 502')
  assert.equal(JSON.parse(await printed.then(String)).value, value)
})

test('watch moves on to the next node when the heartbeats stop', async (t) => {
  const node = new FakeNode()
  node.watching = showing(GOT)
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const hanging = await startProxy(t, gateway.url)
  hanging.handle = (_path, response) =>
    response.writeHead(200, { ...STREAM, 'halley-heartbeat': 20 }).write(':\n\n')
  const program = running(t, ['watch', 'k', '--node', hanging.url, '--node', gateway.url])
  // The command waits for three heartbeats of 20 ms.
  await program.complains('no answer within 0.06 s')
  await program.says('hello')
})
