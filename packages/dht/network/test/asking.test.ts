// Tests which peers a node asks by datagram, whose UDP ports it tests, and what it does with an
// answer. All parts are real, except the libp2p host and the exchange of packets.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { Roster, targetOf } from '@halley/membership'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Connection, PeerId } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { Answerer } from '../src/datagrams/answerer.ts'
import { Asker, type Exchange } from '../src/datagrams/asker.ts'
import { Datagrams } from '../src/datagrams/datagrams.ts'
import { staticKeyOf, writeQuestion } from '../src/datagrams/noise.ts'
import {
  decodeAnswers,
  encodeAnswer,
  encodeQuestion,
  piecesOf,
  prologueOf,
  type Report,
  withHeader
} from '../src/datagrams/packets.ts'
import { tuned } from '../src/options.ts'
import { encodeMessage, encodePeer, TYPES } from '../src/overlay/kad-messages.ts'
import { NamedNodes } from '../src/overlay/named-nodes.ts'
import { nodePosition } from '../src/overlay/nearest.ts'
import { Overlay } from '../src/overlay/overlay.ts'
import { Presence } from '../src/peers/presence.ts'
import { stopTime } from './time.ts'

const KEY = await generateKeyPair('Ed25519')
const SELF = peerIdFromPrivateKey(KEY)
const PEERS = await Promise.all(
  Array.from({ length: 23 }, async () => peerIdFromPrivateKey(await generateKeyPair('Ed25519')))
)
const [ANN, BEN] = PEERS as [PeerId, PeerId]
const AGENT = 'halley/usual'
const [TCP, UDP] = ['/ip4/192.0.2.1/tcp/4001', '/ip4/192.0.2.1/udp/4001']
const LOCAL = { from: '/ip4/127.0.0.1/tcp/9', addresses: ['/ip4/127.0.0.1/tcp/4001'] }
const bytesOf = (address: string) => Buffer.from(multiaddr(address).bytes)

/** The pieces of a home's report, which names these peers as the nearest. */
function answersOf(changed: Partial<Report> = {}, named: readonly PeerId[] = []): Uint8Array[] {
  const peers = named.map((id) => encodePeer(id.toMultihash().bytes, [bytesOf(TCP)]))
  const nearest = encodeMessage(TYPES.findNode, undefined, peers)
  const report = { agent: AGENT, metAs: undefined, addresses: [bytesOf(TCP)], nearest, ...changed }
  return Array.from({ length: piecesOf(encodeAnswer(report, 0)) }, (_, piece) =>
    encodeAnswer(report, piece)
  )
}

/**
 * How a peer connects: `from` is the connection's far end, and `addresses` are those that it lists.
 */
interface Arrival {
  readonly from?: string
  readonly addresses?: string[]
  readonly direct?: boolean
  readonly direction?: string
}

/**
 * The parts of one node. Its questions are not sent, but noted in `world.exchanges`, and
 * `world.reply` answers them: undefined is silence, and an empty list is an answer without a
 * report.
 */
function setUp(t: TestContext, smallNetwork = 0) {
  const pass = stopTime(t)
  const roster = new Roster({ self: `${SELF}`, forgetAfterMs: 60_000, positionOf: nodePosition })
  const named = new NamedNodes()
  const connections: Connection[] = []
  const world = {
    visitors: [] as PeerId[],
    own: [TCP],
    grown: 0,
    exchanges: [] as Exchange[],
    /** What the parts tell the rest of the node. */
    told: [] as string[],
    reply: (_: Exchange): Uint8Array[] | undefined | Promise<Uint8Array[] | undefined> => []
  }
  t.mock.method(Asker.prototype, 'ask', async (exchange: Exchange) => {
    world.exchanges.push(exchange)
    return world.reply(exchange)
  })
  const host = {
    addEventListener() {},
    getConnections: (id?: PeerId) =>
      connections.filter(({ remotePeer }) => id?.equals(remotePeer) ?? true),
    getMultiaddrs: () => world.own.map((one) => multiaddr(one))
  }
  const table = {
    add: async (_: PeerId, addresses: string[]) => world.told.push(`table ${addresses}`),
    nearest: () => [`${ANN}`],
    encoded: () => new Uint8Array()
  }
  const access = { isVisitor: (id: PeerId) => world.visitors.some((one) => one.equals(id)) }
  const presence = new Presence(host as never, access as never, roster, table as never, tuned({}), {
    events: { onSighted: (_: string, agent: string) => world.told.push(agent) },
    onNewNode: () => world.told.push('new'),
    onAddresses: (_: string, addresses: string[]) => world.told.push(`at ${addresses}`)
  } as never)
  const datagrams = new Datagrams({
    ...{ host, table, roster, named, presence, smallNetwork, privateKey: KEY.raw },
    cluster: {
      whyOutdated: (agent: string) => (agent === 'halley/outdated' ? 'it is too old' : undefined)
    },
    credentials: () => ({ id: 'one', keys: [] }),
    asHome: () => ({ agent: AGENT }),
    onGrown: () => world.grown++
  } as never)
  t.after(() => [datagrams, presence].map((part) => part.stop()))

  function connect(
    peer: PeerId,
    { from = '/ip4/192.0.2.1/tcp/9', addresses = [TCP], ...rest }: Arrival = {}
  ) {
    const remoteAddr = multiaddr(from)
    const connection = {
      remotePeer: peer,
      remoteAddr,
      direct: true,
      direction: 'inbound',
      status: 'open',
      ...rest
    } as Connection
    connections.push(connection)
    roster.reached(`${peer}`, addresses, 0)
    datagrams.onHome(connection, addresses)
    return connection
  }
  return {
    ...{ world, pass, roster, presence, table, datagrams, connect },
    /** A third node names the peer with this UDP address. The titles call that its "word". */
    name: (peer: PeerId, udp = UDP) =>
      named.add({ id: Buffer.from(peer.toMultihash().bytes), addresses: [TCP, udp].map(bytesOf) }),
    ask: (peer: PeerId) => datagrams.ask(`${peer}`, Buffer.from('key'), { signal: t.signal }),
    /** The exchanges since the last call. */
    sent: () =>
      world.exchanges
        .splice(0)
        .map(({ to, position }) => `${position ? 'ask' : 'test'} ${to.host} ${to.port}`),
    udpOf: (peer: PeerId) => roster.get(`${peer}`)?.udpAddress
  }
}

const untilAborted = ({ signal }: Exchange) =>
  new Promise<undefined>((resolve) => signal.addEventListener('abort', () => resolve(undefined)))

describe('the test of a home', () => {
  it('goes only to the IP address of a direct connection, at a plain TCP port that the home has there', async (t) => {
    const { connect, sent, pass, udpOf } = setUp(t)
    // How the peer connects, and the address at which it is then tested, if any.
    const cases: [object, string?][] = [
      [{}, UDP],
      [{ addresses: ['/ip4/192.0.2.2/tcp/1', `${TCP}/p2p/${ANN}`] }, UDP],
      [{ addresses: ['/dns4/a.example/tcp/4001'] }, UDP],
      [{ addresses: ['/dns/a.example/tcp/4001'] }, UDP],
      [
        { addresses: ['/ip6/2001:db8::1/tcp/4001'], from: '/ip6/2001:db8::1/tcp/9' },
        '/ip6/2001:db8::1/udp/4001'
      ],
      [{ addresses: ['/ip4/192.0.2.2/tcp/4001'] }],
      [{ addresses: [`${TCP}/ws`] }],
      [{ addresses: [TCP, `/ip4/192.0.2.2/tcp/1/p2p/${BEN}/p2p-circuit`] }],
      [{ addresses: ['/dns4/a.example/tcp/4001'], from: '/dns4/a.example/tcp/4001' }],
      [{ direct: false }],
      [{ from: `${UDP}/p2p/${ANN}` }]
    ]
    for (const [changed, expected] of cases) {
      connect(ANN)
      await pass(0)
      sent()
      connect(ANN, changed)
      await pass(0)
      assert.deepEqual(
        [udpOf(ANN), sent().length],
        [expected, expected ? 1 : 0],
        JSON.stringify(changed)
      )
    }
  })

  it('is left out only by a dialler that has another’s word, until a question goes unanswered', async (t) => {
    const { connect, name, sent, pass, udpOf, ask, world } = setUp(t)
    const isTested = async (peer: PeerId, direction: string) => {
      sent()
      connect(peer, { direction })
      await pass(0)
      return sent().length > 0
    }
    name(ANN)
    name(BEN, '/ip4/192.0.2.1/udp/1')
    assert.deepEqual([await isTested(ANN, 'outbound'), udpOf(ANN)], [false, UDP])
    assert.deepEqual(
      [await isTested(ANN, 'inbound'), await isTested(BEN, 'outbound')],
      [true, true]
    )
    await ask(ANN)
    assert.equal(await isTested(ANN, 'outbound'), false)
    world.reply = () => undefined
    await ask(ANN)
    await pass(0)
    assert.ok(sent().includes('test 192.0.2.1 4001'))
    assert.deepEqual([udpOf(ANN), await isTested(ANN, 'outbound')], [undefined, true])
    await ask(ANN)
    assert.deepEqual(sent(), [], 'what a connection has shown takes precedence over a word')
  })

  it('ends after five seconds or with the node, and one that has failed is repeated at the latest address', async (t) => {
    const { connect, datagrams, sent, pass, udpOf, world, ask } = setUp(t)
    connect(BEN)
    world.reply = untilAborted
    const connection = connect(ANN)
    const { signal } = world.exchanges[1]!
    datagrams.onHome(connection, ['/ip4/192.0.2.1/tcp/4002'])
    await pass(4_999)
    assert.deepEqual([signal.aborted, sent().length], [false, 2])
    await pass(1)
    assert.deepEqual([signal.aborted, udpOf(ANN)], [true, undefined])
    world.reply = () => []
    await pass(120_000, 5_000)
    assert.deepEqual([sent(), udpOf(ANN)], [['test 192.0.2.1 4002'], '/ip4/192.0.2.1/udp/4002'])

    world.reply = (exchange) => (exchange.position ? undefined : untilAborted(exchange))
    await Promise.all([ask(ANN), ask(ANN)])
    const tests = world.exchanges.splice(0).filter(({ position }) => !position)
    datagrams.stop()
    connect(PEERS[2]!)
    assert.deepEqual([tests.map((one) => one.signal.aborted), sent()], [[true], []])
  })

  it('spares loopback while the network is small, and is then repeated with a backoff', async (t) => {
    const { connect, sent, pass, world, roster } = setUp(t, 4)
    world.reply = ({ to }) => (to.host === '127.0.0.1' ? undefined : [])
    connect(ANN, LOCAL)
    const closed = connect(BEN, LOCAL)
    connect(PEERS[2]!)
    await pass(60_000, 10_000)
    assert.deepEqual([sent(), world.grown], [['test 192.0.2.1 4001'], 0])
    connect(PEERS[3]!, { direct: false })
    connect(PEERS[4]!, { direct: false })
    assert.deepEqual([sent().length, world.grown], [2, 1])
    Object.assign(closed, { status: 'closed' })
    // The regular retests skip a node that is not in the roster.
    for (const peer of [ANN, BEN]) roster.remove(`${peer}`)
    const times: number[] = []
    for (let ms = 500; ms <= 60_000; ms += 500) {
      await pass(500)
      times.push(...sent().map(() => ms))
    }
    // The pauses are 0.5, 2 and 8 s. Only the open connection is tested.
    assert.deepEqual(times, [500, 2_500, 10_500])
    assert.equal(tuned({}).smallNetwork, 20)
  })
})

describe('a question', () => {
  it('enters the home like a parted peer, and yields up to twenty other nodes', async (t) => {
    const { name, ask, world, roster, sent } = setUp(t)
    assert.deepEqual([await ask(ANN), sent()], [undefined, []])
    name(ANN)
    const addresses = [TCP, '/unix/socket'].map(bytesOf)
    world.reply = () => answersOf({ metAs: 'late', addresses }, [SELF, ...PEERS])
    assert.deepEqual(await ask(ANN), PEERS.slice(1, 21).map(String))
    assert.deepEqual(world.exchanges[0]!.position, targetOf('key').position)
    const { connected, hasParted, isOnlySighted, metAs } = roster.get(`${ANN}`)!
    assert.deepEqual([connected, hasParted, isOnlySighted, metAs], [false, true, true, 'late'])
    assert.deepEqual(world.told.splice(0), ['new', `at ${TCP}`, AGENT, `table ${TCP},${UDP}`])

    name(ANN, '/ip4/192.0.2.9/udp/1')
    world.reply = () => answersOf()
    await ask(ANN)
    assert.deepEqual(
      [world.told.splice(0), sent().at(-1)],
      [[`table ${TCP},${UDP}`], 'ask 192.0.2.1 4001']
    )
    const [agent, moved] = ['halley/later', '/ip4/192.0.2.1/tcp/1']
    world.reply = () => answersOf({ agent, addresses: [bytesOf(moved)] })
    await ask(ANN)
    assert.deepEqual(world.told, [`at ${moved}`, agent, `table ${moved},${UDP}`])
    assert.equal(roster.get(`${ANN}`)!.metAs, 'late')
  })

  it('counts for nothing if the report is missing or invalid, of an outdated node, of a visitor, or late', async (t) => {
    const { name, ask, world, roster, presence } = setUp(t)
    name(ANN)
    const odd = [
      { agent: 'halley/outdated' },
      { addresses: [bytesOf('/unix/a')] },
      { nearest: Uint8Array.of(255) }
    ]
    for (const answers of [
      undefined,
      [],
      [Buffer.alloc(100, 255)],
      ...odd.map((one) => answersOf(one))
    ]) {
      world.reply = () => answers
      assert.equal(await ask(ANN), undefined)
    }
    world.reply = () => answersOf()
    world.visitors = [ANN]
    assert.equal(await ask(ANN), undefined)
    world.visitors = []
    presence.stop()
    assert.deepEqual([await ask(ANN), roster.size], [undefined, 0])
  })

  it('goes to no lost node, no other kind of key, no port 0 and no multicast address', async (t) => {
    const { name, ask, roster, presence, sent } = setUp(t)
    const other = peerIdFromPrivateKey(await generateKeyPair('secp256k1'))
    roster.reached(`${ANN}`, [TCP], 0)
    roster.lost(`${ANN}`, 0)
    presence.redial([`${BEN}`])
    for (const peer of [ANN, BEN, other]) await (name(peer) && ask(peer))
    const hosts = [
      'ip4/224.0.0.1',
      'ip4/239.255.255.250',
      'ip6/ff02::1',
      'ip6/::ffff:224.0.0.1',
      'ip4/240.0.0.1',
      'ip6/fe00::1'
    ]
    for (const udp of ['/ip4/192.0.2.1/udp/0', ...hosts.map((host) => `/${host}/udp/1`)])
      await (name(PEERS[2]!, udp) && ask(PEERS[2]!))
    assert.deepEqual(sent(), ['ask 240.0.0.1 1', 'ask fe00::1 1'])
  })

  it('leaves the entry of a connected home as it is, and does not revive one that was lost meanwhile', async (t) => {
    const { connect, ask, world, roster, pass } = setUp(t)
    connect(ANN)
    await pass(0)
    world.reply = () => answersOf({ addresses: [bytesOf('/ip4/192.0.2.9/tcp/1')] }, [BEN])
    assert.deepEqual(await ask(ANN), [`${BEN}`])
    const asked = ask(ANN)
    roster.lost(`${ANN}`, 0)
    assert.deepEqual([await asked, roster.get(`${ANN}`)!.addresses], [undefined, [TCP]])
  })

  it('is put on a stream as well if it fails or is overdue, and a node that has to be known uses only that', async (t) => {
    const { name, world, roster, presence, table, datagrams, pass, sent } = setUp(t)
    name(ANN)
    const steps: string[] = []
    t.mock.method(presence, 'reach', async () => void steps.push('dial'))
    const ask = async () => (steps.push('stream') ? [] : undefined)
    const init = {
      roster,
      presence,
      table,
      datagrams,
      ask,
      stores: false,
      tuning: tuned({}),
      rangeOf() {}
    }
    const overlay = new Overlay(init as never)
    t.after(() => overlay.stop())
    const lookUp = async (reply: typeof world.reply) => {
      world.reply = reply
      await overlay.closest('key', 3, { isFull: true })
      await pass(0)
      return [sent().length, steps.splice(0).join()]
    }
    assert.deepEqual(await lookUp(() => answersOf()), [1, ''])
    assert.deepEqual(await lookUp(() => undefined), [1, 'stream,dial'])
    let overdue: AbortSignal | undefined
    const late = (exchange: Exchange) => {
      overdue = exchange.signal
      for (let count = 0; count < 2; count++) exchange.onOverdue!()
      return untilAborted(exchange)
    }
    assert.deepEqual(await lookUp(late), [1, 'stream,dial'])
    await pass(5_000)
    assert.ok(overdue?.aborted)
    overlay.core.lookAround()
    await pass(0)
    assert.deepEqual([sent(), steps.splice(0)], [[], ['stream', 'dial']])
    world.reply = untilAborted
    void overlay.closest('key', 3, { isFull: true })
    overlay.stop()
    await pass(0)
    assert.deepEqual([world.exchanges[0]!.signal.aborted, steps], [true, []])
  })
})

it('a port seems closed to a home among more than twenty, after sixteen peers and ten minutes without a question', async (t) => {
  const { connect, datagrams, roster, pass, world } = setUp(t)
  // A packet that begins with 1 is a valid question, and one that begins with 0 is not.
  const answers = t.mock.method(Answerer.prototype, 'answer', (packet: Uint8Array) =>
    packet[0] ? packet : undefined
  )
  const meet = (count: number) => PEERS.slice(0, count).map((peer) => connect(peer))
  meet(20)
  assert.equal(datagrams.closedPort, undefined)
  meet(21)
  datagrams.answer(Uint8Array.of(0), '192.0.2.1')
  assert.equal(datagrams.closedPort, 4001)
  datagrams.answer(Uint8Array.of(1), '192.0.2.1')
  assert.equal(answers.mock.calls[1]!.arguments[1], '192.0.2.1')
  meet(16)
  await pass(599_999)
  assert.equal(datagrams.closedPort, undefined)
  await pass(2)
  assert.equal(datagrams.closedPort, 4001)
  world.own = [`${TCP}/ws`]
  assert.equal(datagrams.closedPort, undefined)
  world.own = [TCP]
  datagrams.answer(Uint8Array.of(1), '192.0.2.1')
  meet(15)
  roster.hasSelf = false
  meet(1)
  await pass(600_001)
  assert.equal(datagrams.closedPort, undefined)
})

it('a node lists its own addresses for its answers once in five seconds', async (t) => {
  const { world, pass, datagrams } = setUp(t)
  const reported = () => {
    const staticKey = staticKeyOf(KEY.publicKey.raw)
    const terms = { prologue: prologueOf('one'), psk: new Uint8Array(32), staticKey }
    const question = writeQuestion(
      terms,
      encodeQuestion({ piece: 0, position: new Uint8Array(32) })
    )
    const answer = question.readAnswer(
      datagrams.answer(withHeader(terms, question.message), '192.0.2.9')!
    )
    return decodeAnswers([answer])?.addresses.map((bytes) => `${multiaddr(bytes)}`)
  }
  assert.deepEqual(reported(), [TCP])
  world.own = [`${TCP}/ws`]
  await pass(4_900)
  assert.deepEqual(reported(), [TCP])
  await pass(200)
  assert.deepEqual(reported(), world.own)
})
