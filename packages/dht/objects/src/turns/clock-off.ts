// Guards against clock skew. A node whose clock is wrong cannot tell whether an object has expired
// or a timer is due. It refuses such events, so that another coordinator takes them. Once most
// nodes confirm that its clock is wrong, it runs no handler at all, because any of them may read
// the clock.

import type { Millis } from '@halley/basics'
import type { Content, Edit, Failure, ObjectRecord } from '@halley/model'
import type { TurnRequest } from './turn-request.ts'

/**
 * A failure if this node's clock is too far off to coordinate the event.
 *
 * @param aheadMs by how much the clocks that most nodes agree on are ahead of this node's (see
 *   dht/membership/src/peers/clocks.ts)
 */
export function clockFailure(
  aheadMs: Millis,
  request: TurnRequest,
  { siblings }: Pick<ObjectRecord, 'siblings'>
): Failure | undefined {
  if (aheadMs === 0) return undefined
  return isTimedEvent(request, siblings) ? clockOff(aheadMs) : undefined
}

/**
 * Whether the event depends on the time, or may run a handler, which can set a timer or a lifetime.
 */
export function mayUseClock(request: TurnRequest, { siblings }: ObjectRecord): boolean {
  const bringsCode = request.op === 'put' && request.code !== undefined
  return (
    isTimedEvent(request, siblings) || bringsCode || siblings.some(({ code }) => code !== undefined)
  )
}

function isTimedEvent(request: TurnRequest, siblings: ObjectRecord['siblings']): boolean {
  if (request.op === 'tick') return true
  return (request.op === 'put' && request.expiresAt !== undefined) || siblings.some(dependsOnTime)
}

/**
 * Fails a tick at a node that has just started. Overdue timers would otherwise run before the node
 * has compared its clock with any peer's.
 */
export const CLOCK_UNCHECKED: Failure = {
  code: 'CLOCK_OFF',
  message: 'this node has not yet compared its clock with those of other nodes'
}

/**
 * Like `clockFailure`, for an event in which the object gets a lifetime or a timer from its code.
 */
export function lifetimeFailure(aheadMs: Millis, edits: readonly Edit[]): Failure | undefined {
  if (aheadMs === 0) return undefined
  const isTimed = edits.some(({ content }) => content !== undefined && dependsOnTime(content))
  return isTimed ? clockOff(aheadMs) : undefined
}

function dependsOnTime({ kind, expiresAt, timers }: Content): boolean {
  return kind === 'value' && (expiresAt !== undefined || timers !== undefined)
}

export function clockOff(aheadMs: Millis): Failure {
  const [seconds, side] = [
    Math.round(Math.abs(aheadMs) / 1_000),
    aheadMs > 0 ? 'behind' : 'ahead of'
  ]
  const message = `the clock of this node is ${seconds} s ${side} those of most other nodes, so it leaves handlers, lifetimes and timers to them; set its clock`
  return { code: 'CLOCK_OFF', message, details: { aheadMs: -aheadMs } }
}
