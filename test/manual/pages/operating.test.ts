// Follows the steps of docs/operate/operating.md that rotate an operator's key.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type CreateNodeOptions,
  createNode,
  createOperatorKey,
  type HalleyNode,
  signCode
} from 'halley-dht'
import { temporaryFolder } from '../../support/folder.ts'

const code = `export default {
  size: 0,
  async onGet() { return [this.size, await comet.get('colour')] }
}`

test('an object that is deployed with a new signature keeps its state, and outlives the old key', async (t) => {
  const [old, next] = [createOperatorKey(), createOperatorKey()]
  const data = temporaryFolder(t)
  const tuning = {
    replicaTimeoutMs: 30_000,
    coordinatorTimeoutMs: 60_000,
    requestTimeoutMs: 120_000
  }
  const withNode = async (keys: CreateNodeOptions, use: (node: HalleyNode) => Promise<unknown>) => {
    const node = await createNode({ data, n: 1, r: 1, w: 1, tuning, ...keys })
    await use(node).finally(() => node.stop())
  }

  await withNode({ operatorKeys: [old.publicKey] }, async (node) => {
    await node.set('colour', 'blue')
    for (const key of ['renewed', 'forgotten']) {
      await node.put(key, { code, value: { size: 7 }, signature: signCode(code, old.privateKey) })
      assert.deepEqual((await node.get(key)).value, [7, 'blue'])
    }
  })
  await withNode({ operatorKeys: [next.publicKey, old.publicKey] }, (node) =>
    node.deploy('renewed', { code, signature: signCode(code, next.privateKey) })
  )
  await withNode({ operatorKeys: [next.publicKey], revokedKeys: [old.publicKey] }, async (node) => {
    assert.deepEqual((await node.get('renewed')).value, [7, 'blue'])
    await assert.rejects(node.get('forgotten'), /signed|signature/)
  })
})
