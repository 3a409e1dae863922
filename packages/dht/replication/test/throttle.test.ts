// Background work gives way to requests: how many pieces run at a time, how long the pauses are, and the queue of other nodes' questions.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Counts, type Message, type NodeId } from '@halley/model'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import { BackgroundQueue, Throttle } from '../src/throttle.ts'

class Clock {
  now = 1_000
  waitMs = 5

  readonly init = {
    options: { transfersAtOnce: 3, repairPercent: 25 },
    waitMs: (): number => this.waitMs,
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

  it('lets fewer pieces run at a time, the longer requests wait for the CPU, however many requests there are', () => {
    const atOnce = (waitMs: number): number => {
      const { clock, throttle } = throttled()
      clock.waitMs = waitMs
      for (let count = 0; count < 2_000; count++) throttle.requestBegan()
      let begun = 0
      while (throttle.begin()) begun++
      return begun
    }
    assert.deepEqual([0, 2, 4, 500].map(atOnce), [3, 2, 1, 1])
  })

  for (const [waitMs, repairPercent, intervalMs] of [
    [4, 25, 32],
    [4, 50, 16],
    [22, 25, 320],
    [5_000, 25, 1_000]
  ] as const)
    it(`with a wait of ${waitMs} ms and ${repairPercent} %, a piece begins every ${intervalMs} ms`, () => {
      const clock = new Clock()
      const throttle = new Throttle({
        ...clock.init,
        options: { transfersAtOnce: 3, repairPercent },
        free() {}
      })
      const resumesAt = clock.now + intervalMs
      clock.waitMs = waitMs
      throttle.begin()
      throttle.ended()
      clock.now = resumesAt - 1
      throttle.requestBegan()
      assert.equal(throttle.begin(), false)
      assert.equal(throttle.deadline()?.at, resumesAt)
      assert.equal(throttle.tick(clock.now), false)
      assert.equal(throttle.tick(++clock.now), true)
      assert.equal(throttle.begin(), true)
    })

  it('is open again soon after the last request', () => {
    const { clock, throttle } = throttled()
    throttle.requestBegan()
    clock.now += 1_000
    assert.deepEqual([throttle.begin(), throttle.begin(), throttle.begin()], [true, true, true])
  })
})

function answering(): {
  clock: Clock
  queue: BackgroundQueue
  said: string[]
  ask: (from: NodeId, id: number) => void
} {
  const clock = new Clock()
  const said: string[] = []
  const queue = new BackgroundQueue({
    ...clock.init,
    counts: new Counts(REPLICATION_COUNTS),
    serve: (from, { id }) => said.push(`serves ${from}${id}`),
    send: (to, { id, type }) => said.push(`${type} ${to}${id}`)
  })
  const ask = (from: NodeId, id: number): void =>
    queue.arrived(from, { type: 'read', id, key: 'k', background: true } satisfies Message)
  return { clock, queue, said, ask }
}

describe('background RPCs of other nodes', () => {
  it('are served at once while there are no requests', () => {
    const { said, ask } = answering()
    ask('A', 1)
    ask('B', 1)
    assert.deepEqual(said, ['serves A1', 'serves B1'])
  })

  it('wait in a queue while there are requests, and are served in order', () => {
    const { clock, queue, said, ask } = answering()
    queue.requestBegan()
    ask('A', 1)
    ask('B', 1)
    ask('A', 2)
    assert.deepEqual(said, ['serves A1'])
    clock.now += 2
    queue.answered('A', 1)
    assert.deepEqual(said, ['serves A1'])
    clock.now = queue.deadline()?.at as number
    queue.tick(clock.now)
    assert.deepEqual(said, ['serves A1', 'serves B1'])
    clock.now += 200
    queue.answered('B', 1)
    assert.deepEqual(said, ['serves A1', 'serves B1', 'serves A2'])
  })

  it('are not ended by other answers', () => {
    const { queue, said, ask } = answering()
    queue.requestBegan()
    ask('A', 1)
    ask('B', 2)
    queue.answered('B', 1)
    queue.answered('A', 2)
    assert.deepEqual(said, ['serves A1'])
  })

  it('are served ten a second while an earlier one stays unanswered', () => {
    const { clock, queue, said, ask } = answering()
    queue.requestBegan()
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
    const { clock, queue, said, ask } = answering()
    ask('A', 1)
    ask('A', 1)
    for (const _ of said) queue.answered('A', 1)
    clock.now += 100
    queue.requestBegan()
    ask('A', 2)
    assert.deepEqual(said, ['serves A1', 'serves A1', 'serves A2'])
  })

  it('are refused if the queue is full', () => {
    const { queue, said, ask } = answering()
    queue.requestBegan()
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
