// Tests how a node judges its own wall clock by its peers' clocks.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PeerClocks } from '../src/peers/clocks.ts'

const HOUR = 3_600_000
/** What this node's clocks show. */
const [NOW, WALL] = [1_000, 1_900_000_000_000]

/** A peer's answer that its wall clock shows this time, after a round trip of 0 ms. */
const showing = (wall: number) => ({ wall, askedAt: NOW, heardAt: NOW })

/** How far the agreed time is ahead of this node's clock, if its peers' are ahead by so much. */
function ahead(...peers: readonly number[]): number {
  const clocks = new PeerClocks(() => {})
  for (const [at, by] of peers.entries()) clocks.heard(`peer ${at}`, showing(WALL + by))
  return clocks.aheadBy(NOW, WALL)
}

describe('the clocks of peers', () => {
  it('decide if more than half of all nodes agree', () => {
    assert.equal(ahead(), 0)
    assert.equal(ahead(8 * HOUR), 0, 'two nodes cannot tell which of them is wrong')
    assert.equal(ahead(8 * HOUR, 8 * HOUR + 500), 8 * HOUR + 500)
    assert.equal(ahead(-HOUR, -HOUR, 0), 0, 'two against two')
    assert.equal(ahead(-HOUR, -HOUR, -HOUR, 0), -HOUR)
    assert.equal(ahead(HOUR, 2 * HOUR, 3 * HOUR, 4 * HOUR), 0, 'each says something else')
  })

  it('are wrong if they differ from that of most nodes', () => {
    const wrong = (...peers: readonly number[]) => {
      const clocks = new PeerClocks(() => {})
      for (const [at, by] of peers.entries()) clocks.heard(`${at}`, showing(WALL + by))
      return Object.fromEntries(clocks.wrongPeers(NOW, WALL))
    }
    assert.deepEqual(wrong(HOUR), {}, 'two nodes cannot tell which of them is wrong')
    assert.deepEqual(wrong(59_000, HOUR), { 1: HOUR })
    assert.deepEqual(wrong(HOUR, HOUR), {}, 'this node is the wrong one')
    assert.deepEqual(wrong(HOUR, HOUR, HOUR, 0), { 3: -HOUR })
  })

  it('have leapt only if a time that most nodes have confirmed moves forwards', () => {
    /** In each round, this node's clock and then its two peers' are so far ahead. */
    const leapt = (...rounds: readonly (readonly number[])[]): number => {
      const clocks = new PeerClocks(() => {})
      for (const [own = 0, ...peers] of rounds) {
        clocks.check(NOW, WALL + own)
        for (const [at, by] of peers.entries()) clocks.heard(`peer ${at}`, showing(WALL + by))
      }
      return clocks.leaptMs
    }
    const [right, wrong] = [
      [0, 0, 0],
      [HOUR, HOUR, HOUR]
    ]
    assert.equal(leapt(right, wrong), HOUR)
    assert.equal(leapt(right, wrong, right), HOUR)
    assert.equal(leapt(right, [0, HOUR, HOUR]), 0, 'its own clock has yet to follow')
    assert.equal(leapt(right, [0, HOUR, HOUR], wrong), HOUR)
    assert.equal(leapt([-HOUR, 0, 0], right), 0, 'only its own clock was corrected')
    assert.equal(leapt([0, -HOUR, 0], right), 0, 'the first peer was wrong')
  })

  it('decide for a visiting node by their median, even without a majority', () => {
    const aheadOfVisitor = (...peers: readonly number[]): number => {
      const clocks = new PeerClocks(() => {})
      for (const [at, by] of peers.entries()) clocks.heard(`peer ${at}`, showing(WALL + by))
      return clocks.aheadOfVisitorBy(NOW, WALL)
    }
    const cases = [
      [],
      [59_000],
      [HOUR],
      [-HOUR],
      [HOUR, 0],
      [HOUR, -HOUR],
      [2 * HOUR, HOUR],
      [3 * HOUR, HOUR, 2 * HOUR]
    ]
    assert.deepEqual(
      cases.map((peers) => aheadOfVisitor(...peers) / HOUR),
      [0, 0, 1, -1, 0, 0, 1, 2]
    )
  })

  it('that differ by less than a minute agree', () => {
    assert.equal(ahead(59_000, 59_000, 59_000), 0)
    assert.equal(ahead(61_000, 61_000, 61_000), 61_000)
  })

  it('do not overrule a clock that half of them agree with', () => {
    for (const sign of [1, -1]) {
      const clocks = new PeerClocks(() => {})
      clocks.check(NOW, WALL)
      for (const by of [49_000, 86_000]) clocks.heard(`peer ${by}`, showing(WALL + sign * by))
      assert.equal(clocks.aheadBy(NOW, WALL), 0)
    }
  })

  it('are asked of each new peer until they confirm the own clock', () => {
    const asked: string[] = []
    const clocks = new PeerClocks((peer) => asked.push(peer))
    clocks.check(NOW, WALL)
    const verdicts = Object.entries({ B: 71_000, C: 65_000, D: 15_000, E: 15_000 }).map(
      ([peer, by]) => {
        clocks.connected(peer, NOW)
        if (asked.includes(peer)) clocks.heard(peer, showing(WALL + by))
        return clocks.aheadBy(NOW, WALL)
      }
    )
    assert.deepEqual(verdicts, [0, 65_000, 65_000, 0])
    assert.deepEqual(asked, ['B', 'C', 'D', 'E'])
  })

  it('are forgotten after a sleep of the machine', () => {
    const clocks = new PeerClocks(() => {})
    for (const peer of ['B', 'C']) clocks.heard(peer, showing(WALL))
    assert.equal(clocks.aheadBy(NOW, WALL), 0)
    assert.equal(clocks.aheadBy(NOW, WALL + HOUR), 0)
    for (const peer of ['B', 'C']) clocks.heard(peer, showing(WALL))
    assert.equal(clocks.aheadBy(NOW, WALL + HOUR), -HOUR, 'somebody had set the clock')
  })

  for (const [what, peersWall, after] of [
    ['was set', WALL, -HOUR],
    ['has slept', WALL + HOUR, 0],
    ['has lost its peers', undefined, 0]
  ] as const)
    it(`are asked again after a jump, which is suspect until the node learns that it ${what}`, () => {
      const asked: string[] = []
      const clocks = new PeerClocks((peer) => asked.push(peer))
      for (const peer of ['B', 'C']) clocks.heard(peer, showing(WALL))
      clocks.check(NOW, WALL)
      clocks.check(NOW, WALL + HOUR)
      assert.deepEqual(
        [asked.toSorted(), clocks.suspectedAheadBy(NOW, WALL + HOUR)],
        [['B', 'C'], -HOUR]
      )
      if (peersWall !== undefined) for (const peer of asked) clocks.heard(peer, showing(peersWall))
      const laterMs = peersWall === undefined ? 600_000 : 0
      assert.equal(clocks.suspectedAheadBy(NOW + laterMs, WALL + HOUR + laterMs), after)
    })

  it('overrule a jump while the node is cut off, for ten minutes from the jump', () => {
    const clocks = new PeerClocks(() => {})
    for (const peer of ['B', 'C']) clocks.heard(peer, showing(WALL))
    for (const peer of ['B', 'C']) clocks.lost(peer)
    const at = (ms: number, byMs: number) => clocks.suspectedAheadBy(NOW + ms, WALL + ms + byMs)
    assert.deepEqual(
      [at(HOUR, 0), at(2 * HOUR, HOUR), at(2 * HOUR + 599_000, HOUR)],
      [0, -HOUR, -HOUR]
    )
    assert.equal(at(2 * HOUR + 600_000, HOUR), 0)
  })

  it('make a new node doubt its clock if the first one differs, until a second one agrees or a minute has passed', () => {
    const started = (): PeerClocks => {
      const clocks = new PeerClocks(() => {})
      clocks.check(NOW, WALL)
      clocks.connected('B', NOW)
      assert.ok(clocks.isUnchecked(NOW))
      clocks.heard('B', showing(WALL - HOUR))
      assert.deepEqual(
        [clocks.isUnchecked(NOW), clocks.suspectedAheadBy(NOW, WALL)],
        [false, -HOUR]
      )
      return clocks
    }
    assert.equal(started().suspectedAheadBy(NOW + 60_000, WALL + 60_000), 0)
    const confirmed = started()
    confirmed.heard('C', showing(WALL))
    assert.equal(confirmed.suspectedAheadBy(NOW, WALL), 0)
  })

  it('show at once that this node’s clock was set back, and are forgotten with their peers', () => {
    const clocks = new PeerClocks(() => {})
    for (const peer of ['B', 'C']) clocks.heard(peer, showing(WALL))
    assert.equal(clocks.aheadBy(NOW + 7, WALL + 7 - HOUR), HOUR)
    clocks.lost('B')
    assert.equal(clocks.aheadBy(NOW + 7, WALL + 7 - HOUR), 0)
  })
})

it('the majority’s time is the own, moved into the bounds that most samples give', () => {
  const clocks = new PeerClocks(() => {})
  // The majority's time if this node's clock is ahead by `by`. Both are relative to WALL.
  const aheadAt = (by: number) => clocks.majorityTime(NOW, WALL + by) - WALL
  const hear = (peer: string, by: number) =>
    clocks.heard(peer, { wall: WALL + by, askedAt: NOW - 100, heardAt: NOW })
  hear('A', 0)
  // With one peer there is no majority. The node keeps its own time, unless it suspects that of
  // being ahead. The peer's time is estimated with half of the round trip of 100 ms.
  assert.deepEqual([aheadAt(5_000), aheadAt(-HOUR), aheadAt(HOUR)], [5_000, -HOUR, 50])
  for (const [at, by] of [0, 1_000, 2_000, 3_000, 4_000].entries()) hear(`peer ${at}`, by)
  assert.deepEqual(
    // The bounds are 1,000 and 3,100 now. A time within 250 ms of them is left as it is.
    [9_000, 3_351, 3_350, 2_000, 750, 749].map(aheadAt),
    [3_100, 3_100, 3_350, 2_000, 750, 1_000]
  )
  hear('peer 0', 5_000)
  assert.equal(aheadAt(0), 2_000)
})
