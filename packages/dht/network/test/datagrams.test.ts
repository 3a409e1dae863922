// Lookups by datagram among real nodes. A visiting node needs no neighbours, so it shows in a small
// network what every node does in a large one.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { ALWAYS_HOME, formatPeerVersion, ownPeerVersion } from '@halley/membership'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { eventually, LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { datagramKeyOf, keyOf } from '../src/cluster/secret.ts'
import { staticKeyOf, writeQuestion } from '../src/datagrams/noise.ts'
import { decodeAnswers, encodeQuestion, MAX_PIECES, withHeader } from '../src/datagrams/packets.ts'
import type { Host } from '../src/libp2p/host.ts'
import { routingTableOf } from '../src/overlay/kad-dht.ts'
import { decodeResponse } from '../src/overlay/kad-messages.ts'
import { nearest } from '../src/overlay/nearest.ts'
import type { Network } from '../src/port.ts'
import { endpointOf } from '../src/reach/own-networks.ts'
import { Recorder } from './recorder.ts'
import { startNode, stopAll, type Tuning } from './world.ts'

const CLUSTER = {
  kept: { id: 'one', former: [], isShared: true },
  placement: 'xor',
  known: new Set<string>(),
  isEmpty: () => true,
  keep: () => {}
}
const VISITOR = { role: { ...ALWAYS_HOME, stores: false } }

function start(first?: Network, options: Tuning = {}, events = new Recorder()): Promise<Network> {
  const agent = formatPeerVersion(ownPeerVersion('test'))
  const timeouts = { lookupTimeoutMs: LIMIT_MS, joinTimeoutMs: LIMIT_MS }
  return startNode(events, {
    agent,
    cluster: CLUSTER,
    bootstrap: first?.addresses() ?? [],
    smallNetwork: 0,
    ...timeouts,
    ...options
  })
}

async function udpSocket(t: TestContext, port = 0) {
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  await once(socket.bind(port, '127.0.0.1'), 'listening')
  return socket
}

/**
 * A node whose UDP port another program has, which answers nothing. The TCP port of that number may
 * be in use.
 */
function startDeaf(t: TestContext, first: Network): Promise<Network> {
  return eventually(async () =>
    start(first, { listen: [`/ip4/127.0.0.1/tcp/${(await udpSocket(t)).address().port}`] })
  )
}

/** Whether the node names the other with a UDP address, after the one of TCP. */
function vouchesFor(node: Network, { self }: Network): boolean {
  const entry = routingTableOf((node as Network & { libp2p: Host }).libp2p.services.dht).encoded(
    self
  )
  return entry !== undefined && decodeResponse(entry)[0]!.addresses.length === 2
}

/**
 * Starts a visitor that joins through `first`. Resolves when it knows the UDP address of `first`,
 * and `first` knows those of `homes`.
 */
async function visit(
  first: Network,
  homes: readonly Network[],
  options?: Tuning,
  events?: Recorder
) {
  const visitor = await start(first, { ...VISITOR, ...options }, events)
  await until(() => vouchesFor(visitor, first) && homes.every((home) => vouchesFor(first, home)))
  return visitor
}

const portOf = (node: Network) => endpointOf(node.addresses()[0]!).port

/**
 * Sends the node one question from a bare socket, with keys and a prologue that the test derives
 * itself. `cluster` is the cluster's id and name, on two lines. Resolves to undefined if the node
 * is silent.
 */
async function askAsStranger(
  t: TestContext,
  node: Network,
  { psk = new Uint8Array(32) as Uint8Array, cluster = 'one\n', piece = 0 } = {}
) {
  const socket = await udpSocket(t)
  const staticKey = staticKeyOf(peerIdFromString(node.self).publicKey!.raw)
  const terms = { psk, staticKey, prologue: Buffer.from(`halley lookup 1\n${cluster}`) }
  const { message, readAnswer } = writeQuestion(
    terms,
    encodeQuestion({ piece, position: randomBytes(32) })
  )
  // The node answers in order, and always answers hole punching's `see` packet. If that answer
  // comes first, it has ignored the question.
  for (const packet of [withHeader(terms, message), 'see c'.padEnd(96)])
    socket.send(packet, portOf(node), '127.0.0.1')
  const [first] = await once(socket, 'message', { signal: AbortSignal.timeout(LIMIT_MS) })
  if (`${first}`.trim() === `seen c 127.0.0.1 ${socket.address().port}`) return undefined
  const answer = readAnswer(first)
  return { pieces: answer[0], report: answer[0] ? decodeAnswers([answer]) : undefined }
}

/** Two homes, of which the first has opened its port. */
async function startPair(options: Tuning = {}, second = options): Promise<[Network, Network]> {
  const first = await start(undefined, options)
  const other = await start(first, second)
  await until(() => vouchesFor(other, first), 'the test of the first node')
  return [first, other]
}

const idsOf = (...nodes: Network[]) =>
  nearest(
    nodes.map(({ self }) => self),
    'key',
    20
  )

// Outside a suite, the hook would stop the nodes of the other files in this process.
describe('among real nodes', () => {
  afterEach(stopAll)

  for (const [name, secrets] of [
    ['without a secret', []],
    ['with a secret', ['open sesame']]
  ] as const)
    test(`a lookup ${name} dials nobody, and the first frame dials its receiver`, async () => {
      const options = { cluster: { ...CLUSTER, secrets } }
      const [atHome, atVisitor] = [new Recorder(), new Recorder()]
      const first = await start(undefined, options)
      const homes = [await start(first, options, atHome), await start(first, options)]
      const visitor = await visit(first, homes, options, atVisitor)
      assert.deepEqual(await visitor.closest('key', 20, { isFull: true }), idsOf(first, ...homes))
      assert.equal(visitor.peers().filter(({ idle }) => idle).length, 2)
      assert.ok(visitor.neighbours().every(({ metAs }) => metAs === 'empty'))
      visitor.send(homes[0]!.self, Buffer.from('hello'))
      await until(() => atHome.texts().includes('hello') && atVisitor.connected.has(homes[0]!.self))
      assert.deepEqual([...atVisitor.connected], [first.self, homes[0]!.self])
    })

  test('a node answers only within its cluster, and with a secret only those who know one', async (t) => {
    const secrets = ['current', 'former']
    // The keys of both secrets, the key for no secret, and the handshake's key, which is not valid
    // for datagrams. `expected` says which of them get an answer.
    const psks = [...secrets.map(keyOf).map(datagramKeyOf), new Uint8Array(32), keyOf('current')]
    for (const [settings, expected] of [
      [{}, [false, false, true, false]],
      [{ secrets }, [true, true, false, false]],
      [{ secrets, secretOptional: true }, [true, true, true, false]]
    ] as const) {
      const cluster = { ...CLUSTER, name: 'shop', ...settings }
      // The second node asks with its first secret, which alone the first node has.
      const second = 'secrets' in settings ? { ...cluster, secrets: ['current', 'next'] } : cluster
      const [node] = await startPair({ cluster }, { cluster: second })
      const isAnswered = async (psk: Uint8Array, cluster = 'one\nshop') =>
        (await askAsStranger(t, node, { psk, cluster })) !== undefined
      assert.deepEqual(await Promise.all(psks.map((psk) => isAnswered(psk))), expected)
      for (const other of ['two\nshop', 'one\n'])
        assert.equal(await isAnswered(psks[expected.indexOf(true)]!, other), false)
    }
  })

  test('a home reports itself and its peers, but not to a test, nor once it stores no more', async (t) => {
    let isEmpty = true
    const [node, other] = await startPair({ cluster: { ...CLUSTER, isEmpty: () => isEmpty } })
    await until(() => vouchesFor(node, other))
    const { metAs, addresses, nearest } = (await askAsStranger(t, node))!.report!
    const textsOf = (all: readonly Uint8Array[]) => all.map((bytes) => `${multiaddr(bytes)}`)
    assert.deepEqual(
      [metAs, textsOf(addresses), decodeResponse(nearest).map((peer) => textsOf(peer.addresses))],
      [
        'empty',
        [`/ip4/127.0.0.1/tcp/${portOf(node)}`],
        [['tcp', 'udp'].map((kind) => `/ip4/127.0.0.1/${kind}/${portOf(other)}`)]
      ]
    )
    isEmpty = false
    assert.equal((await askAsStranger(t, node))!.report!.metAs, undefined)
    assert.deepEqual(await askAsStranger(t, node, { piece: MAX_PIECES }), {
      pieces: 0,
      report: undefined
    })
    node.setStoring!(false)
    assert.deepEqual(await askAsStranger(t, node), { pieces: 0, report: undefined })
  })

  test('a small network on loopback leaves its UDP ports alone, and takes the free ones when it grows', async (t) => {
    const small = { smallNetwork: 2 }
    const taken: unknown[] = []
    const events = Object.assign(new Recorder(), {
      onUdpPortTaken: (port: number) => taken.push(port)
    })
    const first = await start(undefined, small, events)
    const second = await start(first, small)
    const packets = t.mock.fn()
    ;(await udpSocket(t, portOf(first))).on('message', packets)
    await second.closest('key', 20, { isFull: true })
    assert.deepEqual([packets.mock.callCount(), first.takenUdpPorts], [0, []])
    const third = await start(first, small)
    await until(() => vouchesFor(first, second) && vouchesFor(second, third) && taken.length > 0)
    assert.deepEqual([taken, first.takenUdpPorts], [[portOf(first)], [portOf(first)]])
    const port = portOf(second)
    await second.stop()
    await udpSocket(t, port)
  })

  test('nodes with a taken port or with WebSocket are named without UDP, and dialled', async (t) => {
    const first = await start()
    const others = [
      await startDeaf(t, first),
      await start(first, { listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    ]
    const usual = await start(first)
    const visitor = await visit(first, [usual])
    assert.ok(!others.some((other) => vouchesFor(first, other)))
    assert.deepEqual(
      await visitor.closest('key', 20, { isFull: true }),
      idsOf(first, usual, ...others)
    )
    assert.deepEqual(
      visitor.peers().flatMap(({ id, idle }) => (idle ? id : [])),
      [usual.self]
    )
  })

  test('the next lookup notices that a sighted home has stopped, or stores no more', async () => {
    const first = await start()
    const [gone, leaving] = [await start(first), await start(first)]
    const visitor = await visit(first, [gone, leaving])
    await visitor.closest('key', 20, { isFull: true })
    await gone.stop()
    leaving.setStoring!(false)
    assert.deepEqual(await visitor.closest('key', 20, { isFull: true }), idsOf(first, gone))
    assert.equal(visitor.peers().find(({ id }) => id === gone.self)?.connected, false)
  })

  test('a node learns that its UDP port is closed, once the network is too large to connect everybody', async (t) => {
    const first = await start()
    const deaf = await startDeaf(t, first)
    while (deaf.peers().length <= 20) {
      assert.equal(deaf.closedUdpPort, undefined)
      await start(deaf)
    }
    assert.ok(deaf.addresses()[0]!.includes(`/tcp/${deaf.closedUdpPort}/`))
    assert.equal(first.closedUdpPort, undefined)
  })
})

test('a home that listens on a name, and is dialled by it, is asked by datagram', async (t) => {
  t.after(stopAll)
  const home = await start(undefined, { listen: ['/dns4/localhost/tcp/0'] })
  const other = await start(home)
  await until(() => vouchesFor(other, home), 'an answer to the test')
})
