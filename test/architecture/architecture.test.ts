// Enforces the architecture rules on every source file and document. rules.test.ts tests the rules
// themselves.
import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { describe, it } from 'node:test'
import { checkDeclared, checkReasons, LIST } from './dependencies.ts'
import { checkComments, checkLinks, checkPaths } from './documents.ts'
import { checkHistory } from './history.ts'
import { checkIndexImports, checkLayers } from './layers.ts'
import { checkFolders, checkManual, checkTwins } from './layout.ts'
import { assertNone, PACKAGES } from './packages.ts'
import { checkClocks, checkPurity } from './purity.ts'
import {
  documents,
  exists,
  namedFiles,
  read,
  readAllManifests,
  readAllSources,
  readOuterTests,
  shippedFiles,
  writtenFiles
} from './repository.ts'
import { checkUnusedExports } from './unused-exports.ts'
import { checkWidth } from './width.ts'

describe('the architecture', () => {
  const sources = readAllSources()
  const outerTests = readOuterTests()
  const manifests = readAllManifests()

  it('has sources to check', () => {
    assert.ok(sources.length > 20)
    assert.ok(manifests.length > 10)
  })
  it('imports only from lower layers', () => assertNone(checkLayers(sources)))
  it('has a map in which each package comes before those that it depends on', () => {
    const map = /## Map\s+```\n(.*?)```/s.exec(read('docs/internals/architecture.md'))?.[1] ?? ''
    const names: string[] = map.replace(/^\w+|\(.*\)/gm, '').match(/\S+/g) ?? []
    const mapped = PACKAGES.filter(({ folder }) => !['examples', 'benchmarks'].includes(folder))
    const ordered = names.map((name) => mapped.find(({ folder }) => basename(folder) === name))
    assert.deepEqual(new Set(ordered), new Set(mapped))
    for (const [at, home] of ordered.entries()) {
      const { needed } = manifests.find(({ path }) => path === `${home!.folder}/package.json`)!
      const above = ordered.slice(0, at).filter((other) => needed.includes(other!.name))
      assert.deepEqual(above, [], `${home!.name} depends on packages above it`)
    }
  })
  it('has a README in each package', () =>
    assert.deepEqual(
      PACKAGES.map(({ folder }) => `${folder}/README.md`).filter((path) => !exists(path)),
      []
    ))
  it('has the files of the model, the node and the library in folders, which import only from lower ones', () =>
    assertNone(checkFolders(sources)))
  it('has every page of the manual in a folder and in the index', () =>
    assertNone(checkManual(documents(), read('docs/README.md'))))
  it('has one name for what exists for both kinds of object', () => assertNone(checkTwins(exists)))
  it('has no clocks, randomness or I/O in pure packages', () => assertNone(checkPurity(sources)))
  it('reads clocks in one package only', () => assertNone(checkClocks(sources)))
  it("reads the machine's interfaces in one module, since that fails without a free descriptor", () =>
    assert.deepEqual(
      shippedFiles().filter((path) => read(path).includes('networkInterfaces')),
      ['packages/dht/network/src/machine.ts']
    ))
  it('sets flags of V8 only in the command, since they would change a program that embeds the library', () =>
    assert.deepEqual(
      shippedFiles()
        .filter((path) => read(path).includes('setFlagsFromString'))
        .sort(),
      [
        'packages/applications/servers/src/archive/application.ts',
        'packages/tools/cli/src/node/heap.ts'
      ]
    ))
  it('has an index.ts in each package for other packages only', () =>
    assertNone(checkIndexImports(sources)))
  it('has no unused exports', () => assertNone(checkUnusedExports(sources, outerTests)))
  it('names only existing paths in its documents', () => {
    assertNone(documents().flatMap((path) => checkPaths(path, read(path), exists)))
  })
  it('names only existing files in its comments', () => {
    const files = namedFiles()
    const all = [...sources, ...outerTests]
    assertNone(all.flatMap(({ path }) => checkComments(path, read(path), files)))
  })
  it("has no comment beyond the formatter's width", () => {
    const code = writtenFiles().filter((path) => !path.endsWith('.md'))
    assertNone(code.flatMap((path) => checkWidth(path, read(path))))
  })
  it('has no broken links in its documents', () => {
    const found = (path: string) =>
      exists(path) ? (path.endsWith('.md') ? read(path) : '') : undefined
    assertNone(documents().flatMap((path) => checkLinks(path, read(path), found)))
  })
  it('redirects each page that has moved to a place that exists', () => {
    const found = (path: string) => (exists(path) ? read(path) : undefined)
    const moved: Record<string, string> = JSON.parse(read('docs/.site/moved.json'))
    const links = Object.values(moved).map((place) => `[moved](${place})`)
    assertNone(checkLinks('README.md', links.join('\n'), found))
    assert.deepEqual(Object.keys(moved).filter(exists), [])
  })
  it('names earlier releases only where it opens their data', () => {
    const { version } = JSON.parse(read('package.json'))
    assertNone(writtenFiles().flatMap((path) => checkHistory(path, read(path), version)))
  })
  it('gives a reason for every dependency', () => assertNone(checkReasons(manifests, read(LIST))))
  it('declares all dependencies that it imports, and no others', () =>
    assertNone(checkDeclared(manifests, sources)))
})
