// Persists the member list of a cluster with ring placement, so that a restarted node is a member before it has met others, and a node that
// has left the ring stays out after a crash.

import { decodeMembership, encodeMembership, type Membership, ModelError } from '@halley/model'
import type { Input } from '@halley/request-path'
import { type Storage, StorageError } from '@halley/storage'
import { tryWriteNote } from './notes.ts'

const KEY = new TextEncoder().encode('membership')

export class MembershipFile {
  readonly #storage: Storage
  readonly #onCorrupt: () => void

  /** @param onCorrupt called if the stored membership cannot be read */
  constructor(storage: Storage, onCorrupt: () => void) {
    this.#storage = storage
    this.#onCorrupt = onCorrupt
  }

  /** Undefined if the disk is empty or the entry is damaged. Then the node learns from the other members. */
  read(): Membership | undefined {
    try {
      const bytes = this.#storage.read('meta', KEY)
      return bytes === undefined ? undefined : decodeMembership(bytes)
    } catch (error) {
      if (!(error instanceof ModelError) && !(error instanceof StorageError)) throw error
      this.#onCorrupt()
      return undefined
    }
  }

  /** Answers `membership.store`. */
  async write(membership: Membership): Promise<Input> {
    const isWritten = await tryWriteNote(this.#storage, KEY, encodeMembership(membership))
    return { type: isWritten ? 'membership.stored' : 'membership.unstored' }
  }
}
