// Every route carries everything: one list of tests, over TCP, WebSocket, a relay and a punched
// hole.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, afterEach, before, describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { freePort } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'
import { ping } from '../src/libp2p/heartbeats.ts'
import { NETWORK_OPTIONS } from '../src/options.ts'
import { directly } from '../src/reach/relayed-transport.ts'
import { onRoom } from '../src/reach/stream-connection.ts'
import { type End, ROUTES } from './routes.ts'
import { stopAll } from './world.ts'

const PROTOCOL = '/bytes/1.0.0'
const [KIB, MIB] = [2 ** 10, 2 ** 20]
/** The widest window of a stream. */
const WINDOW_BYTES = 2 * MIB
const PIECE_BYTES = 64 * KIB
const BYTES = randomBytes(2 * WINDOW_BYTES)

async function readAll(stream: Stream): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(stream, (chunk) => chunk.subarray()))
}

/** The handler of docs/build/libp2p.md. */
async function echo(stream: Stream): Promise<void> {
  for await (const chunk of stream) {
    if (stream.send(chunk)) continue
    if (stream.readStatus === 'readable') stream.pause()
    while (stream.writableNeedsDrain) await stream.onDrain()
    if (stream.readStatus === 'paused') stream.resume()
  }
  await stream.close()
}

/**
 * Writes pieces for as long as the stream takes them, until `end` is called. That resolves to their
 * bytes.
 */
function flood(stream: Stream) {
  const state = { bytes: 0, isOver: false }
  const writing = (async () => {
    while (!state.isOver) {
      state.bytes += PIECE_BYTES
      if (!stream.send(BYTES.subarray(0, PIECE_BYTES))) await stream.onDrain()
      await setImmediate()
    }
    await stream.close()
    return state.bytes
  })()
  const end = (): Promise<number> => {
    state.isOver = true
    return writing
  }
  return { state, end }
}

for (const [name, [connect, address]] of Object.entries(ROUTES))
  describe(`over ${name}`, { timeout: 120_000 }, () => {
    let near: End
    let far: End
    let connection: Connection
    let accept: (stream: Stream) => void

    before(async () => {
      ;[near, far] = await connect()
      await until(() => near.events.connected.has(far.network.self), 'the meeting')
      connection = near.host.getConnections(far.host.peerId)[0] as Connection
      assert.match(connection.remoteAddr.toString(), address)
      await far.host.handle(PROTOCOL, (stream) => accept(stream))
    })
    afterEach(() => assert.equal(connection.status, 'open'))
    after(stopAll)

    async function open(): Promise<[Stream, Stream]> {
      const accepted = new Promise<Stream>((resolve) => {
        accept = resolve
      })
      return [await connection.newStream(PROTOCOL), await accepted]
    }

    /**
     * Resolves when a round trip has left the writer waiting where it was. Fails as soon as it has
     * written more than the limit.
     */
    async function stalled(
      stream: Stream,
      written: { bytes: number },
      limit: number
    ): Promise<void> {
      for (let before = -1; before !== written.bytes || !stream.writableNeedsDrain;) {
        before = written.bytes
        for (let trip = 0; trip < 3; trip++) await ping(connection, 60_000)
        assert.ok(written.bytes <= limit, `${written.bytes} bytes were written`)
      }
    }

    it('the largest frames arrive among many small ones, in both directions at once', async () => {
      const largest = NETWORK_OPTIONS.maxFrameBytes.default
      const sizes = Array.from({ length: 200 }, (_, at) => (at % 100 === 0 ? largest : at))
      const frames = sizes.map((size, at) => BYTES.subarray(at, at + size))
      for (const frame of frames) {
        assert.ok(near.network.send(far.network.self, frame))
        assert.ok(far.network.send(near.network.self, frame))
      }
      // Small frames may overtake large ones.
      const inLanes = (all: Uint8Array[]) =>
        Buffer.concat(
          all.toSorted((a, b) => Number(a.length === largest) - Number(b.length === largest))
        )
      for (const { events } of [near, far]) {
        await events.until('all frames', () => events.frames.length === frames.length)
        assert.ok(inLanes(events.frames.map(({ frame }) => frame)).equals(inLanes(frames)))
      }
    })

    it('a dial of the addresses of the peer reuses the connection, even if some of them are of no use', async () => {
      const closed = multiaddr(`/ip4/127.0.0.1/tcp/${await freePort()}/p2p/${near.host.peerId}`)
      const before = far.host.getConnections(near.host.peerId).map(({ id }) => id)
      for (const addresses of [[closed, ...near.host.getMultiaddrs()], [closed], closed]) {
        const steps: string[] = []
        const { id, direct } = await far.host.dial(addresses, {
          onProgress: ({ type }) => void steps.push(type)
        })
        assert.ok(before.includes(id))
        // The program may know a way around the relay.
        const mayBeBetter = !direct && [addresses].flat().length === 1
        assert.equal(steps.includes('dial-queue:add-to-dial-queue'), mayBeBetter)
      }
      const direct = far.host.dial(closed, directly(AbortSignal.timeout(60_000)))
      if (connection.direct) await direct
      else await assert.rejects(direct, /ECONNREFUSED/)
      await assert.rejects(far.host.dial([closed], { force: true }))
      await assert.rejects(
        far.host.dial([closed, multiaddr(`/p2p/${far.host.peerId}`)]),
        /same peer id/
      )
    })

    it('one write may be larger than any window', async () => {
      const [writer, reader] = await open()
      writer.send(BYTES)
      const [received] = await Promise.all([readAll(reader), writer.close()])
      assert.ok(received.equals(BYTES))
    })

    it('many streams send at once', async () => {
      const streams: [Stream, Stream][] = []
      while (streams.length < 20) streams.push(await open())
      const transfers = streams.map(async ([writer, reader], at) => {
        const sent = BYTES.subarray(at, 300_000)
        writer.send(sent)
        const [received] = await Promise.all([readAll(reader), writer.close()])
        assert.ok(received.equals(sent))
        await reader.close()
      })
      await Promise.all(transfers)
    })

    it('a reader that pauses again and again holds the writer back, and gets every byte', async () => {
      const [writer, reader] = await open()
      let [received, isSlow] = [0, true]
      reader.addEventListener('message', ({ data }) => {
        received += data.byteLength
        if (isSlow) reader.pause()
      })
      const { state, end } = flood(writer)
      for (let round = 0; round < 3; round++) {
        await stalled(writer, state, received + 2 * WINDOW_BYTES)
        assert.ok(reader.readBufferLength <= WINDOW_BYTES)
        isSlow = round < 2
        reader.resume()
      }
      const sent = await end()
      await until(() => received === sent, 'all bytes')
    })

    it('an echo holds little for a peer that writes and does not read', async () => {
      const [peer, handled] = await open()
      const echoed = echo(handled)
      peer.pause()
      const { state, end } = flood(peer)
      await stalled(peer, state, 4 * WINDOW_BYTES)
      const received = readAll(peer)
      peer.resume()
      assert.equal(await end(), (await received).length)
      await echoed
    })

    it('a drain of the connection is no room in a stream whose reader is slow', async () => {
      const [writer, reader] = await open()
      reader.pause()
      writer.send(BYTES.subarray(0, MIB))
      let rooms = 0
      onRoom(writer, () => rooms++)
      writer.dispatchEvent(new Event('drain'))
      await ping(connection, 60_000)
      assert.equal(rooms, 0)
      const received = readAll(reader)
      reader.resume()
      await writer.close()
      assert.equal((await received).length, MIB)
    })
  })
