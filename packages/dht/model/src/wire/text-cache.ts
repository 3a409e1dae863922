// Caches for texts that are decoded repeatedly: node ids, keys, actors. Looking a text up by its
// bytes is faster than decoding it. Each cache has a fixed size. A new text replaces an old one, so
// hostile messages can only make the cache useless, not larger.

/** Longer texts are not cached. In bytes. */
const MAX_CACHED_BYTES = 64

export class TextCache {
  readonly #slots: string[]
  readonly #check: (text: string) => string

  /**
   * @param slots the size of the cache: a power of two
   * @param check checks a text before it is cached, and returns it
   */
  constructor(slots: number, check: (text: string) => string = (text) => text) {
    this.#slots = Array(slots).fill('')
    this.#check = check
  }

  /** The text of `length` UTF-8 bytes that begins at `from`. */
  at(bytes: Uint8Array, from: number, length: number): string {
    if (length > MAX_CACHED_BYTES || length === 0) return this.#check(decoded(bytes, from, length))
    let hash = length
    for (let at = from + length - 1, min = Math.max(from, at - HASHED_BYTES + 1); at >= min; at--)
      hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0
    const slot = (hash ^ (hash >>> 10)) & (this.#slots.length - 1)
    const known = this.#slots[slot] as string
    if (known.length === length && equalsAscii(known, bytes, from)) return known
    const text = this.#check(decoded(bytes, from, length))
    this.#slots[slot] = text
    return text
  }
}

/**
 * The slot depends on this many bytes at the end of the text. Similar texts usually differ there,
 * and not at the beginning.
 */
const HASHED_BYTES = 16

/** Whether the text consists of exactly these bytes. This is only true for ASCII. */
function equalsAscii(text: string, bytes: Uint8Array, from: number): boolean {
  for (let at = 0; at < text.length; at++) {
    const byte = bytes[from + at] as number
    if (byte >= 0x80 || text.charCodeAt(at) !== byte) return false
  }
  return true
}

/** Copying a short text here takes less time than making a Buffer for it. */
const SHORT = Buffer.alloc(128)

export function decoded(
  bytes: Uint8Array,
  from: number,
  length: number,
  encoding: BufferEncoding = 'utf8'
): string {
  if (length > SHORT.length)
    return Buffer.from(bytes.buffer, bytes.byteOffset + from, length).toString(encoding)
  for (let at = 0; at < length; at++) SHORT[at] = bytes[from + at] as number
  return SHORT.toString(encoding, 0, length)
}

/**
 * Slots in the cache of actors. It is large, because the ids of Raft members use it too, and two in
 * one slot would evict each other with every message.
 */
const ACTORS = 8_192
const highs = new Int32Array(ACTORS)
const lows = new Int32Array(ACTORS)
const actors: string[] = Array(ACTORS).fill('0'.repeat(16))

/** The name of an actor: 16 hexadecimal digits for the eight bytes at `at`. */
export function cachedActor(bytes: Uint8Array, at: number): string {
  const high = word(bytes, at)
  const low = word(bytes, at + 4)
  const slot = (high ^ low) & (ACTORS - 1)
  if (highs[slot] === high && lows[slot] === low) return actors[slot] as string
  const actor = decoded(bytes, at, 8, 'hex')
  highs[slot] = high
  lows[slot] = low
  actors[slot] = actor
  return actor
}

function word(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number)
  )
}
