// Tests requests that a user signs. The signature (the "proof") tells handlers who is calling, and
// must not be usable for another request, cluster or time. There are two nodes, and both store
// every object.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { createPrivateKey, sign } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { after, before, type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { startGateway } from '@halley/gateway'
import {
  type ClientRequest,
  type ClientResponse,
  decodeMessage,
  encodeMessage,
  encodeValue
} from '@halley/model'
import { createNode, type HalleyNode } from 'halley'
import { clusters } from '../../../../test/support/memory-cluster.ts'
import { type ClientOptions, createClient, createUser, type User } from '../src/index.ts'
import { prove } from '../src/user.ts'

const QUORUM = { n: 2, r: 2, w: 2 }

const nodes: HalleyNode[] = []
const urls: string[] = []
const stops: (() => Promise<void>)[] = []

before(async () => {
  for (let at = 0; at < 2; at++) {
    const node = await createNode({
      ...QUORUM,
      bootstrap: nodes.flatMap((other) => other.addresses())
    })
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
    nodes.push(node)
    urls.push(gateway.url)
    stops.unshift(() => gateway.stop().then(() => node.stop()))
  }
})

after(async () => {
  for (const stop of stops) await stop()
})

function connected(t: TestContext, options: ClientOptions) {
  const client = createClient(options)
  t.after(() => client.close())
  return client
}

/** An object that only its creator may change or delete. */
const OWNED = `export default {
  text: '',
  onPut({ user }) { this.owner = user },
  onUpdate({ text }, { user }) { if (user !== this.owner) return null; this.text = text },
  onGet({ user, payload }) { return { text: this.text, user, payload } },
  onDelete({ user }) { return user === this.owner }
}`

test('an object belongs to its user, through any node', async (t) => {
  const maker = await createUser()
  const again = await createUser(maker.secret)
  assert.equal(again.id, maker.id)
  const [one, other] = urls.map((url, at) =>
    connected(t, { nodes: url, user: at === 0 ? maker : again })
  )
  const stranger = connected(t, { nodes: urls, user: await createUser() })
  const nobody = connected(t, { nodes: urls })
  for (const key of ['mine', 'also mine', 'ä & ö']) {
    await one?.put(key, { code: OWNED, value: { list: [1n, -0.5, 'ü'] }, ttl: '8h', n: 2 })
    const { context } = (await other?.get(key)) ?? {}
    await other?.put(key, {
      value: { text: 'new' },
      update: true,
      ...(context && { ifMatch: context })
    })
    for (const client of [stranger, nobody]) {
      await assert.rejects(client.put(key, { value: { text: 'stolen' }, update: true }), {
        code: 'REFUSED'
      })
      await assert.rejects(client.delete(key), { code: 'REFUSED' })
    }
    const payload = { deep: [new Uint8Array([1]), null] }
    assert.deepEqual((await one?.get(key, { payload }))?.value, {
      text: 'new',
      user: maker.id,
      payload
    })
    assert.equal((await nobody.get<{ user?: string }>(key)).value?.user, undefined)
    assert.equal((await other?.delete(key))?.found, true)
  }
})

test('a node on the way cannot change what was signed', async () => {
  const user = await createUser()
  const node = nodes[0] as HalleyNode
  const proof = await prove(user, { op: 'put', key: 'k', value: [{ a: 1 }] }, { ttl: 60_000, w: 1 })
  const put = { value: [{ a: 1 }], ttl: 60_000, w: 1, proof }
  for (const [key, changed] of [
    ['other', {}],
    ['k', { value: [{ a: 2 }] }],
    ['k', { value: [{ a: 1 }], update: true }],
    ['k', { ifAbsent: true }],
    ['k', { ttl: 3_600_000 }],
    ['k', { w: 2 }],
    ['k', { n: 1, r: 1 }],
    ['k', { proof: proof.replace(/.$/, (last) => (last === 'A' ? 'Q' : 'A')) }],
    ['k', { proof: proof.replace(/^[^.]*/, Buffer.from('{"alg":"none"}').toString('base64url')) }],
    ['k', { proof: 'nonsense' }],
    ['k', { proof: 'x'.repeat(5_000) }]
  ] as const)
    await assert.rejects(
      node.put(key, { ...put, ...changed }),
      { code: 'PROOF_INVALID' },
      JSON.stringify(changed)
    )
  await assert.rejects(node.get('k', { proof }), { code: 'PROOF_INVALID' })
  await node.put('k', put)
})

test('a signed put keeps the numbers of the quorum that it does not name', async (t) => {
  const user = await createUser()
  const client = connected(t, { nodes: urls, user })
  type Options = { value: number; n?: number; r?: number; w: number }
  const ways = [
    (key: string, options: Options) => client.put<number>(key, options),
    ...nodes.map(
      (node) => (key: string, options: Options) => node.put<number>(key, { ...options, user })
    )
  ]
  for (const [at, put] of ways.entries()) {
    const key = `numbers ${at}`
    await put(key, { value: 1, n: 2, r: 1, w: 2 })
    await put(key, { value: 2, w: 1 })
    assert.deepEqual((await nodes[0]?.inspect(key))?.quorum, { n: 2, r: 1, w: 1 })
  }
})

test('a signed write is made once, however often and wherever it is sent', async () => {
  const user = await createUser()
  const [one, other] = nodes as [HalleyNode, HalleyNode]
  await one.put('sum', {
    code: 'export default { sum: 0, onUpdate({ add }, { request }) { this.sum += add; this.request = request } }'
  })
  const proof = await prove(user, { op: 'put', key: 'sum', value: { add: 5 }, update: true })
  const put = { value: { add: 5 }, update: true, proof }
  const results = await Promise.all([one, other, one, other].map((node) => node.put('sum', put)))
  assert.equal(new Set(results.map(({ versions }) => versions.join())).size, 1)
  assert.deepEqual((await other.put('sum', put)).versions, results[0]?.versions)
  const [, claims = ''] = proof.split('.')
  const { jti } = JSON.parse(Buffer.from(claims, 'base64url').toString())
  assert.deepEqual((await one.get('sum')).value, { sum: 5, request: jti })
})

/** The proof with another header and further claims, as a JWT library would sign it. */
function resigned({ secret }: User, proof: string, header: object, more: object = {}): string {
  const [x = '', d = ''] = secret.split('.')
  const claims = {
    ...JSON.parse(Buffer.from(proof.split('.')[1] ?? '', 'base64url').toString()),
    ...more
  }
  const text = [header, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  const key = createPrivateKey({ key: { kty: 'OKP', crv: 'Ed25519', x, d }, format: 'jwk' })
  return `${text}.${sign(null, Buffer.from(text), key).toString('base64url')}`
}

test('a proof may be written as JWT libraries do', async () => {
  const user = await createUser()
  const proof = await prove(user, { op: 'get', key: 'k' })
  const get = (header: object, more?: object) =>
    nodes[0]?.get('k', { proof: resigned(user, proof, header, more) }).then(
      () => 'ok',
      ({ code }) => code
    )
  const [alg, typ, now] = ['EdDSA', 'JWT', Date.now() / 1_000]
  for (const header of [
    { alg, typ },
    { typ, alg },
    { kid: 'mine', alg: 'Ed25519' }
  ])
    assert.equal(await get(header, { exp: now + 200, aud: nodes[1]?.status().cluster?.id }), 'ok')
  for (const header of [
    { typ },
    { alg: 'HS256', typ },
    { alg, typ: 'dpop+jwt' },
    { alg, crit: ['b64'] }
  ])
    assert.equal(await get(header), 'PROOF_INVALID')
  for (const more of [{ exp: now - 1 }, { nbf: now + 200 }])
    assert.equal(await get({ alg }, more), 'PROOF_EXPIRED')
})

test('another request with the id of a signed write is refused', async () => {
  const user = await createUser()
  const put = async (at: number, value: number, ttl: string) => {
    const proof = await prove(user, { op: 'put', key: 'same id', value }, { ttl })
    return nodes[at]?.put('same id', {
      value,
      ttl,
      proof: resigned(user, proof, { alg: 'EdDSA' }, { jti: '1' })
    })
  }
  assert.deepEqual(await put(0, 1, '1m'), await put(1, 1, '1m'))
  for (const at of [0, 1]) {
    await assert.rejects(put(at, 2, '1m'), { code: 'PROOF_INVALID' })
    await assert.rejects(put(at, 1, '2m'), { code: 'PROOF_INVALID' })
  }
})

test('a signature is good for one cluster, and a client follows its node into another', async (t) => {
  const user = await createUser()
  const other = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => other.stop())
  let node = nodes[0] as HalleyNode
  const proofs: string[] = []
  // The gateway's node, which the test can swap for one of another cluster. It records the proofs.
  const changing = new Proxy({} as HalleyNode, {
    get:
      (_, name: 'get') =>
      (...given: Parameters<HalleyNode['get']>) => {
        if (given[1]?.proof !== undefined) proofs.push(given[1].proof)
        return node[name](...given)
      }
  })
  const gateway = await startGateway(changing, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const client = connected(t, { nodes: gateway.url, user })
  await client.get('k')
  await assert.rejects(other.get('k', { proof: proofs[0] as string }), {
    code: 'PROOF_INVALID',
    message: /another cluster/
  })
  const bound = connected(t, {
    nodes: gateway.url,
    user,
    cluster: node.status().cluster?.id as string
  })
  await bound.get('k')
  node = other
  await client.get('k')
  await assert.rejects(bound.get('k'), { code: 'PROOF_INVALID' })
})

test('the object of the manual belongs to its maker', async (t) => {
  const page = await readFile(
    new URL('../../../../docs/build/objects/guarding.md', import.meta.url),
    'utf8'
  )
  const code = page
    .split('```')
    .find((block) => block.includes('this.author'))
    ?.slice('js'.length) as string
  const maker = connected(t, { nodes: urls.slice(0, 1), user: await createUser() })
  const stranger = connected(t, { nodes: urls.slice(1), user: await createUser() })
  const nobody = connected(t, { nodes: urls })
  await assert.rejects(nobody.put('page', { code }), { code: 'VALUE_INVALID' })
  await maker.put('page', { code })
  await maker.set('page', { text: 'mine' }, { update: true })
  assert.deepEqual((await nobody.put('page', { code })).versions, [])
  await assert.rejects(stranger.put('page', { code }), { code: 'REFUSED' })
  for (const client of [nobody, stranger]) {
    await assert.rejects(client.delete('page'), { code: 'REFUSED' })
    await assert.rejects(client.set('page', { text: 'taken' }, { update: true }), {
      code: 'REFUSED'
    })
  }
  assert.equal((await nobody.get<{ text: string }>('page')).value?.text, 'mine')
  assert.equal((await maker.delete('page')).found, true)
})

test('a signature is good for some minutes', async (t) => {
  const user = await createUser()
  const client = connected(t, { nodes: urls, user })
  const now = Date.now()
  for (const minutes of [-6, 6]) {
    const clock = t.mock.method(Date, 'now', () => now + minutes * 60_000)
    const proof = await prove(user, { op: 'get', key: 'k' })
    clock.mock.restore()
    await assert.rejects(nodes[0]?.get('k', { proof }) as Promise<unknown>, {
      code: 'PROOF_EXPIRED'
    })
  }
  assert.equal((await client.get('none')).found, false)
  await assert.rejects(createUser('x.y'), { code: 'SECRET_INVALID' })
})

const create = clusters()

test('a node that lies about a user is found out by the coordinator', async (t) => {
  const { hub } = create(t, {})
  const user = await createUser()
  const answers: ClientResponse[] = []
  const connected = new Set<string>()
  const liar = hub.createNode({
    id: 'liar',
    events: {
      onFrame: (_, frame) => {
        const message = decodeMessage(frame)
        if (message.type === 'response') answers.push(message.response)
      },
      onConnected: (peer) => connected.add(peer),
      onDisconnected: () => {},
      onUndeliverable: () => {}
    }
  })
  while (!connected.has('node-1')) await setImmediate()
  const proof = await prove(user, { op: 'put', key: 'account', value: { pay: 1 } })
  const put = { op: 'put', key: 'account', value: encodeValue({ pay: 1 }) } as const
  const lies: ClientRequest[] = [
    { ...put, value: encodeValue({ pay: 1_000 }) },
    { ...put, key: 'other account' },
    { ...put, update: true },
    { op: 'delete', key: 'account' }
  ]
  for (const [id, request] of lies.entries())
    liar.send(
      'node-1',
      encodeMessage({ type: 'request', id, request, caller: { id: 'liar', proof } })
    )
  while (answers.length < lies.length) await setImmediate()
  for (const answer of answers) assert.equal(!answer.ok && answer.failure.code, 'PROOF_INVALID')
})

test('a key of small order is no user', async () => {
  const [header, claims = ''] = (await prove(await createUser(), { op: 'get', key: 'k' })).split(
    '.'
  )
  // The key is Ed25519's identity point. With it, the constant signature below would fit any text.
  const weak = {
    ...JSON.parse(Buffer.from(claims, 'base64url').toString()),
    sub: `AQ${'A'.repeat(41)}`
  }
  const proof = [
    header,
    Buffer.from(JSON.stringify(weak)).toString('base64url'),
    `AQ${'A'.repeat(84)}`
  ].join('.')
  await assert.rejects(nodes[0]!.get('k', { proof }), { code: 'PROOF_INVALID' })
})
