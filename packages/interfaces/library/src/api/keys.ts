// Lists the keys that this node has copies of, in the order of their UTF-8 bytes, a page at a time.
// Other nodes are not asked.
//
// Records are stored in the order of their keys. So the keys with one prefix are adjacent, and a
// page reads only them. It reads whole records, since only these tell whether an object still
// exists. Other requests are served in between.

import { setImmediate } from 'node:timers/promises'
import type { Millis } from '@halley/basics'
import { type Key, keyBytes, keyFromBytes, unlessInvalid } from '@halley/model'
import { readCopy } from '@halley/node/disk'
import type { Storage } from '@halley/storage'
import { checkKeysOptions, type KeysOptions } from './keys-options.ts'
import { type ListedKey, listed } from './listed-key.ts'

export type { ListedKey }

export interface KeysPage {
  /** In the order of the UTF-8 bytes. Deleted and expired objects are not among them. */
  readonly keys: readonly ListedKey[]
  /** Keys whose copies at this node are damaged. */
  readonly unread: readonly string[]
  /** With `partial`: the groups that were left out, if any, as `group 3`. */
  readonly silent?: readonly string[]
  /**
   * Present if there may be further keys, even if this page has none: the `after` of the next page.
   */
  readonly next?: string
}

/** Reading a small copy takes as long as reading this many bytes of a large one. */
const COPY_OVERHEAD_BYTES = 4 * 1024

/** Bytes that are read without yielding to other requests. */
const YIELD_EVERY_BYTES = 1024 * 1024

/**
 * A page ends when it has read this many bytes, even if it has no keys: all these copies may be of
 * deleted objects.
 */
const PAGE_BYTES = 64 * YIELD_EVERY_BYTES

/** @throws ModelError KEY_INVALID, REQUEST_INVALID; StorageError CLOSED */
export async function listKeys(
  storage: Storage,
  options: KeysOptions,
  now: Millis
): Promise<KeysPage> {
  const { prefix, after, limit } = checkKeysOptions(options)
  // A caller that awaits one short page after the other would never yield to the event loop.
  if (after !== '') await setImmediate()
  const keys: ListedKey[] = []
  const unread: Key[] = []
  let last: Key | undefined
  const damaged = (key: Key): void => {
    unread.push(key)
    last = key
  }
  let [bytes, yieldAt] = [0, YIELD_EVERY_BYTES]
  const onCorrupt = (corrupt: { readonly key: Uint8Array }): void =>
    damaged(keyFromBytes(corrupt.key))
  for (const { key: name, value } of storage.scan('record', {
    ...spanOf(prefix, after),
    onCorrupt
  })) {
    const key = keyFromBytes(name)
    const record = unlessInvalid(() => readCopy(value).record)
    const found = record && listed(key, record, now)
    if (record === undefined) damaged(key)
    // One key beyond the limit shows that another page follows. `last` is still the key before it.
    else if (found !== undefined && keys.push(found) > limit)
      return { keys: keys.slice(0, limit), unread, next: last as Key }
    last = key
    bytes += COPY_OVERHEAD_BYTES + value.length
    if (bytes >= PAGE_BYTES) return { keys, unread, next: key }
    if (bytes < yieldAt) continue
    yieldAt = bytes + YIELD_EVERY_BYTES
    await setImmediate()
  }
  return { keys, unread }
}

/** The key range between `after` and the last key with the prefix. */
function spanOf(prefix: string, after: string): { after?: Uint8Array; before?: Uint8Array } {
  const afterBytes = after === '' ? undefined : keyBytes(after)
  if (prefix === '') return afterBytes === undefined ? {} : { after: afterBytes }
  // No key contains the byte 255, because UTF-8 never does. So these two bounds lie right before
  // and right after the keys with the prefix: for "ab", they are "aa\xff" and "ab\xff".
  const start = Buffer.from([...keyBytes(prefix), 255])
  const before = Buffer.from(start)
  start[start.length - 2]! -= 1
  return {
    after: afterBytes !== undefined && Buffer.compare(afterBytes, start) > 0 ? afterBytes : start,
    before
  }
}
