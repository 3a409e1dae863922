// Checks that nothing leaks: at the end of a simulated run, no node has work in flight, and copies await hinted handoff only for dead
// nodes.
//
// One exception: a timer event is retried forever if too few nodes are left for a quorum, or if the object has no budget.
import { isScarce, type Plan, quorumOf } from '../plan/plan.ts'
import { liveNodes } from './homes.ts'
import type { Checker, Story, Violation } from './story.ts'

export const residue: Checker = (story, plan) => {
  const { only, gone } = story
  const check = 'residue'
  const mayRetryForever = isScarce(plan) || triesForEver(story, plan)
  const violations: Violation[] = []
  // By node: how many hints it may still have, because they are for dead homes.
  const excused = new Map<string, number>()
  for (const event of only('keeps', 'load')) {
    if (event.type === 'keeps') {
      const { node, home, keys } = event
      if (gone.has(home)) excused.set(node, (excused.get(node) ?? 0) + keys.length)
      else {
        const message = `${node} still keeps ${keys.join(' ')} for ${home}, which is back`
        violations.push({ check, message })
      }
    }
    if (event.type !== 'load') continue
    for (const [what, count] of Object.entries(event.load)) {
      if (mayRetryForever && what !== 'hints') continue
      const allowed = what === 'hints' ? (excused.get(event.node) ?? 0) : 0
      if (count > allowed) violations.push({ check, message: `${event.node} still has ${count} ${what}` })
    }
  }
  return violations
}

/** Whether an object has timers, but too few nodes are left to run them. */
function triesForEver(story: Story, plan: Plan): boolean {
  const live = liveNodes(story).length
  return plan.keys.some(({ key, program }) => {
    const { r, w } = quorumOf(plan, key)
    return program === 'clock' && live < Math.max(r, w)
  })
}
