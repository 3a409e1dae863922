// Cache of this node's copies of objects that were recently read or written, in decoded form. A
// put, for example, needs each replica's copy twice: to read it and to write it.
//
// The cache holds only what is durable: a write takes its copy out, and puts the new one in when it
// is on the disk. Disk corruption is found by reads that bypass the cache (`load` with `fresh`, in
// disk/disk.ts).
//
// A new object enters the cache only when it is used again, and an export adds nothing. Bulk work
// would evict the copies of requests, and the garbage collector would move each copy twice.

import { LruMap } from '@halley/basics'
import { type Key, unshared } from '@halley/model'
import type { Input } from '../../cores/index.ts'
import { perStorage } from '../disk/per-storage.ts'

export type Copy = Extract<Input, { type: 'storage.loaded' }>['copy']

interface CachedCopy {
  readonly copy: Copy
  readonly bytes: number
}

/** Size of the cache in bytes. */
const MAX_BYTES = 16 * 1024 * 1024

/** Overhead that is counted for each copy, in bytes. A small record takes about 2 KB as objects. */
const OVERHEAD_BYTES = 2_048

export class RecentCopies {
  readonly #kept = new LruMap<Key, CachedCopy>(Number.POSITIVE_INFINITY)
  #bytes = 0

  get(key: Key): Copy | undefined {
    return this.#kept.get(key)?.copy
  }

  /** @param stored the size of the copy in bytes, including its code */
  set(key: Key, copy: Copy, stored: number): void {
    this.take(key)
    const bytes = stored + OVERHEAD_BYTES
    const { local } = copy
    this.#kept.set(key, {
      copy: local === null ? copy : { ...copy, local: unshared(local) },
      bytes
    })
    this.#bytes += bytes
    while (this.#bytes > MAX_BYTES) {
      const [, oldest] = this.#kept.shift() as [Key, CachedCopy]
      this.#bytes -= oldest.bytes
    }
  }

  /** Removes a copy and returns it. */
  take(key: Key): Copy | undefined {
    const kept = this.#kept.take(key)
    if (kept === undefined) return undefined
    this.#bytes -= kept.bytes
    return kept.copy
  }
}

export const recentCopies = perStorage(() => new RecentCopies())
