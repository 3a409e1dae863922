// How a client converts values to and from the JSON of the HTTP API
// (packages/dht/model/src/values/json-format.ts). It rejects what cannot be stored before it sends
// anything, and uses the base64 of browsers.
import { isPlainObject, type JsonReader, readJson, setOwn, writeJson } from '@halley/model/json'
import { HalleyError } from './errors.ts'
import { checkBytes } from './limits.ts'

export type Value =
  | null
  | boolean
  | number
  | string
  | bigint
  | Uint8Array
  | Date
  | readonly Value[]
  | ReadonlyMap<Value, Value>
  | ReadonlySet<Value>
  | { readonly [name: string]: Value }

/**
 * Checks a value, and converts it to the JSON form of the HTTP API.
 * @param place names the value in an error message
 * @param limit which of the size limits in limits.ts applies
 * @throws HalleyError VALUE_INVALID if something in it cannot be stored, such as a RegExp;
 *   VALUE_TOO_LARGE
 */
export function toJson(
  value: unknown,
  place: string,
  limit: 'value' | 'payload' | 'presence' = 'value'
): unknown {
  let used = 0
  const take = (bytes: number): void => {
    used += bytes
    checkBytes(used, limit, 'VALUE_TOO_LARGE')
  }
  return writeJson(storable(value, [place], take), { base64: toBase64 })
}

/**
 * Converts a room's presence. A node that refuses a presence can only end the connection, so the
 * size is checked here as the node checks it.
 * @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE
 */
export function presenceToJson(presence: unknown): unknown {
  const json = toJson(presence ?? null, 'the presence', 'presence')
  checkBytes(cborBytes(presence), 'presence', 'VALUE_TOO_LARGE')
  return json
}

/**
 * An upper bound of the value's size as a node encodes it, in CBOR. Short fractions, and types that
 * JSON lacks, count a few bytes too many.
 */
function cborBytes(value: unknown): number {
  // The bytes that CBOR takes for a type with a length or an integer (RFC 8949, section 3).
  const head = (count: number) =>
    count < 24 ? 1 : count < 256 ? 2 : count < 2 ** 16 ? 3 : count < 2 ** 32 ? 5 : 9
  const sum = (parts: readonly unknown[]) =>
    parts.reduce<number>((all, part) => all + cborBytes(part), 0)
  if (typeof value === 'string') return cborBytes(new TextEncoder().encode(value))
  // The 10 here and the 16 below are generous allowances for tags and headers. A number that is no
  // integer takes at most 9 bytes, and CBOR stores a negative integer n as -1 - n.
  if (typeof value === 'bigint') return 10 + value.toString(16).length
  if (typeof value === 'number')
    return Number.isSafeInteger(value) && !Object.is(value, -0)
      ? head(value < 0 ? -1 - value : value)
      : 9
  if (typeof value !== 'object' || value === null) return 1
  if (value instanceof Uint8Array) return head(value.length) + value.length
  if (Array.isArray(value)) return head(value.length) + sum(value)
  if (!isPlainObject(value))
    return 16 + (Symbol.iterator in value ? sum([...(value as Set<unknown>)]) : 0)
  const entries = Object.entries(value).filter(([, part]) => part !== undefined)
  return head(entries.length) + sum(entries.flat())
}

/** The name of a value, then the steps to one of its parts. Only an error turns them into text. */
type Path = (string | number | { readonly of: 'keys' | 'values'; readonly at: number })[]

type Take = (bytes: number) => void

/**
 * Checks that the value can be stored, and returns a copy without undefined properties.
 * @param take called before each part is copied, with a lower bound of its encoded size
 */
function storable(value: unknown, path: Path, take: Take): Value {
  take(1 + (typeof value === 'string' || value instanceof Uint8Array ? value.length : 0))
  if (value === null || typeof value === 'boolean') return value
  if (typeof value === 'string') {
    if (value.isWellFormed()) return value
    throw invalid(placeOf(path), 'is text with half of a surrogate pair')
  }
  if (typeof value === 'number' || typeof value === 'bigint') return value
  if (typeof value !== 'object') throw invalid(placeOf(path), `is ${typeof value}`)
  if (value instanceof Uint8Array) return value
  if (path.length - 1 > DEPTH)
    throw invalid(withoutRounds(placeOf(path)), 'is nested too deeply, or contains itself')
  if (Array.isArray(value)) {
    const items: Value[] = []
    for (let at = 0; at < value.length; at++) items.push(storablePart(value[at], at, path, take))
    return items
  }
  if (!isPlainObject(value)) return builtIn(value, path, take)
  const copy: Record<string, Value> = {}
  for (const name of Object.keys(value)) {
    const part = value[name]
    if (part === undefined) continue
    take(1 + name.length)
    setOwn(copy, name, storablePart(part, name, path, take))
  }
  return copy
}

function storablePart(part: unknown, step: Path[number], path: Path, take: Take): Value {
  path.push(step)
  const copy = storable(part, path, take)
  path.pop()
  return copy
}

/** A path as text, such as `the value.cards[3].due`. */
function placeOf([name, ...steps]: Path): string {
  const written = steps.map((step) => {
    if (typeof step === 'object') return `.${step.of}()[${step.at}]`
    return typeof step === 'number' ? `[${step}]` : `.${step}`
  })
  return `${name}${written.join('')}`
}

/**
 * Copies a Date, a Map or a Set. The `toString` tag also recognises one from another frame of the
 * page, or behind a framework's Proxy.
 */
function builtIn(value: object, path: Path, take: Take): Value {
  const inner = (part: unknown, of: 'keys' | 'values', at: number) =>
    storablePart(part, { of, at }, path, take)
  switch (Object.prototype.toString.call(value)) {
    case '[object Date]': {
      const time = (value as Date).getTime()
      if (Number.isNaN(time)) throw invalid(placeOf(path), 'is an invalid Date')
      return new Date(time)
    }
    case '[object Map]':
      return new Map(
        Array.from(value as Map<unknown, unknown>, ([key, item], at) => [
          inner(key, 'keys', at),
          inner(item, 'values', at)
        ])
      )
    case '[object Set]':
      return new Set(Array.from(value as Set<unknown>, (item, at) => inner(item, 'values', at)))
    default:
      throw invalid(placeOf(path), `is an instance of ${value.constructor?.name || 'a class'}`)
  }
}

/** The value that a node wrote as JSON. */
export function fromJson(json: unknown): Value {
  return readJson(json, LENIENT)
}

/**
 * Reads JSON without the strict checks of a node. Other programs may have written the signed
 * entries of owned keys, and those have to stay readable.
 */
const LENIENT: JsonReader = {
  isStrict: false,
  bigint: (text) => BigInt(text as string),
  bytes: (text) => fromBase64(text as string),
  number: Number,
  date: (text) => new Date(text as string),
  collection: (items, isMap) => (isMap ? new Map(items as [Value, Value][]) : new Set(items)),
  invalid: (message) => new TypeError(message)
}

/** The limit on nesting, which also stops at a cycle. It is more than nodes accept. */
const DEPTH = 100

/** Bytes per call of `String.fromCharCode`, because the number of arguments is limited. */
const PIECE = 4_096

// Browsers from before 2025 lack the native base64 of Uint8Array, which is fifty times as fast.
function toBase64(bytes: Uint8Array): string {
  if (bytes.toBase64 !== undefined) return bytes.toBase64()
  let text = ''
  for (let from = 0; from < bytes.length; from += PIECE)
    text += String.fromCharCode(...bytes.subarray(from, from + PIECE))
  return btoa(text)
}

export function toBase64Url(bytes: Uint8Array): string {
  return toBase64(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

export function fromBase64Url(text: string): Uint8Array<ArrayBuffer> {
  return fromBase64(text.replaceAll('-', '+').replaceAll('_', '/'))
}

function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  // Like `atob`, this reads anything as text.
  if (Uint8Array.fromBase64 !== undefined) return Uint8Array.fromBase64(String(text))
  const characters = atob(text)
  // `Uint8Array.from` would first make an array of all characters, which takes ten times as long.
  const bytes = new Uint8Array(characters.length)
  for (let at = 0; at < bytes.length; at++) bytes[at] = characters.charCodeAt(at)
  return bytes
}

/** Shortens a path that runs around a cycle: `v.a.b.a.b.a.b.a.b` becomes `v.a.b…`. */
function withoutRounds(path: string): string {
  return path.slice(0, 200).replace(/((?:[.[][^.[]*)+?)\1{3}.*/s, '$1…')
}

function invalid(place: string, why: string): HalleyError {
  const allowed =
    'null, booleans, numbers, text, bigints, Uint8Array, Date, and arrays, plain objects, Map and Set of these'
  return new HalleyError('VALUE_INVALID', `${place.slice(0, 200)} ${why}; allowed are ${allowed}`)
}
