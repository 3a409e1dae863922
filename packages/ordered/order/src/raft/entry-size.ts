// How large an entry of the log may be. Every member has to store it and receive it in one message.
//
// The leader keeps to the limits while it puts an entry together. An event that does not fit is
// refused (objects/event-drafter.ts). An index whose changes do not fit is built again, and a
// consistent snapshot that cannot save the former values is given up.
//
// A stored log may have larger entries. Members read those, and once one is applied, a follower
// gets a snapshot in place of it.
import { LARGE_RECORD_BYTES, STORED_VALUE_BYTES } from '@halley/model'
import { type Change, changeBytes } from '../disk/journal.ts'
import { allVoters, type Members } from './members.ts'

export interface EntrySize {
  readonly changes: number
  readonly bytes: number
}

/**
 * A message may be 64 KiB larger than the largest record. The other messages of the packet take at
 * most half of that.
 */
export const ENTRY_LIMITS: EntrySize = { changes: 10_000, bytes: LARGE_RECORD_BYTES + 32 * 1024 }

/** Kept free for clocks and counters, and for the changes that drop indexes and snapshots. */
const RESERVE: EntrySize = { changes: 100, bytes: 32 * 1024 }

/** What the parts of an entry may take together. */
export const ENTRY_ROOM: EntrySize = {
  changes: ENTRY_LIMITS.changes - RESERVE.changes,
  bytes: ENTRY_LIMITS.bytes - RESERVE.bytes
}

/**
 * The entries of a sole voter only have to fit onto its disk. A member that joins later gets a
 * snapshot in place of them (log.ts).
 */
const SOLE_ROOM: EntrySize = { ...ENTRY_ROOM, bytes: STORED_VALUE_BYTES - RESERVE.bytes }

/** What an event may take of an entry, without indexes and snapshots. */
export function eventRoom(members: Members): EntrySize {
  return allVoters(members).length === 1 ? SOLE_ROOM : ENTRY_ROOM
}

/**
 * The most changes in an entry that can be read. A stored entry has under 25,000 changes of its
 * own, and may save the former value of each for up to four snapshots.
 */
export const READ_CHANGES = 125_000

/** An upper bound on the bytes that encode the lengths of a key and a value. */
const LENGTH_BYTES = 6

const EMPTY: EntrySize = { changes: 0, bytes: 0 }

/** The size of an entry with these changes, or of one that gets them in addition. */
export function sizeOf(changes: readonly Change[], before = EMPTY): EntrySize {
  let { bytes } = before
  for (const change of changes) bytes += LENGTH_BYTES + changeBytes(change)
  return { changes: before.changes + changes.length, bytes }
}

export function isWithin(size: EntrySize, limits: EntrySize): boolean {
  return size.changes <= limits.changes && size.bytes <= limits.bytes
}
