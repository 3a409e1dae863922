// How many copies are missing: counted by one node, from the sums of all homes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { record } from '../../model/test/words.ts'
import type { CopyCount } from '../src/repair/count-copies.ts'
import { Homes, type HomesOptions } from './homes.ts'

const OPTIONS: HomesOptions = { quorum: { n: 3, r: 2, w: 2 }, exchangeEveryMs: 1_000_000 }

/** Nodes A, B, C …, each with this many of the same objects. */
function homesWith(...counts: readonly number[]): Homes {
  const names = 'ABCDE'.slice(0, counts.length)
  const homes = new Homes(names, OPTIONS)
  for (const [at, count] of counts.entries())
    for (let key = 0; key < count; key++) homes.hold(names[at] as string, `key${key}`, record('{a1} a1=x'))
  homes.start()
  homes.pass(1_000)
  return homes
}

function countAt(homes: Homes, before?: CopyCount): CopyCount {
  homes.core('A').background(homes.now).take({ type: 'operator.count', id: 1, before: before?.missing })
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
