// Percent-decoding, for the checks of paths that other servers will decode.

const PERCENT = 0x25

/**
 * Decodes until no escape is left, as a chain of proxies might: `%252e` becomes `%2e`, and then
 * `.`. It takes one pass, because a path can nest thousands of escapes.
 */
export function fullyDecoded(text: string): string {
  const bytes: number[] = []
  for (const byte of Buffer.from(text)) {
    bytes.push(byte)
    while (bytes.at(-3) === PERCENT) {
      const digits = String.fromCharCode(...bytes.slice(-2))
      if (!/^[0-9a-f]{2}$/i.test(digits)) break
      bytes.splice(-3, 3, Number.parseInt(digits, 16))
    }
  }
  return Buffer.from(bytes).toString()
}
