// Keeps a crawl's observations on disk as they arrive, because a live network cannot be measured
// again. A journal has one line of JSON for each observation. While it is open, it locks its folder
// against other crawlers.
import {
  closeSync,
  createReadStream,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { isPlainObject } from '@halley/model'
import { LabError } from '../errors.ts'

const NEWLINE = 10
/** A longer line is damage: a visit names a few thousand neighbours at most. */
const LINE_BYTES = 16 * 1024 * 1024
export const LOCK = '.lock'

export class Journal<Line extends object> {
  /** The number of damaged lines that `replay` has skipped. */
  damaged = 0
  readonly #folder: string
  readonly #path: string
  readonly #file: number
  readonly #release: () => Promise<void>

  private constructor(folder: string, name: string, release: () => Promise<void>) {
    this.#folder = folder
    this.#path = join(folder, name)
    this.#file = openSync(this.#path, 'a')
    this.#release = release
  }

  /** Creates the file if there is none. @throws LabError RESULTS_TAKEN, FILE_UNWRITABLE */
  static async open<Line extends object>(folder: string, name: string): Promise<Journal<Line>> {
    const { claimFolder } = await import('@halley/storage')
    writing(folder, () => mkdirSync(join(folder, LOCK), { recursive: true }))
    const release = await claimFolder(join(folder, LOCK)).catch((error) => {
      if (error.code !== 'FOLDER_IN_USE') throw error
      throw new LabError(
        'RESULTS_TAKEN',
        `another command is crawling into ${folder}`,
        { folder },
        error
      )
    })
    try {
      return writing(folder, () => new Journal(folder, name, release))
    } catch (error) {
      await release()
      throw error
    }
  }

  /**
   * Reads the lines of earlier runs. A last line without its end was torn by a crash, and is
   * removed.
   */
  async replay(add: (line: Line) => void): Promise<void> {
    // The line that is being read. Beyond LINE_BYTES, its bytes are only counted, and not kept.
    let parts: Buffer[] = []
    let length = 0
    const extend = (part: Buffer): void => {
      length += part.length
      if (length <= LINE_BYTES) parts.push(part)
    }
    for await (const chunk of createReadStream(this.#path)) {
      let from = 0
      for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, from)) {
        extend(chunk.subarray(from, end))
        const line = length > LINE_BYTES ? undefined : parsed(Buffer.concat(parts).toString())
        if (line === undefined) this.damaged++
        else add(line as Line)
        parts = []
        length = 0
        from = end + 1
      }
      extend(chunk.subarray(from))
    }
    if (length > 0) ftruncateSync(this.#file, fstatSync(this.#file).size - length)
  }

  /** Writes a line, which then survives a kill of the process. @throws LabError FILE_UNWRITABLE */
  append(line: Line): void {
    writing(this.#folder, () => writeFileSync(this.#file, `${JSON.stringify(line)}\n`))
  }

  /** Makes the lines survive a power failure as well. @throws LabError FILE_UNWRITABLE */
  sync(): void {
    writing(this.#folder, () => fdatasyncSync(this.#file))
  }

  close(): Promise<void> {
    closeSync(this.#file)
    return this.#release()
  }
}

/** @throws LabError FILE_UNWRITABLE in place of an error of the file system, such as a full disk */
export function writing<T>(folder: string, write: () => T): T {
  try {
    return write()
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
    throw new LabError(
      'FILE_UNWRITABLE',
      `cannot write to ${folder}: ${error.message}`,
      { folder },
      error
    )
  }
}

function parsed(text: string): object | undefined {
  try {
    const line: unknown = JSON.parse(text)
    return isPlainObject(line) ? line : undefined
  } catch {
    return undefined
  }
}
