// What the health checks know of a node at one moment. health.ts takes a snapshot, and the other
// files here read it.

import type { Millis } from '@halley/basics'
import type { Quorum } from '@halley/model'
import type { MissingHomes, Symptom } from '../cores/index.ts'
import type { DiskRefusal } from './disk-health.ts'
import type { CopiesView } from './views.ts'

/** The state of the node at one check. */
export interface Snapshot {
  /** In a ring the other members, otherwise the homes that this one knows. */
  readonly peers: readonly SeenPeer[]
  /** Whether this node stores nothing, and so counts towards no quorum. */
  readonly isVisitor?: boolean | undefined
  readonly isRing: boolean
  /** Whether this node is leaving the ring. */
  readonly isLeaving: boolean
  readonly quorum: Quorum
  /** Whether only the homes of a key count towards its quorums. */
  readonly isStrict?: boolean | undefined
  /** Why this node's disk refuses writes. Undefined if it accepts them. */
  readonly disk: DiskRefusal | undefined
  /** This node's id. */
  readonly self?: string
  /**
   * The nodes whose disk hangs or is slow, or whose sandbox does not answer: this one, and those of
   * `peers`.
   */
  readonly symptoms?: Partial<Record<Symptom, readonly string[]>>
  /** Whether new connections of clients are closed, because file descriptors run short. */
  readonly lacksDescriptors?: boolean | undefined
  /**
   * How long work waits for the CPU, and the time since a request was last refused because of that.
   */
  readonly waitMs?: Millis | undefined
  readonly sinceRefusalMs?: Millis | undefined
  /** The time since this process was last paused or blocked. */
  readonly sincePauseMs?: Millis | undefined
  /** By how much this machine's clock is ahead of those of most nodes; 0 if they agree. */
  readonly clockAheadMs: Millis
  /** The wall clock. Default: the machine's. */
  readonly wall?: Millis
  /** The node's counters, by name. Those that are 0 may be absent. */
  readonly counters: Readonly<Record<string, number>>
  /** The result of the last count of missing copies (copies.ts). */
  readonly copies: CopiesView | undefined
  /** The groups of ordered objects for which this node has data but hears from no leader. */
  readonly leaderless?: number
  /** The groups that did not serve at the last status poll, whoever their members are. */
  readonly unavailable?: number
  /** The used share of the storage limit, by the kind of object that uses more. */
  readonly storageUsed?: number
  /** Whether the cluster has ordered objects, and admits nodes without a secret. */
  readonly isExposed?: boolean
  /** The nodes that may have the only copies of some keys, which are therefore refused. */
  readonly missingHomes?: MissingHomes | undefined
  /** The IP version of nodes that this one cannot reach, because it has only the other. */
  readonly cutOffFrom?: string | undefined
}

export interface SeenPeer {
  readonly id: string
  /**
   * Whether the peer is up. Undefined if there is no connection, and nobody has needed one so far.
   */
  readonly up: boolean | undefined
  readonly connected: boolean
}
