// Nodes that listen and dial by WebSocket. packages/tools/cli/test/websocket.test.ts has a proxy
// that ends TLS.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { after, describe, it, type TestContext } from 'node:test'
import { webSockets } from '@libp2p/websockets'
import { WebSocket, WebSocketServer } from 'ws'
import { until } from '../../../../test/support/wait.ts'
import { webSocketOf } from '../src/addresses.ts'
import type { Network } from '../src/port.ts'
import { conformance } from './conformance.ts'
import { bytes, Recorder } from './recorder.ts'
import { libp2pWorld, startNode, stopAll, type Tuning } from './world.ts'

after(stopAll)

const TCP = '/ip4/127.0.0.1/tcp/0'
const WS = `${TCP}/ws`

/** On a busy machine a dial may take long. */
const PATIENT: Tuning = { listen: [WS], dialTimeoutMs: 60_000, handshakeTimeoutMs: 60_000 }

const portOf = (node: Network): number => webSocketOf(node.addresses()[0]!)!.port

/** Starts a node that joins the other, and waits for a frame of it there. */
async function greet(other: Network, at: Recorder, options: Tuning = {}): Promise<void> {
  const node = await startNode(new Recorder(), {
    ...PATIENT,
    bootstrap: other.addresses(),
    ...options
  })
  await at.until('the node', () => at.connected.has(node.self))
  node.send(other.self, bytes('hello'))
  await at.until('its frame', () => at.frames.some(({ from }) => from === node.self))
}

conformance('WebSocket', () => libp2pWorld({ listen: [WS] }))

describe('a node with only a WebSocket address', () => {
  it('is dialled by name', async () => {
    const at = new Recorder()
    const node = await startNode(at, PATIENT)
    await greet(node, at, { bootstrap: [`/dns4/localhost/tcp/${portOf(node)}/ws`] })
  })

  it('is dialled back by WebSocket, and so takes no relay', async () => {
    const first = await startNode(new Recorder(), PATIENT)
    const second = await startNode(new Recorder(), { ...PATIENT, bootstrap: first.addresses() })
    const { at, relays } = await until(() => second.reach?.().reachable === 'yes' && second.reach())
    assert.deepEqual([at, relays], [`/ip4/127.0.0.1/tcp/${portOf(second)}/ws`, []])
  })

  it('relays for nodes that have dialled it by name', async () => {
    const relay = await startNode(new Recorder(), PATIENT)
    const bootstrap = [`/dns4/localhost/tcp/${portOf(relay)}/ws`]
    const at = new Recorder()
    const hidden = await startNode(at, { ...PATIENT, listen: [], bootstrap })
    await until(() => hidden.addresses().length > 0, 'its relay')
    await greet(hidden, at, { listen: [] })
    assert.ok((relay.reach?.().relaying.relayedBytes ?? 0) > 0)
  })

  it('talks to the transport of js-libp2p, in both directions', async () => {
    const [atOwn, atOther] = [new Recorder(), new Recorder()]
    const transports = [webSockets()]
    await greet(await startNode(atOwn, PATIENT), atOwn, { transports })
    const other = await startNode(atOther, { ...PATIENT, transports })
    assert.equal(other.addresses().length, 1)
    await greet(other, atOther)
  })
})

it('a node gets the ports of its last run again, whatever the order of its transports', async () => {
  let lastPorts: readonly number[] = []
  const events = Object.assign(new Recorder(), {
    onListening: (ports: readonly number[]) => {
      lastPorts = ports
    }
  })
  const listen = [WS, TCP, WS]
  const first = await startNode(events, { listen })
  const hosts = (node: Network) => node.addresses().map((address) => address.split('/p2p/')[0])
  const before = hosts(first)
  assert.deepEqual(
    before.toSorted(),
    listen.map((one, at) => one.replace('/0', `/${lastPorts[at]}`)).sort()
  )
  await first.stop()
  assert.deepEqual(hosts(await startNode(new Recorder(), { listen, lastPorts })), before)
})

describe('a peer that misbehaves', () => {
  /** Resolves when the node has closed the connection, in order or not. */
  const closed = (socket: Socket | WebSocket): Promise<void> =>
    new Promise((resolve) => socket.on('error', () => {}).on('close', () => resolve()))

  async function openWebSocket(node: Network): Promise<[WebSocket, Socket]> {
    const webSocket = new WebSocket(`ws://127.0.0.1:${portOf(node)}`)
    const [[{ socket }]] = await Promise.all([once(webSocket, 'upgrade'), once(webSocket, 'open')])
    return [webSocket, socket]
  }

  it('is dropped if it never speaks, before its request, within it or after it', async () => {
    const node = await startNode(new Recorder(), { listen: [WS], handshakeTimeoutMs: 1_000 })
    const [silent, slow] = [connect(portOf(node), '127.0.0.1'), connect(portOf(node), '127.0.0.1')]
    slow.write('GET / HTTP/1.1\r\n')
    const upgraded = new WebSocket(`ws://127.0.0.1:${portOf(node)}`)
    await Promise.all([silent, slow, upgraded].map(closed))
  })

  it('keeps no node out that has the same address, as behind a proxy, and delays no stop', async () => {
    const at = new Recorder()
    const node = await startNode(at, { ...PATIENT, maxHalfOpen: 8 })
    const ends: Promise<void>[] = []
    for (let count = 0; count < 20; count++) {
      const [webSocket] = await openWebSocket(node)
      ends.push(closed(webSocket), closed(connect(portOf(node), '127.0.0.1')))
    }
    await Promise.all(ends.slice(0, 10))
    await greet(node, at)
    await node.stop()
    await Promise.all(ends)
  })

  it('is dropped for an invalid frame, or one that is too large', async () => {
    const at = new Recorder()
    const node = await startNode(at, PATIENT)
    // The header of a binary frame of 1 MiB. The limit is 256 KiB.
    const tooLarge = Uint8Array.of(0x82, 0xff, 0, 0, 0, 0, 0, 0x10, 0, 0)
    for (const frame of [Uint8Array.of(0xff, 0), tooLarge]) {
      const [webSocket, socket] = await openWebSocket(node)
      socket.write(frame)
      await closed(webSocket)
    }
    await greet(node, at)
  })

  it('is told if it asks for a page, as through a proxy that drops "Upgrade"', async () => {
    const response = await fetch(
      `http://127.0.0.1:${portOf(await startNode(new Recorder(), PATIENT))}`
    )
    assert.equal(response.status, 426)
    assert.match(await response.text(), /forward "Upgrade"/)
  })
})

describe('a bootstrap address at which no node answers', () => {
  /** Resolves to what a node reports about a web server, once it has left no socket open there. */
  async function reasonFor(
    t: TestContext,
    server: ReturnType<typeof createServer>
  ): Promise<string> {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close())
    const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}/ws`
    const report = Promise.withResolvers<string[]>()
    const events = Object.assign(new Recorder(), {
      onBootstrapFailed: (...said: string[]) => report.resolve(said)
    })
    const node = await startNode(events, {
      bootstrap: [address],
      joinTimeoutMs: 0,
      dialTimeoutMs: 1_000
    })
    const [named, reason = ''] = await report.promise
    assert.equal(named, address)
    await node.stop()
    await once(server.close(), 'close')
    return reason
  }

  it('is named if the server never answers the request', async (t) => {
    const server = createServer().on('upgrade', (_, socket) =>
      socket.resume().on('end', () => socket.destroy())
    )
    assert.match(await reasonFor(t, server), /^no answer within 1 s$/)
  })

  it('is named if the WebSocket never speaks', async (t) => {
    const server = createServer()
    new WebSocketServer({ server })
    assert.match(await reasonFor(t, server), /^no answer within 1 s$/)
  })
})
