// Tests the proxy in front of a site that counts its requests.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { serveAlone } from '../../test/support/served.ts'
import { until } from '../../test/support/wait.ts'

interface Answer {
  readonly status: number
  readonly text: string
  readonly headers: IncomingMessage['headers']
}

/** Starts a site and a proxy in front of it. `asked` has what the site was asked for. */
async function start(t: TestContext, answer: (request: IncomingMessage, response: ServerResponse) => void) {
  const asked: string[] = []
  const site = createServer((incoming, response) => {
    asked.push(`${incoming.method} ${incoming.url}`)
    answer(incoming, response)
  }).listen(0, '127.0.0.1')
  await once(site, 'listening')
  t.after(() => site.close().closeAllConnections())
  const { port } = site.address() as AddressInfo
  const url = await serveAlone(t, 'web-cache', '--site', `www.example=http://127.0.0.1:${port}`)
  const ask = async (path: string, headers = {}, method = 'GET'): Promise<Answer> => {
    const asking = request(url + path, { method, headers: { host: 'www.example', ...headers } }).end()
    const [response] = (await once(asking, 'response')) as [IncomingMessage]
    let text = ''
    for await (const chunk of response.setEncoding('utf8')) text += chunk
    return { status: response.statusCode!, text, headers: response.headers }
  }
  return { asked, ask, site, url }
}

test('a page is fetched once for many clients, and then shown from the cache', async (t) => {
  const { asked, ask } = await start(t, async ({ url, headers }, response) => {
    await delay(200)
    response.setHeader('cache-control', 'max-age=600, must-revalidate').setHeader('etag', '"7"')
    response.setHeader('vary', 'accept-encoding')
    if (headers['accept-encoding'] !== 'gzip') return void response.end(`page ${url}`)
    response.setHeader('content-encoding', 'gzip').end(gzipSync(`page ${url}`))
  })
  const answers = await Promise.all(Array.from({ length: 200 }, () => ask('/news')))
  assert.deepEqual(new Set(answers.map(({ text }) => text)), new Set(['page /news']))
  const again = await ask('/news')
  assert.deepEqual(asked, ['GET /news'])
  assert.deepEqual(
    [again.headers['cache-status'], again.headers['cache-control']],
    ['halley; hit', 'max-age=600, must-revalidate']
  )
  assert.equal((await ask('/news', {}, 'HEAD')).headers['content-length'], '10')
  assert.equal((await ask('/news', { 'if-none-match': 'W/"6", "7"' })).status, 304)
  assert.equal((await ask('/news', { 'accept-encoding': 'br, gzip' })).headers['content-encoding'], 'gzip')
  assert.equal(asked.length, 2)
})

test('a stale page is shown while a new one is fetched, and while the site does not answer', async (t) => {
  let edition = 0
  const { asked, ask, site } = await start(t, (_, response) => {
    response.setHeader('cache-control', 'max-age=1').end(`edition ${++edition}`)
  })
  assert.equal((await ask('/')).text, 'edition 1')
  await delay(1_100)
  const stale = await ask('/')
  assert.deepEqual([stale.text, stale.headers['cache-status']], ['edition 1', 'halley; hit; fwd=stale'])
  await until(async () => (await ask('/')).text === 'edition 2')
  site.close().closeAllConnections()
  await delay(1_100)
  assert.match((await ask('/')).text, /^edition/)
  assert.ok(asked.length >= 2)
})

test('a purge makes the next client get a new page, and so does a change through the proxy', async (t) => {
  let edition = 0
  const { ask } = await start(t, (_, response) => {
    response.setHeader('cache-control', 'max-age=600').end(`edition ${++edition}`)
  })
  for (const [method, path, expected] of [
    ['GET', '/a/b', 'edition 1'],
    ['PURGE', '/a/b', 'purged\n'],
    ['GET', '/a/b', 'edition 2'],
    ['PURGE', '/a/*', 'purged\n'],
    ['GET', '/a/b', 'edition 3'],
    ['PURGE', '/a', 'purged\n'],
    ['GET', '/a/b', 'edition 3'],
    ['POST', '/a/b', 'edition 4'],
    ['GET', '/a/b', 'edition 5'],
    ['PURGE', '/*', 'purged\n'],
    ['GET', '/a/b', 'edition 6']
  ] as const)
    assert.equal((await ask(path, {}, method)).text, expected, `${method} ${path}`)
})

test('what is not for everybody is never shown to others', async (t) => {
  const { ask } = await start(t, ({ url, headers }, response) => {
    const control = /^\/(private|no-store|no-cache)$/i.test(url!)
      ? `${url!.slice(1)}, max-age=600`
      : undefined
    if (control !== undefined) response.setHeader('cache-control', control)
    if (url === '/set') response.setHeader('set-cookie', 'user=new').setHeader('cache-control', 'max-age=600')
    if (url === '/vary') response.setHeader('cache-control', 'max-age=600').setHeader('vary', 'cookie')
    response.setHeader('last-modified', new Date(0).toUTCString())
    response.end(`for ${headers.cookie ?? headers.authorization}`)
  })
  for (const path of [
    '/private',
    '/no-store',
    '/Private',
    '/No-Store',
    '/NO-CACHE',
    '/set',
    '/vary',
    '/silent'
  ])
    for (const user of ['ann', 'bob', 'ann'])
      assert.equal((await ask(path, { cookie: user })).text, `for ${user}`, path)
  for (const user of ['ann', 'bob'])
    assert.equal((await ask('/', { authorization: user })).text, `for ${user}`)
  const all = ['ann', 'bob', 'carl'].map(async (user) => {
    assert.equal((await ask('/together/private', { cookie: user })).text, `for ${user}`)
  })
  await Promise.all(all)
})

test('a client that says no-store does not turn caching off for others', async (t) => {
  const { asked, ask } = await start(t, (_, response) => {
    response.setHeader('cache-control', 'public, max-age=600').end('page')
  })
  await ask('/', { 'cache-control': 'No-Store' })
  for (let client = 0; client < 5; client++) await ask('/')
  assert.equal(asked.length, 2)
})

test('other sites, broken requests and large pages', async (t) => {
  const { ask } = await start(t, ({ url }, response) => {
    if (url === '/broken') return void response.destroy()
    response.setHeader('cache-control', 'max-age=600').end('x'.repeat(9_000_000))
  })
  assert.equal((await ask('/', { host: 'elsewhere.example' })).status, 421)
  assert.equal((await ask('/broken')).status, 502)
  for (let time = 0; time < 2; time++) assert.equal((await ask('/large')).text.length, 9_000_000)
})
