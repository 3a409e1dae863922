// Shrinks expired versions to tombstones, so that they free their room long before they may be
// purged.
//
// The tombstone keeps the version's dot and lineage. So the record still supersedes the same writes
// and has the same digest (digests.ts), and a replica that has shrunk its copy is in sync with one
// that has not.

import type { Millis } from '@halley/basics'
import { defined } from '@halley/basics'
import { creationTimeOf, isFirstVersion } from './history.ts'
import type { ObjectRecord, Sibling } from './record.ts'
import { endOfLife, reconciledSiblings } from './siblings.ts'

const NO_STATE = new Uint8Array(0)

/**
 * The time from which the record no longer needs a version's content. Undefined if there is none. A
 * version with code may give its code or its state to a sibling (reconcile.ts), so it is needed
 * until all have ended.
 */
function unneededFrom(
  record: ObjectRecord,
  { kind, code, expiresAt }: Sibling
): Millis | undefined {
  if (kind === 'tombstone') return undefined
  return code === undefined ? expiresAt : endOfLife(record)
}

/** The earliest time at which `withoutExpired` changes the record. Undefined if it never does. */
export function firstExpiry(record: ObjectRecord): Millis | undefined {
  let first: Millis | undefined
  for (const version of record.siblings) {
    const at = unneededFrom(record, version)
    if (at !== undefined) first = Math.min(first ?? at, at)
  }
  return first
}

/**
 * The record with a tombstone in place of each version that it does not need at `time`. It may be
 * purged when the whole record could have been.
 */
export function withoutExpired(record: ObjectRecord, time: Millis): ObjectRecord {
  const reconciled = reconciledSiblings(record)
  const siblings = record.siblings.map((version, at): Sibling => {
    const endedAt = unneededFrom(record, version)
    if (endedAt === undefined || endedAt > time) return version
    const { dot, born, owner, ownership, lineage, predecessors } = version
    // The tombstone has the quorum that the object had, which a sibling may have changed.
    const kept = defined({
      quorum: reconciled[at]?.quorum,
      owner,
      ownership,
      lineage,
      predecessors
    })
    return {
      dot,
      kind: 'tombstone',
      born,
      writtenAt: endedAt,
      expiresAt: endedAt,
      state: NO_STATE,
      ...kept
    }
  })
  return { ...record, siblings }
}

/**
 * Whether the version stands for a deletion. The tombstone that `withoutExpired` leaves does not,
 * and is recognized by its two equal times.
 */
export function isDeletion({ kind, writtenAt, expiresAt }: Sibling): boolean {
  return kind === 'tombstone' && expiresAt !== writtenAt
}

/**
 * Whether a concurrent write that has not arrived yet could need a version with code that has
 * expired by `time`. Two kinds of write could. One that renews the lifetime brings back the changes
 * that it has not seen. (An object's first version has no such changes, because every renewal
 * continues it.) And a deploy that is signed with the creator's key upgrades even an earlier
 * object.
 *
 * @returns since when a node may have had a copy from which to make such a write, or undefined if
 *   none could need the versions
 */
export function revivableSince(record: ObjectRecord, time: Millis): Millis | undefined {
  const times = record.siblings.flatMap((version) => {
    const hasEnded = (unneededFrom(record, version) ?? Number.POSITIVE_INFINITY) <= time
    if (!hasEnded || version.code === undefined) return []
    // 0 means "at any time". An empty list leaves the version out.
    if (version.ownership !== undefined) return 0
    return isFirstVersion(version) ? [] : (creationTimeOf(version) ?? 0)
  })
  return times.length === 0 ? undefined : Math.min(...times)
}
