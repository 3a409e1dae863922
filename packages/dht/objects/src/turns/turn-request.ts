// The requests that start an event, and the questions that the core asks about them. Besides the
// requests of clients, there are three that the node makes itself: a merge, a tick of a timer, and
// a choice of replicas.
import {
  type Caller,
  type ClientRequest,
  isOrdered,
  type Key,
  type NodeId,
  type Timer
} from '@halley/model'

/** Replication has found concurrent versions that onMerge can merge. */
interface MergeRequest {
  readonly op: 'merge'
  readonly key: Key
}

/** A timer of the object may be due at this node. The event finds out which. */
export interface TickRequest {
  readonly op: 'tick'
  readonly key: Key
  readonly on: Timer['on']
}

/** Runs selectReplicas, which chooses the holders of extra copies from these nodes. */
export interface SelectRequest {
  readonly op: 'select'
  readonly key: Key
  readonly neighbors: readonly NodeId[]
}

/** A request, its caller, and whether the cluster requires a secret. */
interface RequestAtNode {
  readonly request: TurnRequest
  readonly caller: Caller
  readonly options: { readonly isClosed?: boolean }
}

/**
 * The request of an event. ../events/restricted.ts explains `restriction`. The last three have no
 * client.
 */
export type TurnRequest =
  | (ClientRequest & { readonly restriction?: 'no-side-effects' })
  | MergeRequest
  | TickRequest
  | SelectRequest

/** Whether the event runs for a watcher, so that it may change nothing. */
export function isForWatcher(request: TurnRequest): boolean {
  return request.op === 'get' && request.watching === true
}

/**
 * Whether the request is a deploy, or a dry run of one. A deploy gives the object new code and
 * keeps its state.
 */
export function deploys(request: TurnRequest): boolean {
  return request.op === 'put' && (request.over === 'deploy' || isDryRun(request))
}

/**
 * Whether the request is a dry run of a deploy. Its event must have no lasting effect. `over` is
 * the mode of a put (`PutMode`).
 */
export function isDryRun(request: TurnRequest): boolean {
  return request.op === 'put' && request.over === 'rehearse'
}

/**
 * Whether the request has the privileges of the object's owning node: the one through which the
 * object was put. In a cluster with a secret (`isClosed`), a deploy has these privileges through
 * any node.
 */
export function actsAsOwner(
  { request, caller, options }: RequestAtNode,
  owner: string | undefined
): boolean {
  return caller.id === owner || (options.isClosed === true && deploys(request))
}

export function pinOf(request: TurnRequest): string | undefined {
  return 'pin' in request ? request.pin : undefined
}

/** Whether the event has no client. */
export function isBackground({ op }: TurnRequest): boolean {
  return op === 'merge' || op === 'tick' || op === 'select'
}

/** Whether another instance or a query function reads the object (../ordered/reads.ts). */
export function isRead(request: { readonly op: string; readonly read?: true }): boolean {
  return request.read === true
}

/**
 * Whether the turn reads its object only once, when it has the object's lock. That suits the call
 * of an ordered object: reading takes no time, and a call always runs a handler.
 */
export function readsAtGate({ op, key }: TurnRequest): boolean {
  return op === 'call' && isOrdered(key)
}
