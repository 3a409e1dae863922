// Values as JSON, for HTTP and the command line. Values that JSON lacks are written as an object with one property:
//
//   bytes {"$bytes": "aGk="} (in base64)     big integers {"$bigint": "5"}     NaN, infinity and -0 {"$number": "NaN"}
//
// If an object of a user happens to look like this, it is wrapped once more: {"$object": {"$bytes": "…"}}.
//
// Other names, such as `$date`, are plain data in stored exports and in the requests of released clients. So the remaining types use an
// array in `$object`, which those never contain:
//
//   {"$object": ["Date", "2026-01-31T12:00:00.000Z"]}     {"$object": ["Map", [[key, value], …]]}     {"$object": ["Set", [member, …]]}
import { ModelError } from '../errors.ts'
import {
  boxedCollection,
  type CollectionBuilder,
  contentOf,
  plainCollection,
  unboxed
} from './collections.ts'
import { parseJsonText } from './json-text.ts'
import { isPlainObject, type Value } from './value.ts'

/** The value in a form that JSON.stringify writes without loss. */
export function toJson(value: Value): unknown {
  return write(value, tagged)
}

/**
 * Like `toJson`, for readers that do not know the forms of dates, maps and sets. A Date becomes its ISO text, and a Set an array. A Map
 * becomes an object if its keys can be names, and otherwise an array of pairs.
 */
export function toPlainJson(value: Value): unknown {
  return write(value, plain)
}

type BuiltIn = Date | Map<Value, Value> | Set<Value>

function write(value: Value, builtIn: (value: BuiltIn) => unknown): unknown {
  if (typeof value === 'bigint') return { $bigint: value.toString() }
  if (typeof value === 'number') {
    if (Object.is(value, -0)) return { $number: '-0' }
    return Number.isFinite(value) ? value : { $number: String(value) }
  }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((part) => write(part, builtIn))
  if (value instanceof Uint8Array) return { $bytes: base64Of(value) }
  if (value instanceof Date || value instanceof Map || value instanceof Set) return builtIn(value)
  const names = Object.keys(value)
  const written: Record<string, unknown> = {}
  for (const name of names)
    setOwn(written, name, write((value as Record<string, Value>)[name] as Value, builtIn))
  return names.length === 1 && isFormName(names[0] as string) ? { $object: written } : written
}

/** Whether an object with only this property would be taken for a form such as `$bytes`. */
export function isFormName(name: string): boolean {
  return READERS.has(name)
}

/** `object[name] = value` that also works for `__proto__`, where an assignment would change the prototype. */
export function setOwn<T>(object: Record<string, T>, name: string, value: T): void {
  if (name !== '__proto__') object[name] = value
  else Object.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true })
}

const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/='
const PADDING = 64

export function base64Of(bytes: Uint8Array, start = 0, end = bytes.length): string {
  // A Buffer costs as much as converting a dozen bytes here, and a value may have half a million byte arrays.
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

function tagged(value: BuiltIn): unknown {
  if (value instanceof Date) return { $object: ['Date', value.toJSON()] }
  return { $object: [value instanceof Map ? 'Map' : 'Set', write(contentOf(value), tagged)] }
}

function plain(value: BuiltIn): unknown {
  if (value instanceof Date) return value.toJSON()
  if (value instanceof Set || !hasNames(value)) return write(contentOf(value), plain)
  const object: Record<string, Value> = {}
  for (const [key, item] of value) object[unboxed(key, value.size) as string] = item
  return write(object, plain)
}

/** Whether all keys are text or numbers, and remain different as text. */
function hasNames(map: Map<Value, Value>): boolean {
  for (const stored of map.keys()) {
    const key = unboxed(stored, map.size)
    if (typeof key === 'number' ? map.has(String(key)) : typeof key !== 'string' || key === '__proto__')
      return false
  }
  return true
}

/**
 * The inverse of `toJson`. The JSON is untrusted.
 * @throws ModelError VALUE_INVALID if a form such as `$bytes` is malformed. `encodeValue` checks the rest.
 */
export function fromJson(json: unknown): Value {
  return readWhole(json, plainCollection)
}

/** Like `fromJson`, in linear time, for a value that the node only inspects or encodes. Its keys may be boxed (collections.ts). */
export function boxedFromJson(json: unknown): Value {
  return readWhole(json, boxedCollection)
}

/**
 * Reads a value from JSON text.
 * @param what the name of the text in an error message, such as "the body"
 * @throws ModelError VALUE_INVALID if the text is not JSON, or if JSON.parse would lose something
 */
export function parseJson(text: string, what: string): Value {
  return fromJson(parseJsonText(text, what))
}

type Reader = (inner: unknown, depth: number, build: CollectionBuilder) => Value

const READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ['$bigint', bigintOf],
  ['$bytes', bytesOf],
  ['$number', numberOf],
  ['$object', objectOf]
])

class MalformedForm extends Error {
  /** Where it is in the value. Each level adds its step while the error passes, so valid values cost nothing. */
  path = ''
}

function readWhole(json: unknown, build: CollectionBuilder): Value {
  try {
    return read(json, 0, build)
  } catch (error) {
    if (!(error instanceof MalformedForm)) throw error
    const place = error.path === '' ? '' : ` (at ${error.path.slice(0, 200).toWellFormed()})`
    throw new ModelError('VALUE_INVALID', error.message + place)
  }
}

function readPart(json: unknown, step: string | number, depth: number, build: CollectionBuilder): Value {
  try {
    return read(json, depth + 1, build)
  } catch (error) {
    if (error instanceof MalformedForm)
      error.path = (typeof step === 'number' ? `[${step}]` : `.${step}`) + error.path
    throw error
  }
}

function read(json: unknown, depth: number, build: CollectionBuilder): Value {
  if (depth > 1_000) throw new ModelError('VALUE_INVALID', 'the JSON is nested deeper than 1,000 levels')
  if (Array.isArray(json)) return json.map((part, at) => readPart(part, at, depth, build))
  if (!isPlainObject(json)) return json as Value
  const names = Object.keys(json)
  const reader = names.length === 1 ? READERS.get(names[0] as string) : undefined
  return reader === undefined
    ? properties(json, depth, build)
    : reader(json[names[0] as string], depth + 1, build)
}

function properties(json: unknown, depth: number, build: CollectionBuilder): Value {
  if (!isPlainObject(json)) throw new MalformedForm(OBJECT_FORMS)
  const object: Record<string, Value> = {}
  for (const name of Object.keys(json)) setOwn(object, name, readPart(json[name], name, depth, build))
  return object
}

/** Reads the content of `$object`. */
function objectOf(inner: unknown, depth: number, build: CollectionBuilder): Value {
  return Array.isArray(inner) ? builtInOf(inner, depth, build) : properties(inner, depth, build)
}

const OBJECT_FORMS =
  '$object must be an object, ["Date", text], ["Map", [[key, value], …]] or ["Set", [member, …]]'

function builtInOf([type, content, ...others]: unknown[], depth: number, build: CollectionBuilder): Value {
  if (others.length === 0 && type === 'Date') return dateOf(content)
  const isMap = type === 'Map' && Array.isArray(content) && content.every(isPair)
  if (others.length > 0 || !(isMap || (type === 'Set' && Array.isArray(content))))
    throw new MalformedForm(OBJECT_FORMS)
  const items = read(content, depth, build) as Value[]
  const collection = build(isMap ? (items as Value[][]).flat() : items, isMap)
  if (collection !== undefined) return collection
  throw new MalformedForm(isMap ? 'a Map repeats a key' : 'a Set repeats a member')
}

function isPair(json: unknown): boolean {
  return Array.isArray(json) && json.length === 2
}

/** A day, or a time with its zone. Without a zone it would depend on the machine that reads it. */
const ISO_DATE = /^((?:\d{4}|[+-]\d{6})-\d\d-(\d\d))(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/i

function dateOf(text: unknown): Date {
  const [, day, number] = (typeof text === 'string' && ISO_DATE.exec(text)) || []
  const date = new Date(day === undefined ? Number.NaN : (text as string))
  // JavaScript reads February 30 as a day in March.
  if (!Number.isNaN(date.getTime()) && new Date(day as string).getUTCDate() === Number(number)) return date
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
    const bytes = new Uint8Array(Buffer.from(text, 'base64'))
    const padding = text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0
    // The decoder skips characters that are not base64, but accepts the two of base64url.
    if (bytes.length === (text.length / 4) * 3 - padding && !text.includes('-') && !text.includes('_'))
      return bytes
  }
  throw new MalformedForm('$bytes must be text in base64, with padding')
}

function numberOf(text: unknown): number {
  if (text === 'NaN' || text === 'Infinity' || text === '-Infinity' || text === '-0') return Number(text)
  throw new MalformedForm('$number must be "NaN", "Infinity", "-Infinity" or "-0"')
}
