// Splits bytes into lines. Node's `readline` also ends a line at U+2028 and U+2029, which JSON allows inside a string.
import { encodingOf } from '@halley/model'

/**
 * The lines of a text in UTF-8, or in UTF-16 with a byte order mark, without their line ends. The last one is what follows the last line
 * end, so it is empty if the text ends with one.
 * @param isLenient invalid bytes become U+FFFD
 * @throws an error for which `isNotText` holds
 */
export async function* linesOf(
  source: AsyncIterable<Uint8Array>,
  { isLenient = false } = {}
): AsyncGenerator<string> {
  let parts: string[] = []
  for await (const text of textOf(source, !isLenient)) {
    const [first = '', ...others] = text.split('\n')
    parts.push(first)
    for (const next of others) {
      const line = parts.join('')
      parts = [next]
      yield line.endsWith('\r') ? line.slice(0, -1) : line
    }
  }
  yield parts.join('')
}

export function isNotText(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ERR_ENCODING_INVALID_ENCODED_DATA'
}

/** Decodes the bytes as text, in pieces of any length. @throws an error for which `isNotText` holds */
export async function* textOf(source: AsyncIterable<Uint8Array>, fatal = true): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined
  // A pipe may deliver the byte order mark in pieces.
  let start = Buffer.alloc(0)
  for await (let bytes of source) {
    if (decoder === undefined) {
      bytes = start = Buffer.concat([start, bytes])
      if (start.length < 3) continue
      decoder = new TextDecoder(encodingOf(start), { fatal })
    }
    yield decoder.decode(bytes, { stream: true })
  }
  yield decoder?.decode() ?? new TextDecoder('utf-8', { fatal }).decode(start)
}
