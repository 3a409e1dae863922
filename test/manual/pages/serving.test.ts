// Follows docs/build/pages.md with a project that is only a page: open tabs, caching, a base path
// and headers.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { build } from 'vite'
import { captured } from '../../../packages/tools/cli/test/captured.ts'
import halleyPlugin from '../../../packages/tools/project/src/vite/plugin.ts'
import { temporaryFolder } from '../../support/folder.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }
const FOR_A_YEAR = 'public, max-age=31536000, immutable'

type Files = Record<string, string | Buffer>

function write(folder: string, files: Files): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), content)
  }
}

test('a project that is only a page', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1, tuning: { orderedGroups: 2 } })
  const gateway = await startGateway(node, { ...LOOPBACK, page: LOOPBACK })
  t.after(() => gateway.stop().then(() => node.stop()))
  const folder = temporaryFolder(t)
  const dist = join(folder, 'dist')
  const halley = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await captured(...words, '--node', gateway.url)
    assert.equal(code, 0, err)
    return `${out}\n${err}`
  }
  const deploy = (files: Files, settings = {}): Promise<string> => {
    rmSync(dist, { recursive: true, force: true })
    write(folder, { 'package.json': JSON.stringify({ halley: { page: 'dist', ...settings } }) })
    write(dist, { 'index.html': 'index', ...files })
    return halley('deploy', folder)
  }
  const get = async (path: string, sent = {}) => {
    const answer = await fetch(gateway.pageUrl + path, { headers: sent, redirect: 'manual' })
    return {
      status: answer.status,
      headers: Object.fromEntries(answer.headers),
      text: await answer.text()
    }
  }
  /** Each file has its path as its text. */
  const named = (paths: string[]) => Object.fromEntries(paths.map((path) => [path, path]))
  const textsOf = (paths: string[]) =>
    Promise.all(paths.map(async (path) => (await get(`/${path}`)).text))

  await t.test('keeps the files of open tabs through a rollback and many deploys', async () => {
    const first = [
      'assets/Table-Bgiypenn.js',
      '_app/immutable/chunks/B7xKq2Lm.js',
      '_astro/Board.D8x_3kQa.css',
      'a.wasm'
    ]
    await deploy(named(first))
    await deploy(named(['rolled-back.js']))
    await halley('rollback')
    for (let edition = 0; edition < 11; edition++) await deploy(named([`${edition}.js`]))
    const all = [...first, 'rolled-back.js', '0.js', '10.js']
    assert.deepEqual(await textsOf(all), all)
  })

  await t.test(
    'ends documents with their release, and a file when an empty one replaces it',
    async () => {
      const ended = ['old.html', 'robots.txt', 'sitemap-0.xml', '.well-known/assetlinks.json']
      await deploy(named([...ended, 'lots', 'leak.json']))
      await deploy({ 'leak.json': '' })
      await deploy({})
      for (const path of ended) assert.equal((await get(`/${path}`)).status, 404, path)
      assert.deepEqual(await textsOf(['old', 'lots', 'leak.json']), ['index', 'index', ''])
    }
  )

  await t.test(
    'is cached for a year only where its bundler has put a hash into a name',
    async () => {
      write(folder, {
        'index.html': '<script type="module" src="/main.js"></script>',
        'main.js': "import './main.css'",
        'main.css': 'body { color: red }',
        'public/assets/shot-iPhone15.png': 'a picture'
      })
      const cachedWith = async (output: object) => {
        const options = { root: folder, base: '/game/', build: { rolldownOptions: { output } } }
        await build({
          ...options,
          configFile: false,
          logLevel: 'silent',
          plugins: [halleyPlugin()]
        })
        await halley('deploy', folder)
        const paths = ['', ...readdirSync(join(dist, 'assets')).map((name) => `assets/${name}`)]
        const answers = await Promise.all(paths.map((path) => get(`/game/${path}`)))
        assert.deepEqual(
          answers.map(({ status }) => status),
          [200, 200, 200, 200]
        )
        return paths.filter((_, at) => answers[at]?.headers['cache-control'] === FOR_A_YEAR)
      }
      assert.deepEqual((await cachedWith({})).map((path) => path.replace(/-.*\./, '.')).sort(), [
        'assets/index.css',
        'assets/index.js'
      ])
      const byHand = {
        entryFileNames: 'assets/app-Level01A.js',
        assetFileNames: 'assets/[name]-PlayerV2[extname]'
      }
      assert.deepEqual(await cachedWith(byHand), [])
    }
  )

  await t.test('is served at its base, and behind a proxy that removes it', async () => {
    const index =
      '<script type="module" src="/shop/assets/a.js"></script><script src="/shop/gone.js"></script>'
    const said = await deploy({
      'index.html': index,
      '200.html': 'routes',
      ...named(['assets/a.js', 'about/index.html'])
    })
    assert.match(
      said,
      /served at \/shop\/.*index\.html links to \/shop\/gone\.js, which the page lacks/s
    )
    for (const base of ['shop/', '']) {
      const paths = ['', 'assets/a.js', 'about/', 'lots/7', 'halley.json'].map(
        (path) => base + path
      )
      const options = JSON.stringify({ nodes: [gateway.url] })
      assert.deepEqual(await textsOf(paths), [
        index,
        'assets/a.js',
        'about/index.html',
        'routes',
        options
      ])
    }
    assert.equal((await get('/shop')).headers.location, './shop/')
    await deploy(named(['b.js']), { base: '/other/place' })
    assert.deepEqual(await textsOf(['other/place/b.js', 'shop/assets/a.js']), [
      'b.js',
      'assets/a.js'
    ])
    await assert.rejects(deploy({}, { base: '../up' }), /has to have a path in "halley.base"/)
  })

  await t.test('has the headers of its _headers file', async () => {
    const rules = `\uFEFF/*\r\n  X-Frame-Options: DENY\r\n  Basic-Auth: ann:secret\r\n/assets/*\r\n  Cache-Control: ${FOR_A_YEAR}`
    const files = { ...named(['assets/c.js']), '404.html': 'lost' }
    assert.match(await deploy({ ...files, _headers: rules }), /_headers:3 is ignored/)
    for (const [path, status, cached] of [
      ['/', 200, 'no-cache'],
      ['/assets/c.js', 200, FOR_A_YEAR],
      ['/assets/missing.js', 404, 'no-cache'],
      ['/_headers', 404, 'no-cache'],
      ['/.halley/page.json', 404, 'no-cache']
    ] as const) {
      const { headers, ...answer } = await get(path)
      assert.deepEqual(
        [
          path,
          answer.status,
          headers['cache-control'],
          headers['x-frame-options'],
          headers['basic-auth']
        ],
        [path, status, cached, 'DENY', undefined]
      )
    }
    const known = { 'if-none-match': (await get('/')).headers.etag }
    assert.equal((await get('/', known)).status, 304)
    await deploy(files)
    const { status, headers } = await get('/', known)
    assert.deepEqual([status, headers['x-frame-options']], [200, undefined])
  })
})
