// Reads the file of an object, and returns its code as JavaScript, which is what nodes run. A file
// with imports, a class, a workflow, Intl or crypto.subtle is bundled. Any other keeps its text,
// with spaces in place of types, because pins and signatures are hashes of that text.

import { stripTypeScriptTypes } from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { unknownOption } from '@halley/basics/spelling'
import { type Place, SourceError } from './errors.ts'
import { isTypeScript, readSource } from './files.ts'

export interface ReadOptions {
  /** The text of the main file, if it has been read already, as from a pipe. */
  readonly text?: string
  /**
   * Called with the absolute path of each imported file, except those of packages. It is also
   * called if bundling then fails.
   */
  readonly onImport?: (path: string) => void
}

/**
 * Reads a JavaScript or TypeScript file (`.ts` or `.mts`, in any letter case), and returns code
 * that you can put or deploy. Imported files and npm packages are bundled, and a class is compiled
 * to an object.
 * @throws SourceError
 */
export async function readObject(file: string | URL, options: ReadOptions = {}): Promise<string> {
  const fault = unknownOption('readObject', options, { text: true, onImport: true })
  if (fault !== undefined) throw new TypeError(fault)
  const path = file instanceof URL ? fileURLToPath(file) : file
  const text = options.text ?? (await readSource(path))
  // The parser and the bundler are imported on demand, so that a node never loads them.
  if (
    MAY_NEED_BUNDLING.test(text) &&
    (await import('./bundle/needs-bundling.ts')).needsBundling(text, path)
  )
    return (await import('./bundle/bundle.ts')).bundle(path, text, options.onImport)
  return scriptOf(text, path)
}

/** A quick test that avoids loading the parser for most plain objects. */
const MAY_NEED_BUNDLING =
  /\b(?:import(?!\s+type\s*\{)|class|async)\b|\bexport\s*[{*]|Intl|subtle|toLocale|localeCompare/

/**
 * Converts the text of a source file into JavaScript.
 * @param name the file's name, whose extension determines the language
 * @throws SourceError CODE_INVALID
 */
export function scriptOf(text: string, name: string): string {
  if (!isTypeScript(name)) return text
  try {
    return quietly(() => stripTypeScriptTypes(text))
  } catch (error) {
    const place = placeOf(error as Error)
    const where = place === undefined ? '' : `:${place.line}:${place.column}`
    const why = `${basename(name)}${where}: ${(error as Error).message}`
    throw new SourceError('CODE_INVALID', why, place, error)
  }
}

// Node has no properties for the position, but shows it at the beginning of the stack: `:2`, some
// lines of the source, and a line of `^^^`.
function placeOf({ stack = '' }: Error): Place | undefined {
  const [, line] = /^:(\d+)\n/.exec(stack) ?? []
  const [, indent] = /^(\s*)\^+$/m.exec(stack) ?? []
  return line === undefined || indent === undefined
    ? undefined
    : { line: Number(line), column: indent.length + 1 }
}

// Suppresses the warning that `stripTypeScriptTypes` is experimental. Node itself runs TypeScript
// with the same function.
function quietly<T>(act: () => T): T {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return act()
  } finally {
    process.emitWarning = emitWarning
  }
}
