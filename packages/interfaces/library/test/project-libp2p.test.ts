// Which libp2p a node runs on. test/package.ts runs both from an installed package.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { assemblyForProject, noteEntry } from '../src/start/project-libp2p.ts'

const PLAIN = { keywords: ['libp2p'], dependencies: { 'halley-dht': '*' } }
const INSTALLED_AT = 'node_modules/.pnpm/halley-dht/node_modules/halley-dht/dist'
let imports = 0

/** Returns a function that tells whether a node with given options runs on the installed libp2p. The choice lasts, so each project imports the module anew. */
async function project(t: TestContext, manifest: object | undefined, dist = INSTALLED_AT) {
  const folder = mkdtempSync(join(tmpdir(), 'halley-project-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const assembly = join(folder, dist, 'chunks/on-installed-libp2p.js')
  mkdirSync(join(folder, dist, 'chunks'), { recursive: true })
  writeFileSync(assembly, '')
  if (manifest !== undefined) writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  const fresh = await import(`../src/start/project-libp2p.ts?${imports++}`)
  fresh.noteEntry(pathToFileURL(join(folder, dist, 'index.js')).href)
  return (options: object) => fresh.assemblyForProject(options) === pathToFileURL(assembly).href
}

it('a visitor runs on the copy of libp2p, until another node has needed the installed one', async (t) => {
  const needs = [{ visitor: false }, { privateKey: {} }, { transports: [] }, { services: {} }]
  for (const options of needs) {
    const isInstalled = await project(t, PLAIN)
    assert.equal(isInstalled({ visitor: true }), false)
    assert.equal(isInstalled({ visitor: true, ...options }), true, JSON.stringify(options))
    assert.equal(isInstalled({ visitor: true }), true)
  }
})

it('a visitor runs on the installed libp2p if the project may use it', async (t) => {
  const manifests = [
    undefined,
    { workspaces: ['apps/*'] },
    { dependencies: { 'a-library-on-halley': '*' } },
    { ...PLAIN, devDependencies: { '@libp2p/peer-id': '*' } },
    { ...PLAIN, devDependencies: { '@multiformats/multiaddr': '*' } },
    { ...PLAIN, overrides: {} },
    { ...PLAIN, resolutions: {} }
  ]
  for (const manifest of manifests)
    assert.equal((await project(t, manifest))({ visitor: true }), true, JSON.stringify(manifest))
  assert.equal((await project(t, PLAIN, 'linked/dist'))({ visitor: true }), true)
})

it('a bundle runs on the copy of libp2p', (t) => {
  t.after(() => noteEntry(undefined))
  noteEntry(pathToFileURL(join(import.meta.dirname, 'out/app.mjs')).href)
  assert.equal(assemblyForProject({ services: {} }), undefined)
})
