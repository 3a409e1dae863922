// The input and the outcome of a handler, with encoded values. The sandbox's contract
// (sandbox/src/contract.ts) has the same types with decoded values, and the driver
// translates between the two.
//
// An object has two kinds of data. Its state (`this` in a handler) is replicated. Its `local` is
// private to one replica, and is never sent.

import type { Millis } from '@halley/basics'
import {
  type AttachmentChange,
  type Attachments,
  type Broadcast,
  type Caller,
  type Dated,
  type EncodedValue,
  type Failure,
  isOrdered,
  type Key,
  type Mail,
  type NodeId,
  type RecordDeclaration,
  type RemovedFields,
  type RowUsage,
  type Send,
  type Tick,
  type Timer,
  type Usage,
  type Written
} from '@halley/model'

/**
 * One run of a handler. The event `get` runs onGet, and so on. `load` runs no handler: it checks
 * the code, and yields the initial state.
 */
export interface Invocation {
  readonly key: Key
  readonly source: string
  /** An operator's signature of the code, if there is one. */
  readonly signature?: string
  /** SHA-256 of the source. */
  readonly hash: string
  /** An operator has deployed the code (../budgets/trust.ts), so it has a server's limits. */
  readonly isDeployed?: true
  readonly event:
    | 'load'
    | 'put'
    | 'update'
    | 'get'
    | 'delete'
    | 'merge'
    | 'timer'
    | 'select'
    | 'upgrade'
    | Mail['event']
  /** The `get` runs a method for a call. */
  readonly isCall?: true
  /**
   * The client has a page's token. Only a workflow can rely on this
   * (dht/model/src/record/instance.ts).
   */
  readonly isVisitor?: true
  readonly caller: Caller
  /** The argument of a get or a delete, or what a class is to do in an upgrade. */
  readonly payload?: EncodedValue | undefined
  /**
   * The new object's state, for `update`. The state under the former code, for `upgrade`. The
   * argument of `message` and `answer`.
   */
  readonly incoming?: EncodedValue
  /** The concurrent versions, in the order of their dots, for `merge`. */
  readonly siblings?: readonly MergedVersion[]
  /** The nodes to choose from, for `select`: nearest first. */
  readonly neighbors?: readonly NodeId[]
  /** For `timer`. */
  readonly timer?: Tick
  /**
   * The message of a failure may quote a hidden state, so it stays out of the log, which every
   * reader can see.
   */
  readonly isConfidential?: true
  /**
   * The object's state; for `merge`, that of the latest version. If absent, the state is the data
   * that the code itself declares.
   */
  readonly state?: EncodedValue
  /**
   * If the object has crdt fields: `state` as it is stored, with their bookkeeping
   * (../events/crdt.ts).
   */
  readonly tracked?: Dated
  /** For a merge: the types of those fields have not merged all concurrent changes. */
  readonly isInexact?: true
  /** This replica's private data. Absent if it has none. */
  readonly local?: EncodedValue
  /**
   * The handler fails with LOCAL_WITHHELD as soon as it uses `local`, because this node is not the
   * coordinator, or the object is ordered and so has no `local`.
   */
  readonly withholdLocal?: true
  /**
   * If the key has rival objects (rivals.ts): the incarnation whose `local` the handler gets, or
   * null if the handler's code is not stored yet.
   */
  readonly rival?: string | null
  /** The handler runs on this node's copy alone. If it fails, it runs again after a quorum read. */
  readonly onCopyAlone?: true
  /**
   * The run has no effects. It only asks a class for its fields (../classes/class-upgrade.ts), or
   * shows what a handler would do.
   */
  readonly isTrial?: true
  /**
   * What an ordered object stores beside its state, such as rows. Includes the changes of the
   * event's earlier handlers.
   */
  readonly attachments?: Attachments
  /**
   * Names the heap that belongs to this state and these attachments, if the object keeps one
   * (cache-stamps.ts).
   */
  readonly cacheStamp?: number
  /** The handler's clock, in milliseconds since the epoch. */
  readonly time: Millis
  /**
   * The seed of the handler's randomness. Computing it takes a hash, which a get from the cache
   * does not need.
   */
  readonly seed: () => string
}

/**
 * A later invocation of a batch (batch.ts). Its other fields are those of the first, with the
 * changes of the successful invocations before it.
 */
export type LaterInvocation = Pick<Invocation, 'caller' | 'time' | 'seed'> & {
  readonly payload: Invocation['payload']
}

/** The invocations of a batch. Each has the state of the first. */
export function batchOf(first: Invocation, later: readonly LaterInvocation[]): Invocation[] {
  return [
    first,
    ...later.map(({ caller, payload, time, seed }) => ({ ...first, caller, payload, time, seed }))
  ]
}

/** A version as onMerge sees it, the same at every replica. */
export interface MergedVersion {
  readonly state: EncodedValue
  /** The version's name, as clients see it. */
  readonly version: string
  /** By the clock of the coordinator that wrote it. */
  readonly writtenAt: Millis
  /** It belongs to an outranked rival (rivals.ts). */
  readonly rival?: true
}

/**
 * comet.setTimer, comet.clearTimer. The first tick is at `at`, or `after` this many milliseconds,
 * or one interval.
 */
export type TimerAction =
  | {
      readonly type: 'set'
      readonly name: string
      readonly after?: Millis
      readonly at?: Millis
      readonly every?: Millis
      readonly on: Timer['on']
      /**
       * The timer may be due sooner than `timerLeastMs`. Only for a room, and for the run of a
       * workflow, whose journal bounds its ticks.
       */
      readonly isExact?: true
    }
  | { readonly type: 'clear'; readonly name: string }

/**
 * What a handler's return value means for the request.
 *
 * - `refuse`: the request fails, and nothing changes. onPut, onUpdate or onUpgrade returned null,
 *   or onDelete did not return true.
 * - `keep`: the event takes effect, with the handler's changes.
 */
export type Decision = 'keep' | 'refuse'

/** comet.reply: an answer to a waiting client, of an earlier event or of this one. */
export interface LateReply {
  /** The reply token of the waiting client, which a handler has received as `caller.capability`. */
  readonly capability: string
  readonly data: EncodedValue
}

/** What a run has used, whether or not it has succeeded. */
interface Costs {
  readonly usage: Usage
  /** The cost of decoding a large input, in steps: the sandbox's unit for work in native code. */
  readonly loading?: number
  /** Absent if the handler used no rows. */
  readonly rows?: RowUsage
  /** Measured microseconds. Absent if not measured. */
  readonly micros?: number
}

export interface Succeeded extends Costs {
  readonly ok: true
  readonly decision: Decision
  readonly state: EncodedValue
  readonly stateChanged: boolean
  readonly local: EncodedValue
  readonly localChanged: boolean
  /** The answer to this event's caller. */
  readonly reply?: EncodedValue
  /** The object asked to be deleted. */
  readonly deleteSelf: boolean
  /** Replies to earlier callers, in order. Absent if there are none. */
  readonly replies?: readonly LateReply[]
  /** Timers that the handler set or cleared, in order. Absent if there are none. */
  readonly timers?: readonly TimerAction[]
  /** Changes of the object's attachments. Absent if there are none. */
  readonly attached?: readonly AttachmentChange[] | undefined
  /** Messages and webhooks, in order. Absent if there are none. */
  readonly sends?: readonly Send[]
  /**
   * Present, though perhaps empty, if the handler has broadcast or has changed a connection of its
   * room.
   */
  readonly broadcasts?: readonly Broadcast[] | undefined
  /** The names of the handlers that the code defines. */
  readonly handlers: readonly string[]
  /** The types of the object's crdt fields, if the event has created or upgraded its state. */
  readonly declaration?: RecordDeclaration
  /** Why these types are refused in new code. Stored code keeps running with them. */
  readonly missingType?: Failure
  /** The parts of those fields that the handler has written, perhaps without changing them. */
  readonly written?: Written
  /** After the upgrade of a class: the fields to remember with the new code. */
  readonly removed?: RemovedFields
  /** Names the heap that the run has left, if the object keeps one. */
  readonly cacheStamp?: number
  /** The handler has waited for the network, and has read the clock before or after that. */
  readonly hasReadClock?: true
  /**
   * The code has crdt fields and no onMerge of its own, so nobody has decided what their types
   * leave open.
   */
  readonly isDefaultMerge?: true
  /**
   * The crdt types have left something open in such a default merge, so the versions stay siblings.
   */
  readonly isConflict?: true
  /** The code is signed by an operator whom this node knows. */
  readonly privileged?: true
  /**
   * A cache hit: the outcome comes from the cache of gets, and nothing was run. The name is part of
   * the public interface.
   */
  readonly remembered?: true
}

/** The invocation failed: it changes nothing, replies nothing and does nothing. */
export interface Failed extends Costs {
  readonly ok: false
  readonly failure: Failure
}

export type Outcome = Succeeded | Failed

/**
 * The outcome of a later invocation of a batch. It may yet be discarded, so the object's log has
 * not seen it.
 */
export type LaterOutcome = Outcome & {
  /**
   * Writes the run's log lines into the object's log. The core never calls it, but passes it back
   * in `sandbox.accepted`.
   */
  readonly writeLog?: () => void
}

/** The failure of a handler that used `local` where `withholdLocal` is set. */
export const LOCAL_WITHHELD = 'LOCAL_WITHHELD'

/** Whether the handler has side effects besides its reply. */
export function hasSideEffects(outcome: Succeeded): boolean {
  const { stateChanged, localChanged, deleteSelf, timers, replies, attached, sends } = outcome
  return (
    stateChanged ||
    localChanged ||
    deleteSelf ||
    (timers ?? replies ?? attached ?? sends) !== undefined
  )
}

/**
 * Whether this was an optimistic run that the coordinator has to repeat (../events/restricted.ts).
 * Such a run is not reported.
 *
 * An ordered object has no optimistic runs; its `local` is always withheld. Side effects fail a
 * watcher's run at any node, so they are no reason to repeat the run.
 */
export function willBeRerun(
  { key, caller, withholdLocal, onCopyAlone }: Invocation,
  outcome: Outcome
): boolean {
  if (withholdLocal !== true || isOrdered(key)) return false
  if (!outcome.ok) return onCopyAlone === true || outcome.failure.code === LOCAL_WITHHELD
  return caller.watching !== true && hasSideEffects(outcome)
}

type Parts = { readonly [Name in 'replies' | 'attached' | 'sends']: NonNullable<Succeeded[Name]> }

/**
 * The replies to earlier callers, the changes of attachments, or the sends of all successful
 * invocations.
 */
export function allOf<Name extends keyof Parts>(
  outcomes: readonly Outcome[],
  name: Name
): Parts[Name] {
  let all: readonly unknown[] = []
  for (const outcome of outcomes) {
    const parts = outcome.ok ? outcome[name] : undefined
    if (parts !== undefined) all = all.length === 0 ? parts : all.concat(parts)
  }
  return all as Parts[Name]
}
