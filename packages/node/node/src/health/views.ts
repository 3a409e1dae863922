// What a node reports about itself: its status and its health. The library exports these types.
import type { Coordinate, ObjectLimits, Quorum } from '@halley/model'
import type { ClusterView, ReachView } from '@halley/network'
import type { GroupView } from '../cores/index.ts'
import type { HealthNotice, HealthProblem } from './problems.ts'

export interface Status {
  /** The id of the node. */
  readonly id: string
  /** The addresses at which other nodes can dial this one. */
  readonly addresses: readonly string[]
  /**
   * How the homes of a key are chosen. `xor`: the nodes nearest to it. `ring`: by the partitions of
   * a ring.
   */
  readonly placement: 'xor' | 'ring'
  /**
   * Why the node [stores nothing](../operate/open-network.md#use-it-from-a-program) at the moment.
   * Absent if it is a home.
   */
  readonly role?: 'visitor' | 'probation' | 'leaving'
  /** The cluster of the node, and whether the node fits into it. */
  readonly cluster?: ClusterView
  /**
   * The names of the cluster that [users](../build/client.md#users) sign requests for. Absent if it
   * has no id yet.
   */
  readonly audience?: readonly string[]
  /** Whether other nodes can dial this one, and what it relays for nodes that cannot be dialled. */
  readonly reach?: ReachView
  /** The N, R and W of objects that have none of their own. */
  readonly quorum: Quorum
  /** The limits of objects with code at this node. */
  readonly limits?: ObjectLimits
  /**
   * The limits of deployed code. Absent if strangers can join the cluster: deployed code then has
   * `limits`.
   */
  readonly deployedLimits?: ObjectLimits
  /** The versions of Halley that this node and its peers run. */
  readonly programs: ProgramsView
  /** How many nodes are connected. */
  readonly peers: number
  /** Absent until a round trip is measured. */
  readonly coordinates?: Coordinate
  /**
   * How far this machine's clock is ahead of most nodes' clocks; negative if it is behind. Absent
   * if less than a minute.
   */
  readonly clockAheadMs?: number
  /** Current warnings for the operator, a sentence each, such as a disk that refuses writes. */
  readonly warnings: readonly string[]
  /** The problems that this node knows of without asking others. */
  readonly problems: readonly HealthProblem[]
  /** The objects that are stuck at this node. Absent if there are none. */
  readonly notices?: readonly HealthNotice[]
  /** The result of the last count. Absent if there has been none yet. */
  readonly copies?: CopiesView
  /** Absent if the database is in memory. */
  readonly disk?: DiskView
  /**
   * How many copies of always-writable objects this node stores, including those of deleted ones.
   */
  readonly records: number
  /** The milliseconds since the node started. */
  readonly uptimeMs: number
  /**
   * Requests and operations in progress, and hints: copies that this node keeps for nodes that are
   * down.
   */
  readonly load: Readonly<Record<string, number>>
  /** The current use of budgets and storage. */
  readonly budgets: BudgetsView
  /** The groups of ordered objects. Absent if this node knows of none. */
  readonly groups?: GroupsView
  /**
   * The messages and webhooks that wait in the groups which this node leads, and the age of the
   * oldest.
   */
  readonly outbox?: {
    /** How many messages and webhooks wait. */
    readonly sends: number
    /** How long the oldest of them has waited, in milliseconds. */
    readonly oldestMs: number
    /** The sends that are kept because they have failed, by their kind. */
    readonly failed?: Readonly<Record<'webhook' | 'message' | 'answer', number>>
  }
  /** Counted since the start. */
  readonly counters: Readonly<Record<string, number>>
}

/** How many groups are in each state. */
export type GroupCounts = Readonly<Record<GroupView['state'], number>>

export interface GroupsView {
  /**
   * The states of all groups. The node asks their members when a node has come or gone, and every
   * few seconds while a group does not serve.
   */
  readonly states: GroupCounts
  /** The groups for which this node has data but hears from no leader. */
  readonly leaderless: number
  /** The groups that this node leads which have fewer than N current members. */
  readonly short: number
  /** For how long the earliest timer or end of a lifetime has been due in them. */
  readonly lateMs: number
  /** The part of `budgets.storedBytes` that ordered objects and their rows take. */
  readonly storedBytes: number
  /** What the answers that are kept for retries take, in addition to that. */
  readonly receiptBytes?: number
}

/**
 * How many copies always-writable objects have. With up to 64 nodes, all objects are counted;
 * otherwise only those of which this node has a copy.
 */
export interface CopiesView {
  /** Includes objects that were deleted in the last few days. */
  readonly objects: number
  /** How many objects lack one copy, how many two, and so on. */
  readonly short: readonly number[]
  /** The share of the keys that could not be counted, from 0 to 1, because nodes did not answer. */
  readonly unknown: number
  /**
   * Estimated time until no copy is missing, at the repair rate of the last minute. Absent if there
   * is no repair, or it cannot finish.
   */
  readonly repairedInMs?: number
  /** Other nodes that refuse writes, and so get no copies. Absent if there are none. */
  readonly refusing?: readonly RefusingNode[]
}

export interface RefusingNode {
  /** The id of the node. */
  readonly node: string
  /** Why the node refuses, such as `its disk is full`. */
  readonly cause: string
}

export interface DiskView {
  /** The size of the database, in bytes. */
  readonly databaseBytes: number
  /** Bytes that this node may still use on the disk of its data folder. */
  readonly freeBytes: number
}

/** See `halley health`. */
export interface HealthView {
  /** `12 objects have one copy less than they should; repaired in about 40 s` */
  readonly summary: string
  /** Whether the always-writable objects have all their copies. */
  readonly copies: CopiesView
  /** The groups of ordered objects. Absent if the cluster has none. */
  readonly groups?: readonly GroupView[]
  /** Why requests fail now, a sentence each. Absent if they are served. */
  readonly failing?: readonly string[]
  /** What to do about missing nodes or copies. Absent if none are missing, or a warning says it. */
  readonly remedy?: string
  /** Why no further node may be stopped now, a sentence each. Empty: one may. */
  readonly beforeStop: readonly string[]
  /** The same warnings as in the status. */
  readonly warnings: readonly string[]
  /** Each problem once, whereas the sentences above overlap. */
  readonly problems: readonly HealthProblem[]
  /** The objects that are stuck. Absent if there are none. */
  readonly notices?: readonly HealthNotice[]
}

export interface Readiness {
  /** Whether a load balancer should send requests to this node. */
  readonly ready: boolean
  /** Why not, a sentence each. */
  readonly reasons: readonly string[]
}

/**
 * Which versions of Halley the nodes run, and which protocol levels (forms) they understand: see
 * packages/dht/model/wire.md.
 */
export interface ProgramsView {
  /** The version of Halley that this node runs. */
  readonly version: string
  /** The protocol level of this node. */
  readonly forms: number
  /** The latest form that this node and the others read. Later ones are not used. */
  readonly readByAll: number
  /**
   * How many other members (docs/operate/upgrading.md) run each version. Without a version: they
   * have never been connected.
   */
  readonly others: readonly {
    /** A version of Halley. Absent for members that have never been connected. */
    readonly version?: string
    /** The protocol level of that version. */
    readonly forms?: number
    /** How many other members run it. */
    readonly nodes: number
  }[]
}

/** The use of budgets and storage at a node: see docs/operate/resources.md. */
export interface BudgetsView {
  /** How many objects have their handlers refused now. */
  readonly objectsOverBudget: number
  /** How many owners have their handlers refused now. */
  readonly ownersOverBudget: number
  /** The used part of the node's CPU share for handlers: 0 to 1, or more if it is overdrawn. */
  readonly shareUsed: number
  /** Bytes that objects of both kinds take here. Each kind has the storage limit to itself. */
  readonly storedBytes: number
  /** The used fraction of the storage limit, for the kind of object that uses more of it. */
  readonly storageUsed: number
  /** Owners whose objects have no room left. */
  readonly ownersFull: number
}
