// Reads the files that are given as arguments: text, and the code of objects.

import { extname } from 'node:path'
import { FILE_BYTES } from '@halley/clock/files'
import { readAtMost } from '@halley/clock/streams'
import { decodeText, NOT_UTF8 } from '@halley/model'
import { CliError } from '../errors.ts'
import { bytesOf, invalidInput, isStream } from './streams.ts'

/** @throws CliError FILE_UNREADABLE, FILE_INVALID */
export async function readText(file: string, maxBytes = FILE_BYTES): Promise<string> {
  const text = decodeText(await readBytes(file, maxBytes))
  if (text === undefined) throw invalidInput(file, NOT_UTF8)
  return text
}

/** @throws CliError FILE_UNREADABLE, FILE_INVALID */
export async function readSecret(file: string): Promise<string> {
  const secret = await readText(file)
  if (secret.trim() !== '') return secret
  throw new CliError('FILE_INVALID', `${file} is empty; it has to hold the secret of the cluster`, {
    file
  })
}

/**
 * The first token of a file. The file may have comments, and may be a node's token file, in which a
 * permission precedes each token.
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function readToken(file: string): Promise<string> {
  const lines = (await readText(file))
    .split(/[\r\n]+/)
    .map((line) => line.replace(/(?:^|\s)#.*$/, '').trim())
  const token = lines
    .find((line) => line !== '')
    ?.split(/\s+/)
    .at(-1)
  if (token !== undefined) return token.replace(/^["']|["']$/g, '')
  throw new CliError('FILE_INVALID', `${file} has no token`, { file })
}

/**
 * The code of an object, from a file of JavaScript or TypeScript and all that it imports.
 * @param onImport called with the path of each imported file
 * @throws CliError FILE_UNREADABLE, FILE_INVALID, CODE_INVALID
 */
export async function readCode(
  file: string,
  onImport: (path: string) => void = () => {}
): Promise<string> {
  const { readObject, SourceError } = await import('@halley/aso')
  const text = await readText(file)
  // A pipe has no file extension that would tell its language, so its text is compiled as
  // TypeScript, with imports resolved from the working directory. If the text itself does not
  // compile, it is returned as it is, and the sandbox reports the error.
  const mayBeTyped = extname(file) === '' && (await isStream(file))
  try {
    return await readObject(mayBeTyped ? 'input.ts' : file, { text, onImport })
  } catch (error) {
    if (!(error instanceof SourceError)) throw error
    if (mayBeTyped && error.file === undefined) return text
    const { code, message, line, column } = error
    throw new CliError(code, message, { file: error.file ?? file, line, column }, error)
  }
}

/**
 * Cache of the contents of pipes, by file name. A pipe can be read only once, but some files are
 * read repeatedly: that of `--token @FILE` for each request, for example.
 */
const piped = new Map<string, Promise<Uint8Array>>()

async function readBytes(file: string, maxBytes: number): Promise<Uint8Array> {
  const tooLarge = () => invalidInput(file, `is too large; at most ${maxBytes} bytes are allowed`)
  const read = () => readAtMost(bytesOf(file), maxBytes, tooLarge)
  return (await isStream(file)) ? piped.getOrInsertComputed(file, read) : read()
}
