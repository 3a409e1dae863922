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

function inPackages(name: string, layer: number, pure: boolean): Package {
  const folder = `packages/${name}`
  return { name: name === 'halley' ? name : `@halley/${name}`, folder, layer, pure }
}

/** The lowest layer first. */
export const PACKAGES: readonly Package[] = [
  inPackages('model', 1, true),
  inPackages('clock', 1, false),
  inPackages('drawing', 1, true),
  inPackages('replication', 2, true),
  inPackages('membership', 2, true),
  inPackages('objects', 2, true),
  inPackages('order', 2, true),
  inPackages('node', 3, true),
  inPackages('network', 4, false),
  inPackages('storage', 4, false),
  { name: '@halley/sandbox', folder: 'sandbox', layer: 4, pure: false },
  inPackages('aso', 4, false),
  inPackages('requests', 5, false),
  inPackages('classes', 6, false),
  inPackages('halley', 7, false),
  inPackages('simulator', 7, true),
  inPackages('lab', 8, false),
  inPackages('client', 9, false),
  inPackages('gateway', 9, false),
  inPackages('bittorrent', 9, false),
  inPackages('testing', 9, false),
  inPackages('shell', 9, false),
  inPackages('servers', 10, false),
  inPackages('project', 10, false),
  inPackages('console', 10, false),
  inPackages('exports', 11, false),
  { name: '@halley/examples', folder: 'examples', layer: 11, pure: false },
  { name: '@halley/benchmarks', folder: 'benchmarks', layer: 11, pure: false },
  inPackages('cli', 12, false)
]

export interface Source {
  /** The path from the root of the repository, with slashes. */
  readonly path: string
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

/** The path that a relative import in `from` names. It begins with `..` if it leaves the repository. */
export function resolve(from: string, specifier: string): string {
  const parts = from.split('/').slice(0, -1)
  for (const part of specifier.split('/')) {
    if (part === '..' && parts.length > 0 && parts.at(-1) !== '..') parts.pop()
    else if (part !== '.') parts.push(part)
  }
  return parts.join('/')
}

export function isRelative(specifier: string): boolean {
  return specifier.startsWith('./') || specifier.startsWith('../') || specifier === '.' || specifier === '..'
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
