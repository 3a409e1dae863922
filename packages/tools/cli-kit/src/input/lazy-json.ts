// Reads the pages and lines of an export without building their values, which the commands only
// pass on. One object may have over 100 MB of JSON, and would take several times that on the heap.
import { partsOf } from '@halley/model'

/** Smaller texts are parsed at once, which is faster. */
const LAZY_BYTES = 4_096

/** The names of the properties that are lists whose items are parsed lazily too. */
const LISTS = new Set(['objects', 'versions'])

/** The JSON text behind each object of `parseLazily` and `asJson`. */
const sources = new WeakMap<object, Buffer>()

/**
 * Like JSON.parse, but a large object is read-only, and parses a property each time it is read.
 * @param bytes a JSON object that Halley has written
 */
export function parseLazily(bytes: Buffer): object {
  if (bytes.length < LAZY_BYTES) return JSON.parse(String(bytes))
  const object = asJson(bytes)
  for (const { name = '', part } of split(bytes)) {
    const get = LISTS.has(name)
      ? () => split(part).map((item) => parseLazily(item.part))
      : () => JSON.parse(String(part))
    Object.defineProperty(object, name, { enumerable: true, get })
  }
  return object
}

/**
 * Returns an empty object for which `jsonBytesOf` gives these bytes. So JSON text can be the body
 * of a request without being parsed.
 */
export function asJson(bytes: Buffer): object {
  const object = {}
  sources.set(object, bytes)
  return object
}

/** Like JSON.stringify, without parsing a lazy object. */
export function jsonBytesOf(json: unknown): Buffer {
  return sources.get(json as object) ?? Buffer.from(JSON.stringify(json))
}

/** The properties of a JSON object, or the items of an array, each as unparsed bytes. */
function split(bytes: Buffer): { readonly name: string | undefined; readonly part: Buffer }[] {
  // The bytes are decoded as Latin-1, so a position in the text is also the position of a byte.
  // Node also keeps a long Latin-1 text outside the heap.
  const parts = partsOf(bytes.toString('latin1'), 0)
  return Array.from(parts, ({ name, start, end }) => ({ name, part: bytes.subarray(start, end) }))
}
