// Counts the round trips of a new connection. Its bytes pass in only one direction at a time, and
// the test changes the direction once all that the flight should bring about has happened. So a
// further step would end in a wait that fails, and a slow machine changes nothing.
import assert from 'node:assert/strict'
import { afterEach, describe, it, type TestContext } from 'node:test'
import type { MessageStream } from '@libp2p/interface'
import { until } from '../../../../test/support/wait.ts'
import { Exchange } from '../src/cluster/exchange.ts'
import type { ClusterOptions } from '../src/cluster/greeting.ts'
import { createIdentity } from '../src/identity.ts'
import type { Host } from '../src/libp2p/host.ts'
import { IdleConnections } from '../src/peers/idle.ts'
import { HALLEY_PROTOCOL, KAD_PROTOCOL, OPEN_PROTOCOLS } from '../src/protocol.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll, type Tuning } from './world.ts'

const CLUSTER: ClusterOptions = {
  kept: { id: 'own', former: [], isShared: true },
  placement: 'xor',
  known: new Set(),
  isEmpty: () => true,
  keep: () => {}
}
const VISITOR = { stores: false, isNewcomer: () => false, isEstablished: () => false }
const PATIENT = { dialTimeoutMs: 60_000, handshakeTimeoutMs: 60_000, lookupTimeoutMs: 120_000 }
/** The echo of multistream-select for Noise. */
const ECHO_BYTES = 28

async function start(options: Tuning) {
  const events = new Recorder()
  const network = await startNode(events, { cluster: CLUSTER, ...PATIENT, ...options })
  return { events, network, host: Reflect.get(network, 'libp2p') as Host }
}

/** It echoes frames, but only those of a peer that has been reported as connected. */
async function startHome(options: Tuning) {
  const home = await start(options)
  home.events.answer = (from, frame) =>
    home.events.connected.has(from) && home.network.send(from, frame)
  return home
}

/** A visitor that knows the address of a home. */
async function pair(cluster = CLUSTER, options: Tuning = {}) {
  const home = await startHome({ cluster, ...options })
  const visitor = await start({ cluster, role: VISITOR, listen: [] })
  visitor.network.learn(home.network.self, home.network.addresses())
  return { home, visitor }
}

/** Lets the visitor meet the home, and part from it. */
async function part(
  t: TestContext,
  { home, visitor }: Awaited<ReturnType<typeof pair>>
): Promise<void> {
  const connection = await visitor.host.dial(home.host.peerId)
  await until(() => visitor.events.connected.size + home.events.connected.size === 2)
  const agreed = t.mock.method(IdleConnections.prototype, 'hasParted', () => true)
  await connection.close()
  await until(() => visitor.network.peers()[0]?.idle && home.network.peers().length === 0)
  agreed.mock.restore()
  for (const { events } of [home, visitor]) events.connected.clear()
}

/**
 * Holds back the bytes of the next connection that the host dials. A flight lets them pass in one
 * direction, until its condition holds. `roundTrip` takes the conditions of two flights.
 */
function halfDuplex(t: TestContext, { services: { upgrader } }: Host) {
  const held = { out: [] as (() => void)[], back: [] as (() => void)[] }
  let open: keyof typeof held | undefined
  let returned = Buffer.alloc(0)
  const pass = (way: keyof typeof held, deliver: () => void) =>
    open === way ? deliver() : held[way].push(deliver)
  const upgrade = upgrader.upgradeOutbound.bind(upgrader)
  const hook = t.mock.method(
    upgrader,
    'upgradeOutbound',
    (...[raw, options]: Parameters<typeof upgrade>) => {
      hook.mock.restore()
      const socket = raw as typeof raw & { onData(data: Uint8Array): void }
      const [send, receive] = [socket.send.bind(socket), socket.onData.bind(socket)]
      socket.send = (data: Parameters<MessageStream['send']>[0]) => {
        const copy = Buffer.from(data.subarray())
        pass('out', () => send(copy))
        return true
      }
      socket.onData = (data) => {
        returned = Buffer.concat([returned, data.subarray()])
        pass('back', () => receive(data))
      }
      return upgrade(raw, options)
    }
  )
  const flight = async (way: keyof typeof held, hasArrived: () => unknown): Promise<void> => {
    open = way
    for (const deliver of held[way].splice(0)) deliver()
    await until(hasArrived, undefined, 30_000)
  }
  const hasNoiseReply = () =>
    returned.length > ECHO_BYTES + 2 &&
    returned.length === ECHO_BYTES + 2 + returned.readUInt16BE(ECHO_BYTES)
  return {
    /** The first round trip after that of TCP. */
    async encrypt(): Promise<void> {
      await flight('out', hasNoiseReply)
      await flight('back', () => held.out.length > 0)
    },
    async roundTrip(there: () => unknown, back: () => unknown): Promise<void> {
      await flight('out', there)
      await flight('back', back)
    }
  }
}

/**
 * Returns whether both ends together have sent so many introductions, greetings and proofs from now
 * on.
 */
function countMessages(t: TestContext): (count: number) => boolean {
  const { mock } = t.mock.method(Exchange.prototype, 'send')
  return (count) => mock.callCount() >= count
}

/**
 * The protocols of the streams that access control lets through from now on, apart from those that
 * are open to everybody.
 */
function admittedStreams(host: Host): string[] {
  const protocols: string[] = []
  host.use((stream, connection, next) => {
    if (!OPEN_PROTOCOLS.has(stream.protocol)) protocols.push(stream.protocol)
    next(stream, connection)
  })
  return protocols
}

describe('on a new connection', () => {
  // Outside of a suite, this hook would stop the nodes of every file in the process.
  afterEach(stopAll)

  it('a frame and a lookup to a stranger are answered in the third round trip after that of TCP', async (t) => {
    const { home, visitor } = await pair()
    const [wire, haveSent] = [halfDuplex(t, visitor.host), countMessages(t)]
    let [isAnswered, isFound] = [false, false]
    home.host.use((stream, connection, next) => {
      if (stream.protocol === KAD_PROTOCOL)
        stream.addEventListener('idle', () => (isAnswered = true))
      next(stream, connection)
    })
    visitor.network.send(home.network.self, bytes('request'))
    await wire.encrypt()
    await wire.roundTrip(
      () => haveSent(3),
      () => visitor.events.connected.size === 1
    )
    assert.deepEqual(home.events.frames, [])
    void Promise.resolve(visitor.network.closest('key', 1)).then(() => (isFound = true))
    await wire.roundTrip(
      () => home.events.frames.length === 1 && isAnswered,
      () => visitor.events.frames.length === 1 && isFound
    )
  })

  it('a frame is reported if the peer does not accept its stream', async () => {
    const { home, visitor } = await pair()
    await visitor.host.dial(home.host.peerId)
    await until(() => visitor.events.connected.size === 1)
    await home.host.unhandle(HALLEY_PROTOCOL)
    visitor.network.send(home.network.self, bytes('request'))
    await visitor.events.until('the report', () => visitor.events.lost > 0)
    assert.deepEqual(
      visitor.events.undeliverable.map(({ frames, reason }) => [frames, reason.code]),
      [[1, 'PROTOCOL_UNSUPPORTED']]
    )
  })

  describe('a frame to a home that has parted, or has answered a datagram,', () => {
    it('is answered in the second', async (t) => {
      const { home, visitor } = await pair()
      await part(t, { home, visitor })
      const [wire, haveSent] = [halfDuplex(t, visitor.host), countMessages(t)]
      visitor.events.answer = (from) => assert.ok(visitor.events.connected.has(from))
      visitor.network.send(home.network.self, bytes('request'))
      await wire.encrypt()
      await wire.roundTrip(
        () => home.events.frames.length === 1,
        () => visitor.events.frames.length === 1
      )
      assert.deepEqual([visitor.events.faults, haveSent(5)], [[], false])
    })

    it('is answered in the third if there is a secret, and is not read before the proof', async (t) => {
      const { home, visitor } = await pair({ ...CLUSTER, secrets: ['secret'] })
      await part(t, { home, visitor })
      const [wire, haveSent] = [halfDuplex(t, visitor.host), countMessages(t)]
      const link = () =>
        home.host.getConnections()[0]?.streams.find(({ protocol }) => protocol === HALLEY_PROTOCOL)
      const [atHome, atVisitor] = [admittedStreams(home.host), admittedStreams(visitor.host)]
      void visitor.network.closest('key', 1, { isFull: true })
      visitor.network.send(home.network.self, bytes('request'))
      await wire.encrypt()
      await wire.roundTrip(
        () => haveSent(4) && link()?.readStatus === 'paused' && link()?.readBufferLength,
        () => haveSent(5)
      )
      assert.deepEqual([home.events.frames, atHome, atVisitor], [[], [], [HALLEY_PROTOCOL]])
      await wire.roundTrip(
        () => home.events.frames.length === 1,
        () => visitor.events.frames.length === 1
      )
    })

    const strict = {
      ...CLUSTER,
      secrets: ['secret'],
      whyOutdated: (agent: string) => (agent === 'old' ? 'it is old' : undefined)
    }
    const changes: Record<string, Tuning> = {
      cluster: { cluster: { ...strict, kept: { ...CLUSTER.kept, id: 'other' } } },
      secret: { cluster: { ...strict, secrets: ['other'] } },
      release: { cluster: strict, agent: 'old' }
    }
    for (const [what, changed] of Object.entries(changes))
      it(`is reported, and not read, if the home has come back with another ${what}`, async (t) => {
        const { privateKey } = await createIdentity()
        const { home, visitor } = await pair(strict, { privateKey })
        await part(t, { home, visitor })
        await home.network.stop()
        const other = await startHome({ privateKey, ...changed })
        visitor.network.learn(other.network.self, other.network.addresses())
        visitor.network.send(other.network.self, bytes('request'))
        await visitor.events.until('the report', () => visitor.events.lost === 1)
        await until(() => visitor.network.peers().every(({ idle }) => !idle))
        assert.deepEqual(
          [other.events.frames, other.events.connected.size, visitor.events.frames],
          [[], 0, []]
        )
      })

    it('gets no answer through from a home that admits this node, but is refused by it', async (t) => {
      const { privateKey } = await createIdentity()
      const { home, visitor } = await pair({ ...strict, secrets: [] }, { privateKey })
      await part(t, { home, visitor })
      await home.network.stop()
      const other = await startHome({ privateKey, agent: 'old' })
      const wire = halfDuplex(t, visitor.host)
      visitor.network.learn(other.network.self, other.network.addresses())
      visitor.network.send(other.network.self, bytes('request'))
      await wire.encrypt()
      await wire.roundTrip(
        () => other.events.frames.length === 1,
        () => visitor.events.lost === 1 && visitor.host.getConnections().length === 0
      )
      assert.deepEqual(visitor.events.frames, [])
    })
  })

  it('a node sends no frame to a peer that it has never met before that has proved the secret', async (t) => {
    const { home, visitor } = await pair({ ...CLUSTER, secrets: ['secret'] })
    const [wire, haveSent] = [halfDuplex(t, visitor.host), countMessages(t)]
    visitor.network.send(home.network.self, bytes('request'))
    await wire.encrypt()
    await wire.roundTrip(
      () => haveSent(3),
      () => haveSent(5)
    )
    assert.ok(
      visitor.host
        .getConnections()[0]!
        .streams.every(({ protocol }) => protocol !== HALLEY_PROTOCOL)
    )
    await wire.roundTrip(
      () => haveSent(6),
      () => visitor.events.connected.size === 1
    )
    await wire.roundTrip(
      () => home.events.frames.length === 1,
      () => visitor.events.frames.length === 1
    )
  })
})
