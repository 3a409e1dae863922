// How the console groups many keys, and finds the differences between values.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { dataOf, inline, withoutBookkeeping } from '../src/page/data.ts'
import { differences } from '../src/page/differences.ts'
import { listEntries, parentOf } from '../src/page/listing.ts'

/** Lists sorted keys as a node does, and counts the requests. */
async function list(keys: readonly string[], prefix: string, pages = 1) {
  let requests = 0
  const read = async (after: string) => {
    requests++
    const rest = keys.filter((key) => key.startsWith(prefix) && key > after)
    const page = rest
      .slice(0, 100)
      .map((key) => ({ key, versions: 1, stateBytes: 1, writtenAt: 0 }))
    return { keys: page, unread: [], ...(rest.length > 100 && { next: rest[99]! }) }
  }
  const { entries, hasMore } = await listEntries(read, prefix, pages)
  return {
    names: entries.map(({ name, count, isCut }) => `${name} ${count}${isCut ? '+' : ''}`),
    hasMore,
    requests
  }
}

const many = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => prefix + at)

test('100,000 keys with one prefix take one request, and hide no others', async () => {
  const keys = [
    'a',
    ...many('seats/', 100_000),
    'seats0',
    'user:ann:cart',
    'user:ann:name',
    'user:bo'
  ].sort()
  assert.deepEqual(await list(keys, ''), {
    names: ['a 1', 'seats/ 99+', 'seats0 1', 'user: 3'],
    hasMore: false,
    requests: 2
  })
  assert.deepEqual((await list(keys, 'user:')).names, ['user:ann: 2', 'user:bo 1'])
  assert.equal((await list(keys, 'seats/', 2)).names.length, 200)
  assert.deepEqual(['user:ann:', 'user:a', 'user:'].map(parentOf), ['user:', 'user:', ''])
})

test('many large groups are listed a few at a time', async () => {
  const keys = many('', 30)
    .flatMap((group) => many(`${group}/`, 150))
    .sort()
  const { names, hasMore, requests } = await list(keys, '')
  assert.deepEqual([names.length, hasMore, requests], [10, true, 10])
})

/** Each difference as its path, followed by what each of the values has there. */
const found = (...values: unknown[]) =>
  differences(values, 50).map(({ path, values }) => [path, ...values])

test('differences name their place, and leave out what is shared', () => {
  assert.deepEqual(
    found({ a: 1, 'b c': { d: [1, 2] } }, { 'b c': { d: [1, 3] }, a: 1, constructor: null }),
    [
      ['["b c"].d[1]', 2, 3],
      ['constructor', undefined, null]
    ]
  )
  assert.deepEqual(found(['a', 'b', 'c'], ['b', 'c', 'd'], ['b', 'c']), [
    ['[0]', 'a', undefined, undefined],
    ['[2]', undefined, 'd', undefined]
  ])
  assert.deepEqual(found([0, 0, 0], [1, 0, 0]), [['[0]', 0, 1]])
  const [half, kept] = ['x'.repeat(500_000), 'x'.repeat(40)]
  assert.deepEqual(found(`${half}a${half}`, `${half}bb${half}`), [
    ['', `…${kept}a${kept}…`, `…${kept}bb${kept}…`]
  ])
  assert.equal(found(many('a', 50_000), many('b', 50_000)).length, 50)
})

const form = (type: string, content: unknown) => ({ $object: [type, content] })

test('differences name the keys of maps and the elements of sets, and compare other types whole', () => {
  const cart = (tags: string[], figs: number) => ({
    tags: form('Set', tags),
    items: form('Map', [
      [1, 'same'],
      ['figs', { count: figs }]
    ])
  })
  assert.deepEqual(found(cart(['a', 'b'], 1), cart(['c', 'b'], 2)), [
    ['an element of tags', 'a', undefined],
    ['an element of tags', undefined, 'c'],
    ['items.get("figs").count', 1, 2]
  ])
  assert.deepEqual(found(form('Map', [[1, 'x']]), form('Map', [['1', 'x']])), [
    ['get(1)', 'x', undefined],
    ['get("1")', undefined, 'x']
  ])
  assert.deepEqual(found(form('Map', []), form('Set', [])), [['', new Map(), new Set()]])
  assert.deepEqual(found({ $bytes: 'AA==' }, { $bytes: 'AA==' }), [])
  const others = (day: number, $bytes: string, $bigint: string) => ({
    list: [form('Date', `2026-01-0${day}T00:00:00.000Z`), { $bytes }, { $bigint }],
    nan: { $number: 'NaN' }
  })
  assert.deepEqual(found(others(1, 'AA==', '1'), others(1, 'AA==', '1')), [])
  assert.deepEqual(found(others(1, 'AA==', '1'), others(2, 'AQ==', '2')), [
    ['list[0]', new Date('2026-01-01'), new Date('2026-01-02')],
    ['list[1]', Uint8Array.of(0), Uint8Array.of(1)],
    ['list[2]', 1n, 2n]
  ])
})

test('a state loses only its bookkeeping, even if the rest looks like a JSON form', () => {
  const shown = (state: object) => inline(dataOf(withoutBookkeeping(state)))
  const history = { '#halley:crdt': { $bytes: 'xNcB' } }
  assert.equal(
    shown({ ...history, '#halley:migrations': {}, '#role': 'guest' }),
    '{"#role": "guest"}'
  )
  assert.equal(shown({ ...history, $bytes: 'text' }), '{"$bytes": "text"}')
  assert.deepEqual(withoutBookkeeping({ ...history, count: 1 }), { count: 1 })
  assert.equal(withoutBookkeeping(null), null)
})

test('a value on one line names its types', () => {
  const value = form('Map', [[{ $bigint: '5' }, form('Set', [{ $bytes: 'aGk=' }])]])
  assert.equal(inline(dataOf(value)), 'Map {5n => Set [Bytes(68 69)]}')
})

test('values have a difference exactly if they are not equal', async () => {
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 2 },
      fc.constantFrom(0, 1),
      fc.array(tie('value'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', 'b'), tie('value'), { noNullPrototype: true })
    )
  }))
  const list = fc.array(value, { maxLength: 3 })
  await fc.assert(
    fc.property(list, list, (a, b) => (found(a, b).length === 0) === isDeepStrictEqual(a, b)),
    { seed: 1, numRuns: 3_000 }
  )
})
