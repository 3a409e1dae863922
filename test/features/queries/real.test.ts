// Query functions and indexes through the client, plain HTTP, the commands and a browser: three
// real nodes, with tokens and an identity provider.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { readObject } from '@halley/aso'
import { type Client, type ClientOptions, createClient, createUser } from '@halley/client'
import { startGateway } from '@halley/gateway'
import { METHOD_RUNS, type MethodRun } from '@halley/model'
import { build } from 'esbuild'
import type Lot from '../../../examples/auction/lot.ts'
import { keepLive, type Live } from '../../../packages/interfaces/client/src/react/live.ts'
import { prove } from '../../../packages/interfaces/client/src/user.ts'
import {
  NO_BROWSER,
  servePage,
  startBrowser
} from '../../../packages/interfaces/client/test/browser.ts'
import { ask, bearer, fileOf } from '../../../packages/interfaces/gateway/test/served.ts'
import { captured } from '../../../packages/tools/cli/test/captured.ts'
import { classCode } from '../../support/class-code.ts'
import { IdentityProvider, inSeconds } from '../../support/identity-provider.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { LIMIT_MS, until } from '../../support/wait.ts'

/** What the page of the test has. */
declare const client: Client

/**
 * Each line has a right and a token. `page` and `stranger` are visitors, who may call one class.
 */
const TOKENS = 'call:lot page\ncall:other stranger\nwrite writer\noperate operator\n'

test('queries', async (t) => {
  await using provider = await IdentityProvider.start()
  await using nodes = new Nodes(provider.options)
  await nodes.start('abc')
  const node = nodes.at('a')
  const origin = await servePage(t, () => '<title>Auction</title>')
  const tokens = await fileOf(t, TOKENS)
  const gateway = await startGateway(node, {
    host: '127.0.0.1',
    port: 0,
    tokens,
    origins: [origin],
    onNotice: () => {}
  })
  await using _ = { [Symbol.asyncDispose]: () => gateway.stop() }
  const { url } = gateway
  const connect = (t: TestContext, options: ClientOptions = {}) => {
    const client = createClient({ nodes: url, token: 'page', timeoutMs: LIMIT_MS, ...options })
    t.after(() => client.close())
    return client
  }
  /** Sends a request as `curl -d` does. Returns the body, or the status and code of an error. */
  const curl = async (request: string, token: string, body?: string, headers = {}) => {
    const [method = '', path = ''] = request.split(' ')
    const form = body !== undefined && { 'content-type': 'application/x-www-form-urlencoded' }
    const sent = {
      headers: { ...bearer(token), ...form, ...headers },
      ...(body !== undefined && { body })
    }
    const { status, json } = await ask(url, method, path, sent)
    return status === 200 ? json : `${status} ${json.error.code}`
  }
  const code = await readObject(new URL('../../../examples/auction/lot.ts', import.meta.url))
  await node.classes.deploy('lot', { code })
  const lot = (user: string, id: string) =>
    nodes.at('b').object<Lot>('lot', id, { actAs: { user } })
  const ends = [1, 2].map((days) => new Date(Date.now() + days * 86_400_000)) as [Date, Date]
  // The subtests share these lots, and each sees the bids of the earlier ones. The terminal escape
  // in the clock's title and the user "12", who looks like a number, are for the commands.
  await lot('sam', 'vase').offer('a vase', 10, ends[0])
  await lot('sam', 'clock').offer('a \u001b[31mclock', 10, ends[1])
  await lot('12', 'vase').bid(11)

  await t.test('a visitor calls and watches a function, and pays for it', async (t) => {
    const paid: MethodRun[] = []
    const onRun = (run: unknown) => paid.push(run as MethodRun)
    subscribe(METHOD_RUNS, onRun)
    t.after(() => unsubscribe(METHOD_RUNS, onRun))
    const { endingSoon } = connect(t).queries<typeof Lot>('lot')
    assert.deepEqual((await endingSoon(undefined)).lots[0], {
      id: 'vase',
      endsAt: ends[0],
      title: 'a vase',
      price: 11
    })
    // For two queries, and for the function.
    assert.deepEqual(
      paid.map(({ path, ms }) => ms > 0 && path),
      Array(3).fill('lot/endingSoon')
    )
    await using results = endingSoon.watch()
    assert.equal((await results.next()).value?.value?.lots[0]?.price, 11)
    await lot('ann', 'vase').bid(12)
    assert.equal((await results.next()).value?.value?.lots[0]?.price, 12)
    assert.ok(paid.some(({ isWatch }) => isWatch))
    await assert.rejects(endingSoon(1 as never), { code: 'ARGUMENTS_INVALID' })
    await assert.rejects(endingSoon('no cursor'), { code: 'REQUEST_INVALID' })
    await assert.rejects(connect(t).queries('lot').nothing!.watch().next(), {
      code: 'METHOD_UNKNOWN'
    })
  })

  await t.test('a function sees users with keys and with JWTs, and no forged ones', async (t) => {
    const user = await createUser()
    const signed = connect(t, { user })
    await signed.object<Lot>('lot', 'clock').bid(20)
    const signedIn = connect(t, { jwt: await provider.sign('ben') })
    await signedIn.object<Lot>('lot', 'clock').bid(30)
    for (const [one, status] of [
      [signed, 'outbid'],
      [signedIn, 'leading']
    ] as const) {
      const { myBids } = one.queries<typeof Lot>('lot')
      await using results = myBids.watch()
      for (const result of [await myBids(), (await results.next()).value?.value])
        assert.deepEqual(
          result?.bids.map((bid) => bid.status),
          [status]
        )
    }
    const path = 'POST /v1/queries/lot/myBids'
    const withProof = async (key: string, payload: string[]) =>
      curl(path, 'page', '[]', {
        'halley-proof': await prove(user, { op: 'get', key, payload }, {})
      })
    assert.equal((await withProof('lot/', ['myBids'])).value.bids.length, 1)
    assert.equal(await withProof('lot/', ['endingSoon']), '403 PROOF_INVALID')
    assert.equal(await withProof('lot/clock', ['myBids']), '403 PROOF_INVALID')
    assert.equal(await curl(`${path}?user=ann`, 'page'), '403 RIGHT_MISSING')
    assert.equal(await curl(path, 'page'), '422 USER_MISSING')
  })

  await t.test('a watch ends when its JWT expires', async () => {
    const jwt = await provider.sign('ben', { exp: inSeconds(2) })
    const read = async () => {
      for await (const _ of node.classes.watchQuery('lot', 'myBids', [], { jwt }));
    }
    await assert.rejects(read, { code: 'JWT_EXPIRED' })
  })

  await t.test(
    'only operators reach an index directly, and visitors only their class',
    async () => {
      assert.equal(await curl('POST /v1/queries/lot/endingSoon', 'stranger'), '403 RIGHT_MISSING')
      assert.equal(await curl('GET /v1/queries/lot/endingSoon', 'stranger'), '403 RIGHT_MISSING')
      for (const path of ['', '/bids', '/bids/count'])
        for (const token of ['page', 'writer'])
          assert.equal(await curl(`GET /v1/indexes/lot${path}`, token), '403 RIGHT_MISSING')
      const before = (date: string) =>
        `where=${encodeURIComponent(JSON.stringify({ endsAt: { lt: date } }))}`
      const get = (rest: string) => curl(`GET /v1/indexes/lot/${rest}`, 'operator')
      assert.deepEqual(await get(`ending/count?${before(ends[1].toISOString())}`), { count: 1 })
      assert.equal((await get('ending?reverse=true&limit=1')).items[0].id, 'clock')
      for (const wrong of [
        before('2026-02-30'),
        'limit=ten',
        'limit=0',
        'where=[]',
        'where={"title":1}',
        'after=x'
      ])
        assert.equal(
          await get(`ending?${encodeURI(decodeURIComponent(wrong))}`),
          '400 REQUEST_INVALID',
          wrong
        )
      for (const name of ['endng', 'constructor'])
        assert.equal(await get(name), '404 INDEX_UNKNOWN')
    }
  )

  await t.test('the commands call functions, read indexes and show their state', async () => {
    const halley = (...args: string[]) => captured(...args, '--node', url, '--token', 'operator')
    assert.match(
      (await halley('query', 'lot', 'myBids', '--user', 'ann')).out,
      /"status": "leading"/
    )
    assert.equal((await halley('query', 'lot', 'myBids')).code, 3)
    assert.match((await halley('logs', 'lot')).out, /myBids failed: .*USER_MISSING/)
    const { methods } = await node.activity.summary('lot')
    assert.ok(methods.some(({ name, errors }) => name === 'myBids' && errors > 0))
    const first = await halley('index', 'lot', 'ending', '--limit', '1')
    assert.match(first.out, /id +endsAt +title +price\n *vase +\S+ +"a vase" +12/)
    const rest = await halley(
      'index',
      'lot',
      'ending',
      '--after',
      /--after (\S+)/.exec(first.err)?.[1] ?? ''
    )
    assert.match(rest.out, /price\n *clock .*"a \\u001b\[31mclock"/)
    assert.equal(
      // One line for each bid so far: two on the vase, and two on the clock.
      (await halley('index', 'lot', 'bids', '--all', '--limit', '1', '--json')).out
        .trim()
        .split('\n').length,
      4
    )
    assert.equal(
      (await halley('index', 'lot', 'bids', '12', '--gte', '2020-01-01', '--count')).out.trim(),
      '1'
    )
    assert.match(
      (await halley('index', 'lot', 'ending', '2020-01-01', '--gt', '1')).err,
      /the key has only 1 field: endsAt/
    )
    const counted = async (...args: string[]) =>
      (await halley('index', 'lot', ...args, '--count')).out.trim()
    assert.equal(await counted('bids', '{"in":["12","nobody"]}'), '1')
    assert.equal(
      await counted('ending', '--filter', '{"price":{"gt":12},"endsAt":{"gt":"2020-01-01"}}'),
      '1'
    )
    assert.equal(await counted('ending', JSON.stringify({ in: [ends[1]] })), '1')
    assert.match(
      (await halley('index', 'lot', 'ending', '--filter', 'open')).err,
      /a filter must be an object/
    )
    assert.match((await halley('index', 'lot', 'endng')).err, /has no index "endng"; it has/)
    assert.match((await halley('index', 'lot')).out, /ending +endsAt +2 +[\d,]+ +ready/)
    const status = (await halley('class', 'status', 'lot', '--wait')).out
    assert.match(
      status,
      /queries +endingSoon\(after\?: string\).*bids +bids.user, endsAt, bids.amount +4 +[\d,]+ +ready/s
    )
  })

  await t.test('a page in a browser watches a function', { skip: NO_BROWSER }, async (t) => {
    const page = await (await startBrowser(t)).newPage()
    await page.goto(origin)
    const entryPoints = [
      fileURLToPath(new URL('../../../packages/interfaces/client/src/index.ts', import.meta.url))
    ]
    const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false })
    const content = `${outputFiles[0]?.text}\nwindow.client = createClient({ nodes: '${url}', token: 'page' })`
    await page.addScriptTag({ type: 'module', content })
    await page.waitForFunction('window.client')
    await page.exposeFunction('bid', () => lot('ann', 'vase').bid(99))
    const seen = await page.evaluate(async () => {
      for await (const { value } of client.queries<typeof Lot>('lot').endingSoon.watch()) {
        if (value?.lots[0]?.price === 99) return value.lots[0].endsAt.getTime()
        await (globalThis as unknown as { bid(): Promise<void> }).bid()
      }
      return undefined
    })
    assert.equal(seen, ends[0].getTime())
  })

  await t.test(
    'every way in marks a provisional count or fails, and a watch gets the complete one',
    async (t) => {
      const deploy = async (onUpgrade: string) => {
        const code = await classCode(`import { count, indexes } from 'halley-dht/object'
      export default class Note {
        static indexes = indexes({ all: { key: ['rank'] } })
        rank = 0
        static async none() { return count(Note, 'all', { where: { rank: 0 } }) }
        save() { this.rank = 1 }
        onUpgrade() { ${onUpgrade} }
      }`)
        await node.classes.deploy('note', { code })
      }
      await deploy('')
      for (const id of ['a', 'b']) await node.classes.call('note', id, 'save')
      await deploy("throw new Error('no')")
      const { value, isProvisional } = await curl('POST /v1/queries/note/none', 'operator', '[]')
      assert.deepEqual([value, isProvisional], [0, true])
      const { err } = await captured('query', 'note', 'none', '--node', url, '--token', 'operator')
      assert.match(err, /may miss some/)

      const { none } = connect(t, { token: 'operator' }).queries('note')
      await assert.rejects(none!(), { code: 'INDEX_BUILDING' })
      let hook: Live<unknown> | undefined
      const live = keepLive(none!, {
        followsUser: true,
        async run(show) {
          for await (const state of none!.watch()) show(state)
        }
      })((state) => {
        hook = state
      })
      t.after(live.stop)
      await until(() => hook)
      assert.deepEqual(hook, { value: 0, isProvisional: true, isLoading: false })
      await deploy('')
      await until(() => isDeepStrictEqual(hook, { value: 0, isLoading: false }))
    }
  )
})
