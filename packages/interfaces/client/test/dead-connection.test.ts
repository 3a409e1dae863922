// Tests that the client replaces a connection that has fallen silent, as when a router forgets it.
//
//   client → router → proxy → node
//
// The proxy speaks HTTP/2, and takes WebSockets over it (RFC 8441), as HAProxy does. So a new
// WebSocket could end up on the same dead TCP connection, which the client must avoid.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { createSecureServer, type Http2ServerRequest } from 'node:http2'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setDefaultCACertificates } from 'node:tls'
import { WebSocket as OtherWebSocket, WebSocketServer } from 'ws'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { eventually, LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { Connection } from '../src/connection.ts'
import { TIMEOUTS } from '../src/link.ts'

const GET = { method: 'GET', path: '/v1/objects/k' } as const
const TERMS = { isRepeatable: true, timeoutMs: LIMIT_MS / 2, signal: undefined }
const WITH_TLS = { skip: NO_OPENSSL }

async function listen(t: TestContext, server: Server): Promise<number> {
  t.after(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** A node that answers each request with the subprotocols that its client has offered. */
function createNode(): WebSocketServer {
  return new WebSocketServer({ host: '127.0.0.1', port: 0 }).on(
    'connection',
    (socket, { headers }) =>
      socket.on('message', (data) => {
        const body = { offered: headers['sec-websocket-protocol']?.split(/, ?/) }
        socket.send(JSON.stringify({ id: JSON.parse(String(data)).id, status: 200, body }))
      })
  )
}

/** The node, the proxy and the router. A WebSocket gets to the node only while `isUp`. */
async function startSite(t: TestContext) {
  const node = createNode()
  t.after(() => node.close())
  await once(node, 'listening')
  const files = certify(t)
  const [cert, key] = [readFileSync(files.cert), readFileSync(files.key)]
  setDefaultCACertificates([cert])
  const settings = { enableConnectProtocol: true }
  const proxy = createSecureServer({ cert, key, allowHTTP1: true, settings }, (_, response) =>
    response.writeHead(502).end()
  )
  proxy.on('upgrade', (opening: IncomingMessage, socket: Socket, head: Buffer) => {
    if (site.isUp)
      node.handleUpgrade(opening, socket, head, (ws) => node.emit('connection', ws, opening))
    else socket.destroy()
  })
  proxy.on('connect', ({ headers, stream }: Http2ServerRequest) => {
    if (!site.isUp) return stream.respond({ ':status': 502 }, { endStream: true })
    const opening = {
      connection: 'upgrade',
      upgrade: 'websocket',
      'sec-websocket-key': `${'A'.repeat(22)}==`,
      'sec-websocket-version': '13',
      'sec-websocket-protocol': headers['sec-websocket-protocol']
    }
    request({ host: '127.0.0.1', port: (node.address() as AddressInfo).port, headers: opening })
      .end()
      .on('upgrade', (_, socket) => {
        stream.respond({ ':status': 200, 'sec-websocket-protocol': 'halley.pieces' })
        stream.pipe(socket).pipe(stream)
        stream.on('close', () => socket.destroy())
      })
  })
  const proxyPort = await listen(t, proxy)

  const lines: { near: Socket; far: Socket }[] = []
  const router = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: proxyPort, host: '127.0.0.1', noDelay: true })
    near.pipe(far).pipe(near)
    for (const socket of [near, far]) socket.on('error', () => socket.destroy())
    lines.push({ near, far })
  })
  t.after(() => {
    for (const { near, far } of lines) for (const socket of [near, far]) socket.destroy()
  })
  const url = `https://127.0.0.1:${await listen(t, router)}`
  const connection = new Connection([url], undefined, {
    ...TIMEOUTS,
    tick: 10,
    silent: 50,
    pong: 500
  })
  t.after(() => connection.close())
  const site = {
    url,
    connection,
    lines,
    isUp: true,
    /**
     * Discards all that is sent on the present connections, and returns the client's side of each.
     */
    cut(): Socket[] {
      for (const { near, far } of lines) for (const socket of [near, far]) socket.unpipe().resume()
      return lines.map(({ near }) => near)
    }
  }
  return site
}

test(
  'a silent connection is closed, and the next one is a new TCP connection',
  WITH_TLS,
  async (t) => {
    const { connection, cut, lines } = await startSite(t)
    await connection.ask(GET, TERMS)
    const dead = cut()
    const { body } = await connection.ask(GET, TERMS)
    assert.deepEqual(body.offered, ['halley.pieces', 'halley.types'])
    assert.ok(lines.length > dead.length)
    await until(() => dead.every(({ destroyed }) => destroyed))
  }
)

test('a client that is closed does not wait for a silent node forever', WITH_TLS, async (t) => {
  const { connection, cut } = await startSite(t)
  await connection.ask(GET, TERMS)
  const dead = cut()
  connection.close()
  await until(() => dead.every(({ destroyed }) => destroyed))
})

test(
  'the client uses no dead connection that the program has left in the pool',
  WITH_TLS,
  async (t) => {
    const site = await startSite(t)
    await (await fetch(site.url)).bytes()
    site.cut()
    site.isUp = false
    // Only the plain request of the diagnosis sees the status.
    const brief = { ...TERMS, timeoutMs: 300 }
    await eventually(() =>
      assert.rejects(site.connection.ask(GET, brief), { message: /HTTP status 502/ })
    )
    site.isUp = true
    assert.equal((await site.connection.ask(GET, TERMS)).status, 200)
  }
)

test(
  'a WebSocket that the program has installed gets the standard arguments',
  WITH_TLS,
  async (t) => {
    const { WebSocket } = globalThis
    t.after(() => Object.assign(globalThis, { WebSocket }))
    // Like that of jsdom, it takes no options in place of the subprotocols.
    class StandardWebSocket extends OtherWebSocket {
      constructor(url: string, protocols: string[]) {
        super(url, [...protocols])
      }
    }
    Object.assign(globalThis, { WebSocket: StandardWebSocket })
    const { connection } = await startSite(t)
    assert.deepEqual((await connection.ask(GET, TERMS)).body.offered, [
      'halley.pieces',
      'halley.types'
    ])
  }
)
