// Reads a Yjs update a few structs (Yjs's units of content) at a time, and writes these as an
// update of their own. rebuild.ts needs that: Yjs itself reads only whole updates, and an event of
// the sandbox cannot read one of more than a megabyte. This is the layout (version 1 of Yjs's
// encoding), in unsigned varints:
//
//   update   CLIENTS, then for each: STRUCTS, CLIENT, CLOCK, and that many structs. The delete set
//            follows
//   struct   a byte of flags and its kind; the ids of its origins, or else its parent and its key;
//            its content
//
// A struct's origin and right origin are its left and right neighbours when it was inserted. Its
// length is how far it advances its client's clock. The update is stored in parts of PART_BYTES,
// which are loaded on demand. A long text is cut into pieces of half that size.
import { joined, PART_BYTES } from './protocol.ts'

/** Where reading continues. It can be stored. */
export interface Cursor {
  /** The offset of the next byte in the update. */
  at: number
  /** What is left: clients after the current one, and structs of the current one. */
  clients: number
  structs: number
  /** The id of the next struct. */
  client: number
  clock: number
  /** Within a long text: its remaining bytes, and the encoded id of its right origin. */
  text: { readonly bytes: number; readonly right: readonly number[] } | null
}

export interface Id {
  readonly client: number
  readonly clock: number
}

export interface Struct extends Id {
  readonly length: number
  /** The struct's origin, unless it also has a right one. An entry of a map never has. */
  readonly origin: Id | undefined
  /** The struct's encoding is `prefix`, and then the bytes of the update in this range. */
  readonly prefix: readonly number[]
  readonly from: number
  readonly to: number
  /** The offset at which the struct's content begins, after its flags and origins. */
  readonly contentAt: number
}

/** The flags in a struct's first byte, and the mask for its kind. The kinds follow. */
const [HAS_ORIGIN, HAS_RIGHT, HAS_KEY, KIND] = [0x80, 0x40, 0x20, 0x1f]
const [GC, DELETED, JSON_VALUES, BINARY, TEXT, EMBED, FORMAT, TYPE, VALUES, DOC, SKIP] = [
  0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10
]

/** The types that have a name: XmlElement and XmlHook. */
const NAMED_TYPES = [3, 5]

/**
 * The tags of values in lib0's encoding. FIXED_BYTES has the bytes that follow the tag of a value
 * with a fixed size: true, false, bigint, float64, float32, null and undefined.
 */
const [BYTES, ARRAY, OBJECT, STRING, INTEGER] = [116, 117, 118, 119, 125]
const FIXED_BYTES: Readonly<Record<number, number>> = {
  120: 0,
  121: 0,
  122: 8,
  123: 8,
  124: 4,
  126: 0,
  127: 0
}

export class UpdateReader {
  readonly cursor: Cursor
  readonly #bytes: number
  readonly #load: (index: number) => Uint8Array
  readonly #parts: Uint8Array[] = []

  /**
   * @param bytes the size of the update
   * @param cursor where to continue, or null to begin at the start
   * @param load returns the part with this index. If it throws, reading can continue from the last
   *   copy of the cursor
   */
  constructor(bytes: number, load: (index: number) => Uint8Array, cursor: Cursor | null) {
    this.#bytes = bytes
    this.#load = load
    this.cursor = { at: 0, clients: 0, structs: 0, client: 0, clock: 0, text: null, ...cursor }
    if (cursor === null) this.cursor.clients = this.#uint()
  }

  /**
   * Reads the next struct. A long text comes as several. Undefined when only the delete set is
   * left.
   */
  next(): Struct | undefined {
    const { cursor } = this
    while (cursor.text === null && cursor.structs === 0) {
      if (cursor.clients === 0) return undefined
      cursor.clients--
      cursor.structs = this.#uint()
      cursor.client = this.#uint()
      cursor.clock = this.#uint()
    }
    const struct = cursor.text === null ? this.#struct() : this.#laterPiece(cursor.text)
    cursor.clock += struct.length
    return struct
  }

  /** The delete set, as an update without structs. */
  deletions(): Uint8Array {
    return joined([Uint8Array.of(0), this.#slice(this.cursor.at, this.#bytes)])
  }

  encode({ prefix, from, to }: Struct): Uint8Array {
    const bytes = this.#slice(from, to)
    return prefix.length === 0 ? bytes : joined([Uint8Array.from(prefix), bytes])
  }

  /** Encodes a struct as deleted, without reading its content. Not for a piece of a text. */
  encodeDeleted({ from, contentAt, length }: Struct): Uint8Array {
    // The flags and origins stay. The kind becomes DELETED, whose content is only its length.
    const [flags = 0, ...rest] = this.#slice(from, contentAt)
    return Uint8Array.from([(flags & ~KIND) | DELETED, ...rest, ...uint(length)])
  }

  #struct(): Struct {
    const { cursor } = this
    const { client, clock, at: from } = cursor
    const flags = this.#byte()
    const kind = flags & KIND
    let origin: Id | undefined
    let right: Id | undefined
    cursor.structs--
    if (kind !== GC && kind !== SKIP) {
      if (flags & HAS_ORIGIN) origin = this.#id()
      if (flags & HAS_RIGHT) right = this.#id()
      if ((origin ?? right) === undefined) this.#skipParent(flags)
      if (right !== undefined) origin = undefined
    }
    const contentAt = cursor.at
    if (kind !== TEXT) {
      const length = this.#skipContent(kind)
      return { client, clock, length, origin, prefix: [], from, to: cursor.at, contentAt }
    }
    const head = [...this.#slice(from, contentAt)]
    const encodedRight = right === undefined ? [] : [...uint(right.client), ...uint(right.clock)]
    return { ...this.#piece(head, { bytes: this.#uint(), right: encodedRight }), origin }
  }

  /**
   * The next piece of a long text. Its origin is the end of the piece before it, as when Yjs splits
   * a struct.
   */
  #laterPiece(text: NonNullable<Cursor['text']>): Struct {
    const { client, clock } = this.cursor
    const flags = TEXT | HAS_ORIGIN | (text.right.length > 0 ? HAS_RIGHT : 0)
    return this.#piece([flags, ...uint(client), ...uint(clock - 1), ...text.right], text)
  }

  /**
   * Reads one piece of a text, which ends between two characters. Its bytes are UTF-8, but its
   * `length` counts UTF-16 code units, as Yjs does.
   * @param head the encoded flags and origins of the piece
   */
  #piece(head: readonly number[], { bytes, right }: NonNullable<Cursor['text']>): Struct {
    const { cursor } = this
    const { client, clock, at: from } = cursor
    let size = Math.min(bytes, PART_BYTES / 2)
    while (size < bytes && isContinuation(this.#byteAt(from + size))) size++
    let length = 0
    const piece = this.#slice(from, from + size)
    for (let at = 0; at < size; at++) {
      const byte = piece[at] as number
      // The first byte of each character counts. A character of four bytes (from 0xf0) takes two
      // code units.
      if (byte < 0x80 || byte >= 0xc0) length += byte >= 0xf0 ? 2 : 1
    }
    cursor.at += size
    cursor.text = size < bytes ? { bytes: bytes - size, right } : null
    const prefix = [...head, ...uint(size)]
    return {
      client,
      clock,
      length,
      origin: undefined,
      prefix,
      from,
      to: cursor.at,
      contentAt: from
    }
  }

  #skipParent(flags: number): void {
    // The parent is the name of a root type (1), or else the id of an item.
    if (this.#uint() === 1) this.#skipStrings(1)
    else this.#id()
    if (flags & HAS_KEY) this.#skipStrings(1)
  }

  /** Returns the length of the struct. */
  #skipContent(kind: number): number {
    if (kind === GC || kind === SKIP || kind === DELETED) return this.#uint()
    if (kind === VALUES || kind === JSON_VALUES) {
      const length = this.#uint()
      if (kind === JSON_VALUES) this.#skipStrings(length)
      else for (let left = length; left > 0; left--) this.#skipValue()
      return length
    }
    if (kind === BINARY || kind === EMBED) this.#skipStrings(1)
    else if (kind === FORMAT) this.#skipStrings(2)
    else if (kind === TYPE) this.#skipStrings(NAMED_TYPES.includes(this.#uint()) ? 1 : 0)
    else if (kind === DOC) {
      this.#skipStrings(1)
      this.#skipValue()
    } else throw new Error(`an update of Yjs has no struct of the kind ${kind}`)
    return 1
  }

  #skipValue(): void {
    const tag = this.#byte()
    const fixed = FIXED_BYTES[tag]
    if (fixed !== undefined) this.cursor.at += fixed
    // A signed varint ends as an unsigned one does.
    else if (tag === INTEGER) this.#uint()
    else if (tag === STRING || tag === BYTES) this.#skipStrings(1)
    else if (tag === ARRAY || tag === OBJECT)
      for (let left = this.#uint(); left > 0; left--) {
        if (tag === OBJECT) this.#skipStrings(1)
        this.#skipValue()
      }
    else throw new Error(`an update of Yjs has no value with the tag ${tag}`)
  }

  #skipStrings(count: number): void {
    for (let left = count; left > 0; left--) {
      const bytes = this.#uint()
      this.cursor.at += bytes
    }
  }

  #id(): Id {
    return { client: this.#uint(), clock: this.#uint() }
  }

  #uint(): number {
    for (let number = 0, factor = 1; ; factor *= 128) {
      const byte = this.#byte()
      number += (byte & 127) * factor
      if (byte < 128) return number
    }
  }

  #byte(): number {
    return this.#byteAt(this.cursor.at++)
  }

  #byteAt(at: number): number {
    if (at >= this.#bytes) throw cutOff()
    return this.#partAt(at)[at % PART_BYTES] as number
  }

  #slice(from: number, to: number): Uint8Array {
    if (to > this.#bytes) throw cutOff()
    const pieces: Uint8Array[] = []
    for (let at = from; at < to; at += PART_BYTES - (at % PART_BYTES))
      pieces.push(this.#partAt(at).subarray(at % PART_BYTES, (at % PART_BYTES) + to - at))
    return pieces.length === 1 ? (pieces[0] as Uint8Array) : joined(pieces)
  }

  #partAt(at: number): Uint8Array {
    const index = Math.floor(at / PART_BYTES)
    this.#parts[index] ??= this.#load(index)
    return this.#parts[index]
  }
}

/** Gathers consecutive structs of one update. */
export class UpdateWriter {
  #clients: (Id & { readonly structs: Uint8Array[] })[] = []

  add({ client, clock }: Id, encoded: Uint8Array): void {
    const last = this.#clients.at(-1)
    if (last?.client === client) last.structs.push(encoded)
    else this.#clients.push({ client, clock, structs: [encoded] })
  }

  /** An update of the structs since the last call, with an empty delete set. */
  take(): Uint8Array {
    const clients = this.#clients.splice(0)
    const encoded = clients.map(({ client, clock, structs }) =>
      joined([Uint8Array.from([structs.length, client, clock].flatMap(uint)), joined(structs)])
    )
    return joined([Uint8Array.from(uint(clients.length)), joined(encoded), Uint8Array.of(0)])
  }
}

/** Encodes a number as an unsigned varint. */
function uint(number: number): number[] {
  return number < 128 ? [number] : [128 + (number % 128), ...uint(Math.floor(number / 128))]
}

function isContinuation(byte: number): boolean {
  return byte >= 0x80 && byte < 0xc0
}

function cutOff(): Error {
  return new Error('an update of Yjs is cut off')
}
