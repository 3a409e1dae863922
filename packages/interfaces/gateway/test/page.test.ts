// The address that serves an application's page, and the releases behind it, with real nodes.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import { PAGE_LIMITS, PAGE_SETTINGS_FILE, parsePageFiles } from '@halley/class-model'
import { sha256 } from '@halley/model'
import * as fc from 'fast-check'
import { createNode, HalleyError, type HalleyNode, type Release, type Releases } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { Site } from '../src/page/site.ts'
import { startGateway } from '../src/start.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }
const SCRIPT = 'console.log("a line that compresses well")\n'.repeat(100)

/** Returns how many pieces had to be uploaded. */
async function publish(
  node: HalleyNode,
  contents: Record<string, string | Buffer>
): Promise<number> {
  const pieces = new Map<string, Buffer>()
  const page = Object.entries(contents).map(([path, content]) => {
    const bytes = Buffer.from(content)
    const own = Array.from({ length: Math.ceil(bytes.length / PAGE_LIMITS.pieceBytes) }, (_, at) =>
      bytes.subarray(at * PAGE_LIMITS.pieceBytes, (at + 1) * PAGE_LIMITS.pieceBytes)
    )
    for (const piece of own) pieces.set(sha256(piece), piece)
    return { path, bytes: bytes.length, pieces: own.map(sha256) }
  })
  const missing = await node.releases.missing(page)
  for (const hash of missing) await node.releases.upload(pieces.get(hash)!)
  await node.releases.add({ page })
  return missing.length
}

/**
 * Sends the path as it is, and returns the raw body. `fetch` would normalize the path, and
 * decompress the body.
 */
async function get(url: string | undefined, path: string, headers = {}, method = 'GET') {
  const [response] = await once(request(url!, { path, headers, method }).end(), 'response')
  const body = await buffer(response)
  return { status: response.statusCode, headers: response.headers, body, text: String(body) }
}

test('a page', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { ...LOOPBACK, page: LOOPBACK })
  t.after(() => gateway.stop().then(() => node.stop()))
  const page = (path: string, headers = {}, method = 'GET') =>
    get(gateway.pageUrl, path, headers, method)
  const video = randomBytes(1_300_000)
  const first = {
    'index.html': '<h1>one</h1>',
    'about.html': 'about',
    'docs/index.html': 'docs',
    'café menu.txt': '',
    'assets/index-D8x_3kQa.js': SCRIPT,
    'film.mp4': video
  }

  await t.test('is absent until a deploy, and asking for it creates no groups', async () => {
    assert.match((await page('/')).text, /No page is deployed/)
    assert.deepEqual(await node.ordered.groups(), [])
    // The video has three pieces, the empty file none, and the other four files one each.
    assert.equal(await publish(node, first), 7)
  })

  await t.test('has its files, folders and routes', async () => {
    const html = { accept: 'text/html' }
    for (const [path, status, text, headers] of [
      ['/', 200, '<h1>one</h1>'],
      ['/about?x=1', 200, 'about'],
      ['/docs/', 200, 'docs'],
      ['/caf%C3%A9%20menu.txt', 200, ''],
      ['/cafe%CC%81%20menu.txt', 200, ''],
      ['/lots/7', 200, '<h1>one</h1>'],
      ['/users/ann.smith', 200, '<h1>one</h1>', html],
      ['/assets/gone.js', 404, 'Not found.\n'],
      ['/../../etc/hosts.txt', 404, 'Not found.\n']
    ] as const) {
      const answer = await page(path, headers)
      assert.deepEqual([path, answer.status, answer.text], [path, status, text])
    }
    assert.equal((await page('/docs?a=1')).headers.location, './docs/?a=1')
    assert.equal((await page('/%E0%A4%A')).status, 400)
    assert.equal((await page('/', {}, 'POST')).status, 405)
    const head = await page('/about', {}, 'HEAD')
    assert.deepEqual([head.text, head.headers['content-length']], ['', '5'])
  })

  await t.test('is cached, compressed, and read in ranges', async () => {
    const path = '/assets/index-D8x_3kQa.js'
    const br = await page(path, { 'accept-encoding': 'gzip, deflate, br' })
    assert.equal(String(brotliDecompressSync(br.body)), SCRIPT)
    assert.equal(br.headers['cache-control'], 'no-cache')
    assert.equal(br.headers['content-type'], 'text/javascript; charset=utf-8')
    assert.equal(
      String(gunzipSync((await page(path, { 'accept-encoding': 'br;q=0, gzip' })).body)),
      SCRIPT
    )
    const { headers } = await page('/')
    assert.equal(headers['cache-control'], 'no-cache')
    assert.equal((await page('/', { 'if-none-match': `W/${headers.etag}` })).status, 304)
    const statusIf = async (tag: unknown) => (await page('/', { 'if-match': String(tag) })).status
    const tags = [headers.etag, '*', '"other"', `W/${headers.etag}`]
    assert.deepEqual(await Promise.all(tags.map(statusIf)), [200, 200, 412, 412])
    assert.deepEqual((await page('/film.mp4')).body, video)
    assert.deepEqual(
      (await page('/film.mp4', { range: 'bytes=524000-524999' })).body,
      video.subarray(524_000, 525_000)
    )
    assert.deepEqual((await page('/film.mp4', { range: 'bytes=-10' })).body, video.subarray(-10))
    assert.equal((await page('/film.mp4', { range: 'bytes=1300000-' })).status, 416)
    assert.equal(
      (await page('/film.mp4', { range: 'bytes=0-1', 'if-range': '"other"' })).status,
      200
    )
  })

  await t.test('has another origin than the console, and may use its own node', async () => {
    for (const path of ['/console', '/v1/status', '/metrics'])
      assert.equal((await page(path)).text, '<h1>one</h1>')
    assert.deepEqual(JSON.parse((await page('/halley.json')).text), { nodes: [gateway.url] })
    const from = async (origin: string) =>
      (await get(gateway.url, '/v1/classes', { origin })).status
    const { port } = new URL(gateway.pageUrl!)
    assert.deepEqual(
      [
        await from(gateway.pageUrl!),
        await from(`http://evil.example:${port}`),
        await from('http://127.0.0.1:1')
      ],
      [200, 403, 403]
    )
  })

  await t.test('changes at once, keeps the scripts of open tabs, and is rolled back', async () => {
    assert.equal(
      await publish(node, { 'index.html': 'two', 'film.mp4': video, '404.html': 'lost' }),
      2
    )
    assert.equal((await page('/')).text, 'two')
    assert.equal((await page('/assets/index-D8x_3kQa.js')).text, SCRIPT)
    const lost = await page('/about', { accept: 'text/html' })
    assert.deepEqual([lost.status, lost.text], [404, 'lost'])
    assert.equal((await node.releases.rollback()).release.number, 1)
    assert.equal((await page('/')).text, '<h1>one</h1>')
    await assert.rejects(node.releases.rollback(), { code: 'RELEASE_UNKNOWN' })
  })

  await t.test('is refused if a piece was not uploaded', async () => {
    const files = [{ path: 'index.html', bytes: 1, pieces: [sha256('?')] }]
    await assert.rejects(node.releases.add({ page: files }), /"index.html" was not uploaded/)
    assert.equal((await page('/')).text, '<h1>one</h1>')
  })

  await t.test('is served although its settings are damaged', async () => {
    for (const settings of [
      '{',
      'null',
      '{"base": 1, "headers": [2, "/*", "A: \\u0000"], "hashed": {}}'
    ]) {
      await publish(node, { 'index.html': 'sound', [PAGE_SETTINGS_FILE]: settings })
      assert.equal((await page('/')).text, 'sound')
    }
  })

  await t.test('keeps the files of a release for a day after it has left the list', async (t) => {
    const stored = async (content: string | Buffer) =>
      (await node.ordered.exportOne(`halley:page/${sha256(content)}`)).objects.length
    for (let version = 0; version < 12; version++)
      await publish(node, { 'index.html': `v${version}` })
    const abandoned = Buffer.from('an upload that broke off')
    await node.releases.upload(abandoned)
    assert.deepEqual([await stored('about'), await stored(abandoned)], [1, 1])
    const { now } = Date
    let hours = 2
    t.mock.method(Date, 'now', () => now() + hours * 3_600_000)
    await publish(node, { 'index.html': 'later' })
    await until(async () => (await stored(abandoned)) === 0, 'the sweep')
    assert.deepEqual(
      [await stored(SCRIPT), (await page('/assets/index-D8x_3kQa.js')).text],
      [1, SCRIPT]
    )
    hours = 25
    for (const text of ['a day later', 'last']) await publish(node, { 'index.html': text })
    await until(async () => (await stored(SCRIPT)) === 0, 'the next sweep')
    assert.equal((await page('/assets/index-D8x_3kQa.js')).status, 404)
    assert.equal(await stored('v11'), 1)
  })
})

test('a page is served without a token by every node, and without a majority by one that has served it', async (t) => {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (let count = 0; count < 3; count++)
    nodes.push(
      await createNode({
        workers: 1,
        bootstrap: nodes[0]?.addresses() ?? [],
        tuning: { orderedGroups: 2 }
      })
    )
  const folder = temporaryFolder(t)
  const [tokens, pageOptions] = [join(folder, 'tokens'), join(folder, 'halley.json')]
  writeFileSync(tokens, 'operate 0123456789abcdef\ncall:board fedcba9876543210\n')
  const options = { ...LOOPBACK, page: LOOPBACK, tokens, pageOptions }
  writeFileSync(pageOptions, '{"nodes": ["https://a.example"], "token": "0123456789abcdef"}')
  await assert.rejects(startGateway(nodes[2]!, options), {
    code: 'PAGE_OPTIONS_INVALID',
    message: /"operate"/
  })
  writeFileSync(pageOptions, '{"nodes": ["https://a.example"], "tokn": "0123456789abcdef"}')
  await assert.rejects(startGateway(nodes[2]!, options), { code: 'PAGE_OPTIONS_INVALID' })
  writeFileSync(
    pageOptions,
    '\uFEFF{"nodes": ["https://a.example"],\r\n"token": "fedcba9876543210"}'
  )
  const gateway = await startGateway(nodes[2]!, options)
  t.after(() => gateway.stop())
  await eventually(() => publish(nodes[0]!, { 'index.html': 'hello', 'halley.json': '{}' }))
  await eventually(async () => assert.equal((await get(gateway.pageUrl, '/')).text, 'hello'))
  assert.equal(
    JSON.parse((await get(gateway.pageUrl, '/halley.json')).text).token,
    'fedcba9876543210'
  )
  await Promise.all(nodes.slice(0, 2).map((node) => node.stop()))
  assert.equal((await get(gateway.pageUrl, '/')).text, 'hello')
})

test('a node serves its known page only if the list of releases cannot be read, not if it is slow', async () => {
  const listOf = (hash: string) => [{ page: { hash } }] as Release[]
  let list = async () => listOf('first')
  const releases = { list: () => list(), files: async (path: string) => [{ path }] }
  const site = new Site(releases as unknown as Releases)
  const served = async () => {
    const page = await site.current()
    return ['first', 'second'].filter((path) => page?.find(path))
  }
  assert.deepEqual(await served(), ['first'])
  // This read takes longer than the 500 ms that a request waits after a failed read. None has
  // failed yet, so the request has to wait for it, and serve the new page.
  list = () => setTimeout(600, listOf('second'))
  assert.deepEqual(await served(), ['second'])
  list = () => Promise.reject(new HalleyError('NO_MAJORITY', 'no leader'))
  assert.deepEqual(await served(), ['second'])
})

test('a list of files is refused, or has only plain and distinct paths', async () => {
  const path = fc
    .array(fc.constantFrom('a', 'b', '.', '..', '', '\\', '\0', 'é'), { maxLength: 3 })
    .map((parts) => parts.join('/'))
  const file = fc.oneof(
    fc.record({ path, bytes: fc.constant(0), pieces: fc.constant([]) }),
    fc.jsonValue()
  )
  let accepted = 0
  await fc.assert(
    fc.property(fc.array(file, { maxLength: 3 }), (list) => {
      let paths: string[]
      try {
        paths = parsePageFiles(list).map((one) => one.path)
      } catch (error) {
        return (error as { code: string }).code === 'REQUEST_INVALID'
      }
      accepted += paths.length
      return (
        new Set(paths).size === list.length && paths.every((one) => /^[abé](?:\/[abé])*$/.test(one))
      )
    }),
    { seed: 1, numRuns: 2_000 }
  )
  assert.ok(accepted > 0)
})
