// Finds the files of a project that look like a class or a workflow, and that its deploy leaves out
// (files.ts). Otherwise their author would learn of that only from a failing call.
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { basename, extname, join, resolve } from 'node:path'
import { placesOf, SCRIPT, settingsOf, textOf } from './files.ts'

export interface LeftOut {
  readonly file: string
  readonly why: string
}

/** Folders of packages, built files and tests. */
const SKIPPED = /^(?:\..*|node_modules|dist|build|coverage|tests?|__tests__)$/

/** The most folders that are searched. A deploy from a home folder must not read a whole disk. */
const MOST_FOLDERS = 2_000

const USES_HALLEY = /\bhalley-dht\/object\b|\bcomet\./
const USES_COMET = /\bcomet\b/
const CLASS = /^\s*(export\s+(?:default\s+)?)?(?:abstract\s+)?class\b/m
const DEFAULT_EXPORT = /^\s*export\s+default\b|\bas\s+default\b/m
/** A default export that is plainly neither a class to deploy nor a workflow. */
const OTHER_DEFAULT = /^\s*export\s+default\s+(?:abstract\b|\{|function\b|new\b)/m
const ASYNC_FUNCTION =
  /^\s*(?:export\s+(?:default\s+)?)?(?:async\s+function\b|const\s+\w+\s*=\s*async\b)|^\s*export\s+default\s+async\b/m
/** A class of a page, such as a component or a custom element. */
const OF_A_PAGE = /\bextends\s+(?:\w+\.)?(?:\w*Component|\w*Element)\b/
const IMPORT = /^\s*(?:import|export)\s+(?!type\b)[^'"]*?from\s*['"](\.[^'"]*)['"]/gm

/** @param deployed the files that the deploy takes */
export async function leftOutOf(folder: string, deployed: readonly string[]): Promise<LeftOut[]> {
  const places = (await placesOf({ folder, files: [] })).map(({ path }) => resolve(path))
  const texts = new Map<string, string>()
  // A file that cannot be read is no reason to stop a deploy that does not need it.
  for (const file of await scriptsIn(folder))
    texts.set(file, (await textOf(file).catch(() => undefined)) ?? '')
  const imported = new Set(
    [...texts].flatMap(([file, text]) =>
      Array.from(text.matchAll(IMPORT), ([, path = '']) => moduleOf(join(file, '..', path)))
    )
  )
  const taken = new Set(deployed.map((file) => resolve(file)))
  return [...texts].flatMap(([file, text]) => {
    const isInPlace = places.includes(resolve(file, '..'))
    const isLibrary = imported.has(moduleOf(file))
    const why = taken.has(resolve(file)) ? undefined : reasonOf(file, text, isInPlace, isLibrary)
    return why === undefined ? [] : { file, why }
  })
}

/**
 * Why the deploy leaves a file out. Undefined unless it looks like a class or a workflow.
 * @param isInPlace the deploy searches the file's folder
 * @param isLibrary another file imports more than its types
 */
function reasonOf(
  file: string,
  text: string,
  isInPlace: boolean,
  isLibrary: boolean
): string | undefined {
  const [usesHalley, hasClass] = [USES_HALLEY.test(text), CLASS.exec(text)]
  const hasWorkflow = USES_COMET.test(text) && ASYNC_FUNCTION.test(text)
  if (OF_A_PAGE.test(text) || !(hasClass || hasWorkflow)) return undefined
  // A file without a default export was probably meant to be deployed if no other file imports it,
  // and it uses Halley's API or exports a class in a searched folder.
  if (!DEFAULT_EXPORT.test(text)) {
    const exportsClass = hasClass?.[1] !== undefined
    const isMeant = !isLibrary && (usesHalley || (isInPlace && exportsClass))
    return isMeant ? 'it has no "export default"' : undefined
  }
  if (OTHER_DEFAULT.test(text)) return undefined
  if (isLibrary && !usesHalley) return undefined
  if (!SCRIPT.test(basename(file))) return 'only .ts, .js, .mts and .mjs files are looked for'
  return isInPlace
    ? 'its default export is not written as "export default class" or "export default async function"'
    : 'package.json does not list it or its folder, as in {"halley": {"deploy": [".", "src/server"]}}'
}

/** An import may name a TypeScript file with .js, or without an extension. */
function moduleOf(path: string): string {
  return resolve(path).replace(/\.[cm]?[jt]sx?$/i, '')
}

/**
 * All scripts in and below the project's folder, except in SKIPPED folders, in the built page and
 * in nested packages.
 */
async function scriptsIn(project: string): Promise<string[]> {
  const { page } = await settingsOf(project)
  const isOwn = (path: string): boolean =>
    !SKIPPED.test(basename(path)) &&
    path !== join(project, page ?? '') &&
    !existsSync(join(path, 'package.json'))
  const [folders, scripts]: [string[], string[]] = [[project], []]
  for (const folder of folders) {
    // A folder that cannot be read has nothing to deploy.
    for (const entry of await readdir(folder, { withFileTypes: true }).catch(() => [])) {
      const path = join(folder, entry.name)
      if (entry.isDirectory() && isOwn(path) && folders.length < MOST_FOLDERS) folders.push(path)
      // SCRIPT is given the name with the extension `ts`, so that it rejects only tests and their
      // like. A `.tsx` or `.cjs` file is wanted here, although a deploy would not look for it.
      const isScript =
        /^\.[cm]?[jt]sx?$/i.test(extname(path)) && SCRIPT.test(entry.name.replace(/\w+$/, 'ts'))
      if (entry.isFile() && isScript) scripts.push(path)
    }
  }
  return scripts.sort()
}
