// Tells a cache in the node's process whether the node's own copy of an object has changed, at a
// fraction of the cost of a get. It bypasses quorums and handlers, so it is no part of HalleyNode,
// and only Halley's own applications can import its type.
import { crc32 } from 'node:zlib'
import { keyBytes, parseKey } from '@halley/model'
import { type Storage, StorageError } from '@halley/storage'

/** What the nodes of `createNode` have besides their public interface. */
export interface CopyChecksums {
  /** The CRC-32 of the node's stored copy. Null if it has none, and undefined if it cannot tell. */
  copyChecksum(key: string): number | null | undefined
}

export function copyChecksum(storage: Storage, key: string): number | null | undefined {
  try {
    const bytes = storage.read('record', keyBytes(parseKey(key)))
    return bytes === undefined ? null : crc32(bytes)
  } catch (error) {
    // The get that follows reports the damage, and repairs it.
    if (error instanceof StorageError) return undefined
    throw error
  }
}
