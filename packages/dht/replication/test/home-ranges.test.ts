// Of which keys a node counts itself a home. The ranges are compared with brute force, for random
// nodes and keys.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type Bits64,
  EVERYWHERE,
  inRegion,
  type Neighbour,
  type Range,
  regionOf
} from '@halley/model'
import * as fc from 'fast-check'
import { gapsBetween, HomeRanges, XorRanges } from '../src/repair/home-ranges.ts'

const OPTIONS = { standInAfterMs: 10_000 }

/** Nearest to the keys that begin with 0 are A, B, C, D, in this order. */
const NEIGHBOURS: readonly Neighbour[] = ['A', 'B', 'C', 'D'].map((id, at) => {
  const position = new Uint8Array(32)
  position[0] = at
  return { id, position }
})

/**
 * The ranges of node A. `lines` has each change. `11000 ACD for ABC` means that from the time
 * 11,000 the homes are A, C and D, and would be A, B and C if all nodes were up. A node is replaced
 * 10 s after it goes down, and counts again 250 ms after its return.
 */
function setUp() {
  const lines: string[] = []
  const homeRanges = new HomeRanges('A', OPTIONS, (ranges, now, all) => {
    const [homes, everybody] = [ranges, all].map((of) => of.of(3)[0]?.homes.join(''))
    lines.push(`${now} ${homes}${ranges === all ? '' : ` for ${everybody}`}`)
  })
  const pass = (until: number): void => {
    for (let next = homeRanges.deadline(); next !== undefined && next.at <= until;) {
      homeRanges.tick(next.at)
      next = homeRanges.deadline()
    }
  }
  return { homeRanges, lines, pass }
}

describe('home ranges', () => {
  it('the next node is a home instead of one that is down for long, until that one is back', () => {
    const { homeRanges, lines, pass } = setUp()
    homeRanges.setNeighbours(NEIGHBOURS, 0)
    homeRanges.down('B', 1_000)
    pass(50_000)
    homeRanges.up('B', 60_000)
    pass(99_000)
    assert.deepEqual(lines, ['0 ABC', '11000 ACD for ABC', '60250 ABC'])
  })

  it('a node that restarts stays a home', () => {
    const { homeRanges, lines, pass } = setUp()
    homeRanges.setNeighbours(NEIGHBOURS, 0)
    for (const at of [0, 10_000, 20_000]) {
      homeRanges.down('B', at)
      pass(at + 9_000)
      homeRanges.up('B', at + 9_000)
    }
    pass(99_000)
    assert.deepEqual(lines, ['0 ABC'])
  })

  it('nodes that come back together are counted in together', () => {
    const { homeRanges, lines, pass } = setUp()
    homeRanges.setNeighbours(NEIGHBOURS, 0)
    for (const node of 'BCD') homeRanges.down(node, 0)
    pass(50_000)
    for (const node of 'BCD') homeRanges.up(node, 60_000)
    pass(99_000)
    assert.deepEqual(lines, ['0 ABC', '10000 A for ABC', '60250 ABC'])
  })

  it('a node that the overlay has forgotten changes nothing, and neither does its return', () => {
    const { homeRanges, lines, pass } = setUp()
    homeRanges.setNeighbours(NEIGHBOURS, 0)
    homeRanges.down('B', 0)
    pass(20_000)
    homeRanges.setNeighbours(
      NEIGHBOURS.filter(({ id }) => id !== 'B'),
      30_000
    )
    homeRanges.up('B', 40_000)
    pass(99_000)
    assert.deepEqual(lines, ['0 ABC', '10000 ACD for ABC', '30000 ACD'])
  })

  it('a node that was down before the neighbours were known is skipped, too', () => {
    const { homeRanges, lines, pass } = setUp()
    homeRanges.down('B', 0)
    pass(20_000)
    homeRanges.setNeighbours(NEIGHBOURS, 20_000)
    assert.deepEqual(lines, ['20000 ACD for ABC'])
  })
})

/** A node whose position begins with these 32 bits. */
function neighbour(word: number): Neighbour {
  const position = new Uint8Array(32)
  new DataView(position.buffer).setUint32(0, word)
  return { id: `n${word.toString(16).padStart(8, '0')}`, position }
}

function rangesAt(ranges: readonly Range[], key: Bits64): Range[] {
  return ranges.filter(({ prefix, bits }) => inRegion(regionOf(prefix, bits), key))
}

// Spread evenly, as hashes are.
const word = fc
  .integer({ min: 0, max: 2 ** 32 - 1 })
  .map((drawn) => Math.imul(drawn, 0x9e3779b1) >>> 0)
// Nodes that share many bits, too.
const clustered = fc.tuple(
  fc.constantFrom(0, 0xde000000, 0xff000000),
  fc.integer({ min: 0, max: 0xffffff })
)
const words = fc.uniqueArray(
  fc.oneof(
    word,
    clustered.map(([high, low]) => high + low)
  ),
  { minLength: 1, maxLength: 40 }
)

describe('xor ranges', () => {
  it('add the nearest node elsewhere exactly where all homes run on one machine', async () => {
    const placed = fc.uniqueArray(fc.tuple(word, fc.constantFrom('a', 'a', 'a', 'b', 'c')), {
      selector: ([at]) => at >>> 20,
      minLength: 3,
      maxLength: 20
    })
    await fc.assert(
      fc.property(placed, fc.array(word, { minLength: 20, maxLength: 20 }), (nodes, keys) => {
        const all = nodes.map(([at, machine]) => ({ ...neighbour(at), at, machine }))
        const self = (all[0] as Neighbour).id
        const ranges = new XorRanges(self, all).of(3)
        for (const high of keys) {
          const list = all.toSorted((a, b) => ((a.at ^ high) >>> 0) - ((b.at ^ high) >>> 0))
          const elsewhere = list.findIndex(({ machine }) => machine !== list[0]?.machine)
          const outsider = elsewhere >= 3 ? list[elsewhere]?.id : undefined
          const homes = [
            ...list.slice(0, 3).map(({ id }) => id),
            ...(outsider ? [outsider] : [])
          ].sort()
          const found = rangesAt(ranges, { high, low: 0 }).map((range) => [
            range.homes,
            range.outsider
          ])
          assert.deepEqual(found, homes.includes(self) ? [[homes, outsider]] : [])
        }
      }),
      { seed: 5, numRuns: 100 }
    )
  })

  it('have the N nearest nodes of every key as homes, for every N', async () => {
    await fc.assert(
      fc.property(
        words,
        fc.integer({ min: 1, max: 8 }),
        fc.array(word, { minLength: 20, maxLength: 20 }),
        (nodes, n, keys) => {
          const all = nodes.map(neighbour)
          const self = all[0] as Neighbour
          const ranges = new XorRanges(self.id, all).of(n)
          for (const high of [...keys, ...nodes]) {
            const nearest = [...nodes]
              .sort((a, b) => ((a ^ high) >>> 0) - ((b ^ high) >>> 0))
              .slice(0, n)
            const homes = nearest.map((node) => neighbour(node).id).sort()
            const [range, ...more] = rangesAt(ranges, { high, low: 0 })
            assert.equal(more.length, 0, 'ranges are disjoint')
            // Below the longest prefix nodes are not told apart.
            if (isCrowded(nodes, high) || (range === undefined && ranges.length >= 4_096)) continue
            assert.deepEqual(range?.homes ?? [], homes.includes(self.id) ? homes : [])
          }
        }
      ),
      { seed: 5, numRuns: 150 }
    )
  })

  it('are the whole key space for a node alone', () => {
    assert.deepEqual(new XorRanges('n00000007', [neighbour(7)]).of(3), [
      { prefix: 0, bits: 0, homes: ['n00000007'] }
    ])
  })

  it('are none for a node that knows no node, not even itself', () => {
    assert.deepEqual(new XorRanges('x', []).of(3), [])
  })

  it('lie in the order of their positions', () => {
    const nodes = Array.from({ length: 30 }, (_, at) =>
      neighbour(Math.imul(at + 1, 0x9e3779b1) >>> 0)
    )
    const starts = new XorRanges((nodes[3] as Neighbour).id, nodes)
      .of(3)
      .map(({ prefix, bits }) => prefix * 2 ** (32 - bits))
    assert.deepEqual(
      starts,
      [...starts].sort((a, b) => a - b)
    )
  })

  it('are limited in number, whatever node ids are chosen', () => {
    const twins = [0, 0x80000000, 0xc0000000, 0xc0000001].map(neighbour)
    assert.equal(new XorRanges('n00000000', twins).of(3).length, 4_096)
  })

  it('are few, even among 2,000 nodes', () => {
    const nodes = Array.from({ length: 2_000 }, (_, at) =>
      neighbour(Math.imul(at + 1, 0x9e3779b1) >>> 0)
    )
    assert.ok(new XorRanges((nodes[77] as Neighbour).id, nodes).of(3).length < 60)
  })
})

/** Whether two nodes share all the bits that a range may have with the key or with each other. */
function isCrowded(nodes: readonly number[], key: number): boolean {
  const prefixes = nodes.map((node) => node >>> 12)
  return (
    new Set(prefixes).size < prefixes.length ||
    (nodes.length > 1 && prefixes.includes(key >>> 12) && !nodes.includes(key))
  )
}

const anyWord = fc.integer({ min: 0, max: 2 ** 32 - 1 })

it('gaps: every position lies in a range or in a gap, never in both', async () => {
  const drawn = fc.array(fc.tuple(fc.integer({ min: 1, max: 20 }), anyWord), { maxLength: 12 })
  await fc.assert(
    fc.property(drawn, fc.array(anyWord, { minLength: 10, maxLength: 40 }), (drawn, words) => {
      const ranges = disjoint(
        drawn.map(([bits, word]) => ({ prefix: word >>> (32 - bits), bits, homes: [] }))
      )
      const gaps = gapsBetween(ranges)
      for (const high of [...words, ...drawn.map(([, word]) => word)]) {
        const position = { high, low: 0 }
        const owned = ranges.filter(({ prefix, bits }) =>
          inRegion(regionOf(prefix, bits), position)
        ).length
        const left = gaps.filter((gap) => inRegion(gap, position)).length
        assert.equal(owned + left, 1, `${high.toString(16)}: ${owned} ranges, ${left} gaps`)
      }
    }),
    { seed: 8, numRuns: 500 }
  )
})

it('gaps: without ranges there is one gap, the whole key space, and if the range is the whole key space there is none', () => {
  assert.deepEqual(gapsBetween([]), [EVERYWHERE])
  assert.deepEqual(gapsBetween([{ prefix: 0, bits: 0, homes: [] }]), [])
})

/** In order, those left out that overlap with an earlier one. */
function disjoint(ranges: readonly Range[]): Range[] {
  const start = ({ prefix, bits }: Range): number => prefix * 2 ** (32 - bits)
  const kept: Range[] = []
  for (const range of [...ranges].sort((a, b) => start(a) - start(b) || a.bits - b.bits)) {
    const last = kept.at(-1)
    if (last === undefined || start(range) >= start(last) + 2 ** (32 - last.bits)) kept.push(range)
  }
  return kept
}

it('a count covers all keys among 64 nodes, but not if 40 of 200 nodes are known', () => {
  const nodes = (count: number, of: number) =>
    Array.from({ length: count }, (_, at) => ({
      id: `${at}`,
      position: Uint8Array.of((256 * at) / of, 0, 0, 0)
    }))
  assert.deepEqual(gapsBetween(new XorRanges('0', nodes(64, 64)).everywhere(3)), [])
  const part = new XorRanges('0', nodes(40, 200))
  assert.equal(part.everywhere(3), part.of(3))
})
