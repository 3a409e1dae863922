// The counters of all cores, each with its help text. A node reports them as metrics.

import { Counts } from '@halley/basics'
import { COORDINATE_COUNTS, GOSSIP_COUNTS, LIVENESS_COUNTS } from '@halley/membership'
import { OBJECTS_COUNTS } from '@halley/objects'
import { ORDER_COUNTS } from '@halley/order'
import { REPLICATION_COUNTS } from '@halley/replication'
import { ADMISSION_COUNTS, REPEAT_COUNTS, REPLY_COUNTS, WATCHER_COUNTS } from '@halley/request-path'

export const INVARIANT_COUNTS = {
  invariantsBroken:
    'assertions that failed inside this node. Each is a bug in Halley: please report the log line `invariant-broken`'
} as const

export const NODE_COUNTS = {
  ...INVARIANT_COUNTS,
  ...ADMISSION_COUNTS,
  ...REPLY_COUNTS,
  ...REPEAT_COUNTS,
  ...WATCHER_COUNTS,
  ...REPLICATION_COUNTS,
  ...OBJECTS_COUNTS,
  ...ORDER_COUNTS,
  ...LIVENESS_COUNTS,
  ...COORDINATE_COUNTS,
  ...GOSSIP_COUNTS
} as const

export type NodeCount = keyof typeof NODE_COUNTS

export const ZERO_COUNTS = new Counts(NODE_COUNTS).all()
