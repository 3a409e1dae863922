// The base path of a built page, and where its files are stored. The HTML has the shape that each
// tool writes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { layOut } from '../src/deploy/page-layout.ts'
import { baseOf, missingLinks } from '../src/page-base.ts'

const FILES = [
  'index.html',
  'assets/a.js',
  'a.js',
  'logo.svg',
  'favicon.svg',
  'menu café.css',
  'about/index.html',
  'faq.html'
]
const has = (path: string) => FILES.includes(path)

test('the base is found in the links', () => {
  for (const [tool, html, base] of [
    ['Vite', '<script type="module" crossorigin src="/game/assets/a.js"></script>', 'game/'],
    ['Vite at the root', '<script src="/assets/a.js"></script><img src="/img/logo.svg">', ''],
    ['Vite with relative links', '<script src="./assets/a.js"></script>', ''],
    ['Vite with a CDN', '<script src="https://cdn.example/game/assets/a.js"></script>', ''],
    [
      'Astro',
      '<link href="/favicon.svg"><img src="/logo.svg"><astro-island component-url="/a/b/a.js">',
      'a/b/'
    ],
    ['Astro without scripts', '<link rel="icon" href="/game/favicon.svg">', 'game/'],
    ['SvelteKit', 'import("/game/assets/a.js").then(start)', 'game/'],
    [
      'SvelteKit, prerendered',
      '__sveltekit_1x = {\n base: new URL(".", location).pathname.slice(0, -1),\n assets: "/game"\n}; import("./a.js")',
      'game/'
    ],
    ['Angular', '<base href="/game/"><script src="a.js"></script>', 'game/'],
    ['minified', '<LINK HREF=/caf%C3%A9/menu%20caf%C3%A9.css?v=1>', 'café/'],
    [
      'Astro with inline styles',
      '<link href="/favicon.svg"><a href="/docs/about/"><a href="/docs/faq"><a href="/docs/">',
      'docs/'
    ],
    ['links to routes', '<a href="/login/"><a href="/about">', ''],
    ['a link to a route', '<a href="/docs/index.html">', '']
  ] as const)
    assert.equal(baseOf(html, has), base, tool)
})

test('scripts and styles that the page lacks are named', () => {
  const html = `<script src="/game/a.js"></script><script src="assets/a.js"></script><link href="/game/b.css">
    <!-- <script src="/old.js"></script> --><script src="//cdn.example/c.js"></script><a href="/source.ts">`
  assert.deepEqual(missingLinks(html, 'game/', has), ['game/b.css'])
})

test('the deploy names what will not work as its author expects', () => {
  const notesOf = (files: Record<string, string>, hashed: string[] = []) => {
    const built = Object.entries({ 'index.html': '', ...files }).map(
      ([path, text]) => [path, Buffer.from(text)] as const
    )
    return layOut(new Map(built), undefined, hashed).notes.join('\n')
  }
  const home = { 'index.html': '<a href="/docs/"><a href="/"><a href="#top">' }
  assert.match(
    notesOf({ ...home, '404.html': '' }),
    /^index.html links to \/docs\/, which .*halley\.base"$/
  )
  assert.match(notesOf({ _redirects: '/old /new 301' }), /^_redirects has no effect/)
  const script = { 'assets/index-D8x_3kQa.js': '' }
  assert.match(notesOf(script), /index-D8x_3kQa\.js .*_headers/)
  for (const notes of [
    notesOf({ ...home, 'assets/main-template.js': '' }),
    notesOf(script, Object.keys(script)),
    notesOf({ ...script, _headers: '/assets/*\n  Cache-Control: max-age=60' })
  ])
    assert.equal(notes, '')
})

test('any HTML gives a base that is a plain path', async () => {
  const part = fc.constantFrom(
    '<base ',
    'href=',
    ' src="',
    '"',
    '/',
    '..',
    '%2F',
    '%2e',
    '%5C',
    '%00',
    '%',
    'b',
    '/a.js',
    '>'
  )
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 12, size: 'max' }), (parts) => {
      assert.match(baseOf(` src="${parts.join('')}/a.js"`, has), /^(?:[^./\\\0][^/\\\0]*\/)*$/)
    }),
    { seed: 1, numRuns: 2_000 }
  )
})

test('each file is stored at its address', () => {
  const pathsOf = (files: Record<string, string>, base?: string) => {
    const built = new Map(Object.entries(files).map(([path, text]) => [path, Buffer.from(text)]))
    return [...layOut(built, base, []).contents.keys()].sort()
  }
  assert.deepEqual(pathsOf({ 'index.html': '', 'a.js': '' }), ['a.js', 'index.html'])
  assert.deepEqual(pathsOf({ '200.html': '' }), ['200.html', 'index.html'])
  assert.deepEqual(pathsOf({ 'index.html': '', '404.html': '', _headers: '' }, 'game/'), [
    '.halley/page.json',
    'game/404.html',
    'game/index.html'
  ])
})
