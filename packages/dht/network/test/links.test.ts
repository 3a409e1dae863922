// Tests two nodes that each open a stream to the other at the same moment. The stream of the node
// with the smaller id wins, and the other is closed. Fake streams play each order of events, which
// a real network shows only sometimes.
import assert from 'node:assert/strict'
import { getEventListeners, on } from 'node:events'
import { describe, it } from 'node:test'
import {
  type Connection,
  type Libp2p,
  type Stream,
  StreamAbortEvent,
  StreamMessageEvent
} from '@libp2p/interface'
import { createIdentity } from '../src/identity.ts'
import { encodeFrames } from '../src/links/frames.ts'
import { Links } from '../src/links/links.ts'
import { tuned } from '../src/options.ts'
import { bytes, Recorder } from './recorder.ts'

/** A fake stream. `written` has the text of each write, without the frame's header. */
class PaperStream extends EventTarget {
  status = 'open'
  writeStatus = 'writable'
  writableNeedsDrain = false
  readableEnded = false
  readonly written: string[] = []

  send(list: { subarray(): Uint8Array }): boolean {
    this.written.push(Buffer.from(list.subarray().subarray(4)).toString())
    return true
  }

  async *[Symbol.asyncIterator]() {
    if (this.readableEnded) return
    for await (const [{ data }] of on(this, 'message', { close: ['end'] })) yield data
  }

  message(text: string): void {
    this.dispatchEvent(new StreamMessageEvent(encodeFrames([bytes(text)])))
  }

  async close(): Promise<void> {
    this.writeStatus = 'closed'
  }

  abort(error: Error): void {
    this.status = 'aborted'
    this.writeStatus = 'closed'
    this.end()
    this.dispatchEvent(new StreamAbortEvent(error))
  }

  /** The peer ends its side. */
  end(): void {
    this.readableEnded = true
    this.dispatchEvent(new Event('end'))
  }
}

const asStream = (stream: PaperStream) => stream as unknown as Stream
const tick = () => new Promise((resolve) => setImmediate(resolve))

/**
 * Links of a node to one peer; every opened stream waits in `opening` for the test to hand it over.
 */
async function paperLinks(weWin: boolean, lane?: string) {
  const [low, high] = [await createIdentity(), await createIdentity()]
    .map(({ id }) => id)
    .sort() as [string, string]
  const [self, peer] = weWin ? [low, high] : [high, low]
  const opening: ((stream: PaperStream) => void)[] = []
  const connection = {
    remotePeer: peer,
    newStream: () => new Promise((resolve) => opening.push(resolve))
  }
  const libp2p = { peerId: self, getConnections: () => [connection], dial: async () => connection }
  const recorder = new Recorder()
  const links = new Links(
    {
      libp2p: libp2p as unknown as Libp2p,
      tuning: tuned({}),
      events: recorder,
      onDialFailed: () => {},
      admitted: async () => true
    },
    lane
  )
  return {
    peer,
    opening,
    recorder,
    send: (text: string) => links.send(peer, bytes(text)),
    accept: (stream: PaperStream) =>
      links.accept(asStream(stream), connection as unknown as Connection)
  }
}

describe('two streams at once', () => {
  it('a winner for large frames has no listener before it is read, since libp2p would give its bytes to that one', async () => {
    const { opening, accept, send, recorder } = await paperLinks(true, 'large')
    send('one')
    // Large frames wait for one more turn.
    await tick()
    await tick()
    const [winner, loser] = [new PaperStream(), new PaperStream()]
    accept(loser)
    opening[0]!(winner)
    await tick()
    assert.deepEqual(getEventListeners(winner, 'message'), [])
    loser.end()
    await tick()
    winner.message('two')
    await tick()
    assert.equal(recorder.frames.length, 1)
  })

  it('the stream that we open stays when the accepted one ends, and no third one is opened', async () => {
    const { opening, accept, send } = await paperLinks(true)
    send('one')
    await tick()
    assert.equal(opening.length, 1)
    const theirs = new PaperStream()
    accept(theirs)
    await tick()
    assert.deepEqual(theirs.written, ['one'])
    // The peer has seen our stream, which wins, before we are told that it is open.
    theirs.end()
    await tick()
    const ours = new PaperStream()
    opening[0]!(ours)
    await tick()
    send('two')
    await tick()
    assert.deepEqual(ours.written, ['two'])
    assert.equal(opening.length, 1)
  })

  it('nothing is read from the winner before the loser is read to its end, although it was open first', async () => {
    const { opening, accept, send, recorder } = await paperLinks(false)
    send('one')
    await tick()
    const [winner, loser] = [new PaperStream(), new PaperStream()]
    accept(winner)
    winner.message('one')
    await tick()
    opening[0]!(loser)
    await tick()
    winner.message('three')
    loser.message('two')
    await tick()
    assert.deepEqual(recorder.texts(), ['one', 'two'])
    loser.end()
    await tick()
    assert.deepEqual(recorder.texts(), ['one', 'two', 'three'])
  })

  for (const weWin of [true, false]) {
    it(`nothing is written to the winner before the loser is read to its end (${weWin ? 'ours' : 'theirs'} wins)`, async () => {
      const { opening, accept, send } = await paperLinks(weWin)
      send('one')
      await tick()
      const [theirs, ours] = [new PaperStream(), new PaperStream()]
      const [winner, loser] = weWin ? [ours, theirs] : [theirs, ours]
      if (weWin) accept(loser)
      else opening[0]!(loser)
      await tick()
      await tick()
      assert.deepEqual(loser.written, ['one'])
      if (weWin) opening[0]!(winner)
      else accept(winner)
      await tick()
      send('two')
      await tick()
      assert.deepEqual(winner.written, [])
      assert.equal(loser.writeStatus, weWin ? 'writable' : 'closed', 'its opener ends it first')
      loser.end()
      await tick()
      await tick()
      assert.deepEqual(winner.written, ['two'])
      assert.equal(loser.writeStatus, 'closed')
    })
  }
})
