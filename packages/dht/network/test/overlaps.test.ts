// Tests that the steps of connecting two nodes behind NAT overlap, which saves round trips. Each
// test withholds an answer, and expects the next step all the same.
import assert from 'node:assert/strict'
import { afterEach, describe, it, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { proposeStream } from '../src/libp2p/dial.ts'
import type { Host } from '../src/libp2p/host.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { PUNCH_PROTOCOL, RELAY_PROTOCOL, RELAYED_PROTOCOL } from '../src/protocol.ts'
import { directUpgrader } from '../src/reach/direct-upgrades.ts'
import { JsonChannel } from '../src/reach/json-channel.ts'
import { readHandover, readPunchOffer, readRefusal, readSignal } from '../src/reach/messages.ts'
import { Punch } from '../src/reach/punch.ts'
import { behindRelay } from '../src/reach/relayed-transport.ts'
import { UdpSocket } from '../src/reach/udp-socket.ts'
import { Recorder } from './recorder.ts'
import { addressOf, startHost, startNode, stopAll } from './world.ts'

/** The next stream of a protocol, which nobody answers. */
async function catchStream(host: Host, protocol: string): Promise<() => Promise<JsonChannel>> {
  const streams: Stream[] = []
  await host.handle(protocol, (stream) => void streams.push(stream), { force: true })
  return async () => new JsonChannel(await until(() => streams.pop(), protocol), LIMIT_MS)
}

/** From now on, nothing arrives on the connection. */
const deafen = ({ timeline }: Connection) => byTimeline.get(timeline)!.below.pause()

/**
 * A relay with two clients. `address` leads to `client` through the relay, and `handedOver` yields
 * the stream on which the relay passes it a new connection.
 */
async function startRelay(t: TestContext) {
  const relay = await startNode(new Recorder())
  const join = async () => {
    const host = await startHost(t)
    const connection = await host.dial(addressOf(relay))
    await new JsonChannel(await connection.newStream(RELAY_PROTOCOL), LIMIT_MS).request({})
    return { host, connection }
  }
  const dialler = await join()
  const client = await join()
  const address = behindRelay(addressOf(relay)).encapsulate(`/p2p/${client.host.peerId}`)
  return {
    relay,
    dialler,
    client,
    address,
    handedOver: await catchStream(client.host, RELAYED_PROTOCOL)
  }
}

describe('between nodes behind NAT', { timeout: 4 * LIMIT_MS }, () => {
  afterEach(stopAll)

  it('the handshake reaches the client of a relay before anybody has heard an answer', async (t) => {
    const { relay, dialler, client, address, handedOver } = await startRelay(t)
    deafen(dialler.connection)
    deafen(relay.libp2p.getConnections(client.host.peerId)[0]!)
    const failed = assert.rejects(dialler.host.dial(address))
    const channel = await handedOver()
    await channel.receive(readHandover)
    // The proposal has 28 bytes, and Noise's first message has a length of 2 and a key of 32.
    const stream = channel.end()
    await until(
      () => stream.readBufferLength === 62,
      'the proposal of Noise, and its first message'
    )
    dialler.connection.abort(new Error('enough'))
    await failed
  })

  it('a dial still tells why the relay refuses', async (t) => {
    const { dialler, address, handedOver } = await startRelay(t)
    const failed = assert.rejects(
      dialler.host.dial(address),
      /the relay refuses: that node does not take/
    )
    await (await handedOver()).send({ refusal: 'no' })
    await failed
  })

  it('a relay passes on only a few bytes before its answer, and keeps none after a refusal', async (t) => {
    const { relay, dialler, client } = await startRelay(t)
    await client.host.handle(
      RELAYED_PROTOCOL,
      (stream) => new JsonChannel(stream, LIMIT_MS).send({}),
      {
        force: true
      }
    )
    const stream = await proposeStream(dialler.connection, RELAY_PROTOCOL, LIMIT_MS)
    const channel = new JsonChannel(stream, LIMIT_MS)
    await channel.send({ to: client.host.peerId.toString() })
    // One byte more than the relay takes before its answer.
    stream.send(new Uint8Array(1_025))
    assert.match(String(await channel.receive(readRefusal)), /does not take/)
    const { streams } = relay.libp2p.getConnections(dialler.host.peerId)[0]!
    assert.equal(streams.find(({ id }) => id === stream.id)?.readStatus, 'closed')
  })

  it('a request times out if its protocol is never accepted', async (t) => {
    const { dialler } = await startRelay(t)
    deafen(dialler.connection)
    const stream = await proposeStream(dialler.connection, RELAY_PROTOCOL, LIMIT_MS)
    await assert.rejects(new JsonChannel(stream, 10).request({}))
    assert.equal(dialler.connection.status, 'open')
  })

  it('a node is admitted while identify runs, and counts as connected after that', async (t) => {
    const events = new Recorder()
    const relay = await startNode(events)
    await relay.libp2p.handle('/program/1.0.0', () => {})
    const service = (relay.libp2p as unknown as Host).services.identify
    const identify = service.identify.bind(service)
    const mayIdentify = Promise.withResolvers<void>()
    t.mock.method(service, 'identify', (connection: Connection) =>
      mayIdentify.promise.then(() => identify(connection))
    )
    await startNode(new Recorder(), { listen: [], bootstrap: relay.addresses() })
    await until(() => relay.reach?.().relaying.clients === 1, 'its client')
    assert.equal(events.connected.size, 0)
    mayIdentify.resolve()
    await until(() => events.connected.size === 1, 'the report')
  })

  it('a punch begins with its offer and signal, and only the first uses the prepared address', async (t) => {
    const near = await startHost(t)
    const far = await startHost(t)
    const punched = await catchStream(far, PUNCH_PROTOCOL)
    let port = 0
    t.mock.method(UdpSocket, 'open', async () => ({
      port: 9,
      forget() {},
      seenBy: async () => ({ host: '192.0.2.1', port: ++port })
    }))
    const punch = new Punch(near, ['/ip4/192.0.2.2/tcp/1'], () => [{ host: '192.0.2.3', port: 1 }])
    const connection = await near.dial(far.getMultiaddrs())
    deafen(connection)
    await punch.prepare(connection)
    assert.equal(port, 1)
    for (const expected of [1, 2]) {
      void punch.through(connection)
      const channel = await punched()
      assert.equal((await channel.receive(readPunchOffer)).at[0]?.port, expected)
      await channel.receive(readSignal)
    }
  })

  it('the dialler begins the punch', async () => {
    const punched: unknown[] = []
    for (const [remotePeer, direction] of [
      ['a', 'outbound'],
      ['c', 'inbound']
    ]) {
      const relayed = { remotePeer, direction, status: 'open' }
      const host = { peerId: 'b', getConnections: () => [relayed] }
      const punch = { through: async () => punched.push(direction) > 0 }
      const identified = { protocols: [], listenAddrs: [] }
      directUpgrader(host as never, {} as never, punch as never)(relayed as never, identified)
      relayed.status = 'closed'
    }
    await setImmediate()
    assert.deepEqual(punched, ['outbound'])
  })

  it('a punch does not wait for the dial of a private address, but for that of a public one', async () => {
    const punched: string[] = []
    for (const ip of ['1.2.3.4', '192.168.1.9']) {
      const relayed = { remotePeer: 'b', status: 'open', direct: false, direction: 'outbound' }
      const host = {
        peerId: 'a',
        getConnections: () => [relayed],
        dial: () => new Promise(() => {})
      }
      const upgrade = directUpgrader(
        host as never,
        {} as never,
        { through: async () => punched.push(ip) > 0 } as never
      )
      upgrade(relayed as never, { protocols: [], listenAddrs: [multiaddr(`/ip4/${ip}/tcp/1`)] })
    }
    assert.equal(await until(() => punched[0], 'a punch'), '192.168.1.9')
  })
})
