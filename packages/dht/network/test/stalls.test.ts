// Tests a silent connection that carries a stream of the embedding program. It is not closed at
// once, but "stalled" for STALL_MS, in case the route returns (../src/libp2p/stalls.ts).
// `npm run nat -- gaps` has real losses of a route.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { afterEach, describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { formatPeerVersion, ownPeerVersion } from '@halley/membership'
import type { Connection, Libp2p, MessageStream, Stream } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { until } from '../../../../test/support/wait.ts'
import { checkAlive } from '../src/libp2p/heartbeats.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { isStalled, STALL_MS } from '../src/libp2p/stalls.ts'
import { hasUnconfirmedWrites } from '../src/libp2p/unconfirmed.ts'
import { OwnNetworks } from '../src/reach/own-networks.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll } from './world.ts'

const PROTOCOL = '/bytes/1.0.0'

/**
 * Two nodes with a program's stream between them. The far one reads nothing more from that
 * connection.
 */
async function inGap() {
  const options = {
    agent: formatPeerVersion(ownPeerVersion('test')),
    dialTimeoutMs: 60_000,
    relayConnections: 0
  }
  const [atNear, atFar] = [new Recorder(), new Recorder()]
  const far = await startNode(atFar, options)
  const near = await startNode(atNear, { ...options, listen: [], bootstrap: far.addresses() })
  near.send(far.self, bytes('before'))
  await atFar.until('the first frame', () => atFar.frames.length === 1)
  const accepted: Stream[] = []
  await far.libp2p.handle(PROTOCOL, (stream) => void accepted.push(stream))
  const [connection, farEnd] = [near.libp2p.getConnections()[0]!, far.libp2p.getConnections()[0]!]
  const writer = await connection.newStream(PROTOCOL)
  const reader = await until(() => accepted[0], 'the stream')
  const line = byTimeline.get(farEnd.timeline)!.below
  line.pause()
  return { near, far, atNear, atFar, connection, farEnd, writer, reader, line }
}

/** The names of these events, as they come. */
function eventsOf(host: Libp2p, ...names: ('peer:connect' | 'peer:disconnect')[]): string[] {
  const events: string[] = []
  for (const name of names) host.addEventListener(name, () => events.push(name))
  return events
}

it('a silent connection with only the streams of Halley is closed at once', {
  timeout: 120_000
}, async (t) => {
  t.after(stopAll)
  const atFar = new Recorder()
  const far = await startNode(atFar)
  const near = await startNode(new Recorder(), { listen: [], bootstrap: far.addresses() })
  near.send(far.self, bytes('before'))
  await atFar.until('the first frame', () => atFar.frames.length === 1)
  const connection = near.libp2p.getConnections()[0]!
  byTimeline.get(far.libp2p.getConnections()[0]!.timeline)!.below.pause()
  assert.deepEqual([await checkAlive(connection, 100), isStalled(connection)], [false, false])
})

describe("a silent connection with a program's stream", { timeout: 120_000 }, () => {
  afterEach(stopAll)

  it('is kept for that stream, while both nodes continue on a new one', async () => {
    const { near, far, atNear, atFar, connection, farEnd, writer, reader, line } = await inGap()
    writer.send(bytes('late'))
    void checkAlive(connection, 100)
    await atNear.until('the loss of the peer', () => atNear.disconnected.includes(far.self))
    await until(() => isStalled(farEnd), 'the notice')
    near.send(far.self, bytes('during'))
    await atFar.until('a frame on the new connection', () => atFar.texts().includes('during'))
    assert.notEqual(await near.libp2p.dial(far.libp2p.getMultiaddrs()), connection)
    line.resume()
    await until(() => !isStalled(connection) && !isStalled(farEnd), 'the answers')
    assert.deepEqual([reader.readBufferLength, writer.status], [4, 'open'])
  })

  it('is reported as a disconnection at once, and only once', async (t) => {
    const { near, connection, writer } = await inGap()
    t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
    const events = eventsOf(near.libp2p, 'peer:disconnect', 'peer:connect')
    void checkAlive(connection, 100)
    await until(() => isStalled(connection), 'the stall')
    assert.deepEqual(
      [events, near.libp2p.getPeers(), writer.status],
      [['peer:disconnect'], [], 'open']
    )
    connection.abort(new Error('silent for too long'))
    await until(() => near.libp2p.getConnections().length === 0, 'the end')
    assert.deepEqual(events, ['peer:disconnect'])
  })

  for (const [protocol, status] of [
    [PROTOCOL, 'aborted'],
    [PING_PROTOCOL, 'open']
  ] as const)
    it(`is reported when it is back, and its stream is ${status} if the listener dials ${protocol}`, async (t) => {
      const { near, far, connection, writer, line } = await inGap()
      t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
      const events = eventsOf(near.libp2p, 'peer:disconnect', 'peer:connect')
      const dials: Promise<Stream>[] = []
      near.libp2p.addEventListener('peer:connect', ({ detail }) => {
        dials.push(near.libp2p.dialProtocol(detail, protocol))
      })
      void checkAlive(connection, 100)
      await until(() => isStalled(connection), 'the stall')
      line.resume()
      await until(() => dials.length > 0, 'the dial')
      const reopened = await dials[0]!
      await near.libp2p.dialProtocol(far.libp2p.peerId, PROTOCOL)
      assert.deepEqual(events, ['peer:disconnect', 'peer:connect'])
      assert.deepEqual([writer.status, reopened.status], [status, 'open'])
    })

  for (const reopens of [false, true])
    it(`is reported ${reopens ? 'once' : 'twice'} if it ends beside a newer one ${reopens ? 'with' : 'without'} a stream`, async () => {
      const { near, far, connection } = await inGap()
      const events = eventsOf(near.libp2p, 'peer:disconnect', 'peer:connect')
      void checkAlive(connection, 100)
      await until(() => isStalled(connection), 'the stall')
      const newer = await near.libp2p.dial(far.libp2p.peerId)
      assert.deepEqual(events.splice(0), ['peer:disconnect', 'peer:connect'])
      if (reopens) await newer.newStream(PROTOCOL)
      connection.abort(new Error('silent for too long'))
      await until(() => !near.libp2p.getConnections().includes(connection), 'the end')
      assert.deepEqual(events, reopens ? [] : ['peer:disconnect', 'peer:connect'])
    })

  for (const isBack of [false, true])
    it(`is reported to a listener of only peer:connect when it ends beside a newer one${isBack ? ', unless it has come back' : ''}`, async () => {
      const { near, far, atNear, connection, line } = await inGap()
      const events = eventsOf(near.libp2p, 'peer:connect')
      void checkAlive(connection, 100)
      await until(() => isStalled(connection), 'the stall')
      await near.libp2p.dial(far.libp2p.peerId)
      await atNear.until('the return of the peer', () => atNear.connected.has(far.self))
      if (isBack) {
        line.resume()
        await until(() => !isStalled(connection), 'the answer')
      }
      connection.abort(new Error('silent for too long'))
      await until(() => !near.libp2p.getConnections().includes(connection), 'the end')
      assert.deepEqual(events, isBack ? [] : ['peer:connect'])
      assert.ok(atNear.connected.has(far.self))
    })

  it('is passed over by dials, which share one new connection unless they are forced', async () => {
    const { near, far, connection } = await inGap()
    void checkAlive(connection, 100)
    await until(() => isStalled(connection), 'the stall')
    const dial = (force = false) => near.libp2p.dial(far.libp2p.peerId, { force })
    const [one, other] = await Promise.all([dial(), dial()])
    assert.deepEqual(
      [one === connection, one === other, (await dial(true)) === one],
      [false, true, false]
    )
  })

  it('makes its peer count as connected again when it answers', async (t) => {
    const { near, far, atNear, connection, line } = await inGap()
    t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
    void checkAlive(connection, 100)
    await atNear.until('the loss of the peer', () => !atNear.connected.has(far.self))
    line.resume()
    await atNear.until('its return', () => atNear.connected.has(far.self))
    assert.deepEqual(near.libp2p.getConnections(), [connection])
  })

  it('ends as soon as the peer says that it has closed it', async (t) => {
    const { connection, farEnd, writer, line } = await inGap()
    // The reset is lost, as behind a router that has forgotten the connection.
    t.mock.method(line as typeof line & { sendReset(): void }, 'sendReset', () => {})
    t.mock.method(line, 'send', () => true)
    line.abort(new Error('silent for too long'))
    await until(() => farEnd.status !== 'open', 'the end at the peer')
    assert.equal(connection.status, 'open')
    void checkAlive(connection, 100)
    await until(() => writer.status === 'aborted', 'the end of the stream', STALL_MS - 5_000)
  })

  it('ends at both nodes if the new connection shows that this machine has moved', async (t) => {
    const { connection, farEnd } = await inGap()
    t.mock.method(OwnNetworks.prototype, 'routeTo', async () => 'another')
    t.mock.method(
      byTimeline.get(connection.timeline)!.below as MessageStream & { sendReset(): void },
      'sendReset',
      () => {}
    )
    void checkAlive(connection, 100)
    await until(
      () => connection.status !== 'open' && farEnd.status !== 'open',
      'both ends',
      STALL_MS - 5_000
    )
  })

  it('is awaited by a stop if it holds the bytes of a closed stream', async (t) => {
    const { near, connection, writer, reader, line } = await inGap()
    t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
    writer.send(bytes('late'))
    await writer.close()
    void checkAlive(connection, 100)
    await until(() => isStalled(connection), 'the stall')
    const stopped = near.stop()
    assert.equal(await Promise.race([stopped, setTimeout(4_500, 'it waits')]), 'it waits')
    line.resume()
    const [chunks] = await Promise.all([
      Array.fromAsync(reader, (chunk) => chunk.subarray()),
      stopped
    ])
    assert.equal(`${Buffer.concat(chunks)}`, 'late')
  })

  it('is not awaited by a stop if a ping has confirmed all that was written', async (t) => {
    const { near, connection, writer, line } = await inGap()
    t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
    const earlier = checkAlive(connection, 60_000)
    writer.send(bytes('early'))
    const sharing = checkAlive(connection, 60_000)
    line.resume()
    await Promise.all([earlier, sharing])
    assert.ok(hasUnconfirmedWrites(connection), 'that ping has preceded the bytes')
    await checkAlive(connection, 60_000)
    line.pause()
    void checkAlive(connection, 100)
    await until(() => isStalled(connection), 'the stall')
    assert.equal(
      await Promise.race([near.stop(), setTimeout(9_000, 'it waits', { ref: false })]),
      undefined
    )
  })

  it('is kept for the last bytes of a stream that both ends have closed', async () => {
    const { connection, writer, reader } = await inGap()
    await reader.close()
    writer.send(bytes('late'))
    await writer.close()
    await until(() => !connection.streams.includes(writer), 'the end of the stream')
    void checkAlive(connection, 100)
    await until(() => isStalled(connection) || connection.status !== 'open', 'the verdict')
    assert.equal(connection.status, 'open')
    connection.abort(new Error('the test is over'))
  })

  it('ends when it stays silent', async (t) => {
    const { near, connection, writer } = await inGap()
    t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
    t.mock.timers.enable({ apis: ['setInterval'] })
    const isAlive = checkAlive(connection, 100)
    t.mock.timers.tick(100)
    t.mock.timers.tick(STALL_MS - 100)
    assert.deepEqual([isStalled(connection), writer.status], [true, 'open'])
    t.mock.timers.tick(100)
    assert.deepEqual([await isAlive, writer.status], [false, 'aborted'])
    t.mock.timers.reset()
  })
})

describe("a service's stream on a silent connection", { timeout: 120_000 }, () => {
  afterEach(stopAll)

  const FEED = '/feed/1.0.0'

  /**
   * Like gossipsub, the near node's service keeps one stream, and opens another only when it is
   * told of a connection.
   */
  async function withService() {
    const options = { dialTimeoutMs: 60_000, relayConnections: 0 }
    const far = await startNode(new Recorder(), options)
    await far.libp2p.handle([FEED, PROTOCOL], () => {})
    const near = await startNode(new Recorder(), {
      ...options,
      listen: [],
      bootstrap: far.addresses()
    })
    const service: { connection?: Connection; isOpen?: boolean } = {}
    await near.libp2p.register(FEED, {
      async onConnect(_, connection) {
        if (service.connection !== undefined) return
        service.connection = connection
        const stream = await connection.newStream(FEED)
        service.isOpen = true
        stream.addEventListener('close', () =>
          Object.assign(service, { connection: undefined, isOpen: false })
        )
      }
    })
    await until(() => service.isOpen, 'the first stream')
    const line = byTimeline.get(far.libp2p.getConnections()[0]!.timeline)!.below
    return { near, far, service, connection: service.connection!, line }
  }

  it('does not keep that connection', async () => {
    const { connection, line } = await withService()
    line.pause()
    const isAlive = checkAlive(connection, 100)
    await until(() => isStalled(connection) || connection.status !== 'open', 'the verdict')
    assert.deepEqual([isStalled(connection), await isAlive], [false, false])
  })

  it('moves to a connection that the service has passed over', async () => {
    const { near, far, service, connection, line } = await withService()
    await connection.newStream(PROTOCOL)
    const identified = once(near.libp2p, 'peer:identify')
    const second = await near.libp2p.dial(far.libp2p.getMultiaddrs(), { force: true })
    await identified
    line.pause()
    void checkAlive(connection, 100)
    await until(
      () => service.isOpen && service.connection === second,
      'the second stream',
      STALL_MS - 5_000
    )
    assert.ok(isStalled(connection))
    line.resume()
  })

  it('is opened again when the stalled connection is back', async (t) => {
    const { near, service, connection, line } = await withService()
    t.mock.method(near.libp2p, 'dial', () => Promise.reject(new Error('no route')))
    await connection.newStream(PROTOCOL)
    line.pause()
    void checkAlive(connection, 100)
    await until(() => !service.isOpen, 'the end of the stream', STALL_MS - 5_000)
    line.resume()
    await until(() => service.isOpen && service.connection === connection, 'the second stream')
  })
})
