// Tests how frames are encoded and read from a stream, in all the orders in which a stream can end.
// A frame is its length in four bytes, followed by its content.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { AbstractMessageStream, multiaddrConnectionPair } from '@libp2p/utils'
import { NetworkError } from '../src/errors.ts'
import { encodeFrames, FrameDecoder, readFrames } from '../src/links/frames.ts'
import { bytes } from './recorder.ts'

const MAX = 20_000

function encoded(frames: Uint8Array[]): Uint8Array {
  return encodeFrames(frames).subarray()
}

/** Decodes a byte stream cut into chunks of the given sizes, over and over. */
function decoded(wire: Uint8Array, cuts: number[], max = MAX): Uint8Array[] {
  const decoder = new FrameDecoder(max)
  const frames: Uint8Array[] = []
  for (let index = 0, offset = 0; offset < wire.length; index++) {
    const size = cuts[index % cuts.length]!
    decoder.push(wire.subarray(offset, offset + size), frames)
    offset += size
  }
  decoder.end()
  return frames
}

describe('frames', () => {
  const frames = [0, 1, 3, 4, 5, 8191, 8192, 8193, 20_000, 0, 2].map((size, index) =>
    new Uint8Array(size).fill(index + 1)
  )

  it('are read from chunks of any size', () => {
    const wire = encoded(frames)
    for (const cuts of [[1], [2], [3], [5], [7, 1], [4, 4096], [9000], [wire.length]]) {
      assert.deepEqual(
        decoded(wire, cuts).map((frame) => Buffer.from(frame)),
        frames.map((frame) => Buffer.from(frame))
      )
    }
  })

  it('share spare buffers only if they are long, and never while one is unfinished', () => {
    const spare: Buffer[] = []
    const sent = [1, 2].map((fill) =>
      [MAX, 100, 17_000, 3].map((size) => Buffer.alloc(size, fill + size))
    )
    const readers = sent.map((all) => {
      const got: Uint8Array[] = []
      const into = {
        push: (frame: Uint8Array) => got.push(frame.length > 16_000 ? Buffer.from(frame) : frame)
      }
      return { wire: encoded(all), decoder: new FrameDecoder(MAX, 4, spare), got, into }
    })
    for (let at = 0; at < readers[0]!.wire.length; at += 70)
      for (const { wire, decoder, into } of readers) decoder.push(wire.subarray(at, at + 70), into)
    assert.deepEqual(
      [readers.map(({ got }) => got.map((frame) => Buffer.from(frame))), spare.length],
      [sent, 2]
    )
  })

  it('that are too large are refused before any of their bytes is kept', () => {
    const into: Uint8Array[] = []
    const announce = (length: number) => {
      const header = Buffer.alloc(4)
      header.writeUInt32BE(length)
      return header
    }
    for (const length of [MAX + 1, 0x7fffffff, 0x80000000, 0xffffffff]) {
      assert.throws(
        () => new FrameDecoder(MAX).push(announce(length), into),
        (error) =>
          error instanceof NetworkError &&
          error.code === 'FRAME_TOO_LARGE' &&
          error.details.announced === length
      )
    }
    // The same when the header comes byte by byte.
    const decoder = new FrameDecoder(MAX)
    const header = announce(MAX + 1)
    for (const at of [0, 1, 2]) decoder.push(header.subarray(at, at + 1), into)
    assert.throws(() => decoder.push(header.subarray(3), into), NetworkError)
    assert.equal(into.length, 0)
  })

  it('that end too early are reported', () => {
    const wire = encoded([Buffer.from('whole'), Buffer.from('half')])
    for (const missing of [1, 4, 5, 7]) {
      assert.throws(
        () => decoded(wire.subarray(0, wire.length - missing), [3]),
        (error) => error instanceof NetworkError && error.code === 'FRAME_TRUNCATED'
      )
    }
  })

  it('that are unfinished keep none of their chunks, and take little of the announced memory', (t) => {
    const frame = Buffer.alloc(MAX, 7)
    const wire = encoded([frame])
    const [decoder, into] = [new FrameDecoder(MAX), [] as Uint8Array[]]
    const allocations = t.mock.method(Buffer, 'allocUnsafe').mock
    // One chunk brings each of the first bytes, so a view of it would change.
    const chunk = new Uint8Array(65_536)
    for (const byte of wire.subarray(0, 100)) decoder.push(chunk.fill(byte).subarray(0, 1), into)
    assert.ok(allocations.calls.every(({ arguments: [bytes] }) => bytes <= MAX / 4))
    chunk.fill(0)
    decoder.push(wire.subarray(100), into)
    assert.deepEqual(into, [frame])
  })

  it('cost time in proportion to their size when they arrive in tiny pieces', () => {
    const decoder = new FrameDecoder(1 << 20)
    const wire = encoded([new Uint8Array(1 << 20)])
    const into: Uint8Array[] = []
    // CPU time, because other programs may keep the machine busy. Copying all that came before with
    // each piece takes many seconds.
    const started = process.cpuUsage()
    for (let offset = 0; offset < wire.length; offset += 16)
      decoder.push(wire.subarray(offset, offset + 16), into)
    assert.equal(into.length, 1)
    assert.ok(process.cpuUsage(started).user < 1_000_000)
  })
})

/** libp2p's stream, with the test as its peer. */
class PaperStream extends AbstractMessageStream {
  constructor() {
    super({ log: multiaddrConnectionPair()[0].log })
  }

  message(...texts: string[]): void {
    this.onData(encodeFrames(texts.map(bytes)))
  }

  raw(...chunk: number[]): void {
    this.onData(Uint8Array.from(chunk))
  }

  sendData = () => assert.fail()
  close = () => assert.fail()
  sendReset(): void {}
  sendPause(): void {}
  sendResume(): void {}
}

/** A stream that is being read. `seen` collects its frames, and `done` settles when it ends. */
function reading() {
  const [stream, seen] = [new PaperStream(), [] as string[]]
  const done = readFrames(stream as unknown as Stream, 1000, (frame) =>
    seen.push(Buffer.from(frame).toString())
  )
  return { stream, seen, done }
}

describe('reading a stream', () => {
  it('delivers frames before the next turn of the event loop, and ends with the stream', async () => {
    const { stream, seen, done } = reading()
    stream.message('one', '', 'three')
    await nextTurn()
    assert.deepEqual(seen, ['one', '', 'three'])
    stream.message('four')
    stream.onRemoteCloseWrite()
    await done
    stream.message('too late')
    await nextTurn()
    assert.deepEqual(seen.slice(3), ['four'])
  })

  it('ends when the connection closes', async () => {
    const { stream, done } = reading()
    stream.onTransportClosed()
    await done
  })

  it('reports what broke the stream, and not that a frame ended too early', async () => {
    const { stream, done } = reading()
    stream.raw(0, 0, 0, 9, 1)
    stream.onRemoteReset()
    await assert.rejects(done, { name: 'StreamResetError' })
  })

  it('reports an end in the middle of a frame', async () => {
    const { stream, done } = reading()
    stream.raw(0, 0, 0, 9, 1)
    stream.onRemoteCloseWrite()
    await assert.rejects(done, { code: 'FRAME_TRUNCATED' })
  })

  it('delivers the frames before a violation, and nothing after it', async () => {
    const { stream, seen, done } = reading()
    stream.raw(0, 0, 0, 1, 65, 255, 255, 255, 255)
    stream.message('next')
    await assert.rejects(done, { code: 'FRAME_TOO_LARGE' })
    assert.deepEqual(seen, ['A'])
    assert.equal(stream.status, 'aborted')
  })

  it('delivers the bytes that were put back into a stream after its end', async () => {
    const [stream, seen] = [new PaperStream(), [] as string[]]
    stream.onRemoteCloseWrite()
    stream.unshift(Uint8Array.of(0, 0, 0, 1, 65, 0, 0))
    const done = readFrames(stream as unknown as Stream, 1000, (frame) =>
      seen.push(Buffer.from(frame).toString())
    )
    await assert.rejects(done, { code: 'FRAME_TRUNCATED' })
    assert.deepEqual(seen, ['A'])
  })

  it('reports a violation in the last bytes of a stream that is closed already', async () => {
    const stream = new PaperStream()
    stream.raw(255, 255, 255, 255)
    stream.onTransportClosed()
    const done = readFrames(stream as unknown as Stream, 1000, () => assert.fail())
    await assert.rejects(done, { code: 'FRAME_TOO_LARGE' })
  })

  it('is done at once if there is nothing left to read', async () => {
    const stream = new PaperStream()
    stream.onRemoteCloseWrite()
    await readFrames(stream as unknown as Stream, 1000, () => assert.fail())
  })
})
