// New code with a misspelt handler or option is refused, and stored code keeps running.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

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
    assert.deepEqual(
      [(await store.get('free')).found, (await store.get('taken')).value],
      [false, 1]
    )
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
    network.nodes[0]!.classes.deploy('shop', {
      code: await classCode(`export default class { ${members} }`)
    })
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

test('an unknown option in a variable fails a call of a class, and changes nothing', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const code = await classCode(`import { Room } from 'halley-dht/object'
    export default class extends Room {
      calls = 0
      wait(options) { comet.setTimer('a', { after: '1h', ...options, ['unset']: undefined }) }
      tell(options) { this.room.broadcast('a', ++this.calls, options); return this.calls }
      async find(options) { await comet.lookup('a', options) }
      onTimer() {}
    }`)
  const { classes } = network.nodes[0]!
  await classes.deploy('hall', { code })
  for (const [method, options, message] of [
    ['wait', { evry: '1m' }, /setTimer\(\) has no option "evry"; the nearest one is "every"/],
    ['tell', { too: 'ann' }, /broadcast\(\) has no option "too"; the nearest one is "to"/],
    ['find', { unreachible: true }, /lookup\(\) has no option "unreachible".*"unreachable"/]
  ] as const)
    await assert.rejects(classes.call('hall', 'a', method, [options]), { message })
  await assert.rejects(
    classes.call('hall', 'a', 'tell', [{}], { usr: 'ann' } as never),
    /is "user"$/
  )
  await classes.call('hall', 'a', 'wait', [{ every: '1h', on: 'primary' }])
  assert.equal((await classes.call('hall', 'a', 'tell', [{ to: [], except: [] }])).value, 1)
})
