// Parts of the records of outboxes (../outbox/format.ts), as bytes.
import type { Reader, Writer } from '@halley/model'

export function readBoolean(from: Reader, name: string): boolean {
  return from.flags(name, 1) === 1
}

export function writeList<T>(to: Writer, items: readonly T[], write: (to: Writer, item: T) => void): void {
  to.varint(items.length)
  for (const item of items) write(to, item)
}

/** whether it is there (1 byte) · the item */
export function writeOptional<T>(
  to: Writer,
  item: T | undefined,
  write: (to: Writer, item: T) => void
): void {
  to.byte(item === undefined ? 0 : 1)
  if (item !== undefined) write(to, item)
}

export function readOptional<T>(from: Reader, read: (from: Reader) => T): T | undefined {
  return readBoolean(from, 'an optional part') ? read(from) : undefined
}
