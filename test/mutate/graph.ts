// The graph of which files of the checkout need which others when they run. nearest.ts uses it to
// find the tests of a source file. There are two kinds of edge:
//
// 1. An import of anything but types. A name that an index only re-exports leads to the file that
//    declares it, and not to the other files of that index.
// 2. A string that is the path of a file or a folder, or a pattern of paths: a worker, a program,
//    guest code, an example or a page. The file may be read or run.
//
// Regular expressions find both, also in the code that tests and pages quote. Parsing every file
// would take longer than most selections of tests.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

const { dirname, join } = posix

export const LAUNCHER = 'packages/tools/cli/bin/halley.js'

const HAS_EDGES = /\.([jt]sx?|mjs|md|html)$/
const STATIC =
  /\b(import|export) (type )?((?:[\w$]+, )?(?:\{[^{}]*\}|\*(?: as \w+)?)|[\w$]+) from ['"]([^'"\n]+)['"]/g
const WHOLE = /(?<!typeof )\bimport(?: |\(|\.meta\.resolve\()['"]([^'"\n]+)['"]/g
const BESIDE =
  /new URL\(\s*['`]([^'`\n]*)['`],\s*import\.meta\.url|import\.meta\.dirname,\s*['`]([^'`\n]*)['`]/g
const PATH =
  /(?<=['"`\s=])(?:\.\.?\/)*[\w-]+[./][\w./-]*(?:\$\{|(?![\w./*{!-]))|(?<=ROOT, ')\w+(?=')/g
const PATTERN = /'((?:packages|sandbox|test|examples|benchmarks|docs)\/[^'\s]*[*{][^'\s]*)'/g
/**
 * An exported constant that holds a path. It is treated like a re-export: only the files that
 * import the constant depend on that path.
 */
const NAMED_PATH = /^export const (\w+) = \w+\(new URL\('([^']*)', import\.meta\.url\)\)$/gm

/** Files that mention paths only to sort or check them. Their strings make no edges. */
const LISTS_PATHS = /^test\/(runner\/(tiers|steps)\.ts|mutate\/graph\.ts|architecture\/)/

interface Use {
  readonly file: string
  /** `*` stands for all. */
  readonly names: readonly string[]
}

interface Module {
  readonly uses: Use[]
  /** The files whose paths it mentions. */
  readonly paths: string[]
  /** Its re-exports, by the exported name. */
  readonly passed: Map<string, Use>
  /** The files of `export * from`. */
  readonly stars: string[]
}

export class Graph {
  readonly #files: ReadonlySet<string>
  /** The file behind each name of a package of the checkout. */
  readonly #entries = new Map<string, string>()
  readonly #folders = new Map<string, string[]>()
  readonly #modules = new Map<string, Module>()
  /** For each file, the files that need it directly. */
  readonly #users = new Map<string, Set<string>>()

  /** @param given paths from the current folder, with slashes. Some may have been removed. */
  constructor(given: readonly string[]) {
    // In a checkout, the files in `dist` pass the sources on under the package's name.
    const files = [...new Set([...given, ...find('dist/*.js')])]
    this.#files = new Set(files)
    for (const file of files) {
      if (posix.basename(file) === 'package.json') this.#addPackage(file)
      for (let folder = dirname(file); folder !== '.'; folder = dirname(folder))
        this.#folders.get(folder)?.push(file) ?? this.#folders.set(folder, [file])
    }
    for (const file of files) if (HAS_EDGES.test(file)) this.#modules.set(file, this.#parse(file))
    for (const [file, { uses, paths }] of this.#modules) {
      const all = [...uses, ...paths.map((path) => ({ file: path, names: ['*'] }))]
      for (const needed of all.flatMap((use) => this.#providers(use)))
        this.#users.get(needed)?.add(file) ?? this.#users.set(needed, new Set([file]))
    }
  }

  /**
   * The files that need any of the given ones, each with the number of edges between them. The
   * given ones have 0.
   */
  dependents(files: readonly string[]): Map<string, number> {
    const found = new Map(files.map((file) => [file, 0]))
    for (const [file, distance] of found)
      for (const user of this.#users.get(file) ?? [])
        if (!found.has(user)) found.set(user, distance + 1)
    return found
  }

  #addPackage(manifest: string): void {
    const { name, exports = {} } = JSON.parse(read(manifest) || '{}')
    for (const [part, path] of Object.entries(
      typeof exports === 'string' ? { '.': exports } : exports
    ))
      if (typeof path === 'string')
        this.#entries.set(join(name, part), join(dirname(manifest), path))
  }

  #parse(file: string): Module {
    const module: Module = { uses: [], paths: [], passed: new Map(), stars: [] }
    const resolve = (specifier: string) =>
      specifier.startsWith('.') ? join(dirname(file), specifier) : this.#entries.get(specifier)
    let text = codeIn(file)
    if (/\bnpx halley\b/.test(text) && !isProduct(file)) module.paths.push(LAUNCHER)
    text = text.replace(NAMED_PATH, (line, name, path) => {
      const isUsedHere = text.split(name).length > 2
      if (!isUsedHere) module.passed.set(name, { file: join(dirname(file), path), names: ['*'] })
      return isUsedHere ? line : ''
    })
    text = text.replace(STATIC, (_, keyword, isType, clause: string, specifier) => {
      const target = resolve(specifier)
      if (isType || target === undefined) return ''
      const names = namesOf(clause)
      if (keyword === 'import') module.uses.push({ file: target, names: [...names.values()] })
      else if (clause === '*') module.stars.push(target)
      else for (const [as, name] of names) module.passed.set(as, { file: target, names: [name] })
      return ''
    })
    for (const [, specifier = ''] of text.matchAll(WHOLE)) {
      const target = resolve(specifier)
      if (target !== undefined) module.uses.push({ file: target, names: ['*'] })
    }
    for (const [, url, path = url ?? ''] of text.matchAll(BESIDE))
      module.paths.push(...this.#filesAt(join(dirname(file), path)))
    if (isProduct(file) || LISTS_PATHS.test(file)) return module
    for (const [path] of text.matchAll(PATH)) {
      module.paths.push(...this.#filesAt(join(dirname(file), path)))
      // Outside of tests, a bare name such as README.md is seldom that of the file at the root.
      if (!/^[\w-]+\.\w+$/.test(path) || /^test\/|\.test\.ts$/.test(file))
        module.paths.push(...this.#filesAt(join(path)))
    }
    for (const [, pattern = ''] of text.matchAll(PATTERN)) module.paths.push(...find(pattern))
    return module
  }

  /**
   * The files that a path names: one file, or those in a folder. A template with a placeholder
   * names the folder before the placeholder. The root names no file, because it only serves as a
   * prefix.
   */
  #filesAt(path: string): readonly string[] {
    if (this.#files.has(path)) return [path]
    const folder = path.replace(/[^/]*\$\{.*/, '').replace(/\/$/, '')
    return this.#folders.get(folder)?.filter((file) => !file.endsWith('.test.ts')) ?? []
  }

  /**
   * The files that an import needs: the imported file, and those from which it re-exports the
   * names.
   */
  #providers({ file, names }: Use): string[] {
    const module = this.#modules.get(file)
    if (module === undefined) return [file]
    const { passed, stars } = module
    const further = names.flatMap((name): Use[] => {
      const own = passed.get(name)
      if (own !== undefined) return [own]
      const viaStars = stars.map((star) => ({ file: star, names: [name] }))
      return name === '*' ? [...passed.values(), ...viaStars] : viaStars
    })
    return [file, ...new Set(further.flatMap((use) => this.#providers(use)))]
  }
}

function find(pattern: string): string[] {
  return globSync(pattern).map((file) => file.replaceAll('\\', '/'))
}

function read(file: string): string {
  return existsSync(file) ? readFileSync(file, 'utf8') : ''
}

/** A page without its prose, or a source without its comments. */
function codeIn(file: string): string {
  const text = read(file)
  if (file.endsWith('.md')) return text.match(/^```.*?^```/gms)?.join('\n') ?? ''
  return text.replace(/^\s*(\/\/|\/\*\*|\* ).*/gm, '')
}

/**
 * Whether the file is source of the product, whose strings make no edges. The product finds its own
 * files by their URL. Its other strings are messages, which may name a page, or paths in a user's
 * project.
 */
function isProduct(file: string): boolean {
  return /^(packages|sandbox)\b.*\/(src|template)\//.test(file)
}

/** Maps each local name of a clause to the name in the other file, without the types. */
function namesOf(clause: string): Map<string, string> {
  const [before = '', braced = ''] = clause.split(/[{}]/)
  const names = new Map<string, string>()
  if (before.includes('*')) names.set(before.split(' ').at(-1) ?? '', '*')
  else if (before !== '') names.set(before, 'default')
  for (const part of braced.split(',')) {
    const [name = '', as = name] = part.trim().split(' as ')
    if (name !== '' && !name.startsWith('type ')) names.set(as, name)
  }
  return names
}
