// Tells a cache in the node's process whether the node's own copy of an object has changed, at a fraction of the cost of a get.
// It bypasses quorums and handlers, so only Halley's own applications can import it.
import { crc32 } from 'node:zlib'
import { keyBytes, parseKey } from '@halley/model'
import { type Storage, StorageError } from '@halley/storage'
import type { HalleyNode } from './api.ts'

/** The storage of each node that `createNode` has made. */
export const STORAGES = new WeakMap<HalleyNode, Storage>()

/** Null if the node has no copy, and undefined if it cannot tell. */
export function copyChecksum(node: HalleyNode, key: string): number | null | undefined {
  const storage = STORAGES.get(node)
  if (storage === undefined) return undefined
  try {
    const bytes = storage.read('record', keyBytes(parseKey(key)))
    return bytes === undefined ? null : crc32(bytes)
  } catch (error) {
    // The get that follows reports the damage, and repairs it.
    if (error instanceof StorageError) return undefined
    throw error
  }
}
