// Tests the one-time value in a simulated network: it is read exactly as often as allowed, whatever
// fails.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { compete, FAULTS, MOMENTS } from '../test/faults.ts'

const code = await readFile(new URL('./one-time.aso.js', import.meta.url), 'utf8')
const SECRET = 'burn after reading'

for (const [name, fault] of Object.entries(FAULTS))
  test(`as many of five clients as allowed get the value while ${name}`, async () => {
    await using network = await createTestNetwork()
    const node = network.nodes[0]!
    for (const [at, afterMs] of MOMENTS.entries()) {
      const [key, limit] = [`once ${afterMs}`, 1 + (at % 2)]
      await node.ordered.put(key, { code, value: { value: SECRET, limit } })
      const answers = await compete(network, { key, fault, afterMs }, (through, _, sent) =>
        through.ordered.get(key, sent)
      )
      assert.equal(answers.filter(({ value }) => value === SECRET).length, limit)
      for (const { ordered } of network.nodes) assert.equal((await ordered.get(key)).value, null)
    }
  })

test('a retry gets the value again after all nodes have crashed, and nobody else does', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, there] = network.nodes
  await here!.ordered.put('once', { code, value: { value: SECRET } })
  assert.equal((await here!.ordered.get('once', { idempotencyKey: 'mine' })).value, SECRET)
  for (const node of network.nodes) node.crash()
  for (const node of network.nodes) node.restart()
  assert.equal((await there!.ordered.get('once', { idempotencyKey: 'other' })).value, null)
  assert.equal((await there!.ordered.get('once', { idempotencyKey: 'mine' })).value, SECRET)
})

test('a watcher is not shown the value, and uses up no read', async () => {
  await using network = await createTestNetwork()
  const { ordered } = network.nodes[0]!
  const watches = network.nodes.map((node) => node.ordered.watch('once'))
  await Promise.all(watches.map((watch) => watch.next()))
  await ordered.put('once', { code, value: { value: SECRET } })
  for (const watch of [...watches, ordered.watch('once')])
    assert.equal((await watch.next()).value?.error?.code, 'METHOD_WRITES')
  assert.equal((await ordered.get('once')).value, SECRET)
})
