// Records that only a faulty peer would send. A node stores states without decoding them, so it can
// hold one that is not CBOR.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeMessage, type ObjectRecord } from '@halley/model'
import { type Cluster, clusters } from '../../../../../test/support/memory-cluster.ts'
import { record } from '../../../../dht/model/test/words.ts'

const clusterOf = clusters()

function malformed({ context, siblings }: ObjectRecord): ObjectRecord {
  return { context, siblings: siblings.map((one) => ({ ...one, state: Uint8Array.of(0xff) })) }
}

/** Writes the record to all nodes, as a peer does. */
async function plant(cluster: Cluster, planted: ObjectRecord): Promise<void> {
  const frame = encodeMessage({ type: 'write', id: 1, key: 'k', record: planted })
  for (const at of [0, 1, 2])
    cluster.member(at).driver.events.onFrame(`node-${(at + 1) % 3}`, frame)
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
  await plant(cluster, malformed(record('{a1} a1=x')))
  const { client } = cluster.member(0)
  await assert.rejects(client.deploy('k', { code: 'export default { onGet() {} }' }), {
    code: 'CODE_INVALID'
  })
  await client.delete('k')
  assert.equal((await client.get('k')).found, false)
})

test('a malformed state does not make the source of its object public', async (t) => {
  const cluster = clusterOf(t, {})
  await plant(cluster, malformed(record('{a1} a1=x!get')))
  await assert.rejects(cluster.member(0).client.source('k'), { code: 'REFUSED' })
})

test('a version that expires after the year 2106 is stored', async (t) => {
  const cluster = clusterOf(t, {})
  await plant(cluster, record(`{a1} a1=x@${Number.MAX_SAFE_INTEGER}`))
  assert.equal((await cluster.member(0).client.get('k')).value, 'x')
})
