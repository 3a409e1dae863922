// @halley/clock/streams: reads a stream whole, up to a limit. It imports nothing of Node, because
//   the console's simulated network uses it in a browser.

/**
 * All bytes of a source.
 * @throws what `tooLarge` returns, as soon as there are more than `maxBytes`
 */
export async function readAtMost(
  source: AsyncIterable<Uint8Array>,
  maxBytes: number,
  tooLarge: () => Error
) {
  const parts: Uint8Array[] = []
  let size = 0
  for await (const part of source) {
    size += part.length
    if (size > maxBytes) throw tooLarge()
    parts.push(part)
  }
  return Buffer.concat(parts)
}
