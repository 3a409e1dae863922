// The options of the objects core, and their defaults. An object's "owner" here is the node through
// which its code was put (budgets/spending.ts).
import {
  type DestinationUsers,
  OBJECT_LIMITS,
  type ObjectLimits,
  TUNING_OPTIONS
} from '@halley/model'

export interface ObjectsOptions {
  /** The limit on one object's waiting and running events. Further ones fail with BUSY. */
  readonly mailboxEvents: number
  /**
   * The limit on events that this node coordinates at a time, over all objects. Further ones fail
   * with BUSY.
   */
  readonly turns: number
  readonly limits: ObjectLimits
  /** Replace `limits` for deployed code in a private cluster. */
  readonly deployedLimits?: ObjectLimits
  /**
   * Only nodes with the cluster's secret are admitted, so a deploy through any of them is an
   * operator's.
   */
  readonly isClosed?: boolean
  /** No stranger can run a node of the cluster, so each class and each deploy is an operator's. */
  readonly isPrivate?: boolean
  /**
   * Strangers can run nodes. Only the nodes in `exporters` are exempt from the rules for strangers
   * (dht/model/src/peers/peer-rules.ts).
   */
  readonly isOpenNetwork?: boolean
  readonly exporters?: readonly string[]
  readonly destinations?: DestinationUsers

  // ── calls of handlers (chains.ts) ──
  /** Milliseconds that a handler may wait in all, over all its calls. */
  readonly chainMs: number
  /** The limit on handlers that await calls, over all objects. Further ones fail with BUSY. */
  readonly chains: number
  /**
   * Network operations that one object's handlers may start per `operationsMs`. This is also the
   * maximum burst.
   */
  readonly operations: number
  /**
   * Network operations that the handlers of all objects of one account may start per
   * `operationsMs`. This is also the maximum burst.
   */
  readonly ownerOperations: number
  /** Milliseconds in which a used-up allowance of `operations` refills completely. */
  readonly operationsMs: number

  // ── budgets (budgets/spending.ts) ──
  /**
   * Milliseconds of CPU that the handlers of one object may take per minute. This is also the
   * maximum burst.
   */
  readonly objectCpuMs: number
  /**
   * Bytes that the handlers of one object may reply, send with their calls, and have copied by
   * ticks and merges per minute. This is also the maximum burst.
   */
  readonly objectBytes: number
  /**
   * Milliseconds of CPU that the handlers of all objects of one account may take per
   * minute. This is also the maximum burst.
   */
  readonly ownerCpuMs: number
  /**
   * Bytes that the handlers of all objects of one account may reply and send with their
   * calls per minute. This is also the maximum burst.
   */
  readonly ownerBytes: number
  /**
   * Percent of one core's time that all handlers may take over any ten seconds, so 200 means two
   * cores. The charged or the measured time counts, whichever is more.
   */
  readonly handlerPercent: number
  /** Milliseconds after which an overdrawn budget is saved to disk, so that a restart keeps it. */
  readonly debtsMs: number
  /**
   * An account may put or delete one of its objects once in this many milliseconds, even if the
   * object's budget or its own is used up.
   */
  readonly reserveEveryMs: number

  // ── timers (events/timers.ts) ──
  /**
   * Shortest interval of a timer (at least 100), and shortest time until its first tick, in
   * milliseconds. In a room with connections, both are 100.
   */
  readonly timerLeastMs: number
  /**
   * Interval of the default timer `tick`, in milliseconds. An object gets it if it defines onTimer,
   * and its code never names setTimer.
   */
  readonly timerEveryMs: number
  /**
   * Milliseconds between two runs of an object's selectReplicas, unless the object sets another
   * interval.
   */
  readonly selectEveryMs: number

  // ── bounds on the replication that objects choose (events/own-replication.ts) ──
  /** Largest N that an object may ask for, by its state or with a put. */
  readonly replicasAtMost: number
  /** Shortest lifetime that an object may give itself, in milliseconds. */
  readonly lifetimeLeastMs: number
  /** Longest lifetime that an object may give itself, in milliseconds. */
  readonly lifetimeMostMs: number
  /**
   * Shortest interval that an object may set for its selectReplicas, in milliseconds.
   */
  readonly selectLeastMs: number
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
  // Shorter than the coordinator's timeout, so that the client learns the cause. Long enough to
  // find three nodes down, one after another.
  chainMs: 4_000,
  // Half the number of suspended handlers that one sandbox worker can hold.
  chains: 1_000
}
