// The options of the objects core, and their defaults.
import { OBJECT_LIMITS, type ObjectLimits, REPLICAS, TTL_MS } from '@halley/model'
import type { SpendingOptions } from './budgets/spending.ts'
import type { ChainsOptions } from './chains.ts'
import type { TimersOptions } from './events/timers.ts'
import type { ReplicationBounds } from './step.ts'

export interface ObjectsOptions extends ChainsOptions, SpendingOptions, TimersOptions, ReplicationBounds {
  /** Events that one object may have at a time, waiting and running; beyond it BUSY. */
  readonly mailboxEvents: number
  /** Events that this node coordinates at a time, over all objects; beyond it BUSY. */
  readonly turns: number
  readonly limits: ObjectLimits
}

export const OBJECTS_DEFAULTS: ObjectsOptions = {
  mailboxEvents: 256,
  turns: 4_096,
  limits: OBJECT_LIMITS,
  timerLeastMs: 1_000,
  // Comet's rate.
  timerEveryMs: 600_000,
  // A third of a lease.
  selectEveryMs: 600_000,
  selectLeastMs: 60_000,
  replicasAtMost: REPLICAS,
  lifetimeLeastMs: 1,
  lifetimeMostMs: TTL_MS,
  operations: 20,
  // Enough for a hundred objects that each use up their own.
  ownerOperations: 2_000,
  operationsMs: 600_000,
  // A sixtieth of a core: 50 of the most expensive gets a minute, or 38,000 trivial ones.
  objectCpuMs: 1_000,
  // A hundred of the largest replies.
  objectBytes: 10_000_000,
  ownerCpuMs: 10_000,
  ownerBytes: 100_000_000,
  debtsMs: 1_000,
  // Even with the most expensive events, this is less than 1 % of a core for each owner.
  reserveEveryMs: 5_000,
  // The other half is for the node's own work on requests.
  handlerPercent: 50,
  // Shorter than the coordinator's timeout, so that the client learns the cause. Long enough to find three nodes down, one after another.
  chainMs: 4_000,
  // Half the number of suspended handlers that one sandbox worker can hold.
  chains: 1_000
}
