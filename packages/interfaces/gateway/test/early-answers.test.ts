// Refusals that are sent while the client still sends: they reach the client, and no client holds
// the node for long.
import assert from 'node:assert/strict'
import { type IncomingMessage, request } from 'node:http'
import { Socket } from 'node:net'
import { Readable } from 'node:stream'
import test from 'node:test'
import { drained } from '../src/connections/early-answers.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { JSON_BODY, served } from './served.ts'

const LARGE = Buffer.from(JSON.stringify({ value: 'x'.repeat(7_000_000) }))

test('fetch receives the answer to a request that is refused before its body was read', async (t) => {
  const { gateway, faults } = await served(t)
  const refused = [
    ['/v1/objects/k', JSON_BODY, 413],
    ['/v1/objects/k', { 'content-type': 'text/plain' }, 415],
    ['/v1/objects/k', { ...JSON_BODY, origin: 'http://elsewhere.example' }, 403],
    ['/v1/objects/%zz', JSON_BODY, 400]
  ] as const
  for (const [path, headers, status] of refused) {
    for (const body of [() => LARGE, () => new Blob([LARGE]).stream()]) {
      const sent = { method: 'PUT', headers, body: body(), duplex: 'half' } as const
      const reply = await fetch(`${gateway.url}${path}`, sent)
      assert.equal(reply.status, status, path)
      assert.match(await reply.text(), /"code":"[A-Z_]+"/)
    }
  }
  assert.deepEqual(faults, [])
})

test('a connection stays open after a request without a body, however soon the answer comes', async (t) => {
  const { gateway } = await served(t)
  for (const path of ['/healthz', '/v1/objects/%zz'])
    assert.equal((await fetch(gateway.url + path)).headers.get('connection'), 'keep-alive', path)
})

test('the answer to bytes that are not HTTP reaches the client', async (t) => {
  const { raw } = await served(t)
  for (let times = 0; times < 3; times++) {
    assert.match(await raw(`GET / HTTP/1.1\r\nX: ${'x'.repeat(6_000_000)}`), /^HTTP\/1\.1 431 /)
    assert.match(await raw(`garbage\r\n\r\n${'x'.repeat(6_000_000)}`), /^HTTP\/1\.1 400 /)
  }
})

test('a client that sends Expect: 100-continue is refused or told to continue before it sends the body', async (t) => {
  const { gateway, node } = await served(t)
  const ask = (body: Buffer) =>
    new Promise<{ status: number | undefined; goneOn: boolean }>((resolve, reject) => {
      let goneOn = false
      const headers = { ...JSON_BODY, expect: '100-continue', 'content-length': body.length }
      const answered = (reply: IncomingMessage) => {
        reply.resume()
        resolve({ status: reply.statusCode, goneOn })
        asking.destroy()
      }
      const asking = request(`${gateway.url}/v1/objects/k`, { method: 'PUT', headers }, answered)
      asking.on('error', reject)
      asking.on('continue', () => {
        goneOn = true
        asking.end(body)
      })
      asking.flushHeaders()
    })
  assert.deepEqual(await ask(Buffer.from('{"value":1}')), { status: 200, goneOn: true })
  assert.deepEqual(await ask(LARGE), { status: 413, goneOn: false })
  assert.equal(node.asked.length, 1)
})

test('an endless request is cut off after a limit of bytes or time', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const part = Buffer.alloc(1024 * 1024)
  let parts = 0
  const endless = new Readable({
    read() {
      parts++
      this.push(part)
    }
  })
  await drained(endless, new Socket())
  endless.destroy()
  assert(parts * part.length < 2 * GATEWAY_LIMITS.drainBytes)

  const silent = new Readable({ read() {} })
  let over = false
  const waiting = drained(silent, new Socket()).then(() => {
    over = true
  })
  t.mock.timers.tick(GATEWAY_LIMITS.drainMs - 1)
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(over, false)
  t.mock.timers.tick(1)
  await waiting
})
