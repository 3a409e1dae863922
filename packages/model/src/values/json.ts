// Values as JSON, for HTTP and the command line. Values that JSON lacks are written as an object with one property:
//
//   bytes {"$bytes": "aGk="} (in base64)     big integers {"$bigint": "5"}     NaN, infinity and -0 {"$number": "NaN"}
//
// If an object of a user happens to look like this, it is wrapped once more: {"$object": {"$bytes": "…"}}.
import { ModelError } from '../errors.ts'
import { parseJsonText } from './json-text.ts'
import { isPlainObject, type Value } from './value.ts'

/** The value in a form that JSON.stringify writes without loss. */
export function toJson(value: Value): unknown {
  if (typeof value === 'bigint') return { $bigint: value.toString() }
  if (typeof value === 'number')
    return Number.isFinite(value) && !Object.is(value, -0)
      ? value
      : { $number: Object.is(value, -0) ? '-0' : String(value) }
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString('base64') }
  if (Array.isArray(value)) return value.map(toJson)
  if (typeof value !== 'object' || value === null) return value
  const entries = Object.entries(value)
  const written = Object.fromEntries(entries.map(([name, part]) => [name, toJson(part)]))
  return entries.length === 1 && READERS.has(entries[0]?.[0] ?? '') ? { $object: written } : written
}

/**
 * The inverse of `toJson`. The JSON is untrusted.
 * @throws ModelError VALUE_INVALID if a form such as `$bytes` is malformed. `encodeValue` checks the rest.
 */
export function fromJson(json: unknown): Value {
  return read(json, 0)
}

/**
 * Reads a value from JSON text.
 * @param what the name of the text in an error message, such as "the body"
 * @throws ModelError VALUE_INVALID if the text is not JSON, or if JSON.parse would lose something
 */
export function parseJson(text: string, what: string): Value {
  return fromJson(parseJsonText(text, what))
}

type Reader = (inner: unknown, depth: number) => Value

const READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ['$bigint', bigintOf],
  ['$bytes', bytesOf],
  ['$number', numberOf],
  ['$object', (inner, depth) => properties(inner, depth)]
])

function read(json: unknown, depth: number): Value {
  if (depth > 1_000) throw new ModelError('VALUE_INVALID', 'the JSON is nested deeper than 1,000 levels')
  if (Array.isArray(json)) return json.map((part) => read(part, depth + 1))
  if (!isPlainObject(json)) return json as Value
  const [only, ...others] = Object.keys(json)
  const reader = only === undefined || others.length > 0 ? undefined : READERS.get(only)
  return reader === undefined ? properties(json, depth) : reader(json[only as string], depth + 1)
}

function properties(json: unknown, depth: number): Value {
  if (!isPlainObject(json)) throw new ModelError('VALUE_INVALID', '$object must be an object')
  return Object.fromEntries(Object.entries(json).map(([name, part]) => [name, read(part, depth + 1)]))
}

function bigintOf(text: unknown): bigint {
  if (typeof text === 'string' && /^-?\d{1,20000}$/.test(text)) return BigInt(text)
  throw new ModelError('VALUE_INVALID', '$bigint must be a whole number in decimal, as text')
}

function bytesOf(text: unknown): Uint8Array {
  if (typeof text === 'string' && text.length % 4 === 0) {
    const bytes = new Uint8Array(Buffer.from(text, 'base64'))
    const padding = text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0
    // The decoder skips characters that are not base64, but accepts the two of base64url.
    if (bytes.length === (text.length / 4) * 3 - padding && !text.includes('-') && !text.includes('_'))
      return bytes
  }
  throw new ModelError('VALUE_INVALID', '$bytes must be text in base64, with padding')
}

function numberOf(text: unknown): number {
  if (text === 'NaN' || text === 'Infinity' || text === '-Infinity' || text === '-0') return Number(text)
  throw new ModelError('VALUE_INVALID', '$number must be "NaN", "Infinity", "-Infinity" or "-0"')
}
