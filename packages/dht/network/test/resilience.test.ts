// Nodes that stop, restart, get lost and come back, and nodes that connect to each other at the
// same moment.
import assert from 'node:assert/strict'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { after, describe, it } from 'node:test'
import { freePort } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'
import { createIdentity, type Identity } from '../src/identity.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { Silence } from '../src/peers/silence.ts'
import type { Network } from '../src/port.ts'
import { startEcho } from './child.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll, type Tuning } from './world.ts'

after(stopAll)

const QUICK: Tuning = { redialFirstMs: 20, redialMaxMs: 100, joinTimeoutMs: 100 }

/** The options of a node that has the same id and port at each start. */
function at(identity: Identity, port: number): Tuning {
  return { ...QUICK, privateKey: identity.privateKey, listen: [`/ip4/127.0.0.1/tcp/${port}`] }
}

const stop = (...networks: Network[]) => Promise.all(networks.map((network) => network.stop()))

it('a watcher hears of a node that has come, and of one that is forgotten', async () => {
  const node = await startNode(new Recorder(), { ...QUICK, forgetAfterMs: 100 })
  const seen = { revision: node.revision, homes: 1 }
  node.watch?.(() =>
    setImmediate(() => {
      if (node.revision !== seen.revision)
        Object.assign(seen, { revision: node.revision, homes: node.neighbours().length })
    })
  )
  const other = await startNode(new Recorder(), { bootstrap: node.addresses() })
  await until(() => seen.homes === 2, 'the new node')
  await stop(other)
  await until(() => seen.homes === 1, 'the node is forgotten', 30_000)
  await stop(node)
})

describe('a bootstrap node', () => {
  it('that is silent counts as any number of unmet neighbours, and one that refuses as none', async (t) => {
    const silent = createServer((socket) => socket.on('error', () => {}).resume())
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
    t.after(() => silent.close())
    const bootstrap = [`/ip4/127.0.0.1/tcp/${(silent.address() as AddressInfo).port}`]
    const waiting = await startNode(new Recorder(), { ...QUICK, bootstrap })
    assert.equal(waiting.unmet, Number.POSITIVE_INFINITY)
    const refused = await startNode(new Recorder(), {
      ...QUICK,
      bootstrap: ['/ip4/127.0.0.1/tcp/1']
    })
    await until(() => refused.unmet === 0, 'the refusal')
    await stop(waiting, refused)
  })

  for (const pinned of [true, false]) {
    it(`that is down at the start is found when it comes, and again when it restarts (${pinned ? 'with' : 'without'} its id)`, async () => {
      const [identity, port] = [await createIdentity(), await freePort()]
      const recorder = new Recorder()
      const address = `/ip4/127.0.0.1/tcp/${port}${pinned ? `/p2p/${identity.id}` : ''}`
      const node = await startNode(recorder, { ...QUICK, bootstrap: [address] })
      assert.deepEqual(await node.closest('alone', 3), [node.self])
      for (const round of [1, 2]) {
        const seed = await startNode(new Recorder(), at(identity, port))
        await recorder.until(`the seed, round ${round}`, () => recorder.connected.has(seed.self))
        await stop(seed)
        await recorder.until('the seed is gone', () => !recorder.connected.has(seed.self))
      }
      await stop(node)
    })
  }

  it('is not dialled again if both nodes get no CPU for longer than their timeouts, in the middle of the handshake', async (t) => {
    const peer = await startNode(new Recorder())
    const port = Number(/\/tcp\/(\d+)/.exec(peer.addresses()[0]!)![1])
    const starve = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_200)
    let dials = 0
    const proxy = createServer((near) => {
      const far = connect(port, '127.0.0.1')
      if (++dials === 1) far.once('data', starve)
      pipeline(near, far, near, () => {})
    })
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
    t.after(() => proxy.close())
    const recorder = new Recorder()
    const bootstrap = [`/ip4/127.0.0.1/tcp/${(proxy.address() as AddressInfo).port}`]
    const node = await startNode(recorder, { ...QUICK, bootstrap })
    t.after(() => stop(node, peer))
    await recorder.until('the peer', () => recorder.connected.has(peer.self), 60_000)
    assert.equal(dials, 1)
  })

  it('that is this node itself is no obstacle', async () => {
    const [identity, port] = [await createIdentity(), await freePort()]
    const address = `/ip4/127.0.0.1/tcp/${port}/p2p/${identity.id}`
    const node = await startNode(new Recorder(), { ...at(identity, port), bootstrap: [address] })
    assert.deepEqual(node.addresses(), [address])
    await stop(node)
  })
})

describe('a peer', () => {
  it('that restarts is talked to again, by either side', async () => {
    const [identity, port] = [await createIdentity(), await freePort()]
    const [atA, atB, atB2] = [new Recorder(), new Recorder(), new Recorder()]
    const a = await startNode(atA, QUICK)
    const b = await startNode(atB, { ...at(identity, port), bootstrap: a.addresses() })
    await atA.until('b', () => atA.connected.has(b.self))
    a.send(b.self, bytes('one'))
    await atB.until('one', () => atB.frames.length === 1)
    await stop(b)
    await atA.until('b is gone', () => !atA.connected.has(b.self))
    a.send(b.self, bytes('lost'))
    await atA.until('the report', () => atA.lost === 1)
    const b2 = await startNode(atB2, at(identity, port))
    await atA.until('b again', () => atA.connected.has(b.self))
    a.send(b.self, bytes('two'))
    await atB2.until('two', () => atB2.frames.length === 1)
    b2.send(a.self, bytes('three'))
    await atA.until('three', () => atA.frames.length === 1)
    await stop(a, b2)
  })

  it('that is replaced by another program is known by that, although the connection to the earlier one seems to stand', async () => {
    const [identity, recorder] = [await createIdentity(), new Recorder()]
    const node = await startNode(recorder, QUICK)
    const same = { ...QUICK, privateKey: identity.privateKey, bootstrap: node.addresses() }
    const earlier = await startNode(new Recorder(), { ...same, agent: 'halley/1' })
    await recorder.until('the earlier one', () => recorder.agents.get(identity.id) === 'halley/1')
    const later = await startNode(new Recorder(), { ...same, agent: 'halley/2' })
    await recorder.until('the later one', () => recorder.agents.get(identity.id) === 'halley/2')
    assert.deepEqual(recorder.disconnected, [identity.id])
    await stop(node, earlier, later)
  })

  it('that is killed keeps its place, until its dials have failed for forgetAfterMs', async (t) => {
    const recorder = new Recorder()
    const node = await startNode(recorder, { ...QUICK, forgetAfterMs: 300 })
    const child = await startEcho(node.addresses())
    t.after(() => child.kill())
    await recorder.until('the child', () => recorder.connected.has(child.id))
    child.kill()
    await recorder.until('its end', () => recorder.disconnected.includes(child.id))
    const killedAt = performance.now()
    assert.equal((await node.closest('k', 2)).length, 2)
    await until(async () => (await node.closest('k', 2)).length === 1, 'forgetting')
    assert.ok(performance.now() - killedAt >= 290, 'not before its time')
    assert.deepEqual(node.peers(), [])
    await stop(node)
  })

  it('met before is found again at its second address, though nobody answers at the first', async (t) => {
    const silent = createServer((socket) => void socket.on('error', () => {}))
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
    t.after(() => silent.close())
    const peer = await startNode(new Recorder(), { listen: ['/ip4/127.0.0.1/tcp/0'] })
    const addresses = [
      `/ip4/127.0.0.1/tcp/${(silent.address() as AddressInfo).port}`,
      ...peer.addresses()
    ]
    const recorder = new Recorder()
    await startNode(recorder, {
      dialTimeoutMs: 500,
      redialFirstMs: 20,
      met: new Map([[peer.self, addresses]])
    })
    await recorder.until('the peer', () => recorder.connected.has(peer.self), 15_000)
  })

  it('met before is waited for at a restart if it is slow, and an address where nobody listens is reported by then', async (t) => {
    const peer = await startNode(new Recorder())
    const port = Number(/\/tcp\/(\d+)/.exec(peer.addresses()[0]!)![1])
    const slow = createServer((near) => {
      near.on('error', () => {})
      setTimeout(() => pipeline(near, connect(port, '127.0.0.1'), near, () => {}), 1_000)
    })
    await new Promise<void>((resolve) => slow.listen(0, '127.0.0.1', resolve))
    t.after(() => slow.close())
    const met = new Map([
      [peer.self, [`/ip4/127.0.0.1/tcp/${(slow.address() as AddressInfo).port}`]]
    ])
    const recorder = new Recorder()
    const node = await startNode(recorder, { met, joinTimeoutMs: 60_000, dialTimeoutMs: 60_000 })
    assert.ok(recorder.connected.has(peer.self))
    await stop(node, peer)

    const onBootstrapFailed = t.mock.fn()
    const dead = { bootstrap: ['/ip4/127.0.0.1/tcp/1'], joinTimeoutMs: 300, dialTimeoutMs: 300 }
    await stop(await startNode(Object.assign(new Recorder(), { onBootstrapFailed }), dead))
    assert.equal(onBootstrapFailed.mock.callCount(), 1)
  })

  it('that is silent does not hold up the restart of a node that has reached another peer', async (t) => {
    const patient: Tuning = {
      joinTimeoutMs: 120_000,
      dialTimeoutMs: 120_000,
      lookupTimeoutMs: 120_000
    }
    const recorder = new Recorder()
    const peer = await startNode(recorder, patient)
    const paused = await startEcho(peer.addresses())
    t.after(() => paused.kill())
    await recorder.until('the other peer', () => recorder.connected.has(paused.id))
    paused.pause()
    const met = new Map([
      [peer.self, peer.addresses()],
      [paused.id, paused.addresses]
    ])
    let isStarted = false
    const starting = startNode(new Recorder(), { ...patient, bootstrap: paused.addresses, met })
    t.after(async () => stop(await starting, peer))
    void starting.then(() => {
      isStarted = true
    })
    // The lookup waits 48 s for the silent peer.
    await until(() => isStarted, 'the start', 40_000)
  })

  it('that frames are sent to is lost when it is paused, without waiting for the regular ping, and resumes on the same connection', async (t) => {
    const recorder = new Recorder()
    const node = await startNode(recorder, { heartbeatMs: 600_000 })
    const paused = await startEcho(node.addresses())
    t.after(() => paused.kill())
    await recorder.until('the peer', () => recorder.connected.has(paused.id))
    const [connection] = node.libp2p.getConnections()
    paused.pause()
    node.send(paused.id, bytes('?'))
    await recorder.until('its loss', () => !recorder.connected.has(paused.id), 60_000)
    assert.equal(node.peers()[0]?.connected, false)
    paused.resume()
    await recorder.until('its return', () => recorder.connected.has(paused.id))
    assert.deepEqual([connection?.status, node.peers()[0]?.connected], ['open', true])
    await stop(node)
  })

  it('is pinged if it leaves a frame unanswered, but not after an answer to its own', async (t) => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    const ping = t.mock.fn(async () => {})
    const connections = ['asks', 'silent'].map((remotePeer) => ({
      remotePeer,
      timeline: { open: 0 }
    }))
    for (const { timeline } of connections) byTimeline.set(timeline, { muxer: { ping } } as never)
    const silence = new Silence(
      { addEventListener() {}, getConnections: () => connections } as never,
      1_000
    )
    silence.received('asks')
    silence.sent('asks')
    t.mock.timers.tick(200)
    assert.equal(ping.mock.callCount(), 0)
    silence.sent('silent')
    t.mock.timers.tick(200)
    assert.equal(ping.mock.callCount(), 1)
  })

  it('that is unknown to a node alone is undeliverable at once', async () => {
    const recorder = new Recorder()
    const node = await startNode(recorder, QUICK)
    node.send((await createIdentity()).id, bytes('?'))
    node.send('not a peer id', bytes('?'))
    await recorder.until('the reports', () => recorder.lost === 2, 1_000)
    await stop(node)
  })

  it('that nobody introduced is found through the overlay', async () => {
    const [atSeed, atA, atB] = [new Recorder(), new Recorder(), new Recorder()]
    // A node that has not joined yet knows nobody whom it could ask; on a busy machine joining
    // takes a while.
    const patient: Tuning = { joinTimeoutMs: 60_000, dialTimeoutMs: 60_000 }
    const seed = await startNode(atSeed, patient)
    const a = await startNode(atA, { ...patient, bootstrap: seed.addresses() })
    const b = await startNode(atB, { ...patient, bootstrap: seed.addresses() })
    await atSeed.until('the seed knows both', () => atSeed.connected.size === 2)
    a.send(b.self, bytes('hello'))
    await atB.until('hello', () => atB.texts().includes('hello') || atA.lost > 0)
    assert.deepEqual([atA.undeliverable, atB.texts()], [[], ['hello']])
  })
})

describe('two nodes that meet at the same moment', () => {
  for (const mutual of [false, true]) {
    it(`lose nothing and keep the order (${mutual ? 'each dials the other' : 'each opens a stream'})`, async () => {
      for (let round = 0; round < 6; round++) {
        const [x, y] = [await createIdentity(), await createIdentity()]
        const [portX, portY] = [await freePort(), await freePort()]
        const [atX, atY] = [new Recorder(), new Recorder()]
        const seen = (id: string, port: number) => [`/ip4/127.0.0.1/tcp/${port}/p2p/${id}`]
        const [a, b] = await Promise.all([
          startNode(atX, { ...at(x, portX), bootstrap: mutual ? seen(y.id, portY) : [] }),
          startNode(atY, { ...at(y, portY), bootstrap: seen(x.id, portX) })
        ])
        await atX.until('y', () => atX.connected.has(b.self))
        await atY.until('x', () => atY.connected.has(a.self))
        const sent: string[] = []
        const sendBoth = (text: string) => {
          sent.push(text)
          a.send(b.self, bytes(text))
          b.send(a.self, bytes(text))
        }
        // Some at once; in every other round the rest while the two streams are settled.
        for (let index = 0; index < 100; index++) sendBoth(`${index} ${'x'.repeat(index * 50)}`)
        for (let index = 100; index < 150 && round % 2 === 0; index++) {
          await new Promise((resolve) => setImmediate(resolve))
          sendBoth(`${index}`)
        }
        // And some after the streams have settled.
        await atX.until('most at x', () => atX.frames.length === sent.length)
        await atY.until('most at y', () => atY.frames.length === sent.length)
        for (let index = 150; index < 200; index++) sendBoth(`${index}`)
        await atX.until('all at x', () => atX.frames.length === sent.length)
        await atY.until('all at y', () => atY.frames.length === sent.length)
        assert.deepEqual(atX.texts(), sent)
        assert.deepEqual(atY.texts(), sent)
        assert.equal(atX.lost + atY.lost, 0)
        assert.deepEqual(
          [...atX.faults, ...atY.faults].map((fault) => fault.message),
          []
        )
        await stop(a, b)
      }
    })
  }
})

it('a peer that frames are sent to is dialled twice a second, however often that has failed', async (t) => {
  let dials = 0
  const refusing = createServer((socket) => {
    dials++
    socket.resetAndDestroy()
  })
  await new Promise<void>((resolve) => refusing.listen(0, '127.0.0.1', resolve))
  t.after(() => refusing.close())
  const [recorder, { id }] = [new Recorder(), await createIdentity()]
  const node = await startNode(recorder)
  node.learn(id, [`/ip4/127.0.0.1/tcp/${(refusing.address() as AddressInfo).port}`])
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const send = async (): Promise<void> => {
    const before = recorder.lost
    nowMs += 501
    node.send(id, bytes('?'))
    await until(() => recorder.lost > before, 'the report')
  }
  // The address may not be stored yet.
  await until(() => send().then(() => dials > 0), 'the first dial')
  const before = dials
  for (let round = 0; round < 10; round++) await send()
  assert.ok(dials - before >= 10, `${dials - before} dials`)
})
