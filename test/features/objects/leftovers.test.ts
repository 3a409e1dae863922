// An onUpgrade that renames a field runs again at the next deploy, and must not bring back the old
// value.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { bundled } from '../../../packages/ordered/aso/test/support.ts'

const RENAME = 'this.title = previous.name'

const object = (upgrade: string, more = '') => `export default {
  title: '', ${more}
  onUpgrade(previous) { ${upgrade} },
  onUpdate(title) { this.title = title }
}`

for (const kind of ['always-writable', 'ordered'])
  test(`a repeated rename does not revert an ${kind} object`, async () => {
    await using network = await createTestNetwork()
    const node = network.nodes[0] as TestNode
    const store = kind === 'ordered' ? node.ordered : node
    const stateAfter = async (code: string) => {
      await store.deploy('k', { code })
      return (await store.get('k')).value
    }
    await store.put('k', { code: `export default { name: 'old', title: 'never used' }` })
    assert.deepEqual(await stateAfter(object(RENAME)), { name: 'old', title: 'old' })
    assert.deepEqual(await stateAfter(object(RENAME, 'a: 1,')), { name: 'old', title: 'old', a: 1 })
    await store.put('k', { value: 'new', update: true })
    await assert.rejects(stateAfter(object(RENAME, 'a: 2,')), {
      code: 'VALUE_INVALID',
      message: /overwrite title with the old value of name.*delete this\["name"\]/
    })
    await assert.rejects(stateAfter(object(`${RENAME}; delete this.name`, 'a: 2,')), {
      code: 'VALUE_INVALID'
    })
    const copied = await stateAfter(object('this.copy = previous.name', 'a: 2,'))
    assert.deepEqual(copied, { name: 'old', title: 'new', a: 1, copy: 'old' })
    const fromDeclared = await stateAfter(object('this.a = previous.title', 'a: 2,'))
    assert.deepEqual(fromDeclared, { name: 'old', title: 'new', a: 'new', copy: 'old' })
    const unnamed = await stateAfter(object(`this.a = 'old'`, 'a: 2,'))
    assert.deepEqual(unnamed, { name: 'old', title: 'new', a: 'old', copy: 'old' })
    const moved = await stateAfter(object(`${RENAME}; delete this.name; delete this.copy`, 'a: 2,'))
    assert.deepEqual(moved, { title: 'old', a: 'old' })
  })

test('nor an instance of a class', async (t) => {
  await using network = await createTestNetwork()
  const node = network.nodes[0] as TestNode
  const deploy = async (members: string) =>
    node.classes.deploy('note', {
      code: await bundled(t, { 'note.js': `export default class { ${members} }` })
    })
  const renamed = `title = ''; onUpgrade(previous) { ${RENAME} } set(title) { this.title = title } show() { return this.title }`
  const note = node.object<{ set(text: string): void; show(): string }>('note', 'a')
  await deploy(`name = ''; set(name) { this.name = name }`)
  await note.set('old')
  await deploy(renamed)
  assert.equal(await note.show(), 'old')
  await note.set('new')
  await deploy(`${renamed} ping() {}`)
  assert.equal(await note.show(), 'new')
  await deploy(renamed.replace(RENAME, `${RENAME}; delete this.name`))
  assert.equal(await note.show(), 'new')
})

test('a class may rename and delete a field that its former code has declared', async (t) => {
  await using network = await createTestNetwork()
  const node = network.nodes[0] as TestNode
  const deploy = async (members: string) => {
    const source = `export default class { title = ''; show() { return this.title } ${members} }`
    await node.classes.deploy('note', { code: await bundled(t, { 'note.js': source }) })
  }
  const note = node.object<{ touch(): void; show(): string }>('note', 'a')
  await deploy(`name = 'old'; n = 0; touch() { this.n++ } onUpgrade({ name }) { comet.log(name) }`)
  await note.touch()
  await deploy(`n = 0; onUpgrade(previous) { ${RENAME}; delete this.name }`)
  assert.equal(await note.show(), 'old')
})

test('a field that another method assigns to is no leftover, even if it is not declared', async (t) => {
  await using network = await createTestNetwork()
  const node = network.nodes[0] as TestNode
  // If only onUpgrade assigns to the field, the deploy fails, and the first version stays.
  for (const [target, expected] of Object.entries({ name: ['new', 2], title: ['', 1] })) {
    const deploy = async (field: string, version: number) => {
      const source = `export default class {
        title = ''
        onUpgrade() { this.name ??= ''; this.title = this.name }
        set(text) { this.${field} = text }
        show() { return [this.title, ${version}] }
      }`
      await node.classes.deploy(target, { code: await bundled(t, { 'note.js': source }) })
    }
    const note = node.object<{ set(text: string): void; show(): unknown }>(target, 'a')
    await deploy('name', 1)
    await note.set('new')
    await deploy(target, 2)
    assert.deepEqual(await note.show(), expected)
  }
})
