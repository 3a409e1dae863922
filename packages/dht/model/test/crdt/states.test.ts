// Examples for the operations on states that the random histories (merges.test.ts) lack: creation,
// adoption, upgrades, and the changes of an onMerge.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Declaration, RecordDeclaration } from '../../src/crdt/declaration.ts'
import { seal } from '../../src/crdt/stored.ts'
import {
  adjustedState,
  conformedState,
  createdState,
  decodeValue,
  encodeValue,
  splitState,
  upgradedState,
  writtenState
} from '../../src/index.ts'
import { type Change, created, merge, plainOf, Replica, type Version } from './replica.ts'
import { COUNTER, LATEST, map, record, SET } from './types.ts'

const START = Date.UTC(2030, 0, 1)
const DAY = 86_400_000

const versionOf = (state: Uint8Array): Version => ({ state, operations: new Set() })
const merged = (type: RecordDeclaration, ...versions: Version[]) =>
  plainOf(merge(type, versions).state)
const mapOf = (entries: object) => new Map(Object.entries(entries))

let clock = START

/** The version after a database has made the change. Each write is later than all before it. */
function written(
  type: RecordDeclaration,
  version: Version,
  database: number,
  change: Change
): Version {
  const replica = new Replica(type, database, version)
  clock += 1_000
  replica.write(clock, change)
  return replica.version
}

/** The version after existing data without bookkeeping has been given these types. */
function adopted(type: RecordDeclaration, data: object, writtenAt = START): Version {
  const plain = encodeValue(data)
  return versionOf(upgradedState(type, { state: plain, writtenAt }, false, plain))
}

/** The version after an upgrade to these types, which has turned its state into `data`. */
function upgraded(type: RecordDeclaration, { state }: Version, data: object): Version {
  return versionOf(upgradedState(type, { state, writtenAt: START }, true, encodeValue(data)))
}

test('arrays and plain objects become sets and maps, and missing fields get their initial values', () => {
  const labels: Declaration = { type: 'set', initial: ['new'] }
  const type = record({ tags: SET, cards: map(record({ votes: COUNTER, labels })), note: LATEST })
  const data = {
    tags: [1, '1', 1],
    cards: { a: { votes: 2 }, b: { labels: [] } },
    list: [1],
    '#halley:crdt': 1
  }
  assert.deepEqual(decodeValue(conformedState(type, encodeValue(data))), {
    tags: new Set([1, '1']),
    cards: mapOf({ a: { votes: 2, labels: new Set(['new']) }, b: { votes: 0, labels: new Set() } }),
    list: [1],
    note: 0
  })
})

test('data that does not fit its type is refused with its place', () => {
  const MISFITS: [Declaration, unknown, RegExp][] = [
    [COUNTER, 0.5, /state\.x is a fraction, but a crdt\.counter\(\)/],
    [COUNTER, 2 ** 53, /is a number beyond 53 bits/],
    [COUNTER, null, /is null/],
    [COUNTER, new Date(0), /is a Date/],
    [{ type: 'min', initial: null }, '1', /is a string, but a crdt\.min\(\)/],
    [SET, {}, /is a plain object, but a crdt\.set\(\)/],
    [SET, [1, {}], /is an array/],
    [SET, new Set([1, {}]), /has an element that is an object/],
    [map(SET), [], /is an array, but a crdt\.map\(\)/],
    [map(SET), new Map([[[], []]]), /has a key that is an object/],
    [
      map(record({})),
      { a: {}, b: 1 },
      /x has an entry that is a whole number, but it is declared as a plain object/
    ]
  ]
  for (const [type, x, reason] of MISFITS)
    assert.throws(() => conformedState(record({ x: type }), encodeValue({ x })), reason)
  const create = (data: object) =>
    createdState(record({ x: COUNTER }), encodeValue(data), undefined, START)
  assert.throws(() => create({}), /x is missing/)
  assert.throws(() => create({ x: 0, '#halley:crdt': 1 }), /is reserved/)
})

test('entries may lack fields unless those would make the state far larger', () => {
  const type = record({
    x: map(record({ inner: record({ text: { type: 'latest', initial: 'a'.repeat(1_000) } }) }))
  })
  const conform = (count: number, entry: object) =>
    conformedState(
      type,
      encodeValue({ x: new Map(Array.from({ length: count }, (_, key) => [key, entry])) })
    )
  // Each empty entry gets an initial text of 1,000 characters.
  assert.ok(conform(60, {}).length > 60_000)
  assert.ok(conform(500, { inner: { text: 'b'.repeat(50) } }).length < 40_000)
  assert.throws(() => conform(70, {}), /lack most of their declared fields/)
})

test('a missing field counts towards that limit even if it has no initial value', () => {
  const fields = Array.from({ length: 1_000 }, (_, name) => [`f${name}`, { type: 'latest' }])
  const type = record({ x: map(record(Object.fromEntries(fields))) })
  const x = new Map(Array.from({ length: 20 }, (_, key) => [key, {}]))
  assert.throws(
    () => conformedState(type, encodeValue({ x })),
    /lack most of their declared fields/
  )
})

test('the initial values of the state itself do not count towards it', () => {
  const text = 'a'.repeat(70_000)
  const type = record({ text: { type: 'latest', initial: text } })
  assert.deepEqual(decodeValue(conformedState(type, encodeValue({}))), { text })
})

test('two creations share the given data, add up their own counts, and undo no assignment', () => {
  const type = record({ count: COUNTER, title: LATEST })
  const create = (digit: string, now: number, title: number) => {
    const given = encodeValue({ count: 100, title: 1, note: 'given' })
    const state = createdState(type, encodeValue({ count: 101, title, note: digit }), given, now)
    return versionOf(seal(state, digit.repeat(16), 1, true))
  }
  const edited = written(type, create('a', START, 1), 1, (state) =>
    Object.assign(state, { note: 'set', title: 2 })
  )
  assert.deepEqual(merged(type, edited, create('b', START + DAY, 1)), {
    count: 102,
    title: 2,
    note: 'set'
  })
  assert.deepEqual(merged(type, edited, create('b', START + DAY, 3)), {
    count: 102,
    title: 3,
    note: 'set'
  })
})

test('adopted data counts once, that of the later version wins, and an assignment beats it', () => {
  const type = record({ count: COUNTER, tags: SET, title: LATEST, note: LATEST })
  const early = adopted(type, { count: 9, tags: new Set([1]), title: 9, note: 9 })
  const late = adopted(type, { count: -5, tags: new Set([2]), title: 2, note: 2 }, START + DAY)
  const edited = written(type, early, 1, (state) => Object.assign(state, { count: 10, title: 1 }))
  assert.deepEqual(merged(type, edited, late), {
    count: -4,
    tags: new Set([1, 2]),
    title: 1,
    note: 2
  })
})

test('code without the types cannot hand its successor a forged history', () => {
  const type = record({ count: COUNTER })
  const [one, other] = [1, 2].map((database) => {
    const { state } = written(type, created(type, START), database, (value) => value.count++)
    return versionOf(
      upgradedState(type, { state, writtenAt: START }, false, splitState(state).plain)
    )
  })
  assert.deepEqual(merged(type, one!, other!), { count: 1 })
})

test('an upgrade keeps the history of the fields that keep their type, also under a declared new name', () => {
  const before = record({
    gone: COUNTER,
    a: COUNTER,
    b: COUNTER,
    kept: COUNTER,
    tags: SET,
    best: COUNTER
  })
  const best: Declaration = { type: 'max', initial: 0 }
  const after = record({
    top: best,
    x: { ...COUNTER, formerNames: ['b'] },
    y: COUNTER,
    kept: COUNTER,
    labels: { ...SET, formerNames: ['tags'] },
    best
  })
  const first = written(before, created(before, START), 1, (state) =>
    Object.assign(state, { gone: 50, tags: new Set([1, 2]) })
  )
  const side = (database: number, count: number, tag: number) => {
    const counts = { a: count, b: 10 * count, kept: count, best: count }
    const version = written(before, first, database, (state) =>
      Object.assign(state, counts).tags.delete(tag)
    )
    return upgraded(after, version, {
      top: count,
      x: 10 * count,
      y: count,
      kept: count,
      labels: new Set([3 - tag]),
      best: count
    })
  }
  // `y` has the type and the value of `a`, but not its history.
  const expected = { top: 2, x: 30, y: 2, kept: 3, labels: new Set(), best: 2 }
  assert.deepEqual(merged(after, side(1, 1, 1), side(2, 2, 2)), expected)
})

test('what an upgrade changes in an entry goes with that entry, and loses to an assignment', () => {
  const before = record({ x: map(record({ name: LATEST, points: COUNTER })), y: map(COUNTER) })
  const after = record({
    x: map(record({ name: LATEST, points: COUNTER, tags: SET })),
    y: map(COUNTER)
  })
  const entry = (name: number, points: number) => ({ name, points, tags: new Set(['new']) })
  const first = written(before, created(before, START), 1, ({ x, y }) => {
    x.set('a', { name: 1, points: 1 }).set('b', { name: 1, points: 1 })
    y.set('a', 1)
  })
  const edited = written(before, first, 2, ({ x, y }) => {
    x.get('b').name = 2
    for (const entries of [x, y]) entries.delete('a')
  })
  const one = upgraded(after, first, {
    x: mapOf({ a: entry(-1, 11), b: entry(-1, 11) }),
    y: mapOf({ a: 11 })
  })
  const other = upgraded(after, edited, { x: mapOf({ b: entry(-2, 11) }), y: new Map() })
  assert.deepEqual(merged(after, one, other), { x: mapOf({ b: entry(-2, 11) }), y: new Map() })
})

test('what an upgrade adds to a counter outside a map stays, although the other side lacks it', () => {
  const type = record({ count: COUNTER })
  const first = written(type, created(type, START), 1, (state) => state.count++)
  const other = written(type, first, 2, (state) => state.count++)
  assert.deepEqual(merged(type, upgraded(type, first, { count: 101 }), other), { count: 102 })
})

test('an upgrade may change the type of the entries, and drop a field that was never written', () => {
  const before = record({ x: map(COUNTER), stats: record({ hits: COUNTER }) })
  const after = record({ x: map({ type: 'max', initial: 0 }) })
  const first = written(before, created(before, START), 1, ({ x }) => x.set('a', 0))
  assert.deepEqual(merged(after, upgraded(after, first, { x: mapOf({ a: 0 }) })), {
    x: mapOf({ a: 0 })
  })
})

test('an upgrade may change an entry that 70 nodes have counted in', () => {
  const type = record({ x: map(COUNTER) })
  const count = (version: Version, database: number) =>
    written(type, version, database, ({ x }) => x.set('a', (x.get('a') ?? 0) + 1))
  const first = Array.from({ length: 70 }, (_, database) => database).reduce(
    count,
    created(type, START)
  )
  const sides = [first, count(first, 0)].map((side, more) =>
    upgraded(type, side, { x: mapOf({ a: 170 + more }) })
  )
  assert.deepEqual(merged(type, count(sides[0]!, 1), sides[1]!), { x: mapOf({ a: 172 }) })
})

test('the same change of an onMerge counts once, and different ones add up', () => {
  const type = record({ count: COUNTER })
  const { state } = merge(type, [created(type, START)])
  const adjusted = (count: number) =>
    versionOf(adjustedState({ state, writtenAt: START }, encodeValue({ count })))
  assert.deepEqual(merged(type, adjusted(2), adjusted(2), adjusted(5)), { count: 7 })
})

test('a write that changes nothing keeps the stored state, and one that only reorders is stored', () => {
  const type = record({ tags: SET, count: COUNTER })
  const { state } = adopted(type, { tags: new Set([1, 2]), count: 1 })
  const write = (...tags: number[]) =>
    writtenState(
      { state, writtenAt: START },
      encodeValue({ tags: new Set(tags), count: 1 }),
      [],
      START
    )
  assert.equal(write(1, 2), state)
  assert.deepEqual([...(plainOf(write(2, 1)) as { tags: Set<number> }).tags], [2, 1])
})

test('an assignment that has lost returns if the winner is removed, even if it has deleted the field', () => {
  const type = record({ x: map(record({ a: LATEST, b: LATEST })) })
  const first = written(type, created(type, START), 1, ({ x }) => x.set(1, { a: 1, b: 1 }))
  const loser = written(type, first, 1, ({ x }) => x.set(1, { b: 2 }))
  const winner = written(type, first, 2, ({ x }) => x.set(1, { a: 3, b: 3 }))
  const removed = written(type, winner, 2, ({ x }) => x.clear())
  assert.deepEqual(merged(type, merge(type, [loser, winner]), removed), {
    x: new Map([[1, { b: 2 }]])
  })
})

test('a property without a type can leave a large state, whatever its other values are', () => {
  const type = record({ count: COUNTER })
  const kept = {
    list: [2n ** 70n, 0.1, 2 ** 40, new Date(0), new Uint8Array(70_000)],
    text: 'a'.repeat(300)
  }
  const first = adopted(type, { count: 0, gone: 1, ...kept })
  const without = written(type, first, 1, (state) => delete state.gone)
  const counted = written(type, first, 2, (state) => state.count++)
  assert.deepEqual(merged(type, without, counted), { count: 1, ...kept })
})

test('null loses against any maximum and minimum, and dates compare by their time', () => {
  const type = record({ high: { type: 'max', initial: 0 }, low: { type: 'min', initial: 0 } })
  const side = (high: unknown, low: unknown, database: number) =>
    written(type, created(type, START), database, (state) => Object.assign(state, { high, low }))
  const sides = [side(-5, new Date(5), 1), side(-6, new Date(6), 2), side(null, null, 3)]
  assert.deepEqual(merged(type, ...sides), { high: -5, low: new Date(5) })
})

test('writes at the same instant merge to the same bytes in either order', () => {
  const type = record({ x: LATEST, count: COUNTER })
  const sides = [1, 2, 2].map((x, database) => {
    const replica = new Replica(type, database, created(type, START))
    replica.write(START + 1, (state) => Object.assign(state, { x, count: x }))
    return replica.version
  })
  assert.deepEqual(merged(type, ...sides), { x: 2, count: 5 })
  assert.deepEqual(merge(type, sides).state, merge(type, sides.toReversed()).state)
})

test('a counter that a merge has overflowed stops at the limit, and can be set', () => {
  const type = record({ count: COUNTER })
  const set = (version: Version, database: number, count: number) =>
    written(type, version, database, (state) => Object.assign(state, { count }))
  for (const limit of [Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER]) {
    const sides = [1, 2].map((database) => set(created(type, START), database, limit))
    assert.deepEqual(merged(type, ...sides), { count: limit })
    assert.deepEqual(merged(type, set(merge(type, sides), 3, 7), ...sides), { count: 7 })
    assert.throws(() => set(sides[0]!, 1, -limit), /add up to more than a safe integer/)
  }
})
