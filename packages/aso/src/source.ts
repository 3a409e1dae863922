// Reads the file of an object, and returns its code as JavaScript, which is what nodes run. In a TypeScript file, the types are replaced by
// spaces. So the lines and columns in errors are those of the file.
import { readFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CodedError, decodeText } from '@halley/model'

/** docs/errors.md is generated from this table. */
export const SOURCE_ERRORS = {
  FILE_UNREADABLE: {
    means:
      'a file is missing or cannot be read, or a folder cannot be made; details: file, or path of the folder',
    advice: 'The message says why.',
    retry: false
  },
  CODE_INVALID: {
    means:
      'the file is not text, or has TypeScript that needs more than removing its types, such as an enum; details: line, column',
    advice: 'Save it as UTF-8, and write the line in JavaScript with types.',
    retry: false
  }
} as const

export type SourceErrorCode = keyof typeof SOURCE_ERRORS

export class SourceError extends CodedError<SourceErrorCode> {
  override name = 'SourceError'
  /** The line and the column begin at 1. */
  readonly line: number | undefined
  readonly column: number | undefined

  constructor(code: SourceErrorCode, message: string, place?: Place, cause?: unknown) {
    super(code, message, { ...place }, cause)
    this.line = place?.line
    this.column = place?.column
  }
}

/**
 * Reads the code to put from a file of JavaScript or TypeScript (`.ts`, `.mts`, in any letter case).
 * @throws SourceError
 */
export async function readObject(file: string | URL): Promise<string> {
  const path = file instanceof URL ? fileURLToPath(file) : file
  try {
    const text = decodeText(await readFile(path))
    if (text !== undefined) return scriptOf(text, path)
    throw new SourceError('CODE_INVALID', `${path} is not text in UTF-8 or UTF-16; save it as UTF-8`)
  } catch (error) {
    if (error instanceof SourceError) throw error
    throw new SourceError(
      'FILE_UNREADABLE',
      `cannot read ${path}: ${(error as Error).message}`,
      undefined,
      error
    )
  }
}

/**
 * The JavaScript of a file's text.
 * @param name of the file; its extension shows the language
 * @throws SourceError CODE_INVALID
 */
export function scriptOf(text: string, name: string): string {
  if (!/\.[cm]?ts(?:\.txt)?$/i.test(name)) return text
  try {
    return quietly(() => stripTypeScriptTypes(text))
  } catch (error) {
    const place = placeOf(error as Error)
    const where = place === undefined ? '' : `:${place.line}:${place.column}`
    const why = `${basename(name)}${where}: ${(error as Error).message}`
    throw new SourceError('CODE_INVALID', why, place, error)
  }
}

interface Place {
  readonly line: number
  readonly column: number
}

// Node has no properties for the position, but shows it at the beginning of the stack: `:2`, some lines of the source, and a line of `^^^`.
function placeOf({ stack = '' }: Error): Place | undefined {
  const [, line] = /^:(\d+)\n/.exec(stack) ?? []
  const [, indent] = /^(\s*)\^+$/m.exec(stack) ?? []
  return line === undefined || indent === undefined
    ? undefined
    : { line: Number(line), column: indent.length + 1 }
}

// Suppresses the warning that `stripTypeScriptTypes` is experimental. Node itself runs TypeScript with the same function.
function quietly<T>(act: () => T): T {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return act()
  } finally {
    process.emitWarning = emitWarning
  }
}
