// Turns what a node sends into the user's data: it decodes the JSON forms, such as `$bytes`, and
// drops the properties that Halley keeps in a state for itself.
import { isFormName, isPlainObject, type JsonReader, readJson } from '@halley/model/json'
import { jsonText } from './text.ts'

const READER: JsonReader = {
  isStrict: false,
  bigint: (text) => BigInt(text as string),
  bytes: (text) => Uint8Array.fromBase64(text as string),
  number: Number,
  date: (text) => new Date(text as string),
  collection: (items, isMap) => (isMap ? new Map(items as never) : new Set(items)),
  invalid: (message) => new Error(message)
}

/** The value with real dates, maps, sets, bytes and bigints. */
export function dataOf(json: unknown): unknown {
  return readJson(json, READER)
}

/** The history of crdt fields, and the progress of a class's migrations. No handler sees them. */
const BOOKKEEPING = ['#halley:crdt', '#halley:migrations']

/** The state of an exported object with code, as its handlers see it. Both are in JSON forms. */
export function withoutBookkeeping(state: unknown): unknown {
  if (!isPlainObject(state) || !BOOKKEEPING.some((name) => Object.hasOwn(state, name))) return state
  const entries = Object.entries(state).filter(([name]) => !BOOKKEEPING.includes(name))
  const plain = Object.fromEntries(entries)
  // An object whose only property has a name such as `$bytes` would be read as a JSON form, so it
  // is wrapped in `$object`.
  const looksLikeForm = entries.length === 1 && entries.every(([name]) => isFormName(name))
  return looksLikeForm ? { $object: plain } : plain
}

/** Bytes in hexadecimal: `68 69`. */
export function hexOf(bytes: Uint8Array): string {
  return bytes.toHex().replace(/..(?!$)/g, '$& ')
}

/** The data on one line. Data that JSON can express is written as JSON. */
export function inline(data: unknown): string {
  if (typeof data === 'string') return jsonText(data)
  if (typeof data === 'bigint') return `${data}n`
  if (typeof data !== 'object' || data === null) return Object.is(data, -0) ? '-0' : String(data)
  if (data instanceof Date) return `Date("${data.toJSON()}")`
  if (data instanceof Uint8Array) return `Bytes(${hexOf(data)})`
  if (Array.isArray(data)) return `[${data.map(inline).join(', ')}]`
  if (data instanceof Set) return `Set ${inline([...data])}`
  if (data instanceof Map) return `Map {${pairsOf([...data], ' => ')}}`
  return `{${pairsOf(Object.entries(data), ': ')}}`
}

function pairsOf(pairs: readonly [unknown, unknown][], separator: string): string {
  return pairs.map(([key, item]) => inline(key) + separator + inline(item)).join(', ')
}
