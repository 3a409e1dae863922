// A single object's Refusal reaches the library and the HTTP client with its own code. The object's
// source uses `Refusal` without importing it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { createClient } from '../src/index.ts'

// Halley has these codes too, and must not take them for its own.
const refusing = (handler: string, code: string) =>
  `${handler}() { throw new Refusal('${code}', 'not you') }`

test('each handler that has a client can refuse with its own code', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const client = createClient({ nodes: gateway.url })
  t.after(async () => {
    client.close()
    await gateway.stop()
    await node.stop()
  })
  const handlers = [
    refusing('onGet', 'NOT_FOUND'),
    refusing('onUpdate', 'BUSY'),
    refusing('onDelete', 'MINE')
  ]
  await node.put('k', { code: `export default { ${handlers} }` })
  await node.put('bug', {
    code: `export default { onGet() { throw Object.assign(new Error(), { code: 'X' }) } }`
  })
  for (const store of [node, client]) {
    const message = 'not you'
    await assert.rejects(store.get('k'), { code: 'NOT_FOUND', message })
    await assert.rejects(store.put('k', { value: 1, update: true }), { code: 'BUSY', message })
    await assert.rejects(store.delete('k'), { code: 'MINE', message })
    const [created, upgraded] = [refusing('onPut', 'NEW'), refusing('onUpgrade', 'OLD')]
    await assert.rejects(store.put('new', { code: `export default { ${created} }` }), {
      code: 'NEW',
      message
    })
    await assert.rejects(node.deploy('k', { code: `export default { ${upgraded} }` }), {
      code: 'OLD',
      message
    })
    const watch = store.watch('k')[Symbol.asyncIterator]()
    const error = await watch.next().then(
      ({ value }) => value?.error,
      (thrown) => thrown
    )
    await watch.return?.()
    assert.equal(error.code, 'NOT_FOUND')
    await assert.rejects(store.get('bug'), { code: 'HANDLER_THREW' })
  }
  assert.equal((await fetch(`${gateway.url}/v1/objects/k`)).status, 422)
})
