// Tests calls and watches of class instances, through the client and by HTTP: arguments, users,
// errors, rights, limits and failover. The class is deployed twice: as `ordered`, and as `merging`,
// which is always-writable. There are four real nodes with N=3, tokens, an identity provider, and a
// proxy in front of each node.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { type TestContext, test } from 'node:test'
import { type Gateway, startGateway } from '@halley/gateway'
import { classCode, MERGING } from '../../../../test/support/class-code.ts'
import { IdentityProvider, ISSUER } from '../../../../test/support/identity-provider.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { eventually, LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { ask, bearer, fileOf, JSON_BODY } from '../../gateway/test/served.ts'
import {
  type ClientOptions,
  createClient,
  createUser,
  type HalleyError,
  type Watched
} from '../src/index.ts'
import { prove } from '../src/user.ts'
import { type Proxy as FaultyProxy, startProxy } from './proxy.ts'

/**
 * `next` waits for the reply of the next `add`. `even` throws while the count is odd, with a code
 * that Halley also uses.
 */
const source = (members = '') => `export default class Counter {
  count = 0
  waiting = []
  add(by: number = 1) {
    this.count += by
    comet.replyAll(this.waiting.splice(0), this.count)
    return this.count
  }
  next() { this.waiting.push(comet.caller.capability) }
  waiters() { return this.waiting.length }
  read() { return this.count }
  even() { return this.count % 2 ? this.fail('NO_MAJORITY') : this.count }
  echo(...args) { return args }
  kinds(...args) { return args.map(String).join() }
  who() { return [comet.caller.user ?? null, comet.caller.claims?.role ?? null] }
  fail(code?: string) { throw Object.assign(new Error('it failed, at length'), { code }) }
  spin() { for (;;) this.count = Math.abs(this.count) }
  private secret() { return 1 }
  ${members}
}`

interface Counter {
  add(by?: number): number
  next(): number
  waiters(): number
  read(): number
  even(): number
  echo(...args: unknown[]): unknown[]
  kinds(...args: unknown[]): string
  who(): unknown
  fail(code?: string): void
  spin(): void
  secret(): number
}

/** Each line has a right and a token. `page` is a visitor, who may only call these classes. */
const TOKENS = 'call:ordered,merging,absent page\nread reader\nwrite writer\noperate operator\n'

/** Waits until a watch shows this value. */
async function reaches(results: AsyncGenerator<Watched<number>>, value: number): Promise<void> {
  for (;;) {
    const next = await results.next()
    assert.ok(!next.done, 'the watch has ended')
    if (next.value.error === undefined && next.value.value === value) return
  }
}

/**
 * The error with which the node refuses `attempt`. A TIMEOUT is retried: on busy cores, a client
 * may leave a node that is slow to answer its ping, and that is not the node's verdict.
 */
function refusalOf(attempt: () => Promise<unknown>): Promise<HalleyError> {
  return until(() =>
    attempt().then(
      () => assert.fail(`${attempt} was accepted`),
      (error: HalleyError) => error.code !== 'TIMEOUT' && error
    )
  )
}

test('classes', async (t) => {
  await using provider = await IdentityProvider.start()
  await using nodes = new Nodes(provider.options)
  const tokens = await fileOf(t, TOKENS)
  const gateways = new Map<string, Gateway>()
  await using _ = {
    [Symbol.asyncDispose]: async () =>
      void (await Promise.all([...gateways.values()].map(({ stop }) => stop())))
  }
  const serve = async (name: string) => {
    const options = {
      host: '127.0.0.1',
      port: 0,
      tokens,
      proxies: ['127.0.0.1'],
      origins: ['https://app.example']
    }
    gateways.set(name, await startGateway(nodes.at(name), { ...options, onNotice: () => {} }))
  }
  const urlOf = (name: string) => (gateways.get(name) as Gateway).url
  await nodes.start('abcd')
  const proxies: FaultyProxy[] = []
  for (const name of 'abcd') {
    await serve(name)
    proxies.push(await startProxy(t, urlOf(name), '/halley'))
  }
  const connect = (t: TestContext, options: ClientOptions = {}) => {
    const client = createClient({
      nodes: proxies.map(({ url }) => url),
      token: 'page',
      timeoutMs: LIMIT_MS,
      ...options
    })
    t.after(() => client.close())
    return client
  }
  /** As `curl -d` sends it. */
  const curl = (request: string, token: string, body?: string, headers = {}) => {
    const [method = '', path] = request.split(' ')
    const form = body !== undefined && { 'content-type': 'application/x-www-form-urlencoded' }
    const sent = {
      headers: { ...bearer(token), ...form, ...headers },
      ...(body !== undefined && { body })
    }
    return ask(urlOf('a'), method, `/v1/classes${path}`, sent)
  }
  const refusal = async (...request: Parameters<typeof curl>) => {
    const { status, json } = await curl(...request)
    return `${status} ${json.error?.code}`
  }
  const code = await classCode(source())
  assert.equal((await curl('PUT /ordered', 'operator', code)).json.ordered, true)
  const merging = JSON.stringify({ code: await classCode(source(MERGING)) })
  assert.equal((await curl('PUT /merging', 'operator', merging, JSON_BODY)).json.ordered, false)
  await nodes.whole()

  for (const name of ['ordered', 'merging']) {
    await t.test(
      `${name}: methods get their arguments and their user through every node`,
      async (t) => {
        const user = await createUser()
        const jwt = await provider.sign('ann', { role: 'usher' })
        const args = [1n, new Uint8Array([1]), { $bytes: 'text' }, { $undefined: true }, null, 'é']
        for (const [at, { url }] of proxies.entries()) {
          const as = (options: ClientOptions) =>
            connect(t, { nodes: url, ...options }).object<Counter>(name, 'a/é ?%')
          const signed = as({ user })
          assert.equal(await signed.add(), at + 1)
          assert.deepEqual(await signed.echo(...args), args)
          assert.equal(await signed.kinds(undefined, null, undefined), 'undefined,null,undefined')
          assert.deepEqual((await signed.kinds.watch(undefined, 1).next()).value, {
            value: 'undefined,1'
          })
          assert.deepEqual(await signed.who(), [user.id, null])
          assert.deepEqual((await signed.who.watch().next()).value, { value: [user.id, null] })
          assert.deepEqual(await as({ jwt }).who(), [`${ISSUER}#ann`, 'usher'])
          assert.deepEqual((await as({ jwt }).who.watch().next()).value, {
            value: [`${ISSUER}#ann`, 'usher']
          })
        }
        assert.deepEqual((await curl(`POST /${name}/a/who?user=bob`, 'operator')).json.value, [
          'bob',
          null
        ])
        const kinds = `POST /${name}/a/kinds?undefined=1`
        assert.equal((await curl(kinds, 'writer', '[null, null]')).json.value, 'null,undefined')
        assert.equal(await refusal(kinds, 'writer', '[null, 1]'), '400 ARGUMENTS_INVALID')
        const expired = await provider.sign('ann', { exp: 1 })
        await assert.rejects(connect(t, { jwt: expired }).object<Counter>(name, 'a').who(), {
          code: 'JWT_EXPIRED'
        })
      }
    )

    await t.test(`${name}: a proof covers one call`, async () => {
      const signed = { op: 'get', key: `${name}/signed`, payload: ['add', 1] } as const
      const headers = { 'halley-proof': await prove(await createUser(), signed) }
      assert.equal(
        await refusal(`POST /${name}/signed/add`, 'page', '[2]', headers),
        '403 PROOF_INVALID'
      )
      assert.equal(
        await refusal(`POST /${name}/other/add`, 'page', '[1]', headers),
        '403 PROOF_INVALID'
      )
      // The same proof adds only once, even with another idempotency key.
      for (const id of ['1', '2'])
        assert.equal(
          (
            await curl(`POST /${name}/signed/add`, 'page', '[1]', {
              ...headers,
              'idempotency-key': id
            })
          ).json.value,
          1
        )
    })

    await t.test(
      `${name}: an error of a method arrives as it is, and is not retried`,
      async (t) => {
        const counter = connect(t).object<Counter>(name, 'errors')
        for (const code of [
          'TAKEN',
          'BUSY',
          'NO_MAJORITY',
          'TIMEOUT',
          'NOT_FOUND',
          'TOKEN_INVALID',
          'ROUTE_UNKNOWN',
          undefined
        ])
          await assert.rejects(counter.fail(code), {
            code: code ?? 'METHOD_THREW',
            message: 'it failed, at length',
            details: { method: 'fail' }
          })
        await assert.rejects(counter.secret(), { code: 'METHOD_UNKNOWN' })
        await assert.rejects(counter.add('1' as never), { code: 'ARGUMENTS_INVALID' })
        await assert.rejects(counter.add.watch().next(), { code: 'METHOD_WRITES' })
        await assert.rejects(counter.secret.watch().next(), { code: 'METHOD_UNKNOWN' })
        const results = counter.even.watch()
        await reaches(results, 0)
        await counter.add()
        const { value, error } = (await results.next()).value as Watched<number>
        assert.deepEqual(
          [value, error?.code, (error as HalleyError).details],
          [0, 'NO_MAJORITY', { method: 'even' }]
        )
        await counter.add()
        await reaches(results, 2)
      }
    )

    await t.test(`${name}: a call whose answer is lost runs once`, async (t) => {
      const [proxy] = proxies as [FaultyProxy]
      const counter = connect(t, { nodes: proxy.url }).object<Counter>(name, 'lost')
      await counter.add()
      proxy.loses = 'answer'
      // An always-writable instance may not know the outcome, if it has only just met its peers.
      const second = await counter
        .add()
        .catch((error) => (name === 'merging' && error.details.outcome ? 2 : error))
      assert.deepEqual([second, proxy.loses, await counter.read()], [2, undefined, 2])
    })

    await t.test(`${name}: a call waits for a later reply`, async (t) => {
      const counter = connect(t).object<Counter>(name, 'later')
      const next = connect(t).object<Counter>(name, 'later', { wait: '1m' }).next()
      await until(() => counter.waiters())
      await counter.add(7)
      assert.equal(await next, 7)
    })

    await t.test(`${name}: the routes for objects do not get around the methods`, async (t) => {
      const client = connect(t, { token: 'writer' })
      const [counter, key] = [client.object<Counter>(name, 'guarded'), `${name}/guarded`]
      const space = name === 'ordered' ? client.ordered : client
      await counter.add()
      const { context } = await (name === 'ordered'
        ? nodes.at('a').ordered
        : nodes.at('a')
      ).inspect(key)
      for (const attempt of [
        () => space.get(key, { payload: ['add'] }),
        () => space.get(key, { payload: [] }),
        () => space.put(key, { value: { count: 9 } }),
        () => space.put(key, { value: { count: 9 }, context }),
        () => space.put(key, { value: { count: 9 }, update: true }),
        () => space.put(key, { code: 'export default { count: 9 }' }),
        () => space.set(key, { count: 9 })
      ])
        assert.equal((await refusalOf(attempt)).code, 'REFUSED', String(attempt))
      assert.match((await refusalOf(() => space.get(key))).message, /not public/)
      assert.equal((await refusalOf(() => space.deploy(key, { code }))).code, 'RIGHT_MISSING')
      const watched = await space
        .watch(key, { payload: ['read'] })
        .next()
        .then(
          ({ value }) => value?.error,
          (error) => error
        )
      assert.equal(watched.code, 'REFUSED')
      assert.equal(await counter.read(), 1)
    })
  }

  await t.test('the keys that hold the classes are out of reach', async () => {
    for (const request of [
      'GET ',
      'HEAD ',
      'PUT ',
      'DELETE ',
      'GET /inspect',
      'GET /source',
      'GET /watch'
    ]) {
      const [method = '', rest] = request.split(' ')
      const sent = {
        headers: { ...bearer('writer'), ...JSON_BODY },
        ...(method === 'PUT' && { body: '{"value":1}' })
      }
      const { status, json } = await ask(
        urlOf('a'),
        method,
        `/v1/ordered/halley%3Aclasses${rest}`,
        sent
      )
      assert.deepEqual(
        [status, json?.error.code],
        [400, method === 'HEAD' ? undefined : 'KEY_INVALID'],
        request
      )
    }
  })

  await t.test('curl calls and watches, and bad input gets a clear refusal', async () => {
    const origin = 'https://app.example'
    const { json, headers } = await curl('POST /ordered/instances/add', 'page', '[12]', { origin })
    assert.deepEqual(
      [json.value, typeof json.revision, headers['access-control-allow-origin']],
      [12, 'number', origin]
    )
    assert.equal((await curl('POST /ordered/instances/add', 'page')).json.value, 13)
    assert.equal(
      (
        await curl('POST /ordered/instances/add', 'page', '\ufeff[1]\r\n', {
          'content-type': 'text/plain;charset=UTF-8'
        })
      ).json.value,
      14
    )
    assert.equal(
      await refusal('POST /ordered/c/add', 'page', '[1]', { origin: 'https://other.example' }),
      '403 ORIGIN_FOREIGN'
    )
    for (const [request, body, wanted] of [
      ['POST /absent/c/add', '[]', '404 CLASS_UNKNOWN'],
      ['POST /ordered/c/constructor', '[]', '404 METHOD_UNKNOWN'],
      ['POST /ordered/c/add', '["1"]', '400 ARGUMENTS_INVALID'],
      ['POST /ordered/c/add', '12', '400 ARGUMENTS_INVALID'],
      ['POST /ordered/c/add', 'by=12', '400 JSON_INVALID'],
      ['POST /ordered/c/add?args=[1]', '', '400 REQUEST_INVALID'],
      ['POST /ordered/c/echo', `["${'x'.repeat(70_000)}"]`, '413 VALUE_TOO_LARGE'],
      ['POST /ordered/c/d/add', '[]', '404 ROUTE_UNKNOWN'],
      ['POST /ordered/c/fail', '["BUSY"]', '422 BUSY'],
      ['GET /ordered/c/add', undefined, '422 METHOD_WRITES']
    ] as const)
      assert.equal(await refusal(request, 'page', body), wanted, request)

    const stream = await fetch(`${urlOf('b')}/v1/classes/ordered/instances/echo?args=[1]`, {
      headers: bearer('reader')
    })
    let text = ''
    for await (const part of stream.body ?? []) {
      text += Buffer.from(part)
      if (text.includes('}\n\n')) break
    }
    assert.match(text, /^id: \w+\ndata: \{"value":\[1\],"revision":\d+\}$/m)
    const metrics = (await ask(urlOf('a'), 'GET', '/metrics', { headers: bearer('reader') })).text
    assert.match(metrics, /route="\/v1\/classes\/:class\/:id\/:method"/)
    assert.match(metrics, /code="METHOD_THREW"/)
    assert.doesNotMatch(metrics, /TAKEN/)
  })

  await t.test('a visitor sees no positions in the source', async () => {
    for (const method of ['fail', 'spin']) {
      const call = (token: string) =>
        curl(`POST /ordered/positions-${token}/${method}`, token, method === 'fail' ? '["X"]' : '')
      assert.match((await call('writer')).text, /class\.ts/)
      const { status, text } = await call('page')
      assert.equal(status, 422)
      assert.doesNotMatch(text, /class\.ts|"(line|column|stack|file)"/)
    }
  })

  await t.test('a visitor cannot get the answer of another', async () => {
    const add = (id: string, headers = {}) =>
      curl('POST /ordered/ids/add', 'page', '', { 'idempotency-key': id, ...headers })
    for (const id of ['1', 'my-first-booking-for-the-concert-of-tonight'])
      assert.match((await add(id)).json.error.message, /random UUID/)
    const id = randomUUID()
    const as = async (user: string) => ({ 'halley-jwt': await provider.sign(user) })
    const values = []
    for (const headers of [
      {},
      { 'x-forwarded-for': '192.0.2.1' },
      await as('ann'),
      await as('bob'),
      await as('ann')
    ])
      values.push((await add(id, headers)).json.value)
    // The two requests without a user count as one, whatever their address. Ann and Bob each get a
    // run of their own, and Ann's repeat gets her first answer.
    assert.deepEqual(values, [1, 1, 2, 3, 2])
  })

  await t.test(
    'visitors create instances at a limited rate for each address, and users for each user',
    async () => {
      const from = (address: string, id: string, token = 'page') =>
        curl(`POST /merging/${id}/add`, token, '', { 'x-forwarded-for': address })
      let created = 0
      const { status, json, headers } = await until(async () => {
        const answers = await Promise.all(
          Array.from({ length: 10 }, () => from('192.0.2.7', `many-${created++}`))
        )
        return answers.find(({ json }) => json.error?.code === 'TOO_MANY_INSTANCES')
      })
      assert.deepEqual(
        [status, headers['retry-after'], created > 100],
        [429, '1', true],
        json.error.message
      )
      const users = await Promise.all(
        Array.from({ length: 20 }, (_, at) => provider.sign(`user-${at}`))
      )
      const signedIn = (jwt: string, id: string, address: string) =>
        curl(`POST /merging/${id}/add`, 'page', '', {
          'x-forwarded-for': address,
          'halley-jwt': jwt
        })
      // A user has one limit at all addresses, and others at the same address are not affected.
      await until(async () => {
        const answers = await Promise.all(
          Array.from({ length: 10 }, (_, at) =>
            signedIn(users[0]!, `many-${created++}`, `192.0.3.${at}`)
          )
        )
        return answers.some(({ json }) => json.error?.code === 'TOO_MANY_INSTANCES')
      })
      for (const answer of [
        ...(await Promise.all(
          users.slice(1).map((jwt, at) => signedIn(jwt, `cart-${at}`, '192.0.2.7'))
        )),
        await from('192.0.2.7', 'many-0'),
        await from('192.0.2.8', 'more'),
        await from('192.0.2.7', 'most', 'writer')
      ])
        assert.equal(answer.status, 200)
    }
  )

  await t.test('an operator rolls out, lists, rolls back and removes', async () => {
    await curl('PUT /other', 'operator', code)
    await curl('POST /other/one/add', 'writer')
    assert.equal(
      (await curl('PUT /other?percent=10', 'operator', await classCode(source('more() {}')))).json
        .percent,
      10
    )
    assert.equal(
      // The two deploys, and the rollback, which is a version of its own.
      (await curl('POST /other/rollback', 'operator', '{}', JSON_BODY)).json.versions.length,
      3
    )
    assert.equal((await curl('GET ', 'reader')).json.classes.length, 3)
    assert.equal((await curl('GET /other', 'operator')).json.instances, 1)
    assert.equal((await curl('GET /other/instances', 'reader')).status, 403)
    assert.equal((await curl('GET /other/instances', 'operator')).json.instances[0].id, 'one')
    assert.equal(await refusal('PUT /other?percent=half', 'operator', code), '400 REQUEST_INVALID')
    assert.equal(await refusal('PUT /other', 'operator', 'export default {}'), '400 CODE_INVALID')
    assert.equal(await refusal('DELETE /other', 'writer'), '403 RIGHT_MISSING')
    assert.equal((await curl('DELETE /other', 'operator')).status, 200)
    assert.equal(await refusal('POST /other/one/add', 'writer'), '404 CLASS_UNKNOWN')
  })

  await t.test('taking a class from a token ends its watches and its waiting calls', async (t) => {
    await writeFile(tokens, `${TOKENS}call:ordered,merging gone`)
    await gateways.get('a')?.reload()
    const client = connect(t, { nodes: urlOf('a'), token: 'gone' })
    const [lost, kept] = [
      client.object<Counter>('ordered', 'gone', { wait: '1m' }),
      client.object<Counter>('merging', 'gone')
    ]
    const [first, second] = [lost.read.watch(), kept.read.watch()]
    await Promise.all([reaches(first, 0), reaches(second, 0)])
    // The gateway cuts an event stream off, which `fetch` may or may not report as an error.
    const stream = await fetch(`${urlOf('a')}/v1/classes/ordered/gone/read`, {
      headers: bearer('gone')
    })
    const ends = [first.next(), lost.next()].map((ending) =>
      assert.rejects(ending, { code: 'RIGHT_MISSING' })
    )
    ends.push(
      stream.text().then(
        () => {},
        () => {}
      ),
      assert.rejects(curl('POST /ordered/gone/next?wait=1m', 'gone'))
    )
    await until(async () => (await lost.waiters()) === 2)
    await writeFile(tokens, `${TOKENS}call:merging gone`)
    await gateways.get('a')?.reload()
    await Promise.all(ends)
    await kept.add()
    await reaches(second, 1)
    await writeFile(tokens, TOKENS)
    await gateways.get('a')?.reload()
    await assert.rejects(second.next(), { code: 'TOKEN_INVALID' })
  })

  await t.test(
    'calls and watches outlive the leader and their gateway, and a restart',
    async (t) => {
      const leader = nodes.nameOf(
        (await curl('POST /ordered/survivor/read', 'page')).json.coordinator
      )
      const others = [...'abcd'].filter((name) => name !== leader)
      // The client starts at the first node of its list.
      const random = t.mock.method(Math, 'random', () => 0)
      const client = connect(t, { nodes: [leader, ...others].map(urlOf), user: await createUser() })
      random.mock.restore()
      const counter = client.object<Counter>('ordered', 'survivor')
      const results = counter.read.watch()
      await reaches(results, 0)
      const counts: number[] = []
      const callers = Array.from({ length: 4 }, async () => {
        for (let calls = 0; calls < 10; calls++) counts.push(await counter.add())
      })
      await until(() => counts.length >= 4)
      await Promise.all([nodes.stop(leader), gateways.get(leader)?.stop(), ...callers])
      assert.deepEqual(
        counts.sort((a, b) => a - b),
        Array.from({ length: 40 }, (_, at) => at + 1)
      )
      await reaches(results, 40)

      await nodes.start(leader)
      await serve(leader)
      const restarted = connect(t, { nodes: urlOf(leader) })
      assert.equal(await restarted.object<Counter>('ordered', 'survivor').add(), 41)
      // The 7 is from the subtest in which a call waits for a later reply.
      assert.equal(await eventually(() => restarted.object<Counter>('merging', 'later').read()), 7)
      await reaches(results, 41)
    }
  )
})
