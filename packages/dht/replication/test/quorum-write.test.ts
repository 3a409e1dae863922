// The decisions of one quorum write: which nodes get a copy, for which home, and when the write is
// acknowledged.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { QuorumWrite, type Recipient } from '../src/coordinate/quorum-write.ts'

interface Setting {
  readonly self?: string
  readonly list?: string
  /** N.R.W */
  readonly quorum?: string
  readonly down?: string
  readonly strict?: boolean
  /** The node on another machine that also gets a copy, if all homes share one machine. */
  readonly outsider?: string
}

/**
 * A write by `self`. `here` begins it, stores the coordinator's own copy, and returns the nodes
 * that are sent one: `B`, or `D for B` if D keeps it with a hint for B. `hear` takes `B stored` and
 * `B failed`. For each, it returns the write's phase (see quorum-write.ts) and any further copies.
 */
function writing({
  self = 'A',
  list = 'ABCDE',
  quorum = '3.2.2',
  down = '',
  strict = false,
  outsider
}: Setting = {}): {
  machine: QuorumWrite
  here: () => string
  hear: (...said: string[]) => string[]
} {
  const [n = 0, r = 0, w = 0] = quorum.split('.').map(Number)
  const isDown = (node: string): boolean => down.includes(node)
  const machine = new QuorumWrite({
    self,
    list: [...list],
    quorum: { n, r, w },
    strict,
    isDown,
    hasRoom: () => true,
    outsider
  })
  const hear = (...said: string[]): string[] =>
    said.map((line) => {
      const [node = '', verb] = line.split(' ')
      const placings = verb === 'stored' ? void machine.stored(node) : machine.unstored(node)
      return placings === undefined || placings.length === 0
        ? machine.phase
        : `${machine.phase}, places ${shown(placings)}`
    })
  const here = (): string => {
    const placed = shown(machine.begin())
    machine.storedHere()
    return placed
  }
  return { machine, here, hear }
}

function shown(placings: readonly Recipient[]): string {
  return placings
    .map(({ node, hint }) => (hint === undefined ? node : `${node} for ${hint}`))
    .join(', ')
}

describe('quorum write: all homes on one machine', () => {
  it('waits until the outsider has stored its copy, or has failed to', () => {
    for (const end of ['E stored', 'E failed']) {
      const { here, hear } = writing({ outsider: 'E' })
      assert.equal(here(), 'B, C, E')
      assert.deepEqual(hear('B stored', 'C stored', end), ['replicating', 'replicating', 'done'])
    }
  })

  it('does not count that copy among the W', () => {
    const { here, hear } = writing({ outsider: 'E' })
    here()
    assert.deepEqual(hear('E stored', 'B stored'), ['replicating', 'acknowledged'])
  })
})

describe('quorum write: who gets a copy', () => {
  const table: [string, Setting, string][] = [
    ['the other homes', {}, 'B, C'],
    ['a fallback for a home that is down', { down: 'B' }, 'D for B, C'],
    ['a fallback for each home that is down', { down: 'BC' }, 'D for B, E for C'],
    ['no fallback that is down', { down: 'BD' }, 'E for B, C'],
    [
      'nobody in the place of a home once the fallbacks are used up',
      { list: 'ABCD', down: 'BC' },
      'D for B'
    ],
    ['nobody where the coordinator is the only home', { quorum: '1.1.1' }, ''],
    ['all homes, by a coordinator that is none', { self: 'D' }, 'A, B, C'],
    [
      'the homes that are up, by a fallback that stands in for the one that is down',
      { self: 'D', down: 'A' },
      'B, C'
    ],
    ['another fallback for the second home that is down', { self: 'D', down: 'AB' }, 'E for B, C'],
    ['the homes, by a coordinator that is not even on the list', { self: 'Z' }, 'A, B, C']
  ]
  for (const [what, setting, expected] of table) {
    it(what, () => assert.equal(writing(setting).here(), expected))
  }

  it('the copy of a coordinator that is a fallback is hinted for the first home that is down', () => {
    assert.equal(writing({ self: 'D', down: 'BC' }).machine.ownHint, 'B')
    assert.equal(writing({ self: 'D' }).machine.ownHint, undefined)
    assert.equal(writing({ self: 'A', down: 'B' }).machine.ownHint, undefined)
  })
})

describe('quorum write: when it ends', () => {
  it('W copies acknowledge, then all N end it', () => {
    const { here, hear } = writing()
    here()
    assert.deepEqual(hear('C stored', 'B stored'), ['acknowledged', 'done'])
  })

  it('the coordinator’s own copy has to be durable, however many others are', () => {
    const { machine, hear } = writing()
    machine.begin()
    assert.deepEqual(hear('C stored', 'B stored'), ['replicating', 'replicating'])
    machine.storedHere()
    assert.equal(machine.phase, 'done')
  })

  it('with W = 1 the coordinator’s copy suffices, and the others still get theirs', () => {
    const { machine, here, hear } = writing({ quorum: '3.2.1' })
    assert.equal(here(), 'B, C')
    assert.equal(machine.phase, 'acknowledged')
    assert.deepEqual(hear('B stored', 'C stored'), ['acknowledged', 'done'])
  })

  it('with N = 1 it is done with the coordinator’s copy', () => {
    const { machine, here } = writing({ quorum: '1.1.1' })
    here()
    assert.equal(machine.phase, 'done')
  })

  it('a fallback stands in for a home that does not store its copy, and the next one for that fallback', () => {
    const { here, hear } = writing()
    here()
    assert.deepEqual(hear('B failed', 'D failed', 'C stored', 'E stored'), [
      'replicating, places D for B',
      'replicating, places E for B',
      'acknowledged',
      'done'
    ])
  })

  it('fallbacks are asked even after W copies, so that there are N', () => {
    const { here, hear } = writing()
    here()
    assert.deepEqual(hear('B stored', 'C failed', 'D stored'), [
      'acknowledged',
      'acknowledged, places D for C',
      'done'
    ])
  })

  it('it is unmet only when no node is left to ask, and says how many copies there are', () => {
    const { machine, here, hear } = writing({ list: 'ABCD', quorum: '3.2.3' })
    here()
    assert.deepEqual(hear('B failed', 'D failed', 'C stored'), [
      'replicating, places D for B',
      'replicating',
      'unmet'
    ])
    assert.deepEqual(machine.count, { need: 3, got: 2 })
  })

  it('it is unmet at once if all other nodes are down', () => {
    const { machine, here } = writing({ down: 'BCDE' })
    here()
    assert.equal(machine.phase, 'unmet')
  })

  it('it asks no further node after stopAsking', () => {
    const { machine, here, hear } = writing()
    here()
    machine.stopAsking()
    assert.deepEqual(hear('B failed', 'C failed'), ['replicating', 'unmet'])
  })

  it('the copy of a coordinator that is neither a home nor a stand-in does not count', () => {
    const { machine, here, hear } = writing({ self: 'D', quorum: '3.2.1' })
    here()
    assert.equal(machine.phase, 'replicating')
    assert.deepEqual(machine.count, { need: 1, got: 0 })
    assert.deepEqual(hear('A stored', 'B stored', 'C stored'), [
      'acknowledged',
      'acknowledged',
      'done'
    ])
  })

  it('the copy of a coordinator that stands in for a home counts', () => {
    const { machine, here } = writing({ self: 'D', quorum: '3.2.1', down: 'B' })
    here()
    assert.equal(machine.phase, 'acknowledged')
  })

  it('if it is strict, fallbacks get copies that do not count', () => {
    const { machine, here, hear } = writing({ strict: true, down: 'B' })
    assert.equal(here(), 'D for B, C')
    assert.deepEqual(hear('D stored', 'C failed', 'E stored'), [
      'replicating',
      'replicating, places E for C',
      'unmet'
    ])
    assert.deepEqual(machine.count, { need: 2, got: 1 })
    const homes = writing({ strict: true, down: 'B' })
    homes.here()
    assert.deepEqual(homes.hear('D stored', 'C stored'), ['replicating', 'done'])
  })

  it('a fallback is asked if it is up when it is needed, even if it was down before', () => {
    const down = new Set(['D'])
    const machine = new QuorumWrite({
      self: 'A',
      list: [...'ABCDE'],
      quorum: { n: 3, r: 2, w: 2 },
      strict: false,
      isDown: (node) => down.has(node),
      hasRoom: () => true
    })
    machine.begin()
    machine.storedHere()
    down.delete('D')
    assert.equal(shown(machine.unstored('B')), 'D for B')
  })

  it('a refusal by a node that was sent no copy is ignored', () => {
    const { here, hear } = writing()
    here()
    assert.deepEqual(hear('E failed', 'B stored', 'B failed'), [
      'replicating',
      'acknowledged',
      'acknowledged'
    ])
  })
})

describe('quorum write: homes without a copy', () => {
  it('there are none if each home has a copy or a fallback stands in for it', () => {
    const { machine, here, hear } = writing({ down: 'B' })
    here()
    hear('C failed')
    assert.deepEqual(machine.unserved, [])
  })

  it('a home that is down is one if no fallback is left', () => {
    const { machine, here } = writing({ list: 'ABCD', down: 'BCD' })
    here()
    assert.deepEqual(machine.unserved, ['B', 'C'])
  })

  it('the home is named, not the fallback that failed to stand in', () => {
    const { machine, here, hear } = writing({ list: 'ABCD' })
    here()
    hear('B failed', 'D failed', 'C stored')
    assert.deepEqual(machine.unserved, ['B'])
  })

  it('a home that was silent after stopAsking is one, too', () => {
    const { machine, here, hear } = writing()
    here()
    machine.stopAsking()
    hear('B failed', 'C stored')
    assert.deepEqual(machine.unserved, ['B'])
  })

  it('a home that has stored the copy after all is none', () => {
    const { machine, here, hear } = writing({ list: 'ABC' })
    here()
    hear('B failed', 'B stored')
    assert.deepEqual(machine.unserved, [])
  })

  it('the home for which the coordinator stands in is none', () => {
    const { machine, here } = writing({ self: 'D', list: 'ABCD', down: 'AB' })
    here()
    assert.deepEqual(machine.unserved, ['B'])
  })
})

describe('quorum write: homes that the coordinator keeps a copy for, although a fallback does', () => {
  const table: [string, Setting, string[], string[]][] = [
    ['all, if no other home has the write', { down: 'BC' }, ['D stored', 'E stored'], ['B', 'C']],
    ['not one that is unserved anyway', { list: 'ABCD', down: 'BC' }, ['D stored'], ['B']],
    ['not the one that it stands in for', { self: 'D', down: 'ABC' }, ['E stored'], ['B']],
    ['none if another home has the write', { down: 'B' }, ['C stored', 'D stored'], []],
    ['none if the write has failed', { down: 'BC', strict: true }, ['D stored', 'E stored'], []],
    [
      'none if the homes are too few to prove a deletion',
      { quorum: '2.1.2', down: 'B' },
      ['C stored'],
      []
    ]
  ]
  for (const [what, setting, answers, expected] of table)
    it(what, () => {
      const { machine, here, hear } = writing(setting)
      here()
      hear(...answers)
      assert.deepEqual(machine.bypassed, expected)
    })
})

it('quorum write: whatever fails, it ends, counts W right, sends no node two copies, and forgets no home', async () => {
  const world = fc.record({
    self: fc.constantFrom('A', 'B', 'D', 'F'),
    length: fc.integer({ min: 1, max: 6 }),
    n: fc.integer({ min: 1, max: 5 }),
    w: fc.integer({ min: 1, max: 5 }),
    down: fc.subarray([...'ABCDEF']),
    stores: fc.array(fc.boolean(), { minLength: 12, maxLength: 12 }),
    isFirst: fc.boolean()
  })
  await fc.assert(
    fc.property(world, ({ self, length, n, w, down, stores, isFirst }) => {
      const list = [...'ABCDEF'].slice(0, length)
      const isDown = (node: string): boolean => node !== self && down.includes(node)
      const machine = new QuorumWrite({
        self,
        list,
        quorum: { n, r: 1, w: Math.min(w, n) },
        strict: false,
        isDown,
        hasRoom: () => true
      })
      const open = machine.begin()
      if (isFirst) machine.storedHere()
      const placed = open.map(({ node }) => node)
      // A bystander's copy is one that no reader asks for: it is no part of W.
      let copies = list.slice(0, n).includes(self) || machine.ownHint !== undefined ? 1 : 0
      const covered = new Set([self, machine.ownHint])
      for (const stored of stores) {
        const placing = open.shift()
        if (placing === undefined) break
        if (stored) {
          machine.stored(placing.node)
          covered.add(placing.hint ?? placing.node)
          copies++
          continue
        }
        const more = machine.unstored(placing.node)
        open.push(...more)
        placed.push(...more.map(({ node }) => node))
      }
      assert.equal(open.length, 0, 'every copy was answered')
      if (!isFirst) {
        assert.equal(machine.phase, 'replicating')
        machine.storedHere()
      }
      assert.equal(machine.phase, copies >= Math.min(w, n) ? 'done' : 'unmet')
      assert.equal(new Set(placed).size, placed.length)
      const uncovered = list.slice(0, n).filter((home) => !covered.has(home))
      assert.deepEqual(machine.unserved.toSorted(), uncovered)
      assert.ok(!placed.includes(self) && !placed.some(isDown))
    }),
    { seed: 2, numRuns: 500 }
  )
})
