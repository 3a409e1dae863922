// Exports: one node collects the objects of all.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { compareBits64, encodeValue, type IndexEntry, PLAIN_VALUE_BYTES, positionOf } from '@halley/model'
import { record, show } from '../../model/test/words.ts'
import type { Collected } from '../src/effects.ts'
import type { BackgroundParts } from '../src/parts.ts'
import { collect } from '../src/repair/collect.ts'
import { Homes } from './homes.ts'

function collectAll(homes: Homes): Collected[] {
  const pages: Collected[] = []
  for (let more: Pick<Collected, 'ns' | 'more'> | undefined = { ns: [1, 2, 3] }; more !== undefined;) {
    const { ns, more: after } = more
    const wanted = { nodes: ['B', 'C'], ns, ...(after === undefined ? {} : { after }) }
    homes.core('A').background(homes.now).take({ type: 'operator.collect', id: 1, wanted })
    const { length } = homes.collected
    homes.pass(60_000, () => homes.collected.length > length)
    const page = homes.collected.at(-1) as Collected
    pages.push(page)
    more = page.more === undefined ? undefined : page
  }
  return pages
}

it('collect: copies that differ are merged, and of equal ones a single one is read', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  homes.hold('A', 'here', record('{a1} a1=x'))
  for (const name of 'BC') homes.hold(name, 'there', record('{b1} b1=y'))
  homes.hold('A', 'differs', record('{a1} a1=x'))
  homes.hold('B', 'differs', record('{b1} b1=y'))
  homes.hold('C', 'differs', record('{a1 c1} c1=z'))
  homes.start()
  const [page, ...others] = collectAll(homes)
  assert.equal(others.length, 0)
  const found = page?.objects.map(({ key, record }) => `${key} ${show(record)}`).sort()
  assert.deepEqual(found, ['differs {a1 b1 c1} b1=y c1=z', 'here {a1} a1=x', 'there {b1} b1=y'])
  assert.deepEqual([page?.unread, page?.silent, page?.ns], [[], [], [3]])
  assert.equal(homes.traffic.get('read')?.messages, 3)
})

it('collect: the pages have each key once, however the nodes share them', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  const keys = Array.from({ length: 1_500 }, (_, at) => `k${at}`)
  for (const [at, key] of keys.entries()) {
    // A has few, B most, and C what is left.
    const holders = at % 50 === 0 ? 'AB' : at % 3 === 0 ? 'C' : 'B'
    for (const name of holders) homes.hold(name, key, record('{a1} a1=x'))
  }
  homes.start()
  const pages = collectAll(homes)
  assert.ok(pages.length > 3)
  assert.deepEqual(pages.flatMap(({ objects }) => objects.map(({ key }) => key)).sort(), keys.sort())
})

it('collect: a page has no more than the largest record, also if many are read at once', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`)
  const { context, siblings } = record('{b1} b1=x')
  const state = encodeValue('x'.repeat(1_000_000), 'the state', PLAIN_VALUE_BYTES)
  for (const key of keys)
    homes.hold('B', key, { context, siblings: siblings.map((one) => ({ ...one, state })) })
  homes.start()
  const pages = collectAll(homes).map(({ objects }) => objects.map(({ key }) => key))
  assert.deepEqual(
    pages.map(({ length }) => length),
    [8, 4]
  )
  assert.deepEqual(pages.flat().sort(), keys.sort())
})

it('collect: a node that does not answer is named', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  for (const name of 'ABC') homes.hold(name, 'k', record('{a1} a1=x'))
  homes.start()
  homes.kill('C')
  const [page] = collectAll(homes)
  assert.deepEqual(page?.silent, ['C'])
  assert.equal(page?.objects.length, 1)
})

it('collect: a single object is merged from the copies of the given nodes', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  homes.hold('B', 'k', record('{b1} b1=y'))
  homes.hold('C', 'k', record('{c1} c1=z'))
  homes.hold('C', 'other', record('{c1} c1=z'))
  homes.start()
  const wanted = { nodes: ['B', 'C'], ns: [], only: 'k' }
  homes.core('A').background(homes.now).take({ type: 'operator.collect', id: 1, wanted })
  homes.pass(60_000, () => homes.collected.length > 0)
  const [page] = homes.collected
  assert.deepEqual(
    page?.objects.map(({ key, record }) => `${key} ${show(record)}`),
    ['k {b1 c1} b1=y c1=z']
  )
  assert.equal(page?.more, undefined)
})

it('collect: a list that is out of order is not paged by, and its node is named', () => {
  const keys = ['a', 'b']
    .sort((a, b) => compareBits64(positionOf(b), positionOf(a)))
    .map((key) => ({ key, digest: { high: 0, low: 0 } }) as IndexEntry)
  const listings: Pick<BackgroundParts['listings'], 'ask'> = {
    ask: (_, answered) => answered({ keys, more: 'b' })
  }
  const pages: Collected[] = []
  collect({ self: 'A', listings } as BackgroundParts, { nodes: [], ns: [3] }, (page) => pages.push(page))
  assert.deepEqual(pages, [{ objects: [], unread: [], silent: ['A'], ns: [] }])
})
