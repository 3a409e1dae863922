// Where the lines of an export go (read.ts describes them).
//
// A regular file is written as FILE.part, and gets its name only when it is whole. Until then it ends with a checkpoint, from which
// `halley export --resume` continues. Each page is written over the checkpoint before it.
import { type FileHandle, open, rename, rm } from 'node:fs/promises'
import { CliError } from '../errors.ts'
import { isNotText, linesOf } from '../lines.ts'
import { behindLinks, bytesOf, isStandardOutput, isStream, unwritable } from '../streams.ts'
import { isRead, type Terminal } from '../terminal.ts'

export interface Output {
  write(lines: readonly object[], checkpoint?: object): Promise<void>
  /** All lines are written. */
  finish(): Promise<void>
  /** The export has failed. Resolves to whether it can be resumed. */
  abandon(): Promise<boolean>
}

/** The states of objects may be secret, so only the owner may read the file. */
const PRIVATE = 0o600

/** @throws the errors of the file system, here and in the methods */
export async function openOutput(file: string, terminal: Terminal): Promise<Output> {
  if (isStandardOutput(file)) return printed(terminal)
  if (await isStream(file)) return streamed(await open(file, 'a', PRIVATE))
  const target = await behindLinks(file)
  // An earlier one may be a link, or readable by others.
  await rm(partOf(target), { force: true })
  return drafted(await open(partOf(target), 'ax', PRIVATE), target, 0)
}

/**
 * Continues the file of an export that failed.
 * @param found is called with each object that the file has
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function resumeOutput(
  file: string,
  found: (object: object) => void
): Promise<{ readonly output: Output; readonly checkpoint: object }> {
  const target = await behindLinks(file)
  const part = partOf(target)
  let length = 0
  try {
    for await (const text of linesOf(bytesOf(part))) {
      const line = JSON.parse(text)
      if ('checkpoint' in line)
        return { output: drafted(await open(part, 'a'), target, length), checkpoint: line.checkpoint }
      if ('key' in line) found(line)
      length += Buffer.byteLength(text) + 1
    }
  } catch (error) {
    if (!(error instanceof SyntaxError || isNotText(error))) throw error
  }
  throw new CliError('FILE_INVALID', `${part} cannot be resumed; export again without --resume`, {
    file: part
  })
}

function printed(terminal: Terminal): Output {
  return {
    async write(lines) {
      if (lines.length > 0) terminal.out(textOf(lines).slice(0, -1))
      if (!(await isRead())) throw unwritable('the standard output', new Error('its reader has ended'))
    },
    finish: async () => {},
    abandon: async () => false
  }
}

function streamed(handle: FileHandle): Output {
  return {
    write: (lines) => handle.appendFile(textOf(lines)),
    finish: () => handle.close(),
    abandon: () => handle.close().then(() => false)
  }
}

/** @param length of the lines so far, without the checkpoint */
function drafted(handle: FileHandle, target: string, length: number): Output {
  let hasCheckpoint = length > 0
  return {
    async write(lines, checkpoint) {
      const text = textOf(lines)
      hasCheckpoint = false
      await handle.truncate(length)
      await handle.appendFile(checkpoint === undefined ? text : text + JSON.stringify({ checkpoint }))
      length += Buffer.byteLength(text)
      hasCheckpoint = checkpoint !== undefined
    },
    async finish() {
      await handle.sync()
      await handle.close()
      await rename(partOf(target), target)
    },
    async abandon() {
      await handle.close()
      if (!hasCheckpoint) await rm(partOf(target), { force: true })
      return hasCheckpoint
    }
  }
}

function partOf(file: string): string {
  return `${file}.part`
}

function textOf(lines: readonly object[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('')
}
