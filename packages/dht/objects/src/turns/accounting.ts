// Decides who pays for a turn, which is one execution of an event, and when. The budgets themselves
// are in ../budgets/spending.ts.
//
// Invariants:
// 1. Budgets are checked only before a turn's first handler. A turn that has begun may overdraw
//    them, and later turns wait for the refill.
// 2. A handler that ends is charged once. For a put or a delete the charge waits in `turn.unpaid`,
//    because the object pays only once the request's write is durable. Otherwise its sender pays
//    (../budgets/senders.ts).

import type { Millis } from '@halley/basics'
import { type Failure, sentBytes } from '@halley/model'
import { bytesOf, priceOf } from '../budgets/price.ts'
import { Refusals } from '../budgets/refusals.ts'
import { mayChargeSender, senderOf } from '../budgets/senders.ts'
import { BUDGET_EXCEEDED, type Spending, type Trigger } from '../budgets/spending.ts'
import { WritingMethods } from '../budgets/writing-methods.ts'
import type { Waiting } from '../handlers/calls.ts'
import { hasSideEffects, type Invocation, type Outcome } from '../handlers/invocation.ts'
import { attachedBy } from '../ordered/attached.ts'
import type { CommitStep, EventFacts } from '../steps/step.ts'
import { spenderOf, type Turn, triggerOf } from './turn.ts'

export class Accounting {
  readonly spending: Spending
  /** A cache of recent refusals, which saves reading the object. */
  readonly refusals = new Refusals()
  /** The methods that are known to write. Their calls are paid from the budgets of writes. */
  readonly writingMethods = new WritingMethods()
  readonly #now: () => Millis

  constructor(spending: Spending, now: () => Millis) {
    this.spending = spending
    this.#now = now
  }

  /** A failure if a budget that would pay for the handler is used up. */
  checkBudgets(turn: Turn, invocation: Invocation): Failure | undefined {
    const facts = turn.facts as EventFacts
    const spender = spenderOf(facts, invocation)
    const sender = mayChargeSender(turn) ? senderOf(turn, spender) : undefined
    const failure = this.spending.refusal(spender, turn.trigger as Trigger, this.#now(), sender)
    const appliesToAllSenders =
      failure?.code === BUDGET_EXCEEDED && failure.details?.payer === undefined
    if (appliesToAllSenders) this.refusals.note(facts, spender.owner, failure, this.#now())
    return failure
  }

  /** Charges the bytes that a suspended handler is about to send. */
  chargeCalls(turn: Turn, invocation: Invocation, { calls }: Waiting): void {
    const spender = spenderOf(turn.facts as EventFacts, invocation)
    this.spending.chargeBytes(spender, turn.trigger as Trigger, bytesOf(calls), this.#now())
  }

  /** Charges a handler that has ended. The node's CPU share is charged at once, whoever pays. */
  chargeHandler(turn: Turn, invocation: Invocation, outcome: Outcome): void {
    const spender = spenderOf(turn.facts as EventFacts, invocation)
    const trigger = turn.trigger as Trigger
    const price = priceOf(invocation, outcome, turn.measured)
    this.spending.chargeShare(trigger, price, this.#now())
    if (mayChargeSender(turn)) turn.unpaid = [...(turn.unpaid ?? []), { spender, trigger, price }]
    else this.spending.charge(spender, trigger, price, this.#now())
    turn.measured = 0
  }

  /** Remembers a method that has changed its instance. */
  noteIfWriting(turn: Turn, invocation: Invocation, outcome: Outcome): void {
    if (invocation.event !== 'get' || turn.trigger?.isTrusted) return
    if (outcome.ok && hasSideEffects(outcome)) this.writingMethods.note(turn.request)
  }

  /** Charges the handlers of a put or a delete, now that the payer is known. */
  settle(turn: Turn, hasWritten: boolean): void {
    if (turn.unpaid === undefined) return
    for (const { spender, trigger, price } of turn.unpaid)
      this.spending.charge(
        hasWritten ? spender : senderOf(turn, spender),
        trigger,
        price,
        this.#now()
      )
    turn.unpaid = undefined
  }

  /**
   * Charges a background event, such as a tick, for the copies that its write sends. A client pays
   * for each write with a request instead.
   */
  chargeCopies(turn: Turn, step: CommitStep): void {
    const facts = turn.facts as EventFacts
    const { key } = turn.request
    const otherReplicas = step.quorum.n - 1
    let attachedBytes = 0
    for (const [name, value] of attachedBy(facts, step))
      attachedBytes += name.length + (value?.length ?? 0)

    for (const { content } of step.edits) {
      if (content === undefined) continue
      // The author has no control over the history, so it is free.
      const { history, createdAt, ...charged } = content
      const { owner } = content
      const spender = owner === undefined ? { key } : { key, owner }
      const bytes = (sentBytes(charged) + attachedBytes) * otherReplicas
      this.spending.chargeBytes(spender, triggerOf(facts, content.code?.source), bytes, this.#now())
    }
  }
}
