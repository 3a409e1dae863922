// Tests when the line to a peer counts as slow: bytes keep arriving without completing a frame. The
// receiver then sends an empty frame, a "receipt". `npm run nat -- slow-requests` has real lines.
import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Uint8ArrayList } from 'uint8arraylist'
import { until } from '../../../../test/support/wait.ts'
import { byTimeline } from '../src/libp2p/muxer.ts'
import { SlowLines } from '../src/peers/slow-lines.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll } from './world.ts'

class Watcher extends Recorder {
  delays = 0
  onDelayed(): void {
    this.delays++
  }
}

/** Two nodes. What the near one sends reaches the far one at about 100 kB/s. */
async function overSlowLine() {
  const [atNear, atFar] = [new Watcher(), new Watcher()]
  const far = await startNode(atFar)
  const near = await startNode(atNear, {
    listen: [],
    bootstrap: far.addresses()
  })
  await until(() => atNear.connected.has(far.self) && atFar.connected.has(near.self), 'the meeting')
  const line = byTimeline.get(near.libp2p.getConnections()[0]!.timeline)!.below
  const send = line.send.bind(line)
  const queue = new Uint8ArrayList()
  line.send = (data) => {
    queue.append(data)
    return true
  }
  void (async () => {
    for (; line.status === 'open'; await setTimeout(20)) {
      const piece = queue.sublist(0, Math.min(2_000, queue.byteLength))
      queue.consume(piece.byteLength)
      if (piece.byteLength > 0) send(piece)
    }
  })()
  return { near, far, atNear, atFar }
}

it('a long frame that arrives within a quarter of a second is no delay', (t) => {
  const [below, timeline, onSlow] = [new EventTarget(), {}, t.mock.fn()]
  byTimeline.set(timeline as never, { below } as never)
  const lines = new SlowLines(new EventTarget() as never, {
    send() {},
    onSlow
  })
  lines.onAdmitted({ status: 'open', remotePeer: 'peer', timeline } as never)
  const began = performance.now()
  for (let piece = 0; piece < 3; piece++)
    below.dispatchEvent(Object.assign(new Event('message'), { data: new Uint8Array(60_000) }))
  // A busy machine may have paused this loop.
  assert.ok(onSlow.mock.callCount() <= (performance.now() - began) / 250)
  assert.equal(lines.takes('not admitted yet', new Uint8Array(0)), true)
})

it('a line stays slow while TCP may be repeating a lost packet, unless its peer is gone', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const host = Object.assign(new EventTarget(), { getConnections: () => [] })
  const onSlow = t.mock.fn()
  const lines = new SlowLines(host as never, { send() {}, onSlow })
  lines.onAdmitted({ status: 'open', remotePeer: 'peer', timeline: {} } as never)
  // Returns the number of reports so far. Each receipt causes one, which is repeated twice, 750 ms
  // apart, unless another receipt comes first.
  const reportsAfter = (ms: number): number => {
    for (let passed = 0; passed < ms; passed += 50) t.mock.timers.tick(50)
    return onSlow.mock.callCount()
  }
  lines.takes('peer', new Uint8Array(0))
  assert.equal(reportsAfter(500), 1)
  lines.takes('peer', new Uint8Array(0))
  assert.deepEqual([reportsAfter(700), reportsAfter(10_000)], [2, 4])
  lines.takes('peer', new Uint8Array(0))
  host.dispatchEvent(new CustomEvent('peer:disconnect', { detail: 'peer' }))
  assert.equal(reportsAfter(10_000), 5)
})

describe('on a slow line', { timeout: 120_000 }, () => {
  afterEach(stopAll)

  it('both nodes know that a long frame is on its way, and the receipts are not passed on', async () => {
    const { near, far, atNear, atFar } = await overSlowLine()
    near.send(far.self, new Uint8Array(60_000))
    await atFar.until('the frame', () => atFar.frames.length === 1)
    far.send(near.self, bytes('done'))
    await atNear.until('the answer', () => atNear.texts().includes('done'))
    assert.ok(atFar.delays > 0 && atNear.delays > 0)
    assert.deepEqual(atNear.texts(), ['done'])
  })

  it('short frames are no delay, so a peer that sends them and answers nothing is given up as usual', async () => {
    const { near, far, atFar } = await overSlowLine()
    for (let sent = 1; sent <= 30; sent++) {
      near.send(far.self, new Uint8Array(1_000))
      await atFar.until('the frame', () => atFar.frames.length === sent)
    }
    assert.equal(atFar.delays, 0)
  })
})
