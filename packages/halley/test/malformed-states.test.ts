// A node stores the states that peers send without decoding them, so a faulty peer can leave one that is not CBOR.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeMessage } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { type Cluster, clusters } from './memory-cluster.ts'

const clusterOf = clusters()

/** Gives all nodes a version whose state is malformed. @param written in the notation of words.ts */
async function plant(cluster: Cluster, written: string): Promise<void> {
  const { context, siblings } = record(written)
  const broken = { context, siblings: siblings.map((one) => ({ ...one, state: Uint8Array.of(0xff) })) }
  const frame = encodeMessage({ type: 'write', id: 1, key: 'k', record: broken })
  for (const at of [0, 1, 2]) cluster.member(at).driver.events.onFrame(`node-${(at + 1) % 3}`, frame)
  while (
    !(
      await cluster
        .member(0)
        .client.inspect('k')
        .catch(() => undefined)
    )?.versions.length
  );
}

test('a deploy over a malformed state is refused, and a delete removes it', async (t) => {
  const cluster = clusterOf(t, {})
  await plant(cluster, '{a1} a1=x')
  const { client } = cluster.member(0)
  await assert.rejects(client.deploy('k', { code: 'export default { onGet() {} }' }), {
    code: 'CODE_INVALID'
  })
  await client.delete('k')
  assert.equal((await client.get('k')).found, false)
})

test('a malformed state does not make the source of its object public', async (t) => {
  const cluster = clusterOf(t, {})
  await plant(cluster, '{a1} a1=x!get')
  await assert.rejects(cluster.member(0).client.source('k'), { code: 'REFUSED' })
})
