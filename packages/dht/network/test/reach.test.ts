// Nodes that nobody can dial: they find that out, and reach each other through relays. Here they
// cannot be dialled because they do not listen. `npm run nat` has routers.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { after, describe, it, type TestContext } from 'node:test'
import type { Connection, PeerId } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { until } from '../../../../test/support/wait.ts'
import type { Host } from '../src/libp2p/host.ts'
import type { Network } from '../src/port.ts'
import { DIAL_BACK_PROTOCOL, RELAY_PROTOCOL } from '../src/protocol.ts'
import { DialBack } from '../src/reach/dial-back.ts'
import { addressesToTry } from '../src/reach/direct-upgrades.ts'
import { JsonChannel } from '../src/reach/json-channel.ts'
import { OwnNetworks } from '../src/reach/own-networks.ts'
import { type DialBackResult, Reachability, verdictOf } from '../src/reach/reachability.ts'
import { BandwidthLimit, Relay } from '../src/reach/relay.ts'
import { behindRelay } from '../src/reach/relayed-transport.ts'
import { bytes, Recorder } from './recorder.ts'
import { plainHost, startHost, startNode, stopAll, type Tuning } from './world.ts'

after(stopAll)

const HIDDEN: Tuning = { listen: [], redialFirstMs: 20, redialMaxMs: 200 }

/** On a busy machine a dial may take long. */
const PATIENT: Tuning = { ...HIDDEN, dialTimeoutMs: 60_000 }

/** Sends a frame until it arrives. The sender is told of each one that cannot be sent. */
async function deliver(
  text: string,
  [from, atFrom]: [Network, Recorder],
  [to, atTo]: [Network, Recorder]
) {
  const hasArrived = (): boolean => atTo.texts().includes(text)
  while (!hasArrived()) {
    const { lost } = atFrom
    from.send(to.self, bytes(text))
    await atTo.until(`${text}, or a report`, () => hasArrived() || atFrom.lost > lost)
  }
}

const lan = { address: '192.168.1.5', netmask: '255.255.255.0', cidr: '192.168.1.5/24', mac: '' }

const relaysOf = (network: Network): readonly string[] => network.reach?.().relays ?? []

describe('a node that cannot be dialled', () => {
  it('says so, and reaches another one through a relay', async () => {
    const relay = await startNode(new Recorder())
    const [atA, atB] = [new Recorder(), new Recorder()]
    const a = await startNode(atA, { ...PATIENT, bootstrap: relay.addresses() })
    const b = await startNode(atB, { ...PATIENT, bootstrap: relay.addresses() })
    await until(() => relay.reach?.().relaying.clients === 2, 'its clients')
    assert.equal(relay.reach?.().reachable, 'yes')
    assert.equal(a.reach?.().reachable, 'no')
    assert.deepEqual(relaysOf(a), [relay.self])
    await deliver('hello', [a, atA], [b, atB])
    await deliver('and back', [b, atB], [a, atA])
    assert.ok((relay.reach?.().relaying.relayedBytes ?? 0) > 0)
  })
})

it('a node that others can dial leaves a busy peer alone for a minute', async (t) => {
  // Loopback stands for a network behind NAT.
  t.mock.method(OwnNetworks.prototype, 'isOwn', () => false)
  const ask = t.mock.method(DialBack.prototype, 'ask', () => Promise.reject(new Error('busy')))
  const relay = await startNode(new Recorder())
  const laptop = await startNode(new Recorder(), { bootstrap: relay.addresses() })
  await until(() => relaysOf(laptop).length === 1, 'its relay')
  const asked = () =>
    ask.mock.calls.filter((call) => `${call.arguments[0]?.remotePeer}` === relay.self).length
  const before = asked()
  // Each new peer makes the node check its reachability. The first also proves it, so the node
  // gives up its relay before the second comes.
  for (let peers = 0; peers < 2; peers++) {
    const other = await startNode(new Recorder(), {
      listen: [],
      bootstrap: laptop.addresses().slice(0, 1)
    })
    await until(() => laptop.peers().some(({ id }) => id === other.self), 'the meeting')
  }
  assert.deepEqual(relaysOf(laptop), [])
  assert.deepEqual([before > 0, asked()], [true, before])
})

it('a peer that has dialled a name confirms the port of that connection, and dials no other', async (t) => {
  const first = await startNode(new Recorder())
  const port = Number(first.addresses()[0]!.split('/')[4])
  const peer = await startNode(new Recorder(), {
    listen: [],
    bootstrap: [`/dns4/localhost/tcp/${port}`]
  })
  await until(() => peer.peers().some(({ connected }) => connected), 'the meeting')
  const dial = t.mock.method(peer.libp2p, 'dial')
  const ask = (port: number, isWebSocket = false) =>
    new DialBack().ask(first.libp2p.getConnections()[0]!, { port, isWebSocket })
  const { at, isOpen } = await ask(port)
  assert.deepEqual([at, isOpen], [`/ip4/127.0.0.1/tcp/${port}`, true])
  await assert.rejects(ask(port % 1_000 || 1), /refuses/)
  await assert.rejects(ask(port, true), /refuses/)
  assert.ok(dial.mock.calls.every((call) => !call.arguments[1]?.force))
})

describe('a node awaits an address', () => {
  const own = '/ip4/127.0.0.1/tcp/1'
  const foreign = '/ip4/203.0.113.5/tcp/1'

  /** A node with one peer, which does not relay, and never answers a request to dial back. */
  function afterMeeting(
    t: TestContext,
    {
      listen = [own, foreign],
      peer = foreign,
      seenAs = own,
      announced = [] as string[],
      protocols = [DIAL_BACK_PROTOCOL]
    }
  ) {
    const host = { addEventListener() {}, getMultiaddrs: () => listen, peerId: 'self' }
    const reachability = new Reachability(
      host as never,
      { ask: () => new Promise(() => {}) } as never,
      announced
    )
    t.after(() => reachability.stop())
    const connection = {
      direct: true,
      remoteAddr: multiaddr(peer),
      remotePeer: 'peer',
      addEventListener() {}
    }
    reachability.onAdmitted(connection as never, {
      protocols,
      listenAddrs: [],
      observedAddr: multiaddr(seenAs)
    })
    return reachability
  }

  for (const [what, settings, awaits] of [
    ['if its own may be behind a firewall', {}, true],
    ['behind NAT', { seenAs: foreign }, true],
    ['if it does not listen', { listen: [] }, true],
    ['unless its operator has named one', { seenAs: foreign, announced: [foreign] }, false],
    ['if it listens only on loopback', { listen: [own] }, true],
    ['unless its peers do so too', { listen: [own], peer: own }, false],
    ['unless there is nobody to ask', { listen: [own], protocols: [] }, false]
  ] satisfies [string, Parameters<typeof afterMeeting>[1], boolean][])
    it(what, (t) => assert.equal(afterMeeting(t, settings).awaitsAddress, awaits))

  it('in a LAN only if it listens on loopback', (t) => {
    t.mock.method(OwnNetworks.prototype, 'isNear', () => true)
    assert.equal(afterMeeting(t, {}).awaitsAddress, false)
    assert.equal(afterMeeting(t, { listen: [own] }).awaitsAddress, true)
  })

  it('and knows if it has none for its peers on other machines', (t) => {
    assert.equal(afterMeeting(t, { listen: [own] }).isLocalOnly, true)
    assert.equal(afterMeeting(t, { seenAs: foreign }).isLocalOnly, true)
    assert.equal(afterMeeting(t, { listen: [] }).isLocalOnly, true)
    assert.equal(afterMeeting(t, { listen: [own, `${foreign}/p2p-circuit`] }).isLocalOnly, false)
    assert.equal(afterMeeting(t, { listen: [own], peer: own }).isLocalOnly, false)
    const withQuic = [own, '/ip4/203.0.113.5/udp/1/quic-v1']
    assert.equal(afterMeeting(t, { seenAs: foreign, listen: withQuic }).isLocalOnly, false)
  })

  it('until a bootstrap node has answered', async (t) => {
    assert.equal((await startNode(new Recorder())).awaitsAddress, false)
    // A closed port would refuse the dial, and so end the wait.
    const silent = createServer((socket) => socket.on('error', () => {}).resume())
    t.after(() => silent.close())
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    const bootstrap = [`/ip4/127.0.0.1/tcp/${(silent.address() as AddressInfo).port}`]
    const node = await startNode(new Recorder(), { bootstrap, joinTimeoutMs: 10 })
    t.after(() => node.stop())
    assert.equal(node.awaitsAddress, true)
  })
})

describe('two nodes that dial each other through one relay at once', () => {
  it('keep both connections, because each may have sent something on its own', async (t) => {
    const [relay, a] = await Promise.all([plainHost(), plainHost({ listen: [] })])
    const { promise: isConnected, resolve: connected } = Promise.withResolvers<boolean>()
    const { promise: isDialling, resolve: dialling } = Promise.withResolvers<void>()
    // The dial of B ends after that of A.
    const denyOutboundEncryptedConnection = (peer: PeerId): Promise<boolean> | boolean => {
      if (!peer.equals(a.peerId)) return false
      dialling()
      return isConnected
    }
    const b = await plainHost({ listen: [], gater: { denyOutboundEncryptedConnection } })
    t.after(() => Promise.all([a, b, relay].map((host) => host.stop())))
    const service = new Relay({ connections: 8, bytesPerSecond: 1e6 }, () => true)
    await relay.handle(RELAY_PROTOCOL, (stream, connection) => service.accept(stream, connection))
    await Promise.all([a, b, relay].map((host) => host.start()))
    const at = relay.getMultiaddrs()[0]!
    for (const host of [a, b]) {
      const stream = await host.dialProtocol(at, RELAY_PROTOCOL)
      await new JsonChannel(stream, 5_000).send({})
    }
    await until(() => service.view.clients === 2, 'its clients')
    const behind = (host: Host) => behindRelay(at).encapsulate(`/p2p/${host.peerId}`)
    const second = b.dial(behind(a))
    await isDialling
    const first = await a.dial(behind(b))
    await until(() => b.getConnections(a.peerId).length === 1, 'the first connection')
    connected(false)
    assert.equal((await second).direction, 'outbound')
    assert.deepEqual([first.status, b.getConnections(a.peerId).length], ['open', 2])
  })
})

it('a client that has reconnected to its relay stays a client when its old connection ends', async (t) => {
  const [relay, client] = await Promise.all([startHost(t), startHost(t, { listen: [] })])
  const service = new Relay({ connections: 8, bytesPerSecond: 1e6 }, () => true)
  const admitted: Connection[] = []
  await relay.handle(RELAY_PROTOCOL, async (stream, connection) => {
    await service.accept(stream, connection)
    admitted.push(connection)
  })
  for (const count of [1, 2]) {
    const connection = await client.dial(relay.getMultiaddrs()[0]!, { force: true })
    await new JsonChannel(await connection.newStream(RELAY_PROTOCOL), 60_000).send({})
    await until(() => admitted.length === count, 'the admission')
  }
  const clientsAfterEndOf = async (connection: Connection) => {
    const closed = once(connection, 'close')
    connection.abort(new Error('the connection is lost'))
    await closed
    return service.view.clients
  }
  assert.equal(await clientsAfterEndOf(admitted[0]!), 1)
  assert.equal(await clientsAfterEndOf(admitted[1]!), 0)
})

describe('a relay that is gone', () => {
  it('is replaced by the next one, and the nodes behind it stay connected', async () => {
    const relays = [await startNode(new Recorder())]
    const bootstrap = [...relays[0]!.addresses()]
    relays.push(await startNode(new Recorder(), { bootstrap }))
    bootstrap.push(...relays[1]!.addresses())
    const [atA, atB] = [new Recorder(), new Recorder()]
    const a = await startNode(atA, { ...PATIENT, bootstrap })
    const b = await startNode(atB, { ...PATIENT, bootstrap })
    await until(() => relaysOf(a).length + relaysOf(b).length === 4, 'two relays each')
    await deliver('one', [a, atA], [b, atB])
    const used = relays.find((relay) => (relay.reach?.().relaying.relayed ?? 0) > 0)
    await used?.stop()
    await atA.until('the end of the relay', () => atA.disconnected.length > 0)
    await deliver('two', [a, atA], [b, atB])
    assert.deepEqual([atA.disconnected, atB.disconnected.includes(a.self)], [[used?.self], false])
  })
})

describe('a relayed connection', () => {
  it('is replaced by a direct one, and no frame is lost or out of order', async () => {
    const relay = await startNode(new Recorder())
    // On a busy machine the old stream may need long to end.
    const patient: Tuning = { joinTimeoutMs: 0, settleTimeoutMs: 60_000 }
    const [atHidden, atOpen] = [new Recorder(), new Recorder()]
    const hidden = await startNode(atHidden, {
      ...HIDDEN,
      ...patient,
      bootstrap: relay.addresses()
    })
    await until(() => relaysOf(hidden).length > 0, 'its relay')
    const open = await startNode(atOpen, patient)
    open.learn(hidden.self, hidden.addresses())
    let sent = 0
    const sending = setInterval(() => {
      for (let batch = 0; batch < 20; batch++) open.send(hidden.self, bytes(String(sent++)))
      if (atHidden.frames.length > 0) hidden.send(open.self, bytes('answer'))
    }, 1)
    await atHidden.until('a connection', () => atHidden.texts().length > 0)
    const relayedBytes = () => relay.reach?.().relaying.relayed ?? 0
    await until(() => relayedBytes() === 0 && sent > 1_000, 'the end of the relayed connection')
    clearInterval(sending)
    await atHidden.until('all frames', () => atHidden.texts().length === sent)
    assert.deepEqual(atHidden.texts(), [...Array(sent).keys()].map(String))
    assert.deepEqual([...atHidden.undeliverable, ...atOpen.undeliverable], [])
  })
})

describe('a node behind a relay', () => {
  const relayed =
    '/ip4/203.0.113.7/tcp/1/p2p/12D3KooWLoSG7mFMvkiUuRQDPaTWQCUmQG6bkzuXXLTwV4yyFr99/p2p-circuit'
  const own = new OwnNetworks({ lan: [{ ...lan, family: 'IPv4', internal: false }] })
  for (const [what, addresses, expected] of [
    [
      'dials a peer that has no relays anywhere',
      ['/ip4/203.0.113.8/tcp/1'],
      ['/ip4/203.0.113.8/tcp/1']
    ],
    [
      'dials one that has in its own network only',
      ['/ip4/192.168.1.9/tcp/1', '/ip4/10.0.0.9/tcp/1', relayed],
      ['/ip4/192.168.1.9/tcp/1']
    ],
    ['does not dial itself', ['/ip4/192.168.1.5/tcp/1', relayed], []]
  ] as const)
    it(what, () => {
      const parsed = addresses.map((address) => multiaddr(address))
      assert.deepEqual(addressesToTry(parsed, own).map(String), expected)
    })
})

describe('the verdict', () => {
  // Each letter is the result of one peer's dial-back: `o` if it got through, `x` if not.
  const witnesses = (text: string): DialBackResult[] =>
    [...text].map((one) => ({ isOpen: one === 'o', atMs: 0 }))
  for (const [answers, expected] of [
    ['', undefined],
    ['o', true],
    ['x', false],
    ['ox', true],
    ['oxx', false]
  ] as const)
    it(`of ${answers || 'nobody'} is ${expected}`, () =>
      assert.equal(verdictOf(witnesses(answers)), expected))
})

describe('the budget of a relay', () => {
  it('lets a second of bytes pass at once, and then as many as it earns', () => {
    const budget = new BandwidthLimit(1_000)
    // The arguments are bytes and the time. The result is how long the sender must wait, in ms.
    assert.equal(budget.spend(1_000, 0), 0)
    assert.equal(budget.spend(500, 0), 500)
    assert.equal(budget.spend(0, 500), 0)
    assert.equal(budget.spend(1_500, 10_500), 500)
  })

  it('makes the sender wait that has overdrawn it, and not one that stays within its part', () => {
    const budget = new BandwidthLimit(1_000)
    const [greedy, modest] = [budget.pacer(), budget.pacer()]
    // The arguments are bytes, the number of senders, and the time. Each of two senders has a part
    // of 500 bytes a second.
    assert.equal(greedy(21_000, 2, 0), 20_000)
    assert.equal(modest(500, 2, 0), 0)
    assert.equal(modest(500, 2, 0), 1_000)
  })
})
