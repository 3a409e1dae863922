// The web page of an application, as the nodes store it (docs/build/pages.md): a list of files,
// each cut into pieces that are named by their SHA-256. Equal pieces are stored once, so a deploy
// uploads only what has changed.
import { isPlainObject, ModelError } from '@halley/model'

const MiB = 1024 * 1024

export const PAGE_LIMITS = {
  /** All files together. A node serves them from memory. */
  bytes: 100 * MiB,
  fileBytes: 25 * MiB,
  files: 5_000,
  pathBytes: 512,
  /** A piece is one entry of a Raft log, and must not hold up the calls behind it for long. */
  pieceBytes: MiB / 2,
  /** The list as JSON, which is stored as one value. */
  listBytes: 1_000_000
} as const

export interface PageFile {
  /** From the page's folder, such as `assets/index.js`. */
  readonly path: string
  /** The size of the file, in bytes. */
  readonly bytes: number
  /** The SHA-256 of each piece, in hex. All but the last have `pieceBytes`. */
  readonly pieces: readonly string[]
}

/**
 * The file that holds a page's `PageSettings` as JSON. It is stored like any other file of the
 * page.
 */
export const PAGE_SETTINGS_FILE = '.halley/page.json'

export interface PageSettings {
  /** The folder that holds the page's files, such as `game/`. Empty if they are at the root. */
  readonly base: string
  /** The valid lines of its `_headers` file. */
  readonly headers: readonly string[]
  /**
   * The paths of the files whose names, according to their bundler, have the hash of their
   * contents.
   */
  readonly hashed: readonly string[]
}

interface Hashed {
  readonly hash: string
}

/** The hashes of all pages that a list of releases keeps, the latest first. */
export function keptPages(
  releases: readonly { readonly page?: Hashed; readonly retiredPages?: readonly Hashed[] }[]
): string[] {
  const listed = releases.toReversed().flatMap(({ page }) => page ?? [])
  const retired = releases.flatMap(({ retiredPages }) => retiredPages ?? [])
  return [...new Set([...listed, ...retired].map(({ hash }) => hash))]
}

export function isPieceHash(text: unknown): text is string {
  return typeof text === 'string' && /^[0-9a-f]{64}$/.test(text)
}

/**
 * Checks a page against its limits. It needs only the sizes of the files, so that a page can be
 * refused before they are read.
 * @throws ModelError VALUE_TOO_LARGE
 */
export function checkPageSize(files: readonly Pick<PageFile, 'path' | 'bytes'>[]): void {
  const check = (used: number, allowed: number, what: string): void => {
    if (used > allowed) throw new ModelError('VALUE_TOO_LARGE', what, { used, allowed })
  }
  const [{ bytes, fileBytes }, total] = [
    PAGE_LIMITS,
    files.reduce((sum, file) => sum + file.bytes, 0)
  ]
  const inMiB = (count: number): string => `${Math.ceil((10 * count) / MiB) / 10} MiB`
  const largest = files.reduce((a, b) => (b.bytes > a.bytes ? b : a), { path: '', bytes: 0 })
  const culprit = `${JSON.stringify(largest.path)} has ${inMiB(largest.bytes)}`
  check(
    total,
    bytes,
    `the page has ${inMiB(total)}, and may have ${inMiB(bytes)}; its largest file ${culprit}`
  )
  check(
    largest.bytes,
    fileBytes,
    `the file ${culprit}, and a file of a page may have ${inMiB(fileBytes)}`
  )
  check(
    files.length,
    PAGE_LIMITS.files,
    `the page has ${files.length} files, and may have ${PAGE_LIMITS.files}`
  )
}

/**
 * The files in the order of their paths, so that equal pages have equal lists.
 * @throws ModelError REQUEST_INVALID, VALUE_TOO_LARGE
 */
export function parsePageFiles(list: unknown): PageFile[] {
  if (!Array.isArray(list) || !list.every(isFile))
    throw invalid(
      'a page is a list of files, each with its "path", its "bytes" and the hashes of its "pieces"'
    )
  checkPageSize(list)
  const files = list.map(({ path, bytes, pieces }) => ({ path, bytes, pieces }))
  files.sort((a, b) => (a.path < b.path ? -1 : 1))
  for (const [at, { path }] of files.entries()) {
    const shown = JSON.stringify(path.slice(0, 200))
    // No part of a path may be empty, `.` or `..`, or have a backslash, a control character or a
    // lone surrogate.
    if (path.split('/').some((part) => /^\.{0,2}$|[\\\p{Cc}\p{Cs}]/u.test(part)))
      throw invalid(`${shown} is not the path of a file of the page, such as "assets/index.js"`)
    if (Buffer.byteLength(path) > PAGE_LIMITS.pathBytes)
      throw invalid(`the path ${shown} has more than ${PAGE_LIMITS.pathBytes} bytes`)
    if (path === files[at - 1]?.path) throw invalid(`the page has the file ${shown} twice`)
  }
  const [used, allowed] = [Buffer.byteLength(JSON.stringify(files)), PAGE_LIMITS.listBytes]
  if (used <= allowed) return files
  const message = `the list of the page's files takes ${used} bytes, and may take ${allowed}; it needs fewer files, or shorter paths`
  throw new ModelError('VALUE_TOO_LARGE', message, { used, allowed })
}

function isFile(file: unknown): file is PageFile {
  if (!isPlainObject(file)) return false
  const { path, bytes, pieces } = file
  return (
    typeof path === 'string' &&
    Number.isSafeInteger(bytes) &&
    (bytes as number) >= 0 &&
    Array.isArray(pieces) &&
    pieces.length === Math.ceil((bytes as number) / PAGE_LIMITS.pieceBytes) &&
    pieces.every(isPieceHash)
  )
}

function invalid(message: string): ModelError {
  return new ModelError('REQUEST_INVALID', message)
}
