// Tests the order in which a node runs its anti-entropy exchanges. A plan is one exchange: a peer,
// and the regions of the key space to compare with it. An expected value such as `CB` lists the
// peers in the order of their turns.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { REGION_BITS, regionOf } from '@halley/model'
import type { ExchangePlan } from '../src/repair/exchange.ts'
import { ExchangeQueue, plansOf } from '../src/repair/exchange-queue.ts'

const nobody = (): boolean => false

function plan(peer: string, ...regions: number[]): ExchangePlan {
  return { peer, n: 3, regions: regions.length === 0 ? [1] : regions }
}

/** The turns that are left of the round. */
function turns(queue: ExchangeQueue, max = 100): string {
  let peers = ''
  for (let next = queue.next(0, nobody); next !== undefined; next = queue.next(0, nobody)) {
    peers += next.peer
    if (peers.length === max) break
  }
  return peers
}

describe('when the homes change', () => {
  it('new plans are urgent, and the others keep their state', () => {
    const queue = new ExchangeQueue(1_000)
    queue.startRound([plan('B'), plan('C'), plan('D')])
    assert.equal(turns(queue, 1), 'B')
    queue.replan([plan('B'), plan('C'), plan('E')])
    assert.equal(queue.isUrgent, true)
    assert.equal(turns(queue, 1), 'E')
    assert.equal(queue.isUrgent, false)
    assert.equal(turns(queue), 'C')
  })

  it('a plan with other regions is new, even with the same peer', () => {
    const queue = new ExchangeQueue(1_000)
    queue.startRound([plan('B', 2)])
    assert.equal(turns(queue), 'B')
    queue.replan([plan('B', 2, 6)])
    assert.equal(queue.isUrgent, true)
    assert.equal(turns(queue), 'B')
  })

  it('urgent plans stay urgent', () => {
    const queue = new ExchangeQueue(1_000)
    queue.startRound([plan('B'), plan('C')])
    queue.makeUrgent([plan('C')])
    queue.replan([plan('B'), plan('C')])
    assert.equal(queue.isUrgent, true)
    assert.equal(turns(queue), 'CB')
  })

  it('every plan gets its turn, even if the homes change all the time', () => {
    const queue = new ExchangeQueue(1_000)
    const all = 'BCDEFGH'.split('').map((peer) => plan(peer))
    queue.startRound(all)
    let seen = ''
    for (let change = 0; change < all.length; change++) {
      queue.replan([...all, plan(`${change}`)])
      seen += turns(queue, 2)
    }
    assert.equal(seen, '0B1C2D3E4F5G6H')
  })
})

describe('when a home is back', () => {
  it('its exchanges come first, and only once, however often it came and went', () => {
    const queue = new ExchangeQueue(1_000)
    queue.startRound([plan('B'), plan('C')])
    for (let times = 0; times < 100; times++) queue.makeUrgent([plan('C'), plan('C', 2)])
    assert.equal(queue.size, 4)
    assert.equal(turns(queue), 'CBC')
  })

  it('its exchanges for one N run as one, which belongs to the round as long as all of them do', () => {
    const queue = new ExchangeQueue(1_000)
    const plans = [plan('C', 7), plan('B'), plan('C', 4, 6), { ...plan('C'), n: 5 }]
    queue.replan(plans)
    const joined = queue.next(0, nobody) as ExchangePlan
    assert.deepEqual(joined.regions, [4, 6, 7])
    assert.equal(turns(queue), 'BC')
    assert.equal(queue.includes(joined), true)
    queue.makeUrgent([joined])
    queue.replan(plans.slice(1))
    assert.equal(queue.includes(joined), false)
    assert.deepEqual(queue.next(0, nobody), plan('C', 4, 6))
  })

  it('its exchanges are held again if it was away after their turn', () => {
    const queue = new ExchangeQueue(1_000)
    queue.makeUrgent([plan('C')])
    assert.equal(turns(queue), 'C')
    queue.makeUrgent([plan('C')])
    assert.equal(turns(queue), 'C')
  })
})

describe('a peer whose exchanges are fruitless', () => {
  const end = { hasFailed: true, hasDiffered: true, differing: 9, stuck: 0, rpcs: 1 }
  const isNext = (queue: ExchangeQueue, now: number): boolean => {
    queue.startRound([plan('B')])
    return queue.next(now, nobody) !== undefined
  }

  it('has to wait, each time twice as long, and no longer after one that brought something', () => {
    const queue = new ExchangeQueue(1_000)
    // The third fruitless exchange is followed by a wait of two periods, and the fourth by four.
    for (let count = 0; count < 4; count++) queue.ended(plan('B'), { ...end, learned: 0 }, 0)
    assert.deepEqual([isNext(queue, 3_999), isNext(queue, 4_000)], [false, true])
    queue.ended(plan('B'), { ...end, learned: 1 }, 4_000)
    assert.equal(isNext(queue, 4_000), true)
  })

  it('does not wait if this node learns something from each, although all are broken off', () => {
    const queue = new ExchangeQueue(1_000)
    for (let count = 0; count < 20; count++) queue.ended(plan('B'), { ...end, learned: 1 }, 0)
    assert.equal(isNext(queue, 0), true)
  })
})

describe('the plans of a round', () => {
  const range = (prefix: number, bits: number, ...homes: string[]) => ({
    prefix,
    bits,
    homes: ['A', ...homes]
  })

  it('two halves of a region are planned as one region', () => {
    const ranges = [
      range(0b000, 3, 'B', 'C'),
      range(0b001, 3, 'B', 'D'),
      range(0b01, 2, 'B', 'C'),
      range(0b10, 2, 'C', 'D'),
      range(0b11, 2, 'B', 'D')
    ]
    assert.deepEqual(plansOf('A', 3, ranges), [
      { peer: 'B', n: 3, regions: [regionOf(0b0, 1), regionOf(0b11, 2)] },
      { peer: 'C', n: 3, regions: [regionOf(0b000, 3), regionOf(0b01, 2), regionOf(0b10, 2)] },
      { peer: 'D', n: 3, regions: [regionOf(0b001, 3), regionOf(0b1, 1)] }
    ])
  })

  it('the whole key space is one region', () => {
    assert.deepEqual(plansOf('A', 3, [range(0, 1, 'B'), range(1, 1, 'B')]), [
      { peer: 'B', n: 3, regions: [1] }
    ])
  })

  it('ranges smaller than the smallest region are planned as that region, once', () => {
    const bits = REGION_BITS + 2
    const plans = plansOf('A', 3, [
      range(0b0000, bits, 'B'),
      range(0b0001, bits, 'B'),
      range(0b0100, bits, 'B')
    ])
    assert.deepEqual(plans, [{ peer: 'B', n: 3, regions: [regionOf(0, REGION_BITS - 1)] }])
  })
})
