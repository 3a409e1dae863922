// The size of a value, as limits count it: its bytes in CBOR (RFC 8949), which is how nodes store
// and send it.
//
// The length of the interpreter's own format (format.ts) is not used: it writes a repeated name
// once, and a small number in two bytes.
import { halfBits } from '@halley/model'
import { isArray, isCollection, itemsOf, type Value } from './value.ts'

export function encodedSize(value: Value): number {
  if (typeof value === 'string') return withHead(Buffer.byteLength(value))
  if (typeof value === 'number') return numberSize(value)
  if (typeof value === 'bigint')
    return 1 + withHead(Math.ceil((value < 0n ? -1n - value : value).toString(16).length / 2))
  if (typeof value === 'boolean' || value === null) return 1
  if (value instanceof Uint8Array) return withHead(value.length)
  if (isArray(value))
    return value.reduce((sum: number, item) => sum + encodedSize(item), head(value.length))
  if (value instanceof Date) return 1 + numberSize(Date.prototype.getTime.call(value) / 1000)
  if (isCollection(value)) {
    const items = itemsOf(value)
    const count = value instanceof Map ? items.length / 2 : items.length
    return items.reduce(
      (sum: number, item) => sum + encodedSize(item),
      COLLECTION_TAG_BYTES + head(count)
    )
  }
  let [size, count] = [0, 0]
  for (const name of Object.keys(value)) {
    const item = value[name]
    if (item === undefined) continue
    size += encodedSize(name) + encodedSize(item)
    count++
  }
  return head(count) + size
}

export const COLLECTION_TAG_BYTES = 3

/** The bytes of a CBOR item's head, which holds a length or an integer. */
export function head(argument: number): number {
  if (argument < 24) return 1
  if (argument < 2 ** 8) return 2
  if (argument < 2 ** 16) return 3
  return argument < 2 ** 32 ? 5 : 9
}

function withHead(length: number): number {
  return head(length) + length
}

/** A float takes 16, 32 or 64 bits: the fewest that hold it exactly. */
function numberSize(value: number): number {
  if (Number.isSafeInteger(value)) return head(value < 0 ? -1 - value : value)
  if (Math.fround(value) !== value) return 9
  return halfBits(value) === undefined ? 5 : 3
}
