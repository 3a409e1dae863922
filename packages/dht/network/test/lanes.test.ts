// Small frames pass between the pieces of large ones. Fake streams share a connection that takes
// one write, and then has to drain.
import assert from 'node:assert/strict'
import { on } from 'node:events'
import { test } from 'node:test'
import type { Libp2p } from '@libp2p/interface'
import { encodeFrames } from '../src/links/frames.ts'
import { Lanes } from '../src/links/lanes.ts'
import { tuned } from '../src/options.ts'
import { HALLEY_PROTOCOL, LARGE_PROTOCOL } from '../src/protocol.ts'
import { bytes, Recorder } from './recorder.ts'

/** What was written to the connection. */
interface Written {
  readonly protocol: string
  readonly bytes: Uint8Array
}

class PaperStream extends EventTarget {
  readonly writeStatus = 'writable'
  readonly protocol: string
  readonly #connection: PaperConnection

  constructor(connection: PaperConnection, protocol: string) {
    super()
    this.#connection = connection
    this.protocol = protocol
  }

  get writableNeedsDrain(): boolean {
    return this.#connection.isFull
  }

  /** Nothing arrives. */
  [Symbol.asyncIterator]() {
    return on(this, 'message')
  }

  send(list: { slice(): Uint8Array }): boolean {
    this.#connection.written.push({ protocol: this.protocol, bytes: list.slice() })
    this.#connection.isFull = true
    return false
  }
}

/** A fake connection that is full after each write, until the test calls `drain`. */
class PaperConnection {
  readonly remotePeer = PEER
  readonly written: Written[] = []
  readonly #streams: PaperStream[] = []
  readonly #spoken: readonly string[]
  isFull = false

  constructor(spoken: readonly string[]) {
    this.#spoken = spoken
  }

  async newStream(protocol: string): Promise<PaperStream> {
    if (!this.#spoken.includes(protocol))
      throw Object.assign(new Error('not spoken'), { name: 'UnsupportedProtocolError' })
    const stream = new PaperStream(this, protocol)
    // The streams for large frames are told first that there is room: the worst case for small
    // ones.
    if (protocol === LARGE_PROTOCOL) this.#streams.unshift(stream)
    else this.#streams.push(stream)
    return stream
  }

  async drain(): Promise<void> {
    this.isFull = false
    for (const stream of this.#streams) stream.dispatchEvent(new Event('drain'))
    for (let turns = 0; turns < 5; turns++) await new Promise((resolve) => setImmediate(resolve))
  }
}

const PEER = '12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5'

function lanesOver(connection: PaperConnection): { lanes: Lanes; recorder: Recorder } {
  const libp2p = {
    peerId: 'self',
    getConnections: () => [connection],
    dial: async () => connection
  }
  const recorder = new Recorder()
  const lanes = new Lanes({
    libp2p: libp2p as unknown as Libp2p,
    tuning: tuned({ maxFrameBytes: 1 << 21 }),
    events: recorder,
    onDialFailed: () => {},
    admitted: async () => true
  })
  return { lanes, recorder }
}

test('a small frame is written before the rest of a large one, which arrives whole', async () => {
  const connection = new PaperConnection([HALLEY_PROTOCOL, LARGE_PROTOCOL])
  const { lanes } = lanesOver(connection)
  const [head, rest] = [bytes('head'), new Uint8Array(1 << 20).map((_, at) => at % 251)]
  lanes.send(PEER, head, rest)
  for (let turns = 0; connection.written.length < 3; turns++) {
    assert.ok(turns < 100)
    await connection.drain()
  }
  lanes.send(PEER, bytes('small'))
  await connection.drain()
  const pieces = connection.written.length
  while (connection.written.length < pieces + 3) await connection.drain()
  lanes.send(PEER, bytes('another'))
  await connection.drain()
  for (let before = 0; before < connection.written.length;) {
    before = connection.written.length
    await connection.drain()
  }
  // The large frame takes 17 pieces, so both small ones are written long before its end.
  const order = connection.written.map(({ protocol }) => protocol)
  const smallAt = order.flatMap((protocol, at) => (protocol === HALLEY_PROTOCOL ? [at] : []))
  assert.equal(smallAt.length, 2)
  assert.ok(
    smallAt.every((at) => at < 12),
    `written as ${smallAt} of ${order.length}`
  )
  const large = connection.written.filter(({ protocol }) => protocol === LARGE_PROTOCOL)
  const whole = Buffer.concat(large.map(({ bytes }) => bytes))
  assert.equal(Buffer.compare(whole, encodeFrames([Buffer.concat([head, rest])]).subarray()), 0)
})
