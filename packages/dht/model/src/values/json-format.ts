// The JSON format of values, for HTTP and the command line. Values that JSON lacks are written as
// an object with one property:
//
//   bytes, in base64       {"$bytes": "aGk="}
//   big integers           {"$bigint": "5"}
//   NaN, infinity and -0   {"$number": "NaN"}
//
// If an object of a user happens to look like this, it is wrapped once more:
// {"$object": {"$bytes": "…"}}.
//
// Other names, such as `$date`, are plain data in stored exports and in requests. So the remaining
// types use an array in `$object`, which those never contain:
//
//   {"$object": ["Date", "2026-01-31T12:00:00.000Z"]}
//   {"$object": ["Map", [[key, value], …]]}
//   {"$object": ["Set", [member, …]]}
//
// Nodes (json.ts) and clients share this file, so it uses nothing of Node.js. Each side supplies
// its own base64, and its own checks of the input.
import { contentOf, type Value } from './collections.ts'

export type BuiltIn = Date | Map<Value, Value> | Set<Value>

export interface JsonWriter {
  base64(bytes: Uint8Array): string
  /** Replaces the tagged array with which a Date, a Map or a Set is written by default. */
  builtIn?(value: BuiltIn): unknown
}

/** The value in a form that JSON.stringify writes without loss. */
export function writeJson(value: Value, writer: JsonWriter): unknown {
  if (typeof value === 'bigint') return { $bigint: value.toString() }
  if (typeof value === 'number') {
    if (Object.is(value, -0)) return { $number: '-0' }
    return Number.isFinite(value) ? value : { $number: String(value) }
  }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((part) => writeJson(part, writer))
  if (value instanceof Uint8Array) return { $bytes: writer.base64(value) }
  if (value instanceof Date || value instanceof Map || value instanceof Set)
    return writer.builtIn ? writer.builtIn(value) : tagged(value, writer)
  const names = Object.keys(value)
  const written: Record<string, unknown> = {}
  for (const name of names)
    setOwn(written, name, writeJson((value as Record<string, Value>)[name] as Value, writer))
  return names.length === 1 && isFormName(names[0] as string) ? { $object: written } : written
}

function tagged(value: BuiltIn, writer: JsonWriter): unknown {
  if (value instanceof Date) return { $object: ['Date', value.toJSON()] }
  return { $object: [value instanceof Map ? 'Map' : 'Set', writeJson(contentOf(value), writer)] }
}

/** Whether an object with only this property would be taken for a form such as `$bytes`. */
export function isFormName(name: string): boolean {
  return name === '$bigint' || name === '$bytes' || name === '$number' || name === '$object'
}

/**
 * `object[name] = value` that also works for `__proto__`, where an assignment would change the
 * prototype.
 */
export function setOwn<T>(object: Record<string, T>, name: string, value: T): void {
  if (name !== '__proto__') object[name] = value
  else
    Object.defineProperty(object, name, {
      value,
      writable: true,
      enumerable: true,
      configurable: true
    })
}

/** Decodes the contents of the forms. A function that checks its input throws `MalformedForm`. */
export interface JsonReader {
  /** Whether to refuse deep nesting, and an `$object` with missing or surplus parts. */
  readonly isStrict: boolean
  bigint(text: unknown): bigint
  bytes(text: unknown): Uint8Array
  number(text: unknown): number
  date(text: unknown): Date
  /** @param items the members of a Set, or the pairs of a Map */
  collection(items: Value[], isMap: boolean): Value
  /** Makes the error that `readJson` throws. */
  invalid(message: string): Error
}

export class MalformedForm extends Error {
  /**
   * Where it is in the value. Each level adds its step while the error passes, so valid values cost
   * nothing.
   */
  path = ''
}

/** The inverse of `writeJson`. */
export function readJson(json: unknown, reader: JsonReader): Value {
  try {
    return read(json, 0, reader)
  } catch (error) {
    if (!(error instanceof MalformedForm)) throw error
    const place = error.path === '' ? '' : ` (at ${error.path.slice(0, 200).toWellFormed()})`
    throw reader.invalid(error.message + place)
  }
}

function readPart(json: unknown, step: string | number, depth: number, reader: JsonReader): Value {
  if (typeof json !== 'object') return json as Value
  try {
    return read(json, depth + 1, reader)
  } catch (error) {
    if (error instanceof MalformedForm)
      error.path = (typeof step === 'number' ? `[${step}]` : `.${step}`) + error.path
    throw error
  }
}

function read(json: unknown, depth: number, reader: JsonReader): Value {
  if (depth > 1_000 && reader.isStrict)
    throw reader.invalid('the JSON is nested deeper than 1,000 levels')
  if (Array.isArray(json)) return json.map((part, at) => readPart(part, at, depth, reader))
  if (!isPlainObject(json)) return json as Value
  const names = Object.keys(json)
  switch (names.length === 1 ? names[0] : undefined) {
    case '$bigint':
      return reader.bigint(json.$bigint)
    case '$bytes':
      return reader.bytes(json.$bytes)
    case '$number':
      return reader.number(json.$number)
    case '$object':
      return objectOf(json.$object, depth + 1, reader)
    default:
      return properties(json, depth, reader, names)
  }
}

function properties(
  json: Record<string, unknown>,
  depth: number,
  reader: JsonReader,
  names = Object.keys(json)
): Value {
  // Copying the whole object is several times faster than adding its properties one by one. Each
  // name is then an own property, so even an assignment to `__proto__` leaves the prototype alone.
  const object = { ...json }
  for (const name of names) {
    const part = object[name]
    if (typeof part === 'object') object[name] = readPart(part, name, depth, reader)
  }
  return object as Value
}

/** Reads the content of `$object`. */
function objectOf(inner: unknown, depth: number, reader: JsonReader): Value {
  if (reader.isStrict && !isWellFormed(inner)) throw new MalformedForm(OBJECT_FORMS)
  if (!Array.isArray(inner)) return properties(inner as Record<string, unknown>, depth, reader)
  const [type, content] = inner
  if (type === 'Date') return reader.date(content)
  if (type !== 'Map' && type !== 'Set') throw new MalformedForm(OBJECT_FORMS)
  return reader.collection(read(content, depth, reader) as Value[], type === 'Map')
}

const OBJECT_FORMS =
  '$object must be an object, ["Date", text], ["Map", [[key, value], …]] or ["Set", [member, …]]'

function isWellFormed(inner: unknown): boolean {
  if (!Array.isArray(inner)) return isPlainObject(inner)
  if (inner.length > 2) return false
  const [type, content] = inner
  if (type === 'Date') return true
  return Array.isArray(content) && (type !== 'Map' || content.every(isPair))
}

function isPair(json: unknown): boolean {
  return Array.isArray(json) && json.length === 2
}

/**
 * Also accepts an object from another realm, such as a frame of the page, which has an
 * `Object.prototype` of its own.
 */
export function isPlainObject(thing: unknown): thing is Record<string, unknown> {
  if (typeof thing !== 'object' || thing === null) return false
  const prototype = Object.getPrototypeOf(thing)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}
