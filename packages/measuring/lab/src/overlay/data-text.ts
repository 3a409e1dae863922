// Turns one of the lab's data files into text, and its errors into messages that name the file. A
// file may be gzipped. data-file.ts reads a table from the text, and the published formats read its
// lines.
import { gunzipSync } from 'node:zlib'
import { readWholeSync } from '@halley/clock/files'
import { decodeText, NOT_UTF8 } from '@halley/model'
import { DataError } from '../errors.ts'
import { HEAD_LINES, headOf, TableError } from '../spreadsheet/table.ts'

/** A little less than the longest string of V8. */
export const DATA_BYTES = 500 * 1024 * 1024
/**
 * The limit on unpacking a gzipped file: `factor` times its size, but at least `freeBytes`.
 * Measurements shrink to a tenth or so. A file that grows far more would cost seconds and
 * gigabytes.
 */
const INFLATION = { factor: 100, freeBytes: 8 * 1024 * 1024 }
/** The bytes that are normalized at a time, because that copies them onto the heap. */
const PIECE_BYTES = 100_000
/** Room for a node with 200,000 sessions. */
const LINE_CHARACTERS = 4_000_000

const GZIP = Buffer.from([0x1f, 0x8b])
const TAR = { mark: 'ustar', at: 257 }

export interface DataText {
  /** The first lines, so that a file can be refused before all of it is decoded. */
  readonly head: string
  /** With \n as the line end. */
  whole(): string
}

/** A line that is neither empty nor a comment, without the spaces around it. */
export interface Line {
  /** From 1. */
  readonly line: number
  readonly text: string
}

/**
 * Guesses the real format of a file that was refused, from its first lines without comments. The
 * result, if any, replaces the reader's message, whose advice would be harmful for a file of
 * another format.
 */
export type Advisor = (lines: readonly string[], message: string) => string | undefined

/**
 * Gives `read` the text of a file.
 * @throws DataError, which names the file, and the line if `read` throws TableError
 */
export function readDataText<T>(path: string, advise: Advisor, read: (text: DataText) => T): T {
  const bytes = unpacked(readWholeSync(path, DATA_BYTES), path)
  const head = textOf(firstLines(bytes), path)
  try {
    return read({ head, whole: () => textOf(bytes, path) })
  } catch (error) {
    if (!(error instanceof TableError)) throw error
    const lines = headOf(head.slice(0, LINE_CHARACTERS)).map((line) => line.trim())
    const advice = advise(lines.filter(isData), error.message)
    throw new DataError(`${path}:${error.line}: ${advice ?? error.message}`)
  }
}

/**
 * The lines of a text that are neither empty nor comments.
 * @param header matches a comment that is a header. It is yielded too, without its #
 * @throws TableError
 */
export function* linesOf(whole: string, header?: RegExp): Generator<Line> {
  for (let from = 0, line = 1; from < whole.length; line++) {
    const end = whole.indexOf('\n', from) + 1 || whole.length
    if (end - from > LINE_CHARACTERS)
      throw new TableError(line, `the line has more than ${LINE_CHARACTERS} characters`)
    const text = whole.slice(from, end).trim()
    if (isData(text)) yield { line, text }
    else if (header?.test(text)) yield { line, text: text.slice(1).trim() }
    from = end
  }
}

function isData(text: string): boolean {
  return text !== '' && !text.startsWith('#')
}

/** @throws DataError */
function unpacked(file: Buffer, path: string): Buffer {
  const bytes = GZIP.equals(file.subarray(0, GZIP.length)) ? inflated(file, path) : file
  if (bytes.toString('latin1', TAR.at, TAR.at + TAR.mark.length) === TAR.mark && bytes.includes(0))
    throw new DataError(`${path} is a tar archive; unpack it, and name the file with the data`)
  return bytes
}

/** @throws DataError */
function inflated(file: Buffer, path: string): Buffer {
  const most = Math.min(DATA_BYTES, Math.max(INFLATION.freeBytes, INFLATION.factor * file.length))
  try {
    return gunzipSync(file, { maxOutputLength: most })
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    const tooLarge =
      most === DATA_BYTES
        ? `unpacks to more than ${DATA_BYTES / 2 ** 20} MiB; use a part of it`
        : `unpacks to more than ${INFLATION.factor} times its size; if you trust it, unpack it with gunzip`
    const why =
      code === 'ERR_BUFFER_TOO_LARGE'
        ? tooLarge
        : `is a damaged or incomplete gzip file: ${message}`
    throw new DataError(`${path} ${why}`, { cause })
  }
}

/** @throws DataError */
function textOf(bytes: Buffer, path: string): string {
  const pieces: Buffer[] = []
  for (let from = 0; from < bytes.length;) {
    const end = bytes.indexOf('\n', from + PIECE_BYTES) + 1 || bytes.length
    const text = decodeText(bytes.subarray(from, end))
    if (text === undefined) throw new DataError(`${path} ${NOT_UTF8}`)
    pieces.push(Buffer.from(text.normalize('NFKC').replace(/\r\n?/g, '\n')))
    from = end
  }
  // Node.js keeps a long string from a Buffer outside the heap.
  return Buffer.concat(pieces).toString()
}

function firstLines(bytes: Buffer): Buffer {
  let end = 0
  for (let lines = 0; lines < HEAD_LINES; lines++) {
    end = bytes.indexOf('\n', end) + 1
    if (end === 0) return bytes
  }
  return bytes.subarray(0, end)
}
