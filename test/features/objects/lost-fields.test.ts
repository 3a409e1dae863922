// A handler fails if what it does would silently lose data, or be ignored.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

const network = await createTestNetwork({ nodes: 3, story: false })
after(() => network.close())
const node = network.nodes[0]!

const invalid = (message: RegExp) => ({ code: 'VALUE_INVALID', message })
const object = (members: string) => ({ code: `export default { ${members} }` })
const stateOf = async (key: string) => (await node.get(key)).value

test('an object that onPut or onUpdate returns has to have all properties of this', async () => {
  const lacksNotes = invalid(/without the property notes.*comet\.answer.*delete from `this`/)
  await assert.rejects(
    node.put('a', object('notes: [], onPut() { return { ok: true } }')),
    lacksNotes
  )
  const onUpdate = `async onUpdate({ drops, result }) { if (drops) delete this.notes; return result }`
  await node.put('a', object(`notes: ['a'], ${onUpdate}`))
  const send = (value: object) => node.put('a', { value, update: true })
  await assert.rejects(send({ result: { ok: true } }), lacksNotes)
  for (const result of [true, 1, 'ok', []])
    await assert.rejects(send({ result }), invalid(/onUpdate returned a value.*return nothing/))
  await send({ result: { notes: ['b'], more: 1 } })
  await send({ drops: true, result: { more: 2 } })
  assert.deepEqual(await stateOf('a'), { more: 2 })
})

test('onPut may drop what its creator has sent, but not what it has set itself', async () => {
  const creation = (body: string) => ({
    ...object(`n: 0, onPut() { ${body} }`),
    value: { role: 'admin' }
  })
  await assert.rejects(
    node.put('f', creation('this.at = 1; return { n: 1 }')),
    invalid(/property at/)
  )
  await node.put('f', creation('return { n: 1 }'))
  assert.deepEqual(await stateOf('f'), { n: 1 })
})

test('an object that onUpgrade returns has to have the declared properties that had data', async () => {
  await node.put('b', object(`name: 'Ann', credits: 500`))
  const upgrade = (result: string) =>
    node.deploy(
      'b',
      object(`shown: '', credits: 10, added: 1, onUpgrade(old) { return ${result} }`)
    )
  await assert.rejects(upgrade('{ shown: old.name }'), invalid(/without the property credits/))
  await upgrade('{ shown: old.name, credits: old.credits }')
  assert.deepEqual(await stateOf('b'), { shown: 'Ann', credits: 500 })
})

test('a creation or an upgrade cannot leave undefined in a property with an initial value', async () => {
  const owned = object('owner: null, hint: undefined, onPut({ user }) { this.owner = user }')
  await assert.rejects(node.put('c', owned), invalid(/onPut left undefined in owner/))
  await node.as('ann').put('c', owned)

  await node.put('d', object(`name: 'Ann'`))
  const renamed = `shown: '', onUpgrade(old) { this.shown = old.name; delete this.name }`
  await node.deploy('d', object(renamed))
  await assert.rejects(
    node.deploy('d', object(`${renamed}, more: 1`)),
    invalid(/undefined in shown/)
  )
  assert.deepEqual(await stateOf('d'), { shown: 'Ann' })
})

test('onPut cannot delete its object', async () => {
  const creation = node.put('e', object('onPut() { comet.deleteSelf() }'))
  await assert.rejects(creation, invalid(/deleteSelf.*return null/))
  assert.equal((await node.get('e')).found, false)
})

test('selectReplicas may change only local', async () => {
  for (const [body, isAllowed] of [
    ['this.n++', false],
    ["comet.setTimer('t', { after: '1h' })", false],
    ['comet.deleteSelf()', false],
    ['local.n = 1', true]
  ] as const) {
    await node.put(body, object(`n: 0, selectReplicas() { ${body} }`))
    await network.advance('5s')
    const logs = JSON.stringify(await Promise.all(network.nodes.map((one) => one.logs(body))))
    assert.equal(/SELECTION_INVALID.*only local/.test(logs), !isAllowed, logs)
  }
})
