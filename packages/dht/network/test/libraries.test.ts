// What Halley assumes of libp2p and its modules beyond their documentation, checked against the
// real libraries. Their versions are pinned (test/architecture/pins.test.ts). kad-dht.test.ts,
// encrypter.test.ts and muxer.test.ts check more.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import type { Connection, MultiaddrConnection, Stream } from '@libp2p/interface'
import { InvalidMultiaddrError } from '@libp2p/interface'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import { PING_PROTOCOL } from '@libp2p/ping'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { until } from '../../../../test/support/wait.ts'
import { watchStreams } from '../src/faults.ts'
import type { Host } from '../src/libp2p/host.ts'
import { askNearestBy, routingTableOf } from '../src/overlay/kad-dht.ts'
import { HALLEY_PROTOCOL, KAD_PROTOCOL, streamLimit } from '../src/protocol.ts'
import { bytes } from './recorder.ts'
import { addTo, startHost } from './world.ts'

const PROTOCOL = '/test/1.0.0'

/** Two connected hosts, and the faults that the first one finds. */
async function pair(
  t: TestContext
): Promise<{ host: Host; peer: Host; faults: string[]; inward: Connection }> {
  const [host, peer] = [await startHost(t), await startHost(t)]
  const faults: string[] = []
  watchStreams(host, ({ message }) => faults.push(message))
  const inward = await peer.dial(host.getMultiaddrs())
  await until(() => host.getConnections().length > 0, 'the connection')
  return { host, peer, faults, inward }
}

describe('libp2p', () => {
  it('leaves no timer that keeps the process alive after a stop', async (t) => {
    const host = await startHost(t)
    const { mock } = t.mock.method(globalThis, 'setTimeout')
    const cleared = t.mock.method(globalThis, 'clearTimeout').mock
    await host.stop()
    // The locks of the peer store leave timers of a millisecond.
    const lasting = mock.calls.filter((call) => Number(call.arguments[1]) > 1)
    const timers = lasting.map(({ result }) => result!).filter((timer) => timer.hasRef())
    assert.ok(timers.length > 0)
    for (const timer of timers) assert.ok(cleared.calls.some((call) => call.arguments[0] === timer))
  })

  it('takes the limit of outbound streams from the handler, and not from newStream', async (t) => {
    const { host, peer, inward } = await pair(t)
    await host.handle(PROTOCOL, () => {})
    await peer.handle(PROTOCOL, () => {}, streamLimit(1))
    await inward.newStream(PROTOCOL, { maxOutboundStreams: 2 })
    await assert.rejects(inward.newStream(PROTOCOL, { maxOutboundStreams: 2 }), {
      name: 'TooManyOutboundProtocolStreamsError'
    })
  })

  it('aborts a stream with the error of its handler, where a middleware sees it', async (t) => {
    const { host, faults, inward } = await pair(t)
    await host.handle(HALLEY_PROTOCOL, async (stream) => {
      await lpStream(stream).read()
      throw new TypeError('a bug')
    })
    await lpStream(await inward.newStream(HALLEY_PROTOCOL)).write(bytes('x'))
    await until(() => inward.status !== 'open', 'the end of the connection')
    assert.deepEqual(faults, ['a bug'])
  })

  it('closes a duplicate connection with an error that is no fault of the peer', async (t) => {
    const { host, faults, inward } = await pair(t)
    const source = readFileSync(
      new URL('connection-manager/index.js', import.meta.resolve('libp2p')),
      'utf8'
    )
    const [, message] = /abort\(new InvalidMultiaddrError\('(.+?)'/.exec(source) ?? []
    const opened = Promise.withResolvers<Connection>()
    await host.handle(HALLEY_PROTOCOL, (_, connection) => opened.resolve(connection))
    await inward.newStream(HALLEY_PROTOCOL)
    ;(await opened.promise).abort(new InvalidMultiaddrError(message))
    await until(() => inward.status !== 'open', 'the end of the connection')
    assert.deepEqual(faults, [])
  })

  it('gives a connection the timeline of its socket', async (t) => {
    const sockets: MultiaddrConnection[] = []
    const denyInboundConnection = (socket: MultiaddrConnection): boolean => {
      sockets.push(socket)
      return false
    }
    const host = await startHost(t, { gater: { denyInboundConnection } })
    await (await startHost(t)).dial(host.getMultiaddrs())
    await until(() => host.getConnections().length > 0, 'the connection')
    assert.equal(host.getConnections()[0]?.timeline, sockets[0]?.timeline)
  })
})

it('a peer that pings and never reads loses the stream, and keeps the connection', async (t) => {
  const { host, faults, inward } = await pair(t)
  const stream = await inward.newStream(PING_PROTOCOL)
  const served = await until(() => host.getConnections()[0]?.streams[0], 'the stream')
  const closed = once(served, 'close')
  stream.pause()
  stream.send(Buffer.alloc(2 ** 22))
  assert.match((await closed)[0].error.message, /^more than \d+ bytes$/)
  assert.deepEqual([faults, inward.status], [[], 'open'])
})

it('the handler of kad-dht can be wrapped, to limit what a peer sends', async (t) => {
  const { host, faults, inward } = await pair(t)
  const errors: unknown[] = []
  host.use(KAD_PROTOCOL, (stream, connection, next) => {
    stream.addEventListener('close', ({ error }) => errors.push(error?.message))
    next(stream, connection)
  })
  const stream = await inward.newStream(KAD_PROTOCOL)
  // This begins a message of a megabyte.
  stream.send(Buffer.concat([Uint8Array.of(0x80, 0x80, 0x40), Buffer.alloc(20_000)]))
  await until(() => stream.status === 'reset', 'the end of the stream')
  assert.deepEqual([faults, inward.status], [[], 'open'])
  assert.match(errors.join(), /too long/)
})

describe('kad-dht', () => {
  /** A field of protobuf, shorter than 128 bytes. */
  const field = (number: number, ...parts: Uint8Array[]): Buffer => {
    const value = Buffer.concat(parts)
    return Buffer.concat([Uint8Array.of(number * 8 + 2, value.length), value])
  }

  /** Asks a peer that names this many others, each at these addresses. */
  async function ask(
    t: TestContext,
    by: 'Halley' | 'kad-dht',
    count: number,
    addresses: readonly string[]
  ) {
    const { host, peer, faults } = await pair(t)
    const named = Array.from({ length: count }, () =>
      peerIdFromPublicKey(publicKeyFromRaw(randomBytes(32)))
    )
    // In Kademlia's message, field 8 is a nearer peer, with its id in field 1 and its addresses in
    // field 2. The bytes 8 and 4 below give the message the type FIND_NODE.
    const closer = named.map((id) =>
      field(
        8,
        field(1, id.toMultihash().bytes),
        ...addresses.map((address) => field(2, multiaddr(address).bytes))
      )
    )
    const answer = async (stream: Stream): Promise<void> => {
      const messages = lpStream(stream)
      await messages.read()
      await messages.write(Buffer.concat([Uint8Array.of(8, 4), ...closer]))
    }
    await peer.handle(KAD_PROTOCOL, answer, { force: true })
    const discovered: string[][] = []
    const dht = host.services.dht as unknown as EventTarget
    dht.addEventListener('peer', (event) =>
      discovered.push((event as CustomEvent).detail.multiaddrs.map(String))
    )
    if (by === 'Halley') {
      const nearest = await askNearestBy(host.services.dht)(
        peer.peerId.toString(),
        bytes('key'),
        t.signal
      )
      return { nearest, discovered, faults }
    }
    await addTo(host, peer)
    for await (const { name } of host.services.dht.getClosestPeers(bytes('key')))
      if (name === 'PEER_RESPONSE' || name === 'QUERY_ERROR') break
    return { nearest: undefined, discovered, faults }
  }

  it('learns nothing from an answer that names too many peers', async (t) => {
    for (const by of ['Halley', 'kad-dht'] as const) {
      const { nearest, discovered, faults } = await ask(t, by, 100, ['/ip4/127.0.0.1/udp/1'])
      assert.deepEqual([nearest, discovered], [undefined, []])
      await until(() => faults.length > 0, 'the fault')
      assert.deepEqual(faults, ['the answer names 100 peers and 0 providers'])
    }
  })

  it('learns no Unix socket from an answer', async (t) => {
    assert.deepEqual((await ask(t, 'Halley', 1, ['/unix/socket'])).nearest, [])
    assert.deepEqual((await ask(t, 'kad-dht', 1, ['/unix/socket'])).discovered[0], [])
  })

  it('lets Halley add peers to its routing table, and remove them', async (t) => {
    const { host, peer } = await pair(t)
    const table = routingTableOf(host.services.dht)
    const { routingTable } = host.services.dht as unknown as { routingTable: { size: number } }
    await addTo(host, peer)
    assert.equal(routingTable.size, 1)
    await peer.stop()
    await table.remove(peer.peerId)
    assert.equal(routingTable.size, 0)
  })
})
