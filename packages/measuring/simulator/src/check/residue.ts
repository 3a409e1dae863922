// Checks that nothing leaks: at the end of a simulated run, no node has work in flight, and copies
// await hinted handoff only for dead nodes.
//
// One exception: a timer event is retried forever if too few nodes are left for a quorum, or if the
// object has no budget.
import { isScarce, type Plan, quorumOf } from '../plan/plan.ts'
import type { Checker, Story } from './story.ts'

export const residue: Checker = function* (story, plan) {
  const { only, gone } = story
  const check = 'residue'
  const mayRetryForever = isScarce(plan) || triesForEver(story, plan)
  // By node: how many hints it may still have, because they are for dead homes.
  const excused = new Map<string, number>()
  for (const event of only('keeps', 'load')) {
    if (event.type === 'keeps') {
      const { node, home, keys } = event
      if (gone.has(home)) excused.set(node, (excused.get(node) ?? 0) + keys.length)
      else
        yield { check, message: `${node} still keeps ${keys.join(' ')} for ${home}, which is back` }
    }
    if (event.type !== 'load') continue
    for (const [what, count] of Object.entries(event.load)) {
      if (mayRetryForever && what !== 'hints') continue
      const allowed = what === 'hints' ? (excused.get(event.node) ?? 0) : 0
      if (count > allowed) yield { check, message: `${event.node} still has ${count} ${what}` }
    }
  }
}

/** Whether an object has timers, but too few nodes are left to run them. */
function triesForEver({ live }: Story, plan: Plan): boolean {
  return plan.keys.some(({ key, program }) => {
    const { r, w } = quorumOf(plan, key)
    return program === 'clock' && live.length < Math.max(r, w)
  })
}
