// Computes the sizes (size.ts) that a message's items would have when decoded, without decoding
// them. An object that is referenced several times is measured once and counted each time. So the
// work is linear in the message, however large the values would be.
import { Cursor } from './cursor.ts'
import { TAG } from './format.ts'
import type { Outline } from './outline.ts'
import { COLLECTION_TAG_BYTES, encodedSize, head } from './size.ts'

/**
 * The size of each item. A reference that closes a cycle counts as 0, and a big integer may be
 * counted a byte short.
 */
export function expandedSizes({ bytes }: Outline): number[] {
  const cursor = new Cursor(bytes, 1)
  const names = Array.from({ length: cursor.unsigned() }, () => encodedSize(cursor.text()))
  // The size of each object so far, by the number that references use. The message's own array is
  // the first object.
  const sizes = [0]

  /** Reads past the next value, and returns its size. */
  function next(): number {
    const tag = cursor.byte()
    switch (tag) {
      case TAG.null:
      case TAG.undefined:
      case TAG.false:
      case TAG.true:
        return 1
      case TAG.integer:
      case TAG.float:
        return encodedSize(number(tag))
      case TAG.text:
        return encodedSize(cursor.text())
      case TAG.bigint: {
        const length = cursor.unsigned()
        cursor.take(length)
        return 1 + head(length) + Math.max(1, length - 1)
      }
      case TAG.reference:
        return sizes[cursor.unsigned()] ?? 0
      default: {
        const index = sizes.push(0) - 1
        sizes[index] = content(tag)
        return sizes[index]
      }
    }
  }

  function number(tag: number): number {
    return tag === TAG.float ? cursor.float() : cursor.integer()
  }

  function content(tag: number): number {
    switch (tag) {
      case TAG.object:
        return properties()
      case TAG.date:
        return 1 + encodedSize(number(cursor.byte()) / 1000)
      case TAG.typedArray: {
        // Its kind, length and offset, and then its buffer.
        const [, length] = [cursor.byte(), cursor.unsigned(), cursor.unsigned()]
        next()
        return head(length) + length
      }
      case TAG.buffer: {
        const [length] = [cursor.unsigned(), cursor.unsigned()]
        cursor.take(length)
        return 0
      }
      default: {
        const count = cursor.unsigned()
        let size =
          head(tag === TAG.map ? count / 2 : count) + (tag === TAG.array ? 0 : COLLECTION_TAG_BYTES)
        for (let left = count; left > 0; left--) size += next()
        return size
      }
    }
  }

  function properties(): number {
    let [size, count] = [0, 0]
    for (let left = cursor.unsigned(); left > 0; left--) {
      const name = cursor.unsigned()
      const isAbsent = bytes[cursor.at] === TAG.undefined
      const value = next()
      if (isAbsent) continue
      size +=
        value + (name % 2 === 1 ? encodedSize(String((name - 1) / 2)) : (names[name / 2 - 1] ?? 0))
      count++
    }
    return head(count) + size
  }

  cursor.byte()
  return Array.from({ length: cursor.unsigned() }, next)
}
