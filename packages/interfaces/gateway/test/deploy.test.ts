// New code for an object, and values that replace all others, over HTTP.
import assert from 'node:assert/strict'
import test from 'node:test'
import { WRITTEN } from './fake-node.ts'
import { CODE_BODY, JSON_BODY, served } from './served.ts'

test('a deploy takes its code as JavaScript or in JSON', async (t) => {
  const { node, ask } = await served(t)
  const code = 'export default {}'
  node.putting = async () => ({ ...WRITTEN, value: 5n, code: 'ab', concurrent: ['a:1', 'b:1'] })
  const got = await ask('POST', '/v1/objects/k/code', { headers: CODE_BODY, body: code })
  assert.equal(got.status, 200)
  assert.equal(got.headers['halley-context'], WRITTEN.context)
  const { context: _, ...written } = WRITTEN
  const answer = { value: { $bigint: '5' }, code: 'ab', concurrent: ['a:1', 'b:1'] }
  assert.deepEqual(got.json, { ...written, ...answer })
  assert.deepEqual(node.last, { op: 'deploy', key: 'k', options: { code, address: '127.0.0.1' } })

  const headers = { ...JSON_BODY, 'Halley-Update': 'true', 'Halley-Pin': 'ab' }
  const body = JSON.stringify({ code, signature: 's' })
  await ask('POST', '/v1/objects/k/code?dryRun=true', { headers, body })
  const options = {
    code,
    signature: 's',
    dryRun: true,
    address: '127.0.0.1',
    update: true,
    pin: 'ab'
  }
  assert.deepEqual(node.last, { op: 'deploy', key: 'k', options })
})

test('a deploy without code, or with a typing error, is refused', async (t) => {
  const { node, ask } = await served(t)
  for (const [path, sent] of [
    ['code', {}],
    ['code', { headers: JSON_BODY, body: '{"value": 1}' }],
    ['code', { headers: JSON_BODY, body: '{"code": 1}' }],
    ['code?dryrun=true', { headers: CODE_BODY, body: 'export default {}' }],
    ['code?dryRun=1', { headers: CODE_BODY, body: 'export default {}' }]
  ] as const) {
    const { status, json } = await ask('POST', `/v1/objects/k/${path}`, sent)
    assert.deepEqual([status, json.error.code], [400, 'REQUEST_INVALID'], path)
  }
  assert.deepEqual(node.asked, [])
})

test('a PUT with "set" replaces all values, and has neither code nor a context', async (t) => {
  const { node, ask } = await served(t)
  const put = (path: string, body: object, headers = {}) =>
    ask('PUT', `/v1/objects/k${path}`, {
      headers: { ...JSON_BODY, ...headers },
      body: JSON.stringify(body)
    })
  assert.equal((await put('?set=true&ifNoneMatch=*', { value: null, ttl: '8h' })).status, 200)
  const options = { ttl: '8h', ifNoneMatch: '*', address: '127.0.0.1' }
  assert.deepEqual(node.last, { op: 'set', key: 'k', value: null, options })
  assert.equal((await put('?set=false', { value: 1 })).status, 200)
  assert.equal(node.last?.op, 'put')
  const asked = node.asked.length
  assert.equal((await put('?set=yes', { value: 1 })).status, 400)
  assert.equal((await put('?set=true', { value: {}, code: 'export default {}' })).status, 400)
  assert.equal((await put('?set=true', { value: 1 }, { 'Halley-Context': 'c.1' })).status, 400)
  assert.equal(node.asked.length, asked)
})
