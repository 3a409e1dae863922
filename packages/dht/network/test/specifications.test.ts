// Tests rules of the specifications of Noise, protobuf and libp2p's Kademlia. Halley's nodes would
// work with each other even if they broke these rules.
import assert from 'node:assert/strict'
import { hkdfSync } from 'node:crypto'
import { afterEach, describe, it } from 'node:test'
import { ALWAYS_HOME } from '@halley/membership'
import { until } from '../../../../test/support/wait.ts'
import { keyOf } from '../src/cluster/secret.ts'
import { Asker } from '../src/datagrams/asker.ts'
import { decodeRequest, encodeMessage, TYPES } from '../src/overlay/kad-messages.ts'
import { KAD_PROTOCOL } from '../src/protocol.ts'
import { Reachability } from '../src/reach/reachability.ts'
import { Recorder } from './recorder.ts'
import { startHost, startNode, stopAll } from './world.ts'

const VISITOR = { ...ALWAYS_HOME, stores: false }

it('a message of Kademlia may have unknown fields of fixed width, unless they are cut short', () => {
  const key = Buffer.from('key')
  const known = encodeMessage(TYPES.findNode, key)
  // The tag of field 15 with protobuf's wire type 1 (eight bytes), and with type 5 (four bytes).
  for (const unknown of [
    Buffer.from([15 * 8 + 1, ...Array(8).fill(255)]),
    Buffer.from([15 * 8 + 5, 8, 1, 8, 1])
  ]) {
    for (const parts of [
      [unknown, known],
      [known, unknown]
    ])
      assert.deepEqual(decodeRequest(Buffer.concat(parts)), { type: TYPES.findNode, key })
    assert.throws(() => decodeRequest(Buffer.concat([known, unknown.subarray(0, -1)])), {
      code: 'PROTOCOL_VIOLATED'
    })
  }
})

describe('among real nodes', { timeout: 120_000 }, () => {
  afterEach(stopAll)

  it('a datagram has a key of its own', async (t) => {
    const psk = hkdfSync('sha256', keyOf('open sesame'), '', 'halley datagram key 1', 32)
    const ask = t.mock.method(Asker.prototype, 'ask')
    const kept = { id: 'one', former: [], isShared: true }
    const cluster = {
      kept,
      secrets: ['open sesame'],
      placement: 'xor',
      known: new Set<string>(),
      isEmpty: () => true,
      keep() {}
    }
    const options = { cluster, smallNetwork: 0 }
    const first = await startNode(new Recorder(), options)
    await startNode(new Recorder(), { ...options, bootstrap: first.addresses() })
    await until(
      async () => (await Promise.all(ask.mock.calls.map(({ result }) => result))).some(Boolean),
      'an answer'
    )
    for (const call of ask.mock.calls)
      assert.deepEqual(Buffer.from(call.arguments[0].terms.psk), Buffer.from(new Uint8Array(psk)))
  })

  it('a visiting node that cannot be dialled does not offer Kademlia, so that plain peers keep it out of their tables', async (t) => {
    const node = await startNode(new Recorder(), { role: VISITOR, listen: [] })
    const peer = await startHost(t)
    await node.libp2p.dial(peer.getMultiaddrs())
    const connection = await until(() => peer.getConnections()[0], 'the connection')
    const offered = async () => (await peer.peerStore.get(node.libp2p.peerId)).protocols
    await peer.services.identify.identify(connection)
    assert.ok(!(await offered()).includes(KAD_PROTOCOL))
    await node.libp2p.handle('/pushed/1.0.0', () => {})
    await until(async () => (await offered()).includes('/pushed/1.0.0'), 'the push')
    assert.ok(!(await offered()).includes(KAD_PROTOCOL))
    node.setStoring?.(true)
    await until(async () => (await offered()).includes(KAD_PROTOCOL), 'the offer of a home')
  })

  for (const [where, isClosed] of [
    ['in the open', false],
    ['behind its router', true]
  ] as const)
    it(`a visiting node offers Kademlia to a plain peer that has dialled it ${where}`, async (t) => {
      t.mock.getter(Reachability.prototype, 'isClosed', () => isClosed)
      const node = await startNode(new Recorder(), { role: VISITOR })
      const peer = await startHost(t)
      const { protocols } = await peer.services.identify.identify(
        await peer.dial(node.libp2p.getMultiaddrs())
      )
      assert.ok(protocols.includes(KAD_PROTOCOL))
    })
})
