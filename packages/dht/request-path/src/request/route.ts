// The state of a request at its origin, the node that the client asked. origin.ts advances the
// `Route`, and has a diagram of its states. failover.ts keeps its `Failures`, which stay empty if
// the first node serves the request.

import type { Cancel, Millis } from '@halley/basics'
import type { Caller, ClientRequest, Failure, NodeId } from '@halley/model'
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

// Every request has a route, so all share these initial values.
const NONE: readonly never[] = []
const NO_DEADLINE: Cancel = () => {}

export class Route implements Progress {
  readonly id: number
  readonly request: ClientRequest
  readonly caller: Caller
  readonly startedAt: Millis
  readonly timesOutAt: Millis
  state: RouteState = 'locating'

  // ── locating ──

  /** The key's homes, followed by their fallbacks. */
  list: PreferenceList = NONE
  /** A list that seems outdated is looked up again, but only once. */
  hasLookedUpAgain = false
  /** A node that is still joining the network may not know the key's homes yet. */
  wasLocatedWhileJoining = false

  // ── serving, asking ──

  /** The only node whose answer counts now. */
  asked: NodeId | undefined
  /** The coordinators that were asked. */
  readonly tried = new Set<NodeId>()
  /** The origin tries to serve a request itself at most once. */
  triedItself = false
  /**
   * For a checked get (plan.ts): the function that asks the other homes to confirm the
   * coordinator's reply.
   */
  check: Check | undefined
  readonly failures = new Failures()
  /** The permissions to write that are in force. Assertions check that there is at most one. */
  grants = 0

  // ── deadlines ──

  cancelTimeout = NO_DEADLINE
  /** Cancels the one other deadline: the next ping, or the next check whether the join is over. */
  cancelWait = NO_DEADLINE

  constructor(id: number, request: ClientRequest, caller: Caller, now: Millis, timeoutMs: Millis) {
    this.id = id
    this.request = request
    this.caller = caller
    this.startedAt = now
    this.timesOutAt = now + timeoutMs
  }

  /** Whether a coordinator that the origin has given up on may still make the write. */
  get isInDoubt(): boolean {
    return this.failures.mayHaveRun && mayWriteUnasked(this.request)
  }

  /** Starts over with a new preference list. */
  replaceList(list: PreferenceList): void {
    this.list = list
    this.tried.clear()
    this.failures.forgetRefusals()
  }
}

/**
 * What the origin has learnt from the nodes that did not serve the request. A node "declines" if it
 * fails for a reason of its own, and has done nothing (declining.ts).
 */
class Failures {
  // ── refusals, by the nodes of the current list ──

  /** What the client is told if no further node serves it. */
  refusal: Failure | undefined
  refusers: readonly NodeId[] = NONE
  /** How many of the refusals were declines. */
  declines = 0
  /** How often the origin has followed a coordinator's advice to ask another. */
  redirects = 0
  /**
   * The nodes that have declined this retry, and have run none of its earlier attempts. The next
   * coordinator is told, so that it can rule them out (receipts.ts).
   */
  cleared: NonNullable<Caller['cleared']> = NONE

  // ── what stays true with a new list ──

  /** Why a node has declined. The next coordinator is told. */
  declineMark: string | undefined
  /** A node fell silent, or its disk failed after it may have sent copies. */
  mayHaveRun = false
  /** A node that refused has said that the request may take effect all the same. */
  isOutcomeUnknown = false

  forgetRefusals(): void {
    this.refusal = undefined
    this.refusers = NONE
    this.declines = 0
    this.redirects = 0
    this.cleared = NONE
  }
}
