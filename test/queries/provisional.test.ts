// A provisional result is marked, or fails (docs/build/indexes.md).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { classCode } from '../support/class-code.ts'

const post = (members = '') =>
  classCode(`import { count, indexes, query } from 'halley-dht/object'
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
    save(rank: number) { this.rank = rank }
    ${members}
  }`)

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
  await node.classes.deploy('post', {
    code: await post("onUpgrade() { if (this.rank > 1) throw new Error('no') }")
  })

  const failure = { code: 'INDEX_BUILDING', message: /may miss instances.*halley class status post/ }
  for (const name of ['ids', 'total', 'varying', 'ignoring']) {
    await assert.rejects(posts[name]!(), failure, name)
    await assert.rejects(reader.pass!(name), failure, name)
    assert.equal((await node.classes.callQuery('post', name)).isProvisional, true)
  }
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
