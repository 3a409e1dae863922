// Finds the classes and workflows of a project, for `halley deploy`, `halley dev` and whatever else
// deploys one.
//
// They are the files directly in the project's folder whose default export is a class or an async
// function. A package.json can name other folders and files instead: {"halley": {"deploy":
// ["src/server"]}}.

import { existsSync, statSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { CliError, invalidInput, readText } from '@halley/cli-kit'
import { FileTooLarge, readWhole } from '@halley/clock/files'
import { decodeText, isPlainObject, NOT_UTF8 } from '@halley/model'

export interface Project {
  /** The project's folder, which holds the web page. */
  readonly folder: string
  /**
   * The files of the classes and workflows. If the list is empty, they are searched for, so files
   * that are created later count too.
   */
  readonly files: readonly string[]
}

/**
 * Matches the names of files that may hold a class or a workflow. Tests, type declarations and
 * tools' settings do not, whatever they export.
 */
export const SCRIPT = /^[^.].*(?<!\.test|\.spec|\.config|\.d)\.m?[jt]s$/i

/**
 * Whether the default export is a class or an async function. This looks at the text alone, because
 * a file with a syntax error cannot be compiled.
 */
export function isDeployable(text: string): boolean {
  const [, name] = /^\s*export\s+default\s+(\w+)/m.exec(text) ?? []
  if (name === undefined) return false
  const declared = `^\\s*(?:export\\s+)?(?:(?:class|async\\s+function)\\s+${name}\\b|const\\s+${name}\\s*=\\s*async\\b)`
  return name === 'class' || name === 'async' || new RegExp(declared, 'm').test(text)
}

/** @throws CliError FILE_INVALID, FILE_UNREADABLE, for the package.json */
export async function codeFilesOf(project: Project): Promise<string[]> {
  const found = new Set<string>()
  for (const { path, isFolder } of await placesOf(project)) {
    if (!isFolder) found.add(path)
    const scripts = isFolder ? (await readdir(path)).filter((name) => SCRIPT.test(name)) : []
    for (const file of scripts.sort().map((name) => join(path, name)))
      if (await mayBeDeployable(file)) found.add(file)
  }
  return [...found]
}

/** The files to deploy, and the folders in which to look for more. */
export async function placesOf({
  folder,
  files
}: Project): Promise<{ path: string; isFolder: boolean }[]> {
  if (files.length > 0) return files.map((path) => ({ path, isFolder: false }))
  return (await settingsOf(folder)).deploy.map((path) => ({
    path,
    isFolder: statSync(path).isDirectory()
  }))
}

export interface Settings {
  /** Folders and files that exist. */
  readonly deploy: readonly string[]
  /** The folder of the built page, relative to the project's folder. */
  readonly page: string | undefined
  /** The command that builds it. */
  readonly build: string | undefined
  /**
   * The path at which the page is served, such as `game/`. If undefined, it is inferred from the
   * page's links (page-base.ts).
   */
  readonly base: string | undefined
}

/** What the package.json has under "halley". @throws CliError FILE_INVALID, FILE_UNREADABLE */
export async function settingsOf(folder: string): Promise<Settings> {
  const manifest = join(folder, 'package.json')
  const invalid = (why: string) => invalidInput(manifest, why)
  const settings = existsSync(manifest) ? settingsIn(await readText(manifest), invalid) : {}
  const { deploy = ['.'], page, build, base, ...others } = settings
  const [unknown] = Object.keys(others)
  if (unknown !== undefined)
    throw invalid(
      `has an unknown setting "halley.${unknown}"; there are "deploy", "page", "build" and "base"`
    )
  if (page !== undefined && typeof page !== 'string')
    throw invalid('has to name a folder in "halley.page", such as "dist"')
  if (build !== undefined && (typeof build !== 'string' || page === undefined))
    throw invalid(
      'has to have a command in "halley.build", such as "vite build", and its output in "halley.page"'
    )
  if (base !== undefined && (typeof base !== 'string' || /[:?#\\]|\/\/|(?:^|\/)\./.test(base)))
    throw invalid('has to have a path in "halley.base", such as "/game/"')
  const places = [deploy].flat().map((entry) => {
    if (typeof entry !== 'string')
      throw invalid('has to list folders and files in "halley.deploy", such as ["src/server"]')
    const path = join(folder, entry.replaceAll('\\', '/'))
    if (!existsSync(path))
      throw invalid(`lists ${entry} in "halley.deploy", but there is no such folder or file`)
    return path
  })
  return {
    deploy: places,
    page: page?.replaceAll('\\', '/'),
    build,
    base: base?.normalize().replace(/\/?$/, '/').replace(/^\//, '')
  }
}

function settingsIn(text: string, invalid: (why: string) => CliError): Record<string, unknown> {
  let halley: unknown
  try {
    halley = JSON.parse(text)?.halley ?? {}
  } catch (error) {
    throw invalid(`is not JSON: ${(error as Error).message}`)
  }
  if (isPlainObject(halley)) return halley
  throw invalid('has to have an object as "halley", such as {"deploy": ["src/server"]}')
}

/** A file's text, or undefined if there is no such file. @throws CliError FILE_INVALID */
export async function textOf(file: string): Promise<string | undefined> {
  try {
    return checkedText(await readWhole(file), file)
  } catch (error) {
    if (error instanceof FileTooLarge) throw new CliError('FILE_INVALID', error.message, { file })
    // An editor may be replacing the file. The next scan then finds it.
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'EISDIR') return undefined
    throw error
  }
}

/** @throws CliError FILE_INVALID */
export function checkedText(bytes: Uint8Array, file: string): string {
  const text = decodeText(bytes)
  if (text === undefined) throw invalidInput(file, NOT_UTF8)
  return text
}

/**
 * Whether the file has a class or a workflow. A file that cannot be read counts too, so that its
 * deploy fails and says why.
 */
function mayBeDeployable(file: string): Promise<boolean> {
  return textOf(file).then(
    (text) => isDeployable(text ?? ''),
    () => true
  )
}
