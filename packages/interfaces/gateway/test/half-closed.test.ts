// A read is dropped if its client has left, and answered if the client has closed only its sending side.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import test from 'node:test'
import { connect } from 'node:tls'
import { certify, NO_OPENSSL as skip } from '../../../../test/support/certificate.ts'
import { until } from '../../../../test/support/wait.ts'
import { connected, opened, type Served, served } from './served.ts'

const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`
const GET = get('/v1/objects/k')

/** Waits until the gateway has closed all other connections. */
function allClosed({ ask }: Served): Promise<boolean> {
  return until(async () => /^halley_http_connections 1$/m.test((await ask('GET', '/metrics')).text))
}

for (const [adapter, earlier] of [
  ['fastify', 0],
  ['the fast path', 1]
] as const) {
  const client = async (url: string) => {
    const connection = await connected(url)
    connection.socket.write(GET.repeat(earlier))
    await until(() => earlier === 0 || connection.got.text.endsWith('}'))
    connection.got.text = ''
    return connection
  }

  for (const leave of ['destroy', 'resetAndDestroy'] as const)
    test(`${adapter} drops a get whose client has left by ${leave}`, async (t) => {
      const serving = await served(t)
      const { socket } = await client(serving.gateway.url)
      socket.write(GET)
      socket[leave]()
      await allClosed(serving)
      assert.equal(serving.node.asked.length, earlier)
      assert.deepEqual(serving.notices, [])
    })

  test(`${adapter} answers the gets of a client that has closed only its sending side`, async (t) => {
    const { gateway } = await served(t)
    const { socket, closed } = await client(gateway.url)
    socket.end(GET + GET)
    assert.match(await closed, /^HTTP\/1.1 200 .*\}HTTP\/1.1 200 .*\}$/s)
  })
}

test('a half-closed client is answered over TLS', { skip }, async (t) => {
  const { cert, key } = certify(t)
  const { gateway } = await served(t, {}, { tls: { cert, key } })
  const socket = connect(Number(new URL(gateway.url).port), '127.0.0.1', { ca: readFileSync(cert) })
  await once(socket, 'secureConnect')
  assert.match(await text(socket.end(GET)), /^HTTP\/1.1 200 .*\}$/s)
})

test('a half-closed health check gets its answer in one piece', async (t) => {
  const { gateway } = await served(t)
  const { socket } = await connected(gateway.url)
  const [first] = await once(socket.end(get('/healthz')), 'data')
  assert.match(String(first), /^HTTP\/1.1 200 /)
})

test('a half-closed connection ends although its answer never comes, and so does a later one', async (t) => {
  const { gateway, node } = await served(t)
  node.getting = () => new Promise(() => {})
  const early = await connected(gateway.url)
  early.socket.end(GET)
  assert.equal(await early.closed, 'HT')
  const late = await connected(gateway.url)
  late.socket.write(GET)
  await until(() => node.asked.length === 2)
  late.socket.end()
  assert.equal(await late.closed, '')
})

test('a get on a WebSocket is dropped if its client has left', async (t) => {
  const serving = await served(t)
  const { socket, send } = await opened(serving.gateway.url)
  send({ id: 1, path: '/v1/objects/k' })
  socket.terminate()
  await allClosed(serving)
  assert.deepEqual(serving.node.asked, [])
})
