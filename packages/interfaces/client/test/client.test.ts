// Tests the client's methods for single objects against one real node: get, put, set, update,
// deploy and delete, and the checks of keys, sizes and options.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import { type Gateway, startGateway } from '@halley/gateway'
import { CLASS_BYTES, KEY_BYTES, PAYLOAD_BYTES, PLAIN_VALUE_BYTES } from '@halley/model'
import { createNode, type HalleyNode } from 'halley'
import { type Client, createClient, createUser, type Value } from '../src/index.ts'

let node: HalleyNode
let gateway: Gateway

before(async () => {
  node = await createNode({ n: 1, r: 1, w: 1 })
  gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
})

after(async () => {
  await gateway.stop()
  await node.stop()
})

function connected(t: TestContext): Client {
  const client = createClient({ nodes: gateway.url })
  t.after(() => client.close())
  return client
}

test('objects are put, got and deleted as with the library', async (t) => {
  const client = connected(t)
  assert.deepEqual(await client.get('colour'), {
    found: false,
    context: (await node.get('colour')).context
  })
  const { versions, context } = await client.put('colour', { value: 'blue' })
  const { coordinator, usage, ...got } = await client.get<string>('colour')
  assert.deepEqual(got, { found: true, value: 'blue', version: versions[0], context })
  assert.deepEqual([coordinator, usage], [node.id, { instructions: 0, steps: 0, memory: 0 }])
  await client.put('colour', { value: 'red', context })
  await assert.rejects(client.put('colour', { value: 'green', ifMatch: context }), {
    name: 'HalleyError',
    code: 'PRECONDITION_FAILED'
  })
  await assert.rejects(client.put('colour', { value: 1, ifAbsent: true }), {
    code: 'PRECONDITION_FAILED'
  })
  assert.equal((await client.delete('colour')).found, true)
  assert.equal((await client.delete('colour')).found, false)
})

test('concurrent versions are all there, and one put ends them', async (t) => {
  const client = connected(t)
  const absent = await client.get('two')
  for (const value of [1, 2]) await client.put('two', { value, context: absent.context })
  const result = await client.get<number>('two')
  const { siblings = [], context } = result
  assert.deepEqual(
    siblings.map((one) => one.value),
    [1, 2]
  )
  assert.throws(() => result.value, { name: 'HalleyError', code: 'CONFLICT', details: { context } })
  assert.equal(JSON.parse(JSON.stringify({ ...result })).isConflict, true)
  await client.put('two', { value: 3, context })
  assert.equal((await client.get('two')).siblings, undefined)
})

test('siblings that do not conflict have a value, which an update may change without reading them', async (t) => {
  const siblings = [1, 2].map((value) => ({ value, version: `a:${value}` }))
  await node.set('latest', 2)
  const stored = await node.get('latest')
  t.mock.method(node, 'get', async () => ({ ...stored, siblings }))
  const replaced = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const client = createClient({ nodes: replaced.url })
  t.after(() => Promise.all([client.close(), replaced.stop()]))
  const result = await client.get('latest')
  assert.deepEqual([result.value, result.siblings, result.isConflict], [2, siblings, undefined])
  assert.equal((await client.update<number>('latest', (count = 0) => count + 1)).value, 3)
})

test('an object answers a put', async (t) => {
  const client = connected(t)
  const code = 'export default { n: 1n, onUpdate({ add }) { this.n += add; comet.answer(this.n) } }'
  await client.put('sum', { code })
  assert.equal((await client.put('sum', { value: { add: 2n }, update: true })).value, 3n)
})

test('a value is set over whatever is there, and new code keeps the state', async (t) => {
  for (const user of [undefined, await createUser()]) {
    const client = createClient({ nodes: gateway.url, ...(user && { user }) })
    t.after(() => client.close())
    const key = `tally of ${user?.id}`
    for (const value of [1, 2, 3]) await client.set(key, value, { ttl: '1h' })
    const { value, siblings } = await client.get(key)
    assert.deepEqual([value, siblings], [3, undefined])
    await client.put(`${key}!`, { code: 'export default { count: 1 }', ifAbsent: true })
    const code = 'export default { count: 0, step: 2, onGet() { return this.count + this.step } }'
    const { value: shown } = await client.deploy(`${key}!`, { code, dryRun: true })
    assert.deepEqual(shown, { count: 1, step: 2 })
    await client.deploy(`${key}!`, { code })
    assert.equal((await client.get(`${key}!`)).value, 3)
  }
})

test('handlers get payloads, and answer later', async (t) => {
  const client = connected(t)
  const code =
    'export default { onGet({ payload, capability }) { if (capability) comet.reply(capability, payload.n * 2n); else return payload } }'
  await client.put('echo', { code })
  const payload = { n: 21n, 'ä & ?': new Uint8Array([0, 255]) }
  assert.deepEqual((await client.get('echo', { payload })).value, payload)
  assert.equal((await client.get('echo', { payload, wait: 5_000 })).value, 42n)
  await assert.rejects(client.get('echo', { pin: 'ab'.repeat(32) }), { code: 'PIN_MISMATCH' })
})

test('an update loses no change of others', async (t) => {
  const one = connected(t)
  const other = connected(t)
  const add = async (client: typeof one) => {
    for (let at = 0; at < 10; at++) await client.update<number>('count', (count = 0) => count + 1)
  }
  await Promise.all([add(one), add(one), add(other)])
  assert.equal((await one.get('count')).value, 30)
  const { versions } = await node.inspect('count')
  const list = await one.update<string[]>('list', (all = []) => [...all, 'a'])
  assert.deepEqual(list.value, ['a'])
  await one.update<string[]>('list', (all = []) => {
    all.push('b')
    return all
  })
  assert.deepEqual((await one.get('list')).value, ['a', 'b'])
  await one.update<number>('count', (count = 0) => count)
  assert.deepEqual((await node.inspect('count')).versions, versions, 'no change, no write')
  await assert.rejects(
    one.update('count', () => undefined as never),
    { code: 'VALUE_INVALID' }
  )
})

test('an update drops no concurrent version that its function has not read', async (t) => {
  const client = connected(t)
  const { context } = await client.get('guests')
  await client.put('guests', { value: ['ann'], context, ttl: '2h' })
  await client.put('guests', { value: ['ben'], context, ttl: '1h' })
  const { versions } = await node.inspect('guests')
  await assert.rejects(
    client.update<string[]>('guests', (guests = []) => [...guests, 'cat']),
    { code: 'CONFLICT' }
  )
  assert.deepEqual((await node.inspect('guests')).versions, versions)
  await client.update<string[]>('guests', (guests = [], siblings) => [
    ...new Set([...siblings.flat(), ...guests, 'cat'])
  ])
  const { value, siblings } = await client.get('guests')
  assert.deepEqual([value, siblings], [['ann', 'ben', 'cat'], undefined])
  assert.equal((await node.inspect('guests')).versions[0]?.expiresAt, versions[0]?.expiresAt)
})

test('an update changes the value and what its options name, and nothing else', async (t) => {
  const client = connected(t)
  const terms = async () => {
    const { versions, quorum } = await node.inspect('session')
    return { expiresAt: versions[0]?.expiresAt, ...quorum }
  }
  await client.set('session', 1, { ttl: '1h', n: 3, r: 1, w: 1 })
  const before = await terms()
  await client.update('session', () => 2)
  assert.deepEqual(await terms(), before)
  await client.update('session', () => 2, { w: 1 })
  assert.deepEqual(await terms(), before)
  await client.update('session', () => 2, { n: 2 })
  assert.deepEqual(await terms(), { ...before, n: 2 })
  await client.update('session', () => 2, { ttl: '3h' })
  assert.ok(Number((await terms()).expiresAt) >= Number(before.expiresAt) + 7_200_000)
  await client.put('coded', { code: 'export default { onGet() { return 1 } }' })
  await assert.rejects(
    client.update('coded', () => 2),
    { code: 'REFUSED' }
  )
})

test('an update gives the result of its function to onUpdate', async (t) => {
  const client = connected(t)
  const code =
    'export default { seen: [], onGet() { return this.seen.length }, onUpdate(n) { this.seen.push(n) } }'
  for (const [space, direct] of [
    [client, node],
    [client.ordered, node.ordered]
  ] as const) {
    await space.put('listener', { code })
    for (const step of [10, 20]) await space.update<number>('listener', (count = 0) => count + step)
    const { value } = await direct.deploy('listener', { code: 'export default {}', dryRun: true })
    // The function gets the result of `onGet`, the length of `seen`: 0 + 10, and then 1 + 20.
    assert.deepEqual(value, { seen: [10, 21] })
  }
})

test('code that is put or deployed with an ownerKey belongs to that key, without `owned`', async (t) => {
  const client = connected(t)
  const [ownerKey, otherKey] = [await createUser(), await createUser()]
  const edition = (number: number) => `export default { onGet: () => ${number} }`
  for (const method of ['put', 'deploy'] as const) {
    const key = `owned by ${method}`
    await client[method](key, { code: edition(1), ownerKey })
    assert.equal((await client.get(key, { ownedBy: ownerKey.id })).value, 1)
    for (const without of [{}, { ownerKey: otherKey }]) {
      await assert.rejects(client.deploy(key, { code: edition(2), ...without }), {
        code: 'NOT_OWNER'
      })
      await assert.rejects(client.delete(key, without), { code: 'NOT_OWNER' })
    }
    await client.deploy(key, { code: edition(3), ownerKey })
    assert.equal((await client.get(key, { ownedBy: ownerKey.id })).value, 3)
    assert.equal((await client.delete(key, { ownerKey })).found, true)
  }
})

test('a put without code ignores an ownerKey', async (t) => {
  const client = connected(t)
  await client.put('unowned', { value: 1, ownerKey: await createUser() })
  await client.put('unowned', { value: 2 })
  assert.equal((await client.get('unowned')).value, 2)
})

test('an integer as a key stands for its digits, also in a signed request', async (t) => {
  const client = createClient({ nodes: gateway.url, user: await createUser() })
  t.after(() => client.close())
  await client.set(4711 as never, 'by its id')
  assert.equal((await client.get('4711')).value, 'by its id')
})

test('keys and sizes are checked before anything is sent', async (t) => {
  const client = createClient({ nodes: gateway.url })
  client.close()
  for (const key of [
    undefined,
    null,
    Number.NaN,
    2 ** 60,
    { id: 1 },
    '',
    'a\nb',
    '\ud800'
  ] as string[])
    for (const call of [
      client.get(key),
      client.set(key, 1),
      client.delete(key),
      client.update(key, () => 1),
      client.watch(key).next()
    ])
      await assert.rejects(call, { code: 'KEY_INVALID' })
  await assert.rejects(client.get('ä'.repeat(KEY_BYTES / 2 + 1)), { code: 'KEY_TOO_LARGE' })
  for (const value of [
    new Uint8Array(5_000_000),
    ['x'.repeat(2_000_000)],
    Array(400_000).fill(Math.PI)
  ])
    await assert.rejects(client.set<Value>('k', value), { code: 'VALUE_TOO_LARGE' })
  await assert.rejects(client.get('k', { payload: 'x'.repeat(PAYLOAD_BYTES) }), {
    code: 'VALUE_TOO_LARGE'
  })
  await assert.rejects(client.deploy('k', { code: ' '.repeat(9_000_000) }), {
    code: 'CODE_TOO_LARGE'
  })
  // The largest that nodes accept.
  const [key, value] = ['ä'.repeat(KEY_BYTES / 2), '\u0001'.repeat(PLAIN_VALUE_BYTES - 5)]
  const open = connected(t)
  await open.set(key, value)
  assert.ok((await open.get(key)).value === value)
  await open.put('long code', { code: 'export default { onGet: () => 1 }'.padEnd(CLASS_BYTES) })
  assert.equal((await open.get('long code')).value, 1)
})

test('a condition that is misspelt, or that the method lacks, is refused and not ignored', async (t) => {
  const { context } = await node.set('guarded', 'old')
  const { versions } = await node.set('guarded', 'new')
  const pin = '0'.repeat(64)
  for (const store of [node, connected(t)] as Client[]) {
    const calls: readonly [(options: object) => Promise<unknown>, ...object[]][] = [
      [
        (options) => store.delete('guarded', options),
        { ifmatch: context },
        { Pin: pin },
        { dryRun: true }
      ],
      [
        (options) => store.set('guarded', 1, options),
        { if_absent: true },
        { dryRun: true },
        { user: {} }
      ],
      [(options) => store.put('guarded', { value: 1, ...options }), { 'If-Match': context }],
      [
        (options) => store.deploy('guarded', { code: 'export default {}', ...options }),
        { dryrun: true }
      ],
      [(options) => store.get('guarded', options), { Pin: pin }, { user: {} }],
      [async (options) => store.watch('guarded', options).next(), { PIN: pin }]
    ]
    for (const [call, ...mistakes] of calls)
      for (const options of mistakes)
        await assert.rejects(call(options), { code: 'REQUEST_INVALID' }, JSON.stringify(options))
    await assert.rejects(store.delete('guarded', { pin }), { code: 'PIN_MISMATCH' })
    await assert.rejects(store.ordered.delete('guarded', { pin }), { code: 'REQUEST_INVALID' })
    const harmless: object = { user: undefined }
    assert.equal((await store.get('guarded', harmless)).version, versions[0])
  }
  const overHttp = await fetch(`${gateway.url}/v1/objects/guarded`, {
    method: 'DELETE',
    headers: { 'halley-pin': pin }
  })
  assert.equal(overHttp.status, 412)
})
