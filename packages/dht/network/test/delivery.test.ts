// Tests that what a program writes to a stream reaches its peer: in frames that a slow line can
// carry, and before a stop closes the connection.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { afterEach, describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { until } from '../../../../test/support/wait.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { hasUnconfirmedWrites, owesDelivery } from '../src/libp2p/unconfirmed.ts'
import { ROUTES } from './routes.ts'
import { stopAll } from './world.ts'

const PROTOCOL = '/bytes/1.0.0'
/** More than any window. */
const FILE = Uint8Array.from({ length: 2_500_000 }, (_, at) => at % 251)

async function read(stream: Stream): Promise<Uint8Array[]> {
  return Array.fromAsync(stream, (chunk) => chunk.subarray())
}

async function connectOver(route: string) {
  const [near, far] = await ROUTES[route]![0]()
  await until(() => far.events.connected.has(near.network.self), 'the meeting')
  const accepted: Stream[] = []
  await far.host.handle(PROTOCOL, (stream) => void accepted.push(stream))
  const open = async () => {
    const writer = await near.host.getConnections(far.host.peerId)[0]!.newStream(PROTOCOL)
    return { writer, reader: await until(() => accepted.pop(), 'the stream') }
  }
  return { near, far, open }
}

for (const route of Object.keys(ROUTES))
  describe(`a stop over ${route}`, { timeout: 120_000 }, () => {
    afterEach(stopAll)

    it('delivers a file that was written in one piece, and that arrives in small frames', async () => {
      const { near, open } = await connectOver(route)
      const { writer, reader } = await open()
      const reading = read(reader)
      writer.send(FILE)
      await near.network.stop()
      const chunks = await reading
      assert.ok(Buffer.concat(chunks).equals(FILE))
      assert.ok(Math.max(...chunks.map(({ length }) => length)) < 2 ** 16)
    })

    it('delivers to a reader that resumes only after the connection has closed', async () => {
      const { near, far, open } = await connectOver(route)
      const { writer, reader } = await open()
      reader.pause()
      // More than half of a window, so that the reader would grant room.
      const part = FILE.subarray(0, 200_000)
      writer.send(part)
      await writer.close()
      await near.network.stop()
      await until(
        () => far.host.getConnections(near.host.peerId).length === 0,
        'the end of the connection'
      )
      reader.resume()
      assert.ok(Buffer.concat(await read(reader)).equals(part))
    })

    it('fails the stream of a writer that is not done, and not an idle one', async () => {
      const { near, open } = await connectOver(route)
      const [busy, idle] = [await open(), await open()]
      const write = async (): Promise<never> => {
        for (;;) {
          busy.writer.send(FILE)
          await once(busy.writer, 'idle')
        }
      }
      write().catch(() => {})
      await Promise.all([assert.rejects(read(busy.reader)), near.network.stop()])
      assert.deepEqual(await read(idle.reader), [])
    })
  })

it('a stop waits for a busy peer, which would lose the last bytes if it wrote to a closed socket', {
  timeout: 120_000
}, async (t) => {
  t.after(stopAll)
  const { near, far, open } = await connectOver('TCP')
  const [words, progress] = [await open(), await open()]
  const line = byTimeline.get(far.host.getConnections()[0]!.timeline)!.below
  line.pause()
  words.writer.send(Buffer.from('goodbye'))
  await words.writer.close()
  const stopped = near.network.stop()
  assert.equal(await Promise.race([stopped, setTimeout(1_500, 'it waits')]), 'it waits')
  progress.reader.send(Buffer.from('half done'))
  line.resume()
  await stopped
  assert.deepEqual(
    [`${Buffer.concat(await read(words.reader))}`, await read(progress.reader)],
    ['goodbye', []]
  )
})

it('a stop cuts off a peer that is not done in two minutes', { timeout: 120_000 }, async (t) => {
  t.after(stopAll)
  const { near, far, open } = await connectOver('TCP')
  const { writer, reader } = await open()
  const line = byTimeline.get(far.host.getConnections()[0]!.timeline)!.below
  line.pause()
  writer.send(FILE)
  writer.close().catch(() => {})
  const real = globalThis.setTimeout
  t.mock.method(globalThis, 'setTimeout', (run: () => void, ms: number, ...more: []) =>
    real(run, ms === 120_000 ? 100 : ms, ...more)
  )
  const closed = once(near.host.getConnections(far.host.peerId)[0]!, 'close')
  const stopped = near.network.stop()
  assert.match(`${(await closed)[0].error}`, /before all bytes are read/)
  await stopped
  line.resume()
  await assert.rejects(read(reader))
})

describe('a stop is not held up', { timeout: 120_000 }, () => {
  afterEach(stopAll)

  const WORDS = Buffer.from('hello')
  /** Fails unless the stop ends within `ms`. One that waits for a silent peer would take 45 s. */
  const untilStopped = async (stopping: Promise<void>, ms = 30_000): Promise<void> =>
    assert.equal(
      await Promise.race([stopping, setTimeout(ms, 'it waits', { ref: false })]),
      undefined
    )

  it('by a vanished peer, if the program has a feed, or has given up its requests', async () => {
    const { near, far, open } = await connectOver('TCP')
    const [feed, upload, pending, aborted] = [
      await open(),
      await open(),
      await open(),
      await open()
    ]
    byTimeline.get(far.host.getConnections()[0]!.timeline)!.below.pause()
    for (const { writer } of [feed, pending, aborted]) writer.send(WORDS)
    await Promise.all([pending.writer.close(), aborted.writer.close()])
    pending.writer.addEventListener('message', () => {})
    aborted.writer.abort(new Error('too late'))
    upload.writer.send(FILE)
    await untilStopped(near.network.stop())
  })

  it('by a request that was answered, or by an answer that has arrived', async () => {
    const { near, far, open } = await connectOver('TCP')
    const [asking, answering] = [near.host.getConnections()[0]!, far.host.getConnections()[0]!]
    // The second request comes too soon for a ping of its own.
    for (const { writer, reader } of [await open(), await open()]) {
      writer.send(WORDS)
      await writer.close()
      await read(reader)
      reader.send(WORDS)
      await reader.close()
      await read(writer)
      assert.equal(owesDelivery(asking), false)
    }
    await until(() => !hasUnconfirmedWrites(answering), 'the confirmation', 10_000)
  })

  it('for long by a peer that does not read', async () => {
    const { near, open } = await connectOver('TCP')
    const { writer, reader } = await open()
    reader.pause()
    writer.send(FILE)
    await untilStopped(near.network.stop(), 9_500)
    assert.equal(writer.status, 'reset')
  })

  it('by a download, behind which the answer to a ping waits', async (t) => {
    const { near, open } = await connectOver('TCP')
    const { writer: downloader, reader: server } = await open()
    downloader.addEventListener('message', () => {})
    const { muxer } = byTimeline.get(near.host.getConnections()[0]!.timeline)!
    await downloader.close()
    await until(() => !hasUnconfirmedWrites(near.host.getConnections()[0]!), 'the confirmation')
    t.mock.method(muxer as Required<typeof muxer>, 'ping', () => new Promise(() => {}))
    const sending = setInterval(() => server.writeStatus === 'writable' && server.send(WORDS), 100)
    await untilStopped(near.network.stop()).finally(() => clearInterval(sending))
  })
})
