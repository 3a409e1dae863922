// Lists of users: their file, and what each application lets strangers, readers and writers do.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { serveGuarded } from '../../../../test/support/served.ts'
import { until } from '../../../../test/support/wait.ts'
import { Access } from '../src/common/access.ts'

/** Ann may write and Bob may read everything. Cy may write only names that begin with `cy`. */
const USERS = 'write ann:one\nread bob:two\nwrite:cy cy:three\n'
const basic = (user: string) => `Basic ${Buffer.from(user).toString('base64')}`

/** A request and the status that it must get. `user` is `name:password`, or '' for a stranger. */
type Case = readonly [user: string, method: string, path: string, status: number, body?: string]

async function statusOf(url: string, [user, method, path, , body]: Case): Promise<number> {
  const headers = user === '' ? {} : { authorization: basic(user) }
  const answer = await fetch(url + path, { method, headers, body: body ?? null })
  await answer.body?.cancel()
  assert.equal(answer.headers.has('www-authenticate'), answer.status === 401)
  return answer.status
}

async function check(url: string, cases: readonly Case[]): Promise<void> {
  for (const one of cases) assert.equal(await statusOf(url, one), one[3], one.join(' '))
}

test('a file of users is read as editors save it, and a wrong line is named without its password', () => {
  const text = '# who may\r\n\r\n  WRITE\tjürgen:a b:c # d  \r\nread:pub *\r\n'
  for (const other of [Buffer.from(text, 'latin1'), Buffer.from('read *', 'utf16le')])
    assert.throws(() => new Access().load(other), /is not UTF-8; save it as UTF-8/)
  for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`)]) {
    const access = new Access()
    access.load(bytes)
    access.check({ authorization: basic('jürgen:a b:c # d') }, 'write', 'any')
    access.check({}, 'read', 'public')
    assert.throws(() => access.check({}, 'read', 'private'), { status: 401 })
    assert.throws(() => access.check({}, 'write', 'public'), { status: 401 })
  }
  for (const wrong of [
    'ann:sesame',
    'own ann:sesame',
    'write ann sesame',
    'write ann:',
    'read a:b\nwrite a:sesame',
    'first *',
    'first a:b\nfirst a:sesame'
  ])
    assert.throws(() => new Access().load(Buffer.from(wrong)), /^Error: line \d (?!.*sesame)/)
  const nobody = new Access()
  nobody.load(new Uint8Array())
  assert.throws(() => nobody.check({ authorization: basic(':') }, 'read', ''), { status: 401 })
})

test('the archive stores only for its writers, and follows changes of the file', async (t) => {
  const { url, users, program } = await serveGuarded(t, 'archive', USERS)
  await check(url, [
    ['', 'GET', '/', 200],
    ['', 'POST', '/a/?create=true', 401],
    ['ann:guess', 'PUT', '/x', 401, 'x'],
    ['bob:two', 'PUT', '/x', 403, 'x'],
    ['cy:three', 'PUT', '/cy', 403, 'x'],
    ['cy:three', 'POST', '/a/?create=true', 403],
    ['cy:three', 'POST', '/cy/?create=true', 200],
    ['cy:three', 'POST', '/%63y%20too/?create=true', 200],
    ['ann:one', 'PUT', '/x', 201, 'x'],
    ['', 'GET', `/${'0'.repeat(64)}`, 401],
    ['bob:two', 'GET', `/${'0'.repeat(64)}`, 404]
  ])
  writeFileSync(users, 'wrong')
  await until(() => program.err.includes('line 1 is not like'))
  await check(url, [['ann:one', 'PUT', '/x', 200, 'x']])
  writeFileSync(users, 'write cy:new\nfirst cy:three\nwrite *')
  await until(async () => (await statusOf(url, ['cy:new', 'GET', '/cy/keys/', 200])) === 200)
  await check(url, [
    ['cy:three', 'GET', '/cy/keys/', 401],
    ['cy:guess', 'GET', '/cy/keys/', 401]
  ])
  writeFileSync(users, 'read ann:one')
  await until(async () => (await statusOf(url, ['ann:one', 'PUT', '/x', 403, 'x'])) === 403)
})

test('topics take messages only from writers, in each way, and show them only to readers', async (t) => {
  const { url, users } = await serveGuarded(t, 'topics', `${USERS}push *`)
  const auth = Buffer.from(basic('bob:two')).toString('base64url')
  await check(url, [
    ['', 'POST', '/news', 401, 'x'],
    ['', 'POST', '/', 401, '{"topic": "news"}'],
    ['bob:two', 'GET', '/news/publish', 403],
    ['bob:two', 'DELETE', '/news/some-id', 403],
    ['bob:two', 'PUT', '/news/some-id/clear', 403],
    ['ann:one', 'POST', '/news', 200, 'x'],
    ['', 'GET', '/upAbcdef123456?up=1', 200],
    ['', 'POST', '/upAbcdef123456?up=1', 200, 'x'],
    ['', 'GET', '/upAbcdef123456/json?poll=1&up=1', 401],
    ['', 'POST', '/updates?up=1', 401, 'x'],
    ['', 'GET', '/updates/json?poll=1', 401],
    ['', 'GET', '/news/json?poll=1', 401],
    ['', 'GET', '/news/auth', 401],
    ['cy:three', 'GET', '/cy,news/json?poll=1', 403],
    ['', 'GET', `/news/sse?poll=1&auth=${auth}`, 200],
    ['', 'GET', '/v1/health', 200]
  ])

  const signal = AbortSignal.timeout(60_000)
  const subscribe = (user: string) =>
    fetch(`${url}/news/raw`, { headers: { authorization: basic(user) }, signal })
  const [removed, kept] = [await subscribe('bob:two'), await subscribe('ann:one')]
  const socket = new WebSocket(`${url}/news/ws?auth=${auth}`)
  await once(socket, 'message', { signal })
  writeFileSync(users, 'write ann:one')
  await Promise.all([removed.text(), once(socket, 'close', { signal })])
  await check(url, [['ann:one', 'POST', '/news', 200, 'after']])
  let heard = ''
  for await (const chunk of kept.body!) {
    heard += Buffer.from(chunk)
    if (heard.includes('after')) break
  }
  assert.match(heard, /after/)
})

test('only a writer takes a name of the rendezvous, and only a reader sends to it', async (t) => {
  const { url, users } = await serveGuarded(t, 'rendezvous', `${USERS}write dan:four\nread:open *`)
  await check(url, [
    ['eve:mine', 'GET', '/ann/builds', 401],
    ['cy:three', 'GET', '/ann/builds', 403],
    ['bob:two', 'PUT', '/ann/builds?to=udp:9', 403],
    ['', 'PUT', '/ann/builds', 401],
    ['', 'POST', '/ann/builds', 401, 'x'],
    ['bob:two', 'POST', '/ann/builds', 404, 'x'],
    ['ann:one', 'GET', '/ann/builds', 200],
    ['dan:four', 'GET', '/ann/builds/new/deep', 403],
    ['ann:one', 'GET', '/ann/builds/new', 200],
    ['dan:four', 'GET', '/ann', 200],
    ['ann:one', 'GET', '/ann/builds/new/deep', 200]
  ])

  const got: IncomingHttpHeaders[] = []
  const server = createServer(({ headers }, response) => {
    got.push(headers)
    response.end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  await check(url, [
    ['ann:one', 'PUT', `/open?to=http:${(server.address() as AddressInfo).port}`, 200]
  ])
  for (const authorization of [basic('bob:two'), 'Bearer theirs'])
    await fetch(`${url}/open/sub`, {
      method: 'POST',
      headers: { authorization, 'x-forwarded-for': '192.0.2.1' }
    })
  assert.deepEqual(
    got.map((headers) => [headers.authorization, headers['x-forwarded-for']]),
    [
      [undefined, '127.0.0.1'],
      ['Bearer theirs', '127.0.0.1']
    ]
  )

  writeFileSync(users, 'write ann:new\nfirst ann:one\nwrite *')
  await until(async () => (await statusOf(url, ['ann:new', 'GET', '/ann/builds', 200])) === 200)
  await check(url, [
    ['ann:one', 'GET', '/ann/builds', 401],
    ['eve:one', 'GET', '/ann/builds', 401],
    ['eve:new', 'GET', '/ann/builds', 403]
  ])
  writeFileSync(users, USERS)
  await until(async () => (await statusOf(url, ['ann:one', 'GET', '/ann/builds', 200])) === 200)

  // The streams, listeners and ports of a removed user end.
  const asAnn = {
    headers: { authorization: basic('ann:one') },
    signal: AbortSignal.timeout(60_000)
  }
  const port = Number(await (await fetch(`${url}/game`, { method: 'PUT', ...asAnn })).text())
  const stream = await fetch(`${url}/stream`, asAnn)
  writeFileSync(users, 'read bob:two')
  await stream.text()
  await check(url, [['bob:two', 'PUT', `/game?port=${port}`, 200]])
  await until(async () => (await statusOf(url, ['bob:two', 'POST', '/open', 404, 'x'])) === 404)
  assert.equal(got.length, 2)
})
