// The cache of preference lists: when a cached list is used, and when it is looked up again.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { REPLICAS } from '@halley/model'
import { Fallbacks, PreferenceLists } from '../src/preference-lists.ts'

/** As many nodes as one lookup finds, so that there may be more. */
const FULL = Array.from({ length: REPLICAS }, (_, at) => `n${at}`)

function setUp(preferenceLists = 10) {
  const log: string[] = []
  const preferences = new PreferenceLists(
    { preferenceLists, preferenceAgeMs: 100 },
    (key) => log.push(`locate ${key}`),
    'A'
  )
  const find = (key: string, now: number): void =>
    preferences.find(key, now, (list) =>
      log.push(`${key} is at ${list.length === REPLICAS ? 'n0…' : list.join('')}`)
    )
  return { preferences, find, take: () => log.splice(0) }
}

describe('the cache of preference lists', () => {
  it('requests that come during a lookup share its answer', () => {
    const { preferences, find, take } = setUp()
    find('k', 0)
    find('k', 1)
    assert.deepEqual(take(), ['locate k'])
    preferences.located('k', FULL, 2)
    assert.deepEqual(take(), ['k is at n0…', 'k is at n0…'])
  })

  it('a list is looked up once', () => {
    const { preferences, find, take } = setUp()
    preferences.located('k', FULL, 0)
    find('k', 100)
    assert.deepEqual(take(), ['k is at n0…'])
  })

  it('an old list is used at once, and looked up again, once', () => {
    const { preferences, find, take } = setUp()
    preferences.located('k', FULL, 0)
    find('k', 101)
    find('k', 102)
    assert.deepEqual(take(), ['k is at n0…', 'locate k', 'k is at n0…'])
    preferences.located('k', FULL, 103)
    find('k', 104)
    assert.deepEqual(take(), ['k is at n0…'])
  })

  for (const [what, first, second, isRenewed] of [
    ['the same small network', [...'ABC'], [...'CAB'], true],
    ['other nodes', [...'ABC'], [...'CAD'], false],
    ['fewer nodes', [...'ABC'], [...'CA'], false],
    ['the few nodes that a visiting node knows', [...'BCD'], [...'CDB'], false],
    ['a part of a large network', FULL.with(0, 'A'), FULL.with(0, 'A'), false]
  ] as const)
    it(`a lookup that finds ${what} ${isRenewed ? 'renews' : 'does not renew'} the list of another key`, () => {
      const { preferences, find, take } = setUp()
      preferences.located('k', first, 0)
      preferences.located('other', second, 50)
      find('k', 150)
      assert.equal(take().includes('locate k'), !isRenewed)
      find('k', 151)
      assert.equal(take().includes('locate k'), isRenewed)
    })

  it('an old list is not used by a caller that wants to know which nodes exist now', () => {
    const { preferences, take } = setUp()
    const found: number[] = []
    const find = (now: number): void => preferences.find('k', now, () => found.push(now), true)
    preferences.located('k', FULL, 0)
    find(100)
    assert.deepEqual([found.splice(0), take()], [[100], []])
    find(101)
    assert.deepEqual([found.splice(0), take()], [[], ['locate k']])
    preferences.located('k', FULL, 102)
    assert.deepEqual(found, [101])
  })

  it('after a change of the overlay each list is used once more, and looked up again', () => {
    const { preferences, find, take } = setUp()
    preferences.located('k', FULL, 0)
    preferences.changed()
    find('k', 1)
    assert.deepEqual(take(), ['k is at n0…', 'locate k'])
  })

  it('a list is not used if it is old and nodes have joined since', () => {
    const { preferences, find, take } = setUp()
    preferences.located('k', FULL, 0)
    preferences.changed()
    find('k', 101)
    assert.deepEqual(take(), ['locate k'])
    preferences.located('k', FULL, 102)
    assert.deepEqual(take(), ['k is at n0…'])
  })

  it('a short list is not used after a node has joined, because that node belongs on it', () => {
    const { preferences, find, take } = setUp()
    preferences.located('k', ['A', 'B'], 0)
    find('k', 1)
    preferences.changed()
    find('k', 2)
    assert.deepEqual(take(), ['k is at AB', 'locate k'])
    preferences.located('k', ['A', 'B', 'C'], 3)
    assert.deepEqual(take(), ['k is at ABC'])
  })

  it('if nodes only left, each list is used while it is looked up again, because the lookup may wait for them', () => {
    for (const [list, shown] of [
      [FULL, 'n0…'],
      [['A', 'B'], 'AB']
    ] as const) {
      const { preferences, find, take } = setUp()
      preferences.located('k', list, 0)
      preferences.changed(true)
      find('k', 101)
      assert.deepEqual(take(), [`k is at ${shown}`, 'locate k'])
      preferences.located('k', list, 102)
      find('k', 103)
      assert.deepEqual(take(), [`k is at ${shown}`])
    }
  })

  it('a lookup during which the overlay changed gives an outdated list', () => {
    const { preferences, find, take } = setUp()
    find('k', 0)
    preferences.changed()
    preferences.located('k', ['A'], 1)
    find('k', 2)
    assert.deepEqual(take(), ['locate k', 'k is at A', 'locate k'])
  })

  it('an empty list is handed on and not cached', () => {
    const { preferences, find, take } = setUp()
    find('k', 0)
    preferences.located('k', [], 1)
    find('k', 2)
    assert.deepEqual(take(), ['locate k', 'k is at ', 'locate k'])
  })

  it('an empty list does not replace a cached one', () => {
    const { preferences, find, take } = setUp()
    preferences.located('k', FULL, 0)
    find('k', 101)
    preferences.located('k', [], 102)
    take()
    find('k', 103)
    assert.deepEqual(take(), ['k is at n0…', 'locate k'])
  })

  it('the lists that were used last are cached', () => {
    const { preferences, find, take } = setUp(2)
    for (const key of 'klm') preferences.located(key, FULL, 0)
    for (const key of 'mlk') find(key, 1)
    assert.deepEqual(take(), ['m is at n0…', 'l is at n0…', 'locate k'])
  })

  it('a caller that asks again from within its answer gets the new list', () => {
    const { preferences, take } = setUp()
    const again: string[] = []
    preferences.find('k', 0, () => preferences.find('k', 0, (list) => again.push(list.join(''))))
    preferences.located('k', ['A'], 1)
    assert.deepEqual(again, ['A'])
    assert.deepEqual(take(), ['locate k'])
  })
})

describe('the fallbacks of a list', () => {
  it('the fallbacks are the nodes behind the N homes, each once', () => {
    const fallbacks = new Fallbacks(['A', 'B', 'C', 'D'], 2, () => false)
    assert.deepEqual([fallbacks.next(), fallbacks.next(), fallbacks.next()], ['C', 'D', undefined])
  })

  it('a fallback is excluded by how things are when it is needed', () => {
    const down = new Set(['C'])
    const fallbacks = new Fallbacks(['A', 'B', 'C', 'D', 'E', 'F'], 1, (node) => down.has(node))
    assert.equal(fallbacks.next(), 'B')
    down.delete('C')
    down.add('D')
    assert.deepEqual([fallbacks.next(), fallbacks.next()], ['C', 'E'])
  })

  it('there are none after they were dropped', () => {
    const fallbacks = new Fallbacks(['A', 'B'], 1, () => false)
    fallbacks.drop()
    assert.equal(fallbacks.next(), undefined)
  })
})
