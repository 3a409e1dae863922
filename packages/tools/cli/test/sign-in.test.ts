// Users who sign in, or whom an operator acts as, on their way from the library, the client, HTTP
// and the command line to the handlers. There are more nodes than copies, so some requests pass a
// node that is neither the coordinator nor a home.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { type ClientOptions, createClient, createUser } from '@halley/client'
import { type Gateway, startGateway } from '@halley/gateway'
import {
  IdentityProvider,
  ISSUER,
  inSeconds,
  WHO
} from '../../../../test/support/identity-provider.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

const ANN = `${ISSUER}#ann`
const BO = `${ISSUER}#bo`

const folder = mkdtempSync(join(tmpdir(), 'halley-test-'))
const nodes = new Nodes()
let idp: IdentityProvider
let gateway: Gateway

before(async () => {
  idp = await IdentityProvider.start()
  await nodes.start('abc', idp.options)
  // Only the node that a client asks needs the provider.
  await nodes.start('d')
  await nodes.found()
  const tokens = join(folder, 'tokens')
  writeFileSync(tokens, 'write page\noperate admin\n')
  gateway = await startGateway(nodes.at('b'), { host: '127.0.0.1', port: 0, tokens })
})

after(async () => {
  await gateway.stop()
  await nodes[Symbol.asyncDispose]()
  await idp[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
})

function clientOf(t: TestContext, options: ClientOptions) {
  const client = createClient({
    nodes: gateway.url,
    token: 'page',
    timeoutMs: LIMIT_MS,
    ...options
  })
  t.after(() => client.close())
  return client
}

for (const isOrdered of [false, true]) {
  const space = isOrdered ? 'ordered' : 'objects'
  const inSpace = <Store>(store: Store & { readonly ordered: Store }): Store =>
    isOrdered ? store.ordered : store
  const at = (name: string) => (isOrdered ? nodes.at(name).ordered : nodes.at(name))
  const created = async (key: string): Promise<string> => {
    await at('a').deploy(key, { code: WHO })
    return key
  }
  const http = (path: string, headers: Record<string, string> = {}) =>
    fetch(`${gateway.url}/v1/${space}/${path}`, {
      headers: { authorization: 'Bearer page', ...headers }
    })

  test(`${space}: handlers see each user and each set of claims, through any node`, async () => {
    const key = await created('who')
    for (const name of 'abc') {
      for (const role of ['admin', 'guest', 'admin'])
        assert.deepEqual(
          (await at(name).get(key, { jwt: await idp.sign('ann', { role }) })).value,
          [ANN, role, 0]
        )
      assert.deepEqual((await at(name).get(key)).value, [null, null, 0])
    }
    assert.deepEqual(
      (await at('d').get(key, { actAs: { user: 'cy', claims: { role: 'x' } } })).value,
      ['cy', 'x', 0]
    )
    await assert.rejects(at('d').get(key, { jwt: await idp.sign('ann') }), {
      code: 'SIGN_IN_UNSUPPORTED'
    })
  })

  test(`${space}: handlers see 200 groups, as Entra lists them, and an id of 64 bits`, async (t) => {
    const code =
      'export default { onGet({ claims }) { return [claims.groups.length, String(claims.tenant)] } }'
    await at('a').deploy('groups', { code })
    // With names instead of ids, the JWT is longer than all that a connection may send before its
    // token.
    const groups = Array.from({ length: 200 }, () => randomUUID().padEnd(80, 'x'))
    const more = `"aio":"${'x'.repeat(1_000)}","tenant":1234567890123456789`
    const jwt = await idp.signText('ann', `"groups":${JSON.stringify(groups)},${more}`)
    const wanted = [200, '1234567890123456789']
    for (const name of 'abc')
      assert.deepEqual((await at(name).get('groups', { jwt })).value, wanted)
    assert.deepEqual(
      (await inSpace(clientOf(t, { jwt })).watch('groups').next()).value?.value,
      wanted
    )
    assert.partialDeepStrictEqual(await (await http('groups', { 'halley-jwt': jwt })).json(), {
      value: wanted
    })
  })

  test(`${space}: a retry with a fresh JWT gets the first answer, and another user does not`, async () => {
    const key = await created('retried')
    const put = async (name: string, sub: string) =>
      (
        await at(name).put(key, {
          value: 0,
          update: true,
          idempotencyKey: 'same',
          jwt: await idp.sign(sub)
        })
      ).value
    assert.deepEqual(
      [await put('a', 'ann'), await put('b', 'ann'), await put('c', 'bo')],
      [
        [ANN, 1],
        [ANN, 1],
        [BO, 2]
      ]
    )
  })

  test(`${space}: nobody but its owner can be a user with a key pair`, async () => {
    const key = await created('keys')
    const { id } = await createUser()
    assert.deepEqual((await at('a').get(key, { jwt: await idp.sign(id) })).value, [
      `${ISSUER}#${id}`,
      null,
      0
    ])
    await assert.rejects(at('a').get(key, { actAs: { user: id } }), { code: 'REQUEST_INVALID' })
    await assert.rejects(at('a').get(key, { jwt: await idp.sign('ann'), proof: 'x.y.z' }), {
      code: 'REQUEST_INVALID'
    })
  })

  test(`${space}: the client renews an expired JWT, or reports it`, async (t) => {
    const key = await created('renewed')
    const [stale, fresh] = [await idp.sign('ann', { exp: inSeconds(-1) }), await idp.sign('ann')]
    const put = (jwt: NonNullable<ClientOptions['jwt']>) =>
      inSpace(clientOf(t, { jwt })).put(key, { value: 0, update: true })
    await assert.rejects(put(stale), { code: 'JWT_EXPIRED' })
    await assert.rejects(
      put(() => stale),
      { code: 'JWT_EXPIRED' }
    )
    await assert.rejects(put('nonsense'), { code: 'JWT_INVALID' })
    assert.deepEqual((await put(async ({ refresh }) => (refresh ? fresh : stale))).value, [ANN, 1])
    assert.deepEqual((await put(() => null)).value, [null, 2])
    const stuck = clientOf(t, { jwt: () => new Promise(() => {}), timeoutMs: 10 })
    await assert.rejects(inSpace(stuck).get(key), { code: 'TIMEOUT', message: /`jwt`/ })
  })

  test(`${space}: watchers get their own answers`, async (t) => {
    const key = await created('watched')
    const watch = async (sub: string) =>
      inSpace(clientOf(t, { jwt: await idp.sign(sub, { role: sub }) })).watch(key)
    const [ann, bo] = [await watch('ann'), await watch('bo')]
    for (const puts of [0, 1]) {
      assert.deepEqual((await ann.next()).value?.value, [ANN, 'ann', puts])
      assert.deepEqual((await bo.next()).value?.value, [BO, 'bo', puts])
      await at('a').put(key, { value: 0, update: true })
    }
  })

  // On a busy machine the JWT may expire before the watch begins, which has to give the same error.
  test(`${space}: a watch ends with its JWT, unless the client gets a fresh one`, async (t) => {
    const key = await created('expiring')
    const jwt = await idp.sign('ann', { exp: inSeconds(1.5), role: 'old' })
    const jwts = [jwt, await idp.sign('ann', { role: 'new' })]
    const renewing = inSpace(clientOf(t, { jwt: () => jwts.shift() })).watch(key)
    const events = http(`${key}/watch`, { 'halley-jwt': jwt })
    const fixed = inSpace(clientOf(t, { jwt })).watch(key)
    await assert.rejects(
      until(async () => (await fixed.next()).done),
      { code: 'JWT_EXPIRED' }
    )
    assert.match(await (await events).text(), /JWT_EXPIRED.*\s*$/)
    await until(() => jwts.length === 0)
    await at('a').put(key, { value: 0, update: true })
    await until(async () =>
      isDeepStrictEqual((await renewing.next()).value?.value, [ANN, 'new', 1])
    )
  })

  test(`${space}: acting as a user needs the right operate`, async () => {
    const key = await created('acted')
    for (const path of [`${key}?user=ann`, `${key}?%75ser=ann`, `${key}/watch?user=ann`])
      assert.match(await (await http(path)).text(), /RIGHT_MISSING/)
    const socket = new WebSocket(`${gateway.url.replace('http', 'ws')}/v1/socket`)
    await once(socket, 'open')
    socket.send(JSON.stringify({ token: 'page', id: 1, path: `/v1/${space}/${key}?user=ann` }))
    const [{ data }] = await once(socket, 'message')
    socket.close()
    assert.match(data, /RIGHT_MISSING/)
  })

  test(`${space}: commands act as a user, or sign in`, async () => {
    const key = await created('typed')
    const halley = (token: string, ...args: string[]) =>
      captured(
        ...args,
        '--json',
        '--node',
        gateway.url,
        '--token',
        token,
        ...(isOrdered ? ['--ordered'] : [])
      )
    const answer = async (token: string, ...args: string[]) =>
      JSON.parse((await halley(token, ...args)).out).value
    const file = join(folder, 'jwt')
    writeFileSync(file, `${await idp.sign('ann', { role: 'guest' })}\r\n`)
    assert.deepEqual(await answer('page', 'get', key, '--jwt', `@${file}`), [ANN, 'guest', 0])
    assert.deepEqual(
      await answer('admin', 'get', key, '--user', 'Zoë & co', '--claims', '{"role": "a+b"}'),
      ['Zoë & co', 'a+b', 0]
    )
    assert.deepEqual(
      await answer('admin', 'put', key, '--value', '0', '--update', '--user', 'cy'),
      ['cy', 1]
    )
    assert.deepEqual(await answer('page', 'set', key, '0', '--update', '--jwt', `@${file}`), [
      ANN,
      2
    ])
    for (const command of ['delete', 'watch']) {
      assert.match((await halley('page', command, key, '--user', 'cy')).err, /RIGHT_MISSING/)
      assert.match((await halley('page', command, key, '--jwt', 'nonsense')).err, /JWT_INVALID/)
    }
    assert.match((await halley('page', 'get', key, '--jwt', 'eyJ…')).err, /one line of ASCII/)
    assert.match((await halley('admin', 'get', key, '--claims', '{}')).err, /needs --user/)
  })
}
