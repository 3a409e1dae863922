// The sockets of `topics.join` between real nodes. test/features/topics/swarms.test.ts
// has the choice of peers, and test/networks/nat/swarms.ts has routers and slow lines.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { finished, pipeline } from 'node:stream/promises'
import { type TestContext, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { CreateNodeOptions, HalleyNode, Swarm, SwarmSocket } from 'halley'
import { pipe } from 'it-pipe'
import { Uint8ArrayList } from 'uint8arraylist'
import { libp2pChannels } from '../../../packages/dht/network/src/libp2p/channels.ts'
import { Secret } from '../../../packages/node/topics/src/swarm/greeting.ts'
import { until } from '../../support/wait.ts'
import { startNode } from './nodes.ts'

const FILE = randomBytes(6_000_000)

async function start(
  t: TestContext,
  options: CreateNodeOptions = {},
  ofVisitors: CreateNodeOptions = {}
) {
  const home = await startNode(t, { n: 1, ...options })
  const visitor = () =>
    startNode(t, { n: 1, visitor: true, bootstrap: home.addresses(), ...options, ...ofVisitors })
  const [ann, ben] = [await visitor(), await visitor()]
  let topics = 0
  /** The two ends of a socket in a new topic. */
  const connect = async () => {
    const topic = `topic ${topics++}`
    const swarms = [await ann.topics.join(topic), await ben.topics.join(topic)] as const
    const [near, far] = await Promise.all([socketOf(swarms[0]), socketOf(swarms[1])])
    return { near, far, swarms }
  }
  return { home, ann, ben, connect }
}

async function socketOf(swarm: Swarm): Promise<SwarmSocket> {
  return (await once(swarm, 'peer'))[0]
}

const connectionsOf = (node: HalleyNode, peer: HalleyNode) =>
  node.libp2p.getConnections(peer.libp2p.peerId)

test('a socket works with pipeline, for await and it-pipe, and each direction ends separately', async (t) => {
  const { connect } = await start(t, { secrets: ['the secret of this cluster, long enough'] })
  {
    const { near, far } = await connect()
    const [echo] = await Promise.all([
      buffer(near),
      pipeline(Readable.from([FILE]), near),
      pipeline(far, far)
    ])
    assert.ok(echo.equals(FILE))
    await Promise.all([finished(near), finished(far)])
    await until(() => near.closed && far.closed)
    assert.deepEqual([near.errored, far.errored], [null, null])
  }
  {
    const { near, far } = await connect()
    near.end('a question')
    let question = ''
    for await (const chunk of far) question += chunk
    far.end(`an answer to ${question}`)
    assert.equal(await text(near), 'an answer to a question')
  }
  {
    const { near, far } = await connect()
    const shout = async function* (source: AsyncIterable<Buffer>) {
      for await (const chunk of source) yield String(chunk).toUpperCase()
    }
    const written = pipe(
      [new Uint8ArrayList(Buffer.from('a'), Buffer.from('b')), Buffer.from('c')],
      near
    )
    const [answer] = await Promise.all([pipe(near, text), written, pipe(far, shout, far)])
    assert.equal(answer, 'ABC')
  }
  {
    const { near, far } = await connect()
    near.write('more than the reader wants')
    for await (const _ of far) break
    await assert.rejects(text(near), {
      code: 'ECONNRESET',
      message: 'the peer has closed the socket'
    })
  }
})

test('a reader that pauses holds up its writer, but neither the other direction nor another topic', async (t) => {
  const { connect } = await start(t)
  const [{ near, far }, other] = [await connect(), await connect()]
  for (const writer of [near, far]) {
    for (let at = 0; at < FILE.length; at += 50_000) writer.write(FILE.subarray(at, at + 50_000))
    await until(() => writer.bytesWritten > 2_000_000)
  }
  other.near.end(FILE)
  assert.ok((await buffer(other.far)).equals(FILE))
  for (const socket of [near, far]) assert.ok(socket.end().bytesWritten < 2_400_000)
  assert.ok((await buffer(far)).equals(FILE))
  assert.ok((await buffer(near)).equals(FILE))
})

test('a cut is an error at both ends, even without a listener, and a new socket follows', async (t) => {
  const { ann, ben, connect } = await start(t)
  for (const how of ['abort', 'close'] as const) {
    const { near, far, swarms } = await connect()
    near.write('a part')
    await once(far, 'data')
    const next = Promise.all(swarms.map(socketOf))
    for (const connection of connectionsOf(ann, ben))
      void connection[how](new Error('a test') as never)
    await until(() => near.closed && far.closed)
    for (const socket of [near, far])
      assert.deepEqual([Object(socket.errored).code, socket.readableEnded], ['ECONNRESET', false])
    await next
    await Promise.all(swarms.map((swarm) => swarm.leave()))
  }
})

test('leave and stop deliver what was written, and only `end` makes that a clean end', async (t) => {
  const { ann, connect } = await start(t)
  const [ended, unended] = [await connect(), await connect()]
  const [endedAtStop, unendedAtStop] = [await connect(), await connect()]
  const read = async ({ far }: typeof ended) => {
    const chunks: Buffer[] = []
    const loop = async () => {
      // This reader is slow, and answers.
      for await (const chunk of far)
        await new Promise((resolve) =>
          far.write('ok', () => setImmediate(resolve, chunks.push(chunk)))
        )
    }
    const outcome = await loop().then(
      () => 'end',
      (error) => error.message
    )
    return [Buffer.concat(chunks).equals(FILE), outcome]
  }
  const outcomes = Promise.all([ended, unended, endedAtStop, unendedAtStop].map(read))
  ended.near.end(FILE)
  unended.near.cork()
  unended.near.write(FILE)
  await Promise.all([ended.swarms[0].leave(), unended.swarms[0].leave()])
  endedAtStop.near.end(FILE)
  unendedAtStop.near.write(FILE)
  await ann.stop()
  const expected = [
    [true, 'end'],
    [true, 'the peer has left the topic']
  ]
  assert.deepEqual(await outcomes, [...expected, ...expected])
  await assert.rejects(ann.topics.join('more'), { code: 'STOPPING' })
})

test('a complete direction can be read after the peer has gone, and closes without an error', async (t) => {
  const { ann, ben, connect } = await start(t)
  const { near, far, swarms } = await connect()
  const part = FILE.subarray(0, 1_000_000)
  await pipeline([part], near)
  await swarms[0].leave()
  for (const connection of connectionsOf(ann, ben)) connection.abort(new Error('a test'))
  await until(() => swarms[1].peers.size === 0)
  assert.ok((await buffer(far)).equals(part))
  await until(() => far.closed)
  assert.equal(far.errored, null)
})

test('peers that have only a relay get a working socket', async (t) => {
  const { connect } = await start(t, {}, { listen: [] })
  const { near, far } = await connect()
  const part = FILE.subarray(0, 300_000)
  for (const bytes of await Promise.all([buffer(near.end(part)), buffer(far.end(part))]))
    assert.ok(bytes.equals(part))
  assert.deepEqual([near.isDirect, far.isDirect], [false, false])
})

test('a socket moves from a relay to a direct connection in the middle of a transfer', async (t) => {
  const { home, ann } = await start(t, { relayBytes: 200_000 }, { listen: [] })
  // This node names only an address at which nobody listens, so the test alone knows the direct
  // route.
  const ben = await startNode(t, {
    n: 1,
    visitor: true,
    bootstrap: home.addresses(),
    announce: ['/ip4/127.0.0.1/tcp/1']
  })
  const swarms = [
    await ann.topics.join('photos', { dial: false }),
    await ben.topics.join('photos', { accept: false })
  ]
  const [near, far] = (await Promise.all(swarms.map(socketOf))) as [SwarmSocket, SwarmSocket]
  const received = Promise.all([buffer(near.end(FILE)), buffer(far.end(FILE))])
  await until(() => near.readableDidRead && far.readableDidRead)
  assert.deepEqual([near.isDirect, far.isDirect], [false, false])
  const [address] = Object(ben.libp2p.services).transportManager.getAddrs()
  await ann.libp2p.dial(address, { force: true })
  await until(() => near.isDirect && far.isDirect)
  await until(() => connectionsOf(ann, ben).every(({ direct }) => direct))
  for (const bytes of await received) assert.ok(bytes.equals(FILE))
})

for (const [route, ofVisitors] of Object.entries({ direct: {}, relayed: { listen: [] } }))
  test(`the ${route} connection to a peer that has refused is closed, and neither node restores it`, async (t) => {
    // A ping for the coordinates that crosses the close would open a connection too.
    const { home, ann, ben } = await start(
      t,
      {},
      { ...ofVisitors, tuning: { coordinatesEveryMs: 36_000_000 } }
    )
    let [asked, opened] = [0, 0]
    ben.libp2p.addEventListener('connection:open', () => opened++)
    const server = await ann.topics.join('photos', { dial: false, refuse: () => ++asked > 0 })
    await server.ready()
    const client = await ben.topics.join('photos', { accept: false })
    await client.ready()
    assert.deepEqual([asked, connectionsOf(ben, ann).length], [1, 1])
    await client.leave()
    await once(connectionsOf(ben, ann)[0]!, 'close', { signal: AbortSignal.timeout(25_000) })
    // A redial would begin at once, and a probe after 250 ms.
    await pause(2_000)
    assert.deepEqual(
      [opened, connectionsOf(ben, ann).length, connectionsOf(ben, home).length],
      [1, 0, 1]
    )
  })

test('visiting nodes that have joined no swarm still restore a relayed connection', async (t) => {
  const { ann, ben } = await start(t, {}, { listen: [] })
  await until(() => ann.libp2p.getMultiaddrs().length > 0)
  const first = await ben.libp2p.dial(ann.libp2p.getMultiaddrs())
  await until(() => ben.peers().some(({ id, connected }) => id === ann.id && connected))
  first.abort(new Error('the relay has failed'))
  await until(() => connectionsOf(ben, ann).some(({ status }) => status === 'open'))
})

test('the connection of an aborted dial is closed, and so is one that opens just after that', async (t) => {
  const { ann, ben } = await start(t)
  const channels = libp2pChannels(ben.libp2p, () => false)
  const [dial, addresses] = [new AbortController(), ann.libp2p.getMultiaddrs()]
  // libp2p joins the two dials, and continues for the one that is left.
  const dials = [ben.libp2p.dial(addresses), channels.open(ann.id, addresses, dial.signal)] as const
  dial.abort()
  const [connection] = await Promise.all([dials[0], assert.rejects(dials[1])])
  await until(() => connection.status === 'closed')
  // As a hole punch would that was in flight.
  const late = await ben.libp2p.dial(addresses)
  await until(() => late.status === 'closed')
})

test('a program ends by itself once its nodes have stopped', async () => {
  const program = `
    import { once } from 'node:events'
    import { createNode } from 'halley'
    const ann = await createNode({ n: 1, workers: 1 })
    const ben = await createNode({ n: 1, visitor: true, bootstrap: ann.addresses() })
    const swarms = [await ann.topics.join('a'), await ben.topics.join('a'), await ben.topics.join('b')]
    const [socket] = await once(swarms[0], 'peer')
    socket.write('unread')
    await swarms[2].leave()
    void ben.topics.join('c').catch(({ code }) => console.log(code))
    await ben.stop()
    await ann.stop()
    // libp2p leaves timers of one millisecond.
    await new Promise((resolve) => setTimeout(resolve, 10))
    setImmediate(() => console.log(process.getActiveResourcesInfo().filter((name) => /Timeout|TCP|UDP/.test(name))))`
  const args = ['--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    cwd: import.meta.dirname,
    timeout: 60_000
  })
  assert.match(stdout, /\[\]\n$/)
})

test('the node that stores the topic gets no socket with what it sees, nor with a greeting that it has lured', async (t) => {
  const { home, ann, ben } = await start(t)
  const protocol = '/halley/swarm/1.0.0'
  const server = await ann.topics.join('photos', { dial: false })
  await server.ready()
  assert.doesNotMatch(
    JSON.stringify(await home.export()),
    new RegExp(`photos|${Buffer.from('photos').toString('hex')}`)
  )

  // A storing node could write into the topic's bucket. The test just announces instead.
  await home.topics.announce(new Secret('photos').topic)
  const lured = Promise.withResolvers<Uint8Array>()
  await home.libp2p.handle(protocol, async (stream) => {
    for await (const greeting of stream) {
      lured.resolve(greeting.slice())
      stream.send(greeting)
    }
  })
  const client = await ben.topics.join('photos')
  await client.ready()
  for (const victim of [ann, ben]) {
    const stream = await home.libp2p.dialProtocol(victim.libp2p.peerId, protocol)
    stream.send(await lured.promise)
    await assert.rejects(stream[Symbol.asyncIterator]().next(), { name: 'StreamResetError' })
  }
  assert.deepEqual([[...server.peers.keys()], [...client.peers.keys()]], [[ben.id], [ann.id]])
})

test('the log has a failed search, unless the program listens for warnings', async (t) => {
  const { home, ann, ben } = await start(t)
  await home.stop()
  const swarm = await ben.topics.join('photos', { accept: false })
  await new Promise((resolve) => swarm.on('warning', resolve))
  await assert.rejects((await ann.topics.join('photos', { accept: false })).ready())
  await until(() => ann.logged('swarm-failed').length > 0)
  assert.deepEqual(ben.logged('swarm-failed'), [])
})
