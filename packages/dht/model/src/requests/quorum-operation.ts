// The types of quorum reads and writes, which the objects core requests and the replication core
// performs. The two cores never import each other, so the shared types are here.

import type { Millis } from '@halley/basics'
import type { AttachmentChange, Attachments } from '../record/attachments.ts'
import type { Key } from '../record/key.ts'
import type { Quorum } from '../record/quorum.ts'
import type { Edit, ObjectRecord } from '../record/record.ts'
import type { Dot } from '../record/version.ts'
import type { EncodedValue } from '../values/value.ts'
import type { Failure } from './failure.ts'
import type { Sending } from './mail.ts'
import type { Broadcast } from './ordered.ts'
import type { NodeId } from './request.ts'

/** Which nodes a read asks, and for how many answers it waits. */
export interface ReadScope {
  /** Wait for every node that is asked, not only for R answers. */
  readonly everyone: boolean
  /**
   * The answers of fallbacks are enough to decide that there is no object. A put may do this,
   * because it writes a sibling if there is one after all. Any other request needs the answers of R
   * homes, unless the object is soft state.
   */
  readonly maybeNew: boolean
  /**
   * With `maybeNew`: the request, such as a `set`, has to find every version that a running node
   * holds.
   */
  readonly replaces?: true
  /**
   * The object is soft state, as the buckets of topics are. R and W shrink to the number of nodes
   * that are up, unless this node is cut off from all its peers.
   */
  readonly isSoft?: true
  /** Ask only R of the homes, as long as their answers are equal. */
  readonly narrow?: boolean
  /** The request goes to the coordinator if this node declines it. */
  readonly mayDecline?: true
  /**
   * The read is for a watcher, and may share the result of a read that has just begun for another
   * watcher.
   */
  readonly shared?: true
  /** The (N, R, W) in the request. If the object has its own, these are used once it is read. */
  readonly quorum?: Quorum
}

/** The result of a read. */
export interface ReadObject {
  /** The answers of the quorum, merged. */
  readonly record: ObjectRecord
  /** The replica-local state (`local` in handlers). */
  readonly local: EncodedValue | null
  readonly quorum: Quorum
  /** The preference list: the nodes responsible for the key, nearest first. */
  readonly list: readonly NodeId[]
  /** Nodes that are known to have a leased copy. Present only if the read waited for everyone. */
  readonly leased?: readonly NodeId[]
  /**
   * Each node that was asked, with its record if it has answered. Empty unless the read asks
   * everyone.
   */
  readonly answers: ReadonlyMap<NodeId, ObjectRecord | undefined>
  /**
   * For an ordered object: the time of its group, which the event uses instead of the wall clock.
   */
  readonly at?: Millis
  /**
   * For an ordered object: the term of its leader. Only within a term does a revision always name
   * the same content.
   */
  readonly term?: number | undefined
  /** The attachments of an ordered object. They may be read until the event ends. */
  readonly attachments?: Attachments | undefined
}

/** The changes of one event of an object, or of several that share a write. */
export interface Commit {
  readonly key: Key
  /** The record that the edits were decided on. */
  readonly base: ObjectRecord
  /**
   * New versions. If there are none, only the state of this replica has changed, and other nodes
   * are not told.
   */
  readonly edits: readonly Edit[]
  /**
   * For events that share the commit: the dot that the first new version must get, because later
   * edits supersede it.
   */
  readonly firstDot?: Dot
  /** The write is one of many, whose copies travel in batches. */
  readonly isBulk?: true
  /** When the event read the object, by the wall clock. New versions have this date. */
  readonly at: Millis
  readonly quorum: Quorum
  /**
   * The object's former N, if it has fewer homes now. The former homes are told, so that they drop
   * their copies.
   */
  readonly formerN?: number
  /**
   * The change was made by a get. Such an object is read through its coordinator, so some copies
   * may be written late.
   */
  readonly byGet?: true
  /**
   * The visitor whose call made the change. It is charged for the storage (../settings/shares.ts).
   */
  readonly visitor?: string
  /**
   * The state that an upgrade has left for the rest of the event. A unique index takes its keys
   * even if they are duplicates.
   */
  readonly upgradedState?: EncodedValue
  /** For a tick whose handler has failed. The edits only postpone its timer. */
  readonly tickFailure?: Failure
  /** The messages and webhooks of an ordered object. */
  readonly sending?: Sending
  /**
   * Present, though perhaps empty, if the event has broadcast or has changed a connection of its
   * room.
   */
  readonly broadcasts?: readonly Broadcast[]
  /** The replica-local state. Null deletes it. */
  readonly local?: EncodedValue | null
  /**
   * Only for an ordered object. Of two changes of a name the later one counts. They are dropped if
   * the edits delete the object.
   */
  readonly attached?: readonly AttachmentChange[]
}
