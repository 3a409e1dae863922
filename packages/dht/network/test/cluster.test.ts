// Tests which peers a node admits, with nodes of several clusters and other peers on loopback.
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { freePort } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'
import type { ClusterOptions, StoredCluster } from '../src/cluster/greeting.ts'
import { createIdentity } from '../src/identity.ts'
import { askNearestBy } from '../src/overlay/kad-dht.ts'
import type { Network } from '../src/port.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'
import { bytes, Recorder } from './recorder.ts'
import { addressOf, plainHost, startHost, startNode, stopAll, type Tuning } from './world.ts'

after(stopAll)

interface Started {
  readonly network: Network
  readonly recorder: Recorder
  /** What the node remembers for its next start. */
  readonly kept: () => StoredCluster
}

/** Starts a node with `seeds` as its bootstrap nodes. `more.kept` makes it a restart. */
async function start(
  seeds: readonly Started[] = [],
  more: Partial<ClusterOptions> = {},
  tuning: Tuning = {}
): Promise<Started> {
  let kept: StoredCluster = more.kept ?? { former: [], isShared: false }
  const keep = (next: StoredCluster): void => {
    kept = next
  }
  const recorder = new Recorder()
  const network = await startNode(recorder, {
    bootstrap: seeds.flatMap((seed) => seed.network.addresses()),
    cluster: { placement: 'xor', known: new Set(), isEmpty: () => true, ...more, kept, keep },
    redialFirstMs: 20,
    redialMaxMs: 100,
    ...tuning
  })
  return { network, recorder, kept: () => kept }
}

const idOf = ({ network }: Started) => network.cluster?.().id

/** Waits until each of the nodes is connected to all others. */
async function connected(...nodes: readonly Started[]): Promise<void> {
  for (const a of nodes)
    for (const b of nodes)
      if (a !== b)
        await a.recorder.until('each other', () => a.recorder.connected.has(b.network.self))
}

/**
 * Checks that the two nodes stay apart, and that each reports this kind of mismatch exactly once,
 * although `joining` keeps dialling.
 */
async function refused(clash: string, joining: Started, other: Started): Promise<void> {
  for (const [one, peer] of [
    [joining, other],
    [other, joining]
  ] as const) {
    const clashes = () => one.recorder.clashes.filter((told) => told.peer === peer.network.self)
    await one.recorder.until(`a clash: ${clash}`, () => clashes().length > 0)
    await setTimeout(300)
    assert.deepEqual(
      clashes().map((told) => told.clash),
      [clash]
    )
    assert.ok(!one.recorder.connected.has(peer.network.self))
    const known = one.network.neighbours().map(({ id }) => id)
    assert.ok(!known.includes(peer.network.self), 'it is no neighbour')
  }
}

describe('a cluster', () => {
  it('gives its id to new nodes, and keeps apart from another one', async () => {
    const [a, x] = [await start(), await start()]
    const [b, y] = [await start([a]), await start([x])]
    await connected(a, b)
    await connected(x, y)
    assert.equal(idOf(b), idOf(a))
    assert.equal(idOf(y), idOf(x))
    assert.notEqual(idOf(a), idOf(x))
    await y.network.stop()
    const lost = await start([a], { kept: y.kept() })
    await refused('cluster', lost, a)
    const [told] = a.recorder.clashes
    for (const id of [idOf(a), idOf(x)])
      assert.ok(told?.message.includes(String(id)), told?.message)
    assert.equal(lost.recorder.misfit, undefined, 'its own cluster may be back soon')
  })

  it('takes in a node that was alone until then', async () => {
    const [a, alone] = [await start(), await start()]
    const b = await start([a, alone])
    await connected(a, b, alone)
    await until(() => new Set([a, b, alone].map(idOf)).size === 1, 'one id')
  })

  it('does not take in a node alone that has objects, unless that node is told to join', async () => {
    const isEmpty = () => false
    const [a, alone] = [await start(), await start([], { isEmpty })]
    const b = await start([a])
    await connected(a, b)
    await b.network.stop()
    await refused('cluster', await start([alone], { kept: b.kept() }), alone)
    await alone.network.stop()
    await connected(a, await start([a], { isEmpty, kept: alone.kept() }))
  })

  it('tells a newcomer which of its nodes were empty when they met', async () => {
    const a = await start([], { isEmpty: () => false })
    const b = await start([a])
    const c = await start([a])
    await connected(a, b, c)
    const empty = c.network.neighbours().flatMap(({ id, metAs }) => (metAs === 'empty' ? id : []))
    assert.deepEqual(empty, [b.network.self])
  })

  // In these tests a cluster stops, and its bootstrap node returns without its folder. That node
  // founds a new cluster with a newcomer. Then a node of the old cluster returns.
  const DATA = { isEmpty: () => false }
  for (const [what, atFounder, atNewcomer, rejoins] of [
    ['takes back a bootstrap node that has lost its folder, with its newcomers', {}, {}, true],
    ['but not if it has data', DATA, {}, false],
    ['nor if a newcomer has', {}, DATA, false],
    ['nor if their cluster has another name', { name: 'new' }, { name: 'new' }, false]
  ] as const)
    it(what, async () => {
      const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
      const joining = { bootstrap: listen }
      const first = await start([], DATA, { listen })
      const before = await start([], DATA, joining)
      await connected(first, before)
      await Promise.all([first.network.stop(), before.network.stop()])
      const again = await start([], atFounder, { listen })
      const newcomer = await start([], atNewcomer, joining)
      await connected(again, newcomer)

      const old = await start([], { ...DATA, kept: before.kept() }, joining)
      if (rejoins) await connected(again, newcomer, old)
      else await old.recorder.until('the refusal', () => old.recorder.clashes.length > 0)
      assert.deepEqual(
        [again, newcomer, old].map((node) => idOf(node) === idOf(first)),
        [rejoins, rejoins, true]
      )
    })

  it('does not take back a bootstrap node that was moved to another cluster', async () => {
    const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
    const [first, other] = [await start([], {}, { listen }), await start()]
    const before = await start([], {}, { bootstrap: listen })
    await connected(first, before)
    await Promise.all([first.network.stop(), before.network.stop()])
    const moved = await start([other], {}, { listen })
    await connected(moved, other)
    await refused('cluster', await start([], { kept: before.kept() }, { bootstrap: listen }), moved)
  })

  it('does not dial a refused node behind a relay again and again', async () => {
    const relay = await start([], { secrets: ['old', 'new'] })
    const hidden = { listen: [] }
    const a = await start([relay], { secrets: ['old'] }, hidden)
    const b = await start([relay], { secrets: ['new'] }, hidden)
    const relaying = () => relay.network.reach!().relaying
    await until(() => b.network.addresses().length > 0, 'an address')
    a.network.learn(b.network.self, b.network.addresses())
    a.network.send(b.network.self, bytes('hello'))
    for (const { recorder } of [a, b])
      await recorder.until('a clash', () => recorder.clashes.length > 0)
    // The frame may cause another dial, but no endless series.
    for (let looks = 0, before = 0; before !== relaying().relayedBytes; looks++) {
      assert.ok(looks < 10, 'they still dial each other')
      before = relaying().relayedBytes
      await setTimeout(500)
    }
  })

  it('is one, if all its nodes are new and wait for each other', async () => {
    const ports = await Promise.all([1, 2, 3, 4].map(() => freePort()))
    const addresses = ports.map((port) => `/ip4/127.0.0.1/tcp/${port}`)
    const nodes = await Promise.all(
      addresses.map((address, at) =>
        // Each knows the next one only: a circle.
        start([], {}, { listen: [address], bootstrap: [addresses[(at + 1) % 4] as string] })
      )
    )
    await until(
      () => idOf(nodes[0] as Started) !== undefined && new Set(nodes.map(idOf)).size === 1,
      'one id'
    )
    await connected(...nodes)
  })

  it('refuses a new node with another name or placement, which then knows that it does not fit', async () => {
    const a = await start([], { name: 'production' })
    for (const [clash, more] of [
      ['name', { name: 'staging' }],
      ['placement', { name: 'production', placement: 'ring 4096' }]
    ] as const) {
      const joining = await start([a], more)
      await refused(clash, joining, a)
      assert.match(String(joining.recorder.misfit), /refused/)
    }
    assert.equal(a.recorder.misfit, undefined)
    await connected(a, await start([a], { name: 'production' }))
  })

  it('has a quorum, and a node with another one leaves requests to the others', async () => {
    const a = await start([], { quorum: [3, 2, 2] })
    const b = await start([a], { quorum: [3, 2, 2] })
    for (const quorum of [[1, 1, 1] as const, [3, 2, 2, 'strict'] as const]) {
      const odd = await start([a], { quorum })
      await connected(a, b, odd)
      await odd.recorder.until('it knows', () => odd.recorder.misfit !== undefined)
      assert.deepEqual([a.recorder.misfit, b.recorder.misfit], [undefined, undefined])
      assert.ok(
        a.recorder.clashes.some(
          ({ clash, peer }) => clash === 'quorum' && peer === odd.network.self
        )
      )
    }
  })
})

it('a peer that does not say that strangers can reach it is judged by its addresses', async () => {
  const exposedBy: string[] = []
  const isConfined = (address: string): boolean => !address.includes('/ws')
  const node = await start([], {
    exposure: { isExposed: false, isConfined, onExposed: (peer) => exposedBy.push(peer) }
  })
  await connected(node, await start([node]))
  assert.equal(exposedBy.length, 0)
  const older = await start([node], {}, { listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
  await connected(node, older)
  assert.deepEqual(exposedBy, [`${older.network.self} at /ip4/127.0.0.1`])
})

describe('an outdated node', () => {
  const whyOutdated = (agent: string) => (agent === 'new' ? undefined : `it runs ${agent}`)
  const startNew = (seeds: readonly Started[] = [], tuning: Tuning = {}) =>
    start(seeds, { whyOutdated }, { agent: 'new', ...tuning })

  for (const dialler of ['old', 'new'])
    it(`is refused if the ${dialler} node dials, and neither counts the other`, async () => {
      const first = await (dialler === 'old' ? startNew() : start([], {}, { agent: 'old' }))
      const second = await (dialler === 'old'
        ? start([first], {}, { agent: 'old', joinTimeoutMs: 100 })
        : startNew([first]))
      const [old, current] = dialler === 'old' ? [second, first] : [first, second]
      await current.recorder.until('the refusal', () => current.recorder.clashes.length > 0)
      const reason = new RegExp(
        `^refused the node ${old.network.self} at /ip4/127.0.0.1.*: it runs old$`
      )
      assert.match(current.network.refusedPeers?.()[0]?.reason ?? '', reason)
      assert.equal(
        current.recorder.misfit !== undefined,
        dialler === 'new',
        'only a joining node stands back'
      )
      for (const { network, recorder } of [old, current]) {
        assert.equal(recorder.connected.size, 0)
        assert.deepEqual(await network.closest('key', 3), [network.self])
      }
      assert.notEqual(idOf(old), idOf(current))
    })

  it('is admitted once it has been upgraded', async () => {
    const { privateKey } = await createIdentity()
    const same = { privateKey, listen: [`/ip4/127.0.0.1/tcp/${await freePort()}`] }
    const old = await start([], {}, { ...same, agent: 'old' })
    const current = await startNew([old])
    await current.recorder.until('the refusal', () => current.recorder.misfit !== undefined)
    await old.network.stop()
    await connected(current, await startNew([], same))
    assert.deepEqual([current.recorder.misfit, current.network.refusedPeers?.()], [undefined, []])
  })

  it('without a handshake is refused too, unlike a libp2p peer that is no Halley node', async (t) => {
    const current = await startNew()
    const [first, stranger] = [await startHost(t), await startHost(t)]
    await first.handle(HALLEY_PROTOCOL, () => {})
    const connection = await first.dial(addressOf(current.network))
    await until(() => connection.status !== 'open', 'the connection is closed')
    await stranger.services.ping.ping(addressOf(current.network))
    assert.deepEqual(
      current.recorder.clashes.map(({ peer, clash }) => [peer, clash]),
      [[first.peerId.toString(), 'version']]
    )
  })
})

describe('a secret', () => {
  const secrets = ['one']

  it('keeps out peers that do not know it', async () => {
    const a = await start([], { secrets })
    await connected(a, await start([a], { secrets }))
    await refused('secret', await start([a]), a)
    await refused('secret', await start([a], { secrets: ['another'] }), a)
    assert.deepEqual(
      [a.network.cluster?.().secret, a.network.cluster?.().withoutSecret],
      ['required', 0]
    )
  })

  it('is introduced while the cluster runs, and replaced', async () => {
    const a = await start()
    const b = await start([a], { secrets, secretOptional: true })
    await connected(a, b)
    assert.equal(b.network.cluster?.().withoutSecret, 1)
    const c = await start([b], { secrets: ['two', 'one'] })
    await connected(b, c)
    const d = await start([c], { secrets: ['two'] })
    await connected(c, d)
  })

  it('closes all protocols to a stranger', async (t) => {
    const a = await start([], { secrets })
    await connected(a, await start([a], { secrets }))
    const stranger = await plainHost()
    t.after(() => stranger.stop())
    await stranger.start()
    const connection = await stranger.dial(
      a.network.addresses().map((address) => multiaddr(address))
    )
    const ask = askNearestBy(stranger.services.dht)
    assert.equal(await ask(a.network.self, bytes('key'), AbortSignal.timeout(2_000)), undefined)
    const channel = async (): Promise<void> => {
      const stream = await connection.newStream(HALLEY_PROTOCOL)
      stream.send(Buffer.from([0, 0, 0, 1, 7]))
    }
    // The connection may be closed already.
    await channel().catch(() => {})
    await until(() => connection.status !== 'open', 'the connection is closed')
    assert.deepEqual(a.recorder.frames, [])
  })
})
