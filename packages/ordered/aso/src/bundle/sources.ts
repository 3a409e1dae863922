// The source files that go into one object's bundle (bundle.ts): resolves, reads and parses each at
// most once, and names it independently of where the project is.
import { basename, dirname, relative, resolve, sep } from 'node:path'
import type { PluginBuild } from 'esbuild'
import type MagicString from 'magic-string'
import type { SourceError } from '../errors.ts'
import { packageOf, readSource } from '../files.ts'
import { Module } from './module.ts'

export class Sources {
  /** The absolute path of the main file. */
  readonly main: string
  readonly root: string
  /** The files that the compilers have edited, by path. The bundler loads these texts instead. */
  readonly rewritten = new Map<string, MagicString>()
  /** The warnings that a deploy of the bundle reports. Each tells the author what to do. */
  readonly warnings: string[] = []
  /** The running esbuild, which resolves imports. It is set when the build starts. */
  bundler!: PluginBuild
  /**
   * Set if tsconfig.json has `emitDecoratorMetadata`, which is not supported. It becomes a warning
   * only if the bundle reads such metadata (output.ts).
   */
  lacksMetadata: SourceError | undefined
  /** The imports that are there only because of `verbatimModuleSyntax`. */
  readonly verbatim: string[] = []
  /** For each package, the others that import it. '' stands for the author's files. */
  readonly importers = new Map<string, Set<string>>()
  readonly #texts = new Map<string, Promise<string>>()
  readonly #modules = new Map<string, Module>()
  readonly #onImport: ((path: string) => void) | undefined

  constructor(main: string, text: string, onImport?: (path: string) => void) {
    this.main = main
    this.root = dirname(main)
    this.#texts.set(main, Promise.resolve(text))
    this.#onImport = onImport
  }

  /** Reports a mistake that does not keep the code from running. */
  warn(message: string): void {
    this.warnings.push(message)
  }

  /** The path from the main file's folder, with forward slashes. */
  nameOf(path: string): string {
    return path === this.main ? basename(path) : relative(this.root, path).split(sep).join('/')
  }

  pathOf(name: string): string {
    return resolve(this.root, name)
  }

  /** Whether the file is the author's, and not one of an installed package. */
  isOwn(path: string): boolean {
    return packageOf(this.nameOf(path)) === undefined
  }

  text(path: string): Promise<string> {
    return this.#texts.getOrInsertComputed(path, () => {
      if (this.isOwn(path)) this.#onImport?.(path)
      return readSource(path)
    })
  }

  async module(path: string): Promise<Module> {
    const module =
      this.#modules.get(path) ?? new Module(path, this.nameOf(path), await this.text(path))
    this.#modules.set(path, module)
    return module
  }

  /**
   * The module that another one imports; undefined if there is no such script.
   * @param onlyOwn leaves out packages
   */
  async imported(
    specifier: string,
    importer: Module,
    onlyOwn = false
  ): Promise<Module | undefined> {
    const resolveDir = dirname(importer.path)
    const options = { kind: 'import-statement', resolveDir, namespace: 'file' } as const
    const { path, namespace } = await this.bundler.resolve(specifier, options)
    const isScript = namespace === 'file' && /\.[cm]?[jt]s$/i.test(path)
    return isScript && (!onlyOwn || this.isOwn(path)) ? this.module(path) : undefined
  }
}
