// How nodes and commands convert values to and from JSON (json-format.ts). They use the fast base64
// of Node.js, and check every form that they read.
import { ModelError } from '../errors.ts'
import {
  BoxedBytes,
  boxedCollection,
  type CollectionBuilder,
  contentOf,
  plainCollection,
  unboxed
} from './collections.ts'
import {
  type BuiltIn,
  type JsonReader,
  type JsonWriter,
  MalformedForm,
  readJson,
  writeJson
} from './json-format.ts'
import { parseJsonText } from './json-text.ts'
import { type EncodedValue, encodeValue, unshared, type Value } from './value.ts'

const TAGGED: JsonWriter = { base64: base64Of }
const PLAIN: JsonWriter = { base64: base64Of, builtIn: plain }

const STRICT: JsonReader = {
  isStrict: true,
  bigint: bigintOf,
  bytes: bytesOf,
  number: numberOf,
  date: dateOf,
  collection: withoutRepeats(plainCollection),
  invalid: (message) => new ModelError('VALUE_INVALID', message)
}
const BOXING: JsonReader = { ...STRICT, collection: withoutRepeats(boxedCollection) }

/** The value in a form that JSON.stringify writes without loss. */
export function toJson(value: Value): unknown {
  return writeJson(value, TAGGED)
}

/**
 * Like `toJson`, for readers that do not know the forms of dates, maps and sets. A Date becomes its
 * ISO text, and a Set an array. A Map becomes an object if its keys can be names, and otherwise an
 * array of pairs.
 */
export function toPlainJson(value: Value): unknown {
  return writeJson(value, PLAIN)
}

const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/='
const PADDING = 64

export function base64Of(bytes: Uint8Array, start = 0, end = bytes.length): string {
  // A Buffer costs as much as converting a dozen bytes here, and a value may have half a million
  // byte arrays.
  if (end - start > 12)
    return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('base64')
  let text = ''
  for (let at = start; at < end; at += 3) {
    const [second, third] = [at + 1 < end ? bytes[at + 1] : 0, at + 2 < end ? bytes[at + 2] : 0]
    const bits = ((bytes[at] as number) << 16) | ((second as number) << 8) | (third as number)
    text += String.fromCharCode(
      BASE64.charCodeAt(bits >> 18),
      BASE64.charCodeAt((bits >> 12) & 63),
      BASE64.charCodeAt(at + 1 < end ? (bits >> 6) & 63 : PADDING),
      BASE64.charCodeAt(at + 2 < end ? bits & 63 : PADDING)
    )
  }
  return text
}

function plain(value: BuiltIn): unknown {
  if (value instanceof Date) return value.toJSON()
  if (value instanceof Set || !hasNames(value)) return toPlainJson(contentOf(value))
  const object: Record<string, Value> = {}
  for (const [key, item] of value) object[unboxed(key, value.size) as string] = item
  return toPlainJson(object)
}

/** Whether all keys are text or numbers, and remain different as text. */
function hasNames(map: Map<Value, Value>): boolean {
  for (const stored of map.keys()) {
    const key = unboxed(stored, map.size)
    if (
      typeof key === 'number'
        ? map.has(String(key))
        : typeof key !== 'string' || key === '__proto__'
    )
      return false
  }
  return true
}

/**
 * The inverse of `toJson`. The JSON is untrusted.
 * @throws ModelError VALUE_INVALID if a form such as `$bytes` is malformed. `encodeValue` checks
 *   the rest.
 */
export function fromJson(json: unknown): Value {
  return readJson(json, STRICT)
}

/**
 * Like `fromJson`, in linear time, for a value that the node only inspects or encodes. Its keys may
 * be boxed (collections.ts).
 */
export function boxedFromJson(json: unknown): Value {
  return readJson(json, BOXING)
}

/**
 * Like `encodeValue(fromJson(json))`, in less memory. Each byte array takes 200 bytes of heap, and
 * a value may have a million, so short ones with the same content are built only once.
 */
export function encodeJson(json: unknown, what: string, max: number): EncodedValue {
  const short = new Map<unknown, Uint8Array>()
  const isShort = (text: unknown) => typeof text === 'string' && text.length <= 4
  // Keys of a Map or a Set are compared by identity, so shared byte arrays would count as repeats.
  // Each such key therefore gets a box of its own (collections.ts).
  const distinct = (item: Value) =>
    item instanceof Uint8Array ? (new BoxedBytes(item) as never) : item
  const value = readJson(json, {
    ...STRICT,
    bytes: (text) => (isShort(text) ? short.getOrInsertComputed(text, bytesOf) : bytesOf(text)),
    collection: withoutRepeats((items, isMap) => {
      const boxed = items.map((item, at) => (isMap && at % 2 === 1 ? item : distinct(item)))
      return boxedCollection(boxed, isMap)
    })
  })
  return encodeValue(value, what, max)
}

/**
 * Reads a value from JSON text.
 * @param what the name of the text in an error message, such as "the body"
 * @throws ModelError VALUE_INVALID if the text is not JSON, or if JSON.parse would lose something
 */
export function parseJson(text: string, what: string): Value {
  return fromJson(parseJsonText(text, what))
}

function withoutRepeats(build: CollectionBuilder): JsonReader['collection'] {
  return (items, isMap) => {
    const collection = build(isMap ? (items as Value[][]).flat() : items, isMap)
    if (collection !== undefined) return collection
    throw new MalformedForm(isMap ? 'a Map repeats a key' : 'a Set repeats a member')
  }
}

/** A day, or a time with its zone. Without a zone it would depend on the machine that reads it. */
const ISO_DATE =
  /^((?:\d{4}|[+-]\d{6})-\d\d-(\d\d))(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/i

/** The milliseconds since 1970, or NaN if the text is no date in ISO 8601. */
export function timeOfText(text: string): number {
  return ISO_DATE.test(text) ? Date.parse(text) : Number.NaN
}

function dateOf(text: unknown): Date {
  const [, day, number] = (typeof text === 'string' && ISO_DATE.exec(text)) || []
  const date = new Date(day === undefined ? Number.NaN : (text as string))
  // JavaScript reads February 30 as a day in March.
  if (!Number.isNaN(date.getTime()) && new Date(day as string).getUTCDate() === Number(number))
    return date
  throw new MalformedForm(
    'a Date must be a day that exists, in ISO 8601 and with a zone if it has a time, such as "2026-01-31T12:00:00Z"'
  )
}

function bigintOf(text: unknown): bigint {
  if (typeof text === 'string' && /^-?\d{1,20000}$/.test(text)) return BigInt(text)
  throw new MalformedForm('$bigint must be a whole number in decimal, as text')
}

function bytesOf(text: unknown): Uint8Array {
  if (typeof text === 'string' && text.length % 4 === 0) {
    const { buffer, byteOffset, length } = Buffer.from(text, 'base64')
    const bytes = unshared(new Uint8Array(buffer, byteOffset, length))
    const padding = text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0
    // The decoder skips characters that are not base64, which makes the result too short. It
    // accepts the two characters of base64url, so those need a test of their own.
    if (
      bytes.length === (text.length / 4) * 3 - padding &&
      !text.includes('-') &&
      !text.includes('_')
    )
      return bytes
  }
  throw new MalformedForm('$bytes must be text in base64, with padding')
}

function numberOf(text: unknown): number {
  if (text === 'NaN' || text === 'Infinity' || text === '-Infinity' || text === '-0')
    return Number(text)
  throw new MalformedForm('$number must be "NaN", "Infinity", "-Infinity" or "-0"')
}
