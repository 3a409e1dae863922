// HEAD requests and If-Match at a real node: they use nothing up, and give away nothing that a get
// would have to pay for.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { sha256 } from '@halley/model'
import { createNode, type HalleyNode } from 'halley'
import { peek } from '../src/routes/peek.ts'
import { startGateway } from '../src/start.ts'
import { ask } from './served.ts'

const node = await createNode({ n: 1, r: 1, w: 1, workers: 0 })
const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
after(() => gateway.stop().then(() => node.stop()))

/** Shows its secret once, and counts wrong guesses. */
const ONCE = `export default {
  secret: 'swordfish',
  guesses: 0,
  onGet({ payload }) {
    if (payload === 'count') return this.guesses
    if (payload === 'throw') throw new Error(this.secret)
    if (payload !== 'sesame') return void this.guesses++
    comet.deleteSelf()
    return this.secret
  }
}`

async function headersOf(method: string, path: string, sent: Record<string, string> = {}) {
  const { status, headers } = await ask(gateway.url, method, `/v1/objects/${path}`, {
    headers: sent
  })
  return {
    status,
    etag: headers.etag,
    context: headers['halley-context'],
    length: headers['content-length']
  }
}

test('HEAD runs no onGet, and answers the same whatever the payload is', async () => {
  const { context } = await node.put('once', { code: ONCE })
  const expected = { status: 200, etag: `"${context}"`, context, length: undefined }
  for (const query of [
    '',
    '?wait=60s',
    ...['sesame', 'wrong', 'throw'].map((word) => `?payload="${word}"`)
  ])
    for (const headers of [{}, { 'If-None-Match': '*' }, { 'Halley-Pin': sha256(ONCE) }])
      assert.deepEqual(await headersOf('HEAD', `once${query}`, headers), expected)
  assert.equal((await headersOf('HEAD', 'once', { 'Halley-Pin': sha256('other') })).status, 412)

  assert.equal((await node.get('once', { payload: 'count' })).value, 0)
  const conditional = { headers: { 'If-None-Match': '*' } }
  const { json } = await ask(gateway.url, 'GET', '/v1/objects/once?payload="sesame"', conditional)
  assert.equal(json.value, 'swordfish', 'a get that uses something up never ends in 304')
  assert.equal((await headersOf('HEAD', 'once')).status, 404)
})

test('without an onGet, HEAD has the status and the headers of GET', async () => {
  await node.put('plain', { value: 'blue' })
  await node.put('active', { code: 'export default { text: "hello", onUpdate() {} }' })
  const { context } = await node.get('siblings')
  for (const value of [1, 2]) await node.put('siblings', { value, context })
  assert.equal((await headersOf('HEAD', 'siblings')).status, 300)
  for (const key of ['plain', 'active', 'siblings', 'missing'])
    assert.deepEqual(await headersOf('HEAD', key), await headersOf('GET', key), key)
  for (const key of ['plain', 'active'])
    assert.equal((await headersOf('HEAD', key, { 'If-None-Match': '*' })).status, 304, key)
})

test('an object that gets an onGet in the middle of a HEAD request is not used up', async () => {
  await node.put('swapped', { code: 'export default {}' })
  const swapping: Pick<HalleyNode, 'get' | 'inspect'> = {
    get: (key, options) => node.get(key, options),
    async inspect(key) {
      const before = await node.inspect(key)
      await node.deploy(key, { code: ONCE })
      return before
    }
  }
  assert.ok('isWithheld' in (await peek(swapping, 'swapped', { payload: 'sesame' })))
  assert.equal((await node.get('swapped', { payload: 'sesame' })).value, 'swordfish')
})

test('a get with If-Match is answered only in the state that it names', async () => {
  for (const [path, store] of [
    ['objects', node],
    ['ordered', node.ordered]
  ] as const) {
    const send = (method: string, key: string, tag: unknown) =>
      ask(gateway.url, method, `/v1/${path}/${key}`, { headers: { 'If-Match': String(tag) } })
    await store.set('colour', 'red')
    const old = (await send('GET', 'colour', '*')).headers.etag
    await store.set('colour', 'blue')
    const { etag } = (await send('GET', 'colour', '*')).headers
    for (const method of ['GET', 'HEAD']) {
      const tags = [etag, `${old}, ${etag}`, old, `W/${etag}`, '"other"']
      const statuses = await Promise.all(
        tags.map(async (tag) => (await send(method, 'colour', tag)).status)
      )
      assert.deepEqual(statuses, [200, 200, 412, 412, 412])
      assert.equal((await send(method, 'absent', etag)).status, 404)
    }
    assert.equal((await send('GET', 'colour', etag)).json.value, 'blue')

    // A refused get draws no ticket.
    const { context } = await store.put('tickets', {
      code: 'export default { n: 0, onGet() { return ++this.n } }'
    })
    assert.equal((await send('GET', 'tickets', '"other"')).json.error.code, 'PRECONDITION_FAILED')
    const first = await send('GET', 'tickets', context)
    assert.equal(first.json.value, 1)
    assert.equal((await send('GET', 'tickets', context)).status, 412)
    assert.equal((await send('GET', 'tickets', first.headers.etag)).json.value, 2)
  }
})
