// Builds the Maps and Sets of values that are read from JSON or CBOR.
//
// V8 hashes numbers without a seed, and bigints by their lowest 64 bits. So anybody can choose keys
// that collide, and a Map or a Set of them takes quadratic time to build: a second for 12,000 IPv6
// prefixes. A node only passes most values on, and never looks a key up. It therefore boxes such
// keys, as in `Object(5n)`, because the hash of an object is random. Boxes survive the way to
// another thread, and the encoders remove them. They must never reach a program that uses Halley.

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

type Collection = ReadonlyMap<Value, Value> | ReadonlySet<Value>

/**
 * @param items the members of a Set, or the keys and values of a Map in turns
 * @returns undefined if a key is repeated
 */
export type CollectionBuilder = (items: readonly Value[], isMap: boolean) => Collection | undefined

export const plainCollection: CollectionBuilder = (items, isMap) => {
  if (!isMap) {
    const set = new Set(items)
    return set.size === items.length ? set : undefined
  }
  const map = new Map<Value, Value>()
  for (let at = 0; at < items.length; at += 2) map.set(items[at] as Value, items[at + 1] as Value)
  return 2 * map.size === items.length ? map : undefined
}

/** If this many keys collide, each takes about as long to insert as to parse. */
const FEW_KEYS = 128

/** Boxes the numeric keys if there are many. */
export const boxedCollection: CollectionBuilder = (items, isMap) => {
  if (items.length <= FEW_KEYS) return plainCollection(items, isMap)
  const isNumericKey = (item: Value, at: number): boolean =>
    (typeof item === 'number' || typeof item === 'bigint') && !(isMap && at % 2 === 1)
  const keys = items.filter(isNumericKey)
  if (keys.length <= FEW_KEYS) return plainCollection(items, isMap)
  if (repeatsNumber(keys)) return undefined
  // A collection stores the key -0 as 0.
  const boxed = items.map((item, at) =>
    isNumericKey(item, at) ? Object(item === 0 ? 0 : item) : item
  )
  return plainCollection(boxed, isMap)
}

/** Lets several keys of a collection share one byte array, and still differ (`encodeJson`). */
export class BoxedBytes {
  readonly bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }
}

/** A key without its box. @param size of its collection */
export function unboxed<T>(key: T, size: number): T {
  if (key instanceof BoxedBytes) return key.bytes as T
  return size > FEW_KEYS && (key instanceof Number || key instanceof BigInt)
    ? (key.valueOf() as T)
    : key
}

/** The members of a Set, or the entries of a Map, without boxes. */
export function contentOf(collection: Collection): Value[] {
  const { size } = collection
  const content: Value[] = []
  if (collection instanceof Map)
    for (const [key, item] of collection) content.push([unboxed(key, size), item])
  else for (const member of collection) content.push(unboxed(member, size))
  return content
}

/** Numbers are sorted. Bigints are compared as text, whose hash has a seed. */
function repeatsNumber(keys: readonly Value[]): boolean {
  const bigints = keys.filter((key) => typeof key === 'bigint')
  if (new Set(bigints.map((key) => `${key.toString(16)}n`)).size < bigints.length) return true
  const numbers = new Float64Array(keys.filter((key) => typeof key === 'number')).sort()
  // NaN is sorted to the end, and equals itself as a key.
  return (
    Number.isNaN(numbers.at(-2)) ||
    numbers.some((number, at) => at > 0 && number === numbers[at - 1])
  )
}
