// Finds the tsconfig.json that governs a file, as an editor does, and reads its options. esbuild applies none to the files of a plugin, and
// does not follow `references`.

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, resolve, sep } from 'node:path'
import { parseExpression } from '@babel/parser'
import type { Node } from '@babel/types'
import { type BundleWarning, isPlainObject } from '@halley/model'
import { keyOf } from '../syntax/tree.ts'
import { syntaxError } from './module.ts'

export interface Tsconfig {
  readonly path: string
  /** The file's own `compilerOptions` and the inherited ones. `outDir` and `rootDir` are absolute. */
  readonly options: Readonly<Record<string, unknown>>
  /** Absolute patterns. */
  readonly files?: readonly string[]
  readonly include?: readonly string[]
  readonly exclude?: readonly string[]
  readonly references: readonly string[]
}

/** What is needed of a bundle's sources (sources.ts). */
interface Sources {
  readonly warnings: BundleWarning[]
  nameOf(path: string): string
  text(path: string): Promise<string>
}

const NAME = 'tsconfig.json'

export class Tsconfigs {
  readonly #sources: Sources

  constructor(sources: Sources) {
    this.#sources = sources
  }

  /** The nearest one, or the one among its references that includes the file. */
  async of(file: string): Promise<Tsconfig | undefined> {
    const path = nearest(file, NAME)
    if (path === undefined) return undefined
    const paths = new Set([path])
    for (const one of paths) {
      const config = await this.#read(one)
      if (includes(config, file)) return config
      for (const reference of config.references) if (existsSync(reference)) paths.add(reference)
    }
    return this.#read(path)
  }

  /** Reads a config with all that it extends. @param heirs the files that extend this one, beginning with the project's */
  async #read(path: string, heirs: readonly string[] = []): Promise<Tsconfig> {
    const json = recordOf(await this.#json(path))
    const [project = path] = heirs
    const absolute = (name: string) =>
      resolve(
        dirname(path),
        name.replace(/^\$\{configDir\}/, () => dirname(project))
      )
    let inherited: Partial<Tsconfig> = {}
    for (const specifier of stringsOf(json.extends)) {
      const base = resolveBase(specifier, path)
      if (base === undefined) {
        const message = `${this.#sources.nameOf(path)} extends "${specifier}", which is missing, so its settings do not apply; install it`
        this.#sources.warnings.push({ kind: 'warning', message })
      } else if (base !== path && !heirs.includes(base)) {
        const config = await this.#read(base, [...heirs, path])
        inherited = { ...inherited, ...config, options: { ...inherited.options, ...config.options } }
      }
    }
    const options = recordOf(json.compilerOptions)
    for (const name of ['outDir', 'rootDir'])
      if (typeof options[name] === 'string') options[name] = absolute(options[name])
    const lists = ['files', 'include', 'exclude'].filter((list) => list in json)
    return {
      ...inherited,
      ...Object.fromEntries(lists.map((list) => [list, stringsOf(json[list]).map(absolute)])),
      path,
      options: { ...inherited.options, ...options },
      references: stringsOf([json.references].flat().map((one) => recordOf(one).path))
        .map(absolute)
        .map((one) => (/\.json$/i.test(one) ? one : join(one, NAME)))
    }
  }

  /** The file may have comments and trailing commas, or be empty. So it is parsed as the content of a JavaScript array. */
  async #json(path: string): Promise<unknown> {
    const text = await this.#sources.text(path)
    try {
      const items = literalOf(parseExpression(`[${text}\n]`)) as unknown[]
      if (items.length > 1 || !items.every(isPlainObject))
        throw new SyntaxError('the file has to hold one JSON object')
      return items[0]
    } catch (error) {
      const { message } = syntaxError(this.#sources.nameOf(path), error)
      this.#sources.warnings.push({ kind: 'warning', message: `${message}, so its settings do not apply` })
      return undefined
    }
  }
}

/** The file of this name in the folder of another one, or in the nearest folder above. */
export function nearest(file: string, name: string): string | undefined {
  const folder = dirname(file)
  if (folder === file) return undefined
  return existsSync(join(folder, name)) ? join(folder, name) : nearest(folder, name)
}

function resolveBase(specifier: string, heir: string): string | undefined {
  for (const name of [specifier, `${specifier}.json`, `${specifier}/${NAME}`]) {
    try {
      const path = createRequire(heir).resolve(name)
      if (!/\.[cm]?js$/.test(path)) return path
    } catch {
      // The next name may exist.
    }
  }
  return undefined
}

function includes({ path, files, include, exclude = [] }: Tsconfig, file: string): boolean {
  const matches = (pattern: string): boolean => {
    const source = slashed(pattern).replace(/\/\*\*|[^\w/]/g, (part) => WILDCARDS[part] ?? `\\${part}`)
    return new RegExp(`^${source}(?:/|$)`).test(slashed(file))
  }
  const included = include ?? (files === undefined ? [dirname(path)] : [])
  return files?.includes(file) || (included.some(matches) && !exclude.some(matches))
}

const WILDCARDS: Record<string, string> = { '/**': '(?:/.*)?', '*': '[^/]*', '?': '[^/]' }

function slashed(path: string): string {
  return path.split(sep).join('/')
}

function literalOf(node: Node | null): unknown {
  if (node?.type === 'ArrayExpression') return node.elements.map(literalOf)
  if (node?.type !== 'ObjectExpression') return node !== null && 'value' in node ? node.value : undefined
  return Object.fromEntries(
    node.properties.flatMap((one) =>
      one.type === 'ObjectProperty' ? [[keyOf(one), literalOf(one.value)]] : []
    )
  )
}

function recordOf(value: unknown): Record<string, unknown> {
  return typeof value === 'object' ? { ...value } : {}
}

function stringsOf(value: unknown): string[] {
  return [value].flat().filter((one) => typeof one === 'string')
}
