// A node whose own thread was blocked must not blame the peer whose answer it reads late.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Nodes } from '../../support/ordered-nodes.ts'

test('a node that stalls while it waits for an answer does not suspect its peer', async () => {
  await using nodes = new Nodes({ n: 2, r: 2, w: 2, tuning: { replicaTimeoutMs: 700 } })
  await nodes.start('ab')
  const node = nodes.at('a')
  await node.put('key', { value: 1 })
  const before = node.status().counters.suspicions
  const got = node.get('key')
  await new Promise((resolve) => process.nextTick(resolve))
  // Longer than the timeout, but too short to count as a pause of the process.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 850)
  assert.equal((await got).found, true)
  assert.equal(node.status().counters.suspicions, before)
})
