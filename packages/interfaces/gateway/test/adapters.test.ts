// One list of cases, run against each of the three adapters: fastify, the fast path and the
// WebSocket.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { writeFile } from 'node:fs/promises'
import { Agent } from 'node:http'
import test, { type TestContext } from 'node:test'
import { sha256 } from '@halley/model'
import type { FastifyInstance } from 'fastify'
import { type GetResult, HalleyError } from 'halley'
import { ABSENT, type Asked, conflictOf, GOT } from './fake-node.ts'
import { ask, bearer, fileOf, type Got, JSON_BODY, opened, type Served, served } from './served.ts'

interface Request {
  readonly method?: string
  readonly path?: string
  readonly headers?: Record<string, string>
  readonly body?: object
  readonly token?: string
  readonly origin?: string
}

interface Case extends Request {
  /** Runs after the client has connected. */
  readonly before?: (served: Served, setTokens: (text: string) => Promise<void>) => unknown
  /**
   * The request that opens the connection of the fast path. Default: a get with the same headers.
   */
  readonly first?: Request
  /** The fast path answers this case itself. It passes all others to fastify. */
  readonly isFast?: boolean
  readonly status: number
  /** Of the error. */
  readonly code?: string
  /** Some properties of the answer's body. */
  readonly answer?: Record<string, unknown>
  readonly answerHeaders?: Record<string, string>
  /** Headers that a WebSocket does not send. */
  readonly httpHeaders?: Record<string, string>
  /** The one call that reaches the node. Absent: there is none. */
  readonly asked?: Asked | undefined
}

const PATH = '/v1/objects/k'
const address = '127.0.0.1'
const GET: Asked = { op: 'get', key: 'k', options: { address } }
const SIBLINGS = ['one', 'two'].map((value) => ({ value, version: `${value}:1` }))

function getting(result: GetResult | Error): Pick<Case, 'before'> {
  return {
    before: ({ node }) => {
      node.getting = () =>
        result instanceof Error ? Promise.reject(result) : Promise.resolve(result)
    }
  }
}

const FAST_GET = { isFast: true, asked: GET } as const
const FAST_PUT = {
  first: { method: 'PUT', body: { value: 'the first' } },
  isFast: true,
  method: 'PUT',
  body: { value: 1, w: 3 },
  status: 200,
  asked: { op: 'put', key: 'k', options: { address, value: 1, w: 3 } }
} as const
const CALL = {
  first: { method: 'POST', path: '/v1/classes/other/one/free', body: [] },
  method: 'POST',
  path: '/v1/classes/seats/concert-7/book',
  body: [12]
}
const LARGE = 'x'.repeat(20_000)
const idempotencyScope = sha256('scope of writer').slice(0, 24)

const CASES: Record<string, Case> = {
  'a get': {
    ...FAST_GET,
    ...getting({ ...GOT, value: new Uint8Array([104, 105]) }),
    status: 200,
    answer: { value: { $bytes: 'aGk=' }, version: GOT.version },
    answerHeaders: { etag: '"ctx.1"', 'halley-context': 'ctx.1' }
  },
  'concurrent versions': {
    ...FAST_GET,
    ...getting(conflictOf(SIBLINGS)),
    status: 300,
    code: 'CONFLICT',
    answer: { siblings: SIBLINGS },
    answerHeaders: { etag: '"ctx.1-2"' }
  },
  'a missing object': {
    ...FAST_GET,
    ...getting(ABSENT),
    status: 404,
    code: 'NOT_FOUND',
    answerHeaders: { 'halley-context': 'ctx.2' }
  },
  'a busy node': {
    ...FAST_GET,
    ...getting(new HalleyError('BUSY', 'é', { retryAfterMs: 1_500 })),
    status: 429,
    code: 'BUSY',
    answerHeaders: { 'retry-after': '2' }
  },
  'an unmet quorum': {
    ...FAST_GET,
    ...getting(new HalleyError('READ_QUORUM_UNMET', 'too few')),
    status: 503,
    code: 'READ_QUORUM_UNMET',
    httpHeaders: { 'retry-after': '1' }
  },
  'a bug in the node': {
    ...FAST_GET,
    ...getting(new TypeError('a bug')),
    status: 500,
    code: 'INTERNAL'
  },
  'a pinned get': {
    isFast: true,
    headers: { 'Halley-Pin': 'ff' },
    status: 200,
    asked: { ...GET, options: { address, pin: 'ff' } }
  },
  'a malformed header': {
    isFast: true,
    headers: { 'Halley-Elapsed': '1' },
    status: 400,
    code: 'REQUEST_INVALID'
  },
  'a get in flight when the gateway stops': {
    ...FAST_GET,
    before: ({ node, gateway }) => {
      node.getting = async () => {
        void gateway.stop()
        return GOT
      }
    },
    status: 200,
    httpHeaders: { connection: 'close' }
  },
  'a token that survives a reload': {
    ...FAST_GET,
    before: (_, setTokens) => setTokens('read writer'),
    status: 200
  },
  'a token that has lost its right': {
    before: (_, setTokens) => setTokens('monitor writer'),
    status: 403,
    code: 'RIGHT_MISSING'
  },
  'a revoked token': {
    before: (_, setTokens) => setTokens('write other'),
    status: 401,
    code: 'TOKEN_INVALID'
  },
  'an unknown token': { token: 'unknown', status: 401, code: 'TOKEN_INVALID' },
  'a write with the right to read': {
    token: 'reader',
    method: 'DELETE',
    status: 403,
    code: 'RIGHT_MISSING'
  },
  'a deploy at the public address': {
    token: 'operator',
    method: 'POST',
    path: `${PATH}/code`,
    body: { code: '' },
    status: 403,
    code: 'ADMIN_ONLY'
  },
  'a foreign page': { origin: 'https://foreign.example', status: 403, code: 'ORIGIN_FOREIGN' },
  'an unchanged object': {
    ...getting({ ...GOT, usage: { instructions: 0, steps: 0, memory: 0 } }),
    headers: { 'If-None-Match': '"ctx.1"' },
    status: 304,
    asked: GET
  },
  'an encoded key and a query': {
    path: '/v1/objects/caf%C3%A9%2F1?payload=%7B%22a%22%3A1%7D&wait=5s',
    status: 200,
    asked: { op: 'get', key: 'café/1', options: { address, payload: { a: 1 }, wait: '5s' } }
  },
  'a malformed key': { path: '/v1/objects/%zz', status: 400, code: 'URL_INVALID' },
  'an unknown parameter': { path: `${PATH}?pay=1`, status: 400, code: 'REQUEST_INVALID' },
  'a put': FAST_PUT,
  'a put with another idempotency key': {
    ...FAST_PUT,
    first: { ...FAST_PUT.first, headers: { 'Idempotency-Key': 'earlier' } },
    headers: { 'Idempotency-Key': 'later' },
    asked: {
      op: 'put',
      key: 'k',
      options: { address, value: 1, w: 3, idempotencyKey: 'later', idempotencyScope }
    }
  },
  'a put that is too large for the fast path': {
    ...FAST_PUT,
    isFast: false,
    body: { value: LARGE, w: 3 },
    asked: { op: 'put', key: 'k', options: { address, value: LARGE, w: 3 } }
  },
  'a put whose token has lost its right': {
    ...FAST_PUT,
    isFast: false,
    before: (_, setTokens) => setTokens('read writer'),
    status: 403,
    code: 'RIGHT_MISSING',
    asked: undefined
  },
  'a call': {
    ...CALL,
    isFast: true,
    before: ({ node }) => {
      node.classes.call = async (...call) => ({
        value: call.slice(0, 4) as never,
        usage: GOT.usage,
        coordinator: 'nodeA'
      })
    },
    status: 200,
    answer: { value: ['seats', 'concert-7', 'book', [12]] }
  },
  'a call of a class that the token is not for': {
    ...CALL,
    first: { ...CALL.first, path: '/v1/classes/seats/a/book', token: 'visitor' },
    token: 'visitor',
    path: '/v1/classes/accounts/a/book',
    status: 403,
    code: 'RIGHT_MISSING'
  },
  'a conditional put': {
    method: 'PUT',
    headers: { 'If-None-Match': '*' },
    body: { value: 1, w: 3 },
    status: 200,
    answerHeaders: { etag: '"ctx.0-0"', 'halley-context': 'ctx.0' },
    asked: { op: 'put', key: 'k', options: { address, value: 1, w: 3, ifNoneMatch: '*' } }
  },
  'a misspelt property': {
    method: 'PUT',
    body: { vlaue: 1 },
    status: 400,
    code: 'REQUEST_INVALID'
  },
  'a put without a body': { method: 'PUT', status: 400, code: 'REQUEST_INVALID' },
  'a delete': {
    method: 'DELETE',
    path: `${PATH}?payload=1`,
    headers: { 'Halley-Context': 'ctx.1' },
    status: 200,
    asked: { op: 'delete', key: 'k', options: { address, payload: 1, context: 'ctx.1' } }
  },
  inspect: {
    path: `${PATH}/inspect`,
    status: 200,
    answerHeaders: { 'halley-context': 'ctx.3' },
    asked: { op: 'inspect', key: 'k' }
  },
  'the source of a plain value': {
    path: `${PATH}/source`,
    status: 404,
    code: 'NOT_FOUND',
    asked: { op: 'source', key: 'k' }
  },
  'a route that needs no token': {
    token: 'unknown',
    path: '/healthz',
    status: 200,
    answer: { status: 'ok' }
  },
  'an unknown path': { path: '/nowhere', status: 404, code: 'ROUTE_UNKNOWN' },
  'a wrong method': {
    method: 'POST',
    body: { value: 1 },
    status: 405,
    code: 'METHOD_NOT_ALLOWED',
    httpHeaders: { allow: 'PUT, GET, HEAD, DELETE' }
  }
}

/** Connects, and returns a function that sends the request. */
type Adapter = (
  t: TestContext,
  url: string,
  request: Case
) => Promise<() => Promise<Omit<Got, 'text'>>>

function overHttp(url: string, request: Request, agent?: Agent): Promise<Got> {
  const { method = 'GET', path = PATH, headers, body, token = 'writer', origin } = request
  return ask(url, method, path, {
    headers: { ...headers, ...bearer(token), ...(origin && { origin }), ...(body && JSON_BODY) },
    ...(body && { body: JSON.stringify(body) }),
    ...(agent && { agent })
  })
}

const ADAPTERS: Record<string, Adapter> = {
  fastify: async (_, url, request) => () => overHttp(url, request),
  'the fast path': async (t, url, request) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    t.after(() => agent.destroy())
    // The fast path only serves a connection whose first request has been admitted.
    await overHttp(url, request.first ?? { headers: request.headers ?? {} }, agent)
    return () => overHttp(url, request, agent)
  },
  'a WebSocket': async (
    _,
    url,
    { method, path = PATH, headers, body, token = 'writer', origin }
  ) => {
    const client = await opened(url, origin === undefined ? {} : { origin })
    return async () => {
      const answer = await client.ask({ token, id: 1, method, path, headers, body })
      return { status: answer.status, headers: answer.headers ?? {}, json: answer.body }
    }
  }
}

/** Starts a gateway with tokens, and counts the requests that reach fastify. */
async function start(t: TestContext) {
  const tokens = await fileOf(
    t,
    'read reader\nwrite writer\noperate operator\ncall:seats visitor\n'
  )
  const seen = { requests: 0 }
  const count = (created: unknown) =>
    (created as { fastify: FastifyInstance }).fastify.addHook(
      'onRequest',
      async () => void seen.requests++
    )
  subscribe('fastify.initialization', count)
  const gateway = await served(t, {}, { tokens, admin: { host: address, port: 0 } }).finally(() =>
    unsubscribe('fastify.initialization', count)
  )
  const setTokens = async (text: string) => {
    await writeFile(tokens, text)
    await gateway.gateway.reload()
  }
  return { ...gateway, seen, setTokens }
}

function assertIncludes(
  actual: Record<string, unknown>,
  expected: Record<string, unknown> = {}
): void {
  for (const [name, value] of Object.entries(expected)) assert.deepEqual(actual[name], value, name)
}

for (const [name, expected] of Object.entries(CASES))
  test(name, async (t) => {
    const answers: unknown[] = []
    for (const [adapter, connect] of Object.entries(ADAPTERS))
      await t.test(adapter, async (t) => {
        const started = await start(t)
        const { gateway, node, faults, seen, setTokens } = started
        const send = await connect(t, gateway.url, expected)
        await expected.before?.(started, setTokens)
        node.asked.length = 0
        seen.requests = 0
        faults.length = 0
        const { status, headers, json } = await send()
        assert.deepEqual([status, json?.error?.code], [expected.status, expected.code])
        answers.push([json, headers.etag])
        assertIncludes(json, expected.answer)
        assertIncludes(headers, expected.answerHeaders)
        assert.deepEqual(node.asked, expected.asked ? [expected.asked] : [])
        assert.equal(faults.length, expected.code === 'INTERNAL' ? 1 : 0)
        if (adapter === 'a WebSocket') return
        assertIncludes(headers, expected.httpHeaders)
        const isFast = adapter === 'the fast path' && expected.isFast === true
        // Fastify refuses a malformed path before its hooks run.
        if (expected.code !== 'URL_INVALID')
          assert.equal(seen.requests, isFast ? 0 : 1, 'requests that reached fastify')
      })
    for (const answer of answers)
      assert.deepEqual(answer, answers[0], 'all adapters send the same body and ETag')
  })

test('a call with a condition is refused, since it would run regardless', async (t) => {
  const { gateway } = await start(t)
  for (const connect of Object.values(ADAPTERS)) {
    const send = await connect(t, gateway.url, {
      ...CALL,
      headers: { 'If-Match': '*' },
      status: 400
    })
    assert.match((await send()).json.error.message, /If-Match/)
  }
})
