// A node that is left alone reads its own copy: through the library, the HTTP client and the
// command line.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import test from 'node:test'
import { createClient, createUser } from '@halley/client'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { captured } from './captured.ts'

const OWN = { ownCopy: true }

test('a node that is left alone reads its own copy', async (t) => {
  const [node, user] = [await createNode({}), await createUser()]
  t.after(() => node.stop())
  const other = await createNode({ bootstrap: node.addresses() })
  t.after(() => other.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const client = createClient({ nodes: [gateway.url], user })
  t.after(() => client.close())
  const handlers = {
    guarded: `onGet({ user }) { if (user !== '${user.id}') throw new Error('not yours'); return 'secret' }`,
    counting: 'gets: 0, onGet() { return ++this.gets }',
    once: `onGet() { comet.deleteSelf(); return 'secret' }`,
    noting: 'onGet() { local.seen = true; return 1 }'
  }
  await other.put('plain', { value: 'blue' })
  for (const [key, code] of Object.entries(handlers))
    await other.put(key, { code: `export default { ${code} }` })
  assert.equal((await client.get('plain')).mayBeStale, undefined)

  await t.test(
    'a get that would change the object gives nothing, and changes nothing',
    async () => {
      for (const key of ['counting', 'once', 'noting'])
        await assert.rejects(node.get(key, OWN), {
          code: 'OWN_COPY_UNAVAILABLE',
          details: { reason: 'changes' }
        })
      assert.equal((await node.get('counting')).value, 1)
      assert.equal((await node.get('once')).value, 'secret')
      await assert.rejects(node.get('once', OWN), { details: { reason: 'absent' } })
    }
  )

  await other.stop()
  await assert.rejects(node.get('plain'), { code: 'READ_QUORUM_UNMET' })

  await t.test('the answer says that it may be stale', async () => {
    const stale = { found: true, value: 'blue', mayBeStale: true, coordinator: node.id }
    assert.partialDeepStrictEqual(await node.get('plain', OWN), stale)
    assert.partialDeepStrictEqual(await client.get('plain', OWN), stale)
    const { out } = await captured('get', 'plain', '--own-copy', '--node', gateway.url)
    assert.match(out, /^"blue"\n.*own copy, which may be stale/s)
  })

  await t.test('onGet guards the object', async () => {
    assert.equal((await client.get('guarded', OWN)).value, 'secret')
    await assert.rejects(node.get('guarded', OWN), /not yours/)
  })

  await t.test('a missing copy is not a missing object', async () => {
    await assert.rejects(client.get('unknown', OWN), { code: 'OWN_COPY_UNAVAILABLE' })
  })

  await t.test('ordered objects, payloads and waits are refused', async () => {
    const invalid = { code: 'REQUEST_INVALID', message: /ownCopy/ }
    await assert.rejects(client.ordered.get('plain', OWN), invalid)
    await assert.rejects(client.get('guarded', { ...OWN, payload: 'guess' }), invalid)
    await assert.rejects(node.get('plain', { ...OWN, wait: '1s' }), invalid)
  })
})
