// Runs the same programs on a swarm's socket and on a TCP socket, and checks that both behave
// alike.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Agent, createServer as createHttpServer, get } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, type TestContext, test } from 'node:test'
import { SwarmWorld } from './swarm-world.ts'

interface Pair {
  readonly near: Socket
  readonly far: Socket
  /** Lets time pass until the promise settles. */
  readonly run: <T>(work: Promise<T>) => Promise<T>
  /** Closes the far end without ending it. */
  readonly reset: () => void
}

const KINDS: Record<string, (t: TestContext) => Promise<Pair>> = {
  async TCP(t) {
    const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const near = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
    const [far] = await once(server, 'connection')
    server.close()
    t.after(() => [near, far].map((socket) => socket.destroy()))
    return { near, far, run: (work) => work, reset: () => far.resetAndDestroy() }
  },
  async swarm() {
    const world = new SwarmWorld()
    const { near, far } = (await world.pair()) as unknown as Pair
    const run: Pair['run'] = (work) => world.outcome(work).then(() => work)
    return { near, far, run, reset: () => far.destroy() }
  }
}

for (const [kind, pairOf] of Object.entries(KINDS))
  describe(kind, { timeout: 60_000 }, () => {
    test('carries the requests of an agent that keeps it alive, and closes with the server', async (t) => {
      const { near, far, run } = await pairOf(t)
      createHttpServer((request, response) => response.end(request.url)).emit('connection', far)
      const agent = new Agent({ keepAlive: true, maxSockets: 1 })
      agent.createConnection = () => near
      const fetch = async (path: string, headers = {}) =>
        text((await once(get({ agent, path, headers }), 'response'))[0])
      assert.deepEqual([await run(fetch('/one')), await run(fetch('/two'))], ['/one', '/two'])
      const closed = once(far, 'close')
      assert.equal(await run(fetch('/last', { connection: 'close' })), '/last')
      await run(closed)
    })

    test('tells a reader of whole messages that its peer has gone in the middle of one', async (t) => {
      const { near, far, run, reset } = await pairOf(t)
      near.on('readable', () => near.read(10))
      far.write('half')
      await run(once(near, 'readable'))
      const failed = once(near, 'error')
      reset()
      assert.equal((await run(failed))[0].code, 'ECONNRESET')
    })

    test('tells a paused reader that its peer has gone', async (t) => {
      const { near, far, run, reset } = await pairOf(t)
      far.write('unread')
      await run(once(near, 'readable'))
      near.pause()
      const failed = once(near, 'error')
      reset()
      assert.equal((await run(failed))[0].code, 'ECONNRESET')
    })

    test('continues after a listener has thrown', async (t) => {
      const { near, far, run } = await pairOf(t)
      const thrown = Promise.withResolvers<unknown>()
      process.setUncaughtExceptionCaptureCallback(thrown.resolve)
      t.after(() => process.setUncaughtExceptionCaptureCallback(null))
      near.once('data', () => assert.fail('a mistake'))
      far.write('first')
      assert.equal(((await run(thrown.promise)) as Error).message, 'a mistake')
      far.end('second')
      assert.equal(await run(text(near)), 'second')
    })

    test('counts its bytes, and stays open after a timeout, which traffic starts again', async (t) => {
      const { near, far, run } = await pairOf(t)
      assert.throws(() => near.setTimeout(-1), RangeError)
      near.setTimeout(50).setNoDelay().setKeepAlive(true).unref().ref()
      await run(once(near, 'timeout'))
      near.write('ping')
      await run(once(near, 'timeout'))
      near.setTimeout(0).destroySoon()
      const closed = once(near, 'close')
      assert.equal(await run(text(far)), 'ping')
      await run(closed)
      assert.deepEqual([near.bytesWritten, near.bytesRead, far.bytesRead], [4, 0, 4])
    })
  })
