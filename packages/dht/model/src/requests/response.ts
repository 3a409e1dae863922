// The responses to the requests of clients (request.ts). A response either has `ok: true` and the
// result of its operation, or a failure.

import type { Millis } from '@halley/basics'
import type { Totals } from '../record/attachments.ts'
import type { SignedEntry } from '../record/entries.ts'
import type { Key } from '../record/key.ts'
import type { Quorum } from '../record/quorum.ts'
import type { Timer, TimerFailure } from '../record/timer.ts'
import type { UpgradeFailure } from '../record/upgrade-failure.ts'
import type { Dot, VersionVector } from '../record/version.ts'
import type { EncodedValue } from '../values/value.ts'
import type { Failure } from './failure.ts'
import type { OutboxSummary } from './mail.ts'
import type { NodeId } from './request.ts'
import type { Stuck } from './stuck.ts'

/** The resources that the handlers of a request have used. All numbers are 0 if no handler ran. */
export interface Usage {
  /** The bytecode instructions that were run. */
  readonly instructions: number
  /** The work of built-in functions, which run no bytecode. */
  readonly steps: number
  /** The peak, in bytes. */
  readonly memory: number
}

export const NO_USAGE: Usage = Object.freeze({ instructions: 0, steps: 0, memory: 0 })

/** One version, as a client sees it. */
export interface Reply {
  readonly value: EncodedValue
  readonly dot: Dot
  /** The handler returned nothing, but can reply later, because the request had a capability. */
  readonly silent?: true
  readonly ownedBy?: string
  /**
   * The version is a sibling, but another one is the value: a later write without a context, or the
   * object that outranks it.
   */
  readonly yields?: true
  /** The version conflicts with one that cannot reply, because its upgrade has failed. */
  readonly isPartial?: true
}

/** Whether the replies conflict. If they do not, the last one is the object's value. */
export function isConflict(replies: readonly Reply[]): boolean {
  return replies.some(
    ({ yields, isPartial }, at) => isPartial || (!yields && at < replies.length - 1)
  )
}

/** One version, as an operator sees it: without its state and its code. */
export interface VersionSummary {
  /** The id of the write that has made this version. */
  readonly dot: Dot
  /** `tombstone` if the version records a deletion. */
  readonly kind: 'value' | 'tombstone'
  /** The SHA-256 of the code, in hex. Absent for a plain value. */
  readonly codeHash?: string
  /** The node whose client put it. */
  readonly owner?: string
  /** The public key whose holder has deployed the code. */
  readonly ownedBy?: string
  /** The key that alone may deploy from now on, or `nobody`. */
  readonly handedTo?: string
  /** The names of the handlers that the code defines. */
  readonly handlers: readonly string[]
  /** The size of the encoded state, in bytes. */
  readonly stateBytes: number
  /** Absent if it has no rows. */
  readonly rows?: Totals
  /** The timers that are set. */
  readonly timers?: readonly Timer[]
  /** Why ticks of its timers have failed. */
  readonly timerFailures?: readonly TimerFailure[]
  /**
   * Why a concurrent deploy could not upgrade this version. It is kept, but its code does not run.
   */
  readonly upgradeFailure?: UpgradeFailure
  /** When the version was written, in milliseconds since 1970. */
  readonly writtenAt: Millis
  /** When the version expires, in milliseconds since 1970. Absent if it has no lifetime. */
  readonly expiresAt?: Millis
}

/** The copy of one node. */
export interface ReplicaSummary {
  /** The id of the node. */
  readonly node: NodeId
  /**
   * `home`: one of the N. `fallback`: stands in for a home that is down. `leased`: the object has
   * chosen this node for a further copy.
   */
  readonly role: 'home' | 'fallback' | 'leased'
  /** Absent if the node did not answer. */
  readonly versions?: readonly Dot[]
}

interface SuccessResponse {
  readonly ok: true
  /** The id of the node that coordinated the request. */
  readonly coordinator: NodeId
  readonly context: VersionVector
  readonly usage: Usage
}

/**
 * A method that a method or a query function awaits of another instance
 * (dht/objects/src/ordered/reads.ts).
 */
export interface InstanceRead {
  /** `CLASS/ID` */
  readonly key: Key
  /** `[method, ...arguments]` */
  readonly payload: EncodedValue
}

export interface SeenRead extends InstanceRead {
  /** SHA-256 of the result, or of the error. */
  readonly digest: string
  /** The revision of the instance that gave the result. 0 for an error. */
  readonly revision: number
}

interface WatchedResponse {
  /**
   * For the watcher of a method: the other instances that the method has read. Absent if there are
   * none.
   */
  readonly reads?: readonly SeenRead[]
}

export interface GetResponse extends SuccessResponse, WatchedResponse {
  readonly op: 'get'
  /** One for each concurrent version. Empty if there is no object. */
  readonly replies: readonly Reply[]
  /**
   * The answer to a checked get (packages/dht/request-path/src/request/plan.ts): it comes from the
   * coordinator's own copy.
   */
  readonly alone?: true
}

export interface WriteResponse extends SuccessResponse {
  readonly op: 'put' | 'delete'
  /** The versions that the request has made. Empty if the object decided to stay as it was. */
  readonly dots: readonly Dot[]
  /** For a put with a signature: whether the coordinator accepts it as an operator's. */
  readonly signed?: boolean
  /** What a handler gave to comet.answer. */
  readonly value?: EncodedValue
  /** For a put: the hash of the code that the latest version has now. Absent if it has none. */
  readonly code?: string
  /** For a put with a lifetime: no version has taken it. */
  readonly ttlIgnored?: true
  /** For a put: all versions that are there now, if there are several. */
  readonly concurrent?: readonly Dot[]
  /** Of an owned key: `value`, decoded. The node still uses these objects. It is never sent. */
  readonly entries?: readonly SignedEntry[]
}

/** One budget of an object, in microseconds or in bytes. */
export interface BudgetSummary {
  /** What was used in about the last minute. */
  readonly spent: number
  /** The current allowance per minute, after any penalty. */
  readonly allowed: number
  /**
   * The usual budget is divided by this number, 1 to 16. It grows when the budget is used up again
   * and again.
   */
  readonly penalty: number
  /** In how many milliseconds handlers may run again; 0 if they may run now. */
  readonly waitMs: Millis
}

/** How many network operations handlers may start. */
interface OperationsSummary {
  /** How many may be started now. */
  readonly left: number
  /** The most that can be left. */
  readonly allowed: number
}

/** Disk space, in bytes. */
interface StorageSummary {
  /** The size of the object, including its replica-local state. */
  readonly objectBytes: number
  /** The size of all objects of its owner. */
  readonly ownerBytes: number
  /** The owner's quota. */
  readonly allowed: number
}

/** What an object and all objects of its owner have used at the node that answers. */
export interface BudgetUsage {
  /** The CPU time of the object's handlers, in microseconds. */
  readonly cpuMicros: BudgetSummary
  /** The bytes of the object's replies, messages and webhooks. */
  readonly bytes: BudgetSummary
  /** The CPU time of all objects of its owner, in microseconds. */
  readonly ownerCpuMicros: BudgetSummary
  /** The bytes of the replies, messages and webhooks of all objects of its owner. */
  readonly ownerBytes: BudgetSummary
  /** The network operations that the object's handlers may start. */
  readonly operations: OperationsSummary
  /** The network operations that all objects of its owner may start. */
  readonly ownerOperations: OperationsSummary
  /** The storage that the object and its owner use. */
  readonly storage: StorageSummary
}

export interface InspectResponse extends SuccessResponse {
  readonly op: 'inspect'
  /** The stored versions, including tombstones. There are several if writes were concurrent. */
  readonly versions: readonly VersionSummary[]
  /** The nodes that should have a copy, and the versions that each has. */
  readonly replicas: readonly ReplicaSummary[]
  /** The object's N, R and W. */
  readonly quorum: Quorum
  /** What the object and its owner have used of their budgets, at the node that answers. */
  readonly spent: BudgetUsage
  /** For an ordered object whose messages or webhooks wait, or have failed. */
  readonly outbox?: OutboxSummary
  /** The caller may not see the sends of the outbox, which its group adds. It is never sent. */
  readonly hidesSends?: true
  /** Present if the object is stuck. */
  readonly stuck?: readonly Stuck[]
}

export interface FailedResponse extends WatchedResponse {
  readonly ok: false
  readonly failure: Failure
}

export type ClientResponse = GetResponse | WriteResponse | InspectResponse | FailedResponse

export function readsOf(response: ClientResponse): readonly SeenRead[] | undefined {
  return (response as WatchedResponse).reads
}
