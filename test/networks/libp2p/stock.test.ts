// One list of tests, which a stock libp2p node and the libp2p of a Halley node both have to pass.
// Their peers are stock nodes.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { gossipsub } from '@libp2p/gossipsub'
import { identify, identifyPush } from '@libp2p/identify'
import {
  type IdentifyResult,
  KEEP_ALIVE,
  type Libp2p,
  type ServiceMap,
  type Stream
} from '@libp2p/interface'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { PING_PROTOCOL, ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { byteStream, lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import type { CreateNodeOptions } from 'halley'
import { eventually, until } from '../../support/wait.ts'
import { ECHO, echo, say, startNode, startPlain } from './nodes.ts'

type Start = <Services extends ServiceMap>(
  t: TestContext,
  options?: Pick<CreateNodeOptions<Services>, 'services' | 'transports'> & { listen?: string[] }
) => Promise<Libp2p<Services>>

const LOOPBACK = '/ip4/127.0.0.1/tcp/0'
const PATIENT = { timeout: 60_000 }
const LIMITED = { runOnLimitedConnection: true }

const stock: Start = (t, { services, transports = [], listen = [LOOPBACK] } = {}) =>
  startPlain(t, {
    addresses: { listen },
    transports: [tcp(), ...transports],
    services: {
      identify: identify(PATIENT),
      push: identifyPush({ ...PATIENT, debounce: 50, maxInboundStreams: 4, maxOutboundStreams: 4 }),
      ping: ping(),
      ...(services as object)
    }
  }) as never

const halley: Start = async (t, options) => (await startNode(t, options)).libp2p

const madeUpId = async () => peerIdFromPrivateKey(await generateKeyPair('Ed25519'))

/** Ignores pushes, which have no key. */
function identifiedBy(node: Libp2p): Promise<IdentifyResult> {
  return new Promise((resolve) =>
    node.addEventListener('peer:identify', ({ detail }) => detail.publicKey && resolve(detail))
  )
}

async function meet(node: Libp2p, peer: Libp2p): Promise<IdentifyResult> {
  const [result] = await Promise.all([
    identifiedBy(node),
    identifiedBy(peer),
    peer.dial(node.getMultiaddrs())
  ])
  return result
}

function testPeers(start: Start): void {
  it('stores what the program says of a peer, reports it, and refuses what is invalid', async (t) => {
    const [node, id] = [await start(t), await madeUpId()]
    const { peerStore } = node
    const events: string[] = []
    for (const name of ['peer:discovery', 'peer:update'] as const)
      node.addEventListener(name, () => events.push(name))
    const multiaddrs = Array.from({ length: 60 }, (_, at) =>
      multiaddr(`/ip4/127.0.0.1/udp/${at + 1}/quic-v1`)
    )
    await peerStore.merge(id, { multiaddrs, tags: { brief: { ttl: 1 }, lasting: { value: 7 } } })
    assert.deepEqual(events, ['peer:discovery', 'peer:update'])
    await until(async () => [...(await peerStore.get(id)).tags.keys()].join() === 'lasting')
    assert.equal((await peerStore.get(id)).addresses.length, 60)
    await assert.rejects(peerStore.merge(id, { tags: { high: { value: 101 } } }), /between 0-100/)
    await assert.rejects(peerStore.get(id, { signal: AbortSignal.abort() }), { name: 'AbortError' })
  })

  it('identifies a node of its kind in full, and keeps its metadata', async (t) => {
    const [node, peer] = [await start(t), await start(t)]
    await node.peerStore.merge(peer.peerId, { metadata: { note: Uint8Array.of(1) } })
    const { signedPeerRecord, publicKey, protocolVersion } = await meet(node, peer)
    assert.deepEqual(
      [signedPeerRecord?.addresses.length, publicKey?.length, protocolVersion],
      [1, 36, 'ipfs/0.1.0']
    )
    const { metadata, protocols } = await node.peerStore.get(peer.peerId)
    assert.ok(metadata.has('note') && metadata.has('AgentVersion'))
    assert.deepEqual(protocols.toSorted(), peer.getProtocols())
  })

  it('tells a topology when a peer gains a protocol, loses it, and leaves', async (t) => {
    // Automatic pushes are off, because one could arrive after the peer has left.
    const services = {
      push: identifyPush({ ...PATIENT, runOnSelfUpdate: false, debounce: 0, maxOutboundStreams: 4 })
    }
    const [node, peer] = [await start(t), await stock(t, { services })]
    const push = () => peer.services.push.push()
    let isMember = false
    const set = (value: boolean) => () => {
      isMember = value
    }
    await node.register(ECHO, { onConnect: set(true), onDisconnect: set(false) })
    await meet(node, peer)
    for (const leave of [() => peer.unhandle(ECHO).then(push), () => peer.stop()]) {
      await peer.handle(ECHO, echo).then(push)
      await until(() => isMember)
      await leave()
      await until(() => !isMember)
    }
  })

  it('redials a peer with the tag keep-alive, also after a failed dial', async (t) => {
    let dials = 0
    const connectionGater = { denyInboundConnection: () => ++dials === 2 }
    const [node, peer] = [await start(t), await startPlain(t, { connectionGater })]
    const connection = await node.dial(peer.getMultiaddrs())
    await node.peerStore.merge(peer.peerId, { tags: { [KEEP_ALIVE]: {} } })
    await connection.close()
    await until(() => dials === 3 && node.getPeers().length === 1)
  })

  it('answers many pings on one stream, also if the peer’s identify is invalid or silent', async (t) => {
    const node = await start(t)
    const invalid = (stream: Stream) =>
      lpStream(stream)
        .write(Uint8Array.of(10, 1, 0))
        .then(() => stream.close())
    for (const answer of [invalid, () => {}]) {
      const peer = await startPlain(t)
      await peer.handle('/ipfs/id/1.0.0', answer)
      const connection = await peer.dial(node.getMultiaddrs())
      await invalid(await connection.newStream('/ipfs/id/push/1.0.0'))
      const pings = byteStream(await connection.newStream(PING_PROTOCOL))
      for (let count = 0; count < 10; count++) {
        await pings.write(new Uint8Array(20 * 32))
        await pings.read({ bytes: 20 * 32 })
      }
      assert.equal(connection.status, 'open')
    }
  })

  it('takes megabytes from a peer that is not identified yet', async (t) => {
    const [node, peer] = [await start(t), await startPlain(t)]
    await peer.handle('/ipfs/id/1.0.0', () => {})
    await node.handle(ECHO, echo)
    const texts = [...'abcdefgh'].map((letter) => letter.repeat(200_000))
    assert.deepEqual(
      await Promise.all(texts.map((text) => say(peer, node.getMultiaddrs(), text))),
      texts
    )
  })
}

function testServices(start: Start): void {
  it('gossips with a peer that has many protocols', async (t) => {
    const services = { pubsub: gossipsub() }
    const [node, peer] = [await start(t, { services }), await stock(t, { services })]
    for (let at = 0; at < 40; at++)
      await peer.handle(`/chain/requests/blocks_by_range_${at}/1/snappy`, echo)
    const received: number[] = []
    peer.services.pubsub.addEventListener('message', ({ detail }) => received.push(...detail.data))
    for (const one of [node, peer]) one.services.pubsub.subscribe('news')
    await meet(node, peer)
    await until(
      () =>
        node.services.pubsub.getSubscribers('news').length +
          peer.services.pubsub.getSubscribers('news').length ===
        2
    )
    await node.services.pubsub.publish('news', Uint8Array.of(7))
    await until(() => received.includes(7))
  })

  it('stores records in a kad-dht of the program', async (t) => {
    const records = kadDHT({
      clientMode: false,
      peerInfoMapper: passthroughMapper,
      allowQueryWithZeroPeers: true,
      validators: { test: async () => {} },
      selectors: { test: () => 0 }
    })
    const options = { services: { records } }
    const [node, writer, key] = [
      await start(t, options),
      await stock(t, options),
      Buffer.from('/test/key')
    ]
    await meet(node, writer)
    await until(async () => (await writer.peerStore.get(node.peerId)).tags.has('kad-peer'))
    await writer.contentRouting.put(key, Uint8Array.of(7))
    await writer.stop()
    assert.deepEqual([...(await node.contentRouting.get(key))], [7])
  })

  it('looks for a circuit relay while it is alone, and takes the first that it meets', async (t) => {
    const node = await start(t, {
      transports: [circuitRelayTransport()],
      listen: ['/ip4/127.0.0.1/tcp/0', '/p2p-circuit']
    })
    const relay = await stock(t, { services: { relay: circuitRelayServer() } })
    await node.dial(relay.getMultiaddrs())
    await eventually(async () => assert.match(node.getMultiaddrs().join(), /p2p-circuit/))
  })

  for (const role of ['relay', 'listener', 'dialler'])
    it(`is the ${role} of a circuit relay`, async (t) => {
      const as = (name: string): Start => (name === role ? start : stock)
      const relay = await as('relay')(t, { services: { relay: circuitRelayServer() } })
      const [circuit, transports] = [
        `${relay.getMultiaddrs()[0]}/p2p-circuit`,
        [circuitRelayTransport()]
      ]
      const listener = await as('listener')(t, { transports, listen: [circuit] })
      const dialler = await as('dialler')(t, { transports })
      await listener.handle(ECHO, echo, LIMITED)
      const connection = await dialler.dial(listener.getMultiaddrs())
      const messages = lpStream(await connection.newStream(ECHO, LIMITED))
      await messages.write(Uint8Array.of(7))
      assert.deepEqual([...(await messages.read()).subarray()], [7])
      assert.notEqual(connection.limits, undefined)
      for (const [one, other] of [
        [listener, dialler],
        [dialler, listener]
      ] as const)
        await eventually(async () =>
          assert.ok((await one.peerStore.get(other.peerId)).metadata.has('AgentVersion'))
        )
    })
}

for (const [name, start] of Object.entries({ stock, Halley: halley }))
  describe(`a ${name} node`, () => {
    testPeers(start)
    testServices(start)
  })
