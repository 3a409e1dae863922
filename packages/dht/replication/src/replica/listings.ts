// Queries the disk's index for the keys that this node holds in some regions of the key space, a
// page at a time. Anti-entropy, garbage collection and exports use it.
import type { IndexEntry } from '@halley/model'
import type { Listing, Page, ReplicationEffect } from '../effects.ts'

export class Listings {
  readonly #emit: (effect: ReplicationEffect & { type: 'storage.list' }) => void
  readonly #pending = new Map<number, (page: Page<IndexEntry>) => void>()
  #next = 0

  constructor(emit: (effect: ReplicationEffect & { type: 'storage.list' }) => void) {
    this.#emit = emit
  }

  ask(listing: Listing, answered: (page: Page<IndexEntry>) => void): void {
    const id = this.#next++
    this.#pending.set(id, answered)
    this.#emit({ type: 'storage.list', id, listing })
  }

  /** The disk's answer. */
  listed(id: number, page: Page<IndexEntry>): void {
    const answered = this.#pending.get(id)
    this.#pending.delete(id)
    answered?.(page)
  }
}
