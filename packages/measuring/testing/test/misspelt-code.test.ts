// New code with a misspelt handler or option is refused, and stored code keeps running.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classCode } from '../../../../test/support/class-code.ts'
import { createTestNetwork } from '../src/index.ts'

const objectWith = (members: string) => ({ code: `export default { pin: 7, ${members} }` })

test('a put and a deploy refuse a misspelt handler or option, and store nothing', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  for (const store of [node, node.ordered]) {
    await store.put('taken', objectWith('online() {}, onCheckout() {}, onGet: () => 1'))
    for (const [members, message] of [
      ['onget() {}', /^onget is not a handler: write onGet/],
      ['...{ OnDelete: () => false }', /write onDelete/],
      ['selectReplica() {}', /write selectReplicas/],
      ["onGet() { comet.setTimer('a', { after: 1000, evry: 1000 }) }", /"evry".*"every"/],
      ["replication: { lifeTime: '1h' }", /"lifeTime".*"lifetime"/]
    ] as const) {
      await assert.rejects(store.put('free', objectWith(members)), { message })
      for (const key of ['free', 'taken'])
        await assert.rejects(store.deploy(key, objectWith(members)), { message })
    }
    assert.deepEqual([(await store.get('free')).found, (await store.get('taken')).value], [false, 1])
  }
})

test('stored code with such mistakes runs, and can be put and deployed again', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const old = objectWith(`replication: { copies: 2 }, onDeleted() {}, onTimer() {},
    onGet() { comet.setTimer('a', { after: '1h', repeat: true }); return ++this.pin }`)
  const value = { pin: 7, replication: { copies: 2 } }
  await node.import('old', [{ ...old, value, handlers: ['onDeleted', 'onTimer', 'onGet'] }])
  await node.put('old', old)
  await node.deploy('old', old)
  assert.equal((await node.get('old')).value, 8)
  await node.deploy('old', objectWith('replication: {}, onGet() { return this.pin }'))
  assert.equal((await node.get('old')).value, 8)
})

test('a class with a misspelt handler or option is refused', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const deploy = async (members: string) =>
    network.nodes[0]!.classes.deploy('shop', { code: await classCode(`export default class { ${members} }`) })
  for (const [members, message] of [
    ['private ondelete() { return false }', /ondelete is not a handler: write onDelete/],
    ["replication = { lifeTime: '1h' }", /"lifeTime".*"lifetime"/],
    ["wait() { comet.setTimer('a', { after: 1000, evry: 1000 }) }", /"evry".*"every"/]
  ] as const)
    await assert.rejects(deploy(members), { code: 'CODE_INVALID', message })
  const { methods } = await deploy('online() {} onCheckout() {}')
  assert.deepEqual(
    methods.map(({ name }) => name),
    ['online', 'onCheckout']
  )
})
