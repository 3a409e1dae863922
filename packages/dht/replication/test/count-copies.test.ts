// Tests how one node counts missing copies, by comparing the hash trees of all homes. In the
// result, `short: [30, 40]` means that 30 objects lack one copy, and 40 lack two. A cell is one of
// 4,096 parts of the key space.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { positionOf } from '@halley/model'
import { record } from '../../model/test/words.ts'
import type { CopyCount } from '../src/repair/copy-count.ts'
import { Homes, type HomesOptions } from './homes.ts'

const OPTIONS: HomesOptions = { quorum: { n: 3, r: 2, w: 2 }, exchangeEveryMs: 1_000_000 }

/** Nodes A, B, C …, each with this many of the same objects. */
function homesWith(...counts: readonly number[]): Homes {
  const names = 'ABCDE'.slice(0, counts.length)
  const homes = new Homes(names, OPTIONS)
  for (const [at, count] of counts.entries())
    for (let key = 0; key < count; key++)
      homes.hold(names[at] as string, `key${key}`, record('{a1} a1=x'))
  homes.start()
  homes.pass(1_000)
  return homes
}

/** Counts at A. With the previous count, `before`, only what was missing then too is reported. */
function countAt(homes: Homes, before?: CopyCount): CopyCount {
  homes
    .core('A')
    .background(homes.now)
    .take({ type: 'operator.count', id: 1, before: before?.cells })
  homes.pass(6_000)
  return homes.counted.at(-1) as CopyCount
}

it('count: nothing is missing while all homes hold the same', () => {
  const { objects, short, unknown } = countAt(homesWith(100, 100, 100))
  assert.deepEqual([objects, short, unknown], [100, [], 0])
})

it('count: objects that one home lacks, and those that two lack', () => {
  assert.deepEqual(countAt(homesWith(100, 100, 30)).short, [70])
  assert.deepEqual(countAt(homesWith(100, 60, 30)).short, [30, 40])
  assert.deepEqual(countAt(homesWith(30, 100, 100)).short, [70], 'the node that counts lacks them')
})

it('count: a home that is down misses everything', () => {
  const homes = homesWith(100, 100, 100)
  homes.kill('C')
  homes.pass(1_000)
  assert.deepEqual(countAt(homes).short, [100])
})

it('count: says which homes a repair could fill, and whether some copies have no home', () => {
  const { lacking, lacksHomes } = countAt(homesWith(100, 100, 30))
  assert.deepEqual([[...lacking], lacksHomes], [['C'], false])
  assert.equal(countAt(homesWith(100, 100)).lacksHomes, true)
})

it('count: two nodes cannot hold three copies', () => {
  assert.deepEqual(countAt(homesWith(100, 100)).short, [100])
})

it('count: a copy that is out of date counts as missing', () => {
  const homes = homesWith(100, 100, 100)
  homes.hold('B', 'key7', record('{a2} a2=y'))
  homes.restart('B')
  homes.pass(1_000)
  assert.deepEqual(countAt(homes).short, [1])
})

it('count: what was not missing a moment ago is a write in flight', () => {
  const all = countAt(homesWith(100, 100, 100))
  assert.deepEqual(countAt(homesWith(100, 100, 30), all).short, [])
  const some = countAt(homesWith(100, 100, 90))
  assert.deepEqual(countAt(homesWith(100, 100, 30), some).short, [10])
})

/** Keys in the cell of `key0`. */
const NEIGHBOURS = Array.from({ length: 20_000 }, (_, at) => `near${at}`).filter(
  (key) => positionOf(key).high >>> 20 === positionOf('key0').high >>> 20
)

/**
 * Counts three times while `key0` keeps changing, and C is always one version behind.
 * @param prepare changes the disks before each count
 */
function countWhileBusy(prepare: (homes: Homes, round: number) => void = () => {}): CopyCount {
  let count: CopyCount | undefined
  for (const round of [2, 3, 4]) {
    const homes = new Homes('ABC', OPTIONS)
    for (const name of 'ABC') {
      const version = name === 'C' ? round - 1 : round
      homes.hold(name, 'key0', record(`{a${version}} a${version}=x`))
      homes.hold(name, NEIGHBOURS[0]!, record('{a2} a2=x'))
    }
    prepare(homes, round)
    homes.start()
    count = countAt(homes, count)
  }
  return count!
}

it('count: a copy that follows a busy object is not missing', () => {
  assert.deepEqual(countWhileBusy().short, [])
})

it('count: a busy object hides no stale or missing copy in its cell', () => {
  const stale = countWhileBusy((homes) => homes.hold('C', NEIGHBOURS[0]!, record('{a1} a1=x')))
  assert.deepEqual([stale.short, [...stale.lacking]], [[1], ['C']])
  const missing = countWhileBusy((homes) => {
    for (const name of 'AB') homes.hold(name, NEIGHBOURS[1]!, record('{a1} a1=x'))
  })
  assert.deepEqual(missing.short, [1])
})

it('count: a copy of a busy object that no longer follows is missing', () => {
  assert.deepEqual(
    countWhileBusy((homes) => homes.hold('C', 'key0', record('{a1} a1=x'))).short,
    [1]
  )
})

it('count: a home that lists nothing, or lists for ever, is not taken for complete', () => {
  const nothing = { keys: [], digests: new Uint8Array(), more: false }
  for (const bent of [nothing, { more: true }]) {
    const count = countWhileBusy((homes) => {
      homes.bend = (_, message) => (message.type === 'listing' ? { ...message, ...bent } : message)
    })
    assert.deepEqual(count.short, [1])
  }
})
