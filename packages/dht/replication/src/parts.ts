// What the parts of the replication core share. replication.ts builds `Parts`, and background.ts
// extends them to `BackgroundParts`.

import type { Millis, Prng } from '@halley/basics'
import type { Tenures } from '@halley/membership'
import type { Message, NodeId, ObjectRecord } from '@halley/model'
import type { ReplicationCounts } from './counts.ts'
import type { ReplicationEffect } from './effects.ts'
import type { Leases } from './leases/leases.ts'
import type { ReplicationOptions } from './options.ts'
import type { PreferenceLists, Standings } from './preference-lists.ts'
import type { Listings } from './replica/listings.ts'
import type { Replica } from './replica/replica.ts'
import type { Trees } from './replica/trees.ts'
import type { OwnedRecords, RemoteCopies, Rpcs } from './rpc.ts'
import type { Throttle } from './throttle.ts'

export interface Parts {
  readonly self: NodeId
  readonly options: ReplicationOptions
  /** The default N (number of copies), for objects that do not set their own. */
  readonly n: number
  readonly counts: ReplicationCounts
  readonly replica: Replica
  readonly trees: Trees
  readonly preferences: PreferenceLists
  readonly standings: Standings
  readonly tenures: Tenures
  readonly owned: OwnedRecords
  readonly rpcs: Rpcs
  /**
   * Reads and sends copies as background work. The parts that serve requests get one that has a
   * request's priority and timeout.
   */
  readonly remote: RemoteCopies
  /** The deadline for a background RPC that is sent now. */
  readonly rpcDeadline: () => Millis
  /** If the node is down, this also makes membership probe whether it is back. */
  readonly isDown: (node: NodeId) => boolean
  /** Whether the node's disk hangs, or its sandbox does not answer. Default: no. */
  readonly isStalled?: ((node: NodeId) => boolean) | undefined
  /** The protocol level of a peer, or 0 if it is unknown. */
  readonly levelOf: (node: NodeId) => number
  /** Whether the record's tombstones may be purged (replica/grace.ts). */
  readonly isPurgeable: (record: ObjectRecord) => boolean
  /** The node's load: how long work waits for its CPU. */
  readonly waitMs: () => Millis
  readonly now: () => Millis
  readonly wall: () => Millis
  readonly send: (to: NodeId, message: Message) => void
  readonly emit: (effect: ReplicationEffect) => void
}

export interface BackgroundParts extends Parts {
  readonly throttle: Throttle
  readonly listings: Listings
  readonly leases: Leases
  /** For jitter. Each part that draws from it gets a fork of its own. */
  readonly prng: Prng
  /** Whether this node is a visiting node of the overlay. It holds copies only if it is leaving. */
  readonly isVisitor: () => boolean
  /**
   * Whether this node is leaving, or is a visiting node: it still serves reads, but accepts no
   * copies.
   */
  readonly isClosed: () => boolean
}
