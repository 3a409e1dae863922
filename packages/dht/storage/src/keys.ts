// Converts between the two forms of a key: bytes, and Latin-1 text with one character for each
// byte. Both sort in the same order. Text is immutable, so it needs no copy, and it can be a key of
// a Map. Changes therefore carry their keys as text on their way to the disk.
import type { Change } from './port.ts'

export function toText(key: Change['key']): string {
  if (typeof key === 'string') return key
  const buffer = key instanceof Buffer ? key : Buffer.from(key.buffer, key.byteOffset, key.length)
  return buffer.toString('latin1')
}

export function toBytes(key: Change['key']): Uint8Array {
  return typeof key === 'string' ? Buffer.from(key, 'latin1') : key
}

/** `borrowBytes` reuses one array for each key length up to this. */
const SHORT_KEY_BYTES = 128

const borrowed: Uint8Array[] = Array.from(
  { length: SHORT_KEY_BYTES + 1 },
  (_, length) => new Uint8Array(length)
)

/** Like `toBytes`, but the result is valid only until the next call. */
export function borrowBytes(key: Change['key']): Uint8Array {
  if (typeof key !== 'string' || key.length > SHORT_KEY_BYTES) return toBytes(key)
  const bytes = borrowed[key.length] as Uint8Array
  for (let at = 0; at < key.length; at++) bytes[at] = key.charCodeAt(at)
  return bytes
}
