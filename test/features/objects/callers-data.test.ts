// What a caller's data cannot do in a network: choose the settings of a single object, or reach a
// private field that is merged or watched.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { classCode } from '../../support/class-code.ts'

test("a caller's data chooses a setting only if the code assigns it by name", async (t) => {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const node = network.nodes[0]!
  const copies = 'export default { onUpdate(incoming) { Object.assign(this, incoming) } }'
  const assigns = 'export default { onUpdate({ source }) { this.source = source } }'
  for (const store of [node, node.ordered]) {
    await store.put('copies', { code: copies })
    for (const value of [{ source: 'public' }, { replication: { lifetime: '1m' } }])
      await assert.rejects(store.put('copies', { value, update: true }), {
        message: /is a setting of the object/
      })
    await store.put('copies', { value: { source: 'web' }, update: true })
    await store.put('assigns', { code: assigns })
    await store.put('assigns', { value: { source: 'public' }, update: true })
    assert.deepEqual((await store.get('assigns')).value, { source: 'public' })
  }
})

test('private fields stay hidden beside crdt fields and a cache', async (t) => {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const node = network.nodes[0]!
  const classes = {
    merged:
      '#count = crdt.counter(); #last = crdt.latest(0); add() { this.#last = ++this.#count; return [this.#last, this] }',
    cached: "#count = 0; add() { return [comet.cached('add', () => () => ++this.#count)(), this] }"
  }
  for (const [name, members] of Object.entries(classes)) {
    const code = await classCode(`import { comet, crdt } from 'halley-dht/object'
      export default class { shown = 1; ${members} }`)
    await node.classes.deploy(name, { code })
    const instance = node.object<{ add(): unknown }>(name, 'a')
    for (const count of [1, 2, 3]) assert.deepEqual(await instance.add(), [count, { shown: 1 }])
  }
})
