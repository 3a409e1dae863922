// Objects whose `value` stays encoded until somebody reads it: the versions and rows of exports and
// imports. A megabyte may decode to 200 MB of heap, and a node only passes most of them on.
import { PLAIN_VALUE_BYTES } from '../settings/limits.ts'
import { decodeValue, type EncodedValue, encodeValue, type Value, withinSize } from './value.ts'

export interface WithValue {
  readonly value: Value
}

/** A smaller value is decoded at once, which is faster. */
const LAZY_BYTES = 256

const unread = new WeakMap<WithValue, EncodedValue>()

/**
 * The other properties, preceded by a `value` that behaves like an ordinary property.
 * @param what as for `decodeValue`
 */
export function withLazyValue<T extends object>(
  bytes: EncodedValue,
  what: string,
  others: T
): WithValue & T {
  if (bytes.length < LAZY_BYTES) return { value: decodeValue(bytes, what), ...others }
  const holder = {
    get value(): Value {
      const value = decodeValue(bytes, what)
      holder.value = value
      return value
    },
    // From now on the value may be changed, so the bytes no longer stand for it.
    set value(value: Value) {
      unread.delete(holder)
      Object.defineProperty(holder, 'value', { value, writable: true })
    }
  }
  unread.set(holder, bytes)
  return Object.assign(holder, others)
}

/** The bytes of a lazy value that nobody has read. */
export function unreadBytesOf(holder: WithValue): EncodedValue | undefined {
  return unread.get(holder)
}

/** Like `encodeValue(holder.value)`, without decoding a lazy value. */
export function encodeValueOf(
  holder: WithValue,
  what: string,
  max = PLAIN_VALUE_BYTES
): EncodedValue {
  const bytes = unread.get(holder)
  return bytes === undefined ? encodeValue(holder.value, what, max) : withinSize(bytes, what, max)
}

/** All properties but `value`, which a spread would read. */
export function besidesValue<T extends WithValue>(holder: T): Omit<T, 'value'> {
  const others: Partial<T> = {}
  for (const name of Object.keys(holder) as (keyof T)[])
    if (name !== 'value') others[name] = holder[name]
  return others as T
}
