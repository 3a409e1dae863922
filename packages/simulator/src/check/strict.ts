// Checks strict quorums in a simulated run. With this option of ring placement, only a key's own replicas (homes) count towards a quorum,
// and no fallback nodes. A get then sees every write that was acknowledged before it began, whatever fails and however the network is
// partitioned.
//
// This holds once all members know each other, while they stay the same, no copy is damaged, and quorums overlap.
import { type Plan, quorumOf } from '../plan/plan.ts'
import { ringFoundedAt } from './homes.ts'
import { type Checker, successOf, type Violation } from './story.ts'
import { EVER_MS, knows, nameOf, remembered } from './versions.ts'

/** Steps after which other nodes are homes, or a home has lost its copy. */
const DISPLACING_FAULTS: ReadonlySet<string> = new Set(['join', 'die', 'leave', 'remove', 'corrupt', 'sleep'])

export const strict: Checker = (story, plan) => {
  if (!plan.world.node.strict || plan.faults.some((step) => DISPLACING_FAULTS.has(step.do))) return []
  const foundedAt = ringFoundedAt(story)
  const writes = story.operations.flatMap((operation) => {
    const success = successOf(operation)
    const at = operation.answers[0]?.at
    if (success === undefined || at === undefined || !('dots' in success)) return []
    if (operation.askedAt < foundedAt) return []
    return success.dots.map((dot) => ({ key: operation.request.key, dot, at }))
  })
  return story.operations.flatMap((operation): Violation[] => {
    const success = successOf(operation)
    const { request, call, askedAt } = operation
    if (success?.op !== 'get' || !overlaps(plan, request.key)) return []
    // A deleted object leaves nothing after the grace time.
    const isPurged = Object.keys(success.context).length === 0 && plan.world.node.graceMs < EVER_MS
    if (isPurged) return []
    const missed = writes.find(
      ({ key, dot, at }) =>
        key === request.key &&
        at < askedAt &&
        !knows(success.context, dot) &&
        knows(remembered({ [dot.actor]: dot.counter }, success.context, plan), dot)
    )
    if (missed === undefined) return []
    const message = `call ${call}, a get, does not know ${nameOf(request.key, missed.dot)}, which was acknowledged before`
    return [{ check: 'strict', message, at: askedAt }]
  })
}

/** A read begins with the default N and R, and learns those of the object only from a node that has it. */
function overlaps(plan: Plan, key: string): boolean {
  const { n, r, w } = quorumOf(plan, key)
  const usual = plan.world.node.quorum
  return r + w > n && usual.r + w > Math.max(n, usual.n)
}
