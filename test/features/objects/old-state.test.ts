// A single object's onUpgrade begins with the old state. A deploy fails if the handler overlooks
// that, and would corrupt data.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const network = await createTestNetwork({ story: false })
after(() => network.close())
const node = network.nodes[0] as TestNode

/** Deploys each list of members in turn, and returns the last state. */
async function stateAfter(key: string, ...versions: string[]): Promise<unknown> {
  for (const members of versions) await node.deploy(key, { code: `export default { ${members} }` })
  return (await node.get(key)).value
}

const counting = (more = '') => `counts: {}, onUpgrade({ items = [] }) {
  for (const item of items) this.counts[item] = (this.counts[item] ?? 0) + 1
  ${more}
}`

test('a conversion does not add its data a second time', async () => {
  const converted = await stateAfter('counts', `items: ['a', 'a']`, counting())
  await assert.rejects(stateAfter('counts', `${counting()}, b: 1`), {
    code: 'VALUE_INVALID',
    message: /change counts while it reads items again.*delete this\["items"\]/
  })
  await assert.rejects(stateAfter('counts', counting('delete this.items')), /reads items again/)
  assert.deepEqual(await stateAfter('counts'), converted)
  const repaired = await stateAfter('counts', 'counts: {}, onUpgrade() { delete this.items }')
  assert.deepEqual(repaired, { counts: { a: 2 } })
})

test('a conversion does not undo later writes', async () => {
  const cents = `cents: 0, onUpdate(add) { this.cents += add },
    onUpgrade(old) { if ('euros' in old) this.cents = old.euros * 100 }`
  await stateAfter('cents', 'euros: 2', cents, `${cents}, a: 1`)
  await node.put('cents', { value: 5, update: true })
  await assert.rejects(stateAfter('cents', `${cents}, b: 1`), /change cents while it reads euros/)
})

test('a conversion may run once, and again if it has deleted its source', async () => {
  const unrelated = `items: ['a'], counts: { a: 1 }, onUpgrade() {}, onGet() { return this.items }`
  assert.deepEqual(await stateAfter('once', unrelated, counting()), {
    items: ['a'],
    counts: { a: 2 }
  })
  const tidy = counting('delete this.items')
  const state = await stateAfter('tidy', `items: ['a']`, tidy, `${tidy}, b: 1`)
  assert.deepEqual(state, { counts: { a: 1 }, b: 1 })
})

test('a field that the former code has declared or kept may be converted and deleted', async () => {
  for (const [at, former] of [
    'items: [], onUpgrade({ items }) { comet.log(items) }',
    'onUpgrade({ items }) { comet.log(items) }, items: []',
    'onUpgrade({ items }) { this.items = items }'
  ].entries()) {
    const versions = [`items: ['a'], counts: {}`, former, counting('delete this.items')]
    assert.deepEqual(await stateAfter(`former${at}`, ...versions), { counts: { a: 1 } }, former)
  }
})

test('every upgrade may read a field that other handlers assign', async () => {
  const members = 'n: 1, onPut() { this.step = 2 }, onUpgrade({ step }) { this.n += step }'
  const state = await stateAfter('step', members, `${members}, a: 1`, `${members}, a: 2`)
  assert.deepEqual(state, { n: 5, step: 2, a: 1 })
})

test('every upgrade may read a field that the put has set, and other handlers read', async () => {
  const members =
    'n: 1, onGet() { return this.n * this.step }, onUpgrade({ step }) { this.n += step }'
  await node.put('given', { code: `export default { ${members} }`, value: { step: 2 } })
  assert.equal(await stateAfter('given', `${members}, a: 1`, `${members}, a: 2`), 10)
})

test('a field that the put has set is no leftover if the upgrade keeps it, or never reads it', async () => {
  for (const [at, members] of [
    'onUpgrade({ name }) { Object.assign(this, { name, version: NEXT }) }',
    'onUpgrade(old) { return { ...old, name: old.name, version: NEXT } }',
    'onUpgrade(old) { this.version = NEXT; comet.log(old.name) }, title() { const { name } = this; return name }',
    'onUpgrade(old) { this.version = NEXT; comet.log([comet.log].map((one) => one.name)) }',
    // `seats` happens to have the value that `version` gets.
    'onUpgrade() { this.version = NEXT }, isFull(taken) { return taken >= this.seats }'
  ].entries()) {
    const value = { name: 'trip', seats: 2 }
    await node.put(`kept${at}`, { code: 'export default { version: 0 }', value })
    const versions = ['1', '2'].map((next) => `version: 0, ${members.replace('NEXT', next)}`)
    assert.deepEqual(await stateAfter(`kept${at}`, ...versions), { ...value, version: 2 }, members)
  }
})

test('a conversion is noticed through an alias of the old state, and the error offers to keep the field', async () => {
  const members = 'n: 0, onUpgrade(previous) { const old = previous ?? {}; this.n += old?.step }'
  await stateAfter('alias', 'step: 2', members)
  await assert.rejects(stateAfter('alias', `${members}, a: 1`), /reads step again.*initial value/)
  assert.deepEqual(await stateAfter('alias', `${members}, step: 0`), { n: 4, step: 2 })
})

test('a field of another kind has to be assigned before it is filled', async () => {
  const filling = (initial: string, first: string, fill: string) =>
    `tags: ${initial}, onUpgrade({ tags }) { ${first}; for (const tag of tags) ${fill} }`
  const message = /this\.tags begins as the old value.*assign the new value/
  await stateAfter('tags', `tags: ['a']`)
  await assert.rejects(stateAfter('tags', filling('{}', '', 'this.tags[tag] = 1')), {
    code: 'VALUE_INVALID',
    message
  })
  await assert.rejects(stateAfter('tags', filling('new Set()', '', 'this.tags.add(tag)')), {
    code: 'HANDLER_THREW',
    message
  })
  const state = await stateAfter('tags', filling('{}', 'this.tags = {}', 'this.tags[tag] = 1'))
  assert.deepEqual(state, { tags: { a: 1 } })
})
