// A node of version 0.1 sends a get to a second coordinator when the first is late (the way `old-hedge` in node/src/request/plan.ts).
// Simulated nodes run today's code, so the world sends it for those that announce that version. Only the checkers read the answer.
import type { Message } from '@halley/model'

/** Added to the id of the get. No node's own ids are this large. */
const HEDGE_IDS = 2_000_000_000

/** The hedge of a message, if it is a get as version 0.1 forwards it. */
export function oldHedgeOf(message: Message): Message | undefined {
  if (message.type !== 'request' || message.request.op !== 'get') return undefined
  const { id, request, caller, via, knows } = message
  const isForwarded = via === undefined && knows === undefined && request.alone !== true
  if (!isForwarded || caller.proof !== undefined) return undefined
  return { type: 'request', id: HEDGE_IDS + id, request: { ...request }, caller, via: 'old-hedge' }
}
