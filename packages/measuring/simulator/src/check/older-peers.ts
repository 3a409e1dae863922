// A helper for checkers: finds the requests that have passed from their key's first home to another one, without the reason.
//
// A home that declines a request tells the next one which limits it has, and that it has run no earlier attempt (dht/request-path/src/request/declining.ts).
// Nodes that announce a release before 0.5.0 are told neither. So the next home may write concurrently with the first, and stays in doubt about a retry.
import { LEVELS, type NodeId } from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import { homesOf } from './homes.ts'
import { endOf, type Operation, type Story } from './story.ts'

/** Only for runs without faults, in which a request leaves its first home only if that declines it. */
export function wasPassedOnUnmarked(story: Story, plan: Plan, operation: Operation): boolean {
  const { forms } = plan.world.presence
  if (forms === undefined) return false
  const { node: origin, request, askedAt } = operation
  const isOlder = (node: NodeId): boolean => (forms[node] ?? LEVELS.release05) < LEVELS.release05
  const [first] = homesOf(story, plan, request.key)
  const asked = new Set<number>()
  for (const event of story.only('sent', 'received')) {
    if (event.node !== origin || event.at < askedAt || event.at > endOf(operation)) continue
    const { message } = event
    if (event.type === 'sent' && message.type === 'request' && message.request.key === request.key) {
      if (event.to === first) asked.add(message.id)
      else if (isOlder(event.to)) return true
    }
    const isFailure = event.type === 'received' && message.type === 'response' && !message.response.ok
    if (isFailure && asked.has(message.id) && isOlder(origin)) return true
  }
  return false
}
