// Chooses how a request is routed. Each kind of route is called a way. This is the best file of the
// package to read first.
//
// Any node accepts a request from its client; that node is the request's origin. The key's homes
// are the first N nodes of its preference list, and its coordinator is the first node of that list
// that is up. `plan` takes the first way in this table whose condition holds. Round trips are those
// of a get with R = 2. A write adds one for its copies, and one if it needs permission
// (permission.ts). An "ordinary get" asks a quorum for the object's answer, and not for its source
// or for a single copy. A watcher is a client that follows an object's changes.
//
//   local         If       the origin is the coordinator. Or it is a home, for a value with a
//   1 trip                 context.
//                 Then     it reads a quorum and runs the handlers.
//                 Failure  The next coordinator is asked.
//
//   short         If       it is an ordinary get, and R + W > N.
//   1 trip        Then     the origin asks R homes at once. One supplies the object, and the others
//                          confirm its versions.
//                 Failure  If onGet has side effects, or the homes disagree with a reply, the get
//                          takes one of the ways below.
//
//   with-copy     If       it is an ordinary get, a put or a delete, the origin is a home, and
//   1 trip                 R > 1.
//                 Then     as `forwarded`, but the origin sends its versions along, and they count
//                          towards the quorum.
//                 Failure  The next coordinator is asked.
//
//   forwarded     If       none of the above holds.
//   2 trips       Then     the coordinator reads a quorum and runs the handlers.
//                 Failure  The next coordinator is asked, unless this one has permission.
//
// Three more ways bypass `plan`:
//
//   ordered       If       the key is in the ordered key space (packages/ordered).
//   2 trips       Then     the leader of the key's Raft group runs the handlers.
//                 Failure  The origin finds the new leader and asks again.
//
//   one-replica   If       a handler gets its own object from nodes that it names (../calls.ts).
//   1 trip        Then     that node answers from its own copy.
//                 Failure  The handler gets that node's failure.
//
//   own-copy      If       the client asks for the copy of its own node.
//   no trip       Then     the origin answers from its copy, if that changes nothing.
//                 Failure  The client gets the failure.
//
// Handlers run only at homes, except a watcher's. So on the short way an origin that is no home can
// use a copy only of a plain value. For an object with an onGet, it asks the coordinator for the
// reply from its own copy instead (a "checked" get). One such get in 16 is forwarded, for read
// repair. replication/coordinate/short-reads.ts asks the homes in both cases.
//
// Only the coordinator may run a handler with side effects, so the short way and a put at another
// home are optimistic. Neither takes a retry, a request with conditions, or one that waits for a
// later reply. When a key's handlers turn out to rule one out, the origin remembers it
// (key-traits.ts), and after many such keys in a row it stops trying (decline-streaks.ts). In a
// network that is open to strangers only homes may read copies, so an origin that is no home
// forwards its gets. So does one that would have to dial a home: a connection costs far more than
// the short way saves. A visiting node of the overlay looks up only the homes, so it always asks
// for the reply.
//
// Invariant: `plan` changes nothing, and never chooses the same coordinator twice unless another
// one redirects to it.
//
// The other files of this folder, in the order in which a request passes them:
//
//   at the origin        intake.ts (proofs.ts, large-writes.ts, admission.ts)
//                        ──► origin.ts (route.ts, plan.ts)
//   at the coordinator   coordinator.ts (proofs.ts, admission.ts, receipts.ts, locks.ts)
//                        ──► the objects core ──► permission.ts
//   at the origin again  failover.ts and declining.ts, if it has failed; replies.ts, if the client
//                        waits for a later reply
import {
  type Caller,
  type ClientRequest,
  conditionsOf,
  isGetOrCall,
  type NodeId,
  type Quorum,
  replacesUnseen
} from '@halley/model'
import type { PreferenceList } from '@halley/replication'
import { declinedTrait, type KeyTraits } from './key-traits.ts'

export type Delivery =
  /** `isRestricted`: the origin is not the coordinator, so the request may have no side effects. */
  | { readonly via: 'local' | 'short'; readonly isRestricted?: true }
  /** The coordinator supplies its reply. */
  | { readonly via: 'short'; readonly to: NodeId }
  | { readonly via: 'with-copy'; readonly to: NodeId }
  /** `isCheckable`: the get could be checked, but it is the one in 16. */
  | { readonly via: 'forwarded'; readonly to: NodeId; readonly isCheckable?: true }

export type Way = Delivery['via'] | 'one-replica'

/** What the origin knows about itself and its peers. */
export interface OriginView {
  readonly self: NodeId
  readonly quorum: Quorum
  /** Homes show their copies only to each other (replication/replica/roles.ts). */
  readonly isOpenNetwork?: boolean | undefined
  /** The origin is a permanent visiting node of the overlay, and so looks up only a key's homes. */
  readonly knowsOnlyHomes?: boolean | undefined
  readonly traits: Pick<KeyTraits, 'has'>
  readonly isDown: (node: NodeId) => boolean
  /** Whether a message to the node would have to open a connection. Default: no. */
  readonly hasParted?: ((node: NodeId) => boolean) | undefined
  /** How many gets could have been checked so far. */
  readonly checkable: number
}

/** A request, and what has happened to it so far. */
export interface Progress {
  readonly request: ClientRequest
  readonly caller: Caller
  readonly list: PreferenceList
  /** Whether the origin has tried to serve it without being the coordinator. */
  readonly triedItself: boolean
  /** Coordinators that were asked. */
  readonly tried: ReadonlySet<NodeId>
}

/**
 * One get in this many is forwarded instead of checked, so that its coordinator finds and repairs
 * stale homes.
 */
const UNCHECKED_EVERY = 16

/**
 * The next way to try, or undefined if every coordinator was tried.
 *
 * @param redirect the coordinator that another one has named
 */
export function plan(
  progress: Progress,
  view: OriginView,
  redirect?: NodeId
): Delivery | undefined {
  const { request, list, tried } = progress
  if (mayServeItself(progress, view))
    return { via: request.op === 'put' ? 'local' : 'short', isRestricted: true }

  const { self, quorum, isDown } = view
  // Nodes that seem to be down are tried last.
  const to =
    redirect ??
    list.find((node) => !tried.has(node) && !isDown(node)) ??
    list.find((node) => !tried.has(node))
  if (to === undefined) return undefined
  if (to === self) return { via: 'local' }

  const homes = list.slice(0, quorum.n)
  if (homes.includes(self)) {
    const isWrite = request.op === 'put' || request.op === 'delete'
    const savesRead = (isWrite || isOrdinaryGet(request)) && quorum.r > 1
    return { via: savesRead ? 'with-copy' : 'forwarded', to }
  }

  const isCheckable =
    mayReadCopies(homes, view) && homes.includes(to) && mayBeChecked(progress, view)
  if (!isCheckable) return { via: 'forwarded', to }
  const isSample = (view.checkable + 1) % UNCHECKED_EVERY === 0
  return isSample ? { via: 'forwarded', to, isCheckable: true } : { via: 'short', to }
}

/**
 * Whether an origin that is not among the homes may ask them for their copies. It may not on an
 * open network, or if it would have to dial one of them.
 */
function mayReadCopies(
  homes: readonly NodeId[],
  { isOpenNetwork, hasParted }: OriginView
): boolean {
  return !isOpenNetwork && !(hasParted && homes.some(hasParted))
}

/** Whether an origin that is not the coordinator may read the copies, and answer from them. */
function mayServeItself(progress: Progress, view: OriginView): boolean {
  const { self, quorum, knowsOnlyHomes, traits, isDown } = view
  const { request, caller, list, triedItself, tried } = progress
  if (triedItself || tried.size > 0 || needsCoordinator(request, caller)) return false
  const { n, r, w } = (request.op === 'put' ? request.quorum : undefined) ?? quorum
  // If quorums do not overlap, only the coordinator is sure to see the latest write.
  if (r + w <= n) return false
  const homes = list.slice(0, quorum.n)
  if (!homes.includes(self) && (knowsOnlyHomes || !mayReadCopies(homes, view))) return false
  if (!isOrdinaryGet(request) && !(isDynamoPut(request) && list.slice(0, n).includes(self)))
    return false
  const coordinator = list.find((node) => !isDown(node))
  return coordinator !== self && !traits.has(request.key, declinedTrait(request))
}

/** Whether the get may be answered from the coordinator's own copy, and checked by other homes. */
function mayBeChecked(
  { request, caller }: Progress,
  { quorum: { n, r, w }, traits }: OriginView
): boolean {
  if (r < 2 || r + w <= n || needsCoordinator(request, caller)) return false
  return (
    isOrdinaryGet(request) && !('watching' in request) && !traits.has(request.key, 'check declined')
  )
}

/**
 * Whether the request is a put of a plain value with a context. Any home may coordinate that, as in
 * Dynamo. Puts without a context all go to the coordinator, so that each replaces the last.
 */
function isDynamoPut(request: ClientRequest): boolean {
  return request.op === 'put' && request.code === undefined && !replacesUnseen(request)
}

/**
 * Whether the request is a get of the object's answer from a quorum, and not of its source or of a
 * single copy.
 */
function isOrdinaryGet(request: ClientRequest): boolean {
  return isGetOrCall(request) && request.alone !== true && !('source' in request)
}

/** Whether only the coordinator may serve the request, which rules out the optimistic ways. */
function needsCoordinator(
  request: ClientRequest,
  { attempt, capability, object }: Caller
): boolean {
  // Two nodes that evaluate a condition at the same time could both find it true.
  if (conditionsOf(request) !== undefined) return true
  // Only the coordinator remembers answers for retries. The first attempt at a get gets there
  // anyway if it has a side effect.
  const isFirstGet = isGetOrCall(request) && attempt?.elapsedMs === 0 && attempt.after === undefined
  if (attempt !== undefined && !isFirstGet) return true
  // A later reply is sent by a handler at the coordinator. An object that calls itself would wait
  // here for its own handler to end.
  return capability !== undefined || object === request.key
}
