// Query functions while a deploy changes the fields of an index: when they answer, and how they fail (docs/build/indexes.md).
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FORMS, sha256 } from '@halley/model'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { PeerVersions } from '../../packages/dht/membership/src/peers/versions.ts'
import { Catalog } from '../../packages/ordered/classes/src/classes/catalog.ts'
import { classCode } from '../support/class-code.ts'

const NOTES = 20

/** The public notes are those whose field `hidden` is falsy. */
const note = (hidden: string, members = '', index = `key: ['rank'], with: ['${hidden}']`) =>
  classCode(`import { indexes, query } from 'halley-dht/object'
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

const publicNotes = (fields: object) =>
  Array.from({ length: NOTES / 2 }, (_, at) => ({ rank: 2 * at + 2, ...fields }))

async function start(t: TestContext) {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const [node, other] = network.nodes as [TestNode, TestNode]
  const deploy = (code: string, percent = 100) => node.classes.deploy('note', { code, percent })
  const list = async (at = node) => (await at.classes.callQuery('note', 'list')).value
  const swept = () => network.until(async () => (await node.classes.status('note')).state === 'current')
  await deploy(FIRST)
  await Promise.all(
    Array.from({ length: NOTES }, (_, at) => node.classes.call('note', `n${at}`, 'save', [at + 1]))
  )
  return { network, node, other, deploy, list, swept }
}

const blocked = (message: RegExp) => ({ code: 'INDEX_BUILDING', message })

test('after a rename, a query waits for the upgrades, and shows no private note', async (t) => {
  const { deploy, list } = await start(t)
  const { warnings } = await deploy(RENAMED)
  assert.match(warnings?.join() ?? '', /index all fail until all instances are upgraded/)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
})

test('while a share has the renamed field, queries and watches fail with the reason', async (t) => {
  const { network, node, deploy, list, swept } = await start(t)
  await using watch = node.classes.watchQuery('note', 'list')
  await watch.next()
  assert.match((await deploy(RENAMED, 50)).warnings?.join() ?? '', /for as long as only a share/)
  await swept()
  await network.advance('5s')
  const reason = /some instances have version 1, and version 2 adds the field isHidden/
  await assert.rejects(list(), blocked(reason))
  await assert.rejects(node.classes.count('note', 'all'), blocked(reason))
  assert.match((await watch.next()).value?.error?.message ?? '', reason)
  assert.match((await node.classes.indexes('note'))[0]?.blocked ?? '', reason)
  await deploy(RENAMED)
  await swept()
  await network.advance('5s')
  assert.deepEqual((await watch.next()).value, { value: publicNotes({ isHidden: false }) })
})

test('a rollback of a rename does not read the instances that cannot go back', async (t) => {
  const { node, deploy, list, swept } = await start(t)
  await deploy(RENAMED)
  await swept()
  await node.classes.rollback('note')
  await assert.rejects(list(), blocked(/have version 2, and version 3 .* changed isPrivate/))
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

test('an import of an instance from before the rename is not read until it is upgraded', async (t) => {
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

test('beside a node of 0.3.0, the catalog says which versions the instances have, and cursors have its form', async (t) => {
  t.mock.method(PeerVersions.prototype, 'readByAll', () => FORMS.fields - 1)
  const { node, deploy, list, swept } = await start(t)
  const { next } = await node.classes.query('note', 'all', { limit: 1 })
  assert.ok(next?.startsWith(sha256(JSON.stringify(['note', ['rank']])).slice(0, 8)))
  await deploy(RENAMED, 50)
  await swept()
  await assert.rejects(list(), blocked(/adds the field isHidden/))
  await deploy(RENAMED)
  assert.deepEqual(await list(), publicNotes({ isHidden: false }))
})

test('a share fails queries only if its upgrade would change entries', async (t) => {
  const { node, deploy, list, swept } = await start(t)
  const carried = (field: string) => `key: ['rank'], with: ['isPrivate', '${field}']`
  const fitting: [members: string, index: string | undefined, added: object][] = [
    ['views = 0; onUpgrade() { this.views = this.rank }', undefined, {}],
    ["views = 0; color = 'red'", carried('color'), { color: 'red' }],
    ["views = 0; color = 'red'; due?: Date", carried('due'), { due: null }]
  ]
  for (const [members, index, added] of fitting) {
    const { warnings = [] } = await deploy(await note('isPrivate', members, index), 10)
    assert.deepEqual(warnings, [], members)
    assert.deepEqual(await list(), publicNotes({ isPrivate: false, ...added }), members)
    await swept()
  }
  const kept = "views = 0; color = 'red'; due?: Date"
  const misfitting: [members: string, index: string | undefined, reason: RegExp][] = [
    ['onUpgrade() { this.rank *= 100 }', undefined, /changes rank in onUpgrade/],
    ['onUpgrade() { this.#up() } #up() { Object.assign(this, { rank: 1 }) }', undefined, /changes rank in/],
    ['size = 1', "key: ['size']", /adds the field size/],
    ['isOpen = true', "key: ['rank'], where: 'isOpen'", /adds the field isOpen/],
    ['since = Date.now()', carried('since'), /adds the field since/]
  ]
  for (const [members, index, reason] of misfitting) {
    const code = await note('isPrivate', `${kept}; ${members}`, index)
    const { warnings = [] } = await node.classes.deploy('note', { code, percent: 10, dryRun: true })
    assert.match(warnings.join(), reason)
  }
})

test('an onUpgrade that cannot be followed fails the queries of a share, also if only its helper is edited', async (t) => {
  const { node, deploy, list, swept } = await start(t)
  const stepping = (step: string) =>
    note('isPrivate', `static steps = [${step}]; onUpgrade() { for (const step of Note.steps) step(this) }`)
  await deploy(await stepping(''))
  assert.deepEqual(await list(), publicNotes({ isPrivate: false }))
  await swept()
  const { warnings = [] } = await deploy(await stepping('(note: Note) => { note.isPrivate = true }'), 30)
  assert.match(warnings.join(), /only a share .* cannot follow; to avoid that, set each field by name/)
  await assert.rejects(list(), blocked(/version 3 may change rank in a part of onUpgrade/))
  const passing = await note('isPrivate', 'onUpgrade() { Object.freeze(this.rank) }')
  const tried = await node.classes.deploy('note', { code: passing, dryRun: true })
  assert.deepEqual(tried.warnings ?? [], [], 'a number that is passed on stays as it is')
})

test('a rename in three deploys keeps queries answering, also for shares', async (t) => {
  const { deploy, list, swept } = await start(t)
  const copy = 'if (previous.isPrivate !== undefined) this.isHidden = previous.isPrivate'
  const steps = [
    ['isPrivate', `isHidden = false; onUpgrade(previous: any) { ${copy} }`],
    ['isHidden', `isPrivate = false; onUpgrade(previous: any) { ${copy} }`],
    ['isHidden', `onUpgrade(previous: any) { ${copy}; delete (this as any).isPrivate }`]
  ] as const
  for (const [hidden, members] of steps)
    for (const percent of [50, 100]) {
      const { warnings = [] } = await deploy(await note(hidden, members), percent)
      assert.doesNotMatch(warnings.join(), /queries/)
      assert.deepEqual(await list(), publicNotes({ [hidden]: false }))
      await swept()
    }
})
