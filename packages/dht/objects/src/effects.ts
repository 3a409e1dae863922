// The effects of the objects core (objects.ts): what it asks others to do, since it does no I/O
// itself. The `sandbox.*` effects go to the driver, and the others to another part of the node.
// `turn` is the id of the event's execution (turn.ts), which the answer repeats. "Answered by"
// names the method of `Objects` that takes the answer.
import type { ClientResponse, Commit, Failure, Key, NodeId, ReadScope } from '@halley/model'
import type { Call, ReadCall, Resumption } from './handlers/calls.ts'
import type { Invocation, LateReply, LaterInvocation, LaterOutcome } from './handlers/invocation.ts'

/** A network operation that a handler requests. Answered by `called`. */
export interface CallEffect {
  readonly type: 'call'
  readonly turn: number
  /** The key of the object whose handler calls. */
  readonly key: Key
  /** The depth of nested calls: how many handlers are waiting for the result. */
  readonly depth: number
  readonly call: Call
}

export type ObjectsEffect = { readonly turn: number } & EffectContent

type EffectContent =
  /** Reads the object from its replicas. Answered by `reconciled` or `unread`. */
  | { readonly type: 'read'; readonly key: Key; readonly scope: ReadScope }
  /** Reads only this node's own copy. Answered by `refreshed` or `unread`. */
  | { readonly type: 'refresh'; readonly key: Key }
  /**
   * Runs a handler, and the first few of `laterInvocations` in the same job (batch.ts).
   * Answered by `finished`.
   */
  | {
      readonly type: 'sandbox.invoke'
      readonly invocation: Invocation
      readonly laterInvocations?: readonly LaterInvocation[]
    }
  /**
   * The turn has accepted the outcome that a batch had ready for it. Only now does that run count,
   * and appear in the object's log.
   */
  | {
      readonly type: 'sandbox.accepted'
      readonly invocation: Invocation
      readonly outcome: LaterOutcome
    }
  /** Resumes a suspended handler with the results of its calls. Answered by `finished`. */
  | { readonly type: 'sandbox.resume'; readonly resumption: Resumption }
  /** Discards a suspended handler. */
  | { readonly type: 'sandbox.drop'; readonly key: Key; readonly chain: string }
  /**
   * The result of a handler was refused, or the object is stuck. The failure is for the object's
   * log.
   */
  | {
      readonly type: 'sandbox.rejected'
      readonly key: Key
      readonly event: Invocation['event'] | 'stuck'
      readonly failure: Failure
      /** Tells the log which method it was. */
      readonly invocation?: Invocation
    }
  | CallEffect
  /** The method of the instance under `key` reads another one. Answered by `instanceRead`. */
  | { readonly type: 'readInstance'; readonly key: Key; readonly read: ReadCall }
  /**
   * The event's replies to earlier callers, addressed by their capabilities. Emitted once the
   * event's write is durable.
   */
  | { readonly type: 'reply'; readonly key: Key; readonly replies: readonly LateReply[] }
  /**
   * The object is to choose the nodes for its extra copies. That is a separate event, which runs
   * only if this node is the coordinator.
   */
  | { readonly type: 'select'; readonly key: Key }
  /**
   * The object has chosen these nodes. They are asked for leases, and are sent the copy if they
   * lack it.
   */
  | { readonly type: 'place'; readonly key: Key; readonly nodes: readonly NodeId[] }
  /**
   * The event is over and durable. These nodes, which accepted leases, are sent the resulting copy.
   */
  | { readonly type: 'spread'; readonly key: Key; readonly nodes: readonly NodeId[] }
  /**
   * Writes the commit. Answered by `committed` or `uncommitted`. `sharers`: the other turns whose
   * changes it includes (shared-commit.ts).
   */
  | { readonly type: 'commit'; readonly commit: Commit; readonly sharers?: readonly number[] }
  /** Asks the request's origin for permission to write. Answered by `permitted`. */
  | { readonly type: 'permit' }
  /**
   * A merge or a tick is over. `done`: the object was read and, if necessary, written, whatever the
   * handler's outcome. Otherwise `response` says why not. `failure` is that of the response, or the
   * reason why a merge that is done has left the versions as they were.
   */
  | {
      readonly type: 'ended'
      readonly done: boolean
      readonly response?: ClientResponse
      readonly failure?: Failure
    }
  /** The response to the event's client. */
  | { readonly type: 'respond'; readonly response: ClientResponse }
