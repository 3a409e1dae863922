// Decides what a request's origin (origin.ts) does when a coordinator fails: it asks the next one,
// or tells the client. This file sends nothing itself.
//
//   decline  A coordinator has failed for a reason of its own, and has done nothing. So the next
//            one may serve the request (declining.ts).
//   mark     What makes a failure a decline: the digest of the node's limits if it has reached one,
//            and otherwise TROUBLE.
//   doubt    A node has not run a retry, because an earlier attempt may have taken effect without
//            its knowledge (receipts.ts).
//
// Invariants:
// 1. A coordinator that has permission to write is replaced only if it declines.
// 2. The client is never told that nothing was written while a coordinator that fell silent may
//    still make the write.
import {
  type Failure,
  HEDGE_DECLINED,
  type NodeId,
  OUTCOME_UNKNOWN,
  withUnknownOutcome
} from '@halley/model'
import { effectOf } from '@halley/model/retries'
import type { Replication, ReplicationOptions } from '@halley/replication'
import type { Parts } from '../parts.ts'
import { isLimit, isNodesOwn, OUT_OF_SERVICE, TROUBLE, unmarked } from './declining.ts'
import { declinedTrait } from './key-traits.ts'
import type { Route } from './route.ts'

interface FailoverInit extends Pick<Parts, 'self' | 'traits' | 'limits'> {
  readonly options: Pick<ReplicationOptions, 'quorum' | 'requestTimeoutMs'>
  readonly replication: Pick<Replication, 'counts'>
}

export type Decision =
  /** The origin could not serve the request itself, and asks the first coordinator. */
  | { readonly do: 'ask first' }
  /** `redirect` is the coordinator that the failed one has named. */
  | { readonly do: 'ask next'; readonly redirect?: NodeId }
  | { readonly do: 'fail'; readonly failure: Failure }

/**
 * Failures of an origin that serves a request itself, which might not recur at the coordinator.
 * Nothing was written.
 */
const ORIGIN_FAILURES: ReadonlySet<string> = new Set([
  ...OUT_OF_SERVICE,
  HEDGE_DECLINED,
  'READ_QUORUM_UNMET'
])

/** Failures that do not promise the client that nothing was written. */
const INCONCLUSIVE: ReadonlySet<string> = new Set([
  ...OUT_OF_SERVICE,
  'TIMEOUT',
  'NO_REPLICA',
  'READ_QUORUM_UNMET',
  'WRITE_QUORUM_UNMET',
  'CONTEXT_AHEAD'
])

export class Failover {
  readonly #init: FailoverInit

  constructor(init: FailoverInit) {
    this.#init = init
  }

  /** The node that was asked has answered with a failure. */
  failed(route: Route, by: NodeId, marked: Failure): Decision {
    const { failures } = route
    const { failure, mark, cleared } = unmarked(marked)
    const isDecline = mark !== undefined
    if (route.state === 'permitted') {
      if (!isDecline) return refuse(route, failure)
      // A decline gives the permission back.
      route.grants--
      route.state = 'asking'
    }
    // A node whose disk has failed may have sent copies to others before.
    if (failure.code === 'STORAGE_FAILED') {
      if (!isDecline) failures.mayHaveRun = true
      if (failure.details?.outcome !== undefined) failures.isOutcomeUnknown = true
    }

    if (route.state === 'serving' && (isDecline || ORIGIN_FAILURES.has(failure.code)))
      return this.#originFailed(route, failure, mark)
    const decider = failure.code === 'NO_REPLICA' ? failure.details?.decides : undefined
    if (typeof decider === 'string') return this.#redirected(route, decider, failure)

    failures.refusers = [...failures.refusers, by]
    if (OUT_OF_SERVICE.has(failure.code)) {
      if (failures.declines === 0) failures.refusal = failure
      return { do: 'ask next' }
    }

    // A doubt about a first attempt (only a retry has an `elapsedMs` above 0) means that its own
    // retry has overtaken it. Such an attempt must not go on to a node that might miss the retry's
    // receipt.
    if (isDoubt(failure) && !route.caller.attempt?.elapsedMs) return refuse(route, failure)
    if (cleared !== undefined) failures.cleared = [...failures.cleared, [by, cleared]]
    // A node in doubt that has not cleared the retry (receipts.ts) may have run an attempt. So even
    // a refusal that a later node remembers does not prove that nothing was written.
    if (cleared === undefined && isDoubt(failure)) failures.isOutcomeUnknown = true

    const hasDoneNothing = isDecline || isDoubt(failure) || isHarmless(route, failure)
    return hasDoneNothing
      ? this.#declined(route, by, failure, mark ?? TROUBLE)
      : refuse(route, failure)
  }

  #originFailed(route: Route, failure: Failure, mark: string | undefined): Decision {
    const { failures } = route
    const { traits, replication } = this.#init
    // If the key's handlers need their coordinator, later requests go there at once.
    if (failure.code === HEDGE_DECLINED) traits.set(route.request.key, declinedTrait(route.request))
    else failures.refusal = failure
    if (mark !== TROUBLE) failures.declineMark = mark
    replication.counts.add('directDeclined')
    return { do: 'ask first' }
  }

  // A coordinator that gets no lock for a request with conditions names the node that decides. The
  // request goes there even if this node considers it down, but only once: the other node may be
  // wrong.
  #redirected(route: Route, decider: NodeId, failure: Failure): Decision {
    const { failures } = route
    failures.refusal ??= failure
    if (failures.refusers.includes(decider))
      return this.#declined(route, decider, failures.refusal, TROUBLE)
    if (failures.redirects > 0 || !route.list.includes(decider)) return refuse(route, failure)
    failures.redirects++
    return { do: 'ask next', redirect: decider }
  }

  /**
   * The node has done nothing, because of a limit or of trouble. declining.ts says how many more
   * are asked.
   */
  #declined(route: Route, by: NodeId, failure: Failure, mark: string): Decision {
    const { failures } = route
    const { self, limits, options } = this.#init
    // The most telling refusal is kept for the client. Once any node has been in doubt, that
    // refusal says that the outcome is unknown.
    const mayHaveTakenEffect = isDoubt(failure) || failures.refusal?.details?.outcome !== undefined
    if (tellsMore(failure, failures.refusal)) failures.refusal = failure
    if (mayHaveTakenEffect) failures.refusal &&= withUnknownOutcome(failures.refusal)
    // The mark of a limit is not overwritten by later trouble, so the next node can still compare
    // it.
    if (mark !== TROUBLE || failures.declineMark === undefined) failures.declineMark = mark
    failures.declines++

    const refusal = failures.refusal ?? this.#unreachable(route)
    // Usually the origin gives up after N declines, or 2 if N is 1. It asks as many fallbacks too
    // if one of them may have higher limits, or may remember the earlier attempt.
    const homes = Math.max(2, options.quorum.n)
    const maxDeclines = isLimit(refusal) || mayHaveTakenEffect ? 2 * homes : homes
    // Another node with the same limits as this one has refused. The nodes are then taken to be
    // alike, so the rest would refuse too.
    const peerHasOwnLimits = mark === limits && by !== self
    if (failures.declines >= maxDeclines || peerHasOwnLimits) return refuse(route, refusal)
    return { do: 'ask next' }
  }

  /** The failure of a request for which no coordinator is left. */
  exhausted(route: Route): Failure {
    return failureForClient(route, route.failures.refusal ?? this.#unreachable(route))
  }

  /**
   * The failure of a request whose time is up. The reason of an earlier decline tells the client
   * more than a timeout would.
   */
  timedOut(route: Route): Failure {
    const { failures } = route
    if (failures.declines > 0 && failures.refusal !== undefined && route.state !== 'permitted') {
      failures.mayHaveRun = true
      return failureForClient(route, failures.refusal)
    }
    const allowed = this.#init.options.requestTimeoutMs
    const tried = route.tried.size
    this.#init.replication.counts.add('requestsTimedOut')
    const asked =
      tried === 0 ? '' : ` (${tried} ${tried === 1 ? 'coordinator' : 'coordinators'} tried)`
    const doubt =
      route.request.op === 'get'
        ? 'if the object has an onGet, it may have run'
        : 'a write may or may not have been made'
    const message = `no answer within ${allowed} ms${asked}; ${doubt}`
    return { code: 'TIMEOUT', message, details: { allowed, tried } }
  }

  #unreachable({ list }: Route): Failure {
    this.#init.replication.counts.add('replicasAbsent')
    return {
      code: 'NO_REPLICA',
      message: `none of the ${list.length} nodes responsible for the key could be reached`
    }
  }
}

function refuse(route: Route, failure: Failure): Decision {
  return { do: 'fail', failure: failureForClient(route, failure) }
}

/**
 * Invariant 2. A refusal promises that nothing was written, so it becomes a TIMEOUT if an earlier
 * coordinator may still write.
 */
function failureForClient(route: Route, failure: Failure): Failure {
  if (!route.isInDoubt) return failure
  if (INCONCLUSIVE.has(failure.code))
    return effectOf(failure) === 'unknown' ? failure : withUnknownOutcome(failure)
  const message = `one coordinator failed, and may or may not have made the write; the next one refused it with ${failure.code}`
  return { code: 'TIMEOUT', message }
}

/**
 * Whether a failure without a mark, such as that of a checked get, can count as a decline: it is
 * the node's own, and has had no effect. Only a first attempt counts, because a node may answer a
 * retry from memory, with the failure of a handler that has called other nodes.
 */
function isHarmless({ caller: { attempt } }: Route, failure: Failure): boolean {
  const mayHaveWritten = ['TIMEOUT', 'WRITE_QUORUM_UNMET'].includes(failure.code)
  const isFirst = attempt === undefined || attempt.elapsedMs === 0
  return isFirst && !mayHaveWritten && failure.details?.outcome === undefined && isNodesOwn(failure)
}

/**
 * Whether the failure says that its node did not run a retry, because an earlier attempt may have
 * taken effect (receipts.ts).
 */
function isDoubt(failure: Failure): boolean {
  return failure.message === OUTCOME_UNKNOWN.message && isNodesOwn(failure)
}

/** Whether a later node's failure tells the client more than the refusal of an earlier one. */
function tellsMore(failure: Failure, earlier: Failure | undefined): boolean {
  if (failure.code === HEDGE_DECLINED) return false
  if (earlier === undefined || isLimit(failure)) return true
  // A busy node may know more about a retry once it has room. No other trouble changes the doubt.
  if (isDoubt(earlier)) return failure.code === 'BUSY'
  if (isLimit(earlier)) return false
  if (earlier.code !== 'BUSY') return true
  // After all homes were busy, the next node is no home, and the homes withhold their copies from
  // it. That failure tells the client nothing new.
  return failure.details?.withheld === undefined && !isDoubt(failure)
}
