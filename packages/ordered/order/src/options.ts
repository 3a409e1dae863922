// The settings of ordered objects, their defaults, and the counters that the Raft core reports as
// metrics.
import { type Counts, NO_ROOM_COUNTS } from '@halley/basics'
import type { DestinationUsers, Quorum } from '@halley/model'
import type { DestinationUrls } from './outbox/routing.ts'
import type { RaftTimes } from './raft/leader.ts'
import type { LogLimits } from './raft/log.ts'

export interface OrderTuning extends RaftTimes, LogLimits {
  /**
   * Raft groups for ordered objects, at most 1,024. The number is fixed when the cluster's first
   * ordered object or class is created.
   */
  readonly orderedGroups: number
  /**
   * Milliseconds after which a silent member of a group is replaced, if there is a node to take its
   * place.
   */
  readonly replaceAfterMs: number
  /**
   * Replaces `replaceAfterMs` in a ring, whose members are expected back unless an operator removes
   * them.
   */
  readonly ringReplaceAfterMs: number
  /**
   * Milliseconds for which the receipt of an ordered request is kept at least. Older retries are
   * refused.
   */
  readonly receiptMs: number
  /**
   * Milliseconds in which the destination of a webhook has to answer, unless it has a `timeout` of
   * its own.
   */
  readonly webhookTimeoutMs: number
}

export interface OrderOptions extends OrderTuning {
  readonly placement: 'xor' | 'ring'
  /** A group has N members. */
  readonly quorum: Quorum
  readonly requestTimeoutMs: number
  readonly ownerStorageBytes: number
  readonly storageBytes: number
  readonly destinations?: DestinationUsers
  readonly destinationTimeouts?: ReadonlyMap<string, number | undefined>
  readonly destinationUrls?: DestinationUrls
}

export const ORDER_DEFAULTS: OrderTuning = {
  orderedGroups: 16,
  // An election then starts within 2.1 s, and one lost heartbeat starts none.
  heartbeatMs: 500,
  electionMs: 1_500,
  restMs: 10_000,
  replaceAfterMs: 15_000,
  ringReplaceAfterMs: 120_000,
  receiptMs: 600_000,
  webhookTimeoutMs: 15_000,
  logEntries: 100_000,
  logBytes: 64 * 1024 * 1024,
  pieceBytes: 256 * 1024
}

export const ORDER_COUNTS = {
  ...NO_ROOM_COUNTS,
  orderedChanges:
    'changes of ordered objects that this node has committed as the leader of their group',
  orderedRepeats:
    'retries of ordered requests that were answered from the receipt of an earlier attempt',
  receiptsRefused:
    'ordered requests that got `BUSY` because the answers that are kept for retries fill `--storage`, or their address’s share of it',
  orderedRefusals:
    'ordered requests and calls of this node’s clients, and its own reads of the catalog of classes, that no leader answered in time. `halley groups` shows whether a group lacks its majority; if none does, the leaders are overloaded',
  messagesDelivered:
    'messages of objects in the groups that this node leads which their receivers have taken',
  webhookAttempts: 'HTTP requests that this node has made for webhooks',
  webhooksDelivered: 'webhooks that their destinations have accepted',
  fetchAttempts: 'HTTP requests that this node has made for the `fetch` of workflows',
  sendRetries:
    'attempts at messages, webhooks and their onAnswer that failed, and will be repeated',
  sendsFailed: 'messages and webhooks that have failed for good. `halley failed list` shows them',
  failedSendsDropped:
    'failed messages and webhooks that were dropped before their time to make room for others, and can no longer be resent',
  roomJoins: 'joins of rooms that this node has committed as the leader of their group',
  roomLeaves: 'connections that have left rooms in the groups which this node leads',
  roomConnectionsLost:
    'those of them that were lost with their gateway, which had stopped or was silent for 15 seconds. `halley peers` shows which nodes are down',
  roomBroadcasts: 'events that rooms have broadcast in the groups which this node leads',
  leaderships:
    'times that this node became the leader of a group. If it keeps rising, nodes or links are unsteady',
  memberChanges: 'changes of a group’s members that this node began as its leader',
  malformedNotes:
    'messages about groups that could not be read and were dropped. A node is faulty or hostile',
  seatsLost:
    'memberships of groups that this node gave up because their data was damaged. Replace the disk'
} as const

export type OrderCounts = Pick<Counts<keyof typeof ORDER_COUNTS>, 'add'>
