// Suspended handlers: those that wait for the network. The sandbox calls a suspended handler a
// chain. Its turn (one execution of an event) keeps the object's lock (mailbox.ts) until the
// handler has ended.
//
//   deciding ──wait──► [permitting] ──► calling ──every call answered──► resume ──► deciding ──► …
//                        │
//                        └── chainMs after the first call, open calls are rejected with TIMEOUT,
//                            and the handler continues. If it calls again, the turn fails.
//
// Calls that the rules (calls.ts) or the object's budget forbid are rejected here. The others are
// emitted as effects. The budgets count calls in operations (`costOf`). Code is `privileged` if an
// operator has signed it, and may then address other keys.

import { type Cancel, type Deadline, Deadlines, type Millis } from '@halley/basics'
import {
  type BudgetUsage,
  type Failure,
  isGetOrCall,
  isOrdered,
  type Key,
  type NodeId,
  outrankedIn
} from '@halley/model'
import { OperationBudget } from '../budgets/operations.ts'
import type { Spender } from '../budgets/spending.ts'
import type { ObjectsCounts } from '../counts.ts'
import type { ObjectsEffect } from '../effects.ts'
import type { CallErrorCode } from '../errors.ts'
import { DECLINED } from '../events/get.ts'
import { mayCall } from '../events/restricted.ts'
import type { ObjectsOptions } from '../options.ts'
import type { EventFacts } from '../steps/step.ts'
import { spenderOf, type Turn } from '../turns/turn.ts'
import { isBackground, isDryRun, isForWatcher } from '../turns/turn-request.ts'
import {
  type Call,
  type CallingHandler,
  type CallResult,
  callRefusal,
  costOf,
  type Waiting
} from './calls.ts'
import type { Failed, Invocation } from './invocation.ts'

interface ChainsInit {
  readonly self: NodeId
  readonly options: ObjectsOptions
  readonly counts: ObjectsCounts
  readonly emit: (effect: ObjectsEffect) => void
}

interface Chain {
  readonly turn: Turn
  readonly cancel: Cancel
  /** The sandbox's name for the suspended handler. */
  name: string
  /** The handler has waited for longer than `chainMs`. */
  isLate: boolean
  /** Calls that wait for the origin's permission (see `needsPermission`). */
  pending?: Waiting
  /** The ids of the calls that have no result yet. */
  readonly open: Set<number>
  results: CallResult[]
}

export class Chains {
  readonly #init: ChainsInit
  readonly #objectBudgets: OperationBudget
  readonly #ownerBudgets: OperationBudget
  /**
   * A budget of its own for choosing replicas, so that it does not use up the operations of
   * handlers.
   */
  readonly #selectionBudgets: OperationBudget
  readonly #chains = new Map<number, Chain>()
  readonly #deadlines = new Deadlines<number>()

  constructor(init: ChainsInit) {
    this.#init = init
    const { operations, ownerOperations, operationsMs } = init.options
    this.#objectBudgets = new OperationBudget(operations, operationsMs)
    this.#ownerBudgets = new OperationBudget(ownerOperations, operationsMs)
    this.#selectionBudgets = new OperationBudget(operations, operationsMs)
  }

  /** The turn's handler waits. Returns a failure if it may not. */
  wait(turn: Turn, waiting: Waiting, now: Millis): Failed | undefined {
    const existing = this.#chains.get(turn.id)
    const failure = whyCallsAreForbidden(turn) ?? this.#refusal(existing)
    if (failure !== undefined) {
      this.#init.emit({
        type: 'sandbox.drop',
        turn: turn.id,
        key: turn.request.key,
        chain: waiting.chain
      })
      return { ok: false, failure, usage: waiting.usage }
    }
    const chain = existing ?? this.#begin(turn, now)
    chain.name = waiting.chain
    if (turn.permitted === true || !needsPermission(turn, waiting)) this.#call(chain, waiting, now)
    else {
      turn.phase = 'permitting'
      chain.pending = waiting
      this.#init.emit({ type: 'permit', turn: turn.id })
    }
    return undefined
  }

  /**
   * Takes the origin's answer to a request for permission. Returns false if no handler waits for
   * it, or if the handler is dropped.
   */
  permitted(turn: Turn, now: Millis): boolean {
    const chain = this.#chains.get(turn.id)
    if (chain?.pending === undefined) return false
    const { pending, isLate } = chain
    delete chain.pending
    const resumes = turn.permitted === true && !isLate
    if (resumes) this.#call(chain, pending, now)
    else {
      this.ended(turn.id)
      this.#init.emit({
        type: 'sandbox.drop',
        turn: turn.id,
        key: turn.request.key,
        chain: chain.name
      })
    }
    return resumes
  }

  /** The result of a call. It is ignored if no handler waits for it any more. */
  answered(turn: number, result: CallResult): void {
    const chain = this.#chains.get(turn)
    if (chain !== undefined) this.#settle(chain, result)
  }

  /** The handler has ended. */
  ended(turn: number): void {
    this.#chains.get(turn)?.cancel()
    this.#chains.delete(turn)
  }

  /**
   * Charges the object's budget for choosing replicas: one operation for each node that is asked to
   * hold a copy. Returns false, and charges nothing, if too few are left.
   */
  affords(key: Key, nodes: number, now: Millis): boolean {
    const affords = this.#selectionBudgets.spend(key, nodes, now)
    if (!affords) this.#init.counts.add('callsOverspent')
    return affords
  }

  /** What is left of the operations of an object and its owning node. */
  operationsOf(
    { key, owner }: Spender,
    now: Millis
  ): Pick<BudgetUsage, 'operations' | 'ownerOperations'> {
    const left = (budget: OperationBudget, name: string) => ({
      left: Math.floor(budget.left(name, now)),
      allowed: budget.max
    })
    return {
      operations: left(this.#objectBudgets, key),
      ownerOperations: left(this.#ownerBudgets, owner)
    }
  }

  /** Handlers that are suspended, or have resumed and are still running. */
  get size(): number {
    return this.#chains.size
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const turn of this.#deadlines.due(now)) {
      const chain = this.#chains.get(turn)
      if (chain === undefined) continue
      chain.isLate = true
      const failure = { code: 'TIMEOUT', message: this.#lateMessage('it was not answered') }
      for (const id of [...chain.open]) this.#settle(chain, { id, ok: false, failure })
    }
  }

  /** A failure if a late handler calls again, or if too many handlers are suspended already. */
  #refusal(existing: Chain | undefined): Failure | undefined {
    const { options, counts } = this.#init
    if (existing?.isLate) {
      counts.add('chainsLate')
      return { code: 'CHAIN_TIMEOUT', message: this.#lateMessage('the handler keeps calling') }
    }
    if (existing !== undefined || this.#chains.size < options.chains) return undefined
    counts.add('busyChains')
    const message = `${options.chains} handlers wait at this node; try again in a moment`
    return { code: 'BUSY', message, details: { allowed: options.chains } }
  }

  #begin(turn: Turn, now: Millis): Chain {
    const cancel = this.#deadlines.set(
      now + this.#init.options.chainMs,
      'a handler waits too long',
      turn.id
    )
    const chain: Chain = { turn, cancel, name: '', isLate: false, open: new Set(), results: [] }
    this.#chains.set(turn.id, chain)
    return chain
  }

  // A result may arrive while later calls are still being made. So all calls are marked as open
  // before the first one is made.
  #call(chain: Chain, { calls, privileged }: Waiting, now: Millis): void {
    const { emit, counts } = this.#init
    const { id: turn, request, caller } = chain.turn
    const { key } = request
    const handler = callingHandlerOf(chain.turn, privileged)
    chain.turn.phase = 'calling'
    const refusals = calls.map(
      (call) => callRefusal(call, handler) ?? this.#charge(chain.turn, call, now)
    )
    for (const { id } of calls) chain.open.add(id)
    for (const [at, call] of calls.entries()) {
      const failure = refusals[at]
      if (failure !== undefined) {
        counts.add(failure.code === OPERATIONS_EXCEEDED ? 'callsOverspent' : 'callsRefused')
        this.#settle(chain, { id: call.id, ok: false, failure })
        continue
      }
      counts.add('calls')
      // A put of its own key gives copies of the object to nodes.
      if (call.type === 'put' && call.key === key)
        chain.turn.copies = [...(chain.turn.copies ?? []), ...(call.nodes ?? [])]
      emit({ type: 'call', turn, key, depth: (caller.depth ?? 0) + 1, call })
    }
  }

  /** Takes the call's operations from the object and its owning node, or returns a failure. */
  #charge({ request, facts, invocation }: Turn, call: Call, now: Millis): Failure | undefined {
    const { key } = request
    const { owner } = spenderOf(facts as EventFacts, invocation as Invocation)
    const cost = costOf(call, key, this.#init.self)
    const isOwnerExhausted = this.#ownerBudgets.left(owner, now) < cost
    if (!isOwnerExhausted && this.#objectBudgets.spend(key, cost, now)) {
      this.#ownerBudgets.spend(owner, cost, now)
      return undefined
    }
    const { operations, ownerOperations, operationsMs } = this.#init.options
    const [whose, allowed] = isOwnerExhausted
      ? ["its owner's", ownerOperations]
      : ["the object's", operations]
    const message = `comet.${call.type} takes ${cost} of ${whose} operations, of which fewer are left; ${allowed} in ${operationsMs / 1_000} s are allowed`
    return { code: OPERATIONS_EXCEEDED, message, details: { used: cost, allowed } }
  }

  /** Takes the result of a call that is still open. The last one resumes the handler. */
  #settle(chain: Chain, result: CallResult): void {
    if (!chain.open.delete(result.id)) return
    chain.results.push(result)
    if (chain.open.size > 0) return
    const { turn, name, results } = chain
    chain.results = []
    results.sort((a, b) => a.id - b.id)
    turn.phase = 'deciding'
    const resumption = { chain: name, results, invocation: turn.invocation as Invocation }
    this.#init.emit({ type: 'sandbox.resume', turn: turn.id, resumption })
  }

  #lateMessage(what: string): string {
    return `${what} within the ${this.#init.options.chainMs} ms that a handler may wait in all`
  }
}

export const NO_CALLS: Failure = {
  code: 'ORDERED_UNSUPPORTED',
  message:
    'an ordered object cannot use comet.get, put, delete or lookup, because its event may still be discarded. Send a message with comet.send, read an instance of a class with comet.object, or let the client make the call'
}

/** The reason why handlers must not make calls in this event, or undefined if they may. */
function whyCallsAreForbidden({ request, invocation }: Turn): Failure | undefined {
  if (isOrdered(request.key)) return NO_CALLS
  if (!mayCall(request)) return DECLINED.failure
  const message = 'a handler calls other nodes, and a dry run makes no calls'
  return isDryRun(request) || invocation?.isTrial ? { code: 'REFUSED', message } : undefined
}

function callingHandlerOf(
  { request, caller, facts, invocation }: Turn,
  privileged: boolean
): CallingHandler {
  const alone = isGetOrCall(request) && request.alone === true
  const isOutranked = facts !== undefined && outrankedIn(facts.record).has(invocation?.rival ?? '')
  return {
    key: request.key,
    caller,
    alone,
    watching: isForWatcher(request),
    isOutranked,
    privileged
  }
}

// Calls need the origin's permission, because two coordinators of the same request must not both
// make them; they would also deadlock on each other's locks (mailbox.ts). An event without a
// client, such as a tick, needs no permission.
function needsPermission(turn: Turn, { calls, privileged }: Waiting): boolean {
  if (isBackground(turn.request)) return false
  const handler = callingHandlerOf(turn, privileged)
  return calls.some((call) => call.type !== 'lookup' && callRefusal(call, handler) === undefined)
}

const OPERATIONS_EXCEEDED: CallErrorCode = 'OPERATIONS_EXCEEDED'
