// Signs requests as docs/reference/protocols.md says, without Halley's client.
import assert from 'node:assert/strict'
import { createHash, generateKeyPairSync, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { SignJWT } from 'jose'
import { LIMIT_MS } from '../../support/wait.ts'
import { pageOf } from './blocks.ts'

const POLL = `export default {
  onGet: (caller) => caller.user,
  onUpdate(_, caller) { comet.answer(caller.user) }
}`

test('a request that is signed as the page says has its user', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, tuning: { requestTimeoutMs: LIMIT_MS } })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  await node.put('poll', { code: POLL })
  await node.ordered.put('poll', { code: POLL })
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const sub = publicKey.export({ format: 'jwk' }).x!
  const hello = await fetch(`${gateway.url}/v1/hello`)
  const { audience } = (await hello.json()) as { audience: string[] }

  async function assertSigned(text: string, path: string, request: RequestInit = {}) {
    const req = createHash('sha256').update(text).digest('hex')
    const proof = await new SignJWT({ sub, jti: randomUUID(), aud: audience, req })
      .setProtectedHeader({ alg: 'EdDSA' })
      .setIssuedAt()
      .sign(privateKey)
    const headers = { ...request.headers, 'halley-proof': proof }
    const response = await fetch(gateway.url + path, { ...request, headers })
    const body = (await response.json()) as { value?: string }
    assert.equal(body.value, sub, JSON.stringify(body))
  }

  const { blocks } = pageOf('docs/reference/protocols.md')
  const example = blocks.find(({ language }) => language === 'json')!.text.trim()
  const update = {
    method: 'PUT',
    headers: { 'content-type': 'application/json', 'halley-update': 'true' },
    body: '{"value": "yes"}'
  }
  await assertSigned(example, '/v1/objects/poll', update)
  await assertSigned(example.replace('"poll"', '"\\u0001poll"'), '/v1/ordered/poll', update)
  const get = ['get', 'poll', null, null, null, [7], null, null, null, null, null, null]
  await assertSigned(JSON.stringify(get), '/v1/objects/poll?payload=7')
})
