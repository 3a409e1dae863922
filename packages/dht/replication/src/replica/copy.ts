// The types of replica.ts, which reads and writes this node's own data: a copy of an object, a
// change to it, and the disk write (a store) that makes changes durable. A record holds an object's
// versions, and a dot is the id of one version.

import type { Millis } from '@halley/basics'
import {
  type Dot,
  type Edit,
  EMPTY_RECORD,
  type EncodedValue,
  type Failure,
  type IndexMark,
  isOwned,
  type Key,
  type NodeId,
  type ObjectRecord,
  type OwnerBytes
} from '@halley/model'

/** What this node holds under a key. */
export interface Copy {
  readonly record: ObjectRecord
  /** The replica-local state; null if there is none. */
  readonly local: EncodedValue | null
  /**
   * Absent if the copy is of the first epoch, and is indexed under the object's N, or else this
   * node's default.
   */
  readonly mark?: CopyMark
  /**
   * The bytes that the copy's index entry counts, if they may differ. Only a loaded copy has this.
   */
  readonly held?: readonly OwnerBytes[] | undefined
}

/** Why a copy is loaded. The bulk work of exports and imports will not need it again soon. */
export type Purpose = 'request' | 'export' | 'import'

export const NO_COPY: Copy = { record: EMPTY_RECORD, local: null }

/** What the index says of the copy. */
export interface CopyMark {
  /** The N under which it is indexed. */
  readonly n: number
  /**
   * The epoch: which of this database's successive copies of the key it is (see
   * model/record/version.ts).
   */
  readonly epoch: number
}

/** What to write. Any part may be missing. */
export interface Change {
  /** A record to merge in. */
  readonly record?: ObjectRecord
  /**
   * The node that `record` comes from, unless a request of this node has read it. It is charged for
   * the bytes.
   */
  readonly from?: NodeId
  /** The visitor who is charged for the bytes of `edits`. */
  readonly visitor?: string | undefined
  /**
   * For an owned key, instead of `record`: takes the place of the copy's record. Only
   * owned/copies.ts, which has verified it, sets this.
   */
  readonly replacement?: ObjectRecord
  /** New versions on top of `record`. They get this node's dots. */
  readonly edits?: readonly Edit[]
  /** The copy begins afresh with `edits`, in a new epoch, if its record is still this one. */
  readonly insteadOf?: ObjectRecord
  /** The change is refused if its first new version would get another dot. */
  readonly firstDot?: Dot | undefined
  readonly local?: EncodedValue | null | undefined
  /**
   * Adds a hint: the copy is kept for this unreachable replica, until hinted handoff delivers it.
   */
  readonly hint?: NodeId | undefined
  /** The write is one of the many of an import, which load their copies without an effect each. */
  readonly isBulk?: boolean | undefined
  /** Drops the hint for this replica, which has the copy now. */
  readonly unhint?: NodeId
  /**
   * Drop the copy, if its record is still this one and no other write is in flight. It is never
   * combined with the fields above.
   */
  readonly forget?: ObjectRecord
  /** With `forget`: the record is kept for the operator. */
  readonly setsAside?: boolean
  /**
   * The copy's record with tombstones for expired versions. It takes the place of that record,
   * unless the copy has learnt something since.
   */
  readonly shrunk?: ObjectRecord
}

/**
 * Whether the change has to pass owned/copies.ts. One without content, such as dropping a hint,
 * need not.
 */
export function needsVerifying(key: Key, { record, edits, local }: Change): boolean {
  return isOwned(key) && (record !== undefined || edits !== undefined || local !== undefined)
}

/** How a write changes the copy's entry in the index of timers (model/stored/timer-entry.ts). */
export interface TimerChange {
  /** The new entry: when the next timer of the copy is due. */
  readonly schedule?: Millis
  /** The old entry, which is removed. */
  readonly unschedule?: Millis
}

/** One atomic, durable write to the disk. */
export interface Store extends TimerChange {
  readonly key: Key
  readonly record?: ObjectRecord
  readonly local?: EncodedValue | null
  readonly hints: readonly NodeId[]
  readonly unhints: readonly NodeId[]
  /** The copy's index entry, if it changes. */
  readonly index?: IndexMark
  /** The entry under this N is removed. */
  readonly unindex?: number
  /** The copy is removed: neither record nor local state stays. */
  readonly forgotten?: true
  /**
   * The key's former record, which no home confirms. The disk keeps it apart from the copies, until
   * an operator drops it.
   */
  readonly aside?: ObjectRecord
  /** The highest epoch of any copy of this database, from now on. */
  readonly epoch?: number
}

/** A copy that the disk can never read again. */
export interface Damage {
  /** What the index says of the copy, if it says anything. */
  readonly mark?: IndexMark
}

/** The callbacks of a read. One of the two is called, once. */
export interface Reader {
  onCopy(copy: Copy): void
  refused(failure: Failure): void
}

/** The callbacks of a write. `stored` or `refused` is called, once. */
export interface Writer {
  /**
   * The new versions have their dots and are being written to the disk, so they may already be sent
   * to other nodes. Not called while the disk refuses writes, nor for a copy with `local`, nor if
   * there are no new versions.
   */
  made?(record: ObjectRecord, dots: readonly Dot[]): void
  /**
   * The change is durable. `record` is what is stored now, `dots` the versions that this write
   * made.
   */
  stored(record: ObjectRecord, dots: readonly Dot[]): void
  refused(failure: Failure): void
}
