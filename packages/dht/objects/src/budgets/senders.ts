// The sender pays for a put or a delete that writes nothing: one that is refused, fails, is
// ignored, or is a dry run. Otherwise anybody could use up the budget of a guarded object, and lock
// its creator out. So the handlers of such a request are charged when its outcome is known.
//
// A sender has budgets of the same sizes as an object and an owning node (spending.ts): one for
// each client and key, and one for all its node's requests. They are apart from those of the
// sender's own objects, which a costly refusal must not stop.
import { sha256, sourceOf } from '@halley/model'
import type { EventFacts, Step } from '../steps/step.ts'
import type { Price } from './price.ts'
import type { Spender, Trigger } from './spending.ts'

/** A run of a handler that has not been paid for yet. `spender` pays if the request writes. */
export interface Charge {
  readonly spender: Spender
  readonly trigger: Trigger
  readonly price: Price
}

/** Marks the accounts of senders. No key or node id begins with it. */
const SENDER = '\u0003'

export function mayChargeSender({ request: { op } }: Pick<EventFacts, 'request'>): boolean {
  return op === 'put' || op === 'delete'
}

/**
 * The sender's accounts, which pay if the request writes nothing. An object that sends a request
 * has its own accounts, so that it cannot lock out the clients of the node that runs it.
 * @param spender who pays if the request writes
 */
export function senderOf(
  { request, caller }: Pick<EventFacts, 'request' | 'caller'>,
  spender: Spender
): Spender {
  const node = caller.object === undefined ? caller.id : sha256(`${caller.id}\n${caller.object}`)
  const client = caller.user ?? `\n${sourceOf(caller.address)}`
  // The node has a second account for requests to the objects that were put through it. So what one
  // client wastes at the objects of others cannot lock the node's clients out of their own.
  const owner = `${SENDER}${node}${spender.owner === caller.id ? ' own' : ''}`
  return { key: SENDER + sha256(`${node}\n${client}\n${request.key}`), owner }
}

/** Whether the last step of a request stores something that the request has brought about. */
export function writes(step: Step): boolean {
  return step.do === 'commit' && step.edits.some(({ derived }) => derived === undefined)
}
