// Writes the lines of an export to a file or a stream. ../import/read.ts describes the format.
//
// A regular file is written as FILE.part, and gets its name only when it is complete. Until then it
// ends with a checkpoint, from which `halley export --resume` continues. Each page of objects
// overwrites the previous checkpoint. An export that may lack objects never replaces a file: it
// becomes FILE.incomplete.
import { existsSync } from 'node:fs'
import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises'
import { StringDecoder } from 'node:string_decoder'
import {
  bytesOf,
  invalidInput,
  isNotText,
  isStandardOutput,
  isStream,
  jsonBytesOf,
  linesOf,
  outputDrained,
  printData,
  resolveLinks,
  type Terminal,
  unwritable,
  withShortLines
} from '@halley/cli-kit'
import { CONTENT_HEAP_BYTES, NEEDS_HEAP } from '@halley/clock/files'
import { parsedBytesOf } from '@halley/model'
import { pipe } from 'it-pipe'

export interface Output {
  /** Appends the lines. In a regular file, the checkpoint follows them until the next write. */
  write(lines: readonly object[], checkpoint?: object): Promise<void>
  /**
   * Called when all lines are written. Resolves to the name FILE.incomplete if the export has gone
   * there instead of to the requested file.
   * @param isComplete false if objects may be missing
   */
  finish(isComplete: boolean): Promise<string | undefined>
  /** The export has failed. Resolves to whether it can be resumed. */
  abandon(): Promise<boolean>
}

/** The states of objects may be secret, so only the current user may read the file. */
const PRIVATE = 0o600

/** A page may be too large for the heap, so a pipe gets it in pieces. */
const PIECE_BYTES = 1024 * 1024

/** @throws the errors of the file system, here and in the methods */
export async function openOutput(file: string, terminal: Terminal): Promise<Output> {
  if (isStandardOutput(file)) return stdoutOutput(terminal)
  if (await isStream(file)) return streamOutput(await open(file, 'a', PRIVATE))
  const target = await resolveLinks(file)
  if (existsSync(target) && (await stat(target)).isDirectory())
    throw unwritable(file, new Error('it is a folder'))
  // A draft of an earlier export is not reused, because it may be a link, or readable by others.
  await rm(partOf(target), { force: true })
  return draftOutput(await open(partOf(target), 'ax', PRIVATE), target, 0)
}

/**
 * Continues the file of an export that failed.
 * @param found is called with each line that the file has
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function resumeOutput(
  file: string,
  found: (object: object) => void
): Promise<{ readonly output: Output; readonly checkpoint: object }> {
  const target = await resolveLinks(file)
  const part = partOf(target)
  let length = 0
  const tooLarge = () => invalidInput(part, `has a line that ${NEEDS_HEAP}`)
  const lines = pipe(
    bytesOf(part),
    (bytes) => withShortLines(bytes, CONTENT_HEAP_BYTES / 2, tooLarge),
    linesOf
  )
  try {
    for await (const text of lines) {
      if (parsedBytesOf(text) > CONTENT_HEAP_BYTES) throw tooLarge()
      const line = JSON.parse(text)
      if ('checkpoint' in line)
        return {
          output: await draftOutput(await open(part, 'a'), target, length),
          checkpoint: line.checkpoint
        }
      found(line)
      length += Buffer.byteLength(text) + 1
    }
  } catch (error) {
    if (!(error instanceof SyntaxError || isNotText(error))) throw error
  }
  throw invalidInput(part, 'cannot be resumed; export again without --resume')
}

function stdoutOutput(terminal: Terminal): Output {
  return {
    async write(lines) {
      const bytes = joined(lines)
      const decoder = new StringDecoder()
      // A terminal is given whole lines.
      const pieceBytes = terminal.pipe ? PIECE_BYTES : bytes.length
      for (let at = 0; at < bytes.length; at += pieceBytes) {
        printData(terminal, decoder.write(bytes.subarray(at, at + pieceBytes)))
        if (await outputDrained()) continue
        const error: NodeJS.ErrnoException | null = process.stdout.errored
        const isClosed = error === null || error.code === 'EPIPE'
        throw unwritable(
          'the standard output',
          isClosed ? new Error('its reader has ended') : error
        )
      }
    },
    finish: async () => undefined,
    abandon: async () => false
  }
}

function streamOutput(handle: FileHandle): Output {
  return {
    write: (lines) => handle.appendFile(joined(lines)),
    finish: () => handle.close().then(() => undefined),
    abandon: () => handle.close().then(() => false)
  }
}

/**
 * The output to a regular file, through its draft FILE.part.
 * @param length the bytes written so far, without the checkpoint. Above 0 only for a resumed draft
 */
async function draftOutput(handle: FileHandle, target: string, length: number): Promise<Output> {
  const part = partOf(target)
  let hasCheckpoint = length > 0
  const opened = await handle.stat({ bigint: true })
  let size = Number(opened.size)
  // A second export to the same file replaces the draft, or writes to it with --resume. The draft
  // then belongs to that export.
  let isTakenOver = false
  const checkOwnership = async () => {
    const found = existsSync(part) ? await stat(part, { bigint: true }) : undefined
    isTakenOver = found?.ino !== opened.ino || Number(found.size) !== size
    const why = `another process has changed ${part}; run one export to a file at a time`
    if (isTakenOver) throw unwritable(target, new Error(why))
  }
  return {
    async write(lines, checkpoint) {
      await checkOwnership()
      const mark = Buffer.from(checkpoint === undefined ? '' : JSON.stringify({ checkpoint }))
      const page = joined(lines, mark)
      // The truncation removes the previous checkpoint. If the append then fails, the draft cannot
      // be resumed.
      hasCheckpoint = false
      await handle.truncate(length)
      await handle.appendFile(page)
      size = length + page.length
      length = size - mark.length
      hasCheckpoint = checkpoint !== undefined
    },
    async finish(isComplete) {
      await handle.sync()
      await checkOwnership()
      await handle.close()
      const aside = !isComplete && existsSync(target) ? `${target}.incomplete` : undefined
      await rename(part, aside ?? target)
      return aside
    },
    async abandon() {
      await handle.close()
      if (isTakenOver) return false
      if (!hasCheckpoint) await rm(part, { force: true })
      return hasCheckpoint
    }
  }
}

function partOf(file: string): string {
  return `${file}.part`
}

const LINE_END = Buffer.from('\n')

function joined(lines: readonly object[], ...after: Buffer[]): Buffer {
  return Buffer.concat([...lines.flatMap((line) => [jsonBytesOf(line), LINE_END]), ...after])
}
