// Persists the member list of a cluster with ring placement, so that a restarted node is a member
// before it has met others, and a node that has left the ring stays out after a crash.

import {
  decodeMembership,
  encodeMembership,
  keyBytes,
  type Membership,
  ModelError
} from '@halley/model'
import { type Storage, StorageError } from '@halley/storage'
import type { Input } from '../../cores/index.ts'
import { noteChange, tryWrite } from './notes.ts'

const NOTE = 'membership'

/**
 * Undefined if the disk is empty, or if the entry is damaged, which `onCorrupt` is told. Then the
 * node learns from the other members.
 */
export function readMembership(storage: Storage, onCorrupt: () => void): Membership | undefined {
  try {
    const bytes = storage.read('meta', keyBytes(NOTE))
    return bytes && decodeMembership(bytes)
  } catch (error) {
    if (!(error instanceof ModelError) && !(error instanceof StorageError)) throw error
    onCorrupt()
    return undefined
  }
}

/** Answers `membership.store`. */
export async function storeMembership(storage: Storage, membership: Membership): Promise<Input> {
  const isWritten = await tryWrite(storage, [noteChange(NOTE, encodeMembership(membership))])
  return { type: isWritten ? 'membership.stored' : 'membership.unstored' }
}
