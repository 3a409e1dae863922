// Requests that this node may serve only under a restriction, because it is not their coordinator
// or has not read a quorum. If the request needs more, the node declines it, and the coordinator
// serves it as usual. packages/dht/request-path/src/request/plan.ts says when that happens.
//
// The restriction is `no-side-effects`:
// - A get runs `onGet` at one of the object's replicas (a home), provided that it only replies. If
//   the handler changes anything, replies to another caller, calls other nodes or uses
//   replica-local state (`local`), its run is discarded. Only the coordinator runs an object's
//   events in order, and only its `local` sees every get.
// - A watcher's get runs `onGet` at any node, because it may change nothing anyway. It is declined
//   if the handler uses `local` or calls other nodes.
// - A put with a context may write a plain value over nothing or over a plain value. That runs no
//   handler, so any home may coordinate it (Dynamo, section 4.5).

import {
  isGetOrCall,
  type NodeId,
  ownQuorum,
  REPLICAS,
  type ReadObject,
  type Sibling
} from '@halley/model'
import { isBehind } from '../classes/instance.ts'
import { hasSideEffects, LOCAL_WITHHELD, type Outcome } from '../handlers/invocation.ts'
import type { EventFacts } from '../steps/step.ts'
import { isForWatcher, type TurnRequest } from '../turns/turn-request.ts'
import { DECLINED, needsNoHandler } from './get.ts'
import { wouldMerge } from './merge.ts'

/** Whether this node declines the request, so that the coordinator serves it. */
export function shouldDecline(
  request: TurnRequest,
  { record, list, quorum: { n, r, w } }: Pick<ReadObject, 'record' | 'list' | 'quorum'>,
  live: readonly Sibling[],
  self: NodeId,
  { target, rivalry }: Pick<EventFacts, 'target' | 'rivalry'> = {}
): boolean {
  if (!isGetOrCall(request) && request.op !== 'put') return false
  if (request.restriction === undefined) return false
  // Rivals need a quorum's votes, and the coordinator's `local`.
  if (rivalry !== undefined && record.siblings.some(({ code }) => code !== undefined)) return true
  // Only the coordinator creates, upgrades or removes an instance of a class.
  const terms = isGetOrCall(request) && !isForWatcher(request) ? request.instance : undefined
  if (terms !== undefined && (terms.mode === 'remove' || isBehind(live, terms))) return true
  if (target !== undefined && !isForWatcher(request) && isBehind(live, target)) return true
  // A checked get (`alone`; see request-path/src/request/plan.ts) compares only two copies. They
  // cannot prove that an object does not exist, nor meet a quorum that the object has chosen.
  if (isGetOrCall(request) && request.alone)
    return live.length === 0 || wouldMerge(live) || ownQuorum(record) !== undefined
  // If quorums do not overlap, only the coordinator is sure to see the latest write.
  if (r + w <= n) return true
  const isHome = list.slice(0, n).includes(self)
  // In a large overlay, new homes make themselves known only to their neighbours. So a distant node
  // may have asked the wrong nodes.
  if (live.length === 0 && !isHome && list.length >= REPLICAS) return true
  if (request.op === 'get' && needsNoHandler(request, live)) return false
  const mayRun = isForWatcher(request) || isHome
  if (!mayRun) return true
  // Only the coordinator runs onUpdate and onMerge.
  return request.op === 'put' ? live.some(({ code }) => code !== undefined) : wouldMerge(live)
}

/** The outcome, or a refusal if only the coordinator may run such a handler. */
export function enforceRestriction(request: TurnRequest, outcome: Outcome): Outcome {
  if (mayCall(request)) return outcome
  const isDeclined = outcome.ok
    ? !isForWatcher(request) && hasSideEffects(outcome)
    : outcome.failure.code === LOCAL_WITHHELD
  if (!isDeclined) return outcome
  const { usage, micros } = outcome
  return {
    ok: false,
    failure: DECLINED.failure,
    usage,
    ...(micros === undefined ? {} : { micros })
  }
}

/** Whether a handler may call other nodes here. */
export function mayCall(request: TurnRequest): boolean {
  return !isGetOrCall(request) || request.restriction !== 'no-side-effects'
}
