// The rules in which ordered objects differ from always-writable ones, as this core sees them. They
// are pure functions, and ordered/order/src/events implements them.
import type { DestinationUsers, Sending } from '@halley/model'
import type { Invocation, Outcome } from '../handlers/invocation.ts'
import type { CommitStep, EventFacts, Step } from '../steps/step.ts'

export interface OrderedRules {
  /** The next step of an ordered object's event. `decide` finds the step that any object takes. */
  step(facts: EventFacts, decide: (facts: EventFacts) => Step): Step
  /**
   * The outcome, or a failure if its handler has done what its kind of object may not: an ordered
   * object has no `local`, and an always-writable one cannot send.
   */
  checkOutcome(
    event: Pick<EventFacts, 'request' | 'outcomes'>,
    invocation: Invocation,
    outcome: Outcome,
    destinations: DestinationUsers | undefined
  ): Outcome
  /** The messages and webhooks that commit with the step, if there are any. */
  sendingOf(facts: EventFacts, step: CommitStep, last: Invocation | undefined): Sending | undefined
}

/** For a core that runs without the Raft groups, as in tests. */
export const NO_ORDERED_RULES: OrderedRules = {
  step: (facts, decide) => decide(facts),
  checkOutcome: (_event, _invocation, outcome) => outcome,
  sendingOf: () => undefined
}
