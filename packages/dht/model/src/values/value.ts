// Values, and how they are encoded. The state of an object, a payload, a reply and an object
// without code are values. They have the types of JSON, and also bytes, big integers, dates, maps
// and sets. The encoded form is CBOR (RFC 8949), with these registered tags:
//
//   1      a Date, as seconds since 1970, with a fraction if it has milliseconds
//   2, 3   each bigint, so that 5n remains a bigint
//   258    a Set, as an array in its order
//   259    a Map, as a map in its order. Objects are compared by identity, so two of its keys may
//          have the same bytes

import { decode, Token, Tokenizer, Type } from 'cborg'
import { ModelError } from '../errors.ts'
import { PLAIN_VALUE_BYTES, VALUE_BYTES, VALUE_DEPTH } from '../settings/limits.ts'
import { CBOR_TAG, timeAt } from './cbor.ts'
import {
  boxedCollection,
  type CollectionBuilder,
  contentOf,
  plainCollection,
  type Value
} from './collections.ts'
import { decodeFast, encodeFast } from './fast-value.ts'

export type { Value }

/** An encoded value. The cores pass it on as it is. Only handlers and clients decode it. */
export type EncodedValue = Uint8Array

/**
 * Encodes a value. Properties that are `undefined` are left out, as in JSON.
 * @param what the name of the value in an error message, such as "the payload"
 * @throws ModelError VALUE_INVALID if something in it is not a value, VALUE_TOO_LARGE if it takes
 *   more than `max` bytes
 */
export function encodeValue(value: unknown, what = 'the value', max = VALUE_BYTES): EncodedValue {
  return withinSize(encodeFast(value) ?? refuse(value, what), what, max)
}

/** @throws ModelError VALUE_TOO_LARGE */
export function withinSize(bytes: EncodedValue, what: string, max: number): EncodedValue {
  if (bytes.length <= max) return bytes
  throw new ModelError(
    'VALUE_TOO_LARGE',
    `${what} takes ${bytes.length} bytes encoded; at most ${max} are allowed`
  )
}

/**
 * Decodes a value. The bytes are untrusted.
 * @param max by default there is no limit, because a size is checked where the value is encoded or
 *   received, and the limits differ
 * @throws ModelError VALUE_INVALID or VALUE_TOO_LARGE
 */
export function decodeValue(bytes: EncodedValue, what = 'the value', max = bytes.length): Value {
  return decodeWith(plainCollection, withinSize(bytes, what, max), what)
}

/**
 * Like `decodeValue`, in linear time, for a value that the node only inspects or encodes again. Its
 * keys may be boxed (collections.ts).
 */
export function decodeBoxed(bytes: EncodedValue, what = 'the value', max = bytes.length): Value {
  return decodeWith(boxedCollection, withinSize(bytes, what, max), what)
}

function decodeWith(build: CollectionBuilder, bytes: EncodedValue, what: string): Value {
  const value = decodeFast(bytes, build)
  return value === undefined ? decodeAny(build, bytes, what) : value
}

/** Turns the result of a request into what its caller gets. @param what as for `decodeValue` */
export type ResultDecoder = (bytes: EncodedValue, what: string) => Value

export const decodeResult: ResultDecoder = (bytes, what) =>
  decodeValue(bytes, what, PLAIN_VALUE_BYTES)

export const decodeBoxedResult: ResultDecoder = (bytes, what) =>
  decodeBoxed(bytes, what, PLAIN_VALUE_BYTES)

/**
 * The key of a ResultDecoder among the options of a get, a call, a watch or a join. It is for a
 * caller that only passes results on.
 */
export const DECODER = Symbol('decoder')

export function decoderOf(options: object): ResultDecoder {
  return (options as { readonly [DECODER]?: ResultDecoder })[DECODER] ?? decodeResult
}

/**
 * Marks the options of a query whose caller uses only the value, and so would not see
 * `isProvisional` beside it.
 */
export const VALUE_ONLY = Symbol('value only')

export function withValueOnly<Options extends object>(options: Options): Options {
  return { ...options, [VALUE_ONLY]: true }
}

/** Whether this is an object with named properties, and not an array or an instance of a class. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/**
 * The milliseconds since 1970, if the value is a date. The cores cannot ask this themselves,
 * because they must not name `Date`.
 */
export function timeOfDate(value: unknown): number | undefined {
  return value instanceof Date ? value.getTime() : undefined
}

/** Throws the error that says where an invalid value is invalid. */
function refuse(value: unknown, what: string): never {
  check(value, what, 0)
  throw invalid(what, 'has changed while it was being encoded')
}

/** The general decoder, for the bytes that `decodeFast` does not read. */
function decodeAny(build: CollectionBuilder, bytes: EncodedValue, what: string): Value {
  let value: unknown
  try {
    value = decode(bytes, { ...decodingWith(build), tokenizer: tokensOf(bytes) })
  } catch (error) {
    // Any error, also a RangeError because of deep nesting, means that the bytes are malformed.
    throw new ModelError(
      'VALUE_INVALID',
      `${what} is not well-formed CBOR: ${(error as Error).message}`
    )
  }
  check(value, what, 0)
  return value as Value
}

function check(value: unknown, path: string, depth: number): void {
  switch (typeof value) {
    case 'string':
      if (!value.isWellFormed())
        throw invalid(path, 'is text with a lone surrogate, which UTF-8 cannot hold')
      return
    case 'boolean':
    case 'bigint':
    case 'number':
      return
    case 'object':
      break
    default:
      throw invalid(path, `is ${typeof value}`)
  }
  if (value === null || value instanceof Uint8Array) return
  if (value instanceof Date) {
    if (Number.isNaN(value.getTime())) throw invalid(path, 'is an invalid Date')
    return
  }
  if (depth >= VALUE_DEPTH)
    throw invalid(
      withoutRounds(path),
      `is nested deeper than ${VALUE_DEPTH} levels, or contains itself`
    )
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) check(value[at], `${path}[${at}]`, depth + 1)
    return
  }
  if (value instanceof Map || value instanceof Set) {
    for (const [at, part] of contentOf(value).entries()) {
      const [key, item] = value instanceof Map ? (part as Value[]) : [null, part]
      check(key, `${path}.keys()[${at}]`, depth + 1)
      check(item, `${path}.values()[${at}]`, depth + 1)
    }
    return
  }
  if (!isPlainObject(value)) throw invalid(path, 'is not a plain object')
  for (const name of Object.keys(value)) {
    if (name === '__proto__') throw invalid(path, 'has a property named __proto__')
    if (!name.isWellFormed()) throw invalid(path, 'has a property whose name has a lone surrogate')
    if (value[name] !== undefined) check(value[name], `${path}.${name}`, depth + 1)
  }
}

/**
 * Presents the content of a Map as an array of keys and values, because cborg would hash the keys
 * (collections.ts).
 */
function tokensOf(bytes: EncodedValue): Pick<Tokenizer, 'done' | 'next' | 'pos'> {
  // The tokenizer takes slices, and those of a Buffer would share its memory.
  const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
  const tokens = new Tokenizer(plain, {
    allowBigInt: true,
    allowIndefinite: true,
    allowUndefined: false
  })
  let followsMapTag = false
  return {
    done: () => tokens.done(),
    pos: () => tokens.pos(),
    next() {
      const token = tokens.next()
      const isContent = followsMapTag
      followsMapTag = token.type === Type.tag && token.value === CBOR_TAG.map
      if (!isContent) return token
      if (token.type !== Type.map) throw new Error('a Map must be made of a map')
      return new Token(Type.array, 2 * token.value)
    }
  }
}

const decodingWith = (build: CollectionBuilder) => ({
  rejectDuplicateMapKeys: true,
  tags: {
    2: (inner: () => unknown) => fromBytes(inner()),
    3: (inner: () => unknown) => -1n - fromBytes(inner()),
    [CBOR_TAG.date]: (inner: () => unknown) => dateOf(inner()),
    [CBOR_TAG.set]: (inner: () => unknown) => {
      const members = inner()
      if (!Array.isArray(members)) throw new Error('a Set must be made of an array')
      return withoutRepeats(build(members.map(distinct), false))
    },
    [CBOR_TAG.map]: (inner: () => unknown) => {
      const items = inner() as Value[]
      if (items.length % 2 === 1) throw new Error('a Map has a key without a value')
      return withoutRepeats(build(items.map(distinct), true))
    }
  }
})

function dateOf(seconds: unknown): Date {
  if (typeof seconds !== 'number') throw new Error('a Date must be made of a number')
  return new Date(timeAt(seconds))
}

/**
 * The decoder returns one and the same object for all empty byte strings. As keys they have to
 * differ.
 */
function distinct(key: Value): Value {
  return key instanceof Uint8Array && key.length === 0 ? new Uint8Array() : key
}

function withoutRepeats(collection: Value | undefined): Value {
  if (collection === undefined) throw new Error('a Map or a Set repeats a key')
  return collection
}

/**
 * The bytes, copied if they are part of a larger buffer, such as a message or Node's pool. A cache
 * would otherwise keep all of that alive.
 */
export function unshared(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
}

function fromBytes(bytes: unknown): bigint {
  if (!(bytes instanceof Uint8Array)) throw new Error('a bigint must be made of bytes')
  return bytes.length === 0 ? 0n : BigInt(`0x${Buffer.from(bytes).toString('hex')}`)
}

/**
 * Shortens the path in an error message. The path into a cycle repeats its steps, and one
 * repetition is enough to find the cycle.
 */
function withoutRounds(path: string): string {
  return path.slice(0, 200).replace(/((?:[.[][^.[]*)+?)\1{3}.*/s, '$1…')
}

function invalid(path: string, why: string): ModelError {
  return new ModelError(
    'VALUE_INVALID',
    `${path.slice(0, 200)} ${why}; allowed are null, booleans, numbers, strings, bigints, Uint8Array, Date, and arrays, plain objects, Map and Set of these`
  )
}
