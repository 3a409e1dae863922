// Peers that send well-formed messages with odd fields. Each loses its connection, is reported, and
// the node continues.
import assert from 'node:assert/strict'
import { after, describe, it, type TestContext } from 'node:test'
import type { Connection, Stream } from '@libp2p/interface'
import * as fc from 'fast-check'
import { until } from '../../../../test/support/wait.ts'
import { peerAddresses } from '../src/addresses.ts'
import type { Host } from '../src/libp2p/host.ts'
import { encodeFrames } from '../src/links/frames.ts'
import type { Network } from '../src/port.ts'
import {
  DIAL_BACK_PROTOCOL,
  HALLEY_PROTOCOL,
  HANDSHAKE_PROTOCOL,
  INTRODUCTION_PROTOCOL,
  PARTING_PROTOCOL,
  RELAY_PROTOCOL,
  RELAYED_PROTOCOL
} from '../src/protocol.ts'
import { JsonChannel } from '../src/reach/json-channel.ts'
import {
  isEndpoint,
  readDialBackAnswer,
  readPunchOffer,
  readRefusal,
  readSignal
} from '../src/reach/messages.ts'
import { bytes, Recorder } from './recorder.ts'
import { addressOf, startHost, startNode, stopAll } from './world.ts'

after(stopAll)

const LONG_MS = 60_000
const GREETING = { former: [], isFree: true, placement: 'any', nonce: 'n' }

/** `talking` and `framing` write to a stream in the two encodings that the protocols use. */
const talking = (message: object) => (stream: Stream) =>
  new JsonChannel(stream, LONG_MS).send(message)
const framing =
  (...messages: readonly unknown[]) =>
  (stream: Stream) =>
    stream.send(encodeFrames(messages.map((message) => bytes(JSON.stringify(message)))))

/** A node with its recorder, and a bare libp2p host that plays its peer. */
async function meet(t: TestContext): Promise<[Recorder, Network, Host]> {
  const recorder = new Recorder()
  return [recorder, await startNode(recorder), await startHost(t)]
}

/** Checks that the node reports exactly one fault, of this peer in this protocol, and hangs up. */
async function blamed(recorder: Recorder, peer: Host, connection: Connection, protocol: string) {
  await recorder.until('a fault', () => recorder.faults.length > 0)
  await until(() => connection.status !== 'open', 'the end of the connection')
  assert.deepEqual(
    recorder.faults.map((fault) => [fault.peer, fault.details.protocol]),
    [[peer.peerId.toString(), protocol]]
  )
}

describe('an invalid request ends its connection', () => {
  for (const [what, protocol, send] of [
    ['a port that is text', DIAL_BACK_PROTOCOL, talking({ port: '1' })],
    ['a list', DIAL_BACK_PROTOCOL, talking([])],
    ['a client that is an object', RELAY_PROTOCOL, talking({ to: { toString: 1 } })],
    ['a long message', RELAY_PROTOCOL, talking({ to: 'x'.repeat(5_000) })],
    ['a sender that is no peer', RELAYED_PROTOCOL, talking({ from: '12/../x' })],
    ['a greeting that is null', HANDSHAKE_PROTOCOL, framing(null)],
    [
      'an introduction without addresses',
      INTRODUCTION_PROTOCOL,
      framing({ agent: 'halley', protocols: [] })
    ],
    ['an offer to part that is a list', PARTING_PROTOCOL, talking([])],
    ['greetings without end', HANDSHAKE_PROTOCOL, framing(GREETING, GREETING, GREETING)]
  ] as const)
    it(what, async (t) => {
      const [recorder, node, peer] = await meet(t)
      const connection = await peer.dial(addressOf(node))
      await send(await connection.newStream(protocol))
      await blamed(recorder, peer, connection, protocol)
    })

  it('a frame that the node fails to handle', async (t) => {
    const [recorder, node, peer] = await meet(t)
    recorder.answer = () => {
      throw new Error('a bug\nwith two lines')
    }
    const connection = await peer.dial(addressOf(node))
    framing(1)(await connection.newStream(HALLEY_PROTOCOL))
    await blamed(recorder, peer, connection, HALLEY_PROTOCOL)
    assert.equal(recorder.faults[0]?.message, 'a frame could not be handled: a bug?with two lines')
  })
})

describe('an invalid answer ends its connection', () => {
  const answering = (answer: object) => async (stream: Stream) => {
    const channel = new JsonChannel(stream, LONG_MS)
    await channel.receive(readSignal)
    await channel.send(answer)
  }

  for (const answer of [
    { isOpen: true },
    { isOpen: true, at: '/ip4/203.0.113.1/tcp/1' },
    { refusal: {} }
  ])
    it(`${JSON.stringify(answer)} to a dial-back`, async (t) => {
      const peer = await startHost(t)
      await peer.handle(DIAL_BACK_PROTOCOL, answering(answer))
      const recorder = new Recorder()
      const node = await startNode(recorder, {
        bootstrap: peer.getMultiaddrs().map(String),
        joinTimeoutMs: 0
      })
      await recorder.until('a fault', () => recorder.faults.length > 0)
      assert.equal(recorder.faults[0]?.details.protocol, DIAL_BACK_PROTOCOL)
      assert.equal(node.addresses().length, 1)
      await node.stop()
    })

  it('of the client of a relay, and not that of the peer that wants to reach it', async (t) => {
    const [recorder, relay, client] = await meet(t)
    await client.handle(RELAYED_PROTOCOL, answering([]), { force: true })
    const ask = async (connection: Connection, request: object): Promise<string | undefined> => {
      const channel = new JsonChannel(await connection.newStream(RELAY_PROTOCOL), LONG_MS)
      await channel.send(request)
      return channel.receive(readRefusal)
    }
    const [guilty, innocent] = [
      await client.dial(addressOf(relay)),
      await (await startHost(t)).dial(addressOf(relay))
    ]
    assert.equal(await ask(guilty, {}), undefined)
    assert.equal(
      await ask(innocent, { to: client.peerId.toString() }),
      'that node does not take the connection'
    )
    await blamed(recorder, client, guilty, RELAYED_PROTOCOL)
    assert.equal(innocent.status, 'open')
  })
})

describe('a parser', () => {
  const odd = (...likely: readonly unknown[]) =>
    fc.oneof(fc.constantFrom(...likely), fc.jsonValue())
  const host = odd('127.0.0.1', '::1', 'fe80::1%eth0', '1.2.3', 'localhost', '::ffff:1.2.3.4')
  /** Each input must be refused, or be safe as it was parsed. Both must occur. */
  async function check<I, T>(
    inputs: fc.Arbitrary<I>,
    parse: (input: I) => T,
    isSafe: (parsed: T) => boolean
  ): Promise<void> {
    const outcomes = new Set<string>()
    const property = fc.property(inputs, (input) => {
      let parsed: T
      try {
        parsed = parse(input)
      } catch (error) {
        outcomes.add('refused')
        return /^Error: "\w+" is not /.test(String(error))
      }
      outcomes.add('passed on')
      return isSafe(parsed)
    })
    await fc.assert(property, { seed: 1, numRuns: 1_000 })
    assert.equal(outcomes.size, 2, `all were ${[...outcomes]}`)
  }

  it('passes on only offers that the UDP socket can use', async () => {
    const at = fc.array(fc.oneof(fc.record({ host, port: odd(0, 1, 65_536, 1.5) }), fc.jsonValue()))
    const offers = fc.record({ token: odd('0a', 'a b'), id: odd(1, 2 ** 32, -1), at })
    await check(
      offers,
      readPunchOffer,
      (offer) => offer.id >>> 0 === offer.id && offer.at.length <= 4 && offer.at.every(isEndpoint)
    )
  })

  it('passes on only dialled addresses that can be announced', async () => {
    const at = fc.tuple(
      fc.constantFrom('ip4', 'ip6', 'dns'),
      host,
      fc.constantFrom('4001', '1', '4001/p2p-circuit')
    )
    await check(
      at.map(([family, ip, rest]) => `/${family}/${typeof ip === 'string' ? ip : ''}/tcp/${rest}`),
      (address) => readDialBackAnswer({ at: address, isOpen: true }, 4001),
      (answer) => answer === undefined || peerAddresses([answer.at]).length === 1
    )
  })
})
