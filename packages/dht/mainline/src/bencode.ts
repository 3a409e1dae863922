// Encodes and decodes bencode, BitTorrent's serialization format (BEP 3). Each value has one
// canonical encoding. `decode` refuses any other, and limits the nesting, so that hostile bytes
// cannot exhaust the stack. The exception is the order of keys in dictionaries, because some
// clients do not sort them: `decode` accepts any order, `isSorted` checks it, and `encode` sorts.
//
//   decode(Buffer.from('d1:ai-3e1:bl2:hieee'))   Map { 'a' → -3, 'b' → [<68 69>] }
//
// Decoded strings are views into the input, not copies. Keys are decoded as Latin-1, with one
// character per byte.
//
// The package `bencode` 4.0.1 is not safe for untrusted input: it keeps its state in the function,
// recurses as deep as a packet says, puts `__proto__` into plain objects, and accepts `i1.5e`,
// strings that end beyond the packet, and trailing bytes.
import { MainlineError } from './errors.ts'

/** An integer is a bigint if it is too large for a safe number. */
export type Bencoded = number | bigint | Uint8Array | readonly Bencoded[] | Dictionary
export type Dictionary = ReadonlyMap<string, Bencoded>

/**
 * Allowed nesting of lists and dictionaries. KRPC needs four levels; applications choose the values
 * of BEP 44.
 */
export const BENCODE_DEPTH = 32
/** Allowed digits in the length of a string. No packet or request is that long. */
const LENGTH_DIGITS = 7
/** The largest sequence number of BEP 44. No other integer is larger. */
const MAX_INTEGER = 2n ** 63n - 1n
const INTEGER_CHARACTERS = 20

const MINUS = 0x2d
const ZERO = 0x30
const NINE = 0x39
const COLON = 0x3a
const DICTIONARY = 0x64
const END = 0x65
const INTEGER = 0x69
const LIST = 0x6c

/** @throws MainlineError BENCODE_INVALID, BENCODE_TOO_DEEP */
export function decode(bytes: Uint8Array): Bencoded {
  const decoder = new Decoder(bytes)
  const value = decoder.value(0)
  decoder.expectEnd()
  return value
}

/**
 * Also accepts leading zeros, repeated keys, and trailing bytes. Used to find the transaction id of
 * an invalid query, so that its sender gets an error.
 * @throws MainlineError BENCODE_INVALID, BENCODE_TOO_DEEP
 */
export function decodeLoosely(bytes: Uint8Array): Bencoded {
  return new Decoder(bytes, true).value(0)
}

/**
 * The entries of a dictionary, each as its original bytes, which the hash of a `.torrent` covers.
 * It is as lenient as `decodeLoosely`, and allows any nesting. Of a repeated key, the first entry
 * counts.
 * @throws MainlineError BENCODE_INVALID
 */
export function rawEntries(bytes: Uint8Array): Map<string, Buffer> {
  return new Decoder(bytes, true).rawEntries()
}

/** Whether the keys of all dictionaries in a decoded value are in order, as BEP 3 requires. */
export function isSorted(value: Bencoded): boolean {
  if (Array.isArray(value)) return value.every(isSorted)
  if (!(value instanceof Map)) return true
  let before = ''
  for (const [key, item] of value as Dictionary) {
    if (key < before || !isSorted(item)) return false
    before = key
  }
  return true
}

class Decoder {
  readonly #bytes: Buffer
  readonly #isLoose: boolean
  #at = 0

  constructor(bytes: Uint8Array, isLoose = false) {
    this.#isLoose = isLoose
    this.#bytes = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  value(depth: number): Bencoded {
    const type = this.#bytes[this.#at]
    if (type === DICTIONARY) return this.#dictionary(depth)
    if (type === LIST) return this.#list(depth)
    if (type === INTEGER) return this.#integer()
    return this.#string()
  }

  expectEnd(): void {
    if (this.#at < this.#bytes.length) throw this.#invalid('bytes behind the value')
  }

  rawEntries(): Map<string, Buffer> {
    if (this.#bytes[this.#at] !== DICTIONARY) throw this.#invalid('no dictionary')
    this.#at++
    const entries = new Map<string, Buffer>()
    while (!this.#skipEnd()) {
      const key = this.#string().toString('latin1')
      const begin = this.#at
      this.#skipValue()
      entries.getOrInsert(key, this.#bytes.subarray(begin, this.#at))
    }
    return entries
  }

  #skipValue(): void {
    let depth = 0
    do {
      const type = this.#bytes[this.#at]
      if (type === DICTIONARY || type === LIST) {
        this.#at++
        depth++
      } else if (depth > 0 && this.#skipEnd()) depth--
      else this.value(0)
    } while (depth > 0)
  }

  #dictionary(depth: number): Dictionary {
    this.#enter(depth)
    const entries = new Map<string, Bencoded>()
    while (!this.#skipEnd()) {
      const length = this.#length()
      const key = this.#bytes.toString('latin1', this.#at, this.#at + length)
      if (entries.has(key) && !this.#isLoose) throw this.#invalid('a repeated key')
      this.#at += length
      entries.set(key, this.value(depth + 1))
    }
    return entries
  }

  #list(depth: number): Bencoded[] {
    this.#enter(depth)
    const items: Bencoded[] = []
    while (!this.#skipEnd()) items.push(this.value(depth + 1))
    return items
  }

  #enter(depth: number): void {
    if (depth >= BENCODE_DEPTH)
      throw new MainlineError(
        'BENCODE_TOO_DEEP',
        `bencode nested deeper than ${BENCODE_DEPTH} levels at byte ${this.#at}`,
        { at: this.#at, allowed: BENCODE_DEPTH }
      )
    this.#at++
  }

  /** Skips the end of a list or a dictionary. Returns whether it was there. */
  #skipEnd(): boolean {
    if (this.#bytes[this.#at] !== END) return false
    this.#at++
    return true
  }

  #string(): Buffer {
    const length = this.#length()
    this.#at += length
    return this.#bytes.subarray(this.#at - length, this.#at)
  }

  /** Reads `LENGTH:`, and checks that as many bytes follow. */
  #length(): number {
    const begin = this.#at
    let length = 0
    let byte = this.#bytes[this.#at]
    while (byte !== undefined && byte >= ZERO && byte <= NINE) {
      if (this.#at - begin >= LENGTH_DIGITS && !this.#isLoose)
        throw this.#invalid('a length with too many digits')
      length = length * 10 + byte - ZERO
      byte = this.#bytes[++this.#at]
    }
    if (byte !== COLON || this.#at === begin) throw this.#invalid('no value')
    const hasZero = this.#bytes[begin] === ZERO && this.#at - begin > 1
    if (hasZero && !this.#isLoose) throw this.#invalid('a length with a leading zero')
    this.#at++
    if (this.#at + length > this.#bytes.length)
      throw this.#invalid('a string longer than the input')
    return length
  }

  #integer(): number | bigint {
    const begin = ++this.#at
    const negative = this.#bytes[begin] === MINUS
    if (negative) this.#at++
    const digits = this.#at
    let value = 0
    let byte = this.#bytes[this.#at]
    while (byte !== undefined && byte >= ZERO && byte <= NINE) {
      value = value * 10 + byte - ZERO
      byte = this.#bytes[++this.#at]
      if (this.#at - begin > INTEGER_CHARACTERS)
        throw this.#invalid('an integer of more than 64 bits')
    }
    const count = this.#at - digits
    if (byte !== END || count === 0) throw this.#invalid('no integer')
    if (this.#bytes[digits] === ZERO && (count > 1 || negative) && !this.#isLoose)
      throw this.#invalid('an integer with a leading zero')
    const text =
      value > Number.MAX_SAFE_INTEGER ? this.#bytes.toString('latin1', begin, this.#at) : undefined
    this.#at++
    if (text === undefined) return negative ? -value : value
    const large = BigInt(text)
    if (large > MAX_INTEGER || large < -MAX_INTEGER - 1n)
      throw this.#invalid('an integer of more than 64 bits')
    return large
  }

  #invalid(what: string): MainlineError {
    return new MainlineError('BENCODE_INVALID', `invalid bencode: ${what} at byte ${this.#at}`, {
      at: this.#at
    })
  }
}

/** Values for `encode`. Strings are written as UTF-8, and undefined entries are omitted. */
export type Encodable =
  | number
  | bigint
  | string
  | Uint8Array
  | readonly Encodable[]
  | ReadonlyMap<string, Bencoded>
  | { readonly [key: string]: Encodable | undefined }

/** Writes a value in the only form that BEP 3 allows. Keys are written as Latin-1. */
export function encode(value: Encodable): Buffer {
  return Buffer.from(encoded(value), 'latin1')
}

/** The bytes of a value, as a text with one character for each. */
function encoded(value: Encodable): string {
  if (typeof value === 'number' || typeof value === 'bigint') return `i${value}e`
  if (typeof value === 'string') return encoded(Buffer.from(value))
  if (value instanceof Uint8Array) return `${value.length}:${Buffer.from(value).toString('latin1')}`
  if (Array.isArray(value)) return `l${value.map(encoded).join('')}e`
  const entries: [string, Encodable | undefined][] =
    value instanceof Map ? [...value] : Object.entries(value)
  entries.sort(([a], [b]) => (a < b ? -1 : 1))
  const given = entries.map(([key, item]) =>
    item === undefined ? '' : `${key.length}:${key}${encoded(item)}`
  )
  return `d${given.join('')}e`
}
