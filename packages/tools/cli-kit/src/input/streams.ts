// Opens the files that are given as arguments. Any of them may be a link, a pipe, a device, or `-`
// for standard input or output.
import { createReadStream } from 'node:fs'
import { readlink, realpath, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { CliError } from '../errors.ts'

// The names of the standard input and output. They are not opened as files, because that fails on
// Windows, and also if the stream is a socket, as when many programs start a command.
const STANDARD_INPUT = /^(?:-|\/dev\/stdin|\/(?:dev|proc\/self)\/fd\/0)$/
const STANDARD_OUTPUT = /^(?:-|\/dev\/stdout|\/(?:dev|proc\/self)\/fd\/1)$/

/** A file that the shell has opened, as for `<(…)` or `3>file`. */
const DESCRIPTOR = /^\/(?:dev|proc\/self)\/fd\/\d+$|^\/dev\/stderr$/

export function isStandardOutput(file: string): boolean {
  return STANDARD_OUTPUT.test(file)
}

/** Whether the file can be read or written only once, from its beginning to its end. */
export async function isStream(file: string): Promise<boolean> {
  if (STANDARD_INPUT.test(file) || STANDARD_OUTPUT.test(file) || DESCRIPTOR.test(file)) return true
  // A failure is ignored here. It is reported when the caller opens the file.
  const found = await stat(file).catch(() => undefined)
  return found !== undefined && !found.isFile() && !found.isDirectory()
}

/** The name of an input in messages. */
export function inputName(file: string): string {
  return file === '-' ? 'the input' : file
}

/** @param why continues a sentence that begins with the name of the input */
export function invalidInput(file: string, why: string): CliError {
  return new CliError('FILE_INVALID', `${inputName(file)} ${why}`, { file })
}

let isInputTaken = false

/** @throws CliError FILE_UNREADABLE */
export async function* bytesOf(file: string): AsyncGenerator<Buffer> {
  try {
    if (!STANDARD_INPUT.test(file)) return yield* createReadStream(file)
    if (isInputTaken) throw new Error('another argument has already read the standard input')
    isInputTaken = true
    yield* process.stdin
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    const why = REASONS[code] ?? message
    throw new CliError('FILE_UNREADABLE', `cannot read ${inputName(file)}: ${why}`, { file }, error)
  }
}

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EISDIR: 'it is a folder'
}

/** The file that a name leads to, also through a link whose target does not exist yet. */
export async function resolveLinks(file: string): Promise<string> {
  try {
    return await realpath(file)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    const target = await readlink(file).catch(() => undefined)
    return target === undefined
      ? file
      : resolveLinks(resolve(await realpath(dirname(file)), target))
  }
}

export function unwritable(file: string, error: unknown): CliError {
  const { code, message } = error as NodeJS.ErrnoException
  const why = code === 'EEXIST' ? 'the file already exists' : message
  return new CliError('FILE_UNWRITABLE', `cannot write ${file}: ${why}`, { file }, error)
}
