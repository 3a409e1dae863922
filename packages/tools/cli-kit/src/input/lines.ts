// Decodes a stream of bytes, and splits it into lines. Node's `readline` also ends a line at U+2028
// and U+2029, which JSON allows inside a string.

/** The code with which a fatal `TextDecoder` refuses bytes. */
const NOT_TEXT = 'ERR_ENCODING_INVALID_ENCODED_DATA'

/**
 * The lines of a text in UTF-8, without their line ends. The last one is what follows the last line
 * end, so it is empty if the text ends with one.
 * @throws an error for which `isNotText` holds
 */
export async function* linesOf(source: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  for await (const lines of lineGroupsOf(source)) yield* lines
}

/** Like `linesOf`, but yields the lines that have arrived together. */
export async function* lineGroupsOf(source: AsyncIterable<Uint8Array>): AsyncGenerator<string[]> {
  let unfinished = ''
  for await (const text of textOf(source)) {
    const lines = text.split('\n')
    lines[0] = unfinished + lines[0]
    unfinished = lines.pop() as string
    yield lines.map((line) => (line.endsWith('\r') ? line.slice(0, -1) : line))
  }
  yield [unfinished]
}

/**
 * Passes the bytes on.
 * @throws what `tooLong` returns, as soon as a line has more than `maxBytes`
 */
export async function* withShortLines(
  source: AsyncIterable<Uint8Array>,
  maxBytes: number,
  tooLong: () => Error
): AsyncGenerator<Uint8Array> {
  let length = 0
  for await (const bytes of source) {
    // A chunk is far smaller than the limit, so only its unfinished line matters.
    const lastEnd = Math.max(bytes.lastIndexOf(0x0a), bytes.lastIndexOf(0x0d))
    length = lastEnd < 0 ? length + bytes.length : bytes.length - lastEnd - 1
    if (length > maxBytes) throw tooLong()
    yield bytes
  }
}

export function isNotText(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === NOT_TEXT
}

/** `decodeText` for a stream. @throws an error for which `isNotText` holds */
export async function* textOf(source: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  for await (const bytes of source) {
    // UTF-16 without a byte order mark is valid UTF-8 full of NULs.
    if (bytes.includes(0))
      throw Object.assign(new TypeError('the text has a NUL'), { code: NOT_TEXT })
    yield decoder.decode(bytes, { stream: true })
  }
  yield decoder.decode()
}
