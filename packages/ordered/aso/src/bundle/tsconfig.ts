// Finds the tsconfig.json that governs a file, as an editor does, and reads its options. esbuild
// applies none to the files of a plugin, and does not follow `references`.

import { existsSync } from 'node:fs'
import Module from 'node:module'
import { dirname, join, resolve, sep } from 'node:path'
import { parseExpression } from '@babel/parser'
import type { Node } from '@babel/types'
import { isPlainObject } from '@halley/model'
import { keyOf } from '../syntax/tree.ts'
import { syntaxError } from './module.ts'
import type { Sources } from './sources.ts'

export interface Tsconfig {
  readonly path: string
  /**
   * The file's own `compilerOptions` and the inherited ones. `outDir` and `rootDir` are absolute.
   */
  readonly options: Readonly<Record<string, unknown>>
  /** Absolute patterns. */
  readonly files?: readonly string[]
  readonly include?: readonly string[]
  readonly exclude?: readonly string[]
  readonly references: readonly string[]
}

const NAME = 'tsconfig.json'

/**
 * The config that governs a file: the nearest tsconfig.json, or a config among its `references`
 * that includes the file. Undefined if there is no tsconfig.json.
 */
export async function tsconfigOf(sources: Sources, file: string): Promise<Tsconfig | undefined> {
  const path = nearest(file, NAME)
  if (path === undefined) return undefined
  const paths = new Set([path])
  for (const one of paths) {
    const config = await read(sources, one)
    if (includes(config, file)) return config
    for (const reference of config.references) if (existsSync(reference)) paths.add(reference)
  }
  return read(sources, path)
}

/**
 * Reads a config with all that it extends.
 * @param heirs the configs that extend this one, beginning with the one that governs the file
 */
async function read(
  sources: Sources,
  path: string,
  heirs: readonly string[] = []
): Promise<Tsconfig> {
  const json = recordOf(await jsonOf(sources, path))
  const [project = path] = heirs
  const expanded = (name: string) => name.replace(/^\$\{configDir\}/, () => dirname(project))
  const absolute = (name: string) => resolve(dirname(path), expanded(name))
  let inherited: Partial<Tsconfig> = {}
  for (const specifier of stringsOf(json.extends)) {
    const base = resolveBase(specifier, path)
    if (base === undefined) {
      const message = `${sources.nameOf(path)} extends "${specifier}", which is missing, so its settings do not apply; install it`
      sources.warn(message)
    } else if (base !== path && !heirs.includes(base)) {
      const config = await read(sources, base, [...heirs, path])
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

/**
 * The file may have comments and trailing commas, or be empty. So it is parsed as the content of a
 * JavaScript array.
 */
async function jsonOf(sources: Sources, path: string): Promise<unknown> {
  const text = await sources.text(path)
  try {
    const items = literalOf(parseExpression(`[${text}\n]`)) as unknown[]
    if (items.length > 1 || !items.every(isPlainObject))
      throw new SyntaxError('the file has to hold one JSON object')
    return items[0]
  } catch (error) {
    const { message } = syntaxError(sources.nameOf(path), error)
    sources.warn(`${message}, so its settings do not apply`)
    return undefined
  }
}

/** The path of `name` in the folder of `file`, or in the nearest folder above that has it. */
export function nearest(file: string, name: string): string | undefined {
  const folder = dirname(file)
  if (folder === file) return undefined
  return existsSync(join(folder, name)) ? join(folder, name) : nearest(folder, name)
}

/** The path of the config that `extends` names in the file `heir`. Undefined if it is missing. */
function resolveBase(specifier: string, heir: string): string | undefined {
  for (const name of [specifier, `${specifier}.json`, `${specifier}/${NAME}`]) {
    try {
      // `createRequire` is not imported by name. Many programs that bundle Halley add a banner
      // which imports it, and the two imports would clash.
      const path = Module.createRequire(heir).resolve(name)
      if (!/\.[cm]?js$/.test(path)) return path
    } catch {
      // The next name may exist.
    }
  }
  return undefined
}

function includes({ path, files, include, exclude = [] }: Tsconfig, file: string): boolean {
  // Turns a glob into a regular expression. A pattern that names a folder matches all below it.
  const matches = (pattern: string): boolean => {
    const source = slashed(pattern).replace(
      /\/\*\*|[^\w/]/g,
      (part) => WILDCARDS[part] ?? `\\${part}`
    )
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
  if (node?.type !== 'ObjectExpression')
    return node !== null && 'value' in node ? node.value : undefined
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
