// Tests topics as ntfy clients use them, and with invalid, oversized and repeated requests.
import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { WebSocket } from 'ws'
import { assertSkipsPongs } from '../../../../../test/support/pings.ts'
import { serveAlone } from '../../../../../test/support/served.ts'
import { NO_BROWSER, startBrowser } from '../../../../interfaces/client/test/browser.ts'

type Told = Record<string, unknown>

/** Publishes a message. Returns what the front end answers. */
async function publish(
  url: string,
  body: string | Uint8Array<ArrayBuffer>,
  headers = {}
): Promise<Told> {
  const answer = await fetch(url, { method: 'POST', body, headers })
  assert.equal(answer.status, 200, await answer.clone().text())
  return (await answer.json()) as Told
}

/** The lines of a stream, which the test reads one at a time. */
async function linesOf(t: TestContext, url: string, headers = {}): Promise<() => Promise<string>> {
  const stop = new AbortController()
  t.after(() => stop.abort())
  const { body, status } = await fetch(url, { headers, signal: stop.signal })
  assert.equal(status, 200)
  const stream = Readable.fromWeb(body!)
  stream.on('error', () => {})
  const lines = createInterface(stream)[Symbol.asyncIterator]()
  return async () => (await lines.next()).value ?? ''
}

/** The texts of the messages that a poll returns. */
async function poll(url: string): Promise<unknown[]> {
  const text = await (await fetch(url)).text()
  const lines = text.split('\n').filter((line) => line !== '')
  return lines.map((line) => JSON.parse(line).message)
}

test('messages are published in each way, and subscribers get them in each form', async (t) => {
  const url = await serveAlone(t, 'topics')
  const json = await linesOf(t, `${url}/disk,other/json`)
  const sse = await linesOf(t, `${url}/disk/sse`)
  const raw = await linesOf(t, `${url}/disk/raw`)
  const socket = new WebSocket(`${url.replace('http', 'ws')}/disk/ws`)
  t.after(() => socket.terminate())
  const received = on(socket, 'message')
  const next = async () => JSON.parse((await received.next()).value?.[0])
  assert.equal((await next()).event, 'open')
  await assertSkipsPongs(socket)
  const { event, topic } = JSON.parse(await json())
  assert.deepEqual([event, topic], ['open', 'disk,other'])

  const title = Buffer.from('Grüße').toString('latin1')
  const headers = {
    title,
    priority: 'urgent',
    'x-tags': 'warning, skull',
    click: 'https://a.example'
  }
  const first = await publish(`${url}/disk`, 'one\ntwo\n', headers)
  const { id, time, expires, ...rest } = first
  assert.equal(Number(expires) - Number(time), 12 * 3_600)
  const said = { title: 'Grüße', message: 'one\ntwo', priority: 5, tags: ['warning', 'skull'] }
  assert.deepEqual(rest, { event: 'message', topic: 'disk', ...said, click: 'https://a.example' })
  assert.deepEqual(JSON.parse(await json()), first)
  assert.deepEqual(await next(), first)
  assert.deepEqual([await raw(), await raw()], ['', 'one two'])
  let line = await sse()
  while (line !== `id: ${id}`) line = await sse()
  assert.deepEqual(JSON.parse((await sse()).slice('data: '.length)), first)

  await fetch(`${url}/disk/publish?message=three&title=%3D%3FUTF-8%3FB%3Fw7w%3D%3F%3D&p=low`)
  const three = JSON.parse(await json())
  assert.deepEqual([three.message, three.priority], ['three', 2])
  const encoded = await publish(`${url}/disk`, '', {
    title: '=?UTF-8?B?w7w=?= =?utf-8?q?=C3=BC_?='
  })
  assert.deepEqual([encoded.title, encoded.message], ['üü', 'triggered'])
  const actions =
    'view, "Open, now", https://a.example, clear=true; http, Close, https://b.example, headers.A=b'
  const withJson = { topic: 'other', message: 'four', priority: 4, tags: ['a'], title: 'T' }
  const { message, priority, tags } = await publish(url, JSON.stringify(withJson))
  assert.deepEqual([message, priority, tags], ['four', 4, ['a']])
  assert.deepEqual((await publish(`${url}/other`, 'five', { actions })).actions, [
    { id: '1', action: 'view', label: 'Open, now', url: 'https://a.example', clear: true },
    {
      id: '2',
      action: 'http',
      label: 'Close',
      url: 'https://b.example',
      headers: { A: 'b' },
      clear: false
    }
  ])

  const disk = ['one\ntwo', 'three', 'triggered']
  for (const [path, messages] of [
    ['/disk/json?poll=1', disk],
    ['/disk,other/json?poll=1&since=10m', [...disk, 'four', 'five']],
    [`/disk/json?poll=1&since=${id}`, disk.slice(1)],
    [`/disk/json?poll=1&since=${time}`, disk],
    ['/disk/json?poll=1&since=1h&since=none', disk],
    ['/disk/json?poll=1&since=nFS3knfcQ1xe', disk],
    ['/disk/json?poll=1&since=latest', disk.slice(-1)],
    ['/disk/json?poll=1&since=none', []],
    ['/disk/json?poll=1&priority=max,low', disk.slice(0, 2)],
    ['/disk/json?poll=1&tags=skull,warning', disk.slice(0, 1)],
    ['/nothing/json?poll=1', []]
  ] as const)
    assert.deepEqual(await poll(url + path), messages, path)
  // A reconnecting browser sends the last id along with its original query.
  const again = await linesOf(t, `${url}/disk/sse?since=all`, { 'last-event-id': three.id })
  line = await again()
  while (!line.includes('"message"')) line = await again()
  assert.equal(JSON.parse(line.slice('data: '.length)).message, 'triggered')
})

test('messages for later, for a moment, with files, and taken back', async (t) => {
  const url = await serveAlone(t, 'topics')
  const json = await linesOf(t, `${url}/disk/json`)
  assert.equal(JSON.parse(await json()).event, 'open')
  const later = await publish(`${url}/disk`, 'later', { in: '2 hours', 'x-sequence-id': 'job' })
  assert.ok(Math.abs(Number(later.time) - Date.now() / 1_000 - 7_200) < 60)
  await publish(`${url}/disk/job`, 'even later', { at: 'tomorrow, 10am' })
  const other = await publish(
    url,
    JSON.stringify({ topic: 'disk', message: 'other', delay: '30m' })
  )
  assert.deepEqual(await poll(`${url}/disk/json?poll=1`), [])
  assert.deepEqual(await poll(`${url}/disk/json?poll=1&sched=1`), ['other', 'even later'])
  await fetch(`${url}/disk/${other.id}`, { method: 'DELETE' })
  const { event, sequence_id } = JSON.parse(await json())
  assert.deepEqual([event, sequence_id], ['message_delete', other.id])
  assert.deepEqual((await poll(`${url}/disk/json?poll=1&sched=1`)).at(-1), 'even later')
  await fetch(`${url}/disk/job/clear`, { method: 'PUT' })
  assert.equal(JSON.parse(await json()).event, 'message_clear')

  const passing = await publish(`${url}/disk`, 'passing', { cache: 'no' })
  assert.equal(passing.expires, undefined)
  assert.deepEqual(JSON.parse(await json()), passing)
  assert.ok(!(await poll(`${url}/disk/json?poll=1`)).includes('passing'))

  const content = 'x'.repeat(200_000)
  for (const [headers, name] of [
    [{}, 'attachment.txt'],
    [{ filename: 'log.csv', message: 'see' }, 'log.csv']
  ] as const) {
    const { attachment, message } = await publish(`${url}/disk`, content, headers)
    const file = attachment as { name: string; size: number; url: string }
    assert.deepEqual([file.name, file.size], [name, content.length])
    assert.equal(message, 'message' in headers ? 'see' : `You received a file: ${name}`)
    const served = await fetch(file.url)
    assert.equal(served.headers.get('content-disposition'), `attachment; filename="${name}"`)
    assert.equal(await served.text(), content)
  }
  for (const [body, type, name] of [
    [Buffer.from('ffd8ffe000104a464946', 'hex'), 'image/jpeg', 'attachment.jpg'],
    [
      Buffer.from(`<html><script></script>${'ü'.repeat(3_000)}`),
      'text/plain; charset=utf-8',
      'attachment.txt'
    ],
    [Buffer.from([255, 0]), 'application/octet-stream', 'attachment.bin']
  ] as const) {
    const file = (await publish(`${url}/files`, body)).attachment as Record<string, string>
    const served = await fetch(`${file.url}`, { method: 'HEAD' })
    assert.deepEqual([file.type, served.headers.get('content-type'), file.name], [type, type, name])
  }

  assert.deepEqual(await (await fetch(`${url}/upA?up=1`)).json(), { unifiedpush: { version: 1 } })
  const binary = await publish(`${url}/upA`, Buffer.alloc(4_096, 255), {
    'content-encoding': 'aes128gcm'
  })
  assert.deepEqual([binary.encoding, binary.attachment], ['base64', undefined])
  await publish(`${url}/upA?up=1`, ' not trimmed\n')
  assert.deepEqual(await poll(`${url}/upA/json?poll=1`), [
    Buffer.alloc(4_096, 255).toString('base64'),
    ' not trimmed\n'
  ])
})

test('wrong, oversized and abandoned requests are refused as ntfy does, and the front end continues', async (t) => {
  const url = await serveAlone(t, 'topics')
  const large = 'x'.repeat(4_097)
  for (const [method, path, body, headers, status, code] of [
    ['POST', '/no such topic', 'x', {}, 404, 40401],
    ['POST', `/${'x'.repeat(65)}`, 'x', {}, 404, 40401],
    ['POST', '/%zz', 'x', {}, 400, 40000],
    ['DELETE', '/disk', undefined, {}, 404, 40401],
    ['POST', '/disk', large, { attach: 'https://a.example' }, 413, 41301],
    ['POST', '/disk', new Uint8Array([255, 254]), { attach: 'https://a.example' }, 400, 40011],
    ['POST', '/disk?up=1', large, {}, 413, 41301],
    ['POST', '/disk', 'x', { priority: '9' }, 400, 40007],
    ['POST', '/disk', 'x', { priority: '__proto__' }, 400, 40007],
    ['POST', '/disk', 'x', { delay: 'soon' }, 400, 40004],
    ['POST', '/disk', 'x', { delay: '9s' }, 400, 40005],
    ['POST', '/disk', 'x', { delay: '4 days' }, 400, 40006],
    ['POST', '/disk', 'x', { delay: '1h', cache: 'no' }, 400, 40002],
    ['POST', '/disk', 'x', { 'x-sequence-id': 'a b' }, 400, 40049],
    ['GET', '/file/absent.10.0.txt', undefined, {}, 404, 40401],
    ['POST', '/disk', 'x', { email: 'a@b.example' }, 400, 40001],
    ['POST', '/disk', 'x', { actions: 'dance, x' }, 400, 40018],
    ['POST', '/disk', 'x', { actions: '[null]' }, 400, 40018],
    ['POST', '/', '{"topic": "disk"', {}, 400, 40024],
    ['POST', '/disk', 'x', { filename: 'a', delay: '4h' }, 400, 40015],
    ['POST', '/', '{"topic": "disk", "filename": "a"}', {}, 400, 40014],
    ['POST', '/', 'null', {}, 400, 40009],
    ['POST', '/', '{"topic": "disk", "message": {}}', {}, 400, 40024],
    ['GET', '/disk/json?since=yesterday', undefined, {}, 400, 40008],
    ['GET', '/disk/ws', undefined, {}, 400, 40016],
    ['GET', '/disk/constructor', undefined, {}, 404, 40401],
    ['GET', '/disk/nonsense', undefined, {}, 404, 40401]
  ] as const) {
    const answer = await fetch(url + path, {
      method,
      headers,
      ...(body === undefined ? {} : { body })
    })
    const { code: told, http } = (await answer.json()) as Told
    assert.deepEqual([answer.status, http, told], [status, status, code], `${method} ${path}`)
  }
  const socket = new WebSocket(`${url.replace('http', 'ws')}/disk/ws?since=yesterday`)
  const [error] = await once(socket, 'error')
  assert.match(error.message, /400/)
  // A client that asks for HTTP/2, as Java's does, and one that vanishes in the middle.
  const { port } = new URL(url)
  const upgrading = connect(Number(port), '127.0.0.1')
  upgrading.write(
    'GET /v1/health HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: h2c\r\n\r\n'
  )
  assert.match(`${(await once(upgrading, 'data'))[0]}`, /200 OK/)
  upgrading.write('POST /disk HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\nhalf')
  upgrading.destroy()
  const withBody = connect(Number(port), '127.0.0.1')
  withBody.write(
    'GET /disk/ws HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n' +
      'sec-websocket-key: 8fNdPA0pgLVVv6zembH2Sg==\r\ntransfer-encoding: chunked\r\n\r\n'
  )
  const [ending] = await Promise.race([once(withBody, 'close'), once(withBody, 'data')])
  withBody.destroy()
  assert.equal(
    String(ending),
    'false',
    'a WebSocket whose request has a body is closed without an answer'
  )
  await Promise.all(Array.from({ length: 100 }, (_, at) => publish(`${url}/disk`, `${at}`)))
  assert.equal((await poll(`${url}/disk/json?poll=1`)).length, 100)
})

test('the page publishes, and shows what others publish', { skip: NO_BROWSER }, async (t) => {
  const url = await serveAlone(t, 'topics')
  await publish(`${url}/news`, 'before')
  const page = await (await startBrowser(t)).newPage()
  await page.goto(url)
  await page.fill('[name=topic]', 'news')
  await page.press('[name=topic]', 'Enter')
  await page.waitForFunction("document.querySelector('li')?.innerText.includes('before')")
  await page.fill('[name=message]', '<b>mine</b>')
  await page.press('[name=message]', 'Enter')
  await page.waitForFunction("document.querySelector('li')?.innerText.includes('<b>mine</b>')")
  await publish(`${url}/news`, 'theirs', { title: 'Title' })
  await page.waitForFunction("document.querySelector('li')?.innerText.includes('theirs')")
  assert.equal(await page.locator('li').count(), 3)
})
