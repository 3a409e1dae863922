// Tests what a node knows of others: the roster of the nodes that it has met, and the regions of
// the key space in which it knows every node.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BUCKET_SIZE, targetOf } from '../src/overlay/distance.ts'
import { Regions } from '../src/overlay/regions.ts'
import { Roster } from '../src/overlay/roster.ts'

const nodePosition = (id: string): Uint8Array => targetOf(id).position
const rosterOf = (capacity = 100): Roster =>
  new Roster({ self: 'self', forgetAfterMs: 1000, positionOf: nodePosition, capacity })

const AT = ['/ip4/127.0.0.1/tcp/1']

describe('roster', () => {
  it('reports no change when a node is sighted again at the same addresses', () => {
    let changes = 0
    const roster = new Roster({
      self: 'self',
      forgetAfterMs: 1000,
      positionOf: nodePosition,
      onChanged: () => changes++
    })
    assert.deepEqual([roster.sighted('b', AT, 0), roster.sighted('b', [...AT], 7)], [true, false])
    assert.deepEqual([changes, roster.get('b')?.lastSeenMs], [1, 7])
    roster.sighted('b', ['/ip4/127.0.0.1/tcp/2'], 8)
    assert.deepEqual([changes, roster.get('b')?.addresses], [2, ['/ip4/127.0.0.1/tcp/2']])
  })

  it('counts the homes that are nearer to this node than another', () => {
    const roster = rosterOf()
    for (const id of 'abcdefg') roster.reached(id, AT, 0)
    const others = roster.nearest(nodePosition('self'), 8).slice(1)
    const counts = () => others.map((id) => roster.countNearer(nodePosition(id))).join('')
    assert.equal(counts(), '1234567')
    roster.hasSelf = false
    assert.equal(counts(), '0123456')
  })

  it('keeps a lost node until its dials have failed for long enough', () => {
    const roster = rosterOf()
    roster.reached('b', AT, 0)
    roster.lost('b', 100)
    assert.deepEqual(new Set(roster.nearest(nodePosition('x'), 2)), new Set(['self', 'b']))
    // The time until a node is forgotten counts from a failed dial, not from a lost connection.
    assert.equal(roster.dialFailed('b', 5_000), false)
    assert.equal(roster.dialFailed('b', 5_999), false)
    assert.equal(roster.dialFailed('b', 6_000), true)
    assert.deepEqual(roster.nearest(nodePosition('x'), 2), ['self'])
  })

  it('starts to count again when a lost node comes back', () => {
    const roster = rosterOf()
    roster.reached('b', AT, 0)
    roster.lost('b', 0)
    roster.dialFailed('b', 0)
    roster.reached('b', AT, 900)
    assert.equal(
      roster.dialFailed('b', 1_000),
      false,
      'a failed dial to a connected node means nothing'
    )
    roster.lost('b', 1_000)
    assert.equal(roster.dialFailed('b', 1_500), false)
    assert.equal(roster.dialFailed('b', 2_499), false)
    assert.equal(roster.dialFailed('b', 2_500), true)
  })

  it('forgets a node at the first failure if it has not been seen for long', () => {
    const roster = rosterOf()
    roster.reached('b', AT, 0)
    roster.lost('b', 0)
    assert.equal(roster.dialFailed('b', 10_000), true)
  })

  it('when full, keeps the nodes of small buckets, however old they are', () => {
    const roster = rosterOf(200)
    const ids = Array.from({ length: 2_000 }, (_, at) => `node ${at}`)
    const everybody = rosterOf(4_000)
    for (const [at, id] of ids.entries())
      for (const one of [roster, everybody]) {
        one.reached(id, AT, at)
        one.lost(id, at)
      }
    assert.ok(roster.size <= 200)
    const own = nodePosition('self')
    assert.deepEqual(roster.nearest(own, BUCKET_SIZE), everybody.nearest(own, BUCKET_SIZE))
  })

  it('when full, replaces the node that has been disconnected for longest, never a connected one', () => {
    const roster = rosterOf(2)
    roster.reached('a', AT, 0)
    roster.reached('b', AT, 0)
    assert.equal(roster.reached('c', AT, 1), false)
    roster.lost('b', 2)
    assert.equal(roster.reached('c', AT, 3), true)
    assert.deepEqual(
      [...roster.all()].map((peer) => peer.id),
      ['a', 'c']
    )
  })
})

describe('regions', () => {
  const position = (first: number) => Uint8Array.from([first, 0, 0, 0])

  it('give an answer for keys inside if enough nodes are inside', () => {
    const regions = new Regions(1000)
    // This region is all positions that begin with the three bits 011. `freshness` takes a
    // position, the number of nodes that are wanted, a function that counts those inside, and the
    // time.
    regions.add(position(0b01100000), 3, 0)
    assert.equal(
      regions.freshness(position(0b01111111), 3, () => 3, 0),
      'fresh'
    )
    assert.equal(
      regions.freshness(position(0b01111111), 4, () => 3, 0),
      'none'
    )
    assert.equal(
      regions.freshness(position(0b01011111), 3, () => 9, 0),
      'none'
    )
  })

  it('give an answer for any count if the whole space is known', () => {
    const regions = new Regions(1000)
    regions.add(position(7), 0, 0)
    assert.equal(
      regions.freshness(position(200), 50, () => 2, 0),
      'fresh'
    )
  })

  it('become stale, still give an answer, and are dropped in the end', () => {
    const regions = new Regions(1000)
    regions.add(position(7), 0, 0)
    assert.equal(
      regions.freshness(position(7), 3, () => 3, 1_001),
      'stale'
    )
    regions.add(position(7), 0, 1_001)
    assert.equal(
      regions.freshness(position(7), 3, () => 3, 1_002),
      'fresh'
    )
    assert.equal(
      regions.freshness(position(7), 3, () => 3, 99_999),
      'none'
    )
  })
})
