// Decodes base64 and hex for the methods of Uint8Array (../guest/web/uint8array.js), by FromBase64
// and FromHex of ECMAScript. It does not use the host's own methods: V8 departs from the standard
// once a target is full, and all nodes have to agree, whatever their version.

/**
 * The decoded bytes, and how many characters were read for them. Decoding stops at the end of the
 * text, after `room` bytes, or at the first error.
 */
export type Decoded = [bytes: Uint8Array, read: number, error: string | null]

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789'

/** The value of each digit, by its character code. Other characters have -1 or undefined. */
function digitsOf(alphabet: string, fold = (character: string) => character): Int8Array {
  return Int8Array.from({ length: 128 }, (_, code) =>
    alphabet.indexOf(fold(String.fromCharCode(code)))
  )
}

const BASE64 = digitsOf(`${LETTERS}+/`)
const BASE64_URL = digitsOf(`${LETTERS}-_`)
const HEX = digitsOf('0123456789abcdef', (character) => character.toLowerCase())

export function fromHex(text: string, room: number): Decoded {
  if (text.length % 2 === 1) return [new Uint8Array(), 0, 'hex needs an even number of digits']
  const bytes = new Uint8Array(Math.min(room, text.length / 2))
  for (let at = 0; at < bytes.length; at++) {
    const high = HEX[text.charCodeAt(2 * at)] ?? -1
    const low = HEX[text.charCodeAt(2 * at + 1)] ?? -1
    if (high < 0 || low < 0) return [bytes.subarray(0, at), 2 * at, 'the text is not hex']
    bytes[at] = 16 * high + low
  }
  return [bytes, 2 * bytes.length, null]
}

/** @param lastChunk `loose`, `strict` or `stop-before-partial` */
export function fromBase64(
  text: string,
  room: number,
  isUrl: boolean,
  lastChunk: unknown
): Decoded {
  const digits = isUrl ? BASE64_URL : BASE64
  const bytes = new Uint8Array(Math.min(room, text.length))
  let written = 0
  let read = 0
  // A chunk is up to four digits of six bits, and n digits make n - 1 bytes.
  let chunk = 0
  let length = 0
  const stop = (error: string | null = null): Decoded => [bytes.subarray(0, written), read, error]
  const writeChunk = (end: number): void => {
    for (let byte = 1; byte < length; byte++) bytes[written++] = chunk >> (6 * length - 8 * byte)
    chunk = 0
    length = 0
    read = end
  }

  let at = afterSpace(text, 0)
  for (; written < room && at < text.length && text[at] !== '='; at = afterSpace(text, at + 1)) {
    const digit = digits[text.charCodeAt(at)] ?? -1
    if (digit < 0) return stop(`the text is not ${isUrl ? 'base64url' : 'base64'}`)
    // With this digit, the chunk would make `length` bytes.
    if (written + length > room) return stop()
    chunk = (chunk << 6) | digit
    if (++length === 4) writeChunk(at + 1)
  }
  if (written === room) return stop()

  let padding = 0
  for (; text[at] === '=' && length + padding < 4; at = afterSpace(text, at + 1)) padding++
  if (at < text.length || (padding > 0 && length < 2))
    return stop('the padding of the base64 is misplaced')
  if (length > 0 && length + padding < 4) {
    if (lastChunk === 'stop-before-partial') return stop()
    if (lastChunk === 'strict' || padding > 0 || length === 1)
      return stop('the base64 is incomplete')
  }
  // The bits of the last digit that are too few for another byte.
  const extraBits = chunk % 2 ** ((6 * length) % 8)
  if (lastChunk === 'strict' && extraBits !== 0)
    return stop('the base64 has bits after its last byte')
  writeChunk(text.length)
  return stop()
}

/** The index of the next character that is not ASCII whitespace. */
function afterSpace(text: string, from: number): number {
  for (let at = from; at < text.length; at++) {
    const code = text.charCodeAt(at)
    // These are space, tab, line feed, form feed and carriage return.
    if (code !== 32 && code !== 9 && code !== 10 && code !== 12 && code !== 13) return at
  }
  return text.length
}
