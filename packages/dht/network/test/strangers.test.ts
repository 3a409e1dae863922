// Peers that greet like nodes but store nothing. They have no say in a node's settings, its id or
// the placement of keys.
import assert from 'node:assert/strict'
import { after, describe, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { until } from '../../../../test/support/wait.ts'
import { Exchange } from '../src/cluster/exchange.ts'
import type { ClusterOptions } from '../src/cluster/greeting.ts'
import type { Host } from '../src/libp2p/host.ts'
import { encodeFrames, readFrames } from '../src/links/frames.ts'
import { askNearestBy } from '../src/overlay/kad-dht.ts'
import type { Network } from '../src/port.ts'
import { HALLEY_PROTOCOL, HANDSHAKE_PROTOCOL, KAD_PROTOCOL } from '../src/protocol.ts'
import { bytes, Recorder } from './recorder.ts'
import { addressOf, startHost, startNode, stopAll } from './world.ts'

after(stopAll)

const CLUSTER: ClusterOptions = {
  kept: { id: 'own', former: [], isShared: false },
  placement: 'xor',
  quorum: [3, 2, 2],
  known: new Set(),
  isEmpty: () => true,
  keep: () => {},
  probe: {
    request: bytes('probe'),
    answer: bytes('answer'),
    isAnswer: (frame) => Buffer.from(frame).toString() === 'answer'
  }
}

/** A stranger's greeting, which has another quorum than the node. */
const GREETING = { former: [], isFree: true, placement: 'xor', quorum: [3, 3, 3], nonce: 'n' }

/** @param answer to each frame; undefined: the stranger does not speak the node protocol */
async function stranger(t: TestContext, greeting: object, answer?: string): Promise<Host> {
  const host = await startHost(t)
  await host.handle(
    HANDSHAKE_PROTOCOL,
    (stream) => void new Exchange(stream).send({ ...GREETING, ...greeting })
  )
  const serve = (stream: Stream): Promise<void> =>
    readFrames(stream, 100, () => stream.send(encodeFrames([bytes(answer ?? '')])))
  if (answer !== undefined) await host.handle(HALLEY_PROTOCOL, serve)
  return host
}

/** Resolves when the node has admitted the stranger. */
async function greet(host: Host, node: Network, greeting: object): Promise<void> {
  const stream = await host.dialProtocol(addressOf(node), HANDSHAKE_PROTOCOL)
  new Exchange(stream).send({ ...GREETING, ...greeting })
  assert.ok(
    await askNearestBy(host.services.dht)(
      node.self,
      bytes('key'),
      AbortSignal.timeout(60_000),
      60_000
    )
  )
}

async function start(): Promise<[Network, Recorder]> {
  const recorder = new Recorder()
  return [
    await startNode(recorder, {
      cluster: CLUSTER,
      dialTimeoutMs: 60_000,
      lookupTimeoutMs: 120_000
    }),
    recorder
  ]
}

describe('two peers with another quorum', () => {
  const visit = async (t: TestContext, answer?: string): Promise<[Network, Recorder]> => {
    const [node, recorder] = await start()
    for (const _ of [1, 2]) await greet(await stranger(t, {}, answer), node, {})
    return [node, recorder]
  }

  it('have no vote if they do not speak the node protocol', async (t) => {
    const [, recorder] = await visit(t)
    assert.equal(recorder.misfit, undefined)
  })

  it('have no vote, and are no homes of keys, if they speak it but do not answer the probe', async (t) => {
    const [node, recorder] = await visit(t, 'pong')
    await recorder.until('both', () => new Set(recorder.frames.map(({ from }) => from)).size === 2)
    assert.deepEqual([recorder.misfit, recorder.connected.size], [undefined, 0])
    assert.deepEqual(await node.closest('key', 3), [node.self])
  })

  it('outvote the node if they answer it', async (t) => {
    const [, recorder] = await visit(t, 'answer')
    await recorder.until('the vote', () => recorder.misfit !== undefined)
    assert.deepEqual([recorder.connected.size, recorder.frames], [2, []])
  })
})

describe('a stranger', () => {
  for (const [what, greeting, answer] of [
    ['an id of its own', { id: 'other', isFree: false }, undefined],
    ['a successor of the id', { id: 'other', former: ['own'] }, 'pong']
  ] as const)
    it(`cannot give a node ${what}`, async (t) => {
      const [node] = await start()
      await greet(await stranger(t, greeting, answer), node, greeting)
      assert.equal(node.cluster?.().id, 'own')
    })

  it('whose identify fails is admitted', async (t) => {
    const [[node], host] = [await start(), await startHost(t)]
    await host.handle('/ipfs/id/1.0.0', (stream) => stream.close(), { force: true })
    await host.dial(addressOf(node))
    assert.deepEqual(
      await askNearestBy(host.services.dht)(node.self, bytes('key'), t.signal, 60_000),
      []
    )
  })

  it('does not make a node on its own wait for lookups', async (t) => {
    const [node] = await start()
    const host = await stranger(t, {})
    await host.unhandle(KAD_PROTOCOL)
    await greet(host, node, {})
    assert.deepEqual(await Promise.race([node.closest('key', 3), nextTurn('it waits')]), [
      node.self
    ])
  })

  it('that gets itself dialled and refuses the node does not take it out of service', async (t) => {
    const [node, recorder] = await start()
    const host = await stranger(t, { placement: 'ring 4096' }, 'pong')
    node.learn(host.peerId.toString(), host.getMultiaddrs().map(String))
    node.send(host.peerId.toString(), bytes('hello'))
    await until(() => recorder.clashes.length > 0 && recorder.lost > 0, 'the refusal')
    assert.equal(recorder.misfit, undefined)
  })
})
