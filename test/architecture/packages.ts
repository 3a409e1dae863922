// The packages of the repository, with their layers, and what the rules read from a source file.
import assert from 'node:assert/strict'
import { type Export, exportsOf, type Import, importsOf } from './imports.ts'
import { type Token, tokenize } from './tokens.ts'

export interface Package {
  /** The name by which others import it. */
  readonly name: string
  /** The path from the root of the repository. */
  readonly folder: string
  readonly layer: number
  /** Whether the package has no clocks, randomness or I/O (purity.ts). */
  readonly pure: boolean
}

function inPackages(path: `${string}/${string}`, layer: number, pure: boolean): Package {
  const [, name] = path.split('/')
  return {
    name: name === 'library' ? 'halley' : `@halley/${name}`,
    folder: `packages/${path}`,
    layer,
    pure
  }
}

/** The lowest layer first. */
export const PACKAGES: readonly Package[] = [
  inPackages('dht/basics', 0, true),
  inPackages('dht/model', 1, true),
  inPackages('ordered/class-model', 2, true),
  inPackages('dht/clock', 2, false),
  inPackages('measuring/drawing', 2, true),
  inPackages('dht/membership', 2, true),
  inPackages('dht/replication', 3, true),
  inPackages('dht/objects', 3, true),
  inPackages('dht/request-path', 4, true),
  inPackages('ordered/order', 4, true),
  inPackages('dht/network', 5, false),
  inPackages('dht/storage', 5, false),
  { name: '@halley/sandbox', folder: 'sandbox', layer: 5, pure: false },
  inPackages('ordered/aso', 6, false),
  inPackages('dht/mainline', 6, false),
  inPackages('dht/local-client', 6, false),
  inPackages('ordered/classes', 7, false),
  inPackages('node/node', 8, false),
  inPackages('node/backups', 9, false),
  inPackages('node/topics', 9, false),
  inPackages('measuring/simulator', 10, true),
  inPackages('interfaces/library', 10, false),
  inPackages('measuring/lab', 11, false),
  inPackages('interfaces/client', 12, false),
  inPackages('interfaces/gateway', 12, false),
  inPackages('applications/bittorrent', 12, false),
  inPackages('measuring/testing', 12, false),
  inPackages('tools/cli-kit', 12, false),
  inPackages('applications/servers', 13, false),
  inPackages('tools/project', 13, false),
  inPackages('tools/console', 13, false),
  inPackages('tools/exports', 14, false),
  { name: '@halley/examples', folder: 'examples', layer: 14, pure: false },
  { name: '@halley/benchmarks', folder: 'benchmarks', layer: 14, pure: false },
  inPackages('tools/cli', 15, false)
]

/** The node's cores are pure, although the driver beside them is not. */
const CORES = 'packages/node/node/src/cores/'

/** Whether the file may have no clocks, randomness or I/O (purity.ts). */
export function isPure(path: string): boolean {
  return (
    path.startsWith(CORES) ||
    PACKAGES.some(({ folder, pure }) => pure && path.startsWith(`${folder}/`))
  )
}

export interface Source {
  /** The path from the root of the repository, with slashes. */
  readonly path: string
  /** The package that the file belongs to. */
  readonly home: Package
  readonly isTest: boolean
  readonly tokens: readonly Token[]
  readonly imports: readonly Import[]
  readonly exports: readonly Export[]
}

/** Returns undefined for a file that belongs to no package. */
export function readSource(path: string, text: string): Source | undefined {
  const home = PACKAGES.find(({ folder }) => path.startsWith(`${folder}/`))
  if (home === undefined) return undefined
  const tokens = tokenize(text)
  return {
    path,
    home,
    isTest: path.startsWith(`${home.folder}/test/`) || path.endsWith('.test.ts'),
    tokens,
    imports: importsOf(tokens),
    exports: exportsOf(tokens)
  }
}

/** Makes sources from paths and texts, for tests of the rules. */
export function readSources(files: Readonly<Record<string, string>>): Source[] {
  return Object.entries(files).flatMap(([path, text]) => readSource(path, text) ?? [])
}

/**
 * The path that a relative import in `from` names. It begins with `..` if it leaves the repository.
 */
export function resolve(from: string, specifier: string): string {
  const parts = from.split('/').slice(0, -1)
  for (const part of specifier.split('/')) {
    if (part === '..' && parts.length > 0 && parts.at(-1) !== '..') parts.pop()
    else if (part !== '.') parts.push(part)
  }
  return parts.join('/')
}

export function isRelative(specifier: string): boolean {
  return (
    specifier.startsWith('./') ||
    specifier.startsWith('../') ||
    specifier === '.' ||
    specifier === '..'
  )
}

/** A place that breaks a rule. */
export interface Complaint {
  readonly path: string
  /** From 1, or 0 if the complaint is about the whole file. */
  readonly line: number
  readonly rule: string
  readonly found: string
  /** What to do instead. */
  readonly instead: string
}

export function format({ path, line, rule, found, instead }: Complaint): string {
  return `${path}${line > 0 ? `:${line}` : ''} [${rule}] ${found}. Instead: ${instead}.`
}

/** Fails if there are complaints, with one line for each. */
export function assertNone(complaints: readonly Complaint[]): void {
  assert.equal(complaints.length, 0, `\n${complaints.map(format).join('\n')}\n`)
}
