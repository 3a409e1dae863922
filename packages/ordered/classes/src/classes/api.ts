// The public types of `node.classes`, which deploys and manages classes, and of `node.object`,
// which calls their instances (docs/build/classes.md).
import type { Watched } from '@halley/aso/remote'
import type { IndexDefinitions, IndexStatus } from '@halley/class-model'
import type { CallOptions, CallResult, WatchOptions } from '@halley/local-client'
import type { Value } from '@halley/model'
import type { RoomCommands } from '../rooms/api.ts'
import type { RunCounts, RunsOptions, RunsPage } from '../workflows/listing.ts'
import type { IndexReader } from './index-reader.ts'

export type { CallOptions, CallResult }

export interface Classes extends IndexReader, RoomCommands {
  /**
   * Creates a class, or gives it a new version. Each instance upgrades at its next call, and a
   * sweep in the background upgrades the idle ones. Deploying the latest code again only changes
   * its `percent`.
   * @throws HalleyError CODE_INVALID, CODE_TOO_LARGE, NO_MAJORITY, NOT_OWNER
   */
  deploy(name: string, options: ClassOptions): Promise<ClassView>
  /**
   * Runs the upgrade to this code, with its migrations and indexes, on copies of the instances, a
   * page at a time. Reports differences and failures, and stores nothing.
   * @throws HalleyError as `deploy`
   */
  tryUpgrade(name: string, options: TryUpgradeOptions): Promise<TriedUpgrade>
  /**
   * Deploys earlier code again, as a new version for all instances. The state of an instance stays
   * as it is, unless that code's onUpgrade changes it.
   * @param version default: the one before the rollout, unless that was rolled back itself
   */
  rollback(name: string, version?: number, ownership?: Ownership): Promise<ClassView>
  /**
   * Stops a rollout where it is. Instances that have the new version keep it, and no other gets it.
   * @throws HalleyError REQUEST_INVALID if no rollout is in progress; NOT_OWNER
   */
  pause(name: string, ownership?: Ownership): Promise<ClassView>
  /** Continues a rollout that was paused. @throws HalleyError NOT_OWNER */
  resume(name: string, ownership?: Ownership): Promise<ClassView>
  /**
   * Holds back the calls of a class, as `halley undo` does while it replaces the instances. A call
   * waits a few seconds, and then fails with BUSY. Watches and queries continue. Nothing happens if
   * there never was such a class.
   * @param leaseMs the hold ends after this time, unless it is renewed. At most an hour; 0 ends it
   *   now
   * @param options with `isRenewal`, it fails if the hold has run out
   * @throws HalleyError REQUEST_INVALID, NOT_OWNER, CONFLICT
   */
  hold(
    name: string,
    leaseMs: number,
    options?: Ownership & {
      /** Fails if the hold has run out, instead of beginning a new one. Default: false. */
      readonly isRenewal?: boolean
    }
  ): Promise<void>
  /**
   * Refuses all further calls, and deletes the class and its instances in the background, without
   * asking their onDelete.
   */
  remove(
    name: string,
    options?: Ownership & {
      /**
       * Removes a class whose creator is gone. On an open network, the other nodes have to name
       * this one in `allowExport`. Default: false.
       */
      readonly force?: boolean
    }
  ): Promise<void>
  /** All deployed classes. */
  list(): Promise<readonly ClassView[]>
  /**
   * Counts the instances of the whole cluster by version. For an always-writable class, that reads
   * all always-writable objects.
   */
  status(name: string): Promise<ClassStatus>
  /** The instances of the whole cluster, a page at a time, in no particular order. */
  instances(name: string, options?: InstancesOptions): Promise<InstancesPage>
  /** The runs of a [workflow](../build/runs.md) in the whole cluster, a page at a time. */
  runs(name: string, options?: RunsOptions): Promise<RunsPage>
  /** Counts the runs of a workflow by their state. */
  countRuns(name: string): Promise<RunCounts>
  /**
   * How many of the runs have a `cleanupError` or an `inheritedCleanupError`. Undefined if the
   * deployed version lacks the index for that, which the next deploy adds.
   */
  countFailedCleanups(name: string): Promise<number | undefined>
  /**
   * Calls a method. `node.object` is the typed form.
   * @throws HalleyError CLASS_UNKNOWN, METHOD_UNKNOWN, ARGUMENTS_INVALID, …; what the method
   *   throws, with `details.method`
   */
  call(
    name: string,
    id: string,
    method: string,
    args?: readonly (Value | undefined)[],
    options?: CallOptions
  ): Promise<CallResult>
  /**
   * Hands an HTTP request to `onRequest` of an instance, whose class has `static http = http()`.
   * @throws HalleyError CLASS_UNKNOWN, VALUE_TOO_LARGE, …; what `onRequest` throws, with
   *   `details.method`
   */
  fetch(name: string, id: string, request: Request, options?: CallOptions): Promise<Response>
  /**
   * Watches a method that reads.
   * @throws HalleyError METHOD_WRITES, CLASS_UNKNOWN, METHOD_UNKNOWN, ARGUMENTS_INVALID, …, in the
   *   loop
   */
  watch(
    name: string,
    id: string,
    method: string,
    args?: readonly (Value | undefined)[],
    options?: Omit<WatchOptions, 'payload' | 'pin' | 'ownedBy'> &
      Pick<CallOptions, 'isVisitor'> & {
        /**
         * If the class is a workflow, this is called before the watch begins and before each
         * result. It ends the watch by throwing.
         */
        readonly authorizeRun?: () => void
      }
  ): AsyncGenerator<Watched<Value> & Pick<CallResult, 'revision'>, void, void>
  /**
   * Calls a [query function](../build/indexes.md). `node.queries` is the typed form.
   * @throws HalleyError CLASS_UNKNOWN, METHOD_UNKNOWN, ARGUMENTS_INVALID, …; what the function
   *   throws, with `details.method`
   */
  callQuery(
    name: string,
    queryFunction: string,
    args?: readonly (Value | undefined)[],
    options?: QueryOptions
  ): Promise<
    Pick<CallResult, 'value' | 'usage'> & {
      /** A deploy is in progress, and the result may miss instances or their latest changes. */
      readonly isProvisional?: true
    }
  >
  /**
   * Watches a query function.
   * @throws HalleyError CLASS_UNKNOWN, METHOD_UNKNOWN, ARGUMENTS_INVALID, …, in the loop
   */
  watchQuery(
    name: string,
    queryFunction: string,
    args?: readonly (Value | undefined)[],
    options?: QueryOptions
  ): AsyncGenerator<Watched<Value>, void, void>
}

/**
 * The key of an [owner](../build/deploying.md#owners). On an open network, a new class belongs to
 * it, and without one to the node that deploys it.
 */
export type Ownership = {
  /**
   * The private key, as `createOperatorKey` or `halley keygen` made it. It does not leave this
   * process. Default: none.
   */
  readonly ownerKey?: string
  /**
   * Instead of the key, for a command from another process: what `proveOwner` made of it. Default:
   * none.
   */
  readonly ownerProof?: string
}

export interface ClassOptions extends Ownership {
  /** What `readObject` gives for a file whose default export is a class. */
  readonly code: string
  /**
   * The percentage of the instances that get this version, from 1 to 100: below 100, a canary. A
   * larger share includes the smaller ones. Default: 100.
   */
  readonly percent?: number
  /** Stores nothing, but fails as the deploy would, and returns what it would. Default: false. */
  readonly dryRun?: boolean
}

export interface TryUpgradeOptions extends Omit<ClassOptions, 'dryRun'> {
  /** The most instances on the page. Default: as many as take five seconds. */
  readonly limit?: number
  /** The `next` of the page before. */
  readonly next?: string
}

export interface TriedUpgrade {
  /** How many instances of this page were tried. */
  readonly tried: number
  /** How many of the tried instances the upgrade changes. */
  readonly changed: number
  /** How many of the tried instances the upgrade fails for. */
  readonly failed: number
  /** The instances that an index would no longer hold. `failures` says why. */
  readonly unindexed?: number
  /**
   * For each unique index: the instances that would have the key of an earlier one, and two that
   * would share a key.
   */
  readonly duplicates?: readonly TriedDuplicates[]
  /**
   * The ids of instances whose migrations were tried only in part, because they take more than
   * 2,000 batches.
   */
  readonly unfinished?: readonly string[]
  /** Up to 100 kinds of differences. */
  readonly differences: readonly Difference[]
  /** Up to 100 kinds of failures. */
  readonly failures: readonly UpgradeFailure[]
  /**
   * The ids of instances that were not tried, because the upgrade uses their rows, and these take
   * over 64 MiB.
   */
  readonly skipped: readonly string[]
  /**
   * Nodes that did not answer or refused, and groups that refused (`group 3`), so that instances
   * may be missing.
   */
  readonly silent: readonly string[]
  /** Some are `silent` because the network is open, and this node may list only its own part. */
  readonly isPartial?: true
  /** Present if there is another page. */
  readonly next?: string
}

export interface TriedDuplicates {
  /** The name of the unique index. */
  readonly index: string
  /** How many instances would share a key with another. */
  readonly instances: number
  /** The ids of two instances that would share a key. */
  readonly ids: readonly [string, string]
}

/** What an upgrade does to some instances, with one of them as an example. */
export interface Difference {
  /** What differs, such as `the field total`, `rows`, `the timer close` or `a message`. */
  readonly what: string
  /** What the upgrade does to it. `set` is for a timer, and `sent` for a message or a webhook. */
  readonly change: 'added' | 'changed' | 'removed' | 'set' | 'sent'
  /** How many instances have this difference. */
  readonly instances: number
  /** The id of the instance that serves as the example. */
  readonly id: string
  /** The first place that differs, such as `accounts.ann`. */
  readonly path?: string
  /** The beginning of the JSON at `path` before the upgrade. */
  readonly before?: string
  /** The beginning of the JSON at `path` after the upgrade. */
  readonly after?: string
}

/** A failure that some instances have in common, with one of them as an example. */
export interface UpgradeFailure extends FailedUpgrade {
  /** How many instances fail in this way. */
  readonly instances: number
}

export interface RunOptions extends CallOptions {
  /** Ends `result` and `watch`, but not the run. Default: none. */
  readonly signal?: AbortSignal
}

/** Who calls a query function. The `signal` ends watches. */
export type QueryOptions = Omit<WatchOptions, 'payload' | 'pin' | 'ownedBy'>

export interface MethodView {
  /** The name of the method. */
  readonly name: string
  /** The parameters as the source has them: `seat: number`. */
  readonly parameters: readonly string[]
}

export interface VersionView {
  /** The number of the version. Each deploy of new code raises it. */
  readonly version: number
  /** SHA-256 of the code. */
  readonly hash: string
  /** Milliseconds since 1970. */
  readonly deployedAt: number
  /**
   * The share of the instances that it had reached when the next version replaced it, unless that
   * was all.
   */
  readonly percent?: number
  /** A rollback has taken this code back. */
  readonly isRolledBack?: true
  /** The version has changed an index, and all groups have built the new one. */
  readonly isIndexed?: true
  /** The class is a room with a grace period. */
  readonly hasGrace?: true
  /** The indexes that it declares, if any. */
  readonly indexes?: IndexDefinitions
  /** Present if its upgrade may change the entries of an index. */
  readonly trial?: UpgradeTrial
}

/** What a deploy has observed when it upgraded copies of the instances. */
export interface UpgradeTrial {
  /** How many copies it has upgraded. */
  readonly instances: number
  /** The hashes of the code that those copies had. */
  readonly from: readonly string[]
  /** The indexed fields that have changed in any of them. */
  readonly changes: readonly string[]
}

export interface ClassView {
  /** The name of the class. */
  readonly name: string
  /** Whether the class's instances are ordered objects. */
  readonly ordered: boolean
  /** The class is a [workflow](../build/workflows.md), and its instances are runs. */
  readonly isWorkflow?: true
  /** The public key of its [owner](../build/deploying.md#owners), if it has one. */
  readonly owner?: string
  /** The number of its first version, if an earlier class of this name was removed. */
  readonly firstVersion?: number
  /** The last ten, and earlier ones that may have instances. The latest comes last. */
  readonly versions: readonly VersionView[]
  /** The share of the instances that get the latest version. */
  readonly percent: number
  /** The version that the other instances get; the latest if there are none. */
  readonly stable: number
  /** The rollout is paused: instances that lack the latest version get `stable`. */
  readonly isPaused?: true
  /** The public methods of the latest version. */
  readonly methods: readonly MethodView[]
  /** The class's query functions, if it has indexes. */
  readonly queries?: readonly MethodView[]
  /** `upgrading`, `removing`: the sweep has not finished. */
  readonly state: 'current' | 'upgrading' | 'removing'
  /**
   * Present while the sweep waits for [migrations](../build/deploying.md#migrating-many-rows). A
   * status counts afresh.
   */
  readonly migrating?: Migrating
  /** Why the sweep cannot finish at present. It keeps trying. */
  readonly stalled?: string
  /**
   * From a deploy or a rollback: the public methods that the version before did not have. A first
   * version has none.
   */
  readonly newMethods?: readonly string[]
  /** From a deploy or a rollback: what might surprise the author in this step, each with advice. */
  readonly warnings?: readonly string[]
}

export interface Migrating {
  /** How many instances have not finished their migrations. */
  readonly instances: number
  /** How many of these instances have failed in their last batch. */
  readonly failing: number
}

export interface RunningMigration {
  /** The id of the instance. */
  readonly id: string
  /** The name of the migration. */
  readonly name: string
  /** The key of the last row that it has taken. */
  readonly after: string
}

export interface FailedUpgrade {
  /** The id of the instance. */
  readonly id: string
  /** The code of the error. */
  readonly code: string
  /** The message of the error. */
  readonly message: string
}

export interface FailingTimer {
  /** The id of the instance. */
  readonly id: string
  /** The name of the timer. */
  readonly name: string
  /** Ticks that have failed in a row. */
  readonly failures: number
  /** When it is tried again, in milliseconds since 1970. */
  readonly due: number
}

export interface ClassStatus extends ClassView {
  readonly versions: readonly (VersionView & {
    /** How many instances have this version. */
    readonly instances: number
  })[]
  /** How many instances the class has. */
  readonly instances: number
  /** Instances that are yet to get the version that they should have. */
  readonly outdated: number
  /** Up to 20 of these that the sweep could not upgrade. They keep working with their version. */
  readonly failures: readonly FailedUpgrade[]
  /** The number of timers whose last tick has failed. */
  readonly timersFailing: number
  /** Up to 20 of the timers whose last tick has failed. */
  readonly failingTimers: readonly FailingTimer[]
  /** With `migrating`: how far up to 20 instances have got. */
  readonly migrations?: readonly RunningMigration[]
  /** The class's indexes with the progress of their builds, if it has any. */
  readonly indexes?: readonly IndexStatus[]
  /**
   * Nodes that did not answer or refused, and groups that refused (`group 3`), so that instances
   * may be missing.
   */
  readonly silent: readonly string[]
  /** Some are `silent` because the network is open, and this node may list only its own part. */
  readonly isPartial?: true
}

export interface InstancesOptions {
  /** The `next` of the page before. */
  readonly next?: string
  /** Only the instances that are yet to get the version that they should have. Default: false. */
  readonly outdated?: boolean
}

export interface InstancesPage {
  /** The instances of this page. */
  readonly instances: readonly {
    /** The id of the instance. */
    readonly id: string
    /** The version of the class that the instance has. */
    readonly version: number
  }[]
  /**
   * Nodes that did not answer or refused, and groups that refused (`group 3`), so that instances
   * may be missing.
   */
  readonly silent: readonly string[]
  /** Some are `silent` because the network is open, and this node may list only its own part. */
  readonly isPartial?: true
  /** Present if there is another page. */
  readonly next?: string
}
