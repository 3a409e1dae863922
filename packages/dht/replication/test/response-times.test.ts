// When a replica is late, and which replicas a narrow read asks first.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Hedging, ResponseTimes } from '../src/coordinate/response-times.ts'

/** Returns a function that orders nodes as the node S would after these answers. */
function after(...answers: readonly [node: string, ms: number][]): (nodes: string) => string {
  const times = new ResponseTimes()
  for (const [node, ms] of answers) times.answered(node, ms)
  return (nodes) => times.ordered([...nodes], 'S').join('')
}

describe('response times', () => {
  it('put this node first, and keep the order of unknown nodes', () => {
    assert.equal(after()('CABS'), 'SCAB')
  })

  it('put a clearly slower node behind, but not one that is hardly slower', () => {
    assert.equal(after(['A', 3], ['B', 1])('AB'), 'AB')
    assert.equal(after(['A', 60], ['B', 1])('AB'), 'BA')
  })

  it('put a node last while its answer is overdue', () => {
    const times = new ResponseTimes()
    times.answered('B', 500)
    times.avoid('A')
    assert.deepEqual(times.ordered(['A', 'B'], 'S'), ['B', 'A'])
    times.answered('A', 20)
    assert.deepEqual(times.ordered(['A', 'B'], 'S'), ['A', 'B'])
  })

  it("make no replica late for this node's own wait", () => {
    const hedging = new Hedging(10, () => 200)
    for (let count = 0; count < 16; count++) hedging.answered(30)
    // Twice the 30 ms of the answers, and the 200 ms for which this node keeps them waiting.
    assert.equal(hedging.begin(), 260)
  })

  it('forget a slow answer slowly', () => {
    const slow: [string, number] = ['A', 1_000]
    const fast = Array.from({ length: 60 }, (): [string, number] => ['A', 1])
    assert.equal(after(slow, ...fast.slice(0, 5))('AB'), 'BA')
    assert.equal(after(slow, ...fast)('AB'), 'AB')
  })
})

function hedgingAfter(answers: readonly number[], leastMs = 10): Hedging {
  const hedging = new Hedging(leastMs)
  for (const ms of answers) hedging.answered(ms)
  return hedging
}

/** Answers of 1 to 64 ms. Their 95th percentile is 61, and that of the first 16 is 16. */
const STEADY = Array.from({ length: 64 }, (_, at) => at + 1)

describe('hedging', () => {
  it('has no percentile before the sixteenth answer', () => {
    assert.equal(hedgingAfter(STEADY.slice(0, 15)).begin(), undefined)
    assert.equal(hedgingAfter(STEADY.slice(0, 16)).begin(), 32)
  })

  it('uses twice the 95th percentile of the last 64 answers', () => {
    assert.equal(hedgingAfter(STEADY).begin(), 122)
    assert.equal(hedgingAfter([...STEADY, ...Array(64).fill(30)]).begin(), 60)
  })

  it('never counts an answer as late within the least time', () => {
    assert.equal(hedgingAfter(Array(64).fill(1)).begin(), 10)
  })

  it('allows a burst of ten hedges, and then one in twenty requests', () => {
    const hedging = hedgingAfter(STEADY)
    assert.deepEqual(
      Array.from({ length: 11 }, () => hedging.hedge()),
      [...Array(10).fill(true), false]
    )
    for (let request = 0; request < 19; request++) hedging.begin()
    assert.equal(hedging.hedge(), false)
    for (let request = 0; request < 2; request++) hedging.begin()
    assert.equal(hedging.hedge(), true)
    assert.equal(hedging.hedge(), false)
  })
})
