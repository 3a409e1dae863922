// Tests one node's membership of the ring: joining, restarting, leaving and being removed, and what
// it has to store at each step.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { NodeId } from '@halley/model'
import { ringStatusOf } from '../src/ring/own-record.ts'
import { member, Town } from './words.ts'

/** Starts these nodes with the first as their seed, and lets them learn of each other. */
function town(...ids: NodeId[]): Town {
  const made = new Town()
  for (const id of ids) made.start(id, { seeds: ids.slice(0, 1) })
  made.pass(5_000)
  assert.ok(made.agrees)
  return made
}

/** The members that a node knows, each with its stamp, and † if it has left: `A1 B2†`. */
function known(made: Town, id: NodeId): string {
  const words = made
    .core(id)
    .members.map((one) => `${one.id}${one.stamp}${one.status === 'left' ? '†' : ''}`)
  return words.sort().join(' ')
}

describe('membership: joining', () => {
  it('a node joins when it first starts, and a restart changes nothing', () => {
    const made = town('A', 'B')
    made.crash('B')
    made.start('B')
    made.pass(5_000)
    assert.equal(known(made, 'A'), 'A1 B1')
  })

  it('all members learn of a restart with another weight, zone or address', () => {
    const made = town('A', 'B')
    made.start('B', { profile: { weight: 4, zone: 'x', addresses: ['/at/another'] } })
    made.pass(5_000)
    assert.deepEqual(
      made.core('A').members.find(({ id }) => id === 'B'),
      {
        ...member('B2', { weight: 4, zone: 'x', addresses: ['/at/another'] })
      }
    )
  })

  it('a node that hears of a member learns its addresses', () => {
    const made = town('A', 'B')
    assert.deepEqual(made.said('A'), ['moved', 'B is at /at/B', 'moved'])
    made.crash('A')
    made.start('A')
    assert.deepEqual(
      made.said('A'),
      ['B is at /at/B', 'moved'],
      'also after a restart, from the disk'
    )
  })

  it('a node neither sends nor answers gossip before its own record is durable', () => {
    const made = town('A')
    made.diskIsFull = true
    made.start('B', { seeds: ['A'] })
    made.pass(5_000)
    assert.equal(known(made, 'A'), 'A1')
    assert.equal(made.disk('B'), undefined)
    made.diskIsFull = false
    made.pass(5_000)
    assert.equal(known(made, 'A'), 'A1 B1')
  })

  it('a node whose disk was wiped joins again, with a newer record than the others remember', () => {
    const made = town('A', 'B')
    made.start('B', { profile: { weight: 3, addresses: ['/old'] } })
    made.pass(5_000)
    made.start('B', { membership: { partitions: 64, members: [] }, seeds: ['A'] })
    made.pass(5_000)
    assert.equal(known(made, 'A'), 'A1 B3')
    assert.deepEqual(made.core('A').members.find(({ id }) => id === 'B')?.addresses, ['/at/B'])
  })
})

describe('membership: leaving', () => {
  it('is stored first, then announced, then the copies move, then it is answered', () => {
    const made = town('A', 'B', 'C')
    made.said('B')
    made.diskIsFull = true
    made.leave('B')
    made.pass(2_000)
    assert.equal(made.core('B').leaving, 'storing')
    assert.equal(known(made, 'A'), 'A1 B1 C1')
    made.diskIsFull = false
    made.crash('A')
    made.crash('C')
    made.pass(5_000)
    assert.equal(made.core('B').leaving, 'telling', 'nobody is there to tell')
    made.start('A')
    made.start('C')
    made.pass(5_000)
    assert.equal(made.core('B').leaving, 'moving')
    assert.deepEqual(new Set(made.said('B')), new Set(['moved', 'vacate']))
    assert.equal(known(made, 'A'), 'A1 B2† C1')
    assert.deepEqual(new Set(made.core('A').ring.list('k')), new Set(['A', 'C']))
    made.vacated('B')
    assert.deepEqual(made.said('B'), ['departed 1 ok', 'gone'])
  })

  it('continues after a crash', () => {
    const made = town('A', 'B', 'C')
    made.leave('B')
    made.crash('B')
    assert.equal(ringStatusOf(made.disk('B'), 'B'), 'leaving', 'nobody knows it yet')
    made.start('B')
    made.pass(5_000)
    assert.equal(made.core('B').leaving, 'moving')
    assert.equal(ringStatusOf(made.disk('B'), 'B'), 'left')
    assert.equal(known(made, 'C'), 'A1 B2† C1')
  })

  it('is final: the node joins again only if an operator says so', () => {
    const made = town('A', 'B', 'C')
    made.leave('B')
    made.pass(5_000)
    made.vacated('B')
    made.crash('B')
    made.start('B', { rejoin: true })
    made.pass(5_000)
    assert.equal(known(made, 'A'), 'A1 B3 C1')
    assert.equal(made.core('B').leaving, undefined)
  })

  it('is refused to the only member, to a node that is no member, and to one that has left', () => {
    const made = town('A')
    made.said('A')
    made.leave('A')
    made.leave('A', 'X')
    assert.deepEqual(made.said('A'), ['departed 1 LAST_MEMBER', 'departed 1 MEMBER_UNKNOWN'])
    const two = town('A', 'B', 'C')
    two.said('A')
    two.leave('A', 'C')
    two.leave('A', 'C')
    assert.deepEqual(two.said('A'), ['moved', 'departed 1 ok', 'departed 1 MEMBER_UNKNOWN'])
  })
})

describe('membership: removal of a member that is gone for good', () => {
  it('may be asked for at any node, is answered when it is durable, and reaches all members', () => {
    const made = town('A', 'B', 'C')
    made.crash('C')
    made.said('A')
    made.diskIsFull = true
    made.leave('A', 'C')
    assert.deepEqual(made.said('A'), ['moved'])
    made.diskIsFull = false
    made.pass(5_000)
    assert.deepEqual(made.said('A'), ['departed 1 ok'])
    assert.equal(known(made, 'B'), 'A1 B1 C2†')
    assert.deepEqual(new Set(made.core('B').ring.list('k')), new Set(['A', 'B']))
  })

  it('holds if the member comes back: it learns of it, and hands over its copies', () => {
    const made = town('A', 'B', 'C')
    made.crash('C')
    made.leave('A', 'C')
    made.pass(5_000)
    made.start('C')
    made.pass(5_000)
    assert.equal(known(made, 'C'), 'A1 B1 C2†')
    assert.equal(made.core('C').leaving, 'moving')
    assert.equal(ringStatusOf(made.disk('C'), 'C'), 'left')
  })

  it('wins against a newer record that the member makes at the same time', () => {
    const made = town('A', 'B', 'C')
    made.part(['C'])
    made.leave('A', 'C')
    made.start('C', { profile: { weight: 2, addresses: [] } })
    made.pass(3_000)
    made.part()
    made.pass(10_000)
    assert.equal(known(made, 'B'), 'A1 B1 C2†')
    assert.equal(known(made, 'C'), 'A1 B1 C2†')
  })
})
