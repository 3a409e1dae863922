// The dependencies that the parts of this core share, at three levels: the node (`NodeParts`), one
// of its groups (`GroupParts`), and one term as that group's leader (`LeaderParts`). Each part
// extends one of these with the dependencies that only it needs.

import type { ClusterClocks, Millis } from '@halley/basics'
import type { Actor, NodeId, StalledPart, StorageShares } from '@halley/model'
import type { Journal } from './disk/journal.ts'
import type { UsageBounds } from './objects/usage-bounds.ts'
import type { OrderCounts, OrderOptions } from './options.ts'
import type { Leader } from './raft/leader.ts'
import type { Log } from './raft/log.ts'

/** How a ring's operator has described a node. */
export interface Site {
  readonly weight: number
  readonly zone?: string | undefined
}

/** What the node knows about the others. */
export interface Placement {
  /** The preference list of a group. `found` is called later if that takes a lookup. */
  list(group: number, found: (list: readonly NodeId[]) => void): void
  /** The weights and zones of a ring's members. */
  sites?(): ReadonlyMap<NodeId, Site>
  /** Whether the node has left the ring or is leaving it, or is a visiting node of the overlay. */
  hasLeft(node: NodeId): boolean
  /** Whether this node suspects that `node` is down. Absent: it suspects none. */
  isDown?(node: NodeId): boolean
  /** The stalled part of this node or of another. Absent: no node stalls. */
  stallOf?(node: NodeId): StalledPart | undefined
  /** Whether the node is likely to stay. */
  hasProved(node: NodeId): boolean
  /**
   * The name of the node's machine, which nodes that fail together share. Absent: each node has a
   * machine to itself.
   */
  machineOf?(node: NodeId): string
  /** Whether most nodes have other settings than this one, so that its N is not the cluster's. */
  isMisfit(): boolean
}

export interface NodeParts {
  readonly self: NodeId
  /** A random number, drawn at each start. Ids and the numbers of rounds count up from it. */
  readonly boot: number
  /** A source of randomness that no other node knows. It is drawn at each start. */
  readonly secret: string
  readonly options: OrderOptions
  readonly placement: Placement
  readonly counts: OrderCounts
  readonly now: () => Millis
  /** The wall clock that most nodes of the cluster agree on. */
  readonly wall: () => Millis
  readonly clocks: ClusterClocks
  /** Reports a failed assertion. */
  readonly broken: (message: string) => void
  /**
   * Whether a node is trusted like a member: it may list the objects and rows of any group, and is
   * believed about it.
   */
  readonly mayExport: (node: NodeId) => boolean
}

export interface GroupParts extends NodeParts {
  readonly group: number
  /** The number of all groups, fixed when the cluster created them. */
  readonly groups: number
  /** The id of the group set, which is the actor of all versions. */
  readonly actor: Actor
  /** Rises with each forced recovery of the group. */
  readonly epoch: number
  readonly log: Log
  readonly journal: Journal
  /**
   * Reads a key of the replicated state in the node's other groups. Storage limits count all groups
   * together.
   */
  readonly elsewhere: (key: string) => readonly Uint8Array[]
  readonly usage: UsageBounds
  /** The bytes that visitors have added to all groups that this node leads. */
  readonly visitors: StorageShares
  /**
   * Requests a flush of the group: something may be ready to send, or its deadline may have moved
   * closer.
   */
  readonly touched: () => void
}

export interface LeaderParts extends GroupParts {
  readonly leader: Leader
  /** Reports that this member's state is damaged. Returns whether another member will take over. */
  readonly damaged: () => boolean
}
