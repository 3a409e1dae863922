// The congestion window of background work, and how the throttles use it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Counts } from '@halley/basics'
import { record } from '../../model/test/words.ts'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import { BackgroundQueue, Throttle } from '../src/throttle.ts'
import { Window } from '../src/window.ts'

const KiB = 1024

function windowed() {
  const node = { now: 0, isFilled: true }
  const window = new Window({
    maxSize: 1_000,
    now: () => node.now,
    isFilled: () => node.isFilled
  })
  /** Returns the size after so many answers. */
  const answer = (times: number, tookMs: number, peer = 'A'): number => {
    for (let count = 0; count < times; count++) window.record({ peer, tookMs, isRefused: false })
    return window.size
  }
  return { node, window, answer }
}

describe('the window', () => {
  it('grows with each prompt answer, up to its limit, and only while it is in use', () => {
    const { node, answer } = windowed()
    assert.equal(answer(100, 50), 100)
    node.isFilled = false
    assert.equal(answer(100, 50), 100)
    node.isFilled = true
    assert.equal(answer(5_000, 50), 1_000)
  })

  it('shrinks if answers queue for more than 500 ms, however far away the peer is', () => {
    const { answer } = windowed()
    answer(100, 50)
    // A late answer takes half a copy off the window, and a prompt one adds one.
    assert.equal(answer(16, 551), 92)
    assert.equal(answer(16, 550), 108)
    assert.equal(answer(16, 900, 'far'), 124)
  })

  it('closes after a refusal, until later RPCs are answered', () => {
    const { node, window, answer } = windowed()
    answer(100, 50)
    window.record({ peer: 'B', tookMs: 50, isRefused: true })
    node.now += 49
    assert.equal(answer(10, 50), 0)
    node.now += 1
    assert.equal(answer(10, 50), 10)
  })

  it('closes after a pause, and forgets how near the peers were', () => {
    const { node, window, answer } = windowed()
    answer(100, 50)
    node.now += 2_001
    assert.equal(window.size, 0)
    assert.equal(answer(3, 900), 3)
  })
})

describe('a throttle with a window', () => {
  const options = { transfersAtOnce: 2, repairPercent: 25 }

  /**
   * How many copies of this size may be in flight: 2 pieces, and up to 100 in the window. With
   * these options the window holds at most 192 copies in 256 KiB, or beside requests 32 copies in
   * 16 KiB.
   */
  function copiesAtOnce(bytes: number, isServing = false): number {
    const throttle = new Throttle({
      options,
      isServing: () => isServing,
      now: () => 0,
      free() {},
      window: () => 100
    })
    const fill = (): (() => void)[] => {
      const ends: (() => void)[] = []
      for (let end = throttle.beginCopy(bytes); end !== undefined; end = throttle.beginCopy(bytes))
        ends.push(end)
      return ends
    }
    for (const end of fill()) end()
    const { length } = fill()
    assert.equal(throttle.running, length)
    return length
  }

  it('adds small copies to its pieces, as far as their bytes allow, and none of unknown size', () => {
    const sizes = [100, 64 * KiB, 1024 * KiB, Number.POSITIVE_INFINITY]
    assert.deepEqual(
      sizes.map((bytes) => copiesAtOnce(bytes)),
      [102, 6, 2, 2]
    )
  })

  it('has fewer copies and bytes in flight beside requests', () => {
    assert.deepEqual(
      [100, 4 * KiB, 64 * KiB].map((bytes) => copiesAtOnce(bytes, true)),
      [34, 6, 2]
    )
  })

  it('serves as many RPCs of other nodes, and large writes only as pieces', () => {
    const servedOf = (bytes: number): number => {
      let served = 0
      const counts = new Counts(REPLICATION_COUNTS)
      const queue = new BackgroundQueue({
        options,
        counts,
        isServing: () => false,
        now: () => 0,
        serve: () => served++,
        send() {}
      })
      const { context, siblings } = record('{a1} a1=x')
      const copy = {
        context,
        siblings: siblings.map((one) => ({ ...one, state: new Uint8Array(bytes) }))
      }
      for (let id = 0; id < 200; id++)
        queue.arrived('A', { type: 'write', id, key: 'k', record: copy })
      return served
    }
    assert.deepEqual([100, 1024 * KiB].map(servedOf), [194, 2])
  })
})
