// The entries of indexes: their keys sort like their values, and fields are found in a state as
// decoding would find them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, FieldReader, type Value } from '@halley/model'
import * as fc from 'fast-check'
import { Indexer, type IndexValue, itemOfEntry, spanOfRange } from '../src/index.ts'

const RUNS = { seed: 1, numRuns: 500 }

const text = fc.string({
  unit: fc.constantFrom('\0', '\x01', '\x02', 'a', 'b', 'ÿ', '\uffff', '😀'),
  maxLength: 3
})

/** In the order of their types. */
const KINDS: fc.Arbitrary<IndexValue>[] = [
  fc.constant(null),
  fc.boolean(),
  fc.oneof(
    fc.double({ noNaN: true }).map((number) => number + 0),
    fc.integer({ min: -2, max: 2 })
  ),
  fc.oneof(fc.bigInt(), fc.bigInt({ min: -300n, max: 300n })),
  fc.date({ noInvalidDate: true }),
  text
]

const part = fc.oneof(...KINDS.map((kind, rank) => kind.map((value) => ({ rank, value }))))

function compare(a: IndexValue, b: IndexValue): number {
  if (typeof a === 'string') return Buffer.compare(Buffer.from(a), Buffer.from(b as string))
  return Number((a as number) > (b as number)) - Number((a as number) < (b as number))
}

const PAIR = { key: ['a', 'b'] }

function entryOf(a: IndexValue, b: IndexValue, id = 'id') {
  const [entry = assert.fail()] = new Indexer(PAIR).of(id, encodeValue({ b, a }), undefined).entries
  return entry
}

test('positions sort by their fields, and give them back', async () => {
  await fc.assert(
    fc.property(part, part, part, part, fc.boolean(), (a, b, other, d, isTie) => {
      const c = isTie ? a : other
      const [one, two] = [entryOf(a.value, b.value), entryOf(c.value, d.value)]
      const order =
        a.rank - c.rank || compare(a.value, c.value) || b.rank - d.rank || compare(b.value, d.value)
      assert.equal(Number(one[0] > two[0]) - Number(one[0] < two[0]), Math.sign(order))
      assert.deepEqual(itemOfEntry(PAIR, one), { id: 'id', fields: { a: a.value, b: b.value } })
    }),
    RUNS
  )
})

test('a range has exactly the values that meet its bounds', async () => {
  const pairs = fc.oneof(...KINDS.slice(1).map((kind) => fc.tuple(kind, kind)))
  await fc.assert(
    fc.property(pairs, part, ([value, bound], other) => {
      const isIn = (a: IndexValue, wanted: IndexValue | object): boolean => {
        const [{ after, before }, [position]] = [
          spanOfRange(PAIR, { where: { a: wanted } }),
          entryOf(a, other.value, '😀')
        ]
        return position > after && position < before
      }
      const order = compare(value, bound)
      assert.deepEqual(
        [bound, { gt: bound }, { gte: bound }, { lt: bound }, { lte: bound }].map((wanted) =>
          isIn(value, wanted)
        ),
        [order === 0, order > 0, order >= 0, order < 0, order <= 0]
      )
      assert.equal(isIn(null, { lte: bound }), false)
      if (typeof value === 'string')
        assert.equal(isIn(value, { prefix: bound }), value.startsWith(bound as string))
    }),
    RUNS
  )
})

test('fields are found behind any other values', async () => {
  const leaf = fc.oneof(...KINDS, fc.uint8Array({ maxLength: 300 }))
  const value = fc.oneof(
    leaf,
    fc.jsonValue({ maxDepth: 2, stringUnit: fc.constant('a') }),
    fc.array(leaf).map((items) => new Set(items)),
    leaf.map((item) => new Map([[1, item]]))
  )
  const state = fc.dictionary(fc.constantFrom('a', 'ab', 'b', 'é', 'z'), value, {
    noNullPrototype: true
  })
  const reader = new FieldReader(['a', 'é'])
  const own = (bytes: Uint8Array) =>
    Object.fromEntries(
      Object.entries(decodeValue(bytes) as object).filter(([name]) => ['a', 'é'].includes(name))
    )
  await fc.assert(
    fc.property(state, state, (one, change) => {
      const [before, after] = [encodeValue(one), encodeValue({ ...one, ...change })]
      assert.deepEqual(reader.read(after), own(after))
      const bytesOf = (bytes: Uint8Array) =>
        encodeValue([[own(bytes).a ?? []], [own(bytes).é ?? []], Object.keys(own(bytes)).sort()])
      assert.equal(
        reader.isSame(before, after),
        Buffer.compare(bytesOf(before), bytesOf(after)) === 0
      )
    }),
    RUNS
  )
})

test('any bytes give entries or a reason', async () => {
  const indexer = new Indexer({ key: ['a'], with: ['b'] })
  const bytes = fc.array(fc.oneof(fc.constantFrom(0x61, 0x62, 0x9f, 0xbb, 0xff), fc.nat(255)))
  await fc.assert(
    fc.property(bytes, (rest) => {
      const { entries, failure } = indexer.of(
        'id',
        Uint8Array.of(0xa2, 0x61, 0x61, ...rest),
        undefined
      )
      assert.ok(failure === undefined || entries.size === 0)
    }),
    RUNS
  )
})

test('paths through one list belong to the same item', () => {
  const definition = {
    key: ['bids.user', 'place.city'],
    where: { sold: null },
    with: ['bids.amount', 'absent']
  }
  const indexed = (state: Value) => new Indexer(definition).of('lot', encodeValue(state), undefined)
  const bids = [
    { user: 'ann', amount: 1 },
    { user: 'bob', amount: 2 },
    { user: 'ann', amount: 3 }
  ]
  assert.deepEqual(
    Array.from(
      indexed({ bids, place: { city: 'Rome' } }).entries,
      (entry) => itemOfEntry(definition, entry).fields
    ),
    [
      { 'bids.user': 'ann', 'place.city': 'Rome', 'bids.amount': 3 },
      { 'bids.user': 'bob', 'place.city': 'Rome', 'bids.amount': 2 }
    ]
  )
  assert.equal(indexed({ bids, sold: true }).entries.size, 0)
  assert.equal(
    indexed({ bids, place: { city: ['Rome'] } }).failure,
    'place.city is a second list in the key'
  )
})

test('a field of the key may have the name of a method of all objects', () => {
  const definition = { key: ['valueOf', 'score'], types: { score: 'number' } } as const
  const { entries } = new Indexer(definition).of(
    'lot',
    encodeValue({ valueOf: 'a', score: 1 }),
    undefined
  )
  const { after, before } = spanOfRange(definition, { where: { valueOf: 'a' } })
  assert.equal(
    [...entries.keys()].filter((position) => position > after && position < before).length,
    1
  )
})
