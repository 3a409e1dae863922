// Reads the source files of objects, and tells JavaScript from TypeScript.
import { readWhole } from '@halley/clock/files'
import { decodeText, decodeUtf8, NOT_UTF8 } from '@halley/model'
import { SourceError } from './errors.ts'

/** @throws SourceError */
export async function readSource(path: string): Promise<string> {
  const bytes = await readWhole(path).catch((error: Error) => {
    throw new SourceError(
      'FILE_UNREADABLE',
      `cannot read ${path}: ${error.message}`,
      undefined,
      error
    )
  })
  // A NUL character makes an author's file count as binary. An installed package may have one in a
  // string.
  const text = packageOf(path) === undefined ? decodeText(bytes) : decodeUtf8(bytes)
  if (text !== undefined) return text
  throw new SourceError('CODE_INVALID', `${path} ${NOT_UTF8}`)
}

export function isTypeScript(path: string): boolean {
  return /\.[cm]?ts(?:\.txt)?$/i.test(path)
}

/** The name of the installed package that a file belongs to, if any. */
export function packageOf(path: string): string | undefined {
  return /^(?:.*\/)?node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path.replaceAll('\\', '/'))?.[1]
}
