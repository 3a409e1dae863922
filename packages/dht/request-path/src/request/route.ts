// The state of a request at its origin, the node that the client asked. origin.ts advances it, and
// failover.ts records the failures of its coordinators.
import type { Caller, Cancel, Failure, Millis, NodeId } from '@halley/model'
import type { Check, PreferenceList } from '@halley/replication'
import { mayWriteUnasked } from './permission.ts'
import type { Progress } from './plan.ts'

type RouteState =
  /** The origin looks up the key's preference list, or waits until it has joined the network. */
  | 'locating'
  /** The origin tries to serve the request itself, although it is not the coordinator. */
  | 'serving'
  /** A coordinator has the request, and may still be replaced by the next one. */
  | 'asking'
  /** The coordinator has permission to write. It is replaced only if it declines. */
  | 'permitted'
  | 'answered'

export interface Route extends Progress {
  readonly id: number
  readonly startedAt: Millis
  /** When it fails with TIMEOUT. */
  readonly until: Millis
  state: RouteState
  /** The only node whose answer counts now. */
  asked: NodeId | undefined
  /**
   * Present while the coordinator may reply from its own copy, which other homes have to confirm.
   */
  check: Check | undefined
  list: PreferenceList
  /** Whether the key was looked up a second time, because the list seemed outdated. */
  wasRelocated: boolean
  /** Whether this node was joining when it looked up `list`. */
  wasJoining: boolean
  triedItself: boolean
  readonly tried: Set<NodeId>
  /** Whether the request has followed one coordinator's advice to ask another. */
  wasRedirected: boolean
  /** What the client is told if no further node serves it. */
  refusal: Failure | undefined
  /** The coordinators that have refused it. */
  refusers: readonly NodeId[]
  /**
   * How many of them have declined: they failed for a reason of their own, and did nothing
   * (declining.ts).
   */
  declines: number
  /** The kind of that reason, which the next coordinator is told. */
  mark: string | undefined
  /**
   * Those that have declined this retry, and have run none of its earlier attempts. Later
   * coordinators need not doubt because of them (receipts.ts).
   */
  cleared: NonNullable<Caller['cleared']>
  /**
   * A node that was asked earlier fell silent, or its disk failed after it may have sent copies.
   */
  mayHaveRun: boolean
  /** A node that declined has said that the request may take effect all the same. */
  isOutcomeUnknown: boolean
  /**
   * How often permission was granted, and not given back. It is counted apart from `state`, for
   * assertions.
   */
  grants: number
  readonly cancelTimeout: Cancel
  /**
   * Cancels the one other deadline: that of the next ping, or of the wait for a handshake or for
   * the join.
   */
  cancelWait: Cancel
}

type RouteStart = Pick<
  Route,
  'id' | 'request' | 'caller' | 'startedAt' | 'until' | 'wasJoining' | 'cancelTimeout'
>

export function newRoute({
  id,
  request,
  caller,
  startedAt,
  until,
  wasJoining,
  cancelTimeout
}: RouteStart): Route {
  return {
    id,
    request,
    caller,
    startedAt,
    until,
    state: 'locating',
    asked: undefined,
    check: undefined,
    list: [],
    wasRelocated: false,
    wasJoining,
    triedItself: false,
    tried: new Set(),
    wasRedirected: false,
    refusal: undefined,
    refusers: [],
    declines: 0,
    mark: undefined,
    cleared: [],
    mayHaveRun: false,
    isOutcomeUnknown: false,
    grants: 0,
    cancelTimeout,
    cancelWait: () => {}
  }
}

/**
 * Gives the route a new preference list. What the nodes of the outdated one have said does not
 * count against these.
 */
export function replaceList(route: Route, list: PreferenceList): void {
  route.list = list
  route.tried.clear()
  route.refusal = undefined
  route.refusers = []
  route.declines = 0
  route.cleared = []
  route.wasRedirected = false
}

/** Whether a coordinator that the origin has given up on may still make the write. */
export function isInDoubt({ mayHaveRun, request }: Route): boolean {
  return mayHaveRun && mayWriteUnasked(request)
}
