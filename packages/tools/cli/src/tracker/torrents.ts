// Reads the torrents that a command of `halley tracker` names: info-hashes, magnet links, lists of
// those, `.torrent` files, and folders of such files.
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { HashList } from '@halley/bittorrent'
import {
  bytesOf,
  CliError,
  type Command,
  inputName,
  invalidInput,
  isNotText,
  linesOf,
  printableLine,
  withShortLines
} from '@halley/cli-kit'
import { readAtMost } from '@halley/clock/streams'
import { ModelError, trimPasted, unlessInvalid } from '@halley/model'

export interface Torrents {
  /** 20 bytes each. */
  readonly hashes: Buffer
  /** The `.torrent` file of each info-hash, in hex, that was read from one. */
  readonly paths: ReadonlyMap<string, string>
  /** How many of these files have two info-hashes. */
  readonly hybrids: number
  /** The number of invalid lines, and what is wrong with each invalid file. */
  readonly skipped: { readonly lines: number; readonly files: readonly string[] }
}

export const TORRENTS =
  'hexadecimal info-hashes, magnet links, .torrent files, or folders of such files'

/** The longest line of a list. A line names only one torrent. */
const LINE_BYTES = 1024 * 1024
/** The largest `.torrent` file. The hashes of ten million pieces fit. */
const TORRENT_BYTES = 256 * 1024 * 1024

const TORRENT_NAME = /\.torrent$/i
/**
 * Recognizes a `.torrent` file by its content: it begins with `d`, the length of a key, and a
 * colon. No line with an info-hash begins like that.
 */
const TORRENT_START = /^d\d{1,3}:/
const START_BYTES = 5

/**
 * @param words the command's arguments. A file among them may be a `.torrent` file, but not a list
 * @param file the value of `--file`, which may also be a list
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function readTorrents(
  command: Command,
  words: readonly string[],
  file?: string,
  skipsInvalid = false
): Promise<Torrents> {
  const { HashList, infoHashesOf } = await import('@halley/bittorrent')
  // The lines of a list go to `listed`, and everything else to `named`. So the line numbers in the
  // messages of `listed` are those of the file.
  const [named, listed] = [new HashList(), new HashList({ skipsInvalid })]
  const files: string[] = []
  const paths = new Map<string, string>()
  const hybrids = new Set<string>()

  const addTorrent = async (path: string, source: AsyncIterable<Uint8Array> = bytesOf(path)) => {
    const tooLarge = () =>
      invalidInput(path, 'is too large for a .torrent file; nothing was changed')
    const bytes = await readAtMost(source, TORRENT_BYTES, tooLarge)
    let hashes: string[] = []
    try {
      hashes = infoHashesOf(bytes)
    } catch (error) {
      if (!(error instanceof ModelError)) throw error
      const why = `${printableLine(inputName(path))} is not a .torrent file: ${error.message}`
      if (!skipsInvalid)
        throw new CliError('FILE_INVALID', `${why}; nothing was changed`, { file: path })
      files.push(why)
    }
    if (hashes.length > 1) hybrids.add(hashes.join())
    for (const hash of hashes) {
      named.add(hash)
      paths.set(hash.slice(0, 40), path)
    }
  }
  /** @param addOther takes a file that is no torrent */
  const addPath = async (
    path: string,
    addOther: (source: AsyncIterable<Uint8Array>) => Promise<void>
  ) => {
    if ((await statOf(path))?.isDirectory()) {
      for (const found of await torrentsIn(path)) await addTorrent(found)
      return
    }
    const { start, source } = await peek(bytesOf(path))
    if (TORRENT_NAME.test(path) || TORRENT_START.test(start)) await addTorrent(path, source)
    else await addOther(source)
  }

  for (const word of words) {
    if (addWord(named, trimPasted(word))) continue
    const refuse = async () =>
      command.error(
        `"${printableLine(word.slice(0, 70))}" is not an info-hash of 40 hex digits, a magnet link, a .torrent file or a folder; a list needs --file`
      )
    const isPath = TORRENT_NAME.test(word) || (await statOf(word)) !== undefined
    await (isPath ? addPath(word, refuse) : refuse())
  }
  if (file !== undefined) await addPath(file, (source) => readList(file, source, listed))
  return {
    hashes: Buffer.concat([named.bytes, listed.bytes]),
    paths,
    hybrids: hybrids.size,
    skipped: { lines: listed.skipped, files }
  }
}

/**
 * Adds the word if it is exactly one info-hash or magnet link, and returns whether it was. The
 * list's own parser is more lenient: it would take a second hash for a comment.
 */
function addWord(list: HashList, word: string): boolean {
  const before = list.bytes.length
  if (/^(?:[\da-f]+|magnet:.*)$/i.test(word)) unlessInvalid(() => list.add(word))
  return list.bytes.length > before
}

/** Undefined after any failure, which is reported when the file is opened. */
function statOf(path: string) {
  return stat(path).catch(() => undefined)
}

/** The `.torrent` files in a folder and below it. @throws CliError FILE_UNREADABLE */
async function torrentsIn(folder: string): Promise<string[]> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true }).catch(
    (error: Error) => {
      throw new CliError(
        'FILE_UNREADABLE',
        `cannot read ${folder}: ${error.message}`,
        { file: folder },
        error
      )
    }
  )
  // macOS leaves a file `._NAME` beside each one that it copies.
  const isTorrent = (name: string) => TORRENT_NAME.test(name) && !name.startsWith('._')
  return entries
    .filter((entry) => isTorrent(entry.name) && (entry.isFile() || entry.isSymbolicLink()))
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort()
}

/** The first bytes of a stream as text, and the whole stream. A pipe cannot be opened again. */
async function peek(chunks: AsyncGenerator<Buffer>) {
  let head = Buffer.alloc(0)
  while (head.length < START_BYTES) {
    const { done, value } = await chunks.next()
    if (done) break
    head = Buffer.concat([head, value])
  }
  async function* whole() {
    yield head
    yield* chunks
  }
  return { start: head.toString('latin1', 0, START_BYTES), source: whole() }
}

/** @throws CliError FILE_UNREADABLE, FILE_INVALID */
async function readList(
  file: string,
  source: AsyncIterable<Uint8Array>,
  list: HashList
): Promise<void> {
  const tooLong = () =>
    invalidInput(file, 'has a line that is longer than 1 MiB. Nothing was changed')
  try {
    for await (const line of linesOf(withShortLines(source, LINE_BYTES, tooLong)))
      for (const part of line.split('\r')) list.add(part)
  } catch (error) {
    if (isNotText(error))
      throw invalidInput(file, 'is not UTF-8; save it as UTF-8. Nothing was changed')
    if (!(error instanceof ModelError)) throw error
    const message = `${inputName(file)}: ${printableLine(error.message)}; nothing was changed`
    throw new CliError('FILE_INVALID', message, { file, ...error.details })
  }
}
