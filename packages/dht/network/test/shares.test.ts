// No peer and no address can take all of a shared resource, and honest crowds on one address are
// still served.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection, type Socket } from 'node:net'
import { after, describe, it, type TestContext } from 'node:test'
import { Roster } from '@halley/membership'
import type { Connection, Stream } from '@libp2p/interface'
import { until } from '../../../../test/support/wait.ts'
import { tuned } from '../src/options.ts'
import { nodePosition } from '../src/overlay/nearest.ts'
import { Redialer } from '../src/peers/redialer.ts'
import {
  HANDSHAKE_PROTOCOL,
  RELAY_PROTOCOL,
  RELAYED_PROTOCOL,
  streamLimit
} from '../src/protocol.ts'
import { JsonChannel } from '../src/reach/json-channel.ts'
import { readRefusal, readSignal } from '../src/reach/messages.ts'
import { endpointOf } from '../src/reach/own-networks.ts'
import { type Holder, Shares, sourceOf } from '../src/shares.ts'
import { Recorder } from './recorder.ts'
import { addressOf, startHost, startNode, stopAll } from './world.ts'

after(stopAll)

const LONG_MS = 60_000

describe('shares', () => {
  // Takes slots until one is refused, and returns how many it got.
  const fill = (shares: Shares, holders: (at: number) => Holder[]): number => {
    let taken = 0
    while (shares.tryTake(holders(taken)) !== undefined) taken++
    return taken
  }

  it('give a peer two thirds, and an address four fifths, however many ids it has', () => {
    // Rounded up, two thirds of 128 are 86, and four fifths are 103. The second address gets four
    // fifths of the remaining 25.
    const shares = new Shares(128)
    assert.equal(
      fill(shares, () => ['peer A', 'address 1']),
      86
    )
    assert.equal(
      fill(shares, (at) => [`peer ${at}`, 'address 1']),
      103 - 86
    )
    assert.equal(
      fill(shares, (at) => [`peer ${at}`, 'address 2']),
      20
    )
  })

  it('free a slot once', () => {
    const shares = new Shares(2)
    const release = shares.take(['peer A'])
    shares.take(['peer B'])
    release()
    release()
    assert.equal(shares.taken, 1)
  })

  it('count an IPv6 /64 as one address, and a relayed connection for its relay', () => {
    const same = (a: string, b: string): boolean => sourceOf(a) === sourceOf(b)
    assert.ok(same('/ip6/2001:db8::1/tcp/1', '/ip6/2001:db8:0:0:1:2:3:4/tcp/2'))
    assert.ok(!same('/ip6/2001:db8::1/tcp/1', '/ip6/2001:db8::1:0:0:0:1/tcp/1'))
    assert.ok(!same('/ip6/::ffff:102:304/tcp/1', '/ip6/::ffff:102:305/tcp/1'))
    assert.ok(same('/ip4/203.0.113.7/tcp/1', '/ip4/203.0.113.7/p2p/R/p2p-circuit/p2p/P'))
  })
})

describe('a relay', () => {
  const ask = async (
    connection: Connection,
    request: object
  ): Promise<[string | undefined, Stream]> => {
    const stream = await connection.newStream(RELAY_PROTOCOL, { maxOutboundStreams: 1_000 })
    const channel = new JsonChannel(stream, LONG_MS)
    await channel.send(request)
    return [await channel.receive(readRefusal), stream]
  }

  it('carries more than 64 connections to one client, keeps room for a second peer, and frees what ends', async (t) => {
    const relay = await startNode(new Recorder())
    const [client, greedy, modest] = [await startHost(t), await startHost(t), await startHost(t)]
    const accept = async (stream: Stream): Promise<void> => {
      const channel = new JsonChannel(stream, LONG_MS)
      await channel.receive(readSignal)
      await channel.send({})
    }
    await client.handle(RELAYED_PROTOCOL, accept, { ...streamLimit(1_000), force: true })
    await ask(await client.dial(addressOf(relay)), {})
    const [request, connection] = [
      { to: client.peerId.toString() },
      await greedy.dial(addressOf(relay))
    ]
    let connected = 0
    while ((await ask(connection, request))[0] === undefined) connected++
    // One peer gets two thirds of the relay's 128 slots.
    assert.equal(connected, 86)
    assert.equal((await ask(await modest.dial(addressOf(relay)), request))[0], undefined)
    await client.stop()
    await until(() => relay.reach?.().relaying.relayed === 0, 'free slots')
  })

  it('takes as many idle clients as their address may have connections', async (t) => {
    const relay = await startNode(new Recorder(), { relayConnections: 1, maxConnections: 10 })
    const join = async () => ask(await (await startHost(t)).dial(addressOf(relay)), {})
    // One address gets four fifths of the ten connections.
    for (let clients = 0; clients < 8; clients++) await join()
    await assert.rejects(join())
    assert.equal(relay.reach?.().relaying.clients, 8)
  })

  it('has room for a thousand laptops and two other servers by default, even at one address', () => {
    const connections = new Shares(tuned({}).maxConnections)
    for (let peer = 0; peer < 1_002; peer++)
      assert.ok(connections.tryTake([`peer ${peer}`, 'address proxy']))
  })
})

describe('inbound connections', () => {
  const patient = { handshakeTimeoutMs: LONG_MS, dialTimeoutMs: LONG_MS }

  /** A peer that claims to greet, and never does. */
  const mute = async (t: TestContext) => {
    const host = await startHost(t)
    await host.handle(HANDSHAKE_PROTOCOL, () => {})
    return host
  }

  it('of one address leave room for others', async (t) => {
    const node = await startNode(new Recorder(), { maxConnections: 10 })
    for (let peers = 0; peers < 8; peers++)
      await (await startHost(t)).services.ping.ping(addressOf(node))
    await assert.rejects((await startHost(t)).services.ping.ping(addressOf(node)))
  })

  it('that stay silent do not keep out a node at the same address', async (t) => {
    const node = await startNode(new Recorder(), { ...patient, maxHalfOpen: 10 })
    const sockets: Socket[] = []
    t.after(() => sockets.map((socket) => socket.destroy()))
    while (sockets.length < 30) {
      // These sockets are there to be reset.
      const socket = createConnection(endpointOf(addressOf(node))).on('error', () => {})
      sockets.push(socket.resume())
      await once(socket, 'connect')
    }
    await until(() => sockets.filter(({ closed }) => !closed).length === 8, '8 sockets left')
    const recorder = new Recorder()
    await startNode(recorder, { bootstrap: node.addresses() })
    await recorder.until('the node', () => recorder.connected.has(node.self))
  })

  it('that never greet make way for newer ones', async (t) => {
    const node = await startNode(new Recorder(), { ...patient, maxHalfOpen: 2 })
    const connections: Connection[] = []
    while (connections.length < 3) connections.push(await (await mute(t)).dial(addressOf(node)))
    await until(() => connections[0]?.status !== 'open', 'the end of the oldest')
    assert.equal(connections[2]?.status, 'open')
  })

  it('cannot make the node buffer megabytes before they are admitted', async (t) => {
    const recorder = new Recorder()
    const node = await startNode(recorder, patient)
    const connection = await (await mute(t)).dial(addressOf(node))
    const streams = await Promise.all(
      Array.from({ length: 8 }, () => connection.newStream(RELAY_PROTOCOL))
    )
    for (const stream of streams) stream.send(new Uint8Array(2 ** 18))
    await until(() => connection.status !== 'open', 'the end of the connection')
    assert.equal(node.reach?.().relaying.clients, 0)
  })
})

describe('peers of one address that come and go', () => {
  it('do not push others out of the roster', () => {
    const roster = new Roster({
      self: 'self',
      forgetAfterMs: LONG_MS,
      positionOf: nodePosition,
      capacity: 10
    })
    const visit = (id: string, source: Holder, nowMs: number): void => {
      roster.reached(id, ['somewhere'], nowMs, source)
      roster.lost(id, nowMs)
    }
    visit('honest', 'address 1', 0)
    for (let at = 1; at < 100; at++) visit(`sybil ${at}`, 'address 2', at)
    assert.deepEqual([roster.has('honest'), roster.size], [true, 9])
  })

  it('do not keep others from being redialled', async (t) => {
    const dialled = new Set<string>()
    const redialer = new Redialer(
      tuned({}),
      async (target) => void dialled.add(target),
      () => false
    )
    t.after(() => redialer.stop())
    for (let at = 0; at < 1_000; at++) redialer.redial(`sybil ${at}`, 'peer', 0, 'address 2')
    redialer.redial('honest', 'peer', 0, 'address 1')
    await until(() => dialled.has('honest'), 'the dial')
  })
})
