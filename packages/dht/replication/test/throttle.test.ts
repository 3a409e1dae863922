// Background work gives way to requests: how many pieces run at a time, how long the pauses are,
// and the queue of other nodes' questions.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Counts } from '@halley/basics'
import type { Message, NodeId } from '@halley/model'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import { BackgroundQueue, Throttle } from '../src/throttle.ts'

class Clock {
  now = 1_000
  isServing = false

  readonly init = {
    options: { transfersAtOnce: 3, repairPercent: 25 },
    isServing: (): boolean => this.isServing,
    now: (): number => this.now
  }
}

function throttled(): { clock: Clock; throttle: Throttle; freed: () => number } {
  const clock = new Clock()
  let freed = 0
  const throttle = new Throttle({ ...clock.init, free: () => freed++ })
  return { clock, throttle, freed: () => freed }
}

describe('the throttle of background work', () => {
  it('lets several pieces run at a time while there are no requests', () => {
    const { throttle, freed } = throttled()
    assert.deepEqual(
      [throttle.begin(), throttle.begin(), throttle.begin(), throttle.begin()],
      [true, true, true, false]
    )
    throttle.ended()
    assert.equal(freed(), 1, 'who was refused may try again')
    assert.equal(throttle.begin(), true)
  })

  /**
   * The percentage of two minutes in which work is in flight, if each batch of it takes `batchMs`.
   */
  function percentOfTime(batchMs: number, repairPercent: number, isServing = true): number {
    const clock = new Clock()
    clock.isServing = isServing
    const options = { transfersAtOnce: 3, repairPercent }
    const throttle = new Throttle({ ...clock.init, options, window: () => 10, free() {} })
    let workedMs = 0
    while (clock.now < 121_000) {
      const ends: (() => void)[] = []
      for (let end = throttle.beginCopy(1); end !== undefined; end = throttle.beginCopy(1))
        ends.push(end)
      if (ends.length === 0) {
        clock.now = throttle.deadline()?.at as number
        assert.equal(throttle.tick(clock.now - 1), false)
        assert.equal(throttle.tick(clock.now), true)
        continue
      }
      // 3 pieces, and the 10 copies of the window.
      assert.equal(ends.length, 13)
      clock.now += batchMs
      workedMs += batchMs
      for (const end of ends) end()
    }
    return Math.round(workedMs / 1_200)
  }

  it('gives work its share of the time beside requests, however slow the node is', () => {
    for (const percent of [10, 25, 60, 100])
      for (const batchMs of [1, 7, 100]) assert.equal(percentOfTime(batchMs, percent), percent)
    assert.equal(percentOfTime(7, 25, false), 100)
  })

  /** Runs one piece beside requests. Returns the pause that follows. */
  function pauseAfter(ms: number, { clock, throttle } = throttled()): number {
    clock.isServing = true
    assert.equal(throttle.begin(), true)
    clock.now += ms
    throttle.ended()
    if (!throttle.begin()) return (throttle.deadline()?.at as number) - clock.now
    throttle.ended()
    return 0
  }

  // At 25 %, a pause is three times as long as the work. The first 300 ms are on credit.
  it('lets a small job run without a pause, and pauses for at most a second', () => {
    assert.deepEqual(
      [100, 101, 5_000].map((ms) => pauseAfter(ms)),
      [0, 3, 1_000]
    )
  })

  it('charges nothing for a piece that hangs while others come and go', () => {
    const node = throttled()
    node.throttle.begin()
    node.clock.now += 900
    assert.equal(pauseAfter(1, node), 0)
  })

  it('neither pauses nor charges while there are no requests', () => {
    const paused = throttled()
    assert.ok(pauseAfter(200, paused) > 0)
    paused.clock.isServing = false
    assert.equal(paused.throttle.begin(), true)

    const idle = throttled()
    idle.throttle.begin()
    idle.clock.now += 200
    idle.throttle.ended()
    assert.equal(pauseAfter(1, idle), 0)
  })
})

/**
 * A node's queue. `said` has `serves A1` for the RPC 1 of node A, or `failed A1` if it is refused.
 */
function answering(transfersAtOnce = 1): {
  clock: Clock
  queue: BackgroundQueue
  said: string[]
  ask: (from: NodeId, id: number) => void
} {
  const clock = new Clock()
  const said: string[] = []
  const queue = new BackgroundQueue({
    ...clock.init,
    options: { transfersAtOnce, repairPercent: 25 },
    counts: new Counts(REPLICATION_COUNTS),
    serve: (from, { id }) => said.push(`serves ${from}${id}`),
    send: (to, { id, type }) => said.push(`${type} ${to}${id}`)
  })
  const ask = (from: NodeId, id: number): void =>
    queue.arrived(from, { type: 'list', id, n: 3, regions: [] } satisfies Message)
  return { clock, queue, said, ask }
}

describe('background RPCs of other nodes', () => {
  it('are served at once while there are no requests', () => {
    const { said, ask } = answering(3)
    ask('A', 1)
    ask('B', 1)
    assert.deepEqual(said, ['serves A1', 'serves B1'])
  })

  it('wait in a queue while there are requests, and are served in order', () => {
    const { clock, queue, said, ask } = answering()
    clock.isServing = true
    // Uses up the credit of the idle time.
    ask('C', 1)
    clock.now += 100
    queue.answered('C', 1)
    said.length = 0
    ask('A', 1)
    ask('B', 1)
    ask('A', 2)
    assert.deepEqual(said, ['serves A1'])
    clock.now += 10
    queue.answered('A', 1)
    assert.deepEqual(said, ['serves A1'])
    clock.now = queue.deadline()?.at as number
    queue.tick(clock.now)
    assert.deepEqual(said, ['serves A1', 'serves B1'])
    clock.now += 1
    clock.isServing = false
    queue.answered('B', 1)
    assert.deepEqual(said, ['serves A1', 'serves B1', 'serves A2'])
  })

  it('are not ended by other answers', () => {
    const { queue, said, ask } = answering()
    ask('A', 1)
    ask('B', 2)
    queue.answered('B', 1)
    queue.answered('A', 2)
    assert.deepEqual(said, ['serves A1'])
  })

  it('are served ten a second while an earlier one stays unanswered', () => {
    const { clock, queue, said, ask } = answering()
    for (const id of [1, 2, 3]) ask('A', id)
    for (const at of [1_100, 1_200]) {
      assert.equal(queue.deadline()?.at, at)
      const before = said.length
      for (clock.now = at - 1; clock.now <= at; clock.now++) {
        assert.equal(said.length, before)
        queue.tick(clock.now)
      }
      assert.equal(said.length, before + 1)
    }
    assert.equal(queue.deadline(), undefined)
  })

  it('that arrive twice are served twice, and do not block the queue', () => {
    const { queue, said, ask } = answering(2)
    ask('A', 1)
    ask('A', 1)
    for (const _ of said) queue.answered('A', 1)
    ask('A', 2)
    ask('A', 3)
    assert.deepEqual(said, ['serves A1', 'serves A1', 'serves A2', 'serves A3'])
  })

  // A caller has up to 1,552 RPCs in flight: 16 pieces, and 96 copies for each. Beside requests a
  // piece has only 16 copies, so 272 are served at a time.
  it('wait out a pause, as many small ones as a window has, and again after that', () => {
    const { clock, queue, said, ask } = answering(16)
    clock.isServing = true
    for (const round of [1, 2]) {
      clock.now += 1_000
      ask('B', round)
      clock.now += 120
      queue.answered('B', round)
      // The queue serves one RPC in any case, since the last was long ago.
      ask('C', round)
      said.length = 0
      for (let id = 0; id < 1_552; id++)
        queue.arrived('A', { type: 'read', id, key: 'k', background: true })
      assert.equal(said.length, 0)
      clock.now += 75
      queue.tick(clock.now)
      assert.equal(said.length, 272)
      for (let id = 0; id < 1_552; id++) queue.answered('A', id)
      assert.equal(said.filter((line) => line.startsWith('serves')).length, 1_552)
    }
  })

  it('do not pause for a caller that has paused itself, or the two shares would multiply', () => {
    const { clock, queue, said, ask } = answering()
    clock.isServing = true
    for (let id = 0; id < 1_000; id++) {
      if (id % 30 === 0) clock.now += 270
      ask('A', id)
      assert.equal(said.at(-1), `serves A${id}`)
      clock.now += 3
      queue.answered('A', id)
    }
  })

  // One RPC is served, and the queue holds 32 large ones.
  it('are refused if the queue is full', () => {
    const { said, ask } = answering()
    for (let id = 0; id < 40; id++) ask('A', id)
    assert.equal(said[0], 'serves A0')
    assert.deepEqual(said.slice(1), [
      'failed A33',
      'failed A34',
      'failed A35',
      'failed A36',
      'failed A37',
      'failed A38',
      'failed A39'
    ])
  })
})
