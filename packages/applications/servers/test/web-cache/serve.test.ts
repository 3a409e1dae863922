// Tests the proxy in front of a site that counts its requests.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { WebSocket, WebSocketServer } from 'ws'
import { serveAlone } from '../../../../../test/support/served.ts'
import { LIMIT_MS, until } from '../../../../../test/support/wait.ts'

interface Answer {
  readonly status: number
  readonly text: string
  readonly headers: IncomingMessage['headers']
}

/** Starts a site and a proxy in front of it. `asked` has what the site was asked for. */
async function start(
  t: TestContext,
  answer: (request: IncomingMessage, response: ServerResponse) => void
) {
  const asked: string[] = []
  const site = createServer((incoming, response) => {
    asked.push(`${incoming.method} ${incoming.url}`)
    answer(incoming, response)
  }).listen(0, '127.0.0.1')
  await once(site, 'listening')
  t.after(() => site.close().closeAllConnections())
  const { port } = site.address() as AddressInfo
  // On a busy machine, a purge may take longer than the default allows.
  const patient = ['--purge-seconds', `${LIMIT_MS / 1_000}`]
  const url = await serveAlone(
    t,
    'web-cache',
    '--site',
    `www.example=http://127.0.0.1:${port}`,
    ...patient
  )
  const ask = async (path: string, headers = {}, method = 'GET'): Promise<Answer> => {
    const asking = request(url + path, {
      method,
      headers: { host: 'www.example', ...headers }
    }).end()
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
    if (!headers['accept-encoding']?.includes('gzip')) return void response.end(`page ${url}`)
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
  assert.equal(
    (await ask('/news', { 'accept-encoding': 'br, gzip' })).headers['content-encoding'],
    'gzip'
  )
  assert.equal(asked.length, 2)
})

test('the name of a file passes as the bytes that it is, in both directions', async (t) => {
  const disposition = Buffer.from('attachment; filename="Grüße 日本.txt"').toString('latin1')
  const messageOf = (start: string, name: unknown) =>
    Buffer.from(
      `${start}\r\nContent-Length: 1\r\nContent-Disposition: ${name}\r\nConnection: close\r\n\r\nx`,
      'latin1'
    )
  const { url } = await start(t, ({ socket, headers }) => {
    socket.end(messageOf('HTTP/1.1 200 OK', headers['content-disposition']))
  })
  const client = connect(Number(new URL(url).port), '127.0.0.1')
  client.write(messageOf('POST / HTTP/1.1\r\nHost: www.example', disposition))
  const answer = (await client.setEncoding('latin1').toArray()).join('')
  assert.ok(answer.includes(`Content-Disposition: ${disposition}\r\n`), answer)
})

test('a stale page is shown while a new one is fetched, and while the site does not answer', async (t) => {
  let edition = 0
  const { asked, ask, site } = await start(t, (_, response) => {
    response
      .setHeader('cache-control', 'max-age=1, stale-while-revalidate=600')
      .end(`edition ${++edition}`)
  })
  assert.equal((await ask('/')).text, 'edition 1')
  await delay(1_100)
  const stale = await ask('/')
  assert.deepEqual(
    [stale.text, stale.headers['cache-status']],
    ['edition 1', 'halley; hit; fwd=stale']
  )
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
    ['GET', '/a/b', 'edition 6'],
    ['PURGE', '/*/b', 'a * can only end the path; write %2A for the character itself\n'],
    ['GET', '/caf%C3%A9?q=1', 'edition 7'],
    ['PURGE', '/caf%C3%A9?q=2', 'purged\n'],
    ['GET', '/caf%C3%A9?q=1', 'edition 7'],
    ['PURGE', '/caf%c3%a9', 'purged\n'],
    ['GET', '/caf%C3%A9?q=1', 'edition 8']
  ] as const)
    assert.equal((await ask(path, {}, method)).text, expected, `${method} ${path}`)
})

test('what is not for everybody is never shown to others', async (t) => {
  const { ask } = await start(t, ({ url, headers }, response) => {
    const control = /^\/(private|no-store|no-cache)$/i.test(url!)
      ? `${url!.slice(1)}, max-age=600`
      : undefined
    if (control !== undefined) response.setHeader('cache-control', control)
    if (url === '/set')
      response.setHeader('set-cookie', 'user=new').setHeader('cache-control', 'max-age=600')
    if (url === '/vary')
      response.setHeader('cache-control', 'max-age=600').setHeader('vary', 'cookie')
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

test('streams and WebSockets pass in both directions as they come', async (t) => {
  const left = Promise.withResolvers<void>()
  const { url, site } = await start(t, (incoming, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
    if (incoming.method === 'POST') incoming.pipe(response)
    else response.on('close', left.resolve).write('data: first\n\n')
  })
  const headers = { host: 'www.example' }
  const [events] = await once(request(`${url}/events`, { headers }).end(), 'response')
  assert.equal(`${(await once(events, 'data'))[0]}`, 'data: first\n\n')
  events.destroy()
  await left.promise

  const posting = request(`${url}/echo`, { method: 'POST', headers })
  posting.write('one')
  const [echo] = await once(posting, 'response')
  assert.equal(`${(await once(echo, 'data'))[0]}`, 'one')
  posting.end('two')
  assert.equal((await echo.toArray()).join(''), 'two')

  const verifyClient = ({ req }: { req: IncomingMessage }) => req.url === '/chat'
  new WebSocketServer({ server: site, verifyClient }).on('connection', (socket) => {
    socket.on('message', (text) => socket.send(`${text}!`)).send('hello')
  })
  const socket = new WebSocket(`${url}/chat`, { headers })
  t.after(() => socket.terminate())
  assert.equal(`${(await once(socket, 'message'))[0]}`, 'hello')
  socket.send('ping')
  assert.equal(`${(await once(socket, 'message'))[0]}`, 'ping!')
  await assert.rejects(once(new WebSocket(`${url}/closed`, { headers }), 'open'), /401/)
})

test('header fields pass as they are, and a body cannot pose as a request', async (t) => {
  const connections = new Set()
  const { ask, asked, url } = await start(t, async (incoming, response) => {
    connections.add(incoming.socket)
    await incoming.toArray()
    response.writeHead(200, [
      'Set-Cookie',
      'a=1',
      'Set-Cookie',
      'b=2',
      'Connection',
      'secret',
      'Secret',
      '1'
    ])
    response.end(JSON.stringify(incoming.rawHeaders))
  })
  const { headers, text } = await ask('/', { 'X-Twice': ['1', '2'], 'Accept-Encoding': 'br, zstd' })
  assert.deepEqual([headers['set-cookie'], headers.secret], [['a=1', 'b=2'], undefined])
  assert.match(text, /"X-Twice","1","X-Twice","2","Accept-Encoding","br, zstd"/)
  const inner = 'GET /smuggled HTTP/1.1\r\nHost: www.example\r\n\r\n'
  for (const framed of [
    `Connection: close, content-length\r\nContent-Length: ${inner.length}\r\n\r\n${inner}`,
    `Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n${inner.length.toString(16)}\r\n${inner}\r\n0\r\n\r\n`
  ]) {
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.write(`GET /outer HTTP/1.1\r\nHost: www.example\r\n${framed}`)
    assert.match((await socket.toArray()).join(''), /^HTTP\/1.1 200/)
  }
  await ask('/last')
  assert.deepEqual(asked, ['GET /', 'GET /outer', 'GET /outer', 'GET /last'])
  for (let time = 0; time < 20; time++) await ask('/again')
  assert.ok(connections.size < 10, `${connections.size} connections to the site`)
})

test('ranges and variants come from the cache, also if the first client wanted a range', async (t) => {
  const { ask, asked } = await start(t, ({ headers }, response) => {
    const usual = { 'cache-control': 'max-age=600', etag: '"1"', vary: 'Accept-Language' }
    if (headers.range === undefined)
      response.writeHead(200, usual).end(`0123456 ${headers['accept-language']}`)
    else response.writeHead(206, { ...usual, 'content-range': 'bytes 1-2/10' }).end('12')
  })
  const inLanguage = (language: string, more = {}) =>
    ask('/film', { 'accept-language': language, ...more })
  assert.equal((await inLanguage('en', { range: 'bytes=1-2' })).text, '12')
  await until(
    async () => (await inLanguage('en', { 'cache-control': 'only-if-cached' })).status === 200
  )
  for (const [more, status, text] of [
    [{ range: 'bytes=2-4' }, 206, '234'],
    [{ range: 'bytes=-2' }, 206, 'en'],
    [{ range: 'bytes=8-99', 'if-range': '"1"' }, 206, 'en'],
    [{ range: 'bytes=8-', 'if-range': '"0"' }, 200, '0123456 en'],
    [{ range: 'bytes=0-1,3-4' }, 200, '0123456 en'],
    [{ range: 'bytes=10-' }, 416, '']
  ] as const) {
    const answer = await inLanguage('en', more)
    assert.deepEqual([answer.status, answer.text], [status, text], JSON.stringify(more))
  }
  for (const language of ['de', 'en', 'de'])
    assert.equal((await inLanguage(language)).text, `0123456 ${language}`)
  assert.equal(asked.length, 3)
})

test('a 304 without Last-Modified confirms the page, and a body that breaks off is not kept', async (t) => {
  const { ask, asked } = await start(t, ({ url, headers }, response) => {
    if (url === '/half')
      response
        .writeHead(200, { 'cache-control': 'max-age=600' })
        .write('half', () => response.destroy())
    else if (headers['if-modified-since']) response.writeHead(304).end()
    else
      response
        .writeHead(200, { 'cache-control': 'no-cache', 'last-modified': new Date(0).toUTCString() })
        .end('hello')
  })
  for (const status of ['fwd=miss', 'fwd=stale; fwd-status=304', 'fwd=stale; fwd-status=304']) {
    const { text, headers } = await ask('/')
    assert.deepEqual([text, headers['cache-status']], ['hello', `halley; ${status}`])
  }
  for (let time = 0; time < 2; time++) await assert.rejects(ask('/half'), { code: 'ECONNRESET' })
  assert.equal(asked.length, 5)
})

test('no client changes what others get, or how often the site is asked for them', async (t) => {
  const { ask, asked, url } = await start(t, ({ url, headers }, response) => {
    const isSpoilt = headers['x-junk'] !== undefined || url!.includes('?')
    response.writeHead(isSpoilt ? 400 : 200, {
      'cache-control': isSpoilt ? 'no-store' : 'max-age=600'
    })
    response.end(
      url === '/large'
        ? Buffer.alloc(7_000_000)
        : `link to ${headers['x-forwarded-host'] ?? headers.host}`
    )
  })
  const spoil = async (): Promise<void> => {
    await ask('/', { 'x-forwarded-host': 'evil.example', host: 'www.example:666' })
    await ask('/', { 'x-junk': '1', 'cache-control': 'no-cache' })
    await ask('/?private')
  }
  for (const expected of [1, 0]) {
    await spoil()
    asked.length = 0
    for (let client = 0; client < 5; client++)
      assert.equal((await ask('/')).text, 'link to www.example')
    assert.equal(asked.length, expected)
  }
  // This client never reads its page.
  const [stalled] = await once(
    request(`${url}/large`, { headers: { host: 'www.example' } }).end(),
    'response'
  )
  const { length } = (await ask('/large')).text
  stalled.destroy()
  assert.deepEqual([length, asked], [7_000_000, ['GET /large']])
})
