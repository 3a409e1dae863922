// Reads the files that the rules are about: sources, package.json files and documents.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { type Manifest, readManifest } from './dependencies.ts'
import { importsOf } from './imports.ts'
import { PACKAGES, readSource, type Source } from './packages.ts'
import { tokenize } from './tokens.ts'

const ROOT = join(import.meta.dirname, '../..')

/** Returns sorted paths from the root, with slashes. */
function find(pattern: string): string[] {
  const exclude = (path: string) => path.split(sep).includes('node_modules')
  return globSync(pattern, { cwd: ROOT, exclude })
    .map((path) => path.split(sep).join('/'))
    .sort()
}

export function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8')
}

export function exists(path: string): boolean {
  return existsSync(join(ROOT, path))
}

export function readAllSources(): Source[] {
  const paths = PACKAGES.flatMap(({ folder }) => find(`${folder}/**/*.{ts,tsx}`))
  // The template of `halley init` is a project of its own.
  const own = paths.filter((path) => !path.startsWith('packages/tools/cli/template/'))
  return own.flatMap((path) => readSource(path, read(path)) ?? [])
}

/** All sources but tests, including guest code and the other files in JavaScript. */
function programFiles(): string[] {
  const paths = PACKAGES.flatMap(({ folder }) => find(`${folder}/**/*.{ts,tsx,js}`))
  return paths.filter((path) => !/\/(?:test|dist)\/|\.(?:test|d)\.ts$/.test(path))
}

/**
 * The sources that users run or copy: the product, the examples without their tests, and the
 * templates with theirs.
 */
export function shippedFiles(): string[] {
  const program = programFiles().filter((path) => !path.startsWith('benchmarks/'))
  const exampleHelpers = find('examples/test/!(*.test).ts')
  return [
    'build.js',
    ...program,
    ...exampleHelpers,
    ...find('packages/tools/cli/template/**/*.test.ts')
  ]
}

/** The tests in `test/`, which belong to no package. */
export function readOuterTests(): Pick<Source, 'path' | 'imports'>[] {
  return find('test/**/*.ts').map((path) => ({ path, imports: importsOf(tokenize(read(path))) }))
}

export function readAllManifests(): Manifest[] {
  const paths = ['package.json', ...PACKAGES.map(({ folder }) => `${folder}/package.json`)]
  return paths.filter(exists).map((path) => readManifest(path, read(path)))
}

export function documents(): string[] {
  return find(
    '{*.md,{docs,benchmarks/tables}/**/*.md,{sandbox,test,examples/*}/README.md,packages/{dht/model/wire,interfaces/gateway/operator-api}.md}'
  )
}

/** All code and pages, with the tests. */
export function writtenFiles(): string[] {
  return find('**/*.{ts,tsx,js,md}').filter((path) => !/(?:^|\/)dist\//.test(path))
}

/** All sources and pages, which comments may name. */
export function namedFiles(): string[] {
  return find('**/*.{ts,tsx,md}')
}
