// In a cluster with a secret, an object can get new code through any node, also when the node that
// put its code is gone.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually } from '../../support/wait.ts'

const SECRETS = ['b'.repeat(64)]

const edition = (number: number) => ({
  code: `export default { seats: 0, onUpdate() { this.seats++ }, onGet() { return [${number}, this.seats] } }`
})

test('with a secret, any node replaces the code of an object whose owner is lost', async () => {
  await using nodes = new Nodes({ secrets: SECRETS })
  await nodes.start('abc')
  await nodes.found()
  const spacesAt = (name: string) => [nodes.at(name), nodes.at(name).ordered]
  for (const space of spacesAt('a')) {
    await space.deploy('concert', edition(1))
    await space.put('concert', { value: 0, update: true })
  }
  await nodes.stop('a')
  // One of the two is not the coordinator.
  for (const [at, name] of ['b', 'c'].entries())
    for (const space of spacesAt(name)) {
      await eventually(() => space.deploy('concert', edition(2 + at)))
      assert.deepEqual((await space.get('concert')).value, [2 + at, 1])
    }
  // A put needs only the right `write`, so it must not change the code.
  for (const space of spacesAt('b'))
    await assert.rejects(space.put('concert', edition(9)), { code: 'REFUSED' })
})

test('while the secret is optional, another node may not deploy', async () => {
  await using nodes = new Nodes({ secrets: SECRETS, secretOptional: true })
  await nodes.start('ab')
  await nodes.at('a').deploy('concert', edition(1))
  await assert.rejects(nodes.at('b').deploy('concert', edition(2)), { code: 'REFUSED' })
})

test('with a secret, any node repairs an object that has used up its budget', async () => {
  await using nodes = new Nodes({ secrets: SECRETS, tuning: { objectBytes: 1_000 } })
  await nodes.start('ab')
  await nodes.at('a').put('loud', { code: 'export default { onGet: () => "x".repeat(20_000) }' })
  await eventually(() => assert.rejects(nodes.at('b').get('loud'), { code: 'BUDGET_EXCEEDED' }))
  const { coordinator } = await nodes.at('a').inspect('loud')
  await eventually(() =>
    assert.rejects(nodes.at(nodes.nameOf(coordinator)).get('loud'), { code: 'BUDGET_EXCEEDED' })
  )
  assert.equal((await nodes.at('b').deploy('loud', edition(2))).versions.length, 1)
})
