// Which libp2p a node runs on. test/package.ts runs both from an installed package.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { assemblyForProject, noteEntry } from '../src/start/project-libp2p.ts'

it('the installed libp2p is chosen from when a project names it, and never in a bundle', (t) => {
  const project = mkdtempSync(join(tmpdir(), 'halley-project-'))
  t.after(() => {
    noteEntry(undefined)
    rmSync(project, { recursive: true })
  })
  const dist = join(project, 'node_modules/.pnpm/halley-dht/node_modules/halley-dht/dist')
  const assembly = join(dist, 'chunks/on-installed-libp2p.js')
  mkdirSync(join(dist, 'chunks'), { recursive: true })
  writeFileSync(assembly, '')
  const chosenWith = (manifest: object): string | undefined => {
    writeFileSync(join(project, 'package.json'), JSON.stringify(manifest))
    return assemblyForProject({})
  }

  noteEntry(pathToFileURL(join(dist, 'index.js')).href)
  assert.equal(assemblyForProject({}), undefined, 'the project has no package.json')
  assert.equal(chosenWith({ keywords: ['libp2p'], dependencies: { 'halley-dht': '*' } }), undefined)
  assert.equal(chosenWith({ devDependencies: { '@libp2p/peer-id': '*' } }), pathToFileURL(assembly).href)
  assert.equal(chosenWith({}), pathToFileURL(assembly).href)

  noteEntry(pathToFileURL(join(project, 'out/app.mjs')).href)
  assert.equal(assemblyForProject({ services: {} }), undefined)
})
