// @halley/clock/files: reads a file whole, up to a limit. A name may lead to a log, a device or an
// endless pipe by mistake. It is an entry of its own, because browsers load the rest of the
// package.
import { constants } from 'node:buffer'
import { closeSync, createReadStream, fstatSync, openSync, readSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { getHeapStatistics } from 'node:v8'
import { readAtMost } from './streams.ts'

/** The default limit. The limits on code and values are far below it. */
export const FILE_BYTES = 16 * 1024 * 1024

export class FileTooLarge extends RangeError {
  readonly code = 'EFBIG'

  constructor(path: string, maxBytes: number) {
    super(`${path} is too large; at most ${maxBytes} bytes are allowed`)
  }
}

/** @throws FileTooLarge, or an error of the file system */
export async function readWhole(path: string, maxBytes = FILE_BYTES): Promise<Buffer> {
  const tooLarge = () => new FileTooLarge(path, maxBytes)
  if ((await stat(path)).size > maxBytes) throw tooLarge()
  return readAtMost(createReadStream(path), maxBytes, tooLarge)
}

/** @throws FileTooLarge, or an error of the file system */
export function readWholeSync(path: string, maxBytes = FILE_BYTES): Buffer {
  const file = openSync(path, 'r')
  try {
    const { size } = fstatSync(file)
    if (size > maxBytes) throw new FileTooLarge(path, maxBytes)
    // A pipe or a device has no size, and a file may grow.
    let bytes = Buffer.alloc(size + 1)
    for (let length = 0; length <= maxBytes;) {
      if (length === bytes.length)
        bytes = Buffer.concat([bytes], Math.min(2 * length, maxBytes + 1))
      const read = readSync(file, bytes, length, bytes.length - length, null)
      if (read === 0) return bytes.subarray(0, length)
      length += read
    }
    throw new FileTooLarge(path, maxBytes)
  } finally {
    closeSync(file)
  }
}

/**
 * What the parsed content of one file may take: a third of the heap, whose limit includes the young
 * generation.
 */
export const CONTENT_HEAP_BYTES = Math.floor(getHeapStatistics().heap_size_limit / 3)

/** The end of the error message for a file that needs more than that. */
export const NEEDS_HEAP =
  'does not fit into memory; give Node.js a larger heap, with NODE_OPTIONS=--max-old-space-size=MEGABYTES'

/**
 * The text of a file that is about to be parsed. By default, the limit is that of a string.
 * @param heapBytesOf estimates what parsing takes
 * @throws RangeError if the file is too large for the limit or the heap, or an error of the file
 *   system
 */
export async function readForParsing(
  path: string,
  heapBytesOf: (text: string) => number,
  maxBytes = constants.MAX_STRING_LENGTH
): Promise<string> {
  const bytes = await readWhole(path, maxBytes)
  const text = bytes.length > CONTENT_HEAP_BYTES ? undefined : String(bytes)
  if (text === undefined || heapBytesOf(text) > CONTENT_HEAP_BYTES)
    throw new RangeError(`it ${NEEDS_HEAP}`)
  return text
}
