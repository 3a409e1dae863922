// Tests which addresses a node advertises when it listens at other ones, as behind a port mapping.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { after, test } from 'node:test'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { freePort } from '../../../../test/support/program.ts'
import type { TransportFactory } from '../src/libp2p/types.ts'
import { bytes, Recorder } from './recorder.ts'
import { startHost, startNode, stopAll } from './world.ts'

after(stopAll)

const LISTEN_HOST = '127.0.0.1'

/** A port mapping: what comes to its port continues to `target`, once that is known. */
class Mapping {
  readonly #server: Server
  target = 0

  constructor() {
    this.#server = createServer((socket) => {
      const onward = connect(this.target, LISTEN_HOST)
      for (const end of [socket, onward]) end.on('error', () => {})
      socket.pipe(onward).pipe(socket)
    })
  }

  async open(): Promise<string> {
    this.#server.listen(0, LISTEN_HOST)
    await once(this.#server, 'listening')
    return `/ip4/${LISTEN_HOST}/tcp/${(this.#server.address() as AddressInfo).port}`
  }

  close(): void {
    this.#server.close()
  }
}

test('others learn the announced addresses, and no other, whoever dialled whom', async (t) => {
  const mapping = new Mapping()
  t.after(() => mapping.close())
  const [outside, inside] = [await mapping.open(), await freePort()]
  mapping.target = inside
  const [atA, atB, atC] = [new Recorder(), new Recorder(), new Recorder()]
  const b = await startNode(atB)
  const listen = [`/ip4/${LISTEN_HOST}/tcp/${inside}`]
  // A dials B; C, which knows B alone, finds A through B and dials it.
  const a = await startNode(atA, { listen, announce: [outside], bootstrap: b.addresses() })
  const c = await startNode(atC, { bootstrap: b.addresses() })
  assert.deepEqual(a.addresses(), [`${outside}/p2p/${a.self}`])
  await atC.until('C reaches A', () => {
    c.send(a.self, bytes('here'))
    return atA.frames.some(({ from }) => from === c.self)
  })
  await atB.until('B knows where A is', () => addressesOf(b, a.self).length > 0)
  for (const node of [b, c])
    for (const address of addressesOf(node, a.self))
      assert.equal(address.replace(/\/p2p\/.*/, ''), outside)
  assert.ok(addressesOf(c, a.self).length > 0, 'C knows where A is')
})

test('a public address is advertised if `listen` names it, and not for a wildcard', async (t) => {
  const address = '/ip4/44.9.0.1/tcp/4001'
  // This transport reports the public address, but listens on loopback. No peer learns of it.
  const pretending: TransportFactory = (components) => {
    const transport = tcp()(components)
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const listener = createListener(options)
      const listen = listener.listen.bind(listener)
      listener.listen = () => listen(multiaddr(`/ip4/${LISTEN_HOST}/tcp/0`))
      listener.getAddrs = () => [multiaddr(address)]
      return listener
    }
    return transport
  }
  const named = await startHost(t, { transports: [pretending], listen: [address] })
  assert.deepEqual(named.getMultiaddrs().map(String), [`${address}/p2p/${named.peerId}`])
  const wildcard = await startHost(t, {
    transports: [pretending],
    listen: ['/ip4/0.0.0.0/tcp/4001']
  })
  assert.deepEqual(wildcard.getMultiaddrs(), [])
})

function addressesOf(node: Awaited<ReturnType<typeof startNode>>, peer: string): readonly string[] {
  return node.peers().find(({ id }) => id === peer)?.addresses ?? []
}
