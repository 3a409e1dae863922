// A node without peers says why, in the errors of its requests and in its status.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type CreateNodeOptions, createNode } from 'halley'
import { until } from '../../support/wait.ts'

async function start(t: TestContext, options: CreateNodeOptions = {}) {
  const node = await createNode({ workers: 0, ...options })
  t.after(() => node.stop())
  return node
}

test('a node names the bootstrap address that fails, until a node answers there', async (t) => {
  const gone = await start(t)
  const address = gone.addresses()[0]!.replace(/\/p2p\/.*/, '')
  await gone.stop()
  const node = await start(t, { bootstrap: [address] })
  const why = new RegExp(`alone, because .* bootstrap address ${address} \\(.*ECONNREFUSED`)
  await until(() => why.test(node.status().warnings.join()))
  await assert.rejects(node.set('colour', 'blue'), { code: 'READ_QUORUM_UNMET', message: why })
  await start(t, { listen: [address] })
  await until(() => !/alone/.test(node.status().warnings.join()))
})

test('a node that its cluster refuses gives the reason', async (t) => {
  const first = await start(t, { secrets: ['a'.repeat(32)] })
  const node = await start(t, { bootstrap: first.addresses() })
  await until(() => /alone, because .*secret/.test(node.status().warnings.join()))
  await assert.rejects(node.set('colour', 'blue'), /secret/)
})

test('a first node is alone only if its quorums need others', async (t) => {
  await assert.rejects((await start(t)).get('colour'), /no bootstrap address/)
  assert.deepEqual((await start(t, { n: 1, r: 1, w: 1 })).status().warnings, [])
})
