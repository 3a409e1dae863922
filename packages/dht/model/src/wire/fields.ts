// Tagged fields: optional fields that can be added to a format without changing its reader or its
// writer. A table declares them, and a flag of the format says whether any follow
// (packages/dht/model/wire.md, "Tagged fields").
//
//   fields   for each: header (whole) · value (bytes);  then a 0
//   header   twice the tag, plus 1 if the field is required
//
// A reader keeps a field that it does not know, and writes it again. If that field is required, it
// refuses the input.

import type { Mutable } from '@halley/basics'
import { LARGE_RECORD_BYTES } from '../settings/limits.ts'
import type { Codec } from './codecs.ts'
import { Reader, WireError } from './reader.ts'
import { Writer } from './writer.ts'

/** A value whose format has tagged fields. */
export interface Extensible {
  /** The tagged fields of later releases of Halley, as they were read, in hex. */
  readonly unknownFields?: string
}

interface Field<T> {
  /** From 1 on. It is never reused for another field. */
  readonly tag: number
  readonly codec: Codec<T>
  /** A node that ignored this field would do harm. */
  readonly isRequired?: true
}

type Table<T> = { readonly [Name in keyof T]?: Field<NonNullable<T[Name]>> }

/** What the unknown fields of one value may take, with their headers. */
const UNKNOWN_BYTES = 4_096

const END = 0
const scratch = new Writer()

// This is a function of its own because of its closure. Inside the loop over all fields, that
// would cost an allocation even for absent ones.
function writeField(
  to: Writer,
  { tag, isRequired, codec }: Field<unknown>,
  content: unknown
): void {
  to.varint(2 * tag + (isRequired ? 1 : 0))
  to.withLength(() => codec.write(to, content))
}

export class TaggedFields<T extends Extensible> {
  readonly #fields: readonly (Field<unknown> & { readonly name: keyof T & string })[]

  constructor(table: Table<T>) {
    this.#fields = Object.entries(table).map(([name, field]) => ({ name, ...field }))
  }

  /** Whether the value has tagged fields, so that the caller must call `write`. */
  hasAny(value: T): boolean {
    for (const { name } of this.#fields) if (value[name] !== undefined) return true
    return value.unknownFields !== undefined
  }

  write(to: Writer, value: T): void {
    for (const field of this.#fields) {
      const content = value[field.name]
      if (content !== undefined) writeField(to, field, content)
    }
    if (value.unknownFields !== undefined) to.raw(Buffer.from(value.unknownFields, 'hex'))
    to.byte(END)
  }

  /** Adds the fields to `value`. */
  read(from: Reader, value: Mutable<T>): void {
    const tags = new Set<number>()
    let unknown = ''
    for (;;) {
      const start = from.at
      const header = from.varint('the header of a field')
      if (header === END) break
      const tag = Math.floor(header / 2)
      if (tag === 0 || tags.has(tag))
        throw new WireError(`the tag ${tag} is invalid, or occurs twice`)
      tags.add(tag)
      const content = new Reader(from.view('a field', LARGE_RECORD_BYTES))
      const field = this.#fields.find((known) => known.tag === tag)
      if (field !== undefined) {
        value[field.name] = field.codec.read(content, field.name) as T[keyof T & string]
        content.end()
      } else if (header % 2 === 1)
        throw new WireError(`the required field ${tag} is unknown to this version`)
      else if (unknown.length / 2 + from.at - start > UNKNOWN_BYTES)
        throw new WireError(`unknown fields take more than ${UNKNOWN_BYTES} bytes`)
      else unknown += Buffer.from(from.copySince(start)).toString('hex')
    }
    if (unknown !== '') value.unknownFields = unknown
  }

  /** How many bytes the value's tagged fields take. */
  sizeOf(value: T): number {
    if (!this.hasAny(value)) return 0
    this.write(scratch.begin(), value)
    return scratch.length
  }

  /** The value's tagged fields in hex. Undefined if it has none. */
  toHex(value: T): string | undefined {
    return this.sizeOf(value) === 0 ? undefined : scratch.shared().toString('hex')
  }

  /** The inverse of `toHex`. @throws WireError */
  fromHex(hex: string): Partial<T> {
    const [from, value] = [new Reader(Buffer.from(hex, 'hex')), {} as T]
    this.read(from, value)
    from.end()
    return value
  }
}
