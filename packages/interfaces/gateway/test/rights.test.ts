// Every right against every route and every generated method, on every transport. A new route or
// method needs a row here.

import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { Agent, request } from 'node:http'
import test, { type TestContext } from 'node:test'
import { createNode } from 'halley'
import { codeWithPackages } from '../../../../test/support/class-code.ts'
import { IdentityProvider } from '../../../../test/support/identity-provider.ts'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import type { Route } from '../src/call.ts'
import { allRoutes } from '../src/routes/all.ts'
import type { Monitoring } from '../src/routes/operators.ts'
import { startGateway } from '../src/start.ts'
import { FakeNode } from './fake-node.ts'
import { ask as askHttp, bearer, fileOf, JSON_BODY, opened, served } from './served.ts'

/**
 * Each token is named after its right. `call` names the classes of these tests, and `other` another
 * one.
 */
const TOKENS =
  'monitor monitor\nread read\nwrite write\noperate operate\nowned owned\ncall:x,pay,site call\ncall:y other\n'
const HOLDERS = ['none', 'unknown', 'monitor', 'read', 'write', 'operate', 'owned', 'call', 'other']
const WRITE = ['write', 'operate']
const READ = ['read', ...WRITE]

const inBothSpaces = (method: string, ...rests: string[]): string[] =>
  ['objects', 'ordered'].flatMap((space) =>
    rests.map((rest) => `${method} /v1/${space}/:key${rest}`)
  )
const under = (start: string, ...rests: string[]): string[] => rests.map((rest) => start + rest)

const ROUTES: readonly (readonly [holders: readonly string[], routes: readonly string[]])[] = [
  [
    HOLDERS,
    [
      ...under('GET /', 'v1/socket', 'client.js', 'console', 'console/:file', 'healthz', 'readyz'),
      'POST /v1/http/:class/:id'
    ]
  ],
  [
    ['monitor', ...READ],
    [
      'GET /metrics',
      ...under(
        'GET /v1/',
        'status',
        'peers',
        'hints',
        'lookup/:key',
        'figures',
        'health',
        'ring',
        'groups',
        'tracker',
        'tracker/announcements'
      )
    ]
  ],
  [
    READ,
    [
      ...inBothSpaces('GET', '', '/inspect', '/source', '/watch'),
      'GET /v1/classes',
      'GET /v1/releases'
    ]
  ],
  [[...READ, 'owned'], under('GET /v1/owned/:key', '', '/watch')],
  [
    [...READ, 'call', 'other'],
    ['GET /v1/hello', 'GET /v1/user']
  ],
  [
    [...READ, 'call'],
    [
      'GET /v1/classes/:class/:id/:method',
      'GET /v1/queries/:class/:function',
      'POST /v1/queries/:class/:function',
      ...under('GET /v1/workflows/:workflow/:id', '', '/watch')
    ]
  ],
  [
    WRITE,
    [
      ...inBothSpaces('PUT', ''),
      ...inBothSpaces('DELETE', ''),
      'POST /v1/workflows/:workflow/:id/resume',
      ...under('GET /v1/workflows/:workflow/:id/', 'timeline', 'journal')
    ]
  ],
  [[...WRITE, 'owned'], ['PUT /v1/owned/:key']],
  [
    [...WRITE, 'call'],
    [
      'POST /v1/classes/:class/:id/:method',
      'POST /v1/rooms/:class/:id',
      ...under('POST /v1/workflows/:workflow/:id', '', '/signals/:signal', '/cancel')
    ]
  ],
  [
    ['operate'],
    [
      ...inBothSpaces('POST', '/code'),
      ...inBothSpaces('GET', '/logs'),
      ...under(
        'GET /v1/',
        'keys',
        'ordered',
        'ordered/:key/rows',
        'sends/failed',
        'rooms/:class/:id',
        'disks',
        'copy',
        'export',
        'set-aside'
      ),
      ...under('GET /v1/indexes/:class', '', '/:index', '/:index/count'),
      ...under('GET /v1/classes/:class', '', '/instances', '/logs', '/activity'),
      ...under('GET /v1/workflows', '', '/:workflow'),
      ...under(
        'GET /v1/tracker/',
        'swarms',
        'swarms/:infoHash/peers',
        'lists/:list',
        'keys',
        'keys/:passkey',
        'feed'
      ),
      ...under(
        'POST /v1/',
        'ordered/:key/cancel',
        'cuts',
        'compact',
        'repair',
        'leave',
        'recover',
        'import'
      ),
      'GET /v1/sends/traffic',
      ...under('POST /v1/sends', '', '/failed/resend', '/failed/discard'),
      ...under('POST /v1/classes/:class/', 'try-upgrade', 'rollback', 'pause', 'resume', 'hold'),
      ...under('POST /v1/releases', '', '/missing', '/pieces', '/rollback'),
      ...under('POST /v1/tracker/', 'settings', 'lists/:list', 'keys'),
      ...under('PUT /v1/', 'classes/:class', 'tracker/lists/:list', 'tracker/object'),
      ...under(
        'DELETE /v1/',
        'classes/:class',
        'tracker/keys/:passkey',
        'tracker/object',
        'set-aside'
      )
    ]
  ]
]

const ALL_ROUTES = allRoutes(new FakeNode(), {} as Monitoring, AbortSignal.abort())

function holdersOf({ method, path }: Route): readonly string[] {
  return ROUTES.find(([, names]) => names.includes(`${method} ${path}`))?.[0] ?? []
}

function pathOf({ path }: Route): string {
  return path.replace(/:\w+/g, 'x')
}

interface Asked {
  /** `none` sends no token. */
  readonly token: string
  readonly jwt?: string | undefined
  readonly method: string
  readonly path: string
  readonly body?: unknown
}

/** Resolves with the whole answer as text, or with the first event of a stream. */
type Transport = (url: string, asked: Asked) => Promise<string>

async function overHttp(url: string, asked: Asked, agent: Agent | false = false): Promise<string> {
  const { token, jwt, method, path, body } = asked
  const headers = {
    ...(token !== 'none' && bearer(token)),
    ...(jwt && { 'halley-jwt': jwt }),
    ...(body !== undefined && JSON_BODY)
  }
  const sent = request(url, { method, path, headers, agent })
  const [response] = await once(sent.end(JSON.stringify(body)), 'response')
  let text = ''
  for await (const part of response) {
    text += part
    if (/^data:.*\n/m.test(text)) break
  }
  return text
}

/** A call takes the fast path if it follows one with the same headers. */
const overFastPath: Transport = async (url, asked) => {
  if (asked.method !== 'POST') return overHttp(url, asked)
  const [agent, call] = [new Agent({ keepAlive: true, maxSockets: 1 }), { body: [], ...asked }]
  try {
    await overHttp(url, { ...call, path: '/v1/classes/site/a/journal' }, agent)
    return await overHttp(url, call, agent)
  } finally {
    agent.destroy()
  }
}

const overSocket: Transport = async (url, { token, jwt, ...message }) => {
  const { socket, send, ask } = await opened(url)
  try {
    if (token !== 'none') send({ token })
    return JSON.stringify(
      await ask({ id: 1, ...message, ...(jwt && { headers: { 'halley-jwt': jwt } }) })
    )
  } finally {
    socket.terminate()
  }
}

const REFUSED = /"code":"(TOKEN_INVALID|RIGHT_MISSING|RUN_FORBIDDEN)"/

/** A WebSocket carries only some routes, and does not decode their fixed parts. */
const UNSERVED = /"code":"(TOKEN_INVALID|RIGHT_MISSING|ROUTE_UNKNOWN)"/

test('every route has a row', () => {
  assert.deepEqual(
    ALL_ROUTES.map(({ method, path }) => `${method} ${path}`).sort(),
    ROUTES.flatMap(([, names]) => names).sort()
  )
})

test('routes', async (t) => {
  const tokens = await fileOf(t, TOKENS)
  const { gateway } = await served(t, {}, { tokens })
  const { url } = gateway

  await t.test(
    'each admits the tokens of its row, and no others, however it is spelt',
    async () => {
      for (const route of ALL_ROUTES)
        for (const token of HOLDERS) {
          // The routes refuse this parameter after the admission, so none of them acts.
          const asked = { token, method: route.method, path: `${pathOf(route)}?unknown` }
          const [what, isAllowed] = [JSON.stringify(asked), holdersOf(route).includes(token)]
          assert.equal(REFUSED.test(await overHttp(url, asked)), !isAllowed, what)
          if (isAllowed) {
            assert.doesNotMatch(await overSocket(url, asked), REFUSED, what)
            continue
          }
          const encoded = { ...asked, path: asked.path.replace('v1', '%761').replace('/x', '/%78') }
          for (const ask of [overHttp, overSocket])
            for (const one of [asked, encoded]) assert.match(await ask(url, one), UNSERVED, what)
          if (route.method !== 'GET' || route.about.isEndless) continue
          const { status } = await askHttp(url, 'HEAD', asked.path, { headers: bearer(token) })
          assert.ok(status === 401 || status === 403, `HEAD ${what}`)
        }
    }
  )

  await t.test('only an operator acts as a user, or touches the keys of the trackers', async () => {
    for (const route of ALL_ROUTES) {
      const paths = [
        ...(route.about.query?.user
          ? under(pathOf(route), '?user=ann&unknown', '?unknown&%75ser')
          : []),
        ...['halley:tracker%2Fkeys', '%68alley%3atracker%2fkeys'].flatMap((key) =>
          route.path.includes('/:key') ? `${route.path.replace(':key', key)}?unknown` : []
        )
      ]
      for (const path of paths)
        for (const token of holdersOf(route)) {
          const asked = { token, method: route.method, path }
          assert.equal(
            REFUSED.test(await overHttp(url, asked)),
            token !== 'operate',
            JSON.stringify(asked)
          )
          if (token !== 'operate')
            assert.match(await overSocket(url, asked), UNSERVED, JSON.stringify(asked))
        }
    }
  })

  await t.test('the fast path goes by the right that a token has now', async (t) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    t.after(() => agent.destroy())
    const rights = {
      monitor: 'monitor',
      read: 'read',
      owned: 'owned',
      call: 'call:x',
      other: 'call:y'
    }
    for (const route of nonEmpty(ALL_ROUTES.filter(({ about }) => about.isFast)))
      for (const [holder, right] of Object.entries(rights)) {
        const { method } = route
        const asked = {
          token: 'lowered',
          method,
          path: pathOf(route),
          ...(method !== 'GET' && { body: {} })
        }
        const isRefused = async (given: string) => {
          await writeFile(tokens, `${TOKENS}${given} lowered`).then(gateway.reload)
          return REFUSED.test(await overHttp(url, asked, agent))
        }
        assert.deepEqual(
          [await isRefused('write'), await isRefused(right)],
          [false, !holdersOf(route).includes(holder)],
          `${method} ${route.path} with ${right}`
        )
      }
  })
})

test('the public address serves no route of monitors and operators', async (t) => {
  const options = { tokens: await fileOf(t, TOKENS), admin: { host: '127.0.0.1', port: 0 } }
  const { url } = (await served(t, {}, options)).gateway
  for (const route of ALL_ROUTES) {
    const holders = holdersOf(route)
    const isAdmins =
      !holders.includes('none') && (holders.includes('monitor') || !holders.includes('write'))
    const asked = { token: 'operate', method: route.method, path: `${pathOf(route)}?unknown` }
    assert.equal(/ADMIN_ONLY/.test(await overHttp(url, asked)), isAdmins, asked.path)
    if (isAdmins) assert.match(await overSocket(url, asked), /ADMIN_ONLY|ROUTE_UNKNOWN/, asked.path)
  }
})

const PAY = `export default async function pay(card: string) { await comet.receive('go') }
export const allow = ({ caller }) => !caller.user?.endsWith('#bo')`

const SITE = `import { count, http, indexes, migrations, Room } from 'halley-dht/object'
export default class Site extends Room {
  static http = http()
  static indexes = indexes({ byHits: { key: ['hits'] } })
  static migrations = migrations({ none: { each() {} } })
  static senders = { deposit: ['bank'] }
  static async total() { return count(Site, 'byHits') }
  hits: number = 0
  onRequest(request: Request) { return new Response(request.headers.get('cookie')) }
  onJoin() {}
  onLeave() {}
  deposit() {}
  private hidden() {}
  journal() { return 'an ordinary method' }
}`

/**
 * Who may call each method of a run, and who may watch it. Of the users, `allow` refuses only bo.
 */
const RUN_METHODS = {
  start: { POST: [...WRITE, 'call'], GET: [...WRITE, 'call'] },
  signal: { POST: [...WRITE, 'call'], GET: [...WRITE, 'call'] },
  status: { POST: [...WRITE, 'call'], GET: [...READ, 'call'] },
  cancel: { POST: [...WRITE, 'call'], GET: [...WRITE, 'call'] },
  journal: { POST: WRITE, GET: WRITE },
  resume: { POST: WRITE, GET: WRITE }
}

/** What only the node, another instance or the class itself may run. */
const HOOKS = [
  ...[
    'http.onRequest',
    'onRequest',
    'onJoin',
    '#onJoin',
    'onLeave',
    '#onLeave',
    'deposit',
    'hidden'
  ],
  ...['onGet', 'onPut', 'onUpdate', 'onUpgrade', 'onDelete', 'onTimer', 'onMessage', 'onAnswer'],
  ...['startAs', 'startFor', 'subscribe', 'ended', 'constructor', '__proto__']
]

const FORGED = [{ url: 'https://other.test/', method: 'GET', headers: [['cookie', 'a=1']] }]

test('generated methods', async (t) => {
  const provider = await IdentityProvider.start()
  t.after(() => provider[Symbol.asyncDispose]())
  const tokens = await fileOf(t, TOKENS)
  const node = await createNode({ listen: [], n: 1, workers: 1, ...provider.options })
  const gateway = await startGateway(node, {
    host: '127.0.0.1',
    port: 0,
    tokens,
    onNotice: () => {}
  })
  t.after(() => gateway.stop().then(() => node.stop()))
  const { url } = gateway
  const pay = await node.classes.deploy('pay', { code: await codeWithPackages(PAY) })
  const site = await node.classes.deploy('site', { code: await codeWithPackages(SITE) })
  for (const id of ['one', 'kept']) await node.workflow('pay', id).start('card-4242')
  const [ann, bo] = [await provider.sign('ann'), await provider.sign('bo')]
  const connect = async (t: TestContext, token: string) => {
    const client = await opened(url)
    t.after(() => client.socket.terminate())
    client.send({ token })
    return client
  }

  await t.test('each has a row', async () => {
    const methods = Object.keys(RUN_METHODS).join(', ')
    await assert.rejects(node.classes.call('pay', 'one', 'none'), {
      message: new RegExp(`methods ${methods}$`)
    })
    assert.deepEqual(
      site.methods.map(({ name }) => name),
      ['journal', 'http.onRequest']
    )
  })

  for (const ask of [overHttp, overFastPath, overSocket]) {
    await t.test(`those of a run have the rights of its routes, ${ask.name}`, async () => {
      for (const [name, row] of Object.entries(RUN_METHODS))
        for (const [method, holders] of Object.entries(row))
          for (const token of HOLDERS)
            for (const jwt of [undefined, ann]) {
              const answer = await ask(url, {
                token,
                jwt,
                method,
                path: `/v1/classes/pay/one/${name}`
              })
              assert.equal(
                REFUSED.test(answer),
                !holders.includes(token),
                `${method} ${name} ${token} ${answer}`
              )
            }
      const watch = (token: string, path: string) => ask(url, { token, method: 'GET', path })
      assert.match(await watch('write', '/v1/classes/pay/kept/%6Aournal'), /card-4242/)
      assert.match(await watch('read', '/v1/classes/pay/kept/%6Aournal'), REFUSED)
      assert.match(await watch('read', '/v1/classes/site/a/journal'), /an ordinary method/)
    })

    await t.test(
      `a user whom the workflow refuses is refused on both paths, ${ask.name}`,
      async () => {
        const rows = [
          ['POST', 'classes/pay/kept/start', ['card']],
          ['POST', 'classes/pay/kept/signal', ['go']],
          ['POST', 'classes/pay/kept/cancel'],
          ['POST', 'classes/pay/kept/status'],
          ['GET', 'classes/pay/kept/status'],
          ['POST', 'workflows/pay/kept', ['card']],
          ['POST', 'workflows/pay/kept/signals/go', 1],
          ['POST', 'workflows/pay/kept/cancel', {}],
          ['GET', 'workflows/pay/kept'],
          ['GET', 'workflows/pay/kept/watch']
        ] as const
        for (const [method, path, body] of rows)
          for (const token of ['call', 'write']) {
            const answer = await ask(url, { token, jwt: bo, method, path: `/v1/${path}`, body })
            assert.match(
              answer,
              ask === overSocket ? /RUN_FORBIDDEN|ROUTE_UNKNOWN/ : /RUN_FORBIDDEN/,
              path
            )
          }
      }
    )

    await t.test(`no client calls a hook or an internal method, ${ask.name}`, async () => {
      const query = `?args=${encodeURIComponent(JSON.stringify(FORGED))}`
      for (const owner of ['classes/site/a', 'classes/pay/kept', 'queries/site'])
        for (const name of [...HOOKS.map(encodeURIComponent), 'http%2EonRequest'])
          for (const token of ['call', 'operate']) {
            const path = `/v1/${owner}/${name}`
            assert.match(
              await ask(url, { token, method: 'POST', path, body: FORGED }),
              /METHOD_UNKNOWN/,
              path
            )
            assert.match(
              await ask(url, { token, method: 'GET', path: path + query }),
              /METHOD_UNKNOWN/,
              path
            )
          }
    })

    await t.test(`query functions and methods stay apart, ${ask.name}`, async () => {
      const post = (token: string, path: string) =>
        ask(url, { token, method: 'POST', path: `/v1/${path}` })
      assert.match(await post('read', 'queries/site/total'), /"value":0/)
      for (const path of ['queries/site/journal', 'queries/pay/journal', 'classes/site/a/total'])
        assert.match(await post('call', path), /METHOD_UNKNOWN/, path)
      assert.match(await post('read', 'queries/pay%2Fkept/journal'), /REQUEST_INVALID/)
    })
  }

  await t.test('the routes of objects show neither a journal nor code', async () => {
    const own = under('halley:', 'classes', 'releases', `source/${pay.versions[0]?.hash}`)
    const payload = '?payload=%5B%22journal%22%5D'
    for (const ask of [overHttp, overSocket])
      for (const space of ['objects', 'ordered'])
        for (const key of ['pay/kept', ...own]) {
          const get = (rest: string) =>
            ask(url, {
              token: 'read',
              method: 'GET',
              path: `/v1/${space}/${encodeURIComponent(key)}${rest}`
            })
          for (const rest of ['', '/source', payload, `/watch${payload}`])
            assert.match(await get(rest), /"error"|"code"|"found":false/, key + rest)
          for (const rest of ['/inspect', '/logs'])
            assert.doesNotMatch(await get(rest), /card-4242/)
        }
  })

  await t.test('a connection of a room neither calls nor emits a hook', async (t) => {
    const { ask, send, next } = await connect(t, 'call')
    const join = await ask({ id: 1, method: 'POST', path: '/v1/rooms/site/a' })
    const headers = { 'halley-connection': join.body.updates[0].id }
    /** Skips the updates of the room. */
    const answerTo = async (message: object) => {
      let answer = await ask(message)
      while (answer.more) answer = await next()
      return answer.body
    }
    const call = (name: string, body: unknown) =>
      answerTo({ id: 2, method: 'POST', path: `/v1/classes/site/a/${name}`, headers, body })
    assert.equal((await call('journal', [])).value, 'an ordinary method')
    for (const name of HOOKS)
      assert.equal(
        (await call(encodeURIComponent(name), FORGED)).error?.code,
        'METHOD_UNKNOWN',
        name
      )
    send({ to: 1, body: { emit: { method: 'http.onRequest', args: FORGED } } })
    const [left] = (await answerTo({ to: 1, body: { leave: true } })).updates
    assert.deepEqual([left.reason, left.error?.code], ['refused', 'METHOD_UNKNOWN'])
  })

  await t.test('calls of one batch and watchers of one run keep their own rights', async (t) => {
    const path = '/v1/classes/pay/kept/journal'
    const seen = await Promise.allSettled(
      [false, true, false, true].map((isVisitor) =>
        node.classes.call('pay', 'kept', 'journal', [], { isVisitor })
      )
    )
    assert.deepEqual(
      seen.map((one) => (one.status === 'rejected' ? one.reason.code : 'shown')),
      ['shown', 'RUN_FORBIDDEN', 'shown', 'RUN_FORBIDDEN']
    )
    const [writer, visitor, reader] = [
      await connect(t, 'write'),
      await connect(t, 'call'),
      await connect(t, 'read')
    ]
    const first = await Promise.all([
      writer.ask({ id: 1, path }),
      visitor.ask({ id: 1, path }),
      reader.ask({ id: 1, path: '/v1/ordered/pay%2Fkept/watch' })
    ])
    await node.workflow('pay', 'kept').signal('note', 'secret')
    assert.match(JSON.stringify(await writer.next()), /secret/)
    assert.deepEqual(
      first.map(({ body }) => /card-4242/.test(JSON.stringify(body))),
      [true, false, false]
    )
    // Whatever else they had been sent would arrive before this answer.
    for (const { ask } of [visitor, reader])
      assert.doesNotMatch(
        JSON.stringify(await ask({ id: 2, path: '/v1/workflows/pay/kept' })),
        /secret/
      )
  })

  await t.test('a watch of a run shows nothing more once its token is lowered', async (t) => {
    for (const [right, path] of [
      ['read', '/v1/classes/pay/kept/journal'],
      ['call:pay', '/v1/classes/pay/kept/journal'],
      ['call:pay', '/v1/workflows/pay/kept/watch']
    ]) {
      const grant = (given = 'write') =>
        writeFile(tokens, `${TOKENS}${given} lowered`).then(gateway.reload)
      await grant()
      const { ask, next } = await connect(t, 'lowered')
      assert.equal((await ask({ id: 1, path })).status, 200)
      await grant(right)
      await node.workflow('pay', 'kept').signal('note', 'secret')
      assert.equal((await next()).body.error?.code, 'RIGHT_MISSING', `${right} ${path}`)
    }
  })
})
