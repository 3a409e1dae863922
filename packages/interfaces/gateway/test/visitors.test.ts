// The right `call`: how it is written, and that it allows nothing but its classes' methods, on any
// route.
import assert from 'node:assert/strict'
import test from 'node:test'
import { parseTokens } from '../src/access/tokens.ts'
import { allRoutes } from '../src/routes/all.ts'
import type { Monitoring } from '../src/routes/operators.ts'
import { bearer, fileOf, opened, served } from './served.ts'

test('the classes of a token are read as people write them', () => {
  for (const line of [
    'call:seats,my-chat t0ken',
    'CALL: seats, my-chat\t"t0ken" # page',
    'call:seats,my-chat: t0ken'
  ])
    assert.deepEqual(
      parseTokens(line)('t0ken'),
      { right: 'call', classes: ['seats', 'my-chat'] },
      line
    )
  for (const line of [
    'call t0ken',
    'call: t0ken',
    'call:seats',
    'call:seats, t0ken',
    'call:* t0ken',
    'call:a b t0ken',
    'read:seats t0ken'
  ])
    assert.throws(() => parseTokens(line), /line 1 is not a right .*call:CLASS/, line)
})

test('a visitor reaches only the methods of its classes, over HTTP and WebSockets', async (t) => {
  const tokens = await fileOf(t, 'call:seats page\nread reader\nmonitor prometheus')
  const { node, gateway, ask } = await served(t, {}, { tokens })
  const socket = await opened(gateway.url)
  const codesOf = async (token: string, method: string, path: string) => [
    (await ask(method, path, { headers: bearer(token) })).json?.error?.code,
    (await socket.ask({ token, id: 1, method, path })).body.error?.code
  ]
  const routes = allRoutes(node, {} as Monitoring, t.signal).filter(
    ({ about }) => about.right !== 'none'
  )
  const allowed: string[] = []
  for (const { method, path } of routes) {
    const at = path.replace(/:(class|key|workflow)/, 'seats').replaceAll(':', '')
    const [http, ws] = await codesOf('page', method, at)
    if (http !== 'RIGHT_MISSING' || !/^(RIGHT_MISSING|ROUTE_UNKNOWN)$/.test(ws))
      allowed.push(`${method} ${at} ${http} ${ws}`)
    // A HEAD request must be refused like its GET. The pattern skips watches, and the GET routes
    // that a visitor may use (listed below).
    if (method === 'GET' && !/watch|:method|:function|hello|user|:id$/.test(path))
      assert.equal((await ask('HEAD', at, { headers: bearer('page') })).status, 403, at)
  }
  // The fake node has no classes.
  assert.deepEqual(allowed, [
    'POST /v1/classes/seats/id/method CLASS_UNKNOWN CLASS_UNKNOWN',
    'GET /v1/classes/seats/id/method CLASS_UNKNOWN CLASS_UNKNOWN',
    'POST /v1/queries/seats/function CLASS_UNKNOWN CLASS_UNKNOWN',
    'GET /v1/queries/seats/function CLASS_UNKNOWN CLASS_UNKNOWN',
    'POST /v1/rooms/seats/id REQUEST_INVALID CLASS_UNKNOWN',
    'POST /v1/workflows/seats/id CLASS_UNKNOWN ROUTE_UNKNOWN',
    'GET /v1/workflows/seats/id CLASS_UNKNOWN CLASS_UNKNOWN',
    'GET /v1/workflows/seats/id/watch CLASS_UNKNOWN CLASS_UNKNOWN',
    'POST /v1/workflows/seats/id/signals/signal CLASS_UNKNOWN ROUTE_UNKNOWN',
    'POST /v1/workflows/seats/id/cancel CLASS_UNKNOWN ROUTE_UNKNOWN',
    'GET /v1/user undefined undefined',
    'GET /v1/hello undefined undefined'
  ])
  assert.deepEqual(node.asked, [])

  const refused = ['RIGHT_MISSING', 'RIGHT_MISSING']
  for (const method of ['GET', 'POST']) {
    for (const rest of [
      'chat/a/b',
      'Seats/a/b',
      'seats%2F..%2Fchat/a/b',
      'seats,chat/a/b',
      'seats/a/b?user=ann',
      'seats/a/b?%75ser=ann'
    ])
      assert.deepEqual(await codesOf('page', method, `/v1/classes/${rest}`), refused, rest)
    assert.deepEqual(await codesOf('prometheus', method, '/v1/classes/seats/a/b'), refused)
  }
  assert.deepEqual(await codesOf('reader', 'POST', '/v1/classes/seats/a/b'), refused)
  assert.deepEqual(await codesOf('reader', 'GET', '/v1/classes/seats/a/b'), [
    'CLASS_UNKNOWN',
    'CLASS_UNKNOWN'
  ])
})

test('the right `owned` reaches nothing but owned keys', async (t) => {
  const { node, ask } = await served(t, {}, { tokens: await fileOf(t, 'owned page') })
  const allowed: string[] = []
  for (const { method, path, about } of allRoutes(node, {} as Monitoring, t.signal)) {
    if (about.right === 'none' || about.isForOwnedKeys) continue
    const { json } = await ask(method, path.replaceAll(':', ''), { headers: bearer('page') })
    if (json?.error?.code !== 'RIGHT_MISSING') allowed.push(`${method} ${path}`)
  }
  assert.deepEqual(allowed, [])
  assert.equal((await ask('GET', '/v1/owned/key', { headers: bearer('page') })).status, 200)
})
