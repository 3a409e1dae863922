// The options of the objects core, and their defaults.
import { type DestinationUsers, OBJECT_LIMITS, type ObjectLimits, TUNING_OPTIONS } from '@halley/model'
import type { SpendingOptions } from './budgets/spending.ts'
import type { ChainsOptions } from './chains.ts'
import type { TimersOptions } from './events/timers.ts'
import type { ReplicationBounds } from './step.ts'

export interface ObjectsOptions extends ChainsOptions, SpendingOptions, TimersOptions, ReplicationBounds {
  /** The limit on one object's waiting and running events. Further ones fail with BUSY. */
  readonly mailboxEvents: number
  /** The limit on events that this node coordinates at a time, over all objects. Further ones fail with BUSY. */
  readonly turns: number
  readonly limits: ObjectLimits
  /** Replace `limits` for deployed code in a private cluster. */
  readonly deployedLimits?: ObjectLimits
  /** Only nodes with the cluster's secret are admitted, so a deploy through any of them is an operator's. */
  readonly isClosed?: boolean
  /** No stranger can run a node of the cluster, so each class and each deploy is an operator's. */
  readonly isPrivate?: boolean
  /** Strangers can run nodes. Only the nodes in `exporters` are exempt from the rules for strangers (dht/model/src/peer-rules.ts). */
  readonly isOpenNetwork?: boolean
  readonly exporters?: readonly string[]
  readonly destinations?: DestinationUsers
}

export const OBJECTS_DEFAULTS: ObjectsOptions = {
  mailboxEvents: 256,
  turns: 4_096,
  limits: OBJECT_LIMITS,
  timerLeastMs: 1_000,
  // The interval in the Comet paper.
  timerEveryMs: 600_000,
  // A third of the time for which an extra copy is leased.
  selectEveryMs: 600_000,
  selectLeastMs: TUNING_OPTIONS.selectLeastMs.default,
  replicasAtMost: TUNING_OPTIONS.replicasAtMost.default,
  lifetimeLeastMs: 1,
  lifetimeMostMs: TUNING_OPTIONS.lifetimeMostMs.default,
  operations: 20,
  // Enough for a hundred objects that each use up their own.
  ownerOperations: 2_000,
  operationsMs: 600_000,
  objectCpuMs: TUNING_OPTIONS.objectCpuMs.default,
  objectBytes: TUNING_OPTIONS.objectBytes.default,
  ownerCpuMs: TUNING_OPTIONS.ownerCpuMs.default,
  ownerBytes: TUNING_OPTIONS.ownerBytes.default,
  debtsMs: 1_000,
  // Even with the most expensive events, this is less than 1 % of a core for each owning node.
  reserveEveryMs: 5_000,
  handlerPercent: TUNING_OPTIONS.handlerPercent.default,
  // Shorter than the coordinator's timeout, so that the client learns the cause. Long enough to find three nodes down, one after another.
  chainMs: 4_000,
  // Half the number of suspended handlers that one sandbox worker can hold.
  chains: 1_000
}
