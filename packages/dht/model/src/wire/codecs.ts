// Building blocks for binary formats. With them a message or a stored record is declared once,
// which gives its type, its writer and its reader:
//
//   const VOTE = struct({ term: whole(), votedFor: optional(NODE) })
//   type Vote = TypeOf<typeof VOTE>
//
// Fields are written in the order of their declaration, without names, so that order must never
// change. A reader trusts nothing: every length has a limit, and input beyond it throws a
// WireError. Writers check no limits.
import { type Reader, WireError } from './reader.ts'
import type { Writer } from './writer.ts'

export interface Codec<T> {
  write(to: Writer, value: T): void
  /** @param name of the field, for error messages */
  read(from: Reader, name: string): T
}

export type TypeOf<Declared> = Declared extends Codec<infer T> ? T : never

// ── numbers, text and bytes ──

export function whole(min = 0, max = Number.MAX_SAFE_INTEGER): Codec<number> {
  return {
    write: (to, number) => to.varint(number),
    read: (from, name) => from.varint(name, min, max)
  }
}

export const BOOLEAN: Codec<boolean> = {
  write: (to, value) => to.byte(value ? 1 : 0),
  read: (from, name) => from.flags(name, 1) === 1
}

/** Writes no bytes. For a field whose only value is `true`, so that its presence is enough. */
export const PRESENCE: Codec<true> = { write() {}, read: () => true }

/** One byte: the index of the value. */
export function oneOf<const T>(values: readonly T[]): Codec<T> {
  return {
    write: (to, value) => to.byte(values.indexOf(value)),
    read: (from, name) => from.oneOf(name, values)
  }
}

export function text(maxCharacters: number): Codec<string> {
  return { write: writeText, read: (from, name) => from.text(name, maxCharacters) }
}

export function utf8(maxBytes: number): Codec<string> {
  return { write: writeText, read: (from, name) => from.utf8(name, maxBytes) }
}

function writeText(to: Writer, value: string): void {
  to.text(value)
}

/** Bytes that are held as text, with one character for each, as the keys of a group's state are. */
export function latin1(maxBytes: number): Codec<string> {
  return {
    write: (to, value) => to.latin1(value),
    read: (from, name) => from.latin1(name, maxBytes)
  }
}

export function hex(digits: number): Codec<string> {
  return { write: (to, value) => to.hex(value, digits), read: (from) => from.hex(digits / 2) }
}

export function bytes(max: number): Codec<Uint8Array> {
  return { write: (to, value) => to.bytes(value), read: (from, name) => from.bytes(name, max) }
}

/** Like `bytes`, but the result is not copied, so it keeps the whole input in memory. */
export function view(max: number): Codec<Uint8Array> {
  return { ...bytes(max), read: (from, name) => from.view(name, max) }
}

// ── values that may be missing ──

/** Whether there is a value (1 byte) · the value */
export function orUndefined<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(to, value) {
      BOOLEAN.write(to, value !== undefined)
      if (value !== undefined) codec.write(to, value)
    },
    read: (from, name) => (BOOLEAN.read(from, name) ? codec.read(from, name) : undefined)
  }
}

export interface Optional<T> extends Codec<T | undefined> {
  /** The codec of a value that is present. */
  readonly present: Codec<T>
}

/** A field that an object may leave out. It has the bytes of `orUndefined`. */
export function optional<T>(codec: Codec<T>): Optional<T> {
  return { ...orUndefined(codec), present: codec }
}

/** A boolean field that an object may leave out, which means false. */
export const DEFAULT_FALSE: Optional<boolean> = { ...BOOLEAN, present: BOOLEAN }

/** A field that is true or left out. In `flagged` it takes only its bit. */
export const FLAG = optional(PRESENCE)

// ── lists and objects ──

/** The number of items · the items */
export function list<T>(item: Codec<T>, max: number): Codec<readonly T[]> {
  return {
    write(to, items) {
      to.varint(items.length)
      for (let at = 0; at < items.length; at++) item.write(to, items[at] as T)
    },
    read: (from, name) => from.list(name, max, () => item.read(from, name))
  }
}

export function pair<A, B>(first: Codec<A>, second: Codec<B>): Codec<readonly [A, B]> {
  return {
    write(to, both) {
      first.write(to, both[0])
      second.write(to, both[1])
    },
    read: (from, name) => [first.read(from, name), second.read(from, name)]
  }
}

type Fields = Readonly<Record<string, Codec<unknown>>>

/** Makes one object type of an intersection. */
type Flat<T> = { readonly [Name in keyof T]: T[Name] }

type ObjectOf<F extends Fields> = Flat<
  { [Name in keyof F as F[Name] extends Optional<unknown> ? never : Name]: TypeOf<F[Name]> } & {
    [Name in keyof F as F[Name] extends Optional<unknown> ? Name : never]?: TypeOf<F[Name]>
  }
>

/** An object. Another struct can include its `fields`. */
export function struct<F extends Fields>(fields: F): Codec<ObjectOf<F>> & { readonly fields: F } {
  const all = Object.entries(fields).map(([name, codec]) => ({
    name,
    codec,
    isOptional: isOptional(codec)
  }))
  return {
    fields,
    write(to, object: Readonly<Record<string, unknown>>) {
      for (const { name, codec } of all) codec.write(to, object[name])
    },
    read(from) {
      const object: Record<string, unknown> = {}
      for (const { name, codec, isOptional } of all) {
        const value = codec.read(from, name)
        if (value !== undefined || !isOptional) object[name] = value
      }
      return object as ObjectOf<F>
    }
  }
}

/** Like `struct`, but a first byte says which optional fields are present, with a bit for each. */
export function flagged<F extends Fields>(fields: F): Codec<ObjectOf<F>> {
  let bits = 0
  const all = Object.entries(fields).map(([name, codec]) =>
    isOptional(codec) ? { name, codec: codec.present, bit: 1 << bits++ } : { name, codec, bit: 0 }
  )
  return {
    write(to, object: Readonly<Record<string, unknown>>) {
      const present = all.filter(({ name, bit }) => bit === 0 || object[name] !== undefined)
      to.byte(present.reduce((flags, { bit }) => flags | bit, 0))
      for (const { name, codec } of present) codec.write(to, object[name])
    },
    read(from, own) {
      const flags = from.flags(own, (1 << bits) - 1)
      const object: Record<string, unknown> = {}
      for (const { name, codec, bit } of all)
        if (bit === 0 || flags & bit) object[name] = codec.read(from, name)
      return object as ObjectOf<F>
    }
  }
}

function isOptional(codec: Codec<unknown>): codec is Optional<unknown> {
  return 'present' in codec
}

/** One object with the fields of two codecs. */
export function merged<A extends object, B extends object>(
  first: Codec<A>,
  second: Codec<B>
): Codec<A & B> {
  return {
    write(to, object) {
      first.write(to, object)
      second.write(to, object)
    },
    read: (from, name) => Object.assign(first.read(from, name), second.read(from, name))
  }
}

/** An object of one of the cases, with the name of that case in the field `Tag`. */
export type CaseOf<Tag extends string, Cases> = {
  [Name in keyof Cases]: Flat<Record<Tag, Name> & TypeOf<Cases[Name]>>
}[keyof Cases]

/** The index of the case (1 byte) · its fields. A new case goes last. */
export function union<Tag extends string, Cases extends Readonly<Record<string, Codec<object>>>>(
  tag: Tag,
  cases: Cases
): Codec<CaseOf<Tag, Cases>> {
  const [names, codecs] = [Object.keys(cases), Object.values(cases)]
  return {
    write(to, object: Readonly<Record<string, unknown>>) {
      const index = names.indexOf(object[tag] as string)
      to.byte(index)
      codecs[index]?.write(to, object)
    },
    read(from) {
      const name = from.oneOf(tag, names)
      const object = cases[name]?.read(from, name) as Record<string, unknown>
      object[tag] = name
      return object as CaseOf<Tag, Cases>
    }
  }
}

// ── conversions and checks ──

/** A value that is written as another one. */
export function mapped<T, Written>(
  codec: Codec<Written>,
  toWritten: (value: T) => Written,
  fromWritten: (written: Written) => T
): Codec<T> {
  return {
    write: (to, value) => codec.write(to, toWritten(value)),
    read: (from, name) => fromWritten(codec.read(from, name))
  }
}

/** Refuses to read a value that is not valid. @param problem is the message of the error */
export function checked<T>(
  codec: Codec<T>,
  isValid: (value: T) => boolean,
  problem: string
): Codec<T> {
  return {
    write: codec.write,
    read(from, name) {
      const value = codec.read(from, name)
      if (isValid(value)) return value
      throw new WireError(problem)
    }
  }
}
