// What HTTP clients see of ordered objects, at two gateways of real nodes.
// packages/interfaces/client/test/key-spaces.test.ts covers WebSockets.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode } from 'halley'
import { startGateway } from '../src/index.ts'

const TICKETS = 'export default { next: 1, onGet() { return this.next++ } }'

test('ordered objects over HTTP', async (t) => {
  const first = await createNode({})
  const urls: string[] = []
  for (const node of [first, await createNode({ bootstrap: first.addresses() })]) {
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
    t.after(() => gateway.stop().then(() => node.stop()))
    urls.push(gateway.url)
  }
  const ask = async (at: number, method: string, path: string, headers = {}, body?: object) => {
    const sent = body && {
      body: JSON.stringify(body),
      headers: { ...headers, 'content-type': 'application/json' }
    }
    const response = await fetch(`${urls[at]}/v1/${path}`, { method, headers, ...sent })
    const { status } = response
    const [etag, revision] = [
      response.headers.get('etag'),
      Number(response.headers.get('halley-revision'))
    ]
    return { status, etag, revision, body: JSON.parse((await response.text()) || '{}') }
  }

  await t.test('each answer has the revision, and ETags work as conditions', async () => {
    const { etag, revision, body } = await ask(0, 'PUT', 'ordered/seat', {}, { value: 1 })
    assert.ok(revision > 0 && body.revision === revision)
    // Repeated gets take the fast path.
    for (const path of ['seat', 'seat', 'seat', 'seat', 'seat/inspect']) {
      const answer = await ask(1, 'GET', `ordered/${path}`)
      assert.deepEqual([answer.revision, answer.body.revision], [revision, revision], path)
    }
    assert.equal((await ask(1, 'GET', 'objects/seat')).status, 404)
    assert.equal((await ask(1, 'HEAD', 'ordered/seat')).revision, revision)
    assert.equal((await ask(1, 'GET', 'ordered/seat', { 'if-none-match': etag })).status, 304)
    for (const path of ['ordered?prefix=se', 'keys?ordered=true'])
      assert.equal((await ask(1, 'GET', path)).body.keys[0].revision, revision)
    assert.equal(
      (await ask(1, 'PUT', 'ordered/seat', { 'if-match': etag }, { value: 2 })).status,
      200
    )
    assert.equal((await ask(0, 'DELETE', 'ordered/seat', { 'if-match': etag })).status, 412)
    await ask(0, 'DELETE', 'ordered/seat')
    const absent = await ask(0, 'GET', 'ordered/seat')
    assert.ok(absent.revision > revision && absent.body.error.revision === absent.revision)
  })

  await t.test(
    'an id takes effect once through any node, and a HEAD uses up neither it nor the object',
    async () => {
      await ask(0, 'PUT', 'ordered/tickets', {}, { code: TICKETS })
      const id = { 'idempotency-key': 'first' }
      assert.equal((await ask(0, 'HEAD', 'ordered/tickets', id)).status, 200)
      for (const at of [0, 1])
        assert.equal((await ask(at, 'GET', 'ordered/tickets', id)).body.value, 1)
      assert.equal((await ask(1, 'GET', 'ordered/tickets')).body.value, 2)
    }
  )

  await t.test('a flag that is not a boolean is refused', async () => {
    assert.equal(
      (await ask(0, 'POST', 'import', {}, { key: 'k', ordered: 'true', value: 1 })).status,
      400
    )
    assert.equal((await ask(0, 'POST', 'recover', {}, { dryRun: 'true' })).status, 400)
  })
})
