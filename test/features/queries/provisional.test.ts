// A query's result is "provisional" if it may miss instances, for example because most upgrades
// fail. A caller must never take it for complete: either the result carries `isProvisional`, or the
// call fails with INDEX_BUILDING (docs/build/indexes.md).
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { createTestNetwork } from '@halley/testing'
import { LARGE_CLASS } from '../../../packages/ordered/classes/src/classes/shapes.ts'
import { COPIED_ROWS } from '../../../packages/ordered/classes/src/dry-run/upgrade.ts'
import { type Bundles, RECORDING } from '../../releases/released/programs/meanings.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * The query functions from `ids` to `ignoring`, and `find`, drop the flag `isProvisional`. The
 * others pass it on or act on it.
 */
const post = (members = '') =>
  classCode(`import { count, indexes, query, Refusal } from 'halley-dht/object'
  export default class Post {
    rank = 0
    static indexes = indexes({ all: { key: ['rank'] } })
    static async ids() { return (await query(Post, 'all')).items.map(({ id }) => id) }
    static async total() { return count(Post, 'all') }
    static async varying() { return [await Post.ids(), await Post.total(), Math.random(), Date.now(), crypto.randomUUID()] }
    static async ignoring() { const { items } = { ...(await query(Post, 'all')) }; return items }
    static async page() { return query(Post, 'all') }
    static async renamed() { return { total: await Post.total(), isShort: (await Post.page()).isProvisional === true } }
    static async careful() { return (await Post.page()).isProvisional ? 'later' : Post.total() }
    static async find() { if (!(await Post.ids()).includes('p3')) throw new Refusal('NO_SUCH_POST') }
    static async strict() { throw new Refusal((await Post.page()).isProvisional ? 'LATER' : 'NO_SUCH_POST') }
    save(rank: number) { this.rank = rank }
    ${members}
  }`)

/** Calls the posts' query functions from another class. */
const READER = `import { comet, indexes } from 'halley-dht/object'
  export default class Reader {
    rank = 0
    static indexes = indexes({ all: { key: ['rank'] } })
    static async pass(name: string) { return (comet.queries('post') as any)[name]() }
    static async items() { return (await Reader.pass('page')).items }
  }`

test('a call that gives only a value fails, unless the value shows that it is provisional', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  const [posts, reader] = [node.queries('post'), node.queries('reader')]
  await node.classes.deploy('reader', { code: await classCode(READER) })
  await node.classes.deploy('post', { code: await post() })
  for (const rank of [1, 2, 3]) await node.classes.call('post', `p${rank}`, 'save', [rank])
  // The upgrade fails for p2 and p3, which makes the results provisional.
  await node.classes.deploy('post', {
    code: await post("onUpgrade() { if (this.rank > 1) throw new Error('no') }")
  })

  const failure = {
    code: 'INDEX_BUILDING',
    message: /may miss instances.*halley class status post/
  }
  for (const name of ['ids', 'total', 'varying', 'ignoring']) {
    await assert.rejects(posts[name]!(), failure, name)
    await assert.rejects(reader.pass!(name), failure, name)
    assert.equal((await node.classes.callQuery('post', name)).isProvisional, true)
  }
  await assert.rejects(posts.find!(), failure)
  await assert.rejects(posts.strict!(), { code: 'LATER' })
  await assert.rejects(reader.items!(), failure)
  await assert.rejects(node.classes.count('post', 'all'), failure)

  const page = { items: [{ id: 'p1', fields: { rank: 1 } }], unindexed: 2, isProvisional: true }
  for (const [name, value] of Object.entries({
    page,
    renamed: { total: 1, isShort: true },
    careful: 'later'
  }))
    assert.deepEqual([await posts[name]!(), await reader.pass!(name)], [value, value])

  await node.classes.deploy('post', { code: await post('onUpgrade() {}') })
  assert.deepEqual(await posts.ids!(), ['p1', 'p2', 'p3'])
})

test('a result is provisional if an instance has too many rows for a copy', async (t) => {
  t.mock.property(COPIED_ROWS, 'bytes', 100)
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  await node.classes.deploy('post', {
    code: await post("fill() { comet.rows.put('a', 'x'.repeat(200)) }")
  })
  for (const rank of [1, 2, 3]) await node.classes.call('post', `p${rank}`, 'save', [rank])
  await node.classes.call('post', 'p1', 'fill')
  const code = await post("onUpgrade() { comet.rows.get('a') }")
  await node.classes.deploy('post', { code, percent: 1 })
  await assert.rejects(node.queries('post').ids!(), { code: 'INDEX_BUILDING' })
  await node.classes.deploy('post', { code, percent: 100 })
  await network.advance('10s')
  assert.deepEqual(await node.queries('post').ids!(), ['p1', 'p2', 'p3'])
})

for (const isLarge of [false, true])
  test(`a query of stored code that omits nothing has all instances of a ${isLarge ? 'large' : 'small'} class whose failing upgrade writes no indexed field`, async (t) => {
    if (isLarge) t.mock.property(LARGE_CLASS, 'instances', 1)
    // Code as an earlier compiler has bundled it. The upgrade of `failingElsewhere` fails for p1
    // and p2, and writes only a field that no index has.
    const [old]: [Bundles] = JSON.parse(gunzipSync(readFileSync(RECORDING)).toString())
    await using network = await createTestNetwork({ nodes: 3, story: false })
    const node = network.nodes[0]!
    await node.classes.deploy('post', { code: old.post })
    for (const rank of [1, 2, 3]) await node.classes.call('post', `p${rank}`, 'save', [rank])
    await node.classes.deploy('post', { code: old.failingElsewhere })
    assert.deepEqual(await node.queries('post').ids!(), ['p1', 'p2', 'p3'])
    await network.advance('10s')
    assert.deepEqual(await node.classes.countEntries('post', 'all'), { count: 3 })
  })
