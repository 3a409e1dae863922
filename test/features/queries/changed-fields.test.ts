// Query functions while a deploy changes the fields of an index: they keep answering, and show
// nothing that the new code hides (docs/build/indexes.md).
//
//   share        the percentage of the instances that a partial deploy upgrades
//   sweep        the background job that upgrades stored instances after a deploy
//   trial        a deploy's run of the upgrade on a sample of the instances
//   listing      a node's scan of all instances, to compute the index from upgraded copies
//   large class  one with so many instances that queries trust the trial, and check only the
//                entries that they return. The tests lower that threshold, `LARGE_CLASS`
//   provisional  a result that may miss instances
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { INDEX_LIMITS, type IndexQuery } from '@halley/class-model'
import { isInShare } from '@halley/model'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { Catalog } from '../../../packages/ordered/classes/src/classes/catalog.ts'
import {
  ComputedIndex,
  LISTING
} from '../../../packages/ordered/classes/src/classes/computed-index.ts'
import { IndexCopies } from '../../../packages/ordered/classes/src/classes/index-copies.ts'
import { Indexes } from '../../../packages/ordered/classes/src/classes/indexes.ts'
import { LARGE_CLASS } from '../../../packages/ordered/classes/src/classes/shapes.ts'
import { classCode } from '../../support/class-code.ts'

const NOTES = 20

/**
 * The code of the class. Its query function `list` returns the public notes. A note with an odd
 * rank is private.
 * @param hidden the name of the field that marks a note as private
 * @param members further members of the class
 */
const note = (hidden: string, members = '', index = `key: ['rank'], with: ['${hidden}']`) =>
  classCode(`import { count, indexes, query } from 'halley-dht/object'
  export default class Note {
    static indexes = indexes({ all: { ${index} } })
    rank = 0
    ${hidden} = false
    static async list() {
      const { items } = await query(Note, 'all')
      return items.map(({ fields }) => fields).filter((fields) => !fields.${hidden})
    }
    save(rank: number) { this.rank = rank; this.${hidden} = rank % 2 === 1 }
    ${members}
  }`)

const FIRST = await note('isPrivate')
const RENAMED = await note(
  'isHidden',
  `onUpgrade(previous: { isPrivate?: boolean }) {
    if (previous.isPrivate === undefined) return
    this.isHidden = previous.isPrivate
    delete (this as { isPrivate?: boolean }).isPrivate
  }`
)

/** What `list` returns after `start`: the ranks 2, 4, … 20, each with these further fields. */
const publicNotes = (fields: object) =>
  Array.from({ length: NOTES / 2 }, (_, at) => ({ rank: 2 * at + 2, ...fields }))

/** Starts three nodes with the code FIRST, and the notes n0 to n19 with the ranks 1 to 20. */
async function start(t: TestContext) {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const [node, other] = network.nodes as [TestNode, TestNode]
  const deploy = (code: string, percent = 100) => node.classes.deploy('note', { code, percent })
  const list = async (at = node) => (await at.classes.callQuery('note', 'list')).value
  const swept = () =>
    network.until(async () => (await node.classes.status('note')).state === 'current')
  await deploy(FIRST)
  await Promise.all(
    Array.from({ length: NOTES }, (_, at) => node.classes.call('note', `n${at}`, 'save', [at + 1]))
  )
  return { network, node, other, deploy, list, swept }
}

/** Reads all pages of the index, last page first, and returns the ids in ascending order. */
const idsOf = async (node: TestNode, limit: number, query: IndexQuery = {}) => {
  const ids: string[] = []
  for (let after: string | undefined; ;) {
    const { items, next } = await node.classes.query('note', 'all', {
      ...query,
      limit,
      reverse: true,
      after
    })
    ids.push(...items.map(({ id }) => id))
    if (next === undefined) return ids.reverse()
    after = next
  }
}

const ALL = Array.from({ length: NOTES }, (_, at) => `n${at}`)

test('while a share has a renamed field, queries, counts and watches follow all instances', async (t) => {
  const { network, node, other, deploy, list, swept } = await start(t)
  await using watch = node.classes.watchQuery('note', 'list')
  await watch.next()
  assert.doesNotMatch((await deploy(RENAMED, 50)).warnings?.join() ?? '', /queries/)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
  await swept()
  await network.advance('5s')
  assert.deepEqual((await watch.next()).value, { value: publicNotes({ isHidden: false }) })
  assert.deepEqual(await idsOf(other, 7), ALL)
  assert.equal(await node.classes.count('note', 'all', { where: { rank: { gt: 5 } } }), NOTES - 5)
  assert.equal(await node.classes.count('note', 'all', { filter: { isHidden: true } }), NOTES / 2)
  for (const id of ALL) await node.classes.call('note', id, 'save', [1])
  assert.deepEqual(await list(other), [])
  await network.advance('5s')
  assert.deepEqual((await watch.next()).value, { value: [] })
})

test('a share shows what its onUpgrade does, however that is written', async (t) => {
  const { deploy, list } = await start(t)
  const steps = 'static steps = [(note: Note) => { note.isPrivate ||= note.rank > 4 }]'
  await deploy(
    await note('isPrivate', `${steps}; onUpgrade() { for (const step of Note.steps) step(this) }`),
    30
  )
  assert.deepEqual(await list(), publicNotes({ isPrivate: false }).slice(0, 2))
})

/** Its upgrade fails for the rank 2. Of the notes of `start`, that is n1. */
const FAILS_ONCE = await note(
  'isPrivate',
  `onUpgrade() { if (this.rank === 2) throw new Error('no'); this.rank *= 100 }`
)

test('an instance whose upgrade fails is left out, and named', async (t) => {
  const { node, deploy, swept } = await start(t)
  assert.match(
    (await deploy(FAILS_ONCE)).warnings?.join() ?? '',
    /fails for 1 of 20 .* such as n1\./
  )
  await swept()
  assert.deepEqual(await idsOf(node, 100), ALL.toSpliced(1, 1))
  assert.deepEqual(await node.classes.countEntries('note', 'all'), {
    count: NOTES - 1,
    unindexed: 1
  })
  assert.match(
    JSON.stringify((await node.classes.indexes('note'))[0]?.failures),
    /"n1".*its upgrade fails/
  )
})

test('a large class answers without its failed upgrades, and is listed only once for that', async (t) => {
  const { node, deploy, swept } = await start(t)
  t.mock.property(LARGE_CLASS, 'instances', 5)
  await deploy(FAILS_ONCE)
  await swept()
  await node.classes.count('note', 'all')
  const listed = t.mock.method(ComputedIndex.prototype, 'read').mock
  assert.deepEqual(await idsOf(node, 1), ALL.toSpliced(1, 1))
  assert.deepEqual(await node.classes.countEntries('note', 'all'), {
    count: NOTES - 1,
    unindexed: 1
  })
  assert.equal(listed.callCount(), 0)
})

test('a large class is provisional after a rollback that some instances cannot take', async (t) => {
  const { node, deploy, swept } = await start(t)
  t.mock.property(LARGE_CLASS, 'instances', 5)
  await deploy(RENAMED, 30)
  await swept()
  await node.classes.rollback('note')
  await swept()
  // Only the first query lists the class.
  for (const round of ['first', 'second'])
    assert.equal((await node.classes.callQuery('note', 'list')).isProvisional, true, round)
})

// MARKED lets a test give a note a `fate`. The upgrade of FATED then fails, refuses, hides or moves
// that note, and leaves the others unchanged.
const MARKS = "fate = ''; mark(fate: string) { this.fate = fate }"
const [MARKED, FATED] = await Promise.all([
  note('isPrivate', MARKS),
  note(
    'isPrivate',
    `${MARKS}
    onUpgrade() {
      if (this.fate === 'fail') throw new Error('no')
      if (this.fate === 'refuse') return null
      if (this.fate === 'hide') this.isPrivate = true
      if (this.fate === 'move') this.rank -= 2.5
    }`
  )
])

/**
 * Starts a large class with FATED deployed to a share. No note has a fate yet, so the trial has
 * found that the upgrade changes nothing. `mark` then makes that finding wrong.
 */
async function startLarge(t: TestContext) {
  const started = await start(t)
  const { node, deploy, swept } = started
  await deploy(MARKED)
  await swept()
  t.mock.property(LARGE_CLASS, 'instances', NOTES)
  assert.deepEqual((await deploy(FATED, SHARE)).warnings, [])
  await swept()
  const mark = (fate: string, ...ids: string[]) =>
    Promise.all(ids.map((id) => node.classes.call('note', id, 'mark', [fate])))
  return { ...started, mark }
}

const SHARE = 10
/** The notes outside the share. They keep the earlier code, so queries upgrade copies of them. */
const OUTSIDE = ALL.filter((id) => !isInShare(`note/${id}`, SHARE))
/** The notes with an odd number are public. */
const PUBLIC = ALL.filter((_, at) => at % 2 === 1)
const ONLY_PUBLIC = { filter: { isPrivate: false } }

test('a large class shows nothing that its upgrade hides, although the trial has not seen that', async (t) => {
  const { network, node, other, list, mark } = await startLarge(t)
  await using watch = node.classes.watchQuery('note', 'list')
  assert.deepEqual((await watch.next()).value, { value: publicNotes({ isPrivate: false }) })
  const [hidden, failing, refusing] = PUBLIC.filter((id) => OUTSIDE.includes(id)) as [
    string,
    string,
    string
  ]
  await Promise.all([mark('hide', hidden), mark('fail', failing), mark('refuse', refusing)])
  const shown = PUBLIC.filter((id) => ![hidden, failing, refusing].includes(id))
  const value = shown.map((id) => ({ rank: ALL.indexOf(id) + 1, isPrivate: false }))
  assert.deepEqual(await list(other), value)
  await network.advance('2s')
  assert.deepEqual((await watch.next()).value, { value })

  const left = ALL.filter((id) => id !== failing && id !== refusing)
  for (const limit of [1, 3, 100]) {
    assert.deepEqual(await idsOf(other, limit), left)
    assert.deepEqual(await idsOf(other, limit, ONLY_PUBLIC), shown)
  }
  assert.deepEqual(await node.classes.countEntries('note', 'all'), {
    count: NOTES - 2,
    unindexed: 2
  })
  assert.equal(await node.classes.count('note', 'all', ONLY_PUBLIC), shown.length)
  const where = { rank: ALL.indexOf(refusing) + 1 }
  assert.deepEqual(await node.classes.query('note', 'all', { where }), { items: [], unindexed: 1 })

  const { items, next } = await node.classes.query('note', 'all', { ...ONLY_PUBLIC, limit: 3 })
  assert.deepEqual(
    items.map(({ id }) => id),
    shown.slice(0, 3)
  )
  // A cursor with a dot asks for a live page: here, from the beginning up to `next`.
  const live = await node.classes.query('note', 'all', {
    ...ONLY_PUBLIC,
    limit: 3,
    after: `.${next}`
  })
  assert.deepEqual([live.items, live.next], [items, next])
})

test('a count above a page has nothing that the upgrade hides', async (t) => {
  const { node, mark } = await startLarge(t)
  t.mock.property(INDEX_LIMITS as { page: number }, 'page', 3)
  const count = (range = {}) => node.classes.countEntries('note', 'all', range)
  assert.deepEqual(await count(), { count: NOTES })
  const [failing, hidden] = PUBLIC.filter((id) => OUTSIDE.includes(id)).slice(-2) as [
    string,
    string
  ]
  await Promise.all([mark('hide', hidden), mark('fail', failing)])
  const where = { rank: { in: ALL.map((_, at) => at + 1) } }
  for (const range of [{}, { where }])
    assert.deepEqual(await count(range), { count: NOTES - 1, unindexed: 1 })
  assert.deepEqual(await count(ONLY_PUBLIC), { count: PUBLIC.length - 2, unindexed: 1 })
})

test('a provisional count has nothing that the upgrade hides, although the trial has not seen that', async (t) => {
  const { node, mark } = await startLarge(t)
  await mark('refuse', ...OUTSIDE.slice(0, 8))
  t.mock.property(INDEX_LIMITS as { page: number }, 'page', 3)
  t.mock.property(LISTING, 'bytes', 1)
  const { count, isProvisional } = await node.classes.countEntries('note', 'all')
  assert.ok(isProvisional && count <= NOTES - 8, `${count}`)
})

/** Renames the key, and hides the private notes and those that are marked. */
const MOVED = await note(
  'isPrivate',
  `${MARKS}; place = 0; isShown = false
  static async total() { return count(Note, 'all') }
  onUpgrade() { this.place = this.rank; this.isShown = !this.isPrivate && this.fate !== 'hide' }`,
  "key: ['place'], where: 'isShown'"
)

const REPORT = await classCode(`import { comet } from 'halley-dht/object'
  export default async function report() { return (comet.queries('note') as any).total() }`)

test('if a listing takes too long, queries answer with what the node can vouch for, and catch up', async (t) => {
  const { network, node, other, deploy, swept } = await start(t)
  await deploy(MARKED)
  await swept()
  await deploy(MOVED, SHARE)
  await swept()
  await node.classes.deploy('report', { code: REPORT })
  await network.advance('2m')
  t.mock.property(LARGE_CLASS, 'instances', 1)
  const wait = t.mock.property(LISTING, 'waitMs', 0)
  const count = () => other.classes.countEntries('note', 'all')
  t.mock.property(INDEX_LIMITS as { page: number }, 'page', 5)

  const first = await count()
  assert.ok(first.isProvisional && first.count < PUBLIC.length, `${first.count}`)
  await network.until(async () => (await count()).count === PUBLIC.length)
  assert.deepEqual(await idsOf(other, 3), PUBLIC)

  const hidden = PUBLIC.find((id) => OUTSIDE.includes(id)) as string
  await node.classes.call('note', hidden, 'mark', ['hide'])
  const where = { place: ALL.indexOf(hidden) + 1 }
  assert.deepEqual(await other.classes.query('note', 'all', { where, limit: 1 }), {
    items: [],
    isProvisional: true
  })
  await network.until(async () => (await count()).count === PUBLIC.length - 1)
  await node.classes.call('note', hidden, 'mark', [''])
  await network.until(async () => (await idsOf(other, 5)).includes(hidden))

  await using watch = other.classes.watchQuery('note', 'total')
  const provisional = { value: PUBLIC.length, isProvisional: true }
  await network.until(async () => (await count()).count === PUBLIC.length)
  assert.deepEqual((await watch.next()).value, provisional)

  // A workflow waits for an exact result.
  const run = node.workflow('report', 'one')
  await run.start()
  await network.advance('1s')
  assert.equal((await run.status())?.state, 'running')
  wait.mock.restore()
  assert.equal(await run.result(), PUBLIC.length)
  await network.until(async () => !(await count()).isProvisional)
  assert.deepEqual((await watch.next()).value, { value: PUBLIC.length })
})

test('a class beyond the memory of a computed index answers in part, and with its stored entries', async (t) => {
  const { node, deploy, list, swept } = await start(t)
  t.mock.property(LISTING, 'bytes', 1)
  await deploy(RENAMED, 50)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
  const { count, isProvisional } = await node.classes.countEntries('note', 'all')
  assert.ok(isProvisional && count < NOTES, `${count}`)
  await deploy(RENAMED)
  await swept()
  assert.deepEqual(await node.classes.countEntries('note', 'all'), { count: NOTES })
})

test('a checked page keeps its order if an upgrade or a call moves an entry', async (t) => {
  const { node, mark } = await startLarge(t)
  const moved = OUTSIDE[5] as string
  const at = ALL.indexOf(moved)
  await mark('move', moved)
  // The upgrade lowers the rank by 2.5, which moves the note two places forward.
  const order = ALL.toSpliced(at, 1).toSpliced(at - 2, 0, moved)
  assert.deepEqual(await idsOf(node, 100), order)
  assert.deepEqual(await node.classes.query('note', 'all', { where: { rank: at + 1 } }), {
    items: []
  })

  // A call changes the last note after the groups have answered, and before the page is checked.
  const { entriesOf } = IndexCopies.prototype
  const { mock } = t.mock.method(IndexCopies.prototype, 'entriesOf')
  mock.mockImplementationOnce(async function (this: IndexCopies, ...args) {
    await node.classes.call('note', 'n19', 'save', [99])
    return entriesOf.apply(this, args)
  })
  const { items } = await node.classes.query('note', 'all', { limit: 2, reverse: true })
  assert.deepEqual(
    items.map(({ fields }) => fields.rank),
    [99, 19]
  )
})

test('the cursor of a page that ends among hidden entries does not show them', async (t) => {
  const { node, mark } = await startLarge(t)
  await mark('fail', ...OUTSIDE)
  t.mock.property(INDEX_LIMITS as { scanned: number }, 'scanned', 2)
  const where = { rank: { in: OUTSIDE.map((id) => ALL.indexOf(id) + 1) } }
  const { next, ...page } = await node.classes.query('note', 'all', { where, limit: 1 })
  assert.deepEqual(page, { items: [], isPartial: true, unindexed: 3 })
  // The prefix `s` marks a sealed (encrypted) cursor.
  assert.match(next ?? '', /^s/)
  await assert.rejects(node.classes.query('note', 'all', { where, ...ONLY_PUBLIC, after: next }), {
    code: 'REQUEST_INVALID'
  })
  assert.deepEqual(
    await idsOf(node, 1),
    ALL.filter((id) => !OUTSIDE.includes(id))
  )
})

test('checks cost a page, and nothing without an onUpgrade or an outdated instance', async (t) => {
  const { node, deploy, list, swept } = await startLarge(t)
  const { mock } = t.mock.method(IndexCopies.prototype, 'entriesOf')
  const fetched = () => mock.calls.flatMap((call) => call.arguments[1]).length
  await node.classes.query('note', 'all', { ...ONLY_PUBLIC, limit: 3 })
  // The page's 3 items, and one more that shows whether another page follows.
  assert.equal(fetched(), 4)
  await deploy(FATED)
  await swept()
  await list()
  await deploy(MARKED, SHARE)
  assert.deepEqual(await list(), publicNotes({ isPrivate: false }))
  assert.equal(fetched(), 4)
})

// The catalog names at most 20 failures (MAX_REPORTED_FAILURES). Here, 26 upgrades fail.
test('a large class answers without more failed upgrades than the catalog names', async (t) => {
  const { node, deploy, swept } = await start(t)
  await Promise.all(
    Array.from({ length: 25 }, (_, at) => node.classes.call('note', `m${at}`, 'save', [2]))
  )
  t.mock.property(LARGE_CLASS, 'instances', 5)
  await deploy(FAILS_ONCE)
  await swept()
  assert.deepEqual(await idsOf(node, 100), ALL.toSpliced(1, 1))
  await node.classes.call('note', 'm0', 'save', [1])
  await node.classes.call('note', 'm0', 'save', [1])
  // m0 has joined the index. n1 and the other 24 added notes still fail.
  assert.deepEqual(await node.classes.countEntries('note', 'all'), { count: NOTES, unindexed: 25 })
})

/** Another class, whose query function passes on the result of the notes' `list`. */
const READER = await classCode(`import { comet, indexes } from 'halley-dht/object'
  export default class Reader {
    static indexes = indexes({ all: { key: ['rank'] } })
    rank = 0
    static async list() { return (comet.queries('note') as any).list() }
  }`)

test('if the upgrade fails for most instances, results are provisional, and a rollback keeps the newer one', async (t) => {
  const { network, node, deploy, list, swept } = await start(t)
  await deploy(await note('isPrivate', `onUpgrade() { throw new Error('no') }`))
  await node.classes.call('note', 'new', 'save', [22])
  await node.classes.deploy('reader', { code: READER })
  for (const name of ['note', 'reader']) {
    const { value, isProvisional } = await node.classes.callQuery(name, 'list')
    assert.deepEqual([value, isProvisional], [[{ rank: 22, isPrivate: false }], true], name)
  }
  await node.classes.call('note', 'new', 'save', [1])
  await node.classes.rollback('note')
  assert.deepEqual(await list(), publicNotes({ isPrivate: false }))
  await deploy(RENAMED)
  await swept()
  await node.classes.rollback('note', 1)
  await network.advance('1m')
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
})

test('a rollback warns that it does not convert a field back', async (t) => {
  const { node, deploy, list } = await start(t)
  await deploy(await note('isPrivate', 'onUpgrade() { this.rank *= 100 }'))
  assert.deepEqual(
    await list(),
    publicNotes({ isPrivate: false }).map((one) => ({ ...one, rank: 100 * one.rank }))
  )
  const { warnings = [] } = await node.classes.rollback('note')
  assert.match(warnings.join(), /from before an onUpgrade changed rank; .* "halley undo"/)
})

test('a read of a method that only a share has runs on an upgraded copy, also in a watch', async (t) => {
  const { network, node, deploy, swept } = await start(t)
  const reading = (method: string, members = '') =>
    note(
      'isPrivate',
      `${method}() { return this.rank }
    async other(id: string) { return (globalThis as any).comet.object('note', id).${method}() }
    static async of(id: string) { return (globalThis as any).comet.object('note', id).${method}() }
    ${members}`
    )
  await deploy(await reading('early'))
  await swept()
  await deploy(await reading('late', 'onUpgrade() { this.rank *= 100 }'), 50)
  await swept()
  const [inside, outside] = [true, false].map((is) =>
    ALL.find((id) => isInShare(`note/${id}`, 50) === is)
  ) as [string, string]
  const rankOf = async (id: string) => (await node.classes.callQuery('note', 'of', [id])).value
  assert.deepEqual(
    await Promise.all(ALL.map(rankOf)),
    ALL.map((_, at) => 100 * (at + 1))
  )
  await using query = node.classes.watchQuery('note', 'of', [outside])
  await using method = node.classes.watch('note', inside, 'other', [outside])
  for (const watch of [query, method]) await watch.next()
  await node.classes.call('note', outside, 'save', [77])
  await network.advance('1s')
  // The watches see the upgraded copy (77 × 100). The stored instance keeps its rank.
  for (const watch of [query, method]) assert.equal((await watch.next()).value?.value, 7_700)
  assert.equal((await node.classes.call('note', outside, 'early')).value, 77)
})

/** The groups hear of new indexes only after this time. */
async function delayBuilds(t: TestContext, network: TestNetwork, ms: number) {
  const { get } = Object.getOwnPropertyDescriptor(Indexes.prototype, 'wanted')!
  const before = new Map<Indexes, Indexes['wanted']>()
  const until = network.now + ms
  t.mock.getter(Indexes.prototype, 'wanted', function (this: Indexes) {
    if (!before.has(this)) before.set(this, get!.call(this))
    return network.now < until ? before.get(this) : get!.call(this)
  })
  for (const one of network.nodes) await one.classes.status('note')
}

test('a function answers while its index is built, also if no earlier function can', async (t) => {
  const { network, node, deploy, list } = await start(t)
  await delayBuilds(t, network, Infinity)
  await deploy(RENAMED)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
  const total = "static async total() { return count(Note, 'added' as 'all') }"
  await deploy(
    await note('isHidden', total, "key: ['rank'] }, added: { key: ['rank'], where: 'isHidden'")
  )
  assert.equal((await node.classes.callQuery('note', 'total')).value, NOTES / 2)
  await assert.rejects(node.classes.count('note', 'added'), { code: 'INDEX_BUILDING' })
})

test('once a deploy that changes an index has returned, the new function answers', async (t) => {
  const { network, other, deploy, list } = await start(t)
  await delayBuilds(t, network, 3_000)
  const { warnings } = await deploy(
    await note('isPrivate', '', "key: ['isPrivate'], with: ['rank'], where: 'isPrivate'")
  )
  assert.deepEqual([warnings, await list(other)], [[], []])
})

test('an import of an instance from before the rename is read as the new code would have it', async (t) => {
  const { network, node, deploy, list, swept } = await start(t)
  const { versions } = (await node.ordered.exportOne('note/n0')).objects[0]!
  await deploy(RENAMED)
  await swept()
  await network.advance('1m')
  await node.ordered.import('note/imported', versions)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
})

test('a node that has missed the rename reads no upgraded instance, and what it has created is upgraded', async (t) => {
  const { network, node, other, deploy, list, swept } = await start(t)
  await list(other)
  const before = (await node.classes.list())[0]
  // The class's entry in the catalog before the rename. The mock below serves it afterwards.
  const stale = { ...before, failures: [] } as unknown as ReturnType<Catalog['find']>
  await deploy(RENAMED)
  await swept()
  await network.advance('1m')
  const { mock } = t.mock.method(Catalog.prototype, 'find')
  mock.mockImplementationOnce(() => stale)
  assert.deepEqual(await list(other), publicNotes({ isHidden: false }))
  mock.mockImplementation(() => stale)
  await other.classes.call('note', 'late', 'save', [1])
  mock.restore()
  assert.equal((await node.classes.status('note')).outdated, 1)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
})

test('instances outside a share have the initial values of new fields', async (t) => {
  const { deploy, list, swept } = await start(t)
  const carried = (field: string) => `key: ['rank'], with: ['isPrivate', '${field}']`
  const fitting: [members: string, index: string | undefined, added: object][] = [
    ['views = 0; onUpgrade() { this.views = this.rank }', undefined, {}],
    ["views = 0; color = 'red'", carried('color'), { color: 'red' }],
    ["views = 0; color = 'red'; due?: Date", carried('due'), { due: null }],
    ['size = 1', "key: ['size', 'rank'], with: ['isPrivate']", { size: 1 }]
  ]
  for (const [members, index, added] of fitting) {
    const { warnings = [] } = await deploy(await note('isPrivate', members, index), 10)
    assert.deepEqual(warnings, [], members)
    assert.deepEqual(await list(), publicNotes({ isPrivate: false, ...added }), members)
    await swept()
  }
})
