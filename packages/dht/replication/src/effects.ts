// The effects of the replication core: what it asks others to do, since it does no I/O itself.
// Those with a dot in their names are for the outside world. The others are for another core. Most
// are answered by an input of Replication, which the comment names. A key's homes are its N
// replicas.

import type { Millis } from '@halley/basics'
import type { Arrivals } from '@halley/membership'
import type {
  Bits64,
  Dot,
  Failure,
  Key,
  Message,
  NodeId,
  ObjectRecord,
  ReadObject,
  Region,
  SignedEntry,
  Stuck,
  Timer,
  TimerEntry
} from '@halley/model'
import type { StoredClock } from './ending/cautious-clock.ts'
import type { StoredContacts } from './repair/contacts.ts'
import type { CopyCount } from './repair/copy-count.ts'
import type { StoredOutages } from './repair/outages.ts'
import type { Copy, Store } from './replica/copy.ts'

export type ReplicationEffect =
  // ── for the network ──
  | { readonly type: 'message.send'; readonly to: NodeId; readonly message: Message }
  /**
   * Who is responsible for the key? With `isFull`, the overlay has to ask other nodes. Answered by
   * `located`.
   */
  | { readonly type: 'locate'; readonly key: Key; readonly isFull?: true }

  // ── for the disk ──
  /**
   * Answered by `loaded` or `unloaded`. With `fresh`, the disk itself is read and no cache, so that
   * damage is found.
   */
  | { readonly type: 'storage.load'; readonly key: Key; readonly fresh?: true }
  /** Answered by `written` or `unwritten`. */
  | { readonly type: 'storage.store'; readonly id: number; readonly store: Store }
  /** Answered by the input `storage.listed`. */
  | { readonly type: 'storage.list'; readonly id: number; readonly listing: Listing }
  /** The next `max` timers after `after`. Answered by `upcoming`. */
  | { readonly type: 'storage.timers'; readonly after?: TimerEntry; readonly max: number }
  | { readonly type: 'storage.remember'; readonly uptime: UptimeRecord }

  // ── for the sandbox ──
  /** Runs the validator of an owned key for a guest's entry. Answered by `validated`. */
  | {
      readonly type: 'owned.validate'
      readonly id: number
      readonly key: Key
      readonly source: string
      readonly entry: SignedEntry
      /**
       * Whose share of the sandbox it takes: a node, or the address of a client. Undefined for this
       * node's own work.
       */
      readonly from: string | undefined
    }

  // ── for this node's operators ──
  /** `from` is a node, or the address of a client. Undefined for this node's own program. */
  | {
      readonly type: 'owned.refused'
      readonly key: Key
      readonly from: string | undefined
      readonly failure: Failure
    }
  | {
      readonly type: 'operator.repaired'
      readonly id: number
      readonly report: KeyRepair | AllRepair
    }
  | { readonly type: 'operator.counted'; readonly id: number; readonly count: CopyCount }
  | { readonly type: 'operator.collected'; readonly id: number; readonly page: Collected }
  /**
   * An assertion has failed, which is always a bug. No input from a client or a peer may cause it.
   */
  | { readonly type: 'invariant.broken'; readonly message: string }

  // ── for watchers of this node ──
  /** A home has reported a change of a watched key. */
  | { readonly type: 'news'; readonly key: Key }

  // ── for membership ──
  /** The node did not answer in time. */
  | { readonly type: 'silent'; readonly peer: NodeId }
  /**
   * An operation had to do without the node, which is down. Membership probes whether it is back.
   */
  | { readonly type: 'missed'; readonly peer: NodeId }

  // ── for the objects core; `turn` numbers the event that asked for the read or write ──
  /** A quorum read succeeded. */
  | { readonly type: 'reconciled'; readonly turn: number; readonly reconciled: ReadObject }
  /** This node's own copy was read again. */
  | { readonly type: 'refreshed'; readonly turn: number; readonly copy: Copy }
  /** A read of either kind failed. */
  | { readonly type: 'unread'; readonly turn: number; readonly failure: Failure }
  /** A write succeeded. */
  | {
      readonly type: 'committed'
      readonly turn: number
      readonly record: ObjectRecord
      readonly dots: readonly Dot[]
    }
  /**
   * A write failed. `mayBeVisible`: other nodes may have stored it, although this one refused it.
   */
  | {
      readonly type: 'uncommitted'
      readonly turn: number
      readonly failure: Failure
      readonly mayBeVisible?: true
    }
  /**
   * The object's onMerge should run on the concurrent versions in this node's copy. Answered by
   * `merged`.
   */
  | { readonly type: 'merge'; readonly key: Key }
  /** A timer of the object is due. Answered by `Timers.ran`. */
  | { readonly type: 'timer'; readonly key: Key; readonly on: Timer['on'] }
  /** The object is stuck, which its log should say. */
  | { readonly type: 'stuck'; readonly key: Key; readonly stuck: Stuck }

/**
 * A query of the disk's index: the keys in `regions` that come after the key `after`, ordered by
 * position. A key's position is its hash, and a region is all positions with a given prefix
 * (model/record/positions.ts).
 */
export interface Listing {
  /** Only objects with this N. */
  readonly n: number
  /** In the order of their positions. None lies within another. */
  readonly regions: readonly Region[]
  readonly after?: Key
  /** The maximum number of keys in the answer. */
  readonly max: number
}

export interface ListedKey {
  readonly key: Key
  readonly digest: Bits64
  /** Only this node's own disk lists it. */
  readonly position?: Bits64
  /**
   * The bytes that the copy takes, in any number of parts. The previous release may not list them.
   */
  readonly held?: readonly { readonly bytes: number }[] | undefined
}

/** One page of a listing. This node's own disk gives the whole entries of its index. */
export interface Page<Entry extends ListedKey = ListedKey> {
  readonly keys: readonly Entry[]
  /** Present if there is a further page: the last key that this page looked at. */
  readonly more?: Key
}

/** The stored record of when this node was running (see repair/long-absence.ts). */
export interface UptimeRecord {
  /** When this database was created, or when the node returned from its latest long absence. */
  readonly since: Millis
  /** The last time at which the node is known to have run. */
  readonly seenAt: Millis
  /** When the node last heard from another one. Absent if it never has. */
  readonly heardAt?: Millis | undefined
  readonly doubt?: LongAbsence | undefined
  /**
   * When the node last held only copies that it was a home of, or stood in for, while it heard from
   * other nodes.
   */
  readonly homeOfAllAt?: Millis | undefined
  /** The latest period in which the node's writes may have reached no other node. */
  readonly alone?: { readonly from: Millis; readonly until: Millis } | undefined
  /** The other homes, and which of them went away together. */
  readonly outages?: StoredOutages | undefined
  /** Those of these homes that have come up lately. */
  readonly arrivals?: Arrivals | undefined
  /** When the node was out of touch with each of the nodes near it. */
  readonly contacts?: StoredContacts | undefined
  /** The forward jumps of its clock that may be mistakes (ending/cautious-clock.ts). */
  readonly clock?: StoredClock | undefined
}

/**
 * A node was away for longer than the grace time, and has not yet compared all its copies with the
 * other homes.
 */
export interface LongAbsence {
  /** When the absence began. */
  readonly since: Millis
  /** The node was running, but cut off from all others. */
  readonly wasAwake: boolean
}

/** What the repair of one key did. */
export interface KeyRepair {
  /** Homes of the key. */
  readonly homes: number
  /** Homes that lacked something and have it now. */
  readonly repaired: number
  /** Homes that did not answer, or did not take what they lacked. */
  readonly failed: number
}

/** What the repair of all keys began. */
export interface AllRepair {
  /** Exchanges with other homes that are now due. They run in quick succession. */
  readonly exchanges: number
}

/** Which page of an export is wanted (see repair/collect.ts). */
export interface Collection {
  /** The other nodes to ask. */
  readonly nodes: readonly NodeId[]
  /** Only objects whose N (number of copies) is one of these. Nodes index their objects by N. */
  readonly ns: readonly number[]
  /** The last key of the page before. */
  readonly after?: Key
  /** Only this object, of which all these nodes have a copy. */
  readonly only?: Key
}

/** One page of an export. */
export interface Collected {
  readonly objects: readonly { readonly key: Key; readonly record: ObjectRecord }[]
  /** Keys of which a copy could not be read. */
  readonly unread: readonly Key[]
  /** Nodes that did not answer. */
  readonly silent: readonly NodeId[]
  /** How many of the page's keys this node has listed itself. */
  readonly own?: number
  /** The wanted values of N for which this page, or a further one, has objects. */
  readonly ns: readonly number[]
  /** Present if there is a further page: the last key of this one. */
  readonly more?: Key
}
