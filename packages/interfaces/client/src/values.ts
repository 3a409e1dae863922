// Converts values to and from the JSON of the HTTP API. What JSON lacks is written as an object with one property, such as
// {"$bytes": "aGk="} or {"$object": ["Set", [1, 2]]}. This does what packages/dht/model/src/values/json.ts does in nodes, but without Node.js,
// and it also rejects what cannot be stored.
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
 * @param place names the value in an error message
 * @param limit that the value must not exceed
 * @throws HalleyError VALUE_INVALID if something in it cannot be stored, such as a RegExp; VALUE_TOO_LARGE
 */
export function toJson(
  value: unknown,
  place: string,
  limit: 'value' | 'payload' | 'presence' = 'value'
): unknown {
  let used = 0
  return convert(value, place, 0, (bytes) => {
    used += bytes
    checkBytes(used, limit, 'VALUE_TOO_LARGE')
  })
}

/**
 * Converts a room's presence. A node that refuses a presence can only end the connection, so the size is checked here as the node checks it.
 * @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE
 */
export function presenceToJson(presence: unknown): unknown {
  const json = toJson(presence ?? null, 'the presence', 'presence')
  checkBytes(cborBytes(presence), 'presence', 'VALUE_TOO_LARGE')
  return json
}

/** An upper bound of the value's size as a node encodes it, in CBOR. Short fractions, and types that JSON lacks, count a few bytes too many. */
function cborBytes(value: unknown): number {
  const head = (count: number) =>
    count < 24 ? 1 : count < 256 ? 2 : count < 2 ** 16 ? 3 : count < 2 ** 32 ? 5 : 9
  const sum = (parts: readonly unknown[]) => parts.reduce<number>((all, part) => all + cborBytes(part), 0)
  if (typeof value === 'string') return cborBytes(new TextEncoder().encode(value))
  if (typeof value === 'bigint') return 10 + value.toString(16).length
  if (typeof value === 'number')
    return Number.isSafeInteger(value) && !Object.is(value, -0) ? head(value < 0 ? -1 - value : value) : 9
  if (typeof value !== 'object' || value === null) return 1
  if (value instanceof Uint8Array) return head(value.length) + value.length
  if (Array.isArray(value)) return head(value.length) + sum(value)
  if (!isPlainObject(value)) return 16 + (Symbol.iterator in value ? sum([...(value as Set<unknown>)]) : 0)
  const entries = Object.entries(value).filter(([, part]) => part !== undefined)
  return head(entries.length) + sum(entries.flat())
}

/** @param take called before each part is converted, with a lower bound of its encoded size */
function convert(value: unknown, place: string, depth: number, take: (bytes: number) => void): unknown {
  take(1 + (typeof value === 'string' || value instanceof Uint8Array ? value.length : 0))
  if (value === null || typeof value === 'boolean') return value
  if (typeof value === 'string') {
    if (value.isWellFormed()) return value
    throw invalid(place, 'is text with half of a surrogate pair')
  }
  if (typeof value === 'number') {
    if (Object.is(value, -0)) return { $number: '-0' }
    return Number.isFinite(value) ? value : { $number: String(value) }
  }
  if (typeof value === 'bigint') return { $bigint: String(value) }
  if (typeof value !== 'object') throw invalid(place, `is ${typeof value}`)
  if (value instanceof Uint8Array) return { $bytes: toBase64(value) }
  if (depth > DEPTH) throw invalid(withoutRounds(place), 'is nested too deeply, or contains itself')
  if (Array.isArray(value))
    return Array.from(value, (part, at) => convert(part, `${place}[${at}]`, depth + 1, take))
  if (!isPlainObject(value))
    return { $object: builtIn(value, place, (part, step) => convert(part, place + step, depth + 1, take)) }
  const entries = Object.entries(value).filter(([, part]) => part !== undefined)
  for (const [name] of entries) take(1 + name.length)
  const json = Object.fromEntries(
    entries.map(([name, part]) => [name, convert(part, `${place}.${name}`, depth + 1, take)])
  )
  return entries.length === 1 && SPECIAL.test(entries[0]?.[0] ?? '') ? { $object: json } : json
}

/** Converts a Date, a Map or a Set. The `toString` tag also recognises one from another frame of the page, or behind a framework's Proxy. */
function builtIn(value: object, place: string, inner: (part: unknown, step: string) => unknown): unknown {
  switch (Object.prototype.toString.call(value)) {
    case '[object Date]': {
      const time = (value as Date).getTime()
      if (Number.isNaN(time)) throw invalid(place, 'is an invalid Date')
      return ['Date', new Date(time).toISOString()]
    }
    case '[object Map]':
      return [
        'Map',
        Array.from(value as Map<unknown, unknown>, ([key, item], at) => [
          inner(key, `.keys()[${at}]`),
          inner(item, `.values()[${at}]`)
        ])
      ]
    case '[object Set]':
      return ['Set', Array.from(value as Set<unknown>, (item, at) => inner(item, `.values()[${at}]`))]
    default:
      throw invalid(place, `is an instance of ${value.constructor?.name || 'a class'}`)
  }
}

/** The value that a node wrote as JSON. */
export function fromJson(json: unknown): Value {
  if (Array.isArray(json)) return json.map(fromJson)
  if (!isPlainObject(json)) return json as Value
  const [name = '', ...others] = Object.keys(json)
  if (others.length > 0 || !SPECIAL.test(name)) return properties(json)
  const inner = json[name]
  if (name === '$object') return Array.isArray(inner) ? fromBuiltIn(inner) : properties(inner as object)
  if (name === '$bigint') return BigInt(inner as string)
  return name === '$number' ? Number(inner) : fromBase64(inner as string)
}

function fromBuiltIn([type, content]: readonly unknown[]): Value {
  if (type === 'Date') return new Date(content as string)
  if (type === 'Map') return new Map(fromJson(content) as [Value, Value][])
  if (type === 'Set') return new Set(fromJson(content) as Value[])
  throw new TypeError('unknown type of value')
}

/** The limit on nesting, which also stops at a cycle. It is more than nodes accept. */
const DEPTH = 100

/** The property names that mark a type which JSON lacks. */
const SPECIAL = /^\$(?:bytes|bigint|number|object)$/

function properties(json: object): Value {
  return Object.fromEntries(Object.entries(json).map(([name, part]) => [name, fromJson(part)]))
}

function isPlainObject(thing: unknown): thing is Record<string, unknown> {
  if (typeof thing !== 'object' || thing === null) return false
  const prototype = Object.getPrototypeOf(thing)
  // An object from another frame of the page has the prototype of that frame.
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Bytes per call of `String.fromCharCode`, because the number of arguments is limited. */
const PIECE = 4_096

function toBase64(bytes: Uint8Array): string {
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
  const characters = atob(text)
  // `Uint8Array.from` would first make an array of all characters, which takes ten times as long.
  const bytes = new Uint8Array(characters.length)
  for (let at = 0; at < bytes.length; at++) bytes[at] = characters.charCodeAt(at)
  return bytes
}

/** Shortens the path into a cycle, which repeats its steps, to one round. */
function withoutRounds(path: string): string {
  return path.slice(0, 200).replace(/((?:[.[][^.[]*)+?)\1{3}.*/s, '$1…')
}

function invalid(place: string, why: string): HalleyError {
  const allowed =
    'null, booleans, numbers, text, bigints, Uint8Array, Date, and arrays, plain objects, Map and Set of these'
  return new HalleyError('VALUE_INVALID', `${place.slice(0, 200)} ${why}; allowed are ${allowed}`)
}
