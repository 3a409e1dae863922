// Tests how one node collects the objects of all nodes for an export, page by page. A list of keys
// has at most 256. Copies of up to 4 KiB are read in batches of up to 60,000 bytes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { OLDEST_PEER } from '@halley/membership'
import {
  compareBits64,
  EMPTY_RECORD,
  encodeValue,
  type IndexEntry,
  isOwned,
  ownedKey,
  PLAIN_VALUE_BYTES,
  positionOf
} from '@halley/model'
import { record, show } from '../../model/test/words.ts'
import type { Collected } from '../src/effects.ts'
import type { BackgroundParts } from '../src/parts.ts'
import { collect } from '../src/repair/collect.ts'
import { Homes } from './homes.ts'

/** Runs an export at A, and returns its pages. */
function collectAll(homes: Homes): Collected[] {
  const pages: Collected[] = []
  for (
    let more: Pick<Collected, 'ns' | 'more'> | undefined = { ns: [1, 2, 3] };
    more !== undefined;
  ) {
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

/** How many copies were read one by one, and how many batches. */
function reads({ traffic }: Homes) {
  return {
    alone: traffic.get('read')?.messages ?? 0,
    batches: traffic.get('read-many')?.messages ?? 0
  }
}

/** Nodes of which B and C have `count` objects, each with a text of that length. */
function holding(count: number, length = 1): Homes {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  const { context, siblings } = record('{b1} b1=x')
  for (let at = 0; at < count; at++) {
    const state = encodeValue(`k${at} `.padEnd(length, 'x'), 'the state', PLAIN_VALUE_BYTES)
    for (const name of 'BC')
      homes.hold(name, `k${at}`, { context, siblings: siblings.map((one) => ({ ...one, state })) })
  }
  homes.start()
  return homes
}

/** Asserts that the export has each of B's objects once, and returns the sizes of its pages. */
function assertCollected(homes: Homes, count: number): number[] {
  const pages = collectAll(homes)
  const objects = pages.flatMap((page) => page.objects)
  for (const { key, record } of objects) assert.deepEqual(record, homes.held('B', key))
  assert.deepEqual([objects.length, new Set(objects.map(({ key }) => key)).size], [count, count])
  return pages.map((page) => page.objects.length)
}

it('collect: small copies travel in batches, and later pages join several lists', () => {
  const homes = holding(1_400)
  assert.deepEqual(assertCollected(homes, 1_400), [256, 1_024, 120])
  assert.deepEqual(reads(homes), { alone: 0, batches: 8 })
})

it('collect: batches are bounded by bytes, and a large copy travels alone', () => {
  const [small, large] = [holding(100, 2_700), holding(100, 5_000)]
  for (const homes of [small, large]) assertCollected(homes, 100)
  assert.deepEqual(reads(small), { alone: 0, batches: 5 })
  assert.deepEqual(reads(large), { alone: 100, batches: 0 })
})

it('collect: a node bounds its answer, even if it is asked for too much', () => {
  const homes = holding(100, 2_700)
  homes.bend = (_, message) =>
    message.type === 'listing' ? { ...message, sizes: message.keys.map(() => 1) } : message
  assertCollected(homes, 100)
  assert.deepEqual(reads(homes), { alone: 80, batches: 1 })
})

it('collect: a node lists no further once its copies fill a page', () => {
  const homes = holding(800, 9_000)
  let longest = 0
  let inRow = 0
  homes.bend = (from, message) => {
    if (from === 'B') inRow = message.type === 'listing' && message.keys.length > 0 ? inRow + 1 : 0
    longest = Math.max(longest, inRow)
    return message
  }
  assertCollected(homes, 800)
  assert.equal(longest, 1)
})

it('collect: a forged copy of an owned key is left out, however small it is', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  const key = ownedKey(`${Buffer.alloc(32, 7).toString('base64url')}/note`)
  assert.ok(isOwned(key))
  homes.hold('B', key, record('{b1} b1=forged'))
  homes.start()
  const [page] = collectAll(homes)
  assert.deepEqual([page?.objects, page?.unread], [[], [key]])
})

it('collect: a peer of the previous release is asked for each copy', () => {
  const homes = holding(40)
  homes.levels.set('B', OLDEST_PEER.forms)
  assertCollected(homes, 40)
  assert.deepEqual(reads(homes), { alone: 40, batches: 0 })
})

it('collect: what a batch lacks is read alone, also if its answer is lost', () => {
  const [short, lost] = [holding(40), holding(40)]
  short.bend = (_, message) =>
    message.type === 'records'
      ? { ...message, records: message.records.slice(0, -2).with(3, EMPTY_RECORD) }
      : message
  lost.bend = (from, message) =>
    from === 'B' && (message.type === 'records' || message.type === 'record') ? undefined : message
  for (const homes of [short, lost]) assertCollected(homes, 40)
  assert.deepEqual(reads(short), { alone: 3, batches: 1 })
})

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
  assert.deepEqual(reads(homes), { alone: 2, batches: 1 })
})

it('collect: the pages have each key once, however the nodes share them', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  const keys = Array.from({ length: 6_000 }, (_, at) => `k${at}`)
  for (const [at, key] of keys.entries()) {
    // A has few, B most, and C what is left.
    const holders = at % 50 === 0 ? 'AB' : at % 3 === 0 ? 'C' : 'B'
    for (const name of holders) homes.hold(name, key, record('{a1} a1=x'))
  }
  homes.start()
  const pages = collectAll(homes)
  assert.ok(pages.length > 3)
  assert.deepEqual(
    pages.flatMap(({ objects }) => objects.map(({ key }) => key)).sort(),
    keys.sort()
  )
})

it('collect: a page has no more than the largest record, also if many are read at once', () => {
  const homes = new Homes('ABC', { exchangeEveryMs: 1_000_000 })
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`)
  const { context, siblings } = record('{b1} b1=x')
  const state = encodeValue('x'.repeat(1_000_000), 'the state', PLAIN_VALUE_BYTES)
  for (const key of keys)
    homes.hold('B', key, { context, siblings: siblings.map((one) => ({ ...one, state })) })
  homes.start()
  // The largest record has 8.1 MiB, so eight of these values fit into a page.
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
  collect({ self: 'A', listings } as BackgroundParts, { nodes: [], ns: [3] }, (page) =>
    pages.push(page)
  )
  assert.deepEqual(pages, [{ objects: [], unread: [], own: 0, silent: ['A'], ns: [] }])
})
