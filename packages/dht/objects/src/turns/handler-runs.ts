// Takes one handler from its invocation to a checked outcome. The diagram shows the phases of its
// turn, the execution of the event (turn.ts):
//
//   invoke ──► deciding ──the handler ends──► the outcome is charged and checked,
//                │                            and the turn takes its next step
//                ├──it calls the network────► calling ──► deciding                  (chains.ts)
//                └──it reads an instance────► calling ──► returning ──► deciding    (reads.ts)
//
// A turn keeps its object's lock, the gate, during a network call. It gives the gate up while it
// reads other instances, and is `returning` until it has the gate again. The handler may also have
// run already, in one job of the sandbox with an earlier turn's (batch.ts).
//
// Invariants:
// 1. Every outcome in `turn.outcomes` has been checked against what its kind of event allows.
// 2. A handler that has seen the unwritten changes of a shared commit makes no network call,
//    because the call would reveal them.
// 3. A suspended handler is either resumed or dropped, so the sandbox can free it.

import type { Mutable } from '@halley/basics'
import { type Failure, isOrdered, type NodeId } from '@halley/model'
import type { Trigger } from '../budgets/spending.ts'
import { withoutVoidEffects } from '../classes/class-upgrade.ts'
import { guardProgress } from '../classes/migrations.ts'
import { withRecordedChanges } from '../events/crdt.ts'
import { checkMergedLifetime } from '../events/lifetime-of-merge.ts'
import { checkCreation } from '../events/put.ts'
import { enforceRestriction, mayCall } from '../events/restricted.ts'
import { checkSelection } from '../events/select.ts'
import { checkTick } from '../events/tick.ts'
import { checkTimers } from '../events/timers.ts'
import type { Waiting } from '../handlers/calls.ts'
import type { Invocation, LaterInvocation, LaterOutcome, Outcome } from '../handlers/invocation.ts'
import { settingInTheWay } from '../handlers/own-settings.ts'
import { attachmentsAfter, withoutDroppedAttachments } from '../ordered/attached.ts'
import type { OrderedRules } from '../ordered/port.ts'
import { Reads } from '../ordered/reads.ts'
import { type EventFacts, localAfter } from '../steps/step.ts'
import { withTable } from '../versions/rivals.ts'
import { Batch } from './batch.ts'
import type { TurnParts } from './parts.ts'
import { violationEffect } from './results.ts'
import type { SharedCommits } from './shared-commits.ts'
import type { Turn } from './turn.ts'

/**
 * Whether one of the `n` homes of this list comes after this node, is up, and would get to run the
 * event.
 */
export type HasSuccessor = (list: readonly NodeId[], n: number) => boolean

export class HandlerRuns {
  /** The handlers that wait for other instances. */
  readonly reads: Reads
  readonly #parts: TurnParts
  readonly #sharedCommits: SharedCommits
  readonly #hasSuccessor: HasSuccessor | undefined
  /**
   * Turns that have taken their outcome from a batch. A loop continues them, because a recursion
   * would be as deep as the batch is long.
   */
  readonly #accepted: { readonly turn: Turn; readonly outcome: Outcome }[] = []

  constructor(
    parts: TurnParts,
    sharedCommits: SharedCommits,
    hasSuccessor: HasSuccessor | undefined
  ) {
    const { options, counts, emit } = parts
    this.#parts = parts
    this.#sharedCommits = sharedCommits
    this.#hasSuccessor = hasSuccessor
    this.reads = new Reads({ options, counts, emit, ready: (turn) => this.#returnToGate(turn) })
  }

  // ── starting a handler ──

  invoke(turn: Turn, invocation: Invocation): void {
    const outcome = turn.batch?.take(turn, invocation)
    turn.phase = 'deciding'
    if (outcome === undefined) this.#sendToSandbox(turn, invocation)
    else this.#acceptFromBatch(turn, invocation, outcome)
  }

  #sendToSandbox(turn: Turn, invocation: Mutable<Invocation>): void {
    const { cacheStamps, accounting, emit } = this.#parts
    const attachments = attachmentsAfter(turn.facts as EventFacts)
    if (attachments !== undefined) invocation.attachments = attachments
    turn.invocation = cacheStamps.attach(turn, invocation)
    accounting.spending.begun(turn.id, turn.trigger as Trigger)
    emit({ type: 'sandbox.invoke', turn: turn.id, invocation: turn.invocation })
  }

  #acceptFromBatch(turn: Turn, invocation: Invocation, outcome: LaterOutcome): void {
    turn.invocation = invocation
    this.#parts.emit({ type: 'sandbox.accepted', turn: turn.id, invocation, outcome })
    const isLoopRunning = this.#accepted.length > 0
    this.#accepted.push({ turn, outcome })
    if (isLoopRunning) return
    for (const next of this.#accepted) this.#onResult(next.turn, next.outcome)
    this.#accepted.length = 0
  }

  /**
   * Batches the turns that queue behind this one, and returns their invocations. Undefined if none
   * can join.
   */
  formBatch(first: Turn): readonly LaterInvocation[] | undefined {
    const { mailboxes, turns, seeds, counts } = this.#parts
    const queue = mailboxes.queue(first.request.key)
    if (queue.length === 0) return undefined
    const queuedTurns = queue.values().map((id) => turns.get(id) as Turn)
    return Batch.of(first, queuedTurns, seeds, counts)?.laterInvocations
  }

  // ── the sandbox answers ──

  /** @param laterOutcomes those of the later turns of the batch */
  finished(turn: Turn, result: Outcome | Waiting, laterOutcomes: readonly LaterOutcome[]): void {
    this.#parts.accounting.spending.returned(turn.id)
    const hasRunAlone = isSuspended(result) || laterOutcomes.length === 0
    turn.batch?.ran(hasRunAlone ? [] : [result, ...laterOutcomes])
    this.#onResult(turn, result)
  }

  /** Discards the turn's batch, and runs its handler again. */
  unfinished(turn: Turn): void {
    this.#parts.accounting.spending.returned(turn.id)
    turn.batch?.discard(true)
    this.#parts.advance(turn)
  }

  #onResult(turn: Turn, result: Outcome | Waiting): void {
    const { id, request, invocation, facts } = turn
    if (invocation === undefined || facts === undefined)
      throw new Error(`turn ${id} decides without a handler`)
    turn.measured += result.micros ?? 0
    if (isSuspended(result)) return this.#onSuspended(turn, invocation, result)

    // Some requests run their handlers with fewer rights, such as without side effects or without
    // `local`.
    const restricted = enforceRestriction(request, withoutVoidEffects(invocation, result))
    this.#onEnded(turn, invocation, restricted)
  }

  /** @param knownDecline the result of `#reasonToDecline`, if the caller has found one already */
  #onEnded(turn: Turn, invocation: Invocation, outcome: Outcome, knownDecline?: Failure): void {
    const { chains, accounting, orderedRules, emit, fail, advance } = this.#parts
    chains.ended(turn.id)
    accounting.chargeHandler(turn, invocation, outcome)

    const checked = checkOutcome(turn, invocation, outcome, orderedRules)
    accounting.noteIfWriting(turn, invocation, checked)
    const decline = knownDecline ?? this.#reasonToDecline(turn, invocation, checked)
    if (decline !== undefined) return fail(turn, decline)
    if (outcome.ok && !checked.ok) emit(violationEffect(turn.id, invocation, checked.failure))

    let kept = withoutDroppedAttachments(checked)
    // One of several objects under a key has seen only its own part of `local`, which goes back
    // into the table of all parts (../versions/rivals.ts).
    if (invocation.rival !== undefined)
      kept = withTable(kept, localAfter(turn.facts as EventFacts), invocation.rival)
    // `turn.facts` holds the same array, so the next step sees the outcome.
    turn.outcomes.push(kept)
    advance(turn)
  }

  /**
   * A failure if a setting of this node has hindered the handler, and the next home can take the
   * event (../handlers/own-settings.ts). The leader of an ordered object hands over its group
   * instead.
   */
  #reasonToDecline(
    turn: Turn,
    invocation: Invocation,
    result: Outcome | Waiting
  ): Failure | undefined {
    const { request, options, list = [] } = turn
    const failure = settingInTheWay(invocation, result, options)
    if (failure === undefined || isOrdered(request.key) || !mayCall(request)) return undefined
    // An outranked rival must not move the object's events to another node.
    const { rivalry, quorum } = turn.facts as EventFacts
    if (rivalry?.outranked.has(invocation.rival ?? '')) return undefined
    return this.#hasSuccessor?.(list, quorum.n) ? failure : undefined
  }

  // ── suspended handlers ──

  #onSuspended(turn: Turn, invocation: Invocation, waiting: Waiting): void {
    const { accounting, chains, now } = this.#parts
    const { key } = turn.request
    turn.isAlone = true
    // Invariant 2: the handler runs again after the shared commit is written.
    if (this.#sharedCommits.gathering(key) !== undefined) {
      this.#drop(turn, waiting)
      return this.#sharedCommits.flush(key, turn)
    }

    accounting.chargeCalls(turn, invocation, waiting)
    const decline = this.#reasonToDecline(turn, invocation, waiting)
    if (decline !== undefined) {
      this.#drop(turn, waiting)
      return this.#onEnded(
        turn,
        invocation,
        { ok: false, failure: decline, usage: waiting.usage },
        decline
      )
    }

    const refusal =
      waiting.reads === undefined
        ? chains.wait(turn, waiting, now())
        : this.#waitForReads(turn, waiting)
    if (refusal !== undefined) this.#onEnded(turn, invocation, refusal)
  }

  #drop({ id, request }: Turn, { chain }: Waiting): void {
    this.#parts.emit({ type: 'sandbox.drop', turn: id, key: request.key, chain })
  }

  /**
   * Starts the handler's reads of other instances, and gives up the gate. Returns a failed outcome
   * if the handler may not read.
   */
  #waitForReads(turn: Turn, waiting: Waiting): Outcome | undefined {
    const { mailboxes, passGate, now } = this.#parts
    const refusal = this.reads.wait(turn, waiting, now())
    if (refusal !== undefined) return refusal
    mailboxes.stepAside(turn.request.key, turn.id)
    passGate(turn.request.key, turn.id)
    return undefined
  }

  #returnToGate(turn: Turn): void {
    turn.phase = 'returning'
    const hasGate = this.#parts.mailboxes.reenter(turn.request.key, turn.id)
    if (hasGate) this.resume(turn)
  }

  /**
   * A `returning` turn has the gate again, so its handler continues with the results of its reads.
   */
  resume(turn: Turn): void {
    const failed = this.reads.resume(turn)
    if (failed !== undefined) this.#onResult(turn, failed)
  }
}

function isSuspended(result: Outcome | Waiting): result is Waiting {
  return 'chain' in result
}

/** The outcome, or a failure if the handler did what its event does not allow. */
function checkOutcome(
  turn: Turn,
  invocation: Invocation,
  outcome: Outcome,
  orderedRules: OrderedRules
): Outcome {
  let checked = checkTimers(invocation, outcome, turn.options)
  checked = checkTick(invocation, checked)
  checked = checkMergedLifetime(invocation, checked)
  checked = checkCreation(invocation, checked)
  checked = checkSelection(invocation, checked)
  checked = guardProgress(invocation, checked)
  const { limits, deployedLimits } = turn.options
  checked = withRecordedChanges(
    invocation,
    checked,
    (invocation.isDeployed && deployedLimits) || limits
  )
  return orderedRules.checkOutcome(turn, invocation, checked, turn.options.destinations)
}
